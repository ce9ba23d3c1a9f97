"""raftkvd is started where etcd was stopped, with the same flags."""

import os
import random
import re
import shutil
import subprocess
import time
import urllib.request

import pytest
from harness import start_record
from harness.auth import DENIED, Auth, enable, log_in, log_in_root, outcome
from harness.client import attempt
from harness.cluster import BIN_DIR, STEADY, spawn
from harness.dump import dumped, fingerprint, rows, run_dump
from harness.etcd_files import (ETCD_PROGRAM, History, answers, assert_answers, etcdctl, restore_with_etcdctl, rows_of,
                                sample_rows, stop_etcd, unpack_sample, use_raftkv)
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120),
              pytest.mark.insecure("has the same settings as an etcd")]

RAFTKVD = BIN_DIR / "raftkvd"
# etcd then has its last writes only in its log.
LAZY = {"backend_batch_interval": "1h"}


def swap(cluster):
    use_raftkv(cluster)
    return cluster.start()


def refusal(node, **flags):
    """Starts a node that must refuse, and returns its log."""
    begin = len(node.log_text())
    assert node.start(**flags).process.wait(60) == 1
    return node.log_text()[begin:]


@pytest.mark.parametrize("sample, keys", [("stopped", "keys"), ("crashed", "crashed.keys")])
@pytest.mark.journey
def test_a_directory_of_a_newer_etcd_is_served_and_left_untouched(make_cluster, sample, keys):
    (node,) = make_cluster(1).nodes
    unpack_sample(sample, node)
    before = fingerprint(node.data_dir / "member")
    root = log_in(node.start().wait_ready().client, "root", "root-secret")
    assert rows_of(root) == sample_rows(f"etcd-3.6.{keys}.json")
    assert rows_of(root, 35) == sample_rows("etcd-3.6.keys-at-35.json")
    header = root.put(b"new", b"v").header
    assert (header.cluster_id, header.member_id) == (14841639068965178418, 10276657743932975437)
    assert header.raft_term > 2
    node.kill()
    assert fingerprint(node.data_dir / "member") == before
    shutil.rmtree(node.data_dir / "member")
    assert log_in(node.start().wait_ready().client, "root", "root-secret").get(b"new") == b"v"
    node.stop()
    run_dump("verify", node.data_dir, "--deep", codes=[0])


def test_more_long_keys_than_the_memory_limit_allows_are_not_converted(make_cluster):
    cluster = make_cluster(1, etcd=ETCD_PROGRAM).start()
    (node,) = cluster.nodes
    key = random.Random(1).randbytes(1_000_000)
    for _ in range(52):
        node.client.put(key, b"v")
    stop_etcd(node)
    use_raftkv(cluster)
    assert "a memory limit of at least 67 MiB" in refusal(node, memory_limit_bytes=64 << 20)
    assert node.start(memory_limit_bytes=256 << 20).wait_ready(60).client.get(key) == b"v"


def test_three_members_go_on_with_their_ids_users_and_history(make_cluster):
    # With so few entries between snapshots, the members are in a .snap file.
    cluster = make_cluster(3, etcd=ETCD_PROGRAM, snapshot_count=30, **STEADY).start()
    history = History(random.Random(1))
    first, second, _ = cluster.nodes
    history.write(first.client, 60)
    history.compact(first.client)
    root, _ = enable(first.client)
    expected = answers(root, history.compacted)
    members = sorted((m.ID, m.name, list(m.peerURLs)) for m in root.members().members)
    stop_etcd(*cluster.nodes)
    swap(cluster)
    cluster.metadata = log_in_root(first.client).metadata
    for node in cluster.nodes:
        assert_answers(node.client, expected, history.compacted)
        assert "fetches the data" not in node.log_text() and "v2 store" not in node.log_text()
    wait_until(lambda: sorted((m.ID, m.name, list(m.peerURLs)) for m in second.client.members().members) == members,
               "the members are the same")
    history.write(second.client, 20)
    cluster.assert_same_contents()
    cluster.stop()
    assert run_dump("diff", first.data_dir, second.data_dir)[0] == 0

    # A member that has lost raftkv's data must not begin again with etcd's, and forget its votes.
    shutil.rmtree(first.data_dir / "raftkv")
    assert "is gone, and etcd's is older" in refusal(first)
    (first.data_dir / "converted-by-raftkv").unlink()
    for node in cluster.others(first):
        node.start()
    assert "its data directory is gone" in refusal(first)


