"""A cluster that has lost all its data comes back by being started, and waits whenever that would be a guess."""

import functools
import os
import re
import shutil
import socket
import subprocess

import pytest
from harness import golden, releases, start_record
from harness.auth import NOBODY, log_in_root, outcome
from harness.backups import QUICK, use_bucket, values, wait_backed_up, wait_for_finding
from harness.cluster import spawn
from harness.disk import small_file_system
from harness.s3_mock import S3Mock
from harness.slow_disk import SlowDisk
from harness.tools import raftkvctl
from harness.wait import wait_until
from harness.waiting import begin_empty


@pytest.fixture
def make(make):
    return functools.partial(make, restore_if_empty="true")


def put(cluster, value):
    leader = cluster.leader()
    wait_backed_up(leader)
    revision = leader.client.put(b"k", value).header.revision
    wait_backed_up(leader)
    return revision


def lose(*nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.data_dir, ignore_errors=True)
        node.log_path.unlink(missing_ok=True)


def waits(node, pattern):
    found = wait_until(lambda: re.search(f"decision: wait: .*?{pattern}", node.log_text()), node.log_tail, 30)
    assert node.running and not node.db_dir.exists()
    return found


def check_serves(cluster, value):
    cluster.wait_ready(60)
    assert [values(node) for node in cluster.nodes] == [{b"k": value}] * len(cluster.nodes)


@pytest.mark.parametrize("size, state", [pytest.param(3, "new", marks=pytest.mark.journey), (1, "auto")])
def test_it_comes_back_twice(size, state, make):
    cluster = make(size, initial_cluster_state=state, heal="true").start()
    for value in (b"first", b"second"):
        revision = put(cluster, value)
        lose(*cluster.nodes)
        check_serves(cluster.start(), value)
        assert cluster.wait_converged() > max(revision, 10 ** 9)
    for node in cluster.nodes:
        assert node.data_dir.stat().st_mode & 0o777 == 0o700 and not list(node.data_dir.glob("db.*"))


def test_a_member_with_data_prevents_it_and_an_old_volume_does_not_mix_later(make, tmp_path):
    cluster = make(3, initial_cluster_state="auto", heal="true").start()
    n1, n2, n3 = cluster.nodes
    put(cluster, b"old")
    cluster.kill()
    lose(n1, n2)
    n2.start()
    waits(n1.start(), "waiting for n3")
    n3.start()
    waits(n1, "waiting for a majority")
    n3.kill()
    shutil.move(n3.data_dir, tmp_path / "old")
    n3.start()
    check_serves(cluster, b"old")
    put(cluster, b"new")
    lose(n3)
    shutil.move(tmp_path / "old", n3.data_dir)
    n3.start()
    wait_until(lambda: "neither is given up" in cluster.leader([n1, n2]).log_text(), "the leader has met n3", 30)
    assert not n3.ready()
    raftkvctl([n1, n2], "member", "heal", "n3", "--yes")
    wait_until(lambda: outcome(n3.client.get, b"k") == "OK", "n3 is healed", 40)
    check_serves(cluster, b"new")


def test_members_with_different_backups_or_flags_wait(make, place, tmp_path):
    cluster = make(2).start()
    n1, n2 = cluster.nodes
    put(cluster, b"old")
    cluster.stop()
    shutil.copytree(place, tmp_path / "stale")
    (tmp_path / "bare").mkdir()
    put(cluster.start(), b"new")
    lose(n1, n2)
    n1.start()
    for flags, reason in (({"backup_to": tmp_path / "stale"}, "has read .*, but n1 has read"),
                          ({"backup_to": tmp_path / "bare"}, "this member finds no backup, but n1"),
                          ({"backup_to": tmp_path / "bare/unmounted"}, "does not exist. Mount"),
                          ({"restore_if_empty": None}, "this is a loss, and not a first start")):
        waits(n2.start(**flags), reason)
        assert n2.stop()[0] == 0
    n2.start()
    check_serves(cluster, b"new")


