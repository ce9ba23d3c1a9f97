"""Takes one kind of server through all stores and states, and measures its CPU time for each row."""

import argparse
import contextlib
import dataclasses
import functools
import random
import statistics
import time
from collections.abc import Callable, Iterator

import systems
from harness.client import RpcFailed, grpc
from k8s import lists
from k8s.data import Resource
from k8s.server import Server

from aging import rows, stores
from aging.caller import Caller, expect

ROWS_OF_THE_MAIN_STORE = [*rows.PRESENT, *rows.WHOLE, *rows.past(0, 0), "compact", "delete-many"]
NAMES = [*ROWS_OF_THE_MAIN_STORE, "pods", "large", "no-room"]
_STEADY_MS = 2000  # A request that costs more is measured once.


@dataclasses.dataclass(frozen=True)
class Figure:
    title: str
    state: str  # fresh, aged, restarted or compacted
    user: str
    ms: float
    target: float  # over etcd's
    is_present: bool  # the request is about the present, so its cost must not grow with age


class _System(systems.System):
    cache_bytes = 0

    def _command(self, node: systems.Node) -> list[str]:
        has_flag = self.kind == "raftkv" and self.cache_bytes
        return super()._command(node) + ([f"--block-cache-bytes={self.cache_bytes}"] if has_flag else [])


