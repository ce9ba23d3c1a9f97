"""Members come back from old copies of their disks, and act on what their peers and their backup show."""

import json
import shutil
import subprocess
import time

import pytest
from harness import start_record
from harness.backups import moment, restored, use_bucket, values, wait_backed_up, wait_for_finding
from backup.copies import finding, has_set_aside, put_copies_back, take_copies, wait_refuses, wait_serves, write
from harness.cluster import BIN_DIR
from harness.s3_mock import S3Mock
from harness.tiers import assert_below
from harness.tools import raftkvctl, run_raftkvctl, wait_for_event
from harness.wait import wait_until
from harness.waiting import SPLIT, recover, wait_withholds

PRODUCTION = {"heal": "true", "restore_if_empty": "true"}


def roll_back(cluster, nodes, restarts=False):
    """Leaves the cluster off, with the value "old" on `nodes` and "new" elsewhere. Returns the last revision."""
    write(cluster.start(), b"old", count=20)
    take_copies(*nodes)
    if restarts:
        cluster.kill()
        cluster.start()
    revision = write(cluster, b"new")
    cluster.kill()
    put_copies_back(*nodes)
    return revision


@pytest.mark.parametrize("restarts, kept", [(False, "minority"), (True, "majority")], ids=["snapshot", "equal-terms"])
def test_a_contradicted_member_serves_nothing_and_keeps_its_data(make_cluster, restarts, kept):
    cuts = {} if restarts else {"snapshot_catchup_entries": 1, "replay_entries_max": 20}
    cluster = make_cluster(3, heal="true", **cuts)
    n1, n2, n3 = cluster.nodes
    roll_back(cluster, [n1, n2], restarts)
    n1.start()
    n2.start()
    write(cluster, b"other", [n1, n2], count=200)
    if cuts:
        wait_until(lambda: cluster.leader([n1, n2]).metric("raftkv_raft_first_index") > 100, "the log is cut")
    wait_refuses(n3.start(), "another history")
    for asked in (n1, n3):
        said = finding(asked, "identity", "problem", "n1, n2: history")
        assert "n3: history" in said and "Run 'raftkvctl recover'" in said
    assert run_raftkvctl([n1], "doctor").returncode == 1 and n3.metric("raftkv_rollback_detected") == 1
    for node in (n1, n2):
        wait_withholds(node, SPLIT)
    n3.wait_for_log("cause=other_history")
    wait_until(lambda: start_record.read(n3.data_dir).get("is_contradicted"), "n3 has stored the contradiction")

    cluster.kill()
    wait_refuses(n3.start(), "another history")
    for node in (n1.start(), n2.start()):
        wait_withholds(node, SPLIT)
    if kept == "majority":
        finding(cluster.leader([n1, n2]), "identity", "problem", "n3: history")
        raftkvctl([n1], "member", "heal", "n3", "--yes")
    else:
        raftkvctl([], "recover", n3.data_dir)
        wait_until(lambda: has_set_aside(n1) and has_set_aside(n2), "both give up their data", 40)
    wait_serves(cluster.nodes, b"other" if kept == "majority" else b"new")
    assert has_set_aside(n3) == (kept == "majority")
    finding(n3, "identity", "ok")


def test_old_copies_leave_the_election_to_a_member_that_has_more(make_cluster):
    cluster = make_cluster(3)
    roll_back(cluster, cluster.nodes[:2])
    # The others can't wait for a member that they have not met.
    newest = cluster.nodes[2].start()
    wait_until(lambda: newest.http_get("/livez")[0] == 200, f"{newest} listens")
    wait_serves([cluster.nodes[0].start(), cluster.nodes[1].start(), newest], b"new")


def test_a_majority_that_is_behind_its_backup_waits_for_the_last_member(make):
    cluster = make(3, **PRODUCTION)
    n1, n2, n3 = cluster.nodes
    revision = roll_back(cluster, [n1, n2])
    n2.start()
    wait_refuses(n1.start(), "older than its backup")
    finding(n1, "rollback", "problem", f"waits for {n3.peer_url}")
    wait_serves([n3.start(), n1, n2], b"new")
    assert cluster.wait_converged() == revision and not has_set_aside(n1)


def test_a_member_that_joined_after_the_snapshot_is_waited_for(make):
    cluster = make(1, **PRODUCTION).start()
    [n1] = cluster.nodes
    write(cluster, b"old")
    take_copies(n1)
    n2 = cluster.prepare_node("n2")
    raftkvctl([n1], "member", "add", "n2", "--peer-urls", n2.peer_url)
    wait_serves([n2.start()], b"old")
    write(cluster, b"new")
    cluster.kill()
    put_copies_back(n1)
    wait_refuses(n1.start(), "older than its backup")
    finding(n1, "rollback", "problem", f"waits for {n2.peer_url}")
    wait_serves([n2.start(), n1], b"new")
    assert not has_set_aside(n1)


