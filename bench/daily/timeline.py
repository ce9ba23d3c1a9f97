"""Records what happens in each second of a run, and prints the progress."""

import sys
import time

from daily import Json, usage
from daily.members import Members

_PROGRESS_EVERY_S = 10
_DISK_EVERY_S = 3  # Walking the folders takes CPU from the members.


class Timeline:
    def __init__(self, name: str, members: Members, result: Json) -> None:
        self.origin = time.monotonic()
        self._name, self._members, self._result = name, members, result

    def now(self) -> float:
        return round(time.monotonic() - self.origin, 3)

    def say(self, text: str) -> None:
        sys.stderr.write(f"{self._name}, {self.now():4.0f} s: {text}\n")

    def mark(self, label: str) -> None:
        self._result["marks"].append((self.now(), label))
        pids = ", ".join(f"{node} {node.process.pid}" for node in self._members.cluster.nodes if node.running)
        self.say(f"{label} (pids: {pids})")

    def add_second(self, second: Json) -> None:
        seconds, nodes = self._result["seconds"], list(self._members.cluster.nodes)
        self.note_problems(second.pop("problems"))
        second["rss_mib"] = usage.memory_mib(nodes, "VmRSS")
        second["peak_rss_mib"] = usage.memory_mib(nodes, "VmHWM")
        second["anonymous_mib"] = usage.memory_mib(nodes, "RssAnon")
        if len(seconds) % _DISK_EVERY_S == 0:
            folders = [*(node.data_dir for node in nodes), self._members.backup_dir]
            second["disk_mib"] = {folder.name: usage.disk_mib(folder) for folder in folders if folder.exists()}
        seconds.append(second)
        if len(seconds) % _PROGRESS_EVERY_S == 0:
            self._say_progress(seconds[-_PROGRESS_EVERY_S:])

    def note_problems(self, problems: list[str]) -> None:
        if len(problems) > len(self._result["problems"]):  # Two threads report, and the list only grows.
            self._result["problems"] = problems

    def _say_progress(self, seconds: list[Json]) -> None:
        last = seconds[-1]
        text = f"{last['loaded']:,} objects loaded"
        if (writes := sum(second["writes"]["count"] for second in seconds)) or last["open_writes"]:
            write, stall, event = (max(second[kind]["max_ms"] for second in seconds)
                                   for kind in ("writes", "stalls", "events"))
            text = (f"{writes / len(seconds):,.0f} writes/s, {last['open_writes']:,} open; longest write {write:,.0f}, "
                    f"stall {stall:,.0f}, event delay {event:,.0f} ms")
        self.say(f"  {text}; RSS {' '.join(f'{mib:,.0f}' for mib in last['rss_mib'].values())} MiB")
