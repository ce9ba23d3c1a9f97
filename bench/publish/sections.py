"""Turns the record of each part into its piece of the page, and notes where etcd is ahead."""

import dataclasses
import math
import re
from collections.abc import Callable, Iterable
from typing import Any

import aging.run
import aging.table
import k8s.rows
import k8s.table
import report
import svg
from k8s.data import Objects
from outages import tables as outages
from outages.situations import SITUATIONS

from publish.records import Record, cells_of

MARGIN = 0.05  # by which etcd's figure must be better to count
SYSTEMS = ["raftkv", "etcd"]


@dataclasses.dataclass
class Section:
    """What the template's placeholder for a part stands for, and what the part adds elsewhere."""

    blocks: list[str] = dataclasses.field(default_factory=list)
    images: dict[str, str] = dataclasses.field(default_factory=dict)
    behind: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # by row: where etcd is better
    headlines: list[list[str]] = dataclasses.field(default_factory=list)  # rows for the README

    def add(self, *blocks: str) -> None:
        self.blocks += filter(None, blocks)

    def plot(self, name: str, description: str, drawing: str) -> None:
        self.images[name] = drawing
        self.add(f"![{description}](../images/{name})")

    def judge(self, row: str, what: str, ours: float | None, theirs: float | None, more_wins: bool = False) -> None:
        if ours is None or theirs is None:
            return
        if theirs > ours * (1 + MARGIN) if more_wins else ours > theirs * (1 + MARGIN):
            self.behind.setdefault(row, []).extend(filter(None, [what]))


def _rounds(count: int, what: str = "round") -> str:
    return f"one {what}" if count == 1 else f"the median of {count} {what}s"


def compare(section: Section, record: Record) -> None:
    results, flags = report.Results(record["data"]), record["flags"]
    (stage,) = flags["stages"]
    keys = "" if stage == report.WATCHES else f", among {flags['keys']:,} keys"
    section.add(f"A figure is {_rounds(flags['rounds'])} of {flags['seconds']:g} s{keys}.")
    if stage == "three nodes":
        section.plot("benchmarks-rate.svg", "Operations a second of raftkv and etcd", report.rate_plot(results))
        for work, title in (("put-64", "puts of 256 bytes"), ("get-64", "linearizable gets")):
            section.headlines.append([f"{title} a second: three nodes, 64 clients", *(
                report.number(results.median(stage, work, system, "ops_per_s")) for system in SYSTEMS)])
    section.add(report.comparison(results, stage, brief=True), report.light_load_table(results),
                report.trouble(record["data"]).strip())
    for work, title in results.works(stage):
        for what, field in (("rate", "ops_per_s"), ("p50", "p50_us"), ("p99", "p99_us"),
                            ("CPU", "others_cpu_us_per_op")):
            ours, theirs = (results.median(stage, work, system, field) for system in SYSTEMS)
            section.judge(title, what, ours, theirs, more_wins=what == "rate")


def idle_watches(section: Section, record: Record) -> None:
    results = report.Results(record["data"])
    section.add(f"The memory of all nodes together for idle watches, in {_rounds(record['flags']['rounds'])}:",
                report.watch_memory_table(results), report.trouble(record["data"]).strip())
    for stage in report.IDLE:
        for work, title in results.works(stage):
            ours, theirs = (results.median(stage, work, system, "bytes_each") for system in SYSTEMS)
            section.judge(title, "memory", ours, theirs)


def growth(section: Section, record: Record) -> None:
    runs, flags = sorted(record["data"]["runs"], key=lambda run: run["keys"]), record["flags"]
    columns = [report.growth_figures(run) for run in runs]
    section.add(f"Puts and gets last {flags['seconds']:g} s each. Restarts at each size: {flags['tries']}.",
                report.growth_table(runs, columns))
    # The sort has kept raftkv's run before etcd's.
    for run, ours, theirs in zip(runs[::2], columns[::2], columns[1::2]):
        for title in ours:
            section.judge(re.sub(r" \(.*\)", "", title), f"{run['keys']:,} keys", ours[title], theirs[title],
                          more_wins=title.endswith("a second"))
    section.headlines.append([f"restart after `kill -9`: {runs[-1]['keys']:,} values of 256 bytes",
                              *(f"{report.significant(max(run['starts_s']))} s" for run in runs[-2:])])