@pytest.mark.insecure("turns logins on by itself")
def test_doctor_names_the_rollback_although_nobody_can_log_in(make):
    cluster = make(2, **PRODUCTION).start()
    node = cluster.nodes[0]
    raftkvctl([node], "user", "add", "root:secret")
    raftkvctl([node], "auth", "enable")
    wait_backed_up(node)
    take_copies(*cluster.nodes)
    raftkvctl([node], "--user", "root:secret", "put", "k", "new")
    wait_backed_up(node)
    cluster.kill()
    put_copies_back(*cluster.nodes)
    for each in cluster.nodes:
        each.start(restore_to=2)
    node.wait_for_log("remove --restore-to")
    done = run_raftkvctl([node], "--user", "root:secret", "doctor")
    said = (done.stdout + done.stderr).decode()
    assert done.returncode == 1 and "older than its backup" in said and "majority" not in said


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.journey)])
def test_a_cluster_catches_up_from_its_backup(make, size):
    cluster = make(size, **PRODUCTION)
    revision = roll_back(cluster, cluster.nodes)
    wait_serves([node.start() for node in cluster.nodes], b"new")
    node = cluster.nodes[0]
    assert node.status().header.revision > revision and all(map(has_set_aside, cluster.nodes))
    finding(node, "rollback", "warning", "after a rollback")
    wait_for_event(node, "automatic restore")
    assert node.metric("raftkv_restored_automatically") == node.metric("raftkv_rollback_detected") == 1


@pytest.mark.parametrize("size, on_purpose", [(1, False), (3, False), (3, True)])
def test_a_cluster_that_keeps_old_data_begins_a_history_with_a_raised_revision(make, place, size, on_purpose):
    cluster = make(size, **(PRODUCTION if on_purpose else {}))
    node = cluster.nodes[0]
    revision = roll_back(cluster, cluster.nodes)
    if on_purpose:
        raftkvctl([], "rollback", "accept", node.data_dir)
    started = [each.start() for each in cluster.nodes[:2]]
    if not on_purpose:
        for each in started:
            wait_refuses(each, "older than its backup")
        finding(node, "rollback", "problem", "older than the backup")
        recover(node, "--choose", "keep-old")
        node.wait_for_log("an operator has accepted")
    wait_serves(started, b"old")
    assert node.status().header.revision > revision
    wait_serves([each.start() for each in cluster.nodes[2:]], b"old")
    history = finding(node, "identity", "ok", "rolled back from")
    finding(node, "rollback", "ok")
    raised = write(cluster, b"later", count=1)
    cluster.kill()
    assert cluster.start().wait_converged() == raised and finding(node, "identity", "ok") == history
    assert restored(place) == {b"k": b"later"} and restored(place, "--to", revision) == {b"k": b"new"}


def test_a_member_that_holds_upgrades_serves_after_a_rollback_and_the_dump_names_its_history(make):
    """With the flag, a member confirms a read before it publishes its record, and a rollback delays all reads."""
    cluster = make(1, hold_upgrades="true")
    [node] = cluster.nodes
    revision = roll_back(cluster, [node])
    wait_refuses(node.start(), "older than its backup")
    raftkvctl([], "rollback", "accept", node.data_dir)
    wait_serves([node], b"old")
    assert write(cluster, b"later", count=1) > revision + 1
    history = finding(node, "identity", "ok", "rolled back from")
    node.stop()
    meta = subprocess.check_output([BIN_DIR / "raftkv-dump", "meta", node.data_dir, "-o", "json"])
    assert f"history {json.loads(meta)['history']['id']}" in history.partition("rolled back from")[0]


@pytest.mark.parametrize("choice", [None, "accept", "reject"])
def test_volumes_that_were_late_once_do_not_serve_again(make, choice):
    cluster = make(3, **PRODUCTION).start()
    node = cluster.nodes[0]
    write(cluster, b"old")
    if choice:
        cluster.kill()
        wait_serves([each.start(backup_to=None, restore_if_empty=None) for each in cluster.nodes], b"old")
        node.client.put(b"k", b"not backed up")
    take_copies(*cluster.nodes)
    cluster.kill()
    for each in cluster.nodes:
        shutil.rmtree(each.data_dir)
    cluster.leader_of_term.clear()
    revision = write(cluster.start(), b"new")
    finding(node, "rollback", "warning", "directories were empty")
    cluster.kill()
    put_copies_back(*cluster.nodes)
    for each in cluster.nodes:
        each.start()
    if choice:
        wait_refuses(node, "older than its backup")
        assert "Run raftkvctl recover" in finding(node, "rollback", "problem", "neither is given up")
        raftkvctl([], "rollback", choice, node.data_dir)
    wait_serves(cluster.nodes, b"not backed up" if choice == "accept" else b"new")
    assert node.status().header.revision > revision


