"""Drives raftkv-mix. bench/mix/main.cc has the commands."""

import contextlib
import json
import pathlib
import queue
import subprocess
import threading
from collections.abc import Callable

from k8s import Failure

from daily import Json


class Generator:
    def __init__(self, program: pathlib.Path, settings: Json, origin: float,
                 listeners: dict[str, Callable[[Json], None]]) -> None:
        """Times count from `origin`. The listeners get the lines that come unasked, on another thread."""
        self._process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "--", str(program)], text=True,
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.pid = self._process.pid
        self._origin = origin
        self._replies: queue.Queue[Json] = queue.Queue()
        self._listeners: dict[str, Callable[[Json], None]] = {**listeners, "reply": self._replies.put}
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()
        self._send(settings)

    def do(self, command: str, **arguments: object) -> Json:
        """Returns the reply when the command is done."""
        self._send({"do": command, **arguments})
        while True:
            with contextlib.suppress(queue.Empty):
                return self._replies.get(timeout=1)
            self.check()

    def check(self) -> None:
        if not self._reader.is_alive():
            raise Failure(f"the load generator has stopped (exit code {self._process.poll()})")

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
        self._reader.join()

    def _send(self, line: Json) -> None:
        with contextlib.suppress(BrokenPipeError):  # `check` reports it
            print(json.dumps(line), file=self._process.stdin, flush=True)

    def _read(self) -> None:
        for line in self._process.stdout or ():
            for kind, content in json.loads(line, object_hook=self._shift_times).items():
                self._listeners[kind](content)

    def _shift_times(self, fields: Json) -> Json:
        return fields | {name: round(max(0, fields[name] - self._origin), 3)
                         for name in ("at", "max_at") if name in fields}
