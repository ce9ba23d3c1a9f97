"""The objects of a Kubernetes cluster, and how they are written. Every run writes the same bytes."""

import collections
import dataclasses
import functools
import random
from collections.abc import Callable, Iterable, Iterator, Sequence

from etcd3 import etcdrpc as rpc
from harness.client import Client, RpcFailed, grpc, op_put
from harness.lease import Leases

from k8s import Failure
from k8s.server import TIMEOUT_S

LEASE_TTL_S = 24 * 3600  # No event may expire during a run.
_SEED = 1
_POD_VERSIONS = 5  # of every fifth pod
_NODE_VERSIONS = 30
_EVENTS_PER_LEASE = 1000  # as in the API server
_BATCH = 100  # fits the default limits of a request: 128 operations and 1.5 MiB
_BATCHES_IN_FLIGHT = 4
_TEXT_BYTES = 4 << 20
_WORDS = """metadata labels annotations ownerReferences managedFields spec containers image env resources limits
    requests volumeMounts ports readinessProbe securityContext tolerations status conditions lastTransitionTime
    containerStatuses app.kubernetes.io/name terminationMessagePath serviceAccountName""".split()


@dataclasses.dataclass(frozen=True)
class Span:
    """The keys from `begin` to before `end`, and how many there must be."""

    begin: bytes
    end: bytes
    keys: int


@dataclasses.dataclass(frozen=True)
class Resource:
    """The objects of one kind. They are numbered from 0, in the order of their keys."""

    prefix: bytes
    count: int
    value_bytes: tuple[int, int]  # the least and the most

    def key(self, number: int) -> bytes:
        return b"%snamespace-%06d/object-%09d" % (self.prefix, number // 100, number)

    def value(self, generator: random.Random) -> bytes:
        size = generator.randint(*self.value_bytes)
        begin = generator.randrange(_TEXT_BYTES - size)
        return value_text()[begin:begin + size]

    def span(self, first: int, end: int) -> Span:
        return Span(self.key(first), self.key(end), min(end, self.count) - first)

    @property
    def all(self) -> Span:
        return Span(self.prefix, self.prefix[:-1] + b"0", self.count)  # "0" follows "/"


class Objects:
    """A cluster at Kubernetes' published limits, times `scale`."""

    def __init__(self, scale: float) -> None:
        self.pods = Resource(b"/registry/pods/", round(150_000 * scale), (4_000, 12_000))
        self.events = Resource(b"/registry/events/", round(1_000_000 * scale), (400, 800))
        self.nodes = Resource(b"/registry/leases/", round(5_000 * scale), (400, 600))
        self.resources = (self.pods, self.events, self.nodes)

    def written_bytes(self) -> int:
        """Estimates the size of all values that `load` writes."""
        versions = (1 + (_POD_VERSIONS - 1) / 5, 1, _NODE_VERSIONS)
        return round(sum(resource.count * times * sum(resource.value_bytes) / 2
                         for resource, times in zip(self.resources, versions)))


@functools.cache
def value_text() -> bytes:
    """Values are cut from this text. Like real objects, it mixes recurring field names with unique ids."""
    generator = random.Random(_SEED)
    fields = ['"f:%s":{"%s":{"%s":"' % tuple(generator.sample(_WORDS, 3)) for _ in range(40)]
    text = bytearray()
    while len(text) < _TEXT_BYTES:
        text += f'{generator.choice(fields)}{generator.getrandbits(48):012x}"}}}},'.encode()
    return bytes(text)


def _batches(numbers: Sequence[int]) -> Iterator[Sequence[int]]:
    return (numbers[first:first + _BATCH] for first in range(0, len(numbers), _BATCH))


def _send(client: Client, transactions: Iterable[rpc.TxnRequest]) -> None:
    """Keeps a few transactions in flight, so that the server works while the next ones are made."""
    call = rpc.KVStub(client.channel).Txn
    in_flight: collections.deque[grpc.Future] = collections.deque()
    try:
        for transaction in transactions:
            in_flight.append(call.future(transaction, timeout=TIMEOUT_S))
            if len(in_flight) == _BATCHES_IN_FLIGHT:
                in_flight.popleft().result()
        for future in in_flight:
            future.result()
    except grpc.RpcError as error:
        raise RpcFailed(error) from None


class Writer:
    """Writes the objects to one server."""

    def __init__(self, objects: Objects) -> None:
        self._objects = objects
        self._random = random.Random(_SEED)
        self._node_revisions = [0] * objects.nodes.count

    def load(self, client: Client, progress: Callable[[str], None]) -> None:
        pods, events, nodes = self._objects.resources
        progress(f"loading {pods.count:,} pods")
        _send(client, self._puts(pods, range(pods.count)))
        for _ in range(_POD_VERSIONS - 1):
            _send(client, self._puts(pods, range(0, pods.count, 5)))
        progress(f"loading {events.count:,} events")
        leases = [Leases(client).grant(LEASE_TTL_S).ID for _ in range(0, events.count, _EVENTS_PER_LEASE)]
        _send(client, self._puts(events, range(events.count), leases))
        progress(f"loading {nodes.count:,} node keys")
        for _ in range(_NODE_VERSIONS):
            for batch in _batches(range(nodes.count)):
                self.rewrite_nodes(client, batch)

    def rewrite_nodes(self, client: Client, numbers: Sequence[int]) -> None:
        """Puts node keys in one transaction, on the condition that nobody else has changed them."""
        nodes = self._objects.nodes
        answer = client.txn(
            [rpc.Compare(key=nodes.key(number), target=rpc.Compare.MOD, result=rpc.Compare.EQUAL,
                         mod_revision=self._node_revisions[number]) for number in numbers],
            [op_put(nodes.key(number), nodes.value(self._random)) for number in numbers])
        if not answer.succeeded:
            raise Failure("a compare-and-put failed, although nobody else writes the key")
        for number in numbers:
            self._node_revisions[number] = answer.header.revision

    def _puts(self, resource: Resource, numbers: range, leases: Sequence[int] = ()) -> Iterator[rpc.TxnRequest]:
        # A cluster does not create its objects in the order of their keys.
        for index, batch in enumerate(_batches(self._random.sample(numbers, len(numbers)))):
            lease = leases[index * _BATCH // _EVENTS_PER_LEASE] if leases else 0
            transaction = rpc.TxnRequest()
            for number in batch:
                put = transaction.success.add().request_put
                put.key, put.value, put.lease = resource.key(number), resource.value(self._random), lease
            yield transaction