@pytest.mark.perf
def test_a_backup_that_hangs_is_compared_once_it_responds(make):
    with S3Mock(no_overwrite=True) as store:
        cluster = make(3)
        use_bucket(cluster, store)
        revision = roll_back(cluster, cluster.nodes)
        store.hang = True
        began = time.monotonic()
        wait_serves(cluster.start().nodes, b"old")
        assert_below(time.monotonic() - began, 6, "a start of a second, and 5 s for the backup", loose=20)
        follower = cluster.follower()
        follower.kill()
        follower.log_path.unlink()
        wait_serves([follower.start()], b"old")
        assert "starts without it" not in follower.log_text()
        store.hang = False
        finding(follower, "rollback", "problem", "older than the backup")
        for node in cluster.nodes:
            wait_refuses(node, "older than its backup")
        raftkvctl([], "rollback", "accept", follower.data_dir)
        wait_serves(cluster.nodes, b"old")
        assert cluster.wait_converged() > revision


@pytest.mark.parametrize("flags", [{}, PRODUCTION], ids=["accepted", "restored"])
def test_a_member_that_does_not_see_the_backup_does_not_overrule_the_others(make, tmp_path, flags):
    cluster = make(3, **flags)
    n1, n2, n3 = cluster.nodes
    revision = roll_back(cluster, cluster.nodes)
    for node in (n1, n2):
        node.start(election_timeout=20000)
    n3.start(backup_to=tmp_path / "its own")
    wait_refuses(n1, "older than its backup")
    finding(n1, "rollback", "problem", f"waits for {n3.peer_url}")
    time.sleep(2)  # n3 campaigns twice
    assert n3.metric("etcd_server_has_leader") == 0
    if flags:
        n3.stop()
        wait_serves([n3.start(), n1, n2], b"new")
    else:
        raftkvctl([], "rollback", "accept", n1.data_dir)
    wait_until(lambda: n3.ready() and n3.status().header.revision > revision, "the revision is raised", 30)


def test_a_backup_that_is_mounted_late_is_compared_then(make, place):
    cluster = make(1)
    [node] = cluster.nodes
    revision = roll_back(cluster, [node])
    away = place.rename(place.with_name("away"))
    wait_for_finding(node.start().wait_ready(), "problem", "has disappeared")
    node.pause()
    shutil.rmtree(place)
    away.rename(place)
    node.resume()
    finding(node, "rollback", "problem", "older than the backup")
    wait_refuses(node, "older than its backup")
    raftkvctl([], "rollback", "accept", node.data_dir)
    wait_serves([node], b"old")
    assert node.status().header.revision > revision


@pytest.mark.parametrize("backup", ["changes", "full copy", "missing"])
def test_recover_takes_what_the_survivor_missed_and_undo_finds_those_moments(make, place, backup):
    cluster = make(3, **PRODUCTION).start()
    write(cluster, b"old")
    survivor = cluster.follower()
    others = cluster.others(survivor)
    survivor.stop()
    write(cluster, b"missed", others)
    if backup == "full copy":
        raftkvctl(others, "backup", "now")
    expired = sorted(place.glob("*/full/*"))[:-1] + sorted(place.glob("*/changes/*"))
    then = moment()
    revision = write(cluster, b"new", others)
    cluster.kill()
    for path in expired if backup == "full copy" else ():
        path.unlink()
    if backup == "missing":
        (place.parent / "file").touch()
    survivor.start(backup_to=place.parent / "file" if backup == "missing" else place).wait_for_log("serving client")
    wait_until(lambda: survivor.log_text().count("serving client") == 2, "it runs")
    report = raftkvctl([], "recover", survivor.data_dir)
    assert ("backup can't be read" if backup == "missing" else "taken the newer writes from the backup") in report
    wait_serves([survivor], b"old" if backup == "missing" else b"new")
    assert survivor.status().header.revision > revision
    survivor.stop()
    survivor.start().wait_ready()
    raftkvctl([survivor], "undo", "k", "--at", then, "--yes")
    assert values(survivor) == restored(place, "--to", then) == {b"k": b"missed"}
