"""Plots latency, memory and disk space over time."""

import collections
import math
import pathlib

import svg

from daily import Json

_LATENCIES = {"longest event delay": ("events", "max_ms"), "slowest write": ("writes", "max_ms"),
              "p99 of writes": ("writes", "p99_ms"), "p50 of writes": ("writes", "p50_ms")}


def write(name: str, run: Json, folder: pathlib.Path) -> None:
    """Writes one set of plots for the whole run, and one for the day."""
    for kind, plot in _plots(name, run, 0, math.inf).items():
        (folder / f"whole-run-{kind}.svg").write_text(plot)
        (folder / f"{kind}.svg").unlink(missing_ok=True)  # of an earlier run
    if day := run.get("day"):
        for kind, plot in _plots(name, run, day["begin"], day["at"]).items():
            (folder / f"{kind}.svg").write_text(plot)


def _plots(name: str, run: Json, begin: float, end: float) -> dict[str, str]:
    seconds = [(second["at"] - begin, second) for second in run["seconds"] if begin <= second["at"] < end]
    marks = [*run["marks"], *((compaction["at"], "") for compaction in run["compactions"])]
    marks = [(at - begin, label) for at, label in marks if begin <= at < end]
    latencies = {title: [(at, second[kind][figure]) for at, second in seconds]
                 for title, (kind, figure) in _LATENCIES.items()}

    def sizes(kind: str) -> dict[str, list[tuple[float, float]]]:
        lines = collections.defaultdict(list)
        for at, second in seconds:
            for owner, mib in second.get(kind, {}).items():
                lines[owner].append((at, mib))
        # The backup comes last, so that a member has the same colour in each plot.
        return {owner: lines[owner] for owner in sorted(lines, key=lambda owner: (owner == "backup", owner))}

    note = "(dotted: compactions)"
    return {"latency": svg.over_time(f"{name}: latency in each second, ms {note}", latencies, marks, logarithmic=True),
            "memory": svg.over_time(f"{name}: resident memory, MiB {note}", sizes("rss_mib"), marks),
            "disk": svg.over_time(f"{name}: disk space, MiB {note}", sizes("disk_mib"), marks)}
