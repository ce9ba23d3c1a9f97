"""The node that is measured, and the load on it."""

import contextlib
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import nodes as lab
import systems
from k8s import Failure
from k8s.server import TIMEOUT_S, Server

Result = dict[str, Any]  # a line of raftkv-bench
CLIENTS = ("--clients=64", "--connections=8")
USUAL_KEYS = 10_000_000


@dataclasses.dataclass(frozen=True)
class Setup:
    bin: pathlib.Path
    parent: pathlib.Path  # of the node's directory
    keys: int
    value_bytes: int
    progress: Callable[[str], None]

    @property
    def programs(self) -> dict[str, pathlib.Path]:
        return {"raftkv": self.bin / "raftkvd"} | {name: self.bin / name for name in ("raftkvctl", "raftkv-bench")}

    @property
    def put_bytes(self) -> int:
        return lab.KEY_BYTES + self.value_bytes

    @property
    def live_bytes(self) -> int:
        return self.keys * self.put_bytes

    def seconds(self, usual: float) -> float:
        """Shortens a step for stores of less than a million keys."""
        return usual * min(1, max(0.05, 10 * self.keys / USUAL_KEYS))


class Store(systems.System):
    """A cluster of one node, with its data in a temporary directory. Use it in a `with`."""

    def __init__(self, setup: Setup) -> None:
        super().__init__("raftkv", 1, setup.programs, setup.parent)
        self.setup = setup
        self.node = self.nodes[0]
        self._server: Server | None = None
        self.flags: dict[str, str] = {}  # beyond or instead of the usual ones, for the next start of a node

    def _command(self, node: systems.Node) -> list[str]:
        program, *words = super()._command(node)
        flags = dict(zip(words[::2], words[1::2])) | self.flags
        return [program, *(f"{name}={value}" for name, value in flags.items())]

    @contextlib.contextmanager
    def running(self, operation: str, *flags: str, keys: int = 0) -> Iterator[Iterator[Result]]:
        """Runs raftkv-bench until the `with` ends, and yields its lines."""
        command = [str(self.setup.programs["raftkv-bench"]), operation, f"--endpoints={self.node.address}",
                   f"--keys={keys or self.setup.keys}", f"--value-bytes={self.setup.value_bytes}", "--random-values",
                   "--warmup=0", "--timeout=60", "--format=json", f"--seed={time.monotonic_ns()}", *flags]

        def lines() -> Iterator[Result]:
            assert process.stdout and process.stderr
            yield from map(json.loads, process.stdout)
            if process.wait() != 0:
                raise Failure(f"raftkv-bench {operation} failed: {process.stderr.read()}")

        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                yield lines()
            finally:
                process.kill()

    def put_for(self, seconds: float, *flags: str) -> Result:
        with self.running("put", f"--seconds={seconds}", f"--cpu-of={self.node.process.pid}", *flags) as lines:
            return list(lines)[-1]

    def load(self, keys: int) -> None:
        """Puts the first `keys` keys, in scattered order."""
        batch = min(100, 1_000_000 // self.setup.value_bytes)
        begin = time.monotonic()
        done = 0
        with self.running("load", "--clients=8", "--connections=2", f"--batch={batch}", "--interval=20",
                          keys=keys) as lines:
            for line in lines:
                done += line["ops"] * batch
                if line["stretch"] == "interval" and 0 < done < keys:
                    left_s = (time.monotonic() - begin) * (keys - done) / done
                    self.setup.progress(f"  {done / keys:.0%} of {keys:,} keys; about {left_s:.0f} s more")

    def ctl(self, *arguments: object) -> None:
        done = subprocess.run([self.setup.programs["raftkvctl"], f"--endpoints={self.node.address}",
                               f"--command-timeout={TIMEOUT_S}s", *map(str, arguments)],
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            raise Failure(f"raftkvctl {arguments[0]} failed: {done.stderr}")

    @property
    def server(self) -> Server:
        self._server = self._server or Server(self)
        return self._server

    def disconnect(self) -> None:
        if self._server:
            self._server.close()
        self._server = None

    def __exit__(self, *exception: object) -> None:
        self.disconnect()
        super().__exit__(*exception)

    def wait_until_idle(self) -> None:
        """Waits longer than a node rests between two collections of garbage."""
        for _ in range(TIMEOUT_S):
            before = self.server.cpu_seconds()
            time.sleep(window_s := self.setup.seconds(7))
            if self.server.cpu_seconds() - before < 0.05 * window_s and not self._is_defragmenting():
                return
        raise Failure("the node stays busy without requests")

    def _is_defragmenting(self) -> bool:
        """A defragmentation can pause for a minute to keep its rate."""
        for name in pathlib.Path(f"/proc/{self.node.process.pid}/task").glob("*/comm"):
            with contextlib.suppress(OSError):  # The thread has ended.
                if name.read_bytes() == b"defragment\n":
                    return True
        return False

    def peak_mib(self) -> float:
        """Returns the most resident memory that the node has had since its start."""
        status = pathlib.Path(f"/proc/{self.node.process.pid}/status").read_text(encoding="ascii")
        return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024

    def disk_bytes(self) -> int:
        total = 0
        for path in (self.directory / self.node.name).rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                total += path.stat().st_blocks * 512
        return total

    def device_written_bytes(self) -> int | None:
        """Returns what anybody has written to the directory's disk, or None if it is on no block device."""
        device = os.stat(self.directory).st_dev
        for line in pathlib.Path("/proc/diskstats").read_text(encoding="ascii").splitlines():
            fields = line.split()
            if (int(fields[0]), int(fields[1])) == (os.major(device), os.minor(device)):
                return int(fields[9]) * 512
        return None