class Run:
    def __init__(self, kind: str, programs: dict[str, str], options: argparse.Namespace,
                 progress: Callable[[str], None]) -> None:
        self._kind, self._programs, self._options, self._progress = kind, programs, options, progress
        self._bench = options.bin / "raftkv-bench"
        self._ages = stores.Ages(options.age)
        self._sizes = stores.Ages(min(1, options.age))

    def measure(self) -> Iterator[Figure]:
        for names, store, cache_mib in ((ROWS_OF_THE_MAIN_STORE, self._main, 0), (["pods"], self._pods, 0),
                                        (["large"], self._large, 32), (["no-room"], self._no_room, 4)):
            if set(names).isdisjoint(self._options.only):
                continue
            system = _System(self._kind, 1, self._programs, self._options.dir)
            system.cache_bytes = cache_mib << 20
            with system, contextlib.closing(Server(system)) as server:
                yield from store(server)

    def _settle(self, server: Server) -> None:
        if not server.wait_until_idle():
            self._progress("warning: the server stays busy without requests; the next figure includes that work")

    def _once_ms(self, server: Server, request: Callable[[], object], waits: bool = False) -> float:
        """With `waits`, this includes the work that the request leaves behind."""
        self._settle(server)
        before = server.cpu_seconds()
        request()
        time.sleep(2 * self._sizes.factor if waits else 0.002)
        if waits:
            self._settle(server)
        return 1000 * (server.cpu_seconds() - before)

    def _median_ms(self, server: Server, request: Callable[[], object]) -> float:
        means = []
        for _ in range(self._options.rounds):
            end, before, times = time.monotonic() + 0.02 * self._sizes.factor, server.cpu_seconds(), 0
            while not times or time.monotonic() < end:
                request()
                times += 1
            time.sleep(0.001)  # The clock lags for a thread that is still running.
            means.append(1000 * (server.cpu_seconds() - before) / times)
            if means[-1] > _STEADY_MS:
                break
        return statistics.median(means)

    def _rows(self, server: Server, state: str, past: dict[str, rows.Row]) -> Iterator[Figure]:
        self._progress(f"measuring the {state} store")
        Caller(server)("AuthEnable")
        for user in ("user", "root"):
            call = Caller(server, user)
            self._settle(server)
            for name, row in (rows.PRESENT | past | rows.WHOLE).items():
                is_refused = (row.needs_root and user != "root") or (row.is_ours and self._kind == "etcd")
                if name not in self._options.only or is_refused:
                    continue
                try:
                    with row.prepare(call) as argument:
                        ms = self._median_ms(server, functools.partial(row.request, argument))
                except grpc.RpcError as error:
                    if self._kind != "etcd":
                        raise RpcFailed(error) from None
                    # Its observers sometimes never get a value.
                    self._progress(f"warning: no figure for {name} as {user}: {error.code().name}")
                    continue
                yield Figure(row.title, state, user, ms, row.target, name in rows.PRESENT)
        call("AuthDisable")

    def _main(self, server: Server) -> Iterator[Figure]:
        stores.fill(Caller(server))
        yield from self._rows(server, "fresh", {})
        self._progress("ageing")
        stores.age(self._bench, server, self._ages)
        time.sleep(3 * self._sizes.factor)  # The flush and the cut of the log that follow come with a delay.
        past = rows.past(server.revision(), self._sizes.of(60_000))
        yield from self._rows(server, "aged", past)
        server.restart()
        yield from self._rows(server, "restarted", past)
        ms = self._once_ms(server, server.compact, waits=True)
        if "compact" in self._options.only:
            yield Figure("compact the whole history", "aged", "", ms, 1, False)
        yield from self._rows(server, "compacted", {})
        if "delete-many" in self._options.only:
            call, keys = Caller(server), min(self._ages.of(100_000), 1_000_000)
            stores.put_in_batches(call, ((b"many/%07d" % n, stores.VALUE) for n in range(keys)))
            ms = self._once_ms(server, lambda: expect(
                "deleted", call("DeleteRange", key=b"many/", range_end=b"many0").deleted, keys), waits=True)
            yield Figure(f"delete a prefix of {keys:,} keys", "compacted", "", ms, 1, False)

    def _write_and_restart(self, server: Server, objects: Resource, times: int) -> None:
        self._progress(f"writing {objects.count:,} large values")
        generator = random.Random(times)
        for _ in range(times):
            order = generator.sample(range(objects.count), objects.count)
            stores.put_in_batches(Caller(server), ((objects.key(n), objects.value(generator)) for n in order))
        server.restart()

    def _pods(self, server: Server) -> Iterator[Figure]:
        pods = Resource(b"/registry/pods/", self._sizes.of(49_500), (4_000, 12_000))
        self._write_and_restart(server, pods, 1)
        client = server.client
        yield Figure(f"{pods.count:,} pods: the first page of 500 after a start", "fresh", "",
                     self._once_ms(server, lambda: lists.first_page(client, pods.all, 500)), 1, False)
        pages = self._median_ms(server, lambda: lists.in_pages(client, pods.all, 10_000))
        yield Figure("the pods in pages of 10,000", "fresh", "", pages, 0.7, False)
        ms = self._median_ms(server, lambda: lists.at_once(client, pods.all))
        yield Figure("the pods in one answer", "fresh", "", ms, 0.7, False)
        try:
            ms = self._median_ms(server, lambda: lists.as_stream(client, pods.all))
        except lists.NotOffered:
            ms = pages
        yield Figure("the pods by RangeStream, or in those pages without it", "fresh", "", ms, 0.7, False)

    def _large(self, server: Server) -> Iterator[Figure]:
        values = Resource(b"/large/", self._sizes.of(15_000), (6000, 6000))
        for state, times in (("fresh", 1), ("restarted", self._ages.of(3) - 1)):
            self._write_and_restart(server, values, times)
            yield Figure(f"{values.count:,} values of 6 KB: the first page of 500 after a start", state, "",
                         self._once_ms(server, lambda: lists.first_page(server.client, values.all, 500)), 1, True)
            yield Figure(f"{values.count:,} values of 6 KB in pages of 500", state, "",
                         self._median_ms(server, lambda: lists.in_pages(server.client, values.all, 500)), 1, True)

    def _no_room(self, server: Server) -> Iterator[Figure]:
        span = stores.numbered(self._sizes.of(20_000))
        for state, times in (("fresh", 1), ("aged", self._ages.of(10) - 1)):
            stores.rewrite(self._bench, server, span.keys, times)
            self._settle(server)
            yield Figure(f"list {span.keys:,} keys that don't fit a cache of 4 MiB", state, "",
                         self._median_ms(server, lambda: lists.at_once(server.client, span)), 1, True)
