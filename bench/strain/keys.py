"""Loads the keys that are to be deleted, and checks that a watcher hears of each deletion."""

import concurrent.futures
import random
import time
from collections.abc import Callable

from etcd3 import etcdrpc as rpc
from harness.client import Client, RpcFailed, op_put
from harness.watch import DELETE, WatchStream
from k8s import Failure

BEGIN, END = b"/doomed/", b"/doomed0"
KEY_BYTES = VALUE_BYTES = 64
PER_TRANSACTION = 125  # etcd takes 128.
_LOADERS = 8
_PATIENCE_S = 300


def _prefix(transaction: int) -> bytes:
    return BEGIN + b"%08d/" % transaction


def _key(number: int) -> bytes:
    transaction, position = divmod(number, PER_TRANSACTION)
    return (_prefix(transaction) + b"%03d" % position).ljust(KEY_BYTES, b"k")


def load(client: Client, count: int, lease: int = 0) -> None:
    """`count` is a multiple of PER_TRANSACTION."""
    rng = random.Random(1)
    # Python would take longer to encode each transaction than the servers take to apply it.
    first = rpc.TxnRequest(success=[op_put(_key(number), rng.randbytes(VALUE_BYTES), lease=lease)
                                    for number in range(PER_TRANSACTION)]).SerializeToString()

    def send(transaction: int) -> None:
        client.raw("/etcdserverpb.KV/Txn", first.replace(_prefix(0), _prefix(transaction)))

    with concurrent.futures.ThreadPoolExecutor(_LOADERS) as threads:
        list(threads.map(send, range(count // PER_TRANSACTION)))


class Watcher:
    """Watches the keys from now on. If the member ends the stream, it begins again at the same revision."""

    def __init__(self, client: Client, fragment: bool) -> None:
        self._client, self._fragment = client, fragment
        self._revision = client.range(BEGIN).header.revision + 1
        self._stream = self._open()
        self._stream.next()

    def _open(self) -> WatchStream:
        stream = WatchStream(self._client)
        stream.send_create(BEGIN, END, start_revision=self._revision, fragment=self._fragment)
        return stream

    def close(self) -> None:
        self._stream.close()

    def expect_deletions(self, count: int, check_running: Callable[[], None]) -> None:
        deadline = time.monotonic() + _PATIENCE_S
        while time.monotonic() < deadline:
            try:
                return self._read(count, deadline)
            except RpcFailed:
                check_running()
                self.close()
                time.sleep(0.1)
                self._stream = self._open()
        raise Failure(f"the member has kept ending the watch for {_PATIENCE_S} s")

    def _read(self, count: int, deadline: float) -> None:
        seen = 0
        while seen < count:
            try:
                response = self._stream.next(max(deadline - time.monotonic(), 0))
            except AssertionError as error:
                raise Failure(f"the watcher has got {seen:,} of {count:,} events: {error}") from None
            if response.canceled:
                raise Failure(f"the watch was cancelled: {response.cancel_reason}")
            for event in response.events:
                if event.type != DELETE or event.kv.key != _key(seen):
                    raise Failure(f"event {seen:,} is not the deletion of {_key(seen)!r}: {event}")
                seen += 1
