"""Tables and plots of the raw results of bench/compare and bench/growth, for their reports and for bench/page."""

import collections
import math
import statistics
from typing import Any

import svg
from targets import FASTER, targets

# The plots, by what they show.
PLOTS = {"ratio": "benchmarks-ratio.svg", "rate": "benchmarks-rate.svg",
         "p99": "benchmarks-p99.svg"}
# Their rates are asked for; they have tables of their own.
OPEN_LOOPS = ("open-50", "light-load", "overload-200")
SAME_LOAD = "same load"
WATCHES = "watches and leases"
IDLE = ("idle streams", "idle watches", "idle leases")


class Results:
    """The raw results, by stage, work and system."""

    def __init__(self, data):
        self.data = data
        self._runs = collections.defaultdict(list)
        self._titles = {}
        for run in data["runs"]:
            self._runs[run["stage"], run["work"], run["system"]].append(run["result"])
            self._titles[run["stage"], run["work"]] = run["title"]

    def works(self, stage):
        """(name, title) in the order in which they were measured."""
        return [(work, title) for (of, work), title in self._titles.items() if of == stage]

    def all(self, stage, work, system, field):
        """Of each round; without those that have none."""
        values = [run.get(field) for run in self._runs.get((stage, work, system), [])]
        return [value for value in values if value is not None]

    def median(self, stage, work, system, field):
        values = self.all(stage, work, system, field)
        return statistics.median(values) if values else None

    def ratio(self, stage, work, field="ops_per_s", other="etcd"):
        ours = self.median(stage, work, "raftkv", field)
        theirs = self.median(stage, work, other, field)
        return ours / theirs if ours is not None and theirs else None

    def runs(self, stage, work, system):
        return self._runs.get((stage, work, system), [])


def number(value, digits=0, unit=""):
    return "" if value is None else f"{value:,.{digits}f}{unit}"


def significant(value: float) -> str:
    """Writes three significant digits, or more if they come before the point."""
    return number(value, max(0, 2 - math.floor(math.log10(abs(value)))) if value else 0)


def milliseconds(us):
    return number(None if us is None else us / 1000, 1 if us is None or us >= 10_000 else 2)


def table(head, rows):
    if not rows:
        return ""
    lines = ["| " + " | ".join(head) + " |", "|" + "---|" * len(head)]
    return "\n".join(lines + ["| " + " | ".join(row) + " |" for row in rows])


def rate_cell(results, stage, work, system):
    rates = results.all(stage, work, system, "ops_per_s")
    if not rates:
        return ""
    return f"{statistics.median(rates):,.0f} ({min(rates):,.0f} to {max(rates):,.0f})"


def latency_cell(results, stage, work, system):
    return ", ".join(milliseconds(results.median(stage, work, system, field))
                     for field in ("p50_us", "p99_us"))


def spread_cell(results: Results, stage: str, work: str, system: str) -> str:
    """Returns the median rate, and how far from it the farthest round is."""
    rates = results.all(stage, work, system, "ops_per_s")
    median = statistics.median(rates) if rates else 0
    return f"{median:,.0f} ±{max(abs(rate / median - 1) for rate in rates):.0%}" if median else ""


def comparison(results, stage, other="etcd", brief=False):
    """raftkv beside another system: throughput, latency and CPU. `brief` leaves out the generator's CPU."""
    rows = []
    for work, title in results.works(stage):
        if work in OPEN_LOOPS or not results.runs(stage, work, other):
            continue
        rows.append([title] +
                    [(spread_cell if brief else rate_cell)(results, stage, work, system)
                     for system in ("raftkv", other)] +
                    [number(results.ratio(stage, work, other=other), 2)] +
                    [latency_cell(results, stage, work, system) for system in ("raftkv", other)] +
                    [number(results.median(stage, work, system, "others_cpu_us_per_op"), 0)
                     for system in ("raftkv", other)] +
                    [" / ".join(number(results.median(stage, work, system, field), digits)
                                for field, digits in (("generator_cpu_us_per_op", 0),
                                                      ("generator_cpu_percent", 0)))
                     for system in ("raftkv", other)])
    head = ["test", "raftkv, ops/s", f"{other}, ops/s", "ratio", "raftkv p50, p99 (ms)",
            f"{other} p50, p99 (ms)", "raftkv CPU (us/op)", f"{other} CPU (us/op)",
            "generator with raftkv (us/op, %)", f"with {other}"]
    columns = slice(-2 if brief else None)
    return table(head[columns], [row[columns] for row in rows])


