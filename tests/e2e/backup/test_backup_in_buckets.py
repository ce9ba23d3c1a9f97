"""Whole clusters that back up to a bucket which is protected, archives, is slow, or charges for each request."""

import contextlib
import itertools
import signal
import threading
import time

import pytest
from backup.backup_files import split_changes
from harness.backups import (
    QUICK,
    moment,
    restored,
    series_in,
    use_bucket,
    values,
    verified,
    wait_backed_up,
    wait_for_finding,
)
from harness.client import RpcFailed
from harness.s3_mock import S3Mock
from harness.tiers import assert_below
from harness.tools import raftkvctl
from harness.wait import wait_until


@pytest.fixture
def store():
    with S3Mock() as started:
        yield started


def files(store, folder):
    return [key for key in store.keys() if f"/{folder}/" in key]


@pytest.mark.parametrize("modes", [{"object_lock": True, "max_versions": 3}, {"no_overwrite": True},
                                   {"no_overwrite": 403, "no_delete": True}], ids=lambda modes: "+".join(modes))
def test_a_protected_bucket_is_written_handed_over_and_repaired(make_cluster, store, modes):
    vars(store).update(modes)
    cluster = make_cluster(3, **QUICK)
    place = use_bucket(cluster, store)
    wait_backed_up(cluster.start().leader())
    leader = cluster.follower()
    leader.client.put(b"k", b"1")
    raftkvctl(cluster.nodes, "move-leader", leader.name)
    leader.client.put(b"k", b"2")
    for _ in range(2):
        raftkvctl([leader], "backup", "now")
    wait_for_finding(leader, "ok", "last read back")
    [series] = verified(place, leader, *store.flags)
    assert len(series["spans"]) == 1 and not series["faults"]
    assert [node.metric("raftkv_backup_failures_total") for node in cluster.nodes] == [0] * 3

    copies = leader.metric("raftkv_backup_full_copies_total")
    for key in files(store, "full"):
        store.objects[key] = b""
    wait_until(lambda: leader.metric("raftkv_backup_full_copies_total") > copies, "it is repaired", 30, poll_s=0.2)
    wait_backed_up(leader)
    assert restored(place, *store.flags) == {b"k": b"2"}


def test_doctor_names_a_follower_that_could_not_write_and_a_leader_that_cannot_delete(make_cluster, store):
    cluster = make_cluster(3, backup_retention="1s", **QUICK)
    use_bucket(cluster, store)
    follower = cluster.start().follower()
    store.read_only.add(store.second_access_key)
    follower.stop()
    follower.own_environment.update(store.second_environment)
    follower.start().wait_ready()
    wait_for_finding(cluster.leader(), "problem", f"{follower.name}: this member could not back up")
    assert follower.metric("raftkv_backup_problems") == 1 and follower.metric("raftkv_backup_failures_total") > 0
    store.read_only.clear()
    wait_for_finding(follower, "ok", "last read back")
    store.no_delete = True
    follower.client.put(b"k", b"v")
    raftkvctl([follower], "backup", "now")
    wait_for_finding(follower, "warning", "can't be deleted")


@pytest.mark.parametrize("while_down, cause", [(False, "archived"), (True, "archived"), (True, "KMS key")])
def test_only_what_needs_an_archived_file_fails(make_cluster, store, tmp_path, while_down, cause):
    cluster = make_cluster(1, **QUICK)
    place = use_bucket(cluster, store)
    node = cluster.start().nodes[0]
    wait_backed_up(node)
    revision = node.client.put(b"k", b"old").header.revision
    node.client.put(b"k", b"new")
    wait_backed_up(node)
    if while_down:
        node.stop()
    locked = store.archived if cause == "archived" else store.kms_disabled
    locked.update(store.keys())
    if while_down:
        node.start().wait_ready()
    wait_until(lambda: set(files(store, "full")) - locked, "a new copy is made", 30, poll_s=0.2)
    wait_for_finding(node, "ok", "last read back")
    assert restored(place, *store.flags) == {b"k": b"new"}
    assert cause in raftkvctl([], "backup", "restore", place, "--to", revision, "--out", tmp_path / "f",
                              *store.flags, code=1)


