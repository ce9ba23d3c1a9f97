"""Runs a client in a process of its own, so that it never waits for the benchmark's other work."""

import multiprocessing
import signal
from collections.abc import Callable
from multiprocessing.connection import Connection
from typing import Any

from k8s import Failure

_PATIENCE_S = 120


def _run(parent: Connection, function: Callable[..., None], *arguments: object) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # On Ctrl-C, the parent ends this process.
    try:
        function(*arguments, parent)
    except Exception as error:
        parent.send(error if isinstance(error, Failure) else Failure(repr(error)))
    finally:
        signal.raise_signal(signal.SIGKILL)  # A thread may wait for a member that has gone.


class Child:
    """Calls `function` with the arguments and its end of a pipe. `name` stands for the client in errors."""

    def __init__(self, name: str, function: Callable[..., None], *arguments: object) -> None:
        context = multiprocessing.get_context("spawn")  # gRPC does not survive a fork.
        self._name = name
        self._pipe, theirs = context.Pipe()
        self._process = context.Process(target=_run, args=(theirs, function, *arguments), daemon=True)
        self._process.start()
        theirs.close()

    def send(self, message: str) -> None:
        try:
            self._pipe.send(message)
        except BrokenPipeError:
            pass  # The next receive() says why.

    def receive(self) -> Any:
        if not self._pipe.poll(_PATIENCE_S):
            raise Failure(f"{self._name} has had no response for {_PATIENCE_S} s")
        try:
            message = self._pipe.recv()
        except (EOFError, ConnectionResetError):
            raise Failure(f"the process of {self._name} has died") from None
        if isinstance(message, Failure):
            raise message
        return message

    def close(self) -> None:
        self._process.kill()
        self._process.join()