def rate_plot(results: Results) -> str:
    return svg.pairs("Operations a second on three nodes (logarithmic scale)", ("raftkv", "etcd"), [
        (title, [results.median("three nodes", work, system, "ops_per_s") for system in ("raftkv", "etcd")])
        for work, title in results.works("three nodes") if work not in OPEN_LOOPS])


def light_load_table(results: Results) -> str:
    return table(["at a light load", "puts a second", "p50, p99 (ms)", "CPU (us/op)"], [
        [system, number(results.median("three nodes", "light-load", system, "ops_per_s")),
         latency_cell(results, "three nodes", "light-load", system),
         number(results.median("three nodes", "light-load", system, "others_cpu_us_per_op"))]
        for system in ("raftkv", "etcd") if results.runs("three nodes", "light-load", system)])


def growth_figures(run: dict[str, Any]) -> dict[str, float]:
    """Returns the figures of one of bench/growth's runs, by title."""
    figures = {}
    for name in ("put", "get"):
        figures |= {f"{name}s a second": run[name]["ops_per_s"], f"p99 of a {name} (ms)": run[name]["p99_ms"],
                    f"CPU for a {name} (us)": run[name]["cpu_us_per_op"]}
    return figures | {"most memory (RSS, MiB)": run["rss_mib"], "on disk after the load (MiB)": run["disk_mib"],
                      "slowest restart after `kill -9` (s)": max(run["starts_s"])}


def growth_table(runs: list[dict[str, Any]], columns: list[dict[str, float]]) -> str:
    """`columns` has the figures of each run."""
    titles = dict.fromkeys(title for column in columns for title in column)
    return table(["system, keys", *(f"{run['system']}, {run['keys']:,}" for run in runs)],
                 [[title, *(significant(column[title]) if title in column else "" for column in columns)]
                  for title in titles])


def sustained_table(results):
    rows = []
    for system in ("raftkv", "etcd"):
        def of(field, system=system):
            return results.all("sustained", "sustained", system, field)
        if not of("ops"):
            continue
        rows.append([system, number(statistics.median(of("ops"))),
                     rate_cell(results, "sustained", "sustained", system),
                     latency_cell(results, "sustained", "sustained", system),
                     f"{milliseconds(statistics.median(of('gap_us')))}, "
                     f"{milliseconds(max(of('gap_us')))}",
                     milliseconds(max(of("max_us"))), number(max(of("rss_peak_mib")), 0, " MiB")])
    return table(["", "puts", "ops/s", "p50, p99 (ms)",
                  "longest time without an answer (ms): median, worst round", "slowest put (ms)",
                  "memory (RSS) of the largest node"], rows)


def watch_memory_table(results):
    rows = []
    for stage in IDLE:
        for work, title in results.works(stage):
            ours, theirs = (results.median(stage, work, system, "bytes_each")
                            for system in ("raftkv", "etcd"))
            if ours and theirs:
                rows.append([title, number(ours), number(theirs), number(ours / theirs, 2)])
    return table(["", "raftkv, bytes each", "etcd", "ratio"], rows)


def open_table(results):
    rows = []
    for system in ("raftkv", "etcd"):
        def median(field, system=system):
            return results.median("three nodes", "open-50", system, field)
        if median("rate") is None:
            continue
        rows.append([system, number(median("rate")), number(median("ops_per_s"))] +
                    [milliseconds(median(f)) for f in ("p50_us", "p99_us", "p999_us", "max_us")] +
                    [number(median("unstarted"))])
    return table(["", "requests per second", "answers per second", "p50 (ms)", "p99 (ms)",
                  "p99.9 (ms)", "slowest (ms)", "not sent"], rows)