@pytest.mark.parametrize("size, delay", [(1, 0), (1, 0.5), (3, 0.1)])
def test_a_stop_under_writes_leaves_all_of_them_in_the_backup(make_cluster, store, size, delay):
    cluster = make_cluster(size)
    place = use_bucket(cluster, store)
    for node in cluster.start().nodes:
        wait_until(lambda: node.metric("raftkv_backup_restorable_timestamp_seconds"), "there is a backup", 30)
    store.delay = delay
    acknowledged = set()

    def write(node):
        with contextlib.suppress(RpcFailed):
            for number in itertools.count():
                node.client.put(key := f"{node.name}/{number}".encode(), b"")
                acknowledged.add(key)

    writers = [threading.Thread(target=write, args=[node]) for node in cluster.nodes]
    for writer in writers:
        writer.start()
    wait_until(lambda: len(acknowledged) > 30, "writes are under way")
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)
    assert [node.process.wait(30) for node in cluster.nodes] == [0] * size
    for writer in writers:
        writer.join()
    store.delay = 0
    assert acknowledged <= set(restored(place, *store.flags))
    assert [series["faults"] for series in series_in(place, *store.flags, command="verify")] == [[]]


@pytest.mark.perf
@pytest.mark.best_of_five
@pytest.mark.asan
def test_a_stop_says_what_a_hanging_place_lacks(make_cluster):
    with S3Mock() as store:
        cluster = make_cluster(1, **QUICK)
        use_bucket(cluster, store)
        node = cluster.start().nodes[0]
        wait_backed_up(node)
        store.hang = True
        revision = node.client.put(b"k", b"v").header.revision
        code, seconds = node.stop()
    assert code == 0 and f"up to revision {revision} may be missing from the backup" in node.log_tail()
    assert_below(seconds, 5, "seconds to stop", loose=7)  # A stop that ignores the silence waits for 7 s.


def test_small_files_are_fetched_side_by_side_and_then_merged(make_cluster, store):
    cluster = make_cluster(1, backup_lag="100ms")
    place = use_bucket(cluster, store)
    node = cluster.start().nodes[0]
    wait_backed_up(node)
    revisions = [node.client.put(b"k/%03d" % number, b"v").header.revision for number in range(200)]
    state = values(node)
    node.stop()
    split_changes(store.objects, 200)
    store.delay = 0.2
    store.requests.clear()
    assert restored(place, *store.flags) == state
    assert len({request.connection for request in store.requests}) >= 8
    store.delay = 0
    node.start(backup_check_every="2s").wait_ready()
    wait_until(lambda: len(files(store, "changes")) < 6, "they are merged", 40, poll_s=0.2)
    assert not verified(place, node, *store.flags)[0]["faults"]
    assert len(restored(place, "--to", revisions[76], *store.flags)) == 77


def test_an_idle_cluster_makes_few_requests_and_is_restored_to_a_recent_time(make_cluster, store):
    # All intervals follow the lag, so a minute of a cluster with the default passes in 1.8 s.
    cluster = make_cluster(3, backup_lag="300ms")
    place = use_bucket(cluster, store)
    leader = cluster.start().leader()
    leader.client.put(b"k", b"v")
    wait_for_finding(leader, "ok", "last read back")

    def is_cheap():
        before = len(store.requests)
        time.sleep(3 * 1.8)
        return len(store.requests) - before <= 3 * 3

    wait_until(is_cheap, "three minutes take at most nine requests", 30)
    wait_for_finding(leader, "ok", "last read back")
    assert restored(place, "--to", moment(), *store.flags) == {b"k": b"v"}
