"""Turns the results into Markdown tables."""

from collections.abc import Iterator

from daily import Json, search

Rows = Iterator[tuple[str, str]]  # titles and cells
_SHOWN_CPU_US = 0.5  # Threads below this are only in the JSON.
_LONGEST = {"stalls": "longest stall", "writes": "slowest write", "events": "longest event delay"}


def markdown(runs: dict[str, Json]) -> str:
    etcd_rate = runs.get("etcd", {}).get("highest_rate")
    tables = [_table("", {name: dict(_rows(run, etcd_rate)) for name, run in runs.items()})]
    for name, run in runs.items():
        if run["phases"]:
            tables.append(_table(name, {title: dict(_phase_rows(title, phase))
                                        for title, phase in run["phases"].items()}))
        if cpu := run.get("cpu_us_per_write"):
            tables.append(_table(f"{name}: us of CPU for a write, while quiet",
                                 {role: dict(_cpu_rows(times)) for role, times in cpu.items() if role != "generator"}))
    return "\n\n".join(tables)


def _table(corner: str, columns: dict[str, dict[str, str]]) -> str:
    titles = dict.fromkeys(title for column in columns.values() for title in column)
    rows = [[corner, *columns], ["---", *["--:"] * len(columns)],
            *([title, *(column.get(title, "") for column in columns.values())] for title in titles)]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def _rows(run: Json, etcd_rate: int | None) -> Rows:
    yield "lost writes or events", "CHECK FAILED" if run["problems"] else "none" if run["checked"] else "not checked"
    if "load_s" in run:
        yield "load", f"{run['load_s']:,.1f} s"
    if (rate := run.get("highest_rate")) is not None:
        yield f"highest rate with a p99 under {search.WRITE_P99_MS} ms", f"{rate:,} writes/s" if rate else "none"
        if etcd_rate:
            yield "that rate over etcd's", f"{rate / etcd_rate:.2f}"
    if "day" in run:
        yield from _day_rows(run, run["day"])
    yield "peak RSS of a member, whole run", _peak(run["seconds"], "peak_rss_mib")
    yield "peak disk of a member, whole run", _peak(run["seconds"], "disk_mib")
    backup = max((second.get("disk_mib", {}).get("backup", 0) for second in run["seconds"]), default=0)
    yield "continuous backup", f"{backup:,.1f} MiB" if backup else "none"
    if (age := run.get("backup_age_s")) is not None:
        yield "its age at the end of the day", f"{age:,.0f} s"


def _day_rows(run: Json, day: Json) -> Rows:
    def in_day(items: list[Json]) -> list[Json]:
        return [item for item in items if day["begin"] < item["at"] <= day["at"]]

    yield "the day", f"{day['rate']:,} writes/s for {day['at'] - day['begin']:,.0f} s"
    yield "writes; expired events; compactions", (
        f"{day['writes']['count']:,}; {day['expired']:,}; {len(in_day(run['compactions']))}")
    yield from _percentile_rows(day)
    for kind, title in _LONGEST.items():
        yield title, f"{day[kind]['max_ms']:,.0f} ms {_when(run, day[kind])}"
    yield "load generator's CPU for a write", f"{run['cpu_us_per_write']['generator']['all threads']:,.0f} us"
    yield "peak RSS of a member in the day", _peak(in_day(run["seconds"]), "peak_rss_mib")
    yield "the same without mapped files, sampled each second", _peak(in_day(run["seconds"]), "anonymous_mib")


def _phase_rows(name: str, phase: Json) -> Rows:
    yield from _percentile_rows(phase)
    for kind, title in _LONGEST.items():
        yield title, f"{phase[kind]['max_ms']:,.0f} ms"
    yield "failed attempts", f"{sum(phase['failed_attempts'].values()):,}"
    if name != "quiet":
        yield "caught up after", f"{phase['action_s']:,.1f} s"


def _percentile_rows(figures: Json) -> Rows:
    for kind, title in (("writes", "writes"), ("gets", "gets"), ("events", "event delay")):
        yield f"{title}: p50; p99", f"{figures[kind]['p50_ms']:,.1f}; {figures[kind]['p99_ms']:,.1f} ms"


def _cpu_rows(times: dict[str, float]) -> Rows:
    return ((name, f"{us:,.1f}") for name, us in sorted(times.items(), key=lambda item: -item[1])
            if us >= _SHOWN_CPU_US)


def _when(run: Json, waits: Json) -> str:
    # A moment into the wait decides, because a write can be due just before the kill that delays it.
    moment = waits["max_at"] + min(waits["max_ms"] / 2000, 0.2)
    phases = ["warm-up", *(name for name, phase in run["phases"].items() if phase["begin"] <= moment)]
    return f"at {waits['max_at'] - run['day']['begin']:,.0f} s ({phases[-1]})"


def _peak(seconds: list[Json], kind: str) -> str:
    sizes = [mib for second in seconds for name, mib in second.get(kind, {}).items() if name != "backup"]
    return f"{max(sizes):,.0f} MiB" if sizes else ""