def kubernetes(section: Section, record: Record) -> None:
    ours, theirs = ([k8s.rows.Figure(**each) for each in record["data"][system]] for system in SYSTEMS)
    scale = record["flags"]["scale"]
    pods, events, nodes = (resource.count for resource in Objects(scale).resources)
    section.add(f"This is one run with {pods:,} pods, {events:,} events and {nodes:,} node keys (`--scale {scale:g}`).")
    section.plot("benchmarks-lists.svg", "CPU time of raftkv and etcd for lists of pods", svg.pairs(
        f"Milliseconds of CPU to list {pods:,} pods (logarithmic scale; less is better)", SYSTEMS,
        [(one.title.removeprefix("CPU: ").replace("`", ""), [one.value, other.value])
         for one, other in zip(ours, theirs) if one.title.startswith("CPU: ") and "events" not in one.title]))
    section.add("\n".join(k8s.table.lines(ours, theirs, "etcd")))
    for one, other in zip(ours, theirs):
        section.judge(one.title, "", one.value, other.value)
        if one.title == "CPU: all, in pages of 500":
            section.headlines.append([f"CPU time to list {pods:,} pods in pages of 500",
                                      k8s.table.cell(one), k8s.table.cell(other)])


def _shapes_of(record: Record, system: str) -> list[aging.run.Figure]:
    return [aging.run.Figure(**each) for each in record["data"][system]]


def shapes(section: Section, record: Record) -> None:
    ours, theirs = (_shapes_of(record, system) for system in SYSTEMS)
    etcd_ms = {(one.title, one.state, one.user): one.ms for one in theirs}
    worst: dict[str, dict[str, list[float]]] = {}  # by title and state: both times of the user who fares worse
    for one in sorted((one for one in ours if etcd_ms.get((one.title, one.state, one.user))),
                      key=lambda one: one.ms / etcd_ms[one.title, one.state, one.user]):
        worst.setdefault(one.title, {})[one.state] = [one.ms, etcd_ms[one.title, one.state, one.user]]
    for title in dict.fromkeys(one.title for one in ours):
        for state in dict.fromkeys(one.state for one in ours):
            if both := worst.get(title, {}).get(state):
                section.judge(title, state, both[0], both[1])
    bars = [(title.replace("`", ""), max(states.values(), key=lambda both: both[0] / both[1]))
            for title, states in worst.items()]
    bars.sort(key=lambda bar: bar[1][1] / bar[1][0])
    section.add(f"With `--age {record['flags']['age']:g}`, a figure is {_rounds(record['flags']['rounds'])}.")
    section.plot("benchmarks-age.svg", "The requests in which raftkv compares worst with etcd", svg.pairs(
        "Milliseconds of CPU where raftkv compares worst, each in its worst state (logarithmic scale)", SYSTEMS,
        bars[:10]))
    section.add("\n".join(aging.table.lines(ours, theirs, "etcd")))


def shapes_older(section: Section, record: Record) -> None:
    """Shows only the worst rows, because a second table of all would mostly repeat the first."""
    figures = _shapes_of(record, "raftkv")
    head, *rows = cells_of(aging.table.lines(figures, [], "etcd"))
    ratio = head.index("over fresh")
    present = sorted((row for row in rows if row[ratio]), key=lambda row: -float(row[ratio].strip("*")))
    shown = present[:8] + [row for row in rows if not row[ratio]]
    section.add(f"With `--age {record['flags']['age']:g}`, raftkv runs alone. Of {len(present)} requests about the "
                f"present, these {len(present[:8])} grow most. The requests that have no such ratio follow.",
                report.table([head[0], *head[2:ratio + 1]], [[row[0], *row[2:ratio + 1]] for row in shown]))


