"""Turns the figures of all trials into Markdown tables and a plot."""

import math
import statistics

import svg
from outages.situations import SITUATIONS
from outages.trial import NORMAL_S, Figures

# By situation and system: the figures of each repeat.
Results = dict[str, dict[str, list[Figures]]]

TABLES = {
    "Clients of the sound members": {
        "pause": "longest pause, s", "slowest_put": "slowest put, s", "normal_after": "normal after, s",
        "errors": "errors", "lost_leases": "lost leases"},
    "Clients of the sick member": {
        "watch_ends": "watch ends after, s", "refuses": "refuses after, s", "sick_slowest": "slowest call, s",
        "sick_errors": "errors", "sick_renewal": "slowest renewal, s", "sick_lost_leases": "lost leases"},
    "Links": {"tcp_rate": "plain TCP, MB/s", "rate": "values, MB/s", "of_tcp": "share of TCP's rate"},
    "Two sites": {
        "put_alone": "median put, ms", "put_with_standby": "with a standby, ms", "standby_cost": "ratio",
        "takeover": "writes after the command, s", "site_whole": "all of the site votes after, s"},
    "Other figures": {
        "elections": "elections", "login_ends": "a login fails after, s",
        "after_snapshot": "slowest put after the snapshot, s", "two_users": "adding two users, s"},
}


def summary(repeats: list[Figures]) -> Figures:
    """Returns the median of times and rates, and the worst of counts and checks."""
    done = [figures for figures in repeats if "failure" not in figures]
    result: Figures = {}
    for name, first in done[0].items() if done else ():
        values = [figures[name] for figures in done]
        result[name] = (all(values) if isinstance(first, bool) else max(values) if isinstance(first, int)
                        else statistics.median(values))
    return result


def number(value: float | None) -> str:
    if value is None:
        return "-"
    if math.isinf(value):
        return "never"
    return str(value) if isinstance(value, int) else f"{value:.3f}" if 0 < value < 0.1 else f"{value:.2f}"


def _table(title: str, head: list[str], rows: list[list[str]]) -> list[str]:
    lines = ["| " + " | ".join(row) + " |" for row in (["situation", *head], ["---"] * (len(head) + 1), *rows)]
    return [f"### {title}", "", *lines, ""] if rows else []


def verdicts(name: str, results: Results) -> dict[str, list[str]]:
    ours, etcd = (summary(results[name].get(system, [])) for system in ("raftkv", "etcd"))
    found: dict[str, list[str]] = {"met": [], "missed": [], "not judged": []}
    if ours.get("delayed_calls") == 0:
        ours = {}
    for target, is_met in SITUATIONS[name].targets.items():
        try:
            found["met" if is_met(ours, etcd) else "missed"].append(target)
        except KeyError:  # the figure was not measured
            found["not judged"].append(target)
    return found


def markdown(results: Results, systems: list[str]) -> str:
    lines = [f"Each cell has: {' / '.join(systems)}.", ""]
    for title, columns in TABLES.items():
        rows = []
        for name, trials in results.items():
            both = [summary(trials[system]) for system in systems]
            if any(columns.keys() & figures for figures in both):
                rows.append([SITUATIONS[name].title,
                             *(" / ".join(number(figures.get(column)) for figures in both) for column in columns)])
        lines += _table(title, list(columns.values()), rows)
    lines += _table("raftkv's targets", ["met", "missed", "not judged"], [
        [SITUATIONS[name].title, *map("; ".join, verdicts(name, results).values())] for name in results])
    return "\n".join(lines + notes(results)) + "\n"


def notes(results: Results) -> list[str]:
    """Returns a list of the trials whose figures are missing or doubtful."""
    lines = []
    for name, trials in results.items():
        for system, repeats in trials.items():
            lines += [f"- {name}, {system}: a trial failed: {each['failure']}" for each in repeats if "failure" in each]
            if summary(repeats).get("delayed_calls") == 0:
                lines.append(f"- {name}, {system}: it made no such call, so the fault had no effect")
            if summary(repeats).get("load_late", 0) > NORMAL_S:
                lines.append(f"- {name}, {system}: the machine was too busy to start calls on time; try fewer --jobs")
    return lines


def plot(results: Results, systems: list[str]) -> str:
    rows = []
    for name, trials in results.items():
        both = [summary(trials[system]) for system in systems]
        if all("pause" in figures and "rate" not in figures for figures in both):
            notes = [", ".join(f"{TABLES['Clients of the sound members'][count]}: {figures[count]}"
                               for count in ("errors", "lost_leases") if figures[count]) for figures in both]
            rows.append((SITUATIONS[name].title, [figures["pause"] for figures in both], notes))
    return svg.noted_bars("Longest pause of writes at the healthy members, in seconds", systems, rows)
