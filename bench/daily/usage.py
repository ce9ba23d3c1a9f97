"""Reads the memory, disk space and CPU time that processes use."""

import collections
import contextlib
import os
import pathlib

import nodes as lab
from harness.cluster import Node


def memory_mib(nodes: list[Node], kind: str) -> dict[str, float]:
    found = {}
    for node in nodes:
        with contextlib.suppress(OSError, IndexError):  # it has just ended
            if node.running:
                found[node.name] = round(node.memory(kind) / lab.MIB, 1)
    return found


def reset_peak_memory(node: Node) -> None:
    pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")


def disk_mib(folder: pathlib.Path) -> float:
    """Counts allocated blocks, and hard links once: snapshots link to the store's files."""
    blocks = {}
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                info = os.lstat(f"{parent}/{name}")
                blocks[info.st_ino] = info.st_blocks
    return round(sum(blocks.values()) * 512 / lab.MIB, 1)


class CpuTimer:
    """Measures a process's CPU time from now on, in microseconds."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._threads = lab.thread_times(pid)
        self._total = self._read_total()

    def total(self) -> float:
        """Includes threads that have ended."""
        return self._read_total() - self._total

    def by_name(self) -> dict[str, float]:
        times: dict[str, float] = collections.defaultdict(float, {"all threads": self.total()})
        for thread, us in lab.thread_times(self._pid).items():
            times[thread.rpartition(" ")[0]] += us - self._threads.get(thread, 0)
        return times

    def _read_total(self) -> float:
        user, system = pathlib.Path(f"/proc/{self._pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) * 1e6 / os.sysconf("SC_CLK_TCK")
