"""The quiet client: it puts and reads a small key at a steady rate, keeps leases alive, and times its requests."""

import collections
import concurrent.futures
import dataclasses
import math
import threading
import time
from collections.abc import Callable
from multiprocessing.connection import Connection

from etcd3 import etcdrpc as rpc
from harness.client import Client, RpcFailed, attempt
from harness.lease import Leases, Renewals
from k8s import Failure

from strain.child import Child

REQUESTS_PER_S = 100
TIMEOUT_S = 5  # as raftkvctl's and etcdctl's
SHORT_TTL_S = 3
_KEPT_TTL_S = 5
_RENEWAL_PAUSE_S = 1
_RETRY_PAUSE_S = 0.05
_LISTS_PER_S = 1
_CONNECTIONS_PER_S = 10
_SHORT_LEASE_PATIENCE_S = 10  # from its grant
_CHECK_TIMEOUT_S = 60
_KEY, _SHORT_KEY, _VALUE = b"/quiet/key", b"/quiet/short", b"v" * 64


@dataclasses.dataclass(frozen=True)
class Plan:
    """For how long the client measures, and what it does besides its puts, reads and renewals."""
    seconds: float
    lists: tuple[bytes, bytes, int] | None = None  # a range of keys, and the bytes of its values
    connects: bool = False
    lets_a_lease_end: bool = False


@dataclasses.dataclass
class Outcome:
    seconds: dict[str, list[float]]  # of each request, by its kind: put, read, list or connect
    errors: list[str]
    lost_leases: int = 0
    short_lease_delay_s: float = 0  # If it has not ended, this is a lower bound.
    short_lease_ended: bool = False


def percentile(values: list[float], share: float) -> float:
    return sorted(values)[math.ceil(share * len(values)) - 1]


class _Session:
    def __init__(self, addresses: list[str], plan: Plan) -> None:
        self._plan = plan
        self._clients = [Client(address, timeout_s=TIMEOUT_S) for address in addresses]
        self._outcome = Outcome(collections.defaultdict(list), [])
        self._stop = threading.Event()
        # There is a thread for every request that can be in progress, so none waits for another.
        self._threads = concurrent.futures.ThreadPoolExecutor(2 * REQUESTS_PER_S * TIMEOUT_S)
        self._renewers = []
        for number, client in enumerate(self._clients):
            lease = Leases(client).grant(_KEPT_TTL_S).ID
            client.put(self._leased_key(number), _VALUE, lease=lease)
            self._renewers.append(self._threads.submit(self._renew, client, lease))

    @staticmethod
    def _leased_key(number: int) -> bytes:
        return b"/quiet/leased/%d" % number

    def _renew(self, client: Client, lease: int) -> None:
        while not self._stop.wait(_RETRY_PAUSE_S):
            try:
                with Renewals(Leases(client)) as renewals:
                    while renewals.renew(lease).TTL > 0 and not self._stop.wait(_RENEWAL_PAUSE_S):
                        pass
                return
            except RpcFailed as error:
                self._outcome.errors.append(f"renewal: {error}")

    def _time(self, kind: str, request: Callable[[Client], object], client: Client, due: float) -> None:
        try:
            request(client)
            seconds = time.monotonic() - due
        except RpcFailed as error:
            self._outcome.errors.append(f"{kind}: {error}")
            seconds = max(time.monotonic() - due, TIMEOUT_S)  # A quick refusal must not improve the percentiles.
        self._outcome.seconds[kind].append(seconds)

    def _list(self, client: Client) -> None:
        assert self._plan.lists
        key, end, size = self._plan.lists
        # Parsing the response would hold up this process's other requests.
        response = client.raw("/etcdserverpb.KV/Range", rpc.RangeRequest(key=key, range_end=end).SerializeToString())
        if len(response) < size:
            raise Failure(f"a list of {size:,} bytes of values has only {len(response):,} bytes")

    @staticmethod
    def _connect(client: Client) -> None:
        with Client(client.address, timeout_s=TIMEOUT_S) as another:
            another.get(_KEY)

    def _let_a_lease_end(self) -> None:
        client, outcome = self._clients[0], self._outcome
        try:
            lease = Leases(client).grant(SHORT_TTL_S).ID
            granted = time.monotonic()
            client.put(_SHORT_KEY, _VALUE, lease=lease)
        except RpcFailed as error:
            raise Failure(f"the quiet client can't get its short lease: {error}") from None
        time.sleep(max(granted + SHORT_TTL_S - time.monotonic(), 0))
        while not outcome.short_lease_ended and time.monotonic() < granted + _SHORT_LEASE_PATIENCE_S:
            response = attempt(client.range, _SHORT_KEY)
            outcome.short_lease_ended = response is not None and not response.kvs
            outcome.short_lease_delay_s = time.monotonic() - granted - SHORT_TTL_S
            time.sleep(_RETRY_PAUSE_S)

    def measure(self) -> None:
        """Sends each request when it is due, whatever has become of the earlier ones, and times it from then."""
        plan = self._plan
        kinds: list[tuple[str, Callable[[Client], object], float, float]] = [  # with the rate and the first one's time
            ("put", lambda client: client.put(_KEY, _VALUE), REQUESTS_PER_S / 2, 0),
            ("read", lambda client: client.get(_KEY), REQUESTS_PER_S / 2, 1 / REQUESTS_PER_S),
            ("list", self._list, _LISTS_PER_S if plan.lists else 0, 0.505),
            ("connect", self._connect, _CONNECTIONS_PER_S if plan.connects else 0, 0.005)]
        schedule = [(first + number / rate, kind, request, self._clients[number % len(self._clients)])
                    for kind, request, rate, first in kinds for number in range(round(rate * plan.seconds))]
        pending = [self._threads.submit(self._let_a_lease_end)] if plan.lets_a_lease_end else []
        begin = time.monotonic()
        for offset, kind, request, client in sorted(schedule, key=lambda entry: entry[0]):
            time.sleep(max(begin + offset - time.monotonic(), 0))
            pending.append(self._threads.submit(self._time, kind, request, client, begin + offset))
        for future in pending:
            future.result()

    def finish(self) -> Outcome:
        """A lease is lost if its key has gone."""
        deadline = time.monotonic() + _CHECK_TIMEOUT_S
        while not (response := attempt(self._clients[0].prefix, b"/quiet/leased/")):
            if time.monotonic() > deadline:
                raise Failure(f"the quiet client can't read the keys of its leases for {_CHECK_TIMEOUT_S} s")
            time.sleep(_RETRY_PAUSE_S)
        self._outcome.lost_leases = len(self._clients) - len(response.kvs)
        self._stop.set()
        for renewer in self._renewers:
            renewer.result(_CHECK_TIMEOUT_S)
        return self._outcome


def _run(addresses: list[str], plan: Plan, parent: Connection) -> None:
    session = _Session(addresses, plan)
    parent.send("connected")
    parent.recv()
    session.measure()
    parent.recv()
    parent.send(session.finish())


class Quiet:
    """Has one connection and one lease at each member from now on, and measures from start() on."""

    def __init__(self, addresses: list[str], plan: Plan) -> None:
        self._child = Child("the quiet client", _run, addresses, plan)
        self._child.receive()

    def start(self) -> None:
        self._child.send("start")

    def finish(self) -> Outcome:
        """Call it once the careless client has stopped."""
        self._child.send("finish")
        return self._child.receive()

    def close(self) -> None:
        self._child.close()
