"""Records what the nodes use over time, judges whether it levels off, and plots it."""

import collections
import contextlib
import html
import json
import os
import pathlib
import statistics

_MIB = 1 << 20
_DYGRAPHS = pathlib.Path("/usr/share/javascript/dygraphs")

# For each measure, how much it may grow: a factor, and an amount on top of that.
LIMITS = {"memory, MiB": (1.1, 4), "descriptors": (1.1, 10), "threads": (1, 2), "disk, MiB": (1.25, 16),
          "latency, ms": (2, 2)}


def use_of(node):
    """Returns what a running node uses now, by measure."""
    process = pathlib.Path(f"/proc/{node.process.pid}")
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    disk = 0
    for directory, _, names in os.walk(node.data_dir):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                disk += os.path.getsize(f"{directory}/{name}")
    # Pages of the program's files are left out: the kernel drops them at will.
    memory_kib = sum(int(status[name].split()[0]) for name in ("RssAnon", "VmSwap"))
    return {"memory, MiB": memory_kib / 1024, "descriptors": len(os.listdir(process / "fd")),
            "threads": int(status["Threads"]), "disk, MiB": disk / _MIB}


Verdict = collections.namedtuple("Verdict", "measure series before after is_level")


class Curves:
    def __init__(self):
        self._rows = collections.defaultdict(lambda: collections.defaultdict(dict))

    def add(self, minute, measure, series, value):
        self._rows[measure][round(minute, 3)][series] = round(value, 2)

    def _names(self, measure):
        return sorted({series for row in self._rows[measure].values() for series in row})

    def verdicts(self):
        """Compares the medians of the second and the last quarter. Caches fill in the first."""
        for measure, (factor, amount) in LIMITS.items():
            for series in self._names(measure):
                values = [row[series] for row in self._rows[measure].values() if series in row]
                if quarter := len(values) // 4:
                    before, after = map(statistics.median, (values[quarter:2 * quarter], values[-quarter:]))
                    yield Verdict(measure, series, before, after, after <= before * factor + amount)

    def table(self):
        return "\n".join([f"{'':<18}{'2nd quarter':>12}{'4th quarter':>13}"] + [
            f"{v.measure:<14}{v.series:<4}{v.before:>12.1f}{v.after:>13.1f}  {'level' if v.is_level else 'GROWS'}"
            for v in self.verdicts()])

    def page(self, summary, events):
        """Returns an HTML page that needs no other file. `events` are (minute, name)."""
        plots = []
        for measure, rows in self._rows.items():
            names = self._names(measure)
            plots.append([[[minute, *map(row.get, names)] for minute, row in rows.items()],
                          {"title": measure, "labels": ["minute", *names], "xlabel": "minutes", "width": 1000,
                           "height": 230, "legend": "always", "colors": ["#1c7ed6", "#e8890c", "#868e96"],
                           "logscale" if measure.startswith("latency") else "includeZero": True}])
        listed = "\n".join(f"{minute:8.1f}  {name}" for minute, name in events)
        return f"""<!doctype html><meta charset=utf-8><title>raftkv soak</title>
<style>{(_DYGRAPHS / "dygraph.css").read_text()} body{{font:14px system-ui;margin:2em auto;width:1000px}}</style>
<script>{(_DYGRAPHS / "dygraph.min.js").read_text()}</script>
<h1>raftkv soak</h1><pre>{html.escape(summary)}</pre><div id=plots></div>
<details><summary>What happened in which minute</summary><pre>{listed}</pre></details>
<script>for (const [rows, options] of {json.dumps(plots)})
  new Dygraph(plots.appendChild(document.createElement("div")), rows, options);</script>
"""
