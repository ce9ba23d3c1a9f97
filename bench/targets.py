"""What raftkv is to reach beside etcd, and whether it did, for build/benchmarks.md."""

import dataclasses

GROWTH_KEYS = 10_000_000
# How many times etcd's rate three nodes are to reach, by work.
FASTER = {"put-1": 1.6, "put-64": 2.8, "put-1000": 2.5, "get-64": 3, "get-serializable-64": 3,
          "put-4KiB-64": 2, "put-64KiB-64": 1.2}


@dataclasses.dataclass(frozen=True)
class Target:
    title: str
    measured: float | None
    bound: float
    at_least: bool = True
    unit: str = "x"
    digits: int = 2

    @property
    def met(self):
        if self.measured is None:
            return None
        return self.measured >= self.bound if self.at_least else self.measured <= self.bound

    def _number(self, value):
        return f"{value:,.{self.digits}f}{self.unit}"

    def row(self):
        """Its row of the table: with the bound, what was measured, and the distance between them."""
        verdict = {None: "not measured", True: "met", False: "**missed**"}[self.met]
        if self.met is not None and self.bound and self.measured != self.bound:
            verdict += f" by {abs(self.measured - self.bound) / self.bound:.0%}"
        return [self.title, f"{'at least' if self.at_least else 'at most'} {self._number(self.bound)}",
                "" if self.measured is None else self._number(self.measured), verdict]


def written_per_byte(growth):
    """What bench/growth's raw results say of the largest size; None if it was not measured."""
    for run in growth["runs"] if growth else []:
        if run["system"] == "raftkv" and run["keys"] == GROWTH_KEYS:
            return run["put"]["written_per_byte"].get("disk")
    return None


def targets(results, growth=None):
    """The list, of a report.Results. `growth` is the raw results of bench/growth, or None."""
    three, one = "three nodes", "one node"

    def faster(title, work):
        return Target(title, results.ratio(three, work), FASTER[work])

    def cheaper(title, work):
        ratio = results.ratio("same load", work, "others_cpu_us_per_op")
        return Target(title, 1 / ratio if ratio else None, 3)

    def p99(title, work, bound):
        return Target(title, results.ratio(three, work, "p99_us"), bound, at_least=False)

    def worst(stage, work, field, scale=1.0):
        values = results.all(stage, work, "raftkv", field)
        return max(values) * scale if values else None

    peak = results.median(three, "overload-200", "raftkv", "peak_ops_per_s")
    accepted = results.median(three, "overload-200", "raftkv", "ops_per_s")
    found = [
        faster("puts, 1 client, against etcd", "put-1"),
        faster("puts, 64 clients", "put-64"),
        faster("puts, 1,000 clients", "put-1000"),
        faster("linearizable gets, 64 clients", "get-64"),
        faster("serializable gets, 64 clients", "get-serializable-64"),
        cheaper("CPU of all nodes a put at the same load, 64 clients: etcd's over raftkv's", "cost-64"),
        cheaper("the same, 1,000 clients", "cost-1000"),
        faster("puts of 4 KiB, 64 clients", "put-4KiB-64"),
        faster("puts of 64 KiB, 64 clients", "put-64KiB-64"),
        p99("p99 of puts, 64 clients, relative to etcd's", "put-64", 0.35),
        p99("p99 at half the capacity, relative to etcd's", "open-50", 1),
        Target("sustained puts, 1,000 clients", results.ratio("sustained", "sustained"), 2.2),
        *(Target(f"one node, puts, {clients}, relative to a bare gRPC server",
                 results.ratio(one, work, other="ceiling"), 1)
          for clients, work in (("1 client", "put-1"), ("64 clients", "put-64"),
                                ("1,000 clients", "put-1000"))),
        Target("bytes written to disk per byte put, 10 million keys", written_per_byte(growth), 15,
               at_least=False, unit="", digits=1),
    ]
    # Those of earlier versions, which bench/compare --targets leaves out.
    kept = [
        Target("longest time without an answer during sustained puts, in any round",
               worst("sustained", "sustained", "gap_us", 1e-3), 200, at_least=False, unit=" ms",
               digits=0),
        Target("rate under overload, relative to the highest rate",
               accepted / peak if peak and accepted is not None else None, 0.9),
        Target("elections under overload, in any round", worst(three, "overload-200", "elections"), 0,
               at_least=False, unit="", digits=0),
        *(Target(title, results.ratio("watches and leases", work), 2)
          for work, title in results.works("watches and leases") if work != "watch-delay"),
        *(Target(f"memory for {title}", results.ratio(stage, work, "bytes_each"), 0.5, at_least=False)
          for stage in ("idle streams", "idle watches", "idle leases")
          for work, title in results.works(stage)),
    ]
    return found + [target for target in kept if target.measured is not None]
