"""The server that is measured: its process, its CPU time and a connection to it."""

import ctypes
import os
import time

import systems
from harness.client import Client

TIMEOUT_S = 3600  # only keeps a run from hanging
_IDLE_SHARE = 0.05  # of one core
_IDLE_WINDOW_S = 0.1
_IDLE_TIMEOUT_S = 120


def connect(address: str) -> Client:
    client = Client(address, timeout_s=TIMEOUT_S)
    client.status(TIMEOUT_S)  # Connecting is no part of any measurement.
    return client


class Server:
    """One node of a running system."""

    def __init__(self, system: systems.System, index: int = 0) -> None:
        self._system = system
        self._node = system.nodes[index]
        self.address: str = self._node.address
        self.client = connect(self.address)

    def close(self) -> None:
        self.client.close()

    @property
    def pid(self) -> int:
        return self._node.process.pid

    def cpu_seconds(self) -> float:
        """Reads the process's CPU clock, because /proc/PID/stat counts only in steps of 10 ms."""
        clock = ctypes.c_int()
        if error := ctypes.CDLL(None).clock_getcpuclockid(self.pid, ctypes.byref(clock)):
            raise OSError(error, f"cannot read the server's CPU time: {os.strerror(error)}")
        return time.clock_gettime(clock.value)

    def wait_until_idle(self) -> bool:
        """Keeps the background work of one step out of the next one's figure. Returns false if it does not end."""
        deadline = time.monotonic() + _IDLE_TIMEOUT_S
        while time.monotonic() < deadline:
            before = self.cpu_seconds()
            time.sleep(_IDLE_WINDOW_S)
            if self.cpu_seconds() - before < _IDLE_SHARE * _IDLE_WINDOW_S:
                return True
        return False

    def revision(self) -> int:
        return self.client.range(b"/").header.revision

    def compact(self) -> None:
        self.client.compact(self.revision(), physical=True)

    def restart(self) -> None:
        self.client.close()
        self._node.process.terminate()
        self._node.process.wait(systems.STOP_TIMEOUT_S)
        self._system.start(self._node)
        self._system.wait_ready(self._node)
        self.client = connect(self.address)