def same_load_table(results):
    """What a put costs when both systems get as many."""
    rows = []
    for work, title in results.works(SAME_LOAD):
        if not results.runs(SAME_LOAD, work, "raftkv") or not results.runs(SAME_LOAD, work, "etcd"):
            continue
        row = [title, number(results.median(SAME_LOAD, work, "raftkv", "rate"))]
        for field in ("others_cpu_us_per_op", "busiest_cpu_us_per_op"):
            ours, theirs = (results.median(SAME_LOAD, work, system, field)
                            for system in ("raftkv", "etcd"))
            row += [number(ours), number(theirs), number(theirs / ours if ours else None, 2)]
        rows.append(row + [latency_cell(results, SAME_LOAD, work, system)
                           for system in ("raftkv", "etcd")])
    return table(["test", "puts per second", "raftkv, all nodes (us a put)", "etcd", "ratio",
                  "raftkv, busiest node (us a put)", "etcd", "ratio", "raftkv p50, p99 (ms)",
                  "etcd p50, p99 (ms)"], rows)


def overload_table(results):
    stage, work = "three nodes", "overload-200"
    rows = []
    for system in ("raftkv", "etcd"):
        runs = results.runs(stage, work, system)
        if not runs:
            continue
        codes = collections.Counter()
        for run in runs:
            codes.update(run["failures_by_code"])
        recoveries = [run["recovery_seconds"] for run in runs]
        recovery = ("not within the time given" if None in recoveries
                    else f"{statistics.median(recoveries):.1f} s, {max(recoveries):.1f} s")
        rows.append([
            system, number(results.median(stage, work, system, "rate")),
            rate_cell(results, stage, work, system),
            number(statistics.median(run["ops_per_s"] / run["peak_ops_per_s"] for run in runs), 2),
            milliseconds(results.median(stage, work, system, "p99_us")),
            ", ".join(f"{code} {count / len(runs):,.0f}"
                      for code, count in codes.items()) or "none",
            number(results.median(stage, work, system, "unstarted")),
            str(sum(run["elections"] for run in runs)),
            number(max(run["rss_peak_mib"] for run in runs), 0, " MiB"), recovery,
            number(results.median(stage, work, system, "generator_cpu_percent"), 0, "%")])
    return table(["", "requests per second", "successes per second", "relative to the highest rate",
                  "p99 (ms)", "failures per round, by code", "not sent", "elections, all rounds",
                  "memory (RSS) of the largest node",
                  "time until it served 64 clients as before: median, worst",
                  "generator's CPU"], rows)


def machine_text(data):
    machine = data["machine"]
    syncs = machine["fdatasync_us"]
    median = statistics.median(sync[0] for sync in syncs)
    tail = statistics.median(sync[1] for sync in syncs)
    return (f"Measured on {machine['date']}: {machine['cpus']} processors ({machine['cpu']}), "
            f"{machine['memory_gib']} GiB of memory, Linux {machine['kernel']}, disk {machine['disk']}, where "
            f"appending 4 KiB and `fdatasync` took {median:.0f} us (p99 {tail:.0f} us; measured before the "
            f"first round and after each). raftkv {machine['raftkv']}, etcd {machine['etcd']}. "
            f"{data['length']['rounds']} rounds, {data['length']['seconds']:g} s per test.")


def trouble(data):
    """What went wrong in the run, as a list; empty if nothing did. Overload is meant to fail."""
    lines = [f"- {error}" for error in data.get("errors", [])]
    for run in data["runs"]:
        if run["work"] != "overload-200" and run["result"].get("failures"):
            lines.append(f"- round {run['round']}, {run['stage']}, {run['system']}, {run['title']}: "
                         f"failed requests: {run['result']['failures_by_code']}")
    return "Not all went well in this run:\n\n" + "\n".join(lines) + "\n" if lines else ""


def targets_table(results, growth):
    return table(["target", "", "measured", ""],
                 [target.row() for target in targets(results, growth)])


