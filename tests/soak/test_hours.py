"""`make soak HOURS=n`: a cluster under a mixed load, with upkeep and faults. What it uses must level off."""

import os
import random
import time

import pytest
from harness.cluster import REPO
from harness.tools import raftkvctl
from harness.wait import wait_until
from mixed import events
from mixed.curves import Curves, use_of
from mixed.load import COUNTER, Load

pytestmark = pytest.mark.insecure("measures set-ups of its own")

HOURS = float(os.environ.get("RAFTKV_SOAK_HOURS") or 0)
SEED = int(os.environ.get("RAFTKV_SEED") or random.randrange(10**6))
RATE = int(os.environ.get("RAFTKV_SOAK_RATE") or 500)
REPORT = REPO / "build/soak.html"
SAMPLE_S = min(5, HOURS * 30)
SAMPLES_BETWEEN_EVENTS = 6
HOURS_MAX = 275  # raftkv-bench runs for a million seconds at most


class Run:
    def __init__(self, cluster, load):
        self._cluster, self._load = cluster, load
        self._begin = time.monotonic()
        self._events = []
        self._succeeded = self._failed = 0
        self.curves = Curves()

    def minute(self, at=None):
        return ((at or time.monotonic()) - self._begin) / 60

    def happen(self, event, rng):
        self._events.append((self.minute(), event.__name__.replace("_", " ")))
        print("minute %.1f: %s" % self._events[-1], flush=True)
        event(self._cluster, rng)
        self._cluster.wait_ready(60)
        self.wait_until_served()
        for _ in range(SAMPLES_BETWEEN_EVENTS):
            time.sleep(SAMPLE_S)
            self._sample()
        # The members compare their data by themselves, and raise an alarm if it differs.
        assert not raftkvctl(self._cluster.nodes, "alarm", "list").strip()

    def wait_until_served(self):
        load, before = self._load, self._load.counted
        wait_until(lambda: load.check() or load.followed > before + 1, "writes and watches go on", 60, 0.1)

    def _sample(self):
        self._load.check()
        minute = self.minute()
        for node in self._cluster.nodes:
            assert node.running, f"{node} has ended by itself"
            for measure, value in use_of(node).items():
                if measure.startswith("memory") and node is not self._cluster.nodes[0]:
                    measure = "memory of the nodes that are restarted, MiB"  # is not judged
                self.curves.add(minute, measure, node.name, value)
        while self._load.intervals:
            at, line = self._load.intervals.pop(0)
            self._succeeded += line["ops"]
            self._failed += line["failures"]
            self.curves.add(self.minute(at), "requests a second", "succeeded", line["ops_per_s"])
            for series in ("p50", "p99") if line["ops"] else ():
                self.curves.add(self.minute(at), "latency, ms", series, line[f"{series}_us"] / 1000)

    def report(self, outcome):
        """Writes the page, and returns its text."""
        summary = (f"{outcome} after {self.minute():.0f} minutes and {len(self._events)} events; to repeat: "
                   f"RAFTKV_SEED={SEED} RAFTKV_SOAK_RATE={RATE} make soak HOURS={HOURS:g}\n"
                   f"{self._succeeded:,} requests succeeded and {self._failed:,} failed; {self._load.followed:,} "
                   f"writes were followed by a watch; {self._load.leases:,} clients came and went\n"
                   f"n1 runs all the time, so a leak shows there.\n\n{self.curves.table()}")
        REPORT.write_text(self.curves.page(summary, self._events))
        return summary


@pytest.mark.skipif(not HOURS, reason="make soak HOURS=n runs it")
@pytest.mark.deadline(HOURS * 3600 + 1200)
def test_a_cluster_levels_off(make_cluster):
    assert HOURS <= HOURS_MAX
    rng = random.Random(SEED)
    # Caches and history are small, so that they are full within minutes.
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000, block_cache_bytes=16 << 20,
                           memtable_bytes=8 << 20, auto_compaction_retention="2m", corrupt_check_time_s=120,
                           watch_progress_notify_interval="1s").start()
    print(f"\nseed {SEED}; {REPORT} is updated as the run goes on")
    with Load(cluster, SEED, RATE, SAMPLE_S) as load:
        run, outcome = Run(cluster, load), "FAILED"
        try:
            while run.minute() < HOURS * 60:
                for event in rng.sample(events.ALL, len(events.ALL)):
                    run.happen(event, rng)
                run.report("Running")
            acknowledged = load.counted
            cluster.kill()
            cluster.start().assert_same_contents()
            assert cluster.nodes[0].client.range(COUNTER).kvs[0].version >= acknowledged
            run.wait_until_served()
            assert all(verdict.is_level for verdict in run.curves.verdicts()), (
                "something still grows; in a run of less than an hour, that may be a cache")
            outcome = "PASSED"
        finally:
            print(run.report(outcome), f"plots: {REPORT}", sep="\n")


def test_a_leak_is_told_from_a_cache_that_fills_and_from_a_sawtooth():
    curves = Curves()
    for minute in range(240):
        for series, value in {"leak": minute / 5, "cache": min(minute, 50) * 4, "saw": minute % 20 * 9}.items():
            curves.add(minute, "memory, MiB", series, 100 + value)
    assert [verdict.series for verdict in curves.verdicts() if not verdict.is_level] == ["leak"]
