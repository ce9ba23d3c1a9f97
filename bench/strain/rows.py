"""What bench/overload measures. Each row gets a new cluster."""

import contextlib
import dataclasses
import pathlib
from collections.abc import Callable, Iterator

import systems
from harness.client import RpcFailed
from k8s import Failure
from k8s.server import Server

from strain import keys
from strain.members import Members
from strain.renewer import Renewer

BURST_CLIENTS = 3000
_EXPIRING_TTL_S = 5
_RENEWED_TTL_S = 3600  # A stall is to be timed, and not to end the lease.

Figures = dict[str, float]  # by title; a count is an int


@dataclasses.dataclass(frozen=True)
class Load:
    keys: int
    burst_seconds: float
    fragment: bool
    generator: pathlib.Path  # raftkv-bench
    ctl: pathlib.Path  # raftkvctl
    scale: float
    quiet_seconds: float  # for how long a quiet client measures
    unpaged: int  # how many of the slow readers ask for all keys in one response


@contextlib.contextmanager
def _observed(members: Members) -> Iterator[Figures]:
    """Adds the figures that all rows have, which cover the time within the with."""
    figures: Figures = {}
    term, verdicts = members.term(), members.verdicts()
    with contextlib.closing(Renewer(members.addresses, _RENEWED_TTL_S, pause_s=0.1)) as renewer:
        members.reset_peak_memory()
        yield figures
        figures["peak memory, MiB"] = members.peak_memory_mib()
        figures["slowest renewal, s"] = renewer.stop()
    figures["elections"] = members.term() - term
    if verdicts is not None:
        figures["health verdicts"] = (members.verdicts() or 0) - verdicts


def _remove_keys(members: Members, load: Load, remove: Callable[[Server], object]) -> Figures:
    """`remove` gets the leader. Only one follower has a watcher, so the others' CPU time has no share of it."""
    members.wait_until_idle()
    leader, follower, watched = members.leader_first()
    timed = {"CPU of the leader, s": leader, "CPU of a follower, s": follower}
    with contextlib.closing(keys.Watcher(watched.client, load.fragment)) as watcher, _observed(members) as figures:
        share_of_renewals = members.busiest_share()
        before = {title: server.cpu_seconds() for title, server in timed.items()}
        remove(leader)
        watcher.expect_deletions(load.keys, members.check_running)
        members.wait_until_idle(share_of_renewals)
        figures.update({title: server.cpu_seconds() - before[title] for title, server in timed.items()})
    if any(server.client.range(keys.BEGIN, keys.END, count_only=True, serializable=True).count
           for server in members.all):
        raise Failure("an idle member still has some of the keys")
    return figures


def delete(members: Members, load: Load) -> Figures:
    def send(leader: Server) -> None:
        try:
            leader.client.delete(keys.BEGIN, keys.END)
        except RpcFailed as error:
            # A server may time the request out and still apply it. The watcher shows whether it did.
            if error.definite:
                raise

    keys.load(members.leader_first()[0].client, load.keys)
    return _remove_keys(members, load, send)


def expiry(members: Members, load: Load) -> Figures:
    leader = members.leader_first()[0]
    with contextlib.closing(Renewer([leader.address], _EXPIRING_TTL_S, pause_s=1)) as owner:
        keys.load(leader.client, load.keys, owner.lease)
        return _remove_keys(members, load, lambda _: owner.stop())


def _flood(members: Members, load: Load, *arguments: str) -> Figures:
    with _observed(members) as figures:
        result = systems.run_bench([
            load.generator, *arguments, f"--endpoints={','.join(members.addresses)}", f"--clients={BURST_CLIENTS}",
            "--connections=99", "--random-values", "--warmup=0", "--timeout=60", "--failures-ok"])[-1]
        figures.update({"median time of a request, s": result["p50_us"] / 1e6,
                        "failed requests": int(result["failures"])})
    return figures


def burst(members: Members, load: Load) -> Figures:
    return _flood(members, load, "put", "--keys=1000000", "--value-bytes=256", f"--seconds={load.burst_seconds}")


def backlog(members: Members, load: Load) -> Figures:
    """Single puts are applied too quickly to wait long, except on a slow machine."""
    return _flood(members, load, "load", f"--keys={load.keys}", "--value-bytes=16", "--batch=100")


ROWS: dict[str, Callable[[Members, Load], Figures]] = {row.__name__: row for row in (delete, expiry, burst, backlog)}