def summary(data):
    results = Results(data)
    parts = [comparison(results, "three nodes"), comparison(results, "one node"),
             comparison(results, "one node", "ceiling"), sustained_table(results),
             same_load_table(results), open_table(results), light_load_table(results), overload_table(results),
             comparison(results, WATCHES), watch_memory_table(results), targets_table(results, None)]
    return "\n\n".join(part for part in [*parts, trouble(data)] if part)


INTRO = """# Benchmarks

This is the report of one run of `bench/compare`, with {keys:,} keys. The method is in docs/reference/benchmarks.md. A figure is the
median over the rounds, with the slowest and the fastest round in parentheses. The *ceiling* is a bare server on gRPC's own library,
without Raft and without a database (`bench/ceiling.cc`). It appends the puts that are waiting to a file, syncs it once, and answers.
"""

OPEN_LOOP = """In the tests above, each client waits for an answer before it sends its next request. Here, requests arrive at random times (a
Poisson process), as from many independent users, and at half the rate that the same system reached with 1,000 clients in the
same round. Latency counts from the moment when a request was due.
"""

OVERLOAD = """Next, requests arrive at twice the rate that the system reached with 1,000 clients. Up to 30,000 requests are in flight at a time;
any others are counted as not sent.
"""


SAME_LOAD_TEXT = """The rates above also depend on how much of the machine the other processes leave, the load generator among them. So this
table shows what a put costs while both systems get the same number of puts: half of what the slower one reached with as many
clients in the same round, at random times. The CPU time of all nodes is what a user pays for. That of the busiest node limits a
cluster with a machine for each node.
"""


def same_load_part(results):
    rows = same_load_table(results)
    return ["## CPU at the same load\n", SAME_LOAD_TEXT, rows, ""] if rows else []


def watches_part(results):
    rows = comparison(results, WATCHES)
    if not rows:
        return []
    return ["## Watches and leases\n", rows, "",
            "Memory for watches and leases where nothing happens, all nodes together:\n",
            watch_memory_table(results), ""]


def write(data, docs, growth=None):
    """The paths that were written. `growth` is bench/growth's raw results, or None."""
    results = Results(data)
    quick = ("**This is a quick run: too short to be quoted.**\n\n" if data.get("quick") else "")
    text = "\n".join([
        INTRO.format(keys=data["length"]["keys"]), quick + machine_text(data), "", *filter(None, [trouble(data)]),
        "## Targets\n", targets_table(results, growth), "",
        "## Three nodes\n", f"![raftkv's throughput over etcd's]({PLOTS['ratio']})\n",
        comparison(results, "three nodes"), "",
        "The CPU columns add up all nodes. The columns of the generator show the CPU time of `raftkv-bench`:\n"
        "per request, and in percent of all processors.\n",
        f"![operations a second]({PLOTS['rate']})\n", f"![p99]({PLOTS['p99']})\n",
        *same_load_part(results),
        "## Sustained puts\n", sustained_table(results), "",
        "## Requests at a fixed rate\n",
        OPEN_LOOP,
        open_table(results), "", light_load_table(results), "",
        *([OVERLOAD, overload, ""] if (overload := overload_table(results)) else []),
        "## One node\n", comparison(results, "one node"), "",
        "Compared with the ceiling:\n", comparison(results, "one node", "ceiling"), "",
        *watches_part(results)])
    paths = [docs / "benchmarks.md"]
    paths[0].write_text(text, encoding="utf-8")
    closed = [(title, work) for work, title in results.works("three nodes")
              if work not in OPEN_LOOPS]
    tails = [(title, [(results.median("three nodes", work, system, "p99_us") or 0) / 1000
                      for system in ("raftkv", "etcd")]) for title, work in closed]
    ratios = [(title, results.ratio("three nodes", work), FASTER.get(work))
              for title, work in closed]
    for name, drawing in {
            "ratio": svg.ratios("raftkv's throughput over etcd's, three nodes", ratios),
            "rate": rate_plot(results),
            "p99": svg.pairs("p99 in milliseconds, three nodes (less is better)",
                             ("raftkv", "etcd"), tails)}.items():
        paths.append(docs / PLOTS[name])
        paths[-1].write_text(drawing, encoding="utf-8")
    return paths
