"""The scenarios. Each prepares directories on the host, acts in the guest, and proves that it met its subject."""

import io
import json
import os
import pkgutil
import shutil
import tarfile
from collections.abc import Callable

from .files import GUEST_FOLDER
from .load import VALUE_BYTES_MAX
from .nodes import Node
from .processes import must
from .stage import Stage

BACKUP_FOLDER = "backup"
BACKUP_FILE = "backup.snap"
# A few puts then cause flushes, and the log and its files are soon deleted.
_SMALL = ("--memtable-bytes=65536", "--wal-bytes-max=1048576", "--snapshot-catchup-entries=4")
_BACKUP = (f"--backup-to={{data}}/{BACKUP_FOLDER}", "--backup-lag=1s")


def _events(node: Node, event: str) -> str:
    return f"cat {GUEST_FOLDER}/{node.name}/db/LOG* | grep -c '\"event\": \"{event}\"'"


def _metric(node: Node, name: str) -> str:
    return f"wget -qO- {node.url}/metrics | awk '$1 == \"{name}\" {{ printf \"%d\", $2 }}'"


def _logged(node: Node, pattern: str) -> str:
    """Gives the largest number after the pattern in the node's log. With --heal, a node opens its data twice."""
    return f"sed -n 's/.*{pattern}\\([0-9]*\\).*/\\1/p' /tmp/{node.name}.log | sort -n | tail -n 1"


def _small_node(stage: Stage) -> Node:
    return stage.node(*_SMALL) if stage.setup.system == "raftkv" else stage.node("--snapshot-count=20")


def _make_directory(stage: Stage, node: Node, writes: int) -> None:
    with stage.on_host() as host:
        host.start(node)
        stage.write_on_host(host, node, writes)
        host.stop(node)


def first_start(stage: Stage) -> None:
    node = stage.node()
    stage.enter_guest()
    stage.begin()
    stage.start(node)
    stage.write(node, 4)
    stage.require("new directories", f"ls {GUEST_FOLDER} | wc -l")


def puts(stage: Stage) -> None:
    node = _small_node(stage)
    stage.enter_guest()
    stage.start(node)
    stage.wait_ready(node)
    stage.begin()
    stage.write(node, 20)
    stage.post(node, "/v3/kv/compaction", '{"revision": 50, "physical": true}')
    stage.post(node, "/v3/maintenance/defragment")
    stage.write(node, 8, last_value_bytes=VALUE_BYTES_MAX)
    if stage.setup.system == "etcd":
        stage.require("commits", _metric(node, "etcd_disk_backend_commit_duration_seconds_count"))
        stage.require("snapshots", f"ls {GUEST_FOLDER}/n1/member/snap/*.snap | wc -l")
        return
    stage.stop(node)
    stage.require("flushes", _events(node, "flush_finished"))
    stage.require("merges", _events(node, "compaction_finished"))
    stage.require("blob files", _events(node, "blob_file_creation"))


def snapshot(stage: Stage) -> None:
    """A learner has missed more than the leader's log holds."""
    leader, late = stage.node(*_SMALL), stage.node("--initial-cluster-state=existing", number=2, founders=2)
    with stage.on_host() as host:
        host.start(leader)
        stage.write_on_host(host, leader, 10)
        host.call(leader, "add a member", "/v3/cluster/member/add", peerURLs=[late.peer_url(2)], isLearner=True)
        host.start(late)
        host.wait_for(late, "catch up", "/readyz?exclude=non_learner")
        host.stop(late)
        stage.write_on_host(host, leader, 40)
        host.wait_for(leader, "delete old entries", "/metrics", accepts=lambda text: b"log_cuts_total 0" not in text)
        host.stop(leader)
    stage.enter_guest()
    stage.start(leader)
    stage.wait_ready(leader)
    stage.begin(late.name)
    stage.start(late)
    stage.write(leader, 2)
    stage.wait_until(f"wget -qO/dev/null '{late.url}/readyz?exclude=non_learner' 2>/dev/null")
    stage.write(leader, 2)
    stage.require("installed snapshots", _metric(late, "raftkv_snapshots_installed_total"))


def backup(stage: Stage) -> None:
    node = stage.node(*_BACKUP)
    _make_directory(stage, stage.node(), 10)
    stage.enter_guest()
    stage.begin()
    stage.start(node)
    stage.write(node, 5)
    stage.run(f"raftkvctl --endpoints {node.url} --command-timeout 300s backup now")
    stage.mark("backed-up")
    stage.write(node, 5)
    stage.require("full copies", _metric(node, "raftkv_backup_full_copies_total"))
    stage.stop(node)
    if stage.run(f"grep -c 'may be missing from the backup' /tmp/{node.name}.log || true") == "0":
        stage.mark("backed-up")
    stage.require("files of changes", f"ls {GUEST_FOLDER}/{BACKUP_FOLDER}/*/changes/* | wc -l")


