"""Defines the workloads ("works") of bench/compare, and measures them."""

import dataclasses
import json
import os
import subprocess
import time

import gateway
from systems import RssPeak, rss_bytes, run_bench

VALUE_BYTES = 256


@dataclasses.dataclass(frozen=True)
class Work:
    name: str  # for --only, and in the JSON
    title: str
    kind: str = "closed"  # or: counted, sustained, open, overload, same...; see Measurement
    operation: str = "put"
    clients: int = 64
    connections: int = 8
    options: tuple = ()  # more flags of raftkv-bench
    half_of: str = ""  # a work of the three nodes, which both systems must have done before


@dataclasses.dataclass(frozen=True)
class Stage:
    """Works that the same nodes do, one after the other."""
    name: str
    size: int
    systems: tuple
    works: tuple


# Operations whose keys are all there.
FINDING = ("get", "get-serializable", "range", "txn", "delete")

# Operations that read, for which the nodes are settled first; see Measurement._settle.
READING = ("get", "get-serializable", "range", "txn", "mixed")

PUTS = (
    Work("put-1", "put, 1 client", clients=1, connections=1),
    Work("put-64", "put, 64 clients"),
    Work("put-1000", "put, 1,000 clients", clients=1000, connections=100),
)
READS = (
    Work("get-64", "linearizable get, 64 clients", operation="get"),
    Work("get-serializable-64", "serializable get, 64 clients", operation="get-serializable"),
)
CLUSTER = Stage("three nodes", 3, ("raftkv", "etcd"), PUTS + READS + (
    Work("range-64", "range of 100 keys, 64 clients", operation="range",
         options=("--range-keys=100",)),
    Work("txn-64", "txn: compare and put, 64 clients", operation="txn"),
    Work("mixed-64", "90% get, 10% put, 64 clients", operation="mixed",
         options=("--put-percent=10",)),
    Work("gateway-put-64", "JSON gateway: put, 64 clients", kind="gateway"),
    Work("gateway-get-64", "JSON gateway: get, 64 clients", kind="gateway", operation="get"),
    # Of keys that are there, each once.
    Work("delete-64", "delete, 64 clients", operation="delete", kind="counted",
         options=("--distribution=sequential",)),
    # On the connections of 64 clients: on a hundred, each with few requests to gather, a put took
    # 126 us of the nodes' CPU at this rate, and 58 us with 1,000 clients: no half of the capacity.
    Work("open-50", "put, open loop at half the capacity", kind="open"),
    Work("light-load", "a light load of puts", kind="fixed", options=("--rate=1000",)),
    Work("overload-200", "put, open loop at twice the capacity", kind="overload",
         connections=100),
    Work("put-16B-64", "put of 16 B, 64 clients", options=("--value-bytes=16",)),
    Work("put-4KiB-64", "put of 4 KiB, 64 clients", options=("--value-bytes=4096",)),
    # Fewer keys, or what is live would be gigabytes.
    Work("put-64KiB-64", "put of 64 KiB, 64 clients",
         options=("--value-bytes=65536", "--keys=1000")),
))
# Both systems get as many requests: half of what the slower one took of the other work.
SAME_LOAD = Stage("same load", 3, ("raftkv", "etcd"), (
    Work("cost-64", "put, 64 clients", kind="same_load", half_of="put-64"),
    Work("cost-1000", "put, 1,000 clients", kind="same_load", connections=100, half_of="put-1000"),
))
SUSTAINED = Stage("sustained", 3, ("raftkv", "etcd"), (
    Work("sustained", "puts on end, 1,000 clients", kind="sustained", clients=1000,
         connections=100),
))
ONE = Stage("one node", 1, ("raftkv", "etcd", "ceiling"), PUTS + READS)
# raftkv-watch-bench's. 64 clients put what the watchers watch.
WATCHES = Stage("watches and leases", 3, ("raftkv", "etcd"), (
    Work("watch-1", "events to 1 watcher", kind="events", operation="watch",
         options=("--watchers=1",)),
    Work("watch-100", "events to 100 watchers", kind="events", operation="watch",
         options=("--watchers=100",)),
    Work("watch-1000", "events to 1,000 watchers", kind="events", operation="watch",
         options=("--watchers=1000",)),
    Work("watch-delay", "events to 100 watchers, 1 client puts", kind="events", operation="watch",
         clients=1, options=("--watchers=100",)),
    Work("watched-puts", "puts while 1,000 watch", kind="requests", operation="watch",
         options=("--watchers=1000",)),
    Work("grant-64", "leases granted", kind="requests", operation="grant"),
    Work("renew-64", "leases renewed", kind="requests", operation="renew"),
))
# Each on nodes of its own: memory that an earlier work has freed would be used again.
IDLE_STREAMS = Stage("idle streams", 3, ("raftkv", "etcd"), (
    Work("idle-streams", "10,000 watches, a stream each", kind="idle", operation="idle",
         connections=100, options=("--watchers=10000", "--streams=10000")),
))
IDLE_WATCHES = Stage("idle watches", 3, ("raftkv", "etcd"), (
    Work("idle-watches", "200,000 watches on 1,000 streams", kind="idle", operation="idle",
         connections=100, options=("--watchers=200000", "--streams=1000")),
))
IDLE_LEASES = Stage("idle leases", 3, ("raftkv", "etcd"), (
    Work("idle-leases", "100,000 leases with a key each", kind="idle", operation="hold",
         options=("--leases=100000", "--seconds=3600")),
))
STAGES = (CLUSTER, SAME_LOAD, SUSTAINED, ONE, WATCHES, IDLE_STREAMS, IDLE_WATCHES, IDLE_LEASES)


