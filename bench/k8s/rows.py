"""What is measured, in which order, and how."""

import contextlib
import dataclasses
import statistics
import time
from collections.abc import Callable, Collection, Iterator

import systems

from k8s import listers, lists, probes
from k8s.data import Objects, Span, Writer
from k8s.server import Server

_PAGE = 500
_ROUNDS = 3
_REWRITES_PER_S = 500
_SURVIVORS = 100  # of the deletes, in each of the two lists


@dataclasses.dataclass(frozen=True)
class Figure:
    title: str
    value: float | None  # None if the server does not offer the request
    unit: str = "ms"


class Run:
    """The measurements of one server. Every list is of the pods, unless its title says otherwise."""

    def __init__(self, server: Server, scale: float, progress: Callable[[str], None]) -> None:
        self._server = server
        self._progress = progress
        self._objects = Objects(scale)
        self._pods = self._objects.pods.all
        self._writer = Writer(self._objects)
        self._repeat_s = min(1.0, 10 * scale)
        self._probe_s = min(30.0, 100 * scale)

    def measure(self, names: Collection[str]) -> Iterator[Figure]:
        self._writer.load(self._server.client, self._progress)
        self._compact()
        self._progress("restarting")
        self._server.restart()
        warm = False
        for name, row in ROWS.items():
            if name not in names:
                continue
            if name != "start" and not warm:
                self._warm_up()
                warm = True
            self._progress(f"measuring {name}")
            self._settle()
            yield from row(self)

    def _settle(self) -> None:
        if not self._server.wait_until_idle():
            self._progress("warning: the server stays busy without requests; the next figure includes that work")

    def _compact(self) -> None:
        self._progress("compacting")
        self._server.compact()
        self._settle()

    def _warm_up(self) -> None:
        """Fills the caches, whichever rows are selected. Small ranges leave no large buffers in the server."""
        self._progress("reading every pod once")
        for first in range(0, self._pods.keys, _PAGE):
            lists.at_once(self._server.client, self._objects.pods.span(first, first + _PAGE))

    def _cpu_ms(self, request: Callable[..., object], *arguments: object, repeat: bool = True) -> float:
        """Returns the server's mean CPU time for `request(client, *arguments)`."""
        end = time.monotonic() + (self._repeat_s if repeat else 0)
        before = self._server.cpu_seconds()
        times = 0
        while not times or time.monotonic() < end:
            request(self._server.client, *arguments)
            times += 1
        # The clock lags by up to a tick of the scheduler for a thread that is still running.
        time.sleep(0.002)
        return 1000 * (self._server.cpu_seconds() - before) / times

    def start(self) -> Iterator[Figure]:
        yield Figure("CPU: the first page of 500, right after a start",
                     self._cpu_ms(lists.first_page, self._pods, _PAGE, repeat=False))

    def count(self) -> Iterator[Figure]:
        lists.count(self._server.client, self._pods)
        yield Figure("CPU: a later count", self._cpu_ms(lists.count, self._pods))

    def page(self) -> Iterator[Figure]:
        lists.first_page(self._server.client, self._pods, _PAGE)
        yield Figure("CPU: a later first page of 500", self._cpu_ms(lists.first_page, self._pods, _PAGE))

    def small_pages(self) -> Iterator[Figure]:
        """Takes turns between the two sizes, because a shared machine's speed drifts by more than they differ."""
        spans = (self._pods, self._objects.pods.span(0, self._pods.keys // 10))
        rounds = [[self._cpu_ms(lists.in_pages, span, _PAGE) for span in spans] for _ in range(_ROUNDS)]
        whole, tenth = (statistics.median(times) for times in zip(*rounds))
        yield Figure("CPU: all, in pages of 500", whole)
        yield Figure("CPU: the first tenth, in pages of 500", tenth)

    def stream(self) -> Iterator[Figure]:
        before_mib = systems.rss_bytes(self._server.pid) / (1 << 20)
        cpu_ms = growth_mib = None
        with contextlib.suppress(lists.NotOffered):
            with systems.RssPeak([self._server.pid]) as peak:
                cpu_ms = self._cpu_ms(lists.as_stream, self._pods)
            growth_mib = max(0, peak.mib - before_mib)
        yield Figure("CPU: all, by RangeStream", cpu_ms)
        yield Figure("growth of resident memory during RangeStream", growth_mib, "MiB")

    def large_pages(self) -> Iterator[Figure]:
        yield Figure("CPU: all, in pages of 10,000", self._cpu_ms(lists.in_pages, self._pods, 10_000))

    def at_once(self) -> Iterator[Figure]:
        """Takes a median, because on a virtual machine the first use of so much memory can cost twice as much."""
        rounds = [self._cpu_ms(lists.at_once, self._pods) for _ in range(_ROUNDS)]
        yield Figure("CPU: all, in one answer, the first time", rounds[0])
        yield Figure("CPU: all, in one answer", statistics.median(rounds))

    def keys_only(self) -> Iterator[Figure]:
        yield Figure("CPU: all, with `keys_only`", self._cpu_ms(lists.at_once, self._pods, True))

    def api_servers(self) -> Iterator[Figure]:
        with listers.ready(3, listers.api_server, self._server.address, self._objects) as processes:
            before = self._server.cpu_seconds()
            processes.send("begin")
            for number in probes.paced(self._objects.nodes.count, 1 / _REWRITES_PER_S):
                self._writer.rewrite_nodes(self._server.client, [number])
            seconds = [each for message in processes.receive() for each in message]
            cpu_s = self._server.cpu_seconds() - before
        yield Figure("CPU: three API servers list everything, with writes and watches", 1000 * cpu_s)
        yield Figure("time until the three have listed everything", 1000 * max(seconds))

    def latency(self) -> Iterator[Figure]:
        with listers.ready(8, listers.pod_lister, self._server.address, self._objects) as processes:
            processes.send("begin")
            latencies = probes.p99_latencies(self._server.client, self._objects.nodes.key(0), self._probe_s)
            processes.send("stop")
            seconds = [each for message in processes.receive() for each in message]
        for probe, latency in zip(("a get", "a lease renewal", "a watch event"), latencies):
            yield Figure(f"p99 of {probe} during 8 lists", 1000 * latency)
        yield Figure("median time of one of the 8 lists", 1000 * statistics.median(seconds))

    def deleted(self) -> Iterator[Figure]:
        """Makes two ranges of events with equally many keys left. The second has ten times as many deleted ones."""
        events = self._objects.events
        survivors = min(_SURVIVORS, events.count // 100)
        gap = (events.count // survivors - 2) // 11
        spans = {}
        first = 0
        for deleted in (gap, 10 * gap):
            end = first + survivors * (deleted + 1)
            for survivor in range(first, end, deleted + 1):
                self._server.client.delete(events.key(survivor + 1), events.key(survivor + 1 + deleted))
            spans[survivors * deleted] = Span(events.key(first), events.key(end), survivors)
            first = end
        self._compact()
        for deleted, span in spans.items():
            yield Figure(f"CPU: a list of {survivors} events among {deleted:,} deleted and compacted ones",
                         self._cpu_ms(lists.in_pages, span, _PAGE))


# The stream comes before the large answers, because it could reuse their memory and would seem to need none.
# The rows that write come last.
ROWS: dict[str, Callable[[Run], Iterator[Figure]]] = {
    "start": Run.start,
    "count": Run.count,
    "page": Run.page,
    "pages-500": Run.small_pages,
    "stream": Run.stream,
    "pages-10000": Run.large_pages,
    "at-once": Run.at_once,
    "keys-only": Run.keys_only,
    "api-servers": Run.api_servers,
    "latency": Run.latency,
    "deleted": Run.deleted,
}
