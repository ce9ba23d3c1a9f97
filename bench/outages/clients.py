"""A light load through one member, and a record of what it got. No client moves to another member."""

import contextlib
import dataclasses
import functools
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from harness.client import Client, grpc, rpc
from harness.lease import Leases
from harness.watch import WatchStream, end_of

TTL_S = 5
LEASES = 3
DEADLINE_S = 10  # longer than the servers' own timeout


@dataclasses.dataclass
class Call:
    begin: float
    end: float
    failed: bool

    @property
    def seconds(self) -> float:
        return self.end - self.begin


class Clients:
    """Runs until stop(). Puts and gets begin on time, whether or not earlier ones have ended."""

    def __init__(self, address: str, keys: int, rate: float, phase: float) -> None:
        self.puts: list[Call] = []
        self.gets: list[Call] = []
        self.renewals: list[Call] = []
        self.lost_leases: list[Call] = []  # from the last renewal to the loss
        self.watch_ended_at: float | None = None
        self.late_s = 0.0  # how much too late a call has begun
        self._client = Client(address)
        self._stopped = threading.Event()
        kv, draw = rpc.KVStub(self._client.channel), random.Random(phase)

        def put() -> Any:
            return kv.Put.future(rpc.PutRequest(key=b"%08x" % draw.randrange(keys), value=b"light"), DEADLINE_S)

        def get() -> Any:
            return kv.Range.future(rpc.RangeRequest(key=b"%08x" % draw.randrange(keys)), DEADLINE_S)

        self._threads = [threading.Thread(target=self._repeat, args=args, daemon=True) for args in (
            (put, self.puts, 1 / rate, phase), (get, self.gets, 2 / rate, phase))]
        self._threads += [threading.Thread(target=self._hold, args=(Leases(self._client).grant(TTL_S).ID, i / LEASES),
                                           daemon=True) for i in range(LEASES)]
        watch = WatchStream(self._client, [("hasleader", "true")])
        watch.create(b"00000000", b"00000100")
        for thread in [*self._threads, threading.Thread(target=self._watch, args=[watch], daemon=True)]:
            thread.start()

    def stop(self) -> None:
        self._stopped.set()

    def wait(self) -> None:
        """Waits for the calls that are under way."""
        for thread in self._threads:
            thread.join()

    def _ticks(self, pause_s: float, phase: float) -> Iterator[None]:
        for tick in itertools.count(time.monotonic() // pause_s + 1 + phase):
            if self._stopped.wait(tick * pause_s - time.monotonic()):
                return
            self.late_s = max(self.late_s, time.monotonic() - tick * pause_s)
            yield

    def _repeat(self, begin_call: Callable[[], Any], calls: list[Call], pause_s: float, phase: float) -> None:
        def note(begin: float, future: Any) -> None:
            calls.append(Call(begin, time.monotonic(), future.exception() is not None))

        futures = []
        for _ in self._ticks(pause_s, phase):
            begin = time.monotonic()
            futures.append(begin_call())
            futures[-1].add_done_callback(functools.partial(note, begin))
        while len(calls) < len(futures):
            time.sleep(0.05)

    def _hold(self, lease: int, phase: float) -> None:
        """Like etcd's Go client: renews after a third of the TTL, and gives up after a TTL without an answer."""
        stub = rpc.LeaseStub(self._client.channel)
        renewed_at, pause_s = time.monotonic(), phase * TTL_S / 3
        while not self._stopped.wait(pause_s):
            begin, ttl = time.monotonic(), None
            with contextlib.suppress(grpc.RpcError, StopIteration):
                request = rpc.LeaseKeepAliveRequest(ID=lease)
                ttl = next(stub.LeaseKeepAlive(iter([request]), renewed_at + TTL_S - begin)).TTL
            now = time.monotonic()
            self.renewals.append(Call(begin, now, not ttl))
            if ttl == 0 or now >= renewed_at + TTL_S:
                self.lost_leases.append(Call(renewed_at, now, True))
                return
            renewed_at, pause_s = (now, TTL_S / 3) if ttl else (renewed_at, 0.5)

    def _watch(self, watch: WatchStream) -> None:
        end_of(watch, timeout_s=3600)
        self.watch_ended_at = time.monotonic()
