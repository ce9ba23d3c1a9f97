"""The space of deleted data comes back, also on a full disk, and sizes mean what etcd's mean."""

import concurrent.futures
import json
import random
import subprocess

import pytest
from harness.client import RpcFailed, attempt, op_put
from harness.disk import free_bytes, small_file_system
from harness.tiers import unavailable
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

_MIB = 1 << 20
_GROUPS = 10


@pytest.fixture
def on_volume(make_cluster):
    """Starts a node on a file system of its own, of so many mebibytes."""
    nodes = []

    def start(mib, **flags):
        node = make_cluster(1, **flags).nodes[0]
        if not small_file_system(node.data_dir, mib):
            unavailable("a file system of the test's own can't be mounted here")
        nodes.append(node)
        node.start().wait_ready()
        return node

    yield start
    for node in nodes:
        node.kill()
        subprocess.run(["umount", node.data_dir], check=True)


def write_if_room(node, puts):
    try:
        node.client.txn(success=puts, timeout_s=30)
    except RpcFailed as error:
        assert "database space exceeded" in str(error)
        return False
    return True


def fill(node, value_bytes, total_bytes):
    """Puts random values, spread evenly over the groups, until the total or the alarm is reached."""
    # A second call goes on with other keys and values. The same ones again would compress to nothing.
    present = node.client.prefix(b"", count_only=True, timeout_s=30).count
    rng = random.Random(value_bytes + present)
    per_txn = min(max(_MIB // value_bytes, 1), 128)
    for first in range(present, total_bytes // value_bytes, per_txn):
        puts = [op_put(b"%d/%09d" % (n % _GROUPS, n), rng.randbytes(value_bytes))
                for n in range(first, first + per_txn)]
        if not write_if_room(node, puts):
            return


def delete_and_compact(node, groups):
    for group in range(groups):
        revision = node.client.delete(b"%d/" % group, b"%d0" % group, timeout_s=30).header.revision
    raftkvctl([node], "compact", revision)


def last_group(node):
    return node.client.prefix(b"%d/" % (_GROUPS - 1), limit=3, timeout_s=30)


def log_is_freed(node):
    log_bytes = node.metric("raftkv_disk_bytes") - node.status().dbSize
    return node.metric("raftkv_log_entries") == 0 and log_bytes < 4 * _MIB


def status_of(node):
    return json.loads(raftkvctl([node], "status", "-w", "json"))[0]["Status"]


@pytest.mark.deadline(120)
@pytest.mark.parametrize("value_bytes, deleted_groups, asks", [
    (100 << 10, 9, True), (100 << 10, 5, False), (5 << 10, 9, False), (_MIB, 5, True), (2000, 5, True),
    (2000, 9, False)])
def test_deleting_ends_the_alarm(on_volume, value_bytes, deleted_groups, asks):
    node = on_volume(300, free_space_reserve_bytes=64 * _MIB)

    free = []

    def stays_full():
        # The node frees the files of its log by itself, and a merge gives back the room that it has taken.
        # Either may end the alarm once more, so the free space must have come to rest.
        fill(node, value_bytes, 400 * _MIB)
        free.append(free_bytes(node.data_dir))
        is_at_rest = len(free) >= 3 and max(free[-3:]) - min(free[-3:]) < _MIB // 4
        return (is_at_rest and log_is_freed(node) and free[-1] < 80 * _MIB
                and "NOSPACE" in raftkvctl([node], "alarm", "list"))

    wait_until(stays_full, "the disk stays full under the alarm", 60, poll_s=0.5)
    # RocksDB keeps the files open that it has read from.
    node.client.hash_kv()
    kept, size = last_group(node), node.status().dbSize
    delete_and_compact(node, deleted_groups)
    if asks:
        raftkvctl([node], "defrag")
        assert node.status().dbSize < size * (_GROUPS - deleted_groups + 1) / _GROUPS
    wait_until(lambda: attempt(node.client.put, b"new", b"v"), "puts are taken again", 40, poll_s=0.2)
    assert raftkvctl([node], "alarm", "list") == ""
    assert (last_group(node).kvs, last_group(node).count) == (kept.kvs, kept.count)


def fill_up_with_ballast(node, free_mib):
    def stays_full():
        with open(node.data_dir / "ballast", "ab") as file:
            file.write(bytes(max(free_bytes(node.data_dir) - free_mib * _MIB, 0)))
        return log_is_freed(node) and "NOSPACE" in raftkvctl([node], "alarm", "list")

    raftkvctl([node], "defrag", "--command-timeout=60s")  # No merge is left that would free space by itself.
    wait_until(stays_full, "the log is freed under the alarm", 60, poll_s=0.2)


def compact_and_wait_for_room(node):
    raftkvctl([node], "compact", "now")
    wait_until(lambda: not node.running or attempt(node.client.put, b"new", b"v"), "puts are taken again", 60,
               poll_s=0.2)
    assert node.running
    raftkvctl([node], "defrag", "--command-timeout=60s")  # This waits for the end of the compaction.


@pytest.mark.deadline(200)
def test_one_delete_of_very_many_small_keys_ends_the_alarm(on_volume):
    """Uncompressed, the table of these deletions would leave no room for merging it."""
    node = on_volume(100, free_space_reserve_bytes=16 * _MIB)
    fill(node, 200, 24 * _MIB)
    kept = last_group(node)
    fill_up_with_ballast(node, 15)
    assert node.client.delete(b"0", b"9", timeout_s=60).deleted > 100_000
    compact_and_wait_for_room(node)
    assert node.client.range(b"0", b":", count_only=True).count == kept.count and last_group(node).kvs == kept.kvs


@pytest.mark.quiet
@pytest.mark.deadline(200)
def test_a_compaction_whose_deletions_exceed_the_reserve_ends_the_alarm(on_volume):
    """The deletion of an old version holds its key, and these keys take 38 MB that do not compress."""
    node = on_volume(512, free_space_reserve_bytes=32 * _MIB)
    rng = random.Random(1)
    for _ in range(300):
        keys = [b"k" + rng.randbytes(1000) for _ in range(128)]
        for puts in ([op_put(key, rng.randbytes(1000)) for key in keys], [op_put(key, b"newest") for key in keys]):
            # Unflushed writes count as used space, so a fast machine meets the alarm until the next flush.
            wait_until(lambda: write_if_room(node, puts), "the keys are written", 30)
    fill_up_with_ballast(node, 31)
    compact_and_wait_for_room(node)
    assert [kv.value for kv in node.client.prefix(b"k", timeout_s=30).kvs] == [b"newest"] * 300 * 128


@pytest.mark.deadline(90)
@pytest.mark.parametrize("clients", [1, 64])
def test_writes_at_full_speed_do_not_use_up_a_small_reserve(on_volume, clients):
    node = on_volume(150, free_space_reserve_bytes=32 * _MIB)
    value = random.Random(1).randbytes(_MIB)
    counts = [0] * clients

    def write_until_refused(client):
        while attempt(node.client.put, b"%d/%d" % (client, counts[client]), value, timeout_s=30):
            counts[client] += 1

    def stays_full():
        with concurrent.futures.ThreadPoolExecutor(clients) as pool:
            list(pool.map(write_until_refused, range(clients)))
        assert "No space left" not in node.log_text()
        return log_is_freed(node) and free_bytes(node.data_dir) < 40 * _MIB

    wait_until(stays_full, "the disk is filled up to its reserve", 60, poll_s=0.2)
    assert node.client.delete(b"0", b":").deleted == sum(counts) > 100


@pytest.mark.deadline(90)
@pytest.mark.parametrize("value_bytes", [1000, 100 << 10])
def test_space_comes_back_with_no_alarm_and_nobody_asking(on_volume, value_bytes):
    node = on_volume(8192)
    empty = free_bytes(node.data_dir)
    fill(node, value_bytes, 60 * _MIB)
    node.client.hash_kv()
    delete_and_compact(node, 9)
    # The log keeps 16 MiB for members that lag, and a little more.
    wait_until(lambda: empty - free_bytes(node.data_dir) < 45 * _MIB and node.status().dbSize < 10 * _MIB,
               lambda: f"the space is back; {empty - free_bytes(node.data_dir)} bytes are used", 40, poll_s=0.2)


def test_a_delete_that_the_disk_could_not_record_is_refused_at_a_named_limit(on_volume):
    node = on_volume(200, free_space_reserve_bytes=_MIB)
    dice = random.Random(1)
    for _ in range(20):
        node.client.txn(success=[op_put(dice.randbytes(5000), b"") for _ in range(100)])
    node.stop()
    node.start().wait_ready()
    (node.data_dir / "ballast").write_bytes(bytes(free_bytes(node.data_dir) - 15 * _MIB))
    with pytest.raises(RpcFailed, match="too full to record so many deletions"):
        node.client.delete(b"\0", b"\0")
    assert node.metric('raftkv_refusals_total{limit="space"}') == 1


def test_a_backup_without_room_for_the_end_of_the_log_is_refused_at_a_named_limit(make_cluster, tmp_path):
    cluster = make_cluster(2, election_ms=2000, free_space_reserve_bytes=_MIB)
    for member in cluster.nodes:
        if not small_file_system(member.data_dir, 100):
            unavailable("a file system of the test's own can't be mounted here")
    try:
        node = cluster.start().leader()
        cluster.others(node)[0].kill()
        assert attempt(node.client.put, b"k", b"unconfirmed", timeout_s=4) is None
        (node.data_dir / "ballast").write_bytes(bytes(free_bytes(node.data_dir) - 12 * _MIB))
        saved = run_raftkvctl([node], "snapshot", "save", tmp_path / "backup")
        assert b"to back up the end of its log" in saved.stderr
        assert node.metric('raftkv_refusals_total{limit="space"}') == 1
    finally:
        cluster.kill()
        subprocess.run(["umount", *(member.data_dir for member in cluster.nodes)], check=True)


@pytest.mark.deadline(90)
def test_a_defragmentation_without_room_says_so_and_ends_nothing(on_volume):
    node = on_volume(200, free_space_reserve_bytes=32 * _MIB)
    fill(node, 100 << 10, 30 * _MIB)
    node.stop()  # which puts all values into files of up to 8 MiB
    ballast = node.data_dir / "ballast"

    def leave_little(mib=10):
        with open(ballast, "ab") as file:
            file.write(bytes(max(free_bytes(node.data_dir) - mib * _MIB, 0)))

    leave_little()
    node.start().wait_ready()
    last_group(node)  # after a range, RocksDB wants to copy the log's tables
    # The log goes in several steps, and any that came later would give the defragmentation room.
    wait_until(lambda: leave_little() or log_is_freed(node), "the log is freed under the alarm", 30)
    kept = last_group(node)
    delete_and_compact(node, 1)
    leave_little(5)  # less than what is in use of one such file
    assert "too full to defragment" in raftkvctl([node], "defrag", code=1)
    ballast.unlink()
    # Lowering the alarm is a write. After the defragmentation's flush, it would add a memtable's block of 1 MiB.
    wait_until(lambda: raftkvctl([node], "alarm", "list") == "", "the alarm has ended")
    raftkvctl([node], "defrag")
    assert node.status().dbSize < 28 * _MIB and last_group(node).kvs == kept.kvs


@pytest.mark.deadline(90)
def test_a_merge_without_room_does_not_end_the_node(on_volume):
    # On so large a volume, tables are merged twenty at a time. These values make about eight.
    node = on_volume(8192, free_space_reserve_bytes=32 * _MIB, replay_entries_max=100)
    fill(node, 2000, 200 * _MIB)
    kept = last_group(node)
    node.stop()
    used_mib = 8192 - free_bytes(node.data_dir) // _MIB
    subprocess.run(["mount", "-o", f"remount,size={used_mib + 70}m", node.data_dir], check=True)
    node.start().wait_ready()

    def write_a_table():
        for _ in range(101):
            attempt(node.client.put, b"small", b"v")
        assert node.process.poll() is None
        return "pausing merges" in node.log_text()

    wait_until(write_a_table, "a merge is stopped", 60)
    assert last_group(node).kvs == kept.kvs
    subprocess.run(["mount", "-o", "remount,size=8192m", node.data_dir], check=True)
    node.wait_for_log("resuming merges")
    wait_until(lambda: attempt(node.client.put, b"new", b"v"), "puts are taken", 20)


@pytest.mark.deadline(90)
def test_a_new_node_fits_a_volume_of_400_mb_with_default_flags(on_volume):
    node = on_volume(381)
    node.client.put(b"k", b"v")
    # RocksDB 9 counts a memtable in blocks of 1 MiB.
    assert free_bytes(node.data_dir) > 375 * _MIB and node.status().dbSize < 2 * _MIB
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in pool.map(lambda i: node.client.put(b"k%d" % i, bytes(10_000)), range(500)):
            pass
    assert raftkvctl([node], "alarm", "list") == ""
    # The node looks at its free space only ten times a second.
    wait_until(lambda: 100 * _MIB < status_of(node)["dbSizeQuota"] < 126 * _MIB, "the quota is what is left", 10)


@pytest.mark.deadline(90)
@pytest.mark.parametrize("value_bytes", [1000, 100 << 10])
def test_sizes_mean_what_etcds_mean(make_cluster, value_bytes):
    node = make_cluster(1).start().nodes[0]
    fill(node, value_bytes, 20 * _MIB)

    def metrics_match_status():
        status = status_of(node)
        return (node.metric("etcd_mvcc_db_total_size_in_bytes") == status["dbSize"]
                and node.metric("etcd_mvcc_db_total_size_in_use_in_bytes") == status["dbSizeInUse"])

    for defragmented in (False, True):
        if defragmented:
            raftkvctl([node], "defrag")
        status = status_of(node)
        assert 20 * _MIB <= status["dbSizeInUse"] <= status["dbSize"] < 26 * _MIB, defragmented
        assert status["dbSizeInUse"] > 0.99 * status["dbSize"] and status["dbSizeQuota"] > status["dbSize"]
        # The walk that follows the first large value writes the applied record, perhaps between two looks.
        wait_until(metrics_match_status, "the metrics have the sizes of the status", 10)
        assert node.metric("etcd_server_quota_backend_bytes") > status["dbSize"]
    # History is in use until it is compacted.
    revision = node.client.delete(b"0", b"8").header.revision
    assert status_of(node)["dbSizeInUse"] >= 20 * _MIB
    node.client.compact(revision, physical=True)
    assert status_of(node)["dbSizeInUse"] < 16 * _MIB  # an estimate, until the tables are merged
    raftkvctl([node], "defrag")
    status = status_of(node)
    assert 3.5 * _MIB < status["dbSizeInUse"] == status["dbSize"] < 6 * _MIB