def test_a_slow_restore_shows_life_and_survives_kills(make, tmp_path):
    cluster = make(2).start()
    n1, n2 = cluster.nodes
    put(cluster, b"v")
    lose(n1, n2)
    disk = SlowDisk(n2)
    disk.hang("syncs", suffix=".sst")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"\0raftkv-restore-{n2.peer_port}")
        systemd.settimeout(30)
        n2.own_environment["NOTIFY_SOCKET"] = f"@raftkv-restore-{n2.peer_port}"
        n2.start(listen_http_urls="none", advertise_http_urls=None,
                 listen_metrics_urls=n2.http_url)
        waits(n1.start(), "has read .*, but n2 is still reading")
        wait_until(lambda: re.match(rb"EXTEND_TIMEOUT_USEC=\d+\nSTATUS=restoring", systemd.recv(4096)), "it tells")
    assert [n2.http_get(path)[0] for path in ("/livez", "/readyz", "/health")] == [200, 503, 503]
    n2.wait_for_log("MiB of the backup read")
    cluster.kill()
    disk.heal()
    check_serves(cluster.start(), b"v")
    assert n1.log_text().count("prepare-restore") == 1


def test_a_full_disk_only_delays_it(make, tmp_path):
    cluster = make(2).start()
    n1, n2 = cluster.nodes
    value = os.urandom(1 << 20)
    put(cluster, value)
    lose(n1, n2)
    n2.data_dir = tmp_path / "small"
    if not small_file_system(n2.data_dir, mib=1):
        pytest.skip("can't mount a file system here")
    try:
        n2.start()
        waits(n1.start(), "has read .*, but n2 waits: can't restore: .*[Ss]pace")
        subprocess.run(["mount", "-o", "remount,size=2g", n2.data_dir], check=True)
        check_serves(cluster, value)
    finally:
        cluster.kill()
        subprocess.run(["umount", "--lazy", n2.data_dir], check=True)


@pytest.mark.asan
def test_a_wrong_key_gives_neither_an_older_state_nor_an_empty_one(make, tmp_path):
    for name in "ab":
        (tmp_path / name).write_text(os.urandom(32).hex())
    cluster = make(1, backup_key_file=tmp_path / "a").start()
    [node] = cluster.nodes
    put(cluster, b"old")
    node.stop()
    node.own_flags["backup-key-file"] = tmp_path / "b"
    put(cluster.start(), b"new")
    for flags in ({"backup_key_file": tmp_path / "a"}, {"backup_key_file": None, "initial_cluster_token": "other"}):
        lose(node)
        waits(node.start(**flags), "Check --backup-key-file")
    node.stop()
    check_serves(cluster.start(), b"new")


def test_a_damaged_file_needs_a_flag_which_works_only_once(make, place):
    cluster = make(1).start()
    [node] = cluster.nodes
    put(cluster, b"old")
    whole = set(place.glob("*/changes/*"))
    put(cluster, b"new")
    lose(node)
    for file in set(place.glob("*/changes/*")) - whole:
        file.write_bytes(file.read_bytes()[:-1])
    node.own_flags["restore-to"] = waits(node.start(), r"--restore-to (\d+)")[1]
    node.stop()
    check_serves(cluster.start(), b"old")
    put(cluster, b"newest")
    lose(node)
    waits(node.start(), "restored before")
    node.stop()
    node.start(restore_to=None)
    check_serves(cluster, b"newest")


def test_of_two_histories_the_operator_chooses(make):
    cluster = make(1)
    [node] = cluster.nodes
    node.start(restore_if_empty=None).wait_ready()
    put(cluster, b"real")
    lose(node)
    begin_empty(node, restore_if_empty=None)
    put(cluster, b"accident")
    lose(node)
    older = waits(node.start(), r"several histories.*?--restore-history (\w{16})")[1]
    node.stop()
    node.start(restore_history=older)
    check_serves(cluster, b"real")
    put(cluster, b"later")
    lose(node)
    waits(node.start(restore_history=older), "restored before")


def test_writes_in_a_series_without_a_copy_are_not_dropped_unasked(make, place):
    cluster = make(1, snapshot_rate_bytes=1 << 20)
    [node] = cluster.nodes
    node.start(backup_to=None, restore_if_empty=None).wait_ready()
    for second in range(20):
        node.client.put(b"%d" % second, bytes(1 << 20))
    node.stop()
    node.start()
    wait_until(lambda: list(place.glob("*/marks/[!~]*")), "the series has begun")
    lose(node)
    waits(node.start(), "first full copy was never finished")


def test_it_comes_back_from_a_protected_bucket(make):
    with S3Mock(object_lock=True, no_overwrite=True) as store:
        cluster = make(3, backup_lag="300ms")
        use_bucket(cluster, store)
        put(cluster.start(), b"v")
        lose(*cluster.nodes)
        check_serves(cluster.start(), b"v")
        wait_for_finding(cluster.leader(), "ok", "last read back")


