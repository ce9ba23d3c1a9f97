"""Clients that list at the same time. Each has a process, so that none waits for another's interpreter lock."""

import contextlib
import multiprocessing
import signal
import time
from collections.abc import Callable, Iterator
from multiprocessing.connection import Connection

from harness.client import Client, RpcFailed
from harness.watch import WatchStream

from k8s import Failure, lists
from k8s.data import Objects
from k8s.server import TIMEOUT_S, connect

_PAGE = 10_000  # the API server's

# Sends one message when it is ready, and waits for one before it begins. Returns the seconds that its lists took.
Lister = Callable[[Client, Objects, Connection], list[float]]


def api_server(client: Client, objects: Objects, parent: Connection) -> list[float]:
    """Watches and lists every resource, and ends when it has seen as many changes as there are node keys."""
    with WatchStream(client) as watches:
        for resource in objects.resources:
            watches.create(resource.all.begin, resource.all.end, prev_kv=True)
        parent.send("ready")
        parent.recv()
        begin = time.monotonic()
        for resource in objects.resources:
            lists.in_pages(client, resource.all, _PAGE)
        seconds = time.monotonic() - begin
        if not all(event.prev_kv.value for event in watches.events(objects.nodes.count, TIMEOUT_S)):
            raise Failure("a watch event lacks the previous value")
    return [seconds]


def pod_lister(client: Client, objects: Objects, parent: Connection) -> list[float]:
    """Lists the pods again and again, until the parent's next message."""
    parent.send("ready")
    parent.recv()
    seconds: list[float] = []
    while not seconds or not parent.poll():
        begin = time.monotonic()
        lists.in_pages(client, objects.pods.all, _PAGE)
        seconds.append(time.monotonic() - begin)
    return seconds


def _run(lister: Lister, address: str, objects: Objects, parent: Connection) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # On Ctrl-C, the parent ends this process.
    try:
        parent.send(lister(connect(address), objects, parent))
    except (Failure, RpcFailed) as error:
        parent.send(Failure(str(error)))
    # Exiting takes CPU time, which must not fall into the measurement of the others.
    with contextlib.suppress(EOFError):
        while True:
            parent.recv()


class Listers:
    """The parent's side of the processes."""

    def __init__(self, pipes: list[Connection]) -> None:
        self._pipes = pipes

    def send(self, message: str) -> None:
        for pipe in self._pipes:
            pipe.send(message)

    def receive(self) -> list[list[float]]:
        """Waits for one message from each."""
        try:
            messages = [pipe.recv() for pipe in self._pipes]
        except (EOFError, ConnectionError):
            raise Failure("a process that lists has died") from None
        for message in messages:
            if isinstance(message, Failure):
                raise message
        return messages


@contextlib.contextmanager
def ready(count: int, lister: Lister, address: str, objects: Objects) -> Iterator[Listers]:
    """Starts processes, and waits until they are ready to begin."""
    context = multiprocessing.get_context("spawn")  # gRPC does not survive a fork.
    with contextlib.ExitStack() as cleanup:
        pipes = []
        for _ in range(count):
            ours, theirs = context.Pipe()
            process = context.Process(target=_run, args=(lister, address, objects, theirs))
            process.start()
            theirs.close()
            cleanup.callback(process.join)
            cleanup.callback(process.kill)
            pipes.append(ours)
        listers = Listers(pipes)
        listers.receive()
        yield listers
