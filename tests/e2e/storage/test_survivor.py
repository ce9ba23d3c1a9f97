"""Backups and dumps of a member that was killed have all that it had served, or say so."""

import json
import shutil
import subprocess

import pytest
from harness.client import attempt, op_put
from harness.cluster import BIN_DIR
from harness.dump import dumped
from harness.tools import raftkvctl, restore, run_raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only


def write(node):
    """Writes 120 keys, the last 100 in one transaction."""
    for i in range(20):
        node.client.put(b"k/%d" % i, b"v")
    node.client.txn(success=[op_put(b"txn/%d" % i, b"v") for i in range(100)])


def start_alone(node):
    node.start()
    wait_until(lambda: attempt(node.client.status), f"{node} answers")


def keys_in(backup):
    return json.loads(raftkvctl([], "snapshot", "status", backup, "-w", "json"))["totalKey"]


def dump(*args):
    return subprocess.run([BIN_DIR / "raftkv-dump", *map(str, args)], capture_output=True, text=True, timeout=60,
                          check=False)


def killed_at_once(make_cluster):
    """Returns the leader of a cluster that was killed before it could store its last commit index."""
    cluster = make_cluster(3, heartbeat_ms=200, election_ms=1000).start()
    leader = cluster.leader()
    write(leader)
    leader.kill()
    cluster.kill()
    return leader


def test_a_survivors_backup_has_the_last_write(make_cluster, tmp_path):
    survivor = killed_at_once(make_cluster)
    start_alone(survivor)
    saved = run_raftkvctl([survivor], "snapshot", "save", tmp_path / "backup", "--allow-stale")
    assert saved.returncode == 0 and b"warning" in saved.stderr and b"no majority" in saved.stderr
    assert not list(survivor.data_dir.glob("backup.*"))
    restored = make_cluster(1)
    restore(restored.nodes[0], tmp_path / "backup")
    assert len(restored.start().contents(restored.nodes[0])) == 120

    # The backup has changed nothing in the member: the cluster goes on, and confirms the next one.
    for node in survivor.cluster.others(survivor):
        node.start()
    assert len(survivor.cluster.wait_ready().assert_same_contents()) == 120
    saved = run_raftkvctl([survivor], "snapshot", "save", tmp_path / "backup")
    assert (saved.returncode, saved.stderr, keys_in(tmp_path / "backup")) == (0, b"", 120)


def test_an_idle_member_remembers_what_is_committed(make_cluster):
    cluster = make_cluster(3).start()
    write(cluster.leader())
    cluster.wait_converged()
    for node in cluster.nodes:
        # The index may still grow: a member publishes its name, or a leader is elected.
        wait_until(lambda: f"commit {node.status().raftIndex}" in dump("meta", node.data_dir, "--live").stdout,
                   f"{node} stores its commit index")
    cluster.kill()
    for node in cluster.nodes:
        assert len(dumped("keys", node.data_dir, "--replay")["key"]) == 120
    survivor = cluster.nodes[0]
    start_alone(survivor)
    wait_until(lambda: len(cluster.contents(survivor)) == 120, "the survivor serves what it had served")


def test_a_backup_of_a_member_that_lags_has_what_was_acknowledged(make_cluster, tmp_path):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000).start()
    late = cluster.follower()
    late.kill()
    write(cluster.leader())
    start_alone(late)
    raftkvctl([late], "snapshot", "save", tmp_path / "backup")
    assert keys_in(tmp_path / "backup") == 120


def test_a_backup_comes_from_a_member_with_a_majority_if_one_is_listed(make_cluster, tmp_path):
    cluster = make_cluster(3, heartbeat_ms=50, election_ms=500).start()
    other = make_cluster(3).start()
    other.kill()
    start_alone(other.nodes[0])
    write(cluster.leader())
    saved = run_raftkvctl([other.nodes[0], cluster.nodes[0]], "snapshot", "save", tmp_path / "backup", "--allow-stale")
    assert (saved.returncode, saved.stderr, keys_in(tmp_path / "backup")) == (0, b"", 120)
    raftkvctl([other.nodes[0], cluster.nodes[0]], "snapshot", "save", tmp_path / "second")
    assert keys_in(tmp_path / "second") == 120


def test_the_only_voters_dump_has_its_last_write(make_cluster):
    node = make_cluster(1, heartbeat_ms=200, election_ms=1000).start().nodes[0]
    node.client.put(b"k", b"v")
    node.kill()
    replayed = dump("keys", node.data_dir, "--replay")
    assert (replayed.returncode, replayed.stdout.splitlines()[-1], replayed.stderr) == (0, "1 keys", "")
    assert "add --replay" in dump("keys", node.data_dir).stderr


def test_a_dump_says_what_it_leaves_out(make_cluster, tmp_path):
    directory = killed_at_once(make_cluster).data_dir
    whole = dump("keys", directory, "--replay", "--through", "last")
    assert (whole.stdout.splitlines()[-1], whole.stderr) == ("120 keys", "")
    for command in (("keys",), ("sessions",), ("leases",), ("users",)):
        assert "the log goes on" in dump(command[0], directory, *command[1:]).stderr, command
    for command in (("keys", "--replay"), ("export", "--to", "commit", "--out", tmp_path / "export")):
        done = dump(command[0], directory, *command[1:])
        assert done.returncode == 0 and ("120 keys" in done.stdout or "the log goes on" in done.stderr), command


def test_a_member_that_lost_acknowledged_writes_gives_no_backup(make_cluster, tmp_path):
    cluster = make_cluster(3).start()
    node = cluster.nodes[0]
    node.stop()
    older = shutil.copytree(node.db_dir, tmp_path / "older")
    node.start().wait_ready()
    write(node)
    cluster.wait_converged()
    cluster.stop()
    shutil.rmtree(node.db_dir)
    shutil.copytree(older, node.db_dir)
    exported = dump("export", node.data_dir, "--out", tmp_path / "export")
    assert exported.returncode == 1 and "writes may be missing" in exported.stdout
    start_alone(node)
    assert "has lost writes" in raftkvctl([node], "snapshot", "save", tmp_path / "backup", code=1)