# What the table of targets needs at least (targets.py).
TARGETS = {
    CLUSTER: ("put-1", "put-64", "put-1000", "get-64", "get-serializable-64", "open-50", "put-4KiB-64",
              "put-64KiB-64"),
    SAME_LOAD: ("cost-64", "cost-1000"),
    SUSTAINED: ("sustained",),
    ONE: ("put-1", "put-64", "put-1000"),
}


def choose(names, stages, targets):
    """{stage: works}: those with one of the names, of one of the stages (None: all), or what the
    targets need; and those that these need."""
    chosen = {}
    for stage in STAGES:
        of_targets = TARGETS.get(stage, ())
        chosen[stage] = [work for work in stage.works
                         if (not names or work.name in names)
                         and (not stages or stage.name in stages)
                         and (not targets or work.name in of_targets)]
    needed = {work.half_of for work in chosen[SAME_LOAD]}
    chosen[CLUSTER] = [work for work in CLUSTER.works
                       if work in chosen[CLUSTER] or work.name in needed]
    return chosen


@dataclasses.dataclass(frozen=True)
class Length:
    """How long each work takes."""
    rounds: int
    keys: int  # what is there before the reads, and what is drawn from
    seconds: float
    warmup: float
    sustained_puts: int
    sustained_rounds: int  # a million puts take a minute
    deletes: int
    overload_seconds: float


FULL = Length(rounds=5, keys=100_000, seconds=5, warmup=1, sustained_puts=1_000_000,
              sustained_rounds=5, deletes=60_000, overload_seconds=10)
FOR_TARGETS = dataclasses.replace(FULL, seconds=1.5, warmup=0.5, sustained_rounds=1)
QUICK = Length(rounds=2, keys=100_000, seconds=1.5, warmup=0.5, sustained_puts=50_000,
               sustained_rounds=2, deletes=10_000, overload_seconds=3)

SETTLE_SECONDS = 1.0

# More requests in flight than either system takes.
OVERLOAD_CLIENTS_MAX = 30_000
# Recovered: this share of what 64 clients got before.
RECOVERED = 0.8
RECOVERY_SECONDS_MAX = 20