def _printed(record: Record, without: Iterable[str] = ()) -> str:
    table = record["table"]
    head, *rows = ([cell for title, cell in zip(table[0], row) if title not in without] for row in table)
    return report.table(head, rows)


def cores(section: Section, record: Record) -> None:
    flags = record["flags"]
    before = f" The node with one loop is raftkvd of commit {record['before']}." if record.get("before") else ""
    section.add(f"A figure is {_rounds(flags['rounds'], 'turn')} of {flags['seconds']:g} s, with {flags['keys']:,} "
                f"keys and {flags['clients']:,} clients.{before}", _printed(record))


def etcd_files(section: Section, record: Record) -> None:
    section.add(f"`etcdctl` is version {record['origin']['etcdctl']}. During `migrate`, the source is sent "
                f"{record['flags']['rate']:,} puts a second.", _printed(record))
    rows = {row[0]: row[1:] for row in record["table"]}
    for title, ours, theirs in (
            ("`snapshot restore`", "`raftkvctl snapshot restore`", "`etcdctl snapshot restore`"),
            ("`etcdctl snapshot save`", "`etcdctl snapshot save` from raftkv; the node's memory",
             "`etcdctl snapshot save` from etcd")):
        for size, *cells in zip(record["table"][0][1:], rows[ours], rows[theirs]):
            for what, one, other in zip(("time", "memory"), *(re.findall(r"[\d.]+", cell) for cell in cells)):
                section.judge(title, f"{what} with {size} values", float(one), float(other))


def backup_puts(section: Section, record: Record) -> None:
    flags = record["flags"]
    # The rate itself is in the table of three nodes.
    section.add(f"There are {flags['rounds']} pairs of turns of {flags['seconds']:g} s.",
                _printed(record, without=["puts a second without"]))


def as_printed(section: Section, record: Record) -> None:
    section.add(_printed(record))


def availability(section: Section, record: Record) -> None:
    def never_as_infinity(figures: dict[str, Any]) -> dict[str, Any]:
        return {name: math.inf if value is None else value for name, value in figures.items()}

    results = {name: {system: list(map(never_as_infinity, repeats)) for system, repeats in trials.items()}
               for name, trials in record["data"]["results"].items()}
    both = {name: [outages.summary(trials[system]) for system in SYSTEMS] for name, trials in results.items()}
    section.add(f"Each row is one trial, with {record['flags']['keys']:,} keys of 1 kB. A cell has raftkv's figure, "
                "then etcd's.")
    section.plot("availability.svg", "Pauses, errors and lost leases of raftkv and etcd in each situation",
                 outages.plot(results, SYSTEMS))
    links = {"of_tcp": "share of TCP's rate", "sick_renewal": "slowest renewal behind it, s"}
    for heading, columns in (("for clients of the healthy members", outages.TABLES["Clients of the sound members"]),
                             ("link", links)):
        rows = []
        for name, (ours, theirs) in both.items():
            if not (ours or theirs) or ("of_tcp" in ours | theirs) != (columns is links):
                continue
            rows.append([SITUATIONS[name].title, *(
                f"{outages.number(ours.get(column))} / {outages.number(theirs.get(column))}" for column in columns)])
            for column, title in columns.items():
                section.judge(rows[-1][0], title.removesuffix(", s"), ours.get(column), theirs.get(column),
                              more_wins=column == "of_tcp")
        section.add(report.table([heading, *columns.values()], rows))
    section.add("\n".join(outages.notes(results)))


RENDERERS: dict[str, Callable[[Section, Record], None]] = {
    "three-nodes": compare, "one-node": compare, "watches": compare, "idle-watches": idle_watches, "growth": growth,
    "kubernetes": kubernetes, "shapes": shapes, "shapes-older": shapes_older, "cores": cores, "etcd-files": etcd_files,
    "backup-puts": backup_puts, "backup-restore": as_printed, "backup-space": as_printed, "availability": availability,
}
