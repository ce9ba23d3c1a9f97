"""Makes up the clients' writes: puts of all sizes, overwrites, deletes and transactions."""

import base64
import json
import random
from typing import Optional

from .judge import History, digest_of

# Values are kept apart from their keys from 512 bytes on, and go into blob files from 2 KiB on.
_SIZES = (0, 40, 100, 256, 256, 511, 512, 900, 1500, 2100, 3000, 7000, 20_000, 40_000, 70_000)
# Every third client has keys like this. They make a MANIFEST's records span pages.
_LONG_NAME = "-long" * 600

Step = dict[str, Optional[bytes]]  # None deletes the key
VALUE_BYTES_MAX = 1 << 20
# No step of a scenario has a larger value or more operations.
LARGEST_STEP: Step = {"a": bytes(VALUE_BYTES_MAX), "b": b"", "c": b""}


def make_steps(client: int, count: int, seed: str) -> list[Step]:
    """Each client has keys of its own, so the order of its steps decides what they hold."""
    dice = random.Random(f"{seed}/{client}")
    live: list[str] = []
    steps: list[Step] = []
    for number in range(count):
        new = f"{client}/{number:03}{_LONG_NAME if client % 3 == 2 else ''}"
        # The number in front makes each version differ from the one before.
        size = dice.choice(_SIZES)
        value = (b"%d:" % number + dice.randbytes(size))[:size]
        kind = dice.choices(("put", "overwrite", "delete", "transaction"), (11, 5, 2, 2))[0] if live else "put"
        if kind == "put" or not value:
            steps.append({new: value})
            live.append(new)
        elif kind == "overwrite":
            steps.append({dice.choice(live): value})
        elif kind == "delete":
            steps.append({live.pop(dice.randrange(len(live))): None})
        else:
            steps.append({new: value, new + "/twin": value[::-1], dice.choice(live): value[:100]})
    return steps


def history_of(steps: list[Step]) -> History:
    return [{key: None if value is None else digest_of(value) for key, value in step.items()} for step in steps]


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def request_of(step: Step) -> tuple[str, str]:
    """Returns the path and the body for the JSON gateway."""
    parts = [{"key": encode(key.encode())} | ({} if value is None else {"value": encode(value)})
             for key, value in step.items()]
    if len(parts) > 1:
        return "/v3/kv/txn", json.dumps({"success": [{"requestPut": part} for part in parts]})
    return "/v3/kv/put" if "value" in parts[0] else "/v3/kv/deleterange", json.dumps(parts[0])