class Measurement:
    """The works on one system, in one round."""

    def __init__(self, system, binaries, length, seed, rates):
        """`rates` keeps what later works need of earlier ones, of this round and of all systems:
        {(system, work): requests a second}."""
        self._system, self._length, self._seed = system, length, seed
        self._bench, self._watch_bench = binaries["raftkv-bench"], binaries["raftkv-watch-bench"]
        self._rates = rates
        self._written = True

    def _lines(self, endpoints, operation, *flags):
        """raftkv-bench's lines, as JSON."""
        common = {"--keys": self._length.keys, "--value-bytes": VALUE_BYTES, "--seed": self._seed,
                  "--cpu-of": ",".join(map(str, self._system.pids))}
        own = {flag.split("=")[0] for flag in flags}
        return run_bench([
            self._bench, operation, "--endpoints", ",".join(endpoints), "--random-values",
            "--failures-ok",
            *(f"{name}={value}" for name, value in common.items() if name not in own), *flags])

    def _run(self, work, *flags):
        # One client must ask the leader, in both systems (as etcd's own benchmark does with
        # --target-leader): or it would be chance whom it asks.
        nodes = [self._system.leader()] if work.clients == 1 else self._system.nodes
        result = self._lines([node.address for node in nodes], work.operation,
                             f"--connections={work.connections}", *work.options, *flags)[-1]
        busiest = max(result["others_cpu_seconds"])
        return result | {"busiest_cpu_us_per_op": busiest * 1e6 / max(result["ops"], 1)}

    def load(self):
        self._lines([node.address for node in self._system.nodes], "load", "--clients=8",
                    "--connections=3")

    def _settle(self):
        """Compacts what was overwritten. etcd 3.4 copies its buffer of uncommitted writes, at the
        largest size it ever had, for each read, until a commit without puts drops it: a read after
        puts took 533 us of CPU instead of 36. Compact is such a commit, and what users have it do
        every few minutes; raftkv's nodes do the same, so that neither reads more history."""
        self._system.compact()
        time.sleep(SETTLE_SECONDS)

    def measure(self, work):
        if work.operation in READING and self._written:
            self._settle()
        self._written = work.operation not in ("get", "get-serializable", "range")
        result = getattr(self, f"_{work.kind}")(work)
        # Who finds nothing has less to do.
        if work.operation in FINDING and result["found"] != result["ops"]:
            raise RuntimeError(f"{self._system.kind} {work.name}: {result['found']} of "
                               f"{result['ops']} requests found their key")
        self._rates[self._system.kind, work.name] = result["ops_per_s"]
        return result

    def _for(self, seconds):
        return f"--seconds={seconds}", f"--warmup={self._length.warmup}"

    def _closed(self, work):
        return self._run(work, f"--clients={work.clients}", *self._for(self._length.seconds))

    def _fixed(self, work):
        return self._run(work, *self._for(self._length.seconds))

    def _gateway(self, work):
        keys = [b"%08x" % number for number in range(self._length.keys)]
        return gateway.measure(self._system.leader().address, self._system.pids, work.operation == "put", keys,
                               VALUE_BYTES, work.clients, self._length.seconds, self._seed)

    def _counted(self, work):
        return self._run(work, f"--clients={work.clients}", "--warmup=0",
                         f"--operations={min(self._length.deletes, self._length.keys)}")

    def _sustained(self, work):
        with RssPeak(self._system.pids) as rss:
            result = self._run(work, f"--clients={work.clients}", "--warmup=0",
                               f"--operations={self._length.sustained_puts}")
        return result | {"rss_peak_mib": round(rss.mib, 1)}

    def _watch_line(self, work):
        endpoints = ",".join(node.address for node in self._system.nodes)
        return [self._watch_bench, work.operation, f"--endpoints={endpoints}",
                f"--connections={work.connections}", *work.options]

    def _watching(self, work, what):
        """What raftkv-watch-bench says of the events or of the requests, in raftkv-bench's form."""
        done = subprocess.run(
            [*self._watch_line(work), f"--clients={work.clients}", f"--value-bytes={VALUE_BYTES}",
             f"--cpu-of={','.join(map(str, self._system.pids))}",
             *self._for(self._length.seconds)], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{work.name}: {done.stderr}")
        line = json.loads(done.stdout)
        of = line[what]
        own = line["generator_cpu_percent"] / 100 * os.cpu_count() * self._length.seconds
        return {"ops": of["count"], "ops_per_s": of["per_s"], "p50_us": of["p50_us"],
                "p99_us": of["p99_us"], "max_us": of["max_us"], "failures": 0,
                "others_cpu_us_per_op": line["others_cpu_seconds"] * 1e6 / max(of["count"], 1),
                "generator_cpu_percent": line["generator_cpu_percent"],
                "generator_cpu_us_per_op": own * 1e6 / max(of["count"], 1)}

    def _events(self, work):
        return self._watching(work, "events")

    def _requests(self, work):
        return self._watching(work, "requests")

    def _idle(self, work):
        """How much memory all nodes together take for watches or leases where nothing happens."""
        before = sum(map(rss_bytes, self._system.pids))
        begin = time.monotonic()
        with subprocess.Popen(self._watch_line(work), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as process:
            count = json.loads(process.stdout.readline())["count"]
            seconds = time.monotonic() - begin
            taken = sum(map(rss_bytes, self._system.pids)) - before
            process.stdin.close()
        return {"ops": count, "ops_per_s": count / seconds, "p50_us": 0, "p99_us": 0,
                "failures": 0, "others_cpu_us_per_op": 0, "generator_cpu_percent": 0,
                "bytes_each": taken / count}

    def _rate_of(self, name):
        """What this system did of a work in this round; measured now if it was not."""
        if (self._system.kind, name) not in self._rates:
            self.measure(next(work for work in PUTS if work.name == name))
        return self._rates[self._system.kind, name]

    def _same_load(self, work):
        rates = [self._rates.get((system, work.half_of)) for system in SAME_LOAD.systems]
        if None in rates:
            raise RuntimeError(f"{work.name} needs both systems' {work.half_of}")
        rate = min(rates) / 2
        return self._run(work, f"--rate={rate:.0f}", *self._for(self._length.seconds))

    def _open(self, work):
        rate = self._rate_of("put-1000") / 2
        return self._run(work, f"--rate={rate:.0f}", *self._for(self._length.seconds))

    def _overload(self, work):
        peak, before = self._rate_of("put-1000"), self._rate_of("put-64")
        term = self._system.term()
        with RssPeak(self._system.pids) as rss:
            result = self._run(work, f"--rate={2 * peak:.0f}",
                               f"--clients-max={OVERLOAD_CLIENTS_MAX}", "--timeout=10",
                               # What waits at a warm-up's end would be work that nobody counts.
                               "--warmup=0", f"--seconds={self._length.overload_seconds}")
        end = time.monotonic()
        recovery = self._recovery_seconds(before, end)
        return result | {"peak_ops_per_s": peak, "rss_peak_mib": round(rss.mib, 1),
                         "elections": self._system.term() - term,
                         "recovery_seconds": None if recovery is None else
                         round(result["drain_seconds"] + recovery, 2)}

    def _recovery_seconds(self, before, end):
        """From the last answer until 64 clients are served as before; None: not in time."""
        endpoints = [node.address for node in self._system.nodes]
        while time.monotonic() < end + RECOVERY_SECONDS_MAX:
            begin = time.monotonic()
            lines = self._lines(endpoints, "put", "--clients=64", "--connections=8",
                                "--warmup=0", "--seconds=2", "--interval=0.1")
            elapsed = begin - end
            for line in lines[:-1]:
                elapsed += line["seconds"]
                if line["ops_per_s"] >= RECOVERED * before:
                    return elapsed
        return None
