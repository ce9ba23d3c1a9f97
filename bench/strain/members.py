"""The three members that are measured: their memory, their terms and their verdicts on themselves."""

import pathlib
import re
import time

import systems
from k8s import Failure
from k8s.server import Server

_IDLE_SHARE = 0.08  # of one core
_IDLE_WINDOW_S = 1.0  # A flush that waits for the disk must not look like the end of the work.
_IDLE_TIMEOUT_S = 120


class Members:
    def __init__(self, system: systems.System) -> None:
        self._system = system
        self.all = [Server(system, index) for index in range(system.size)]
        self.addresses = [server.address for server in self.all]

    def close(self) -> None:
        for server in self.all:
            server.close()

    def leader_first(self) -> list[Server]:
        leader = self._system.leader().address
        return sorted(self.all, key=lambda server: server.address != leader)

    def check_running(self) -> None:
        for node in self._system.nodes:
            if (code := node.process.poll()) is not None:
                raise Failure(f"{node.name} has ended with {code}")

    def busiest_share(self) -> float:
        """Returns the largest share of a core that a member uses in the next second."""
        self.check_running()
        before = {server: server.cpu_seconds() for server in self.all}
        time.sleep(_IDLE_WINDOW_S)
        return max(server.cpu_seconds() - before[server] for server in self.all) / _IDLE_WINDOW_S

    def wait_until_idle(self, usual_share: float = 0) -> None:
        """`usual_share` is what a member needs for work that goes on meanwhile."""
        deadline = time.monotonic() + _IDLE_TIMEOUT_S
        while time.monotonic() < deadline:
            if self.busiest_share() < usual_share + _IDLE_SHARE:
                return
        raise Failure(f"the members are still busy after {_IDLE_TIMEOUT_S} s")

    def reset_peak_memory(self) -> None:
        for server in self.all:
            pathlib.Path(f"/proc/{server.pid}/clear_refs").write_text("5")

    def peak_memory_mib(self) -> float:
        """Asks the kernel, because samples would miss a short peak, which is enough to get a process killed."""
        self.check_running()
        statuses = "".join(pathlib.Path(f"/proc/{server.pid}/status").read_text() for server in self.all)
        return max(map(int, re.findall(r"VmHWM:\s*(\d+) kB", statuses))) / 1024

    def term(self) -> int:
        return self._system.term()

    def verdicts(self) -> int | None:
        """Returns how often a member has logged that it is unhealthy, or None for etcd, which does not judge that."""
        if self._system.kind == "etcd":
            return None
        return sum(len(re.findall(rb"health state=(?!ok)", log.read_bytes()))
                   for log in self._system.directory.glob("*.log"))
