"""Renews a lease and times that, in a process of its own, so that it never waits for the benchmark's other work."""

import concurrent.futures
import threading
import time
from multiprocessing.connection import Connection

from harness.client import Client, attempt
from harness.lease import Leases, Renewals
from k8s import Failure
from k8s.server import connect

from strain.child import Child


def _slowest_renewal(client: Client, lease: int, pause_s: float, stop: threading.Event) -> float:
    """A renewal that fails is repeated on a new stream, and its time counts from the first try."""
    slowest, begin = 0.0, time.monotonic()
    while True:
        with Renewals(Leases(client)) as renewals:
            while response := attempt(renewals.renew, lease):
                if response.TTL <= 0:
                    raise Failure("a lease has ended although it was being renewed")
                slowest = max(slowest, time.monotonic() - begin)
                if stop.wait(pause_s):
                    return slowest
                begin = time.monotonic()
        time.sleep(pause_s)


def _run(addresses: list[str], ttl_s: int, pause_s: float, parent: Connection) -> None:
    clients, stop = list(map(connect, addresses)), threading.Event()
    lease = Leases(clients[0]).grant(ttl_s).ID
    for client in clients:
        client.get(b"/")  # After a linearizable read, that member knows the lease.
    threads = concurrent.futures.ThreadPoolExecutor(len(clients))
    results = [threads.submit(_slowest_renewal, client, lease, pause_s, stop) for client in clients]
    parent.send(lease)
    parent.recv()
    stop.set()
    parent.send(max(result.result() for result in results))


class Renewer:
    """Grants a lease, and keeps renewing it at each of the addresses."""

    def __init__(self, addresses: list[str], ttl_s: int, pause_s: float) -> None:
        self._child = Child("the client that renews a lease", _run, addresses, ttl_s, pause_s)
        self.lease = int(self._child.receive())

    def stop(self) -> float:
        """Waits for the renewals in progress, and returns the seconds that the slowest of all took."""
        self._child.send("stop")
        return self._child.receive()

    def close(self) -> None:
        self._child.close()
