"""The careless clients that raftkv-bench can't play. Each uses all members."""

import functools
import itertools
import math
import time
from collections.abc import Iterator

from etcd3 import etcdrpc as rpc
from harness.client import op_put
from k8s import Failure

from strain.wire import Connection, Connections

CONNECTIONS = 100
READ_BYTES_PER_S = 1_000_000  # on each connection
LEAKS_PER_S = 100  # at each member
_TICK_S = 0.1
_LEASES_PER_BATCH = 20
_SHORTEST_TTL_S = 3
_GRANTING_TIMEOUT_S = 120


def _ticks(connections: Connections, seconds: float) -> Iterator[None]:
    """Serves the connections for so long, and yields ten times a second."""
    end = time.monotonic() + seconds
    while (now := time.monotonic()) < end:
        yield
        while (left := min(now + _TICK_S, end) - time.monotonic()) > 0:
            connections.serve(left)


def wait(connections: Connections, seconds: float) -> None:
    """Answers the members' pings meanwhile."""
    for _ in _ticks(connections, seconds):
        pass


def bench_key(number: int) -> bytes:
    """Returns a key as raftkv-bench writes it."""
    return b"%08x" % number


def _spread(connections: Connections, addresses: list[str]) -> list[Connection]:
    return [connections.open(addresses[number % len(addresses)]) for number in range(CONNECTIONS)]


class Granter:
    """Grants leases and attaches a key to each. It replaces those for which either fails."""

    def __init__(self, connections: Connections, addresses: list[str]) -> None:
        self.failures = 0
        self._connections = connections
        self._lines = _spread(connections, addresses)
        self._ids = itertools.count(1)
        self._keyless: dict[Connection, list[tuple[int, float]]] = {line: [] for line in self._lines}
        self._missing = 0
        self._ends: list[float] = []
        for line in self._lines:
            line.allow()

    def grant(self, count: int, prefix: bytes, end: float) -> list[float]:
        """Chooses each TTL so that the lease runs out in the second after `end`. Returns when each one does."""
        self._missing, self._ends = count, []
        deadline = time.monotonic() + _GRANTING_TIMEOUT_S
        while len(self._ends) < count:
            if time.monotonic() > deadline or self.failures > 10 * count:
                raise Failure(f"only {len(self._ends):,} of {count:,} leases were granted, "
                              f"and {self.failures:,} requests have failed")
            for line in self._lines:
                if line.closed:
                    raise Failure("a member has closed a connection on which leases were being granted")
                if line.idle and self._keyless[line]:
                    self._attach_keys(line, prefix)
                elif line.idle:
                    self._grant_batch(line, max(math.ceil(end - time.monotonic()), _SHORTEST_TTL_S))
            self._connections.serve(_TICK_S)
        return self._ends

    def _grant_batch(self, line: Connection, ttl_s: int) -> None:
        def done(lease: int, succeeded: bool) -> None:
            if succeeded:
                self._keyless[line].append((lease, time.monotonic() + ttl_s))
            else:
                self._failed(1)

        for lease in itertools.islice(self._ids, min(self._missing, _LEASES_PER_BATCH)):
            self._missing -= 1
            line.call(b"/etcdserverpb.Lease/LeaseGrant", rpc.LeaseGrantRequest(ID=lease, TTL=ttl_s).SerializeToString(),
                      functools.partial(done, lease))

    def _attach_keys(self, line: Connection, prefix: bytes) -> None:
        def done(succeeded: bool) -> None:
            if succeeded:
                self._ends += [end for _, end in leases]
            else:
                self._failed(len(leases))

        leases, self._keyless[line] = self._keyless[line], []
        puts = [op_put(b"%s%08d" % (prefix, lease), b"v", lease=lease) for lease, _ in leases]
        line.call(b"/etcdserverpb.KV/Txn", rpc.TxnRequest(success=puts).SerializeToString(), done)

    def _failed(self, leases: int) -> None:
        self.failures += 1
        self._missing += leases


def read_slowly(connections: Connections, addresses: list[str], keys: int, page_keys: int, unpaged: int,
                seconds: float) -> tuple[int, int]:
    """Lists raftkv-bench's first `keys` keys again and again on each connection, in pages but for the first `unpaged`.

    Returns the bytes that were read, and the number of failed requests.
    """
    outcomes: list[bool] = []
    lines = _spread(connections, addresses)
    steps = [keys if number < unpaged else page_keys for number in range(len(lines))]
    starts = [itertools.cycle(range(0, keys, step)) for step in steps]
    read_on_closed = 0
    for _ in _ticks(connections, seconds):
        for number, line in enumerate(lines):
            if line.closed:
                read_on_closed += line.received_bytes
                line = lines[number] = connections.open(line.address)
            if line.idle:
                first = next(starts[number])
                request = rpc.RangeRequest(key=bench_key(first), range_end=bench_key(first + steps[number]))
                line.call(b"/etcdserverpb.KV/Range", request.SerializeToString(), outcomes.append)
            line.allow(round(READ_BYTES_PER_S * _TICK_S))
    return read_on_closed + sum(line.received_bytes for line in lines), outcomes.count(False)


def leak_at_once(connections: Connections, addresses: list[str], count: int) -> None:
    """Opens so many connections to each member, and never uses them."""
    for _ in range(count):
        for address in addresses:
            connections.open(address)
        connections.serve(0)


def keep_leaking(connections: Connections, addresses: list[str], seconds: float) -> None:
    for _ in _ticks(connections, seconds):
        leak_at_once(connections, addresses, round(LEAKS_PER_S * _TICK_S))
