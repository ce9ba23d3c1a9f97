"""A tiny client of etcd's JSON gateway, for counter.py and lock.py."""

import base64
import http.client
import json
import os
import random
import time
from contextlib import closing
from typing import Any


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def call(path: str, **request: Any) -> Any:
    """Asks a random member once. After a ConnectionError, a write may or may not have been applied."""
    endpoint = random.choice(os.environ["RAFTKV_ENDPOINTS"].split(","))
    try:
        with closing(http.client.HTTPConnection(endpoint, timeout=10)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(request))
            response = connection.getresponse()
            body = json.load(response)
        if response.status == 200:
            return body
        problem = body["message"]
    except (OSError, http.client.HTTPException):
        problem = "no response"
    time.sleep(0.2)  # so that callers can retry at once
    raise ConnectionError(problem)


def get(key: str, default: str) -> tuple[str, int]:
    """Returns the key's value and its version, which counts how often it was written."""
    for kv in call("kv/range", key=encode(key)).get("kvs", []):
        return base64.b64decode(kv["value"]).decode(), int(kv["version"])
    return default, 0


def put(key: str, value: str, only_if: list[dict[str, Any]]) -> bool:
    """Writes the key if all comparisons hold, and returns whether they did."""
    write = {"request_put": {"key": encode(key), "value": encode(value)}}
    return "succeeded" in call("kv/txn", compare=only_if, success=[write])