def test_members_that_are_behind_fetch_the_newest_state(make_cluster):
    cluster = make_cluster(3, etcd=ETCD_PROGRAM, **STEADY).start()
    newest = cluster.leader()
    early, late = cluster.others(newest)
    newest.client.put(b"all", b"v")
    # Replaced one after the other, the first waits while the others still serve as etcd.
    stop_etcd(early)
    early.binary = RAFTKVD
    early.start(log_level="info").wait_for_log("once raftkvd has replaced etcd")
    newest.client.put(b"acknowledged", b"v")
    late.kill()
    # This one is in no other log, and its client hears nothing.
    assert attempt(newest.client.put, b"unconfirmed", b"v", timeout_s=0.5) is None
    newest.kill()
    use_raftkv(cluster)
    for node in (late, newest):
        node.start()
    cluster.wait_ready(60)
    assert {b"acknowledged", b"all"} <= {row[0] for row in cluster.assert_same_contents()}
    early.wait_for_log("fetches the data")
    newest.kill()
    wait_until(lambda: attempt(early.client.put, b"after", b"v"), "the others go on")


def test_members_restored_from_different_snapshots_are_never_mixed(make_cluster, tmp_path):
    (source,) = make_cluster(1, etcd=ETCD_PROGRAM).start().nodes
    for name in ("old", "new"):
        source.client.put(b"k", name.encode())
        etcdctl("snapshot", "save", tmp_path / name, node=source)
    cluster = make_cluster(3)
    for node, name in zip(cluster.nodes, ("new", "new", "old")):
        restore_with_etcdctl(node, tmp_path / name)
        node.start()
    wait_until(lambda: any("restored from different snapshots" in node.log_text() for node in cluster.nodes),
               "the difference is noticed", 30)
    cluster.kill()
    assert not any((node.data_dir / "raftkv/db").exists() for node in cluster.nodes)
    shutil.rmtree(cluster["n3"].data_dir)
    restore_with_etcdctl(cluster["n3"], tmp_path / "new")
    assert cluster.start().assert_same_contents() == [(b"k", b"new", 2, 3, 2)]
    assert len(cluster["n1"].client.members().members) == 3


def test_members_that_were_added_and_removed_are_known(make_cluster):
    cluster = make_cluster(2, etcd=ETCD_PROGRAM, strict_reconfig_check="false", **STEADY).start()
    first = cluster.leader()
    (removed,) = cluster.others(first)
    first.client.put(b"k", b"v")
    first.client.member_remove(removed.status().header.member_id)
    cluster.forget_node(removed)
    learner = cluster.prepare_node("learner")
    first.client.member_add(learner.peer_url, learner=True)
    assert outcome(first.client.member_add, learner.peer_url) != "OK"
    learner.start()
    wait_until(lambda: attempt(learner.client.get, b"k", serializable=True), "the learner has caught up")
    stop_etcd(learner, first)
    swap(cluster)
    assert sorted(member.isLearner for member in first.client.invoke("Cluster/MemberList").members) == [False, True]
    assert learner.client.get(b"k", serializable=True) == b"v"


def test_writes_that_are_only_in_the_log_are_replayed_as_etcd_applied_them(make_cluster, tmp_path):
    cluster = make_cluster(1, etcd=ETCD_PROGRAM, wal_dir=tmp_path / "wal", **LAZY).start()
    (node,) = cluster.nodes
    root, user = enable(node.client)
    history = History(random.Random(2))
    for _ in range(3):
        history.write(root, 30)
        assert outcome(user.put, b"b1", b"") == DENIED
        assert "lease not found" in outcome(root.put, b"k", b"", lease=12345)
        user.put(b"a1", b"v")
    expected = answers(root)
    node.kill()
    use_raftkv(cluster)
    assert "--wal-dir" in refusal(node, wal_dir=None)
    assert_answers(log_in_root(node.start(log_level="info").wait_ready().client), expected)
    # etcd 3.4 leaves all of these writes in its log, and 3.5 only the last ones.
    assert int(re.search(r"replayed_entries=(\d+)", node.log_text())[1]) > 10


