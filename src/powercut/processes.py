"""Starts programs on the host, and ends them all when the run is interrupted."""

import os
import subprocess
import threading
import weakref
from typing import Any

# Variables such as ETCD_NAME would change what the nodes do. settings.py chooses those that they get.
_ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("ETCD", "RAFTKVCTL_"))}
_started: "weakref.WeakSet[subprocess.Popen[bytes]]" = weakref.WeakSet()
_lock = threading.Lock()
stopping = threading.Event()


class CannotRun(Exception):
    """The test could not be made. That says nothing about the system under test."""


def spawn(*command: object, **options: Any) -> "subprocess.Popen[bytes]":
    options.setdefault("stdin", subprocess.DEVNULL)
    options["env"] = _ENVIRONMENT | options.get("env", {})
    with _lock:
        if stopping.is_set():
            raise CannotRun("interrupted")
        try:
            process = subprocess.Popen([str(word) for word in command], stderr=subprocess.STDOUT, **options)
        except OSError as error:
            raise CannotRun(f"can't start {command[0]}: {error.strerror}") from error
        _started.add(process)
    return process


def run(*command: object) -> tuple[int, str]:
    """Returns the exit code, and all that was printed."""
    process = spawn(*command, stdout=subprocess.PIPE)
    try:
        said = process.communicate(timeout=300)[0]
    except subprocess.TimeoutExpired:
        process.kill()
        said = process.communicate()[0] + b"\n(killed after 300 s)"
    return process.returncode, said.decode(errors="replace").strip()


def must(*command: object) -> str:
    code, said = run(*command)
    if code != 0:
        raise CannotRun(f"{command[0]} failed: {said[-1000:]}")
    return said


def stop_all() -> None:
    with _lock:
        stopping.set()
        for process in _started:
            process.kill()
