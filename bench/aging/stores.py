"""Fills stores and ages them. A store has the same live keys and leases at any age."""

import dataclasses
import pathlib
from collections.abc import Iterable

import systems
from k8s.data import LEASE_TTL_S, Span
from k8s.server import Server

from aging.caller import PASSWORD, Caller

VALUE = b"v" * 100
LEASE = 1 << 40  # of the locks, and of ten keys
CANDIDATE_LEASE = LEASE + 1
OTHER_LEASES = 100


def prefix(name: bytes, keys: int) -> Span:
    return Span(name + b"/", name + b"0", keys)


def numbered(keys: int) -> Span:
    """Returns the first keys that raftkv-bench writes."""
    return Span(b"%08x" % 0, b"%08x" % keys, keys)


HOT = numbered(1000)
QUEUE = prefix(b"queue", 100)
COUNTED = prefix(b"counted", 10_000)
CANDIDATES = prefix(b"election", 500)


@dataclasses.dataclass(frozen=True)
class Ages:
    factor: float

    def of(self, usual: int) -> int:
        return max(2, round(usual * self.factor))


def put_in_batches(call: Caller, pairs: Iterable[tuple[bytes, bytes]], lease: int = 0) -> None:
    batch = []
    for key, value in pairs:
        batch.append({"request_put": {"key": key, "value": value, "lease": lease}})
        if len(batch) == 100:
            call("Txn", success=batch)
            batch = []
    call("Txn", success=batch)


def rewrite(bench: pathlib.Path, server: Server, keys: int, times: int) -> None:
    systems.run_bench([bench, "put", f"--endpoints={server.address}", "--clients=256", "--connections=4", "--warmup=0",
                       f"--keys={keys}", "--distribution=sequential", f"--operations={keys * times}", "--timeout=600",
                       f"--value-bytes={len(VALUE)}", "--random-values"])


def fill(call: Caller) -> None:
    call.many("LeaseGrant", ({"ID": LEASE + n, "TTL": LEASE_TTL_S} for n in range(2 + OTHER_LEASES)))
    put_in_batches(call, ((b"%08x" % n, VALUE) for n in range(HOT.keys)))
    put_in_batches(call, ((b"queue/%03d" % n, VALUE) for n in range(QUEUE.keys)))
    put_in_batches(call, ((b"counted/%05d" % n, VALUE) for n in range(COUNTED.keys)))
    put_in_batches(call, ((b"session/%d" % n, VALUE) for n in range(10)), LEASE)
    call("Campaign", name=b"election", lease=CANDIDATE_LEASE)
    call.many("Put", ({"key": b"election/waits-%d" % n} for n in range(CANDIDATES.keys - 1)))
    for name in ("root", "user"):
        call("UserAdd", name=name, password=PASSWORD)
        call("RoleAdd", name=name)
        call("UserGrantRole", user=name, role=name)
    call("RoleGrantPermission", name="user", perm={"permType": "READWRITE", "key": b"0", "range_end": b"z"})


def age(bench: pathlib.Path, server: Server, ages: Ages) -> None:
    call = Caller(server)

    def come_and_go(keys: list[bytes], lease: int = 0) -> None:
        for first in range(0, len(keys), 500):
            call.many("Put", ({"key": key, "lease": lease} for key in keys[first:first + 500]))
            call.many("DeleteRange", ({"key": key} for key in keys[first:first + 500]))

    # An owner of a lock puts its key and deletes it. Each of these is also detached from the lease.
    come_and_go([b"lock/%x" % n for n in range(ages.of(30_000))], LEASE)
    come_and_go([b"queue/%03d/%d" % (n % QUEUE.keys, n) for n in range(ages.of(10_000))])
    come_and_go([b"election/%x" % n for n in range(ages.of(2000))])
    leases = range(1, 1 + ages.of(5000))
    call.many("LeaseGrant", ({"ID": n, "TTL": LEASE_TTL_S} for n in leases))
    call.many("LeaseRevoke", ({"ID": n} for n in leases))
    for n in range(ages.of(100)):
        call("RoleAdd", name=f"role-{n}")
        call("RoleDelete", role=f"role-{n}")
    rewrite(bench, server, HOT.keys, ages.of(300))