def restore(stage: Stage) -> None:
    """A node has lost its directory, and restores its continuous backup by itself."""
    node = stage.node(*_BACKUP, "--restore-if-empty")
    with stage.on_host() as host:
        host.start(stage.node(*_BACKUP))
        stage.write_on_host(host, node, 15)
        must(stage.kit.programs["raftkvctl"], "--endpoints", node.url, "backup", "now")
        stage.write_on_host(host, node, 10)
        host.stop(node)
    shutil.rmtree(stage.prepared / node.name)
    stage.enter_guest()
    stage.begin()
    stage.start(node)
    stage.write(node, 2)
    stage.require("restores", f"grep -c 'start decision: restore' /tmp/{node.name}.log")


def restore_file(stage: Stage) -> None:
    node = stage.node()
    with stage.on_host() as host:
        host.start(node)
        stage.write_on_host(host, node, 25)
        must(stage.kit.programs["raftkvctl"], "--endpoints", node.url, "snapshot", "save", stage.prepared / BACKUP_FILE)
    shutil.rmtree(stage.prepared / node.name)
    stage.enter_guest()
    stage.begin()
    stage.run(stage.command("raftkvctl", "snapshot", "restore", f"{GUEST_FOLDER}/{BACKUP_FILE}",
                            *node.identity(GUEST_FOLDER)))
    stage.mark("restored")
    stage.require("restored directories", f"ls {GUEST_FOLDER}/{node.name}/db/CURRENT | wc -l")
    stage.start(node)
    stage.write(node, 2)


def swap(stage: Stage) -> None:
    node = stage.node()
    _make_directory(stage, stage.node(program="etcd"), 25)
    # etcd reserves 64 MB for each file of its log, which would be copied for every cut.
    for path in list(stage.prepared.glob(f"{node.name}/member/wal/*")):
        os.truncate(path, len(path.read_bytes().rstrip(b"\0")) // 4096 * 4096 + 8192)
    stage.enter_guest()
    stage.begin()
    stage.start(node)
    stage.write(node, 2)
    stage.require("conversions", f"ls {GUEST_FOLDER}/{node.name}/converted-by-raftkv | wc -l")


def heal(stage: Stage) -> None:
    """One of three members has a damaged MANIFEST. All three lose their power together."""
    first, second, damaged = (stage.node("--heal", number=number, founders=3) for number in (1, 2, 3))
    with stage.on_host() as host:
        for node in (first, second, damaged):
            host.start(node)
        stage.write_on_host(host, first, 15)
        for node in (damaged, second, first):
            host.stop(node)
    for manifest in stage.prepared.glob(f"{damaged.name}/db/MANIFEST-*"):
        with open(manifest, "r+b") as file:
            file.write(b"damage")
    stage.enter_guest()
    stage.start(first)
    stage.start(second)
    stage.wait_ready(first)
    stage.begin(damaged.name)
    stage.start(damaged)
    stage.write(first, 2)
    stage.wait_until(f"wget -qO/dev/null {damaged.url}/readyz 2>/dev/null")
    stage.write(first, 2)
    stage.require("directories set aside", f"ls -d {GUEST_FOLDER}/{damaged.name}/set-aside.* | wc -l")


def migration(stage: Stage) -> None:
    """A node starts on a directory of format 1. tests/powercut/make_sample.py has made that."""
    node = stage.node(*_SMALL)
    with tarfile.open(fileobj=io.BytesIO(pkgutil.get_data(__package__, "format-1.tar.xz") or b"")) as sample:
        sample.extractall(stage.prepared)
    stage.add_old_writes(json.loads((stage.prepared / "history.json").read_text()))
    stage.enter_guest()
    stage.begin()
    stage.start(node)
    stage.write(node, 6)
    stage.require("migrated bytes", _logged(node, "moved_bytes="))


def recovery(stage: Stage) -> None:
    """The power fails again while the kernel and the node recover from a cut."""
    node = _small_node(stage)
    stage.enter_guest()
    stage.start(node)
    stage.wait_ready(node)
    stage.begin()
    stage.write(node, 10)
    stage.cut_and_recover()
    stage.start(node)
    stage.write(node, 2)
    if stage.setup.system == "etcd":
        stage.require("restarts", f"grep -c 'restarting .*member' /tmp/{node.name}.log")
    else:
        stage.require("bytes of WAL to recover", _logged(node, "opened wal_bytes="))


SCENARIOS: dict[str, Callable[[Stage], None]] = {
    scenario.__name__.replace("_", "-"): scenario
    for scenario in (first_start, puts, snapshot, backup, restore, restore_file, swap, heal, migration, recovery)}
FOR_ETCD = ("first-start", "puts", "recovery")
