"""Small requests whose latency shows whether they wait behind large ones.

They are sent at a fixed rate, without waiting for answers. Otherwise a long stall would count as one slow request.
"""

import concurrent.futures
import contextlib
import functools
import math
import queue
import time
from collections.abc import Iterator

from etcd3 import etcdrpc as rpc
from harness.client import Client, RpcFailed, grpc
from harness.lease import Leases, Renewals
from harness.watch import WatchStream

from k8s import Failure
from k8s.data import LEASE_TTL_S
from k8s.server import TIMEOUT_S

_INTERVAL_S = 0.02
_WATCHED_KEY = b"/probe"


def paced(count: int, interval_s: float) -> Iterator[int]:
    """Yields the numbers below `count`, each when it is due."""
    begin = time.monotonic()
    for number in range(count):
        time.sleep(max(0, begin + number * interval_s - time.monotonic()))
        yield number


def _p99(seconds: list[float]) -> float:
    return sorted(seconds)[math.ceil(0.99 * len(seconds)) - 1]


def _time_renewals(renewals: Renewals, sent: list[float], count: int) -> list[float]:
    seconds = []
    for number in range(count):
        if next(renewals.answers).TTL <= 0:
            raise Failure("a lease was not renewed")
        seconds.append(time.monotonic() - sent[number])
    return seconds


def _time_events(watch: WatchStream, sent: list[float], count: int) -> list[float]:
    seconds: list[float] = []
    while len(seconds) < count:
        events = watch.next(TIMEOUT_S).events
        seconds += [time.monotonic() - sent[int(event.kv.value)] for event in events]
    return seconds


def _time_get(seconds: queue.SimpleQueue[float], sent: float, call: grpc.Future) -> None:
    # A server may give up on a get that has waited too long. That is a result, and the worst one.
    seconds.put(time.monotonic() - sent if not call.exception() and call.result().kvs else math.inf)


def p99_latencies(client: Client, key: bytes, seconds: float) -> list[float]:
    """Probes for `seconds`, and returns the p99 of a get of `key`, of a lease renewal and of a watch event."""
    count = math.ceil(seconds / _INTERVAL_S)
    kv, leases = rpc.KVStub(client.channel), Leases(client)
    lease = leases.grant(LEASE_TTL_S).ID
    sent: list[float] = []
    gets: queue.SimpleQueue[float] = queue.SimpleQueue()
    calls = []  # gRPC cancels a call that nobody refers to.
    with contextlib.ExitStack() as stack:
        # The streams close first, which ends the threads that read them.
        threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        renewals = stack.enter_context(Renewals(leases))
        watch = stack.enter_context(WatchStream(client))
        watch.send_create(_WATCHED_KEY)
        watch.next(TIMEOUT_S)
        readers = [threads.submit(_time_renewals, renewals, sent, count),
                   threads.submit(_time_events, watch, sent, count)]
        for number in paced(count, _INTERVAL_S):
            sent.append(time.monotonic())
            get = kv.Range.future(rpc.RangeRequest(key=key), timeout=TIMEOUT_S)
            get.add_done_callback(functools.partial(_time_get, gets, sent[number]))
            renewals.send(lease)
            put = kv.Put.future(rpc.PutRequest(key=_WATCHED_KEY, value=b"%d" % number), timeout=TIMEOUT_S)
            calls.append((get, put))
        try:
            for _, put in calls:
                put.result()
            latencies = [[gets.get() for _ in range(count)], *(reader.result() for reader in readers)]
        except grpc.RpcError as error:
            raise RpcFailed(error) from None
    return [_p99(each) for each in latencies]