def test_a_cluster_that_runs_elsewhere_is_not_restored(make):
    running = make(1, backup_lag="3s")
    [original] = running.nodes
    # Nobody answers at the address that it advertises, as if it were in another network.
    original.start(listen_peer_urls=make(1).nodes[0].peer_url).wait_ready()
    put(running, b"v")
    cluster = make(1, backup_lag="1h", initial_cluster_token="other")
    [node] = cluster.nodes
    node.own_flags["restore-history"] = waits(node.start(), r"another cluster's.*--restore-history (\w+)")[1]
    node.stop()
    waits(node.start(), "still writing")
    node.stop()
    original.stop()
    node.start(**QUICK)
    check_serves(cluster, b"v")


def test_members_that_were_added_come_back_too(make):
    cluster = make(1).start()
    n1, n2 = cluster.nodes[0], cluster.prepare_node("n2")
    raftkvctl([n1], "member", "add", "n2", "--peer-urls", n2.peer_url)
    n2.start().wait_ready()
    put(cluster, b"v")
    lose(n1)
    waits(n1.start(), f"{n2.peer_url} has data")
    lose(n2)
    waits(n1, f"also had members at {n2.peer_url}")
    n2.start()  # The flags of n1 don't name it, but the backup does.
    check_serves(cluster, b"v")


@pytest.mark.parametrize("left", ["start-record.new", "start-record", "restored"])
def test_a_crash_just_before_the_restored_database_is_in_place_only_delays_it(make, left):
    cluster = make(1).start()
    [node] = cluster.nodes
    put(cluster, b"v")
    lose(node)
    node.data_dir.mkdir()
    if left == start_record.FILE:
        start_record.change(node.data_dir, restore=b"\x08\x01\x10\x01")  # history 1, time 1
    else:
        (node.data_dir / left).write_text("1 1 0\n")  # "restored" is what 0.5.0 leaves
    check_serves(cluster.start(), b"v")


def test_a_member_that_was_removed_is_not_waited_for(make):
    cluster = make(2).start()
    n1, n2 = cluster.nodes
    raftkvctl([n1], "member", "remove", "n2", "--yes")
    cluster.forget_node(n2)
    del n1.peer_view["n2"]
    put(cluster, b"v")
    lose(n1)
    check_serves(cluster.start(), b"v")


@pytest.mark.insecure("needs a client without a login")
def test_a_backup_without_a_history_id_comes_back_with_its_users(make, place):
    release = releases.DATA_DIR / "ffaae1e4e7ed"
    place.rmdir()
    _, key = golden.unpack_continuous_backup(release, "encrypted", place)
    [series] = os.listdir(place)
    for size in (1, 3):
        cluster = make(size, backup_key_file=key, restore_history=series).start()
        for node in cluster.nodes:
            assert outcome(node.client.get, b"k") == NOBODY
            # Members of that version would know the old cluster only by this id.
            assert log_in_root(node.client).status().header.cluster_id != int(series[:16], 16)
        assert golden.describe_keys(log_in_root(node.client)) == golden.served_by(release)["keys"]
        cluster.kill()
        for name in set(os.listdir(place)) - {series}:
            shutil.rmtree(place / name)


def test_a_disk_in_fstab_must_be_mounted(make, place, tmp_path):
    (tmp_path / "fstab").write_text(f"/dev/none {place}/ ext4 nofail 0 0\n")
    sandbox = ["bwrap", "--die-with-parent", "--dev-bind", "/", "/", "--bind", tmp_path / "fstab", "/etc/fstab",
               "--bind", place, place]  # as systemd does for ReadWritePaths=
    if not os.path.exists("/etc/fstab") or subprocess.run([*sandbox, "true"], check=False).returncode != 0:
        pytest.skip("can't replace /etc/fstab in a namespace here")
    [node] = make(1).nodes
    node.process = spawn([*sandbox, *node.command()], node.log_path)
    waits(node, "not mounted")


def test_flags_that_cannot_work_are_refused(make):
    [node] = make(1).nodes
    for flags, message in (({"backup_to": None}, "needs --backup-to"), ({"restore_to": ""}, "an empty text is no time"),
                           ({"restore_to": "1h ago"}, "depends on when a member starts; write '2"),
                           ({"restore_to": 5, "restore_if_empty": None}, "need --restore-if-empty")):
        assert node.start(**flags).process.wait() == 2 and message in node.log_text()
