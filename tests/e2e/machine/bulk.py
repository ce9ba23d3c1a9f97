"""Builds very large transactions as bytes, which is many times faster than Python's protobuf."""

import time

from harness.client import RpcFailed
from memory_limit import TOO_MANY, field

LEASE = 7  # small enough to be encoded in one byte
REQUEST_BYTES_MAX = 3 << 19


def put_op(key, value=b"", leased=False):
    return field(2, field(1, key) + (field(2, value) if value else b"") + (bytes([0x18, LEASE]) if leased else b""))


def nested_txn(operations):
    """Nests encoded operations, so that up to a million fit the limit of 128 for all levels together."""
    def branch(some):
        return b"".join(field(2, operation) for operation in some)

    while len(operations) > 32:
        operations = [field(4, branch(operations[n:n + 32])) for n in range(0, len(operations), 32)]
    return branch(operations)


def insist(call, *arguments, **fields):
    """Repeats a call for as long as the member asks for that."""
    while True:
        try:
            return call(*arguments, **fields)
        except RpcFailed as error:
            if error.text != TOO_MANY:
                raise
            time.sleep(0.1)


def send_txn(client, request):
    return insist(client.raw, "/etcdserverpb.KV/Txn", request)


def load_keys(client, prefix, count, value=b"", leased=False, suffix=b""):
    step = max(1, 1_000_000 // (len(prefix) + len(suffix) + len(value) + 200))
    for first in range(0, count, step):
        keys = (b"%s%07d%s" % (prefix, n, suffix) for n in range(first, min(first + step, count)))
        send_txn(client, nested_txn([put_op(key, value, leased) for key in keys]))
