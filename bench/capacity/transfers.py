"""Measures a backup, a restore and a new member's catch-up, beside a plain copy of as many bytes."""

import collections
import concurrent.futures
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator

import nodes as lab
import systems
from harness.wait import wait_until
from k8s.server import TIMEOUT_S

from capacity.store import Store
from capacity.writes import Row

_LIGHT_LOAD = ("--rate=1000", "--connections=8")


def _seconds(work: Callable[[], object]) -> float:
    subprocess.run(["sync"], check=True)  # Earlier work is no part of this figure.
    begin = time.monotonic()
    work()
    return time.monotonic() - begin


def _copy(source: pathlib.Path, target: pathlib.Path) -> None:
    subprocess.run(["cp", "--reflink=never", source, target], check=True)
    subprocess.run(["sync", target], check=True)


def _with_writes(store: Store, work: Callable[[], object]) -> tuple[float, float]:
    """Runs `work` under a light load. Returns its seconds, and the p99 of the puts in milliseconds."""
    puts: collections.Counter[int] = collections.Counter()  # by their latency in microseconds
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        seconds = thread.submit(_seconds, work)
        while not puts or not seconds.done():
            result = store.put_for(store.setup.seconds(1), *_LIGHT_LOAD)
            puts.update({high: count for _, high, count in result["histogram_us"]})
    return seconds.result(), sorted(puts.elements())[puts.total() * 99 // 100] / 1000


def _join(store: Store, learner: systems.Node) -> None:
    """Adds an empty member, and returns when it has applied all that the cluster had then."""
    index = lab.metrics(store.node)["raftkv_raft_commit_index"]
    store.ctl("member", "add", learner.name, "--learner", f"--peer-urls=http://127.0.0.1:{learner.peer}")
    store.nodes.append(learner)
    store.flags["--initial-cluster-state"] = "existing"
    store.start(learner)

    def has_caught_up() -> bool:
        try:
            return lab.metrics(learner)["raftkv_applied_index"] >= index
        except OSError:
            return False

    wait_until(has_caught_up, "the new member has caught up", TIMEOUT_S, poll_s=0.1)


def _remove(store: Store, learner: systems.Node) -> None:
    store.kill(learner)
    store.nodes.remove(learner)
    shutil.rmtree(store.directory / learner.name)
    member = next(each for each in store.server.client.members().members if each.name != store.node.name)
    store.ctl("member", "remove", f"{member.ID:x}", "--yes")


def _restart(store: Store, flags: dict[str, str]) -> None:
    store.flags = flags
    store.server.restart()
    store.wait_until_idle()


def measure(store: Store) -> Iterator[Row]:
    _restart(store, {"--snapshot-rate-bytes": "0"})
    backup, copy = store.directory / "backup", store.directory / "copy"
    _, usual_p99 = _with_writes(store, lambda: time.sleep(store.setup.seconds(10)))
    yield "p99 of 1,000 puts a second", f"{usual_p99:.1f} ms"

    discarded_s, discarded_p99 = _with_writes(store, lambda: store.ctl("snapshot", "save", "-"))
    backup_s, backup_p99 = _with_writes(store, lambda: store.ctl("snapshot", "save", backup))
    mib = backup.stat().st_size / lab.MIB
    # raftkvctl leaves the backup out of the page cache, which would put `cp` at a disadvantage.
    subprocess.run(["cat", backup], stdout=subprocess.DEVNULL, check=True)
    copy_s = _seconds(lambda: _copy(backup, copy))
    copy.unlink()
    yield f"`cp` and `sync` of {mib:,.0f} MiB", f"{mib / copy_s:,.0f} MiB/s"
    _, copy_p99 = _with_writes(store, lambda: _copy(backup, copy))
    copy.unlink()
    yield "p99 of puts during another such copy", f"{copy_p99:.1f} ms"

    def speed(seconds: float) -> str:
        return f"{mib / seconds:,.0f} MiB/s; {copy_s / seconds:.2f}"

    yield "backup; over `cp`; p99 of puts meanwhile", f"{speed(backup_s)}; {backup_p99:.1f} ms"
    yield "the same if the backup is not stored", f"{speed(discarded_s)}; {discarded_p99:.1f} ms"
    yield "restore; over `cp`", speed(_seconds(lambda: store.ctl(
        "snapshot", "restore", backup, f"--data-dir={copy}", "--initial-cluster-token=restored")))
    shutil.rmtree(copy)
    backup.unlink()
    # A virtual machine can stall for a while after gigabytes of files were deleted.
    time.sleep(store.setup.seconds(45))

    learner = systems.Node("n2")
    join_s, join_p99 = _with_writes(store, lambda: _join(store, learner))
    yield "a new member's catch-up; over `cp`; p99 of puts meanwhile", f"{speed(join_s)}; {join_p99:.1f} ms"
    _remove(store, learner)
    _restart(store, {})
