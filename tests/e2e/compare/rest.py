"""Sends a call through REST if REST can express it, and turns the response into the message that gRPC would give."""

import base64
import json
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

from compare.calls import INVALID_ARGUMENT, ROOT, Call, Fields, Message, methods
from compare.fronts import Refused, Reply, http_headers, pieces
from compare.wire import Connection, Http1Connection, Stream
from harness.client import grpc, prefix_end

_CODES = {code.name.lower(): code.value[0] for code in grpc.StatusCode} | {"request_too_large": INVALID_ARGUMENT}
_LIST_MAX = 10_000


def put_if(exists: bool, key: bytes, value: bytes) -> Fields:
    """Returns the transaction that a PUT without upsert, or a POST, stands for."""
    return {"compare": [{"key": key, "target": "VERSION", "result": "GREATER" if exists else "EQUAL", "version": 0}],
            "success": [{"request_put": {"key": key, "value": value}}]}


def by_rest(connection: Connection | Http1Connection, call: Call, token: str, compacted: int) -> Reply | None:
    # REST has a status of its own for a missing login.
    if len(call.requests) > 1 or not call.user:
        return None
    fields = {name: value for name, value in call.fields.items() if value}
    key = fields.get("key")

    def send(verb: str, path: str, query: Fields, body: bytes = b"") -> Stream:
        # As Python's clients encode it: in the query, a space is a plus.
        text = urllib.parse.urlencode({name: value for name, value in query.items() if value})
        return connection.begin(http_headers(verb, path + "?" * bool(text) + text, token), body)

    def reply(stream: Stream, read: Callable[[Stream], Fields], *lacks: str) -> Reply:
        return Reply(stream, _message(stream, methods()[call.method].response, read), lacks)

    if call.method == "KV/Put" and key and fields.keys() <= {"key", "value"}:
        return reply(send("PUT", _path(key), {"upsert": "true"}, fields.get("value", b"")), lambda _: {})
    if call.method == "KV/DeleteRange" and key and len(fields) == 1:
        return reply(send("DELETE", _path(key), {}), lambda stream: {"deleted": int(_succeeded(stream))})
    if call.method == "KV/Txn" and len(fields.get("success", ())) == 1:
        put = fields["success"][0].get("request_put", {})
        for verb in ("POST", "PUT"):
            if put.get("key") and fields == put_if(verb == "PUT", put["key"], put.get("value")):
                return reply(send(verb, _path(put["key"]), {}, put["value"]),
                             lambda stream: {"succeeded": _succeeded(stream)}, "responses")
    if call.method == "KV/Range" and key and fields.get("revision", 0) >= 0:
        query = {"revision": fields.pop("revision", 0),
                 "consistency": fields.pop("serializable", "") and "serializable"}
        if len(fields) == 1:
            return reply(send("GET", _path(key), query), lambda stream: _key(stream, key))
        if (fields.keys() <= {"key", "range_end", "limit", "keys_only"} and 0 <= fields.get("limit", 0) <= _LIST_MAX
                and fields.get("range_end") == prefix_end(key)):
            query |= {"prefix": key, "limit": fields.get("limit", _LIST_MAX),
                      "keys_only": "true" * ("keys_only" in fields)}
            return reply(send("GET", "/v1/kv", query), _list, "count")
    # Where gRPC creates a watch and cancels it at once, REST refuses it.
    if call.method == "Watch/Watch" and call.user == ROOT and (watch := fields.get("create_request", {})).get("key"):
        key, start = watch["key"], watch.get("start_revision", 0)
        if (watch.keys() <= {"key", "range_end", "start_revision"} and (start == 0 or start > compacted)
                and watch.get("range_end", b"") in (b"", prefix_end(key))):
            stream = send("GET", "/v1/watch", {"prefix" if watch.get("range_end") else "key": key, "from": start})
            return Reply(stream, _events(stream), ("header",))
    return None


def _path(key: bytes) -> str:
    return "/v1/kv/" + urllib.parse.quote(key)


def _succeeded(stream: Stream) -> bool:
    return stream.headers[":status"] in ("200", "201")


def _refusal(stream: Stream) -> Refused:
    error = json.loads(stream.whole_body())["error"]
    return Refused(_CODES[error["code"]], error["message"])


def _message(stream: Stream, response: Any, read: Callable[[Stream], Fields]) -> Iterator[Message]:
    stream.whole_body()
    if "x-raftkv-revision" not in stream.headers:
        raise _refusal(stream)
    yield response(header={"revision": int(stream.headers["x-raftkv-revision"])}, **read(stream))


def _key(stream: Stream, key: bytes) -> Fields:
    if not _succeeded(stream):
        return {}
    numbers = {name: int(stream.headers.get("x-raftkv-" + name.replace("_", "-"), 0))
               for name in ("create_revision", "mod_revision", "version", "lease")}
    return {"kvs": [{"key": key, "value": bytes(stream.body), **numbers}], "count": 1}


def _key_value(item: Fields) -> Fields:
    return {name: base64.b64decode(value) if name in ("key", "value") else int(value)
            for name, value in item.items() if name != "type"}


def _list(stream: Stream) -> Fields:
    found = json.loads(stream.body)
    return {"kvs": list(map(_key_value, found["kvs"])), "more": found["more"]}


def _events(stream: Stream) -> Iterator[Message]:
    response = methods()["Watch/Watch"].response
    for number, piece in enumerate(pieces(stream, b"\n\n")):
        if not _succeeded(stream):
            raise _refusal(stream)
        if number == 0:
            yield response(created=True)
        if data := piece.partition(b"data: ")[2]:
            yield response(events=[{"type": event["type"].upper(), "kv": _key_value(event)}
                                   for event in json.loads(data.partition(b"\n")[0])["events"]])