def test_a_log_that_only_etcd_can_replay_is_refused_with_a_remedy(make_cluster):
    cluster = make_cluster(1, etcd=ETCD_PROGRAM, **LAZY).start()
    (node,) = cluster.nodes
    Auth(node.client).UserAdd(name="u", password="u's password")
    node.kill()
    node.binary = RAFTKVD
    assert "Start etcd" in refusal(node)
    assert sorted(path.name for path in node.data_dir.iterdir()) == ["member"]
    node.binary = None
    node.start().wait_ready().client.put(b"k", b"v")
    stop_etcd(node)
    assert list(Auth(swap(cluster).nodes[0].client).UserList().users) == ["u"]


@pytest.mark.parametrize("spoil", ["flip", "hole", "cut", "no database"])
def test_damage_is_refused(make_cluster, spoil):
    (node,) = make_cluster(1).nodes
    unpack_sample("crashed", node)
    (path,) = (node.data_dir / "member/wal").iterdir()
    with open(path, "r+b") as wal:
        at = wal.read(1 << 20).index(b"/last")
        if spoil == "cut":
            wal.truncate(at)
        wal.seek(at if spoil == "flip" else at // 512 * 512 - 1024)
        wal.write({"flip": b"?", "hole": bytes(512)}.get(spoil, b""))
    if spoil == "no database":
        (node.data_dir / "member/snap/db").unlink()
    assert ("snap/db" if spoil == "no database" else f"{path} is damaged") in refusal(node)
    assert not (node.data_dir / "raftkv").exists()


def test_a_write_that_a_crash_has_torn_is_no_damage(make_cluster):
    (node,) = make_cluster(1).nodes
    unpack_sample("crashed", node)
    (path,) = (node.data_dir / "member/wal").iterdir()
    with open(path, "r+b") as wal:
        while word := int.from_bytes(wal.read(8), "little"):
            wal.seek(word % 2**56 + (word >> 56 & 7), os.SEEK_CUR)
        wal.seek(-8, os.SEEK_CUR)
        wal.write((2000).to_bytes(8, "little") + b"only the first sector reached the disk")
    root = log_in(node.start().wait_ready().client, "root", "root-secret")
    assert rows_of(root) == sample_rows("etcd-3.6.crashed.keys.json")
    node.wait_for_log("a crash cut off")


def test_a_member_that_was_installing_a_snapshot_uses_that(make_cluster):
    cluster = make_cluster(3, etcd=ETCD_PROGRAM, snapshot_count=1000, **STEADY).start()
    leader, behind = cluster.leader(), cluster.follower()
    stop_etcd(behind)
    snap = behind.data_dir / "member/snap"
    shutil.copy(snap / "db", cluster.dir / "old")
    # etcd keeps 5,000 entries for members that are behind.
    subprocess.run([BIN_DIR / "raftkv-bench", "put", f"--endpoints={leader.address}", "--operations=6500",
                    "--keys=10", "--clients=64"], check=True, capture_output=True)
    behind.start()
    expected = cluster.assert_same_contents()
    stop_etcd(behind)
    index = max(snap.glob("*.snap")).stem.split("-")[1]
    (snap / "db").rename(cluster.dir / "received")
    shutil.copy(cluster.dir / "old", snap / "db")
    assert "does not have all entries" in str(run_dump("keys", behind.data_dir, codes=[1]))
    (cluster.dir / "received").rename(snap / f"{index}.snap.db")
    assert rows(dumped("keys", behind.data_dir)) == expected


def test_the_way_back_is_open_and_noticed(make_cluster):
    cluster = make_cluster(1, etcd=ETCD_PROGRAM).start()
    (node,) = cluster.nodes
    ours = make_cluster(1).nodes[0]
    node.client.put(b"k", b"etcd")
    assert "etcd is running" in refusal(ours, data_dir=node.data_dir)
    stop_etcd(node)
    node.binary = RAFTKVD
    node.start().wait_ready().client.put(b"k", b"raftkv")
    node.stop()
    node.binary = None
    assert node.start().wait_ready().client.get(b"k") == b"etcd"
    node.client.put(b"k", b"etcd again")
    stop_etcd(node)
    use_raftkv(cluster)
    assert "have changed since" in refusal(node)
    shutil.rmtree(node.data_dir / "raftkv")
    assert node.start().wait_ready().client.get(b"k") == b"etcd again"


def test_etcds_default_directory_is_found(make_cluster):
    (node,) = make_cluster(1).nodes
    node.data_dir = node.cluster.dir / "n1.etcd"
    unpack_sample("stopped", node)
    node.process = spawn(node.command(data_dir=None), node.log_path, cwd=node.cluster.dir)
    assert log_in(node.wait_ready().client, "root", "root-secret").get(b"/app/k20") == b"v20"


def test_it_survives_kills_at_any_point(make_cluster):
    rng = random.Random(3)
    cluster = make_cluster(3, etcd=ETCD_PROGRAM, **LAZY, **STEADY).start()
    client = cluster.leader().client
    History(rng).write(client, 60)
    expected = answers(client)
    cluster.kill()
    use_raftkv(cluster)
    # Each life is a little longer, until one gets through.
    life_s = 0.02
    while not all("name" in start_record.read(node.data_dir / "raftkv") for node in cluster.nodes):
        for node in cluster.nodes:
            assert node.process.poll() in (None, -9), node.log_tail()
            if not node.running:
                node.start()
        time.sleep(life_s * rng.uniform(0.5, 1))
        for node in rng.sample(cluster.nodes, 2):
            node.kill()
        life_s *= 1.3
    for node in cluster.nodes:
        if not node.running:
            node.start()
    for node in cluster.wait_ready(60).nodes:
        assert_answers(node.client, expected)


@pytest.mark.parametrize("copy", [None, "cp -r", "cp -a", "mv"])
def test_a_replaced_member_folder_is_told_from_a_copy_of_everything(make_cluster, copy):
    (node,) = make_cluster(1).nodes
    unpack_sample("stopped", node)
    log_in(node.start().wait_ready().client, "root", "root-secret").put(b"new", b"v")
    node.stop()
    if copy:
        subprocess.run([*copy.split(), node.data_dir, node.cluster.dir / "copy"], check=True)
        node.data_dir = node.cluster.dir / "copy"
        subprocess.run(["chown", "-R", str(os.getuid()), node.data_dir], check=True)
        assert log_in(node.start().wait_ready().client, "root", "root-secret").get(b"new") == b"v"
        node.stop()
    # The new folder has the same content, and the same times.
    subprocess.run(["cp", "-a", node.data_dir / "member", node.cluster.dir / "member"], check=True)
    shutil.rmtree(node.data_dir / "member")
    (node.cluster.dir / "member").rename(node.data_dir / "member")
    assert "etcd's files have changed" in refusal(node)
    shutil.rmtree(node.data_dir / "raftkv")
    (node.data_dir / "converted-by-raftkv").unlink()
    assert log_in(node.start().wait_ready().client, "root", "root-secret").get(b"new") is None


def test_etcds_files_in_a_directory_of_raftkv_are_named_as_the_cause(make_cluster):
    (node,), (other,) = make_cluster(1).start().nodes, make_cluster(1).nodes
    node.client.put(b"k", b"v")
    node.stop()
    unpack_sample("stopped", other)
    (other.data_dir / "member").rename(node.data_dir / "member")
    assert "etcd's files" in refusal(node, heal="true")
    shutil.rmtree(node.data_dir / "member")
    assert node.start().wait_ready().client.get(b"k") == b"v"


@pytest.mark.parametrize("snapshot_count", [10, 10000], ids=["in a snapshot", "only in the log"])
def test_keys_of_the_v2_store_are_counted_in_a_warning(make_cluster, snapshot_count):
    cluster = make_cluster(1, etcd=ETCD_PROGRAM, snapshot_count=snapshot_count)
    node = cluster.nodes[0].start(enable_v2="true").wait_ready()
    requests = [*(("PUT", f"app/{i}?value=v") for i in range(20)), ("PUT", "app/1?value=again"), ("DELETE", "app/2"),
                ("PUT", "empty?dir=true"), ("PUT", "gone/k?value=v"), ("DELETE", "gone?recursive=true"),
                ("POST", "queue?value=v"), ("POST", "queue?value=v")]
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for method, path in requests:
        direct.open(urllib.request.Request(f"http://{node.address}/v2/keys/{path}", method=method), timeout=20).close()
    stop_etcd(node)
    swap(cluster)
    node.wait_for_log("v2 store has about 21 keys")
