"""When the cluster and the tools call a backup good, it can be restored: after damage, a lost disk, or a new key."""

import json
import shutil
import subprocess
import threading
import time

import pytest
from harness.backups import QUICK, moment, restored, series_in, values, verified, wait_backed_up, wait_for_finding
from harness.disk import small_file_system
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until


@pytest.fixture
def place(tmp_path):
    return tmp_path / "backup"


def put_backed_up(node, value):
    wait_backed_up(node)
    node.client.put(b"k", value)
    wait_backed_up(node)


def wait_trusted(node):
    wait_for_finding(node, "ok", "last read back")


@pytest.mark.journey
def test_backup_now_makes_a_copy_through_any_member(make_cluster, place):
    cluster = make_cluster(3, backup_to=place).start()
    revision = cluster.leader().client.put(b"k", b'{"name": "value"}' * 10_000).header.revision
    answer = json.loads(raftkvctl([cluster.follower()], "backup", "now", "-w", "json"))
    assert answer == {"place": str(place), "revision": revision}
    copy = max(place.glob("*/full/*.snap"))
    assert copy.stat().st_size < 10_000
    assert json.loads(raftkvctl([], "snapshot", "status", copy, "-w", "json"))["revision"] == revision
    assert f"revision {revision} " in raftkvctl([cluster.leader()], "backup", "now")
    wait_until(lambda: cluster.follower().metric("raftkv_backup_read_back_timestamp_seconds"), "all hear of it")
    place.rename(place.with_name("away"))
    assert "does not exist" in raftkvctl([cluster.follower()], "backup", "now", code=1)


def test_a_cluster_without_a_backup_says_so(make_cluster):
    node = make_cluster(1).start().nodes[0]
    assert "--backup-to" in raftkvctl([node], "backup", "now", code=1)
    wait_for_finding(node, "warning", "no continuous backup")


@pytest.mark.parametrize("folder, harm", [("full", "emptied"), ("full", "removed"), ("full", "altered"),
                                          ("changes", "removed"), ("changes", "altered")])
def test_an_idle_cluster_finds_damage_and_repairs_it(make_cluster, place, folder, harm):
    node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
    put_backed_up(node, b"v")
    wait_trusted(node)
    node.pause()
    bad = max(place.glob(f"*/{folder}/0*"))
    content = bytearray(bad.read_bytes())
    content[len(content) // 2] ^= 1
    bad.unlink()
    if harm != "removed":
        bad.write_bytes(content if harm == "altered" else b"")
    assert bad.name in series_in(place, command="verify" if harm == "altered" else "list")[0]["faults"][0]
    node.resume()
    wait_until(lambda: node.metric("raftkv_backup_full_copies_total") == 2, "a new copy is made", 30, poll_s=0.1)
    wait_backed_up(node)
    assert node.metric("raftkv_backup_failures_total") > 0
    if (folder, harm) == ("full", "removed"):
        wait_trusted(node)
    else:
        wait_for_finding(node, "warning", bad.name)
    assert restored(place) == {b"k": b"v"}


def test_nothing_is_written_below_a_disk_that_was_unmounted(make_cluster, tmp_path, place):
    disk = tmp_path / "disk"
    if not small_file_system(disk, 4096):
        pytest.skip("needs the right to mount")
    try:
        place.mkdir()
        subprocess.run(["mount", "--bind", disk, place], check=True)
        node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
        put_backed_up(node, b"before")
        subprocess.run(["umount", "--lazy", place], check=True)
        node.client.put(b"k", b"meanwhile")
        wait_for_finding(node, "problem", "mounted")
        assert node.metric("raftkv_backup_problems") > 0 and not list(place.glob("*/full"))
        subprocess.run(["mount", "--bind", disk, place], check=True)
        wait_trusted(node)
        [series] = verified(place, node)
        assert len(series["spans"]) == 1 and not series["faults"]
    finally:
        subprocess.run(["umount", "--lazy", place, disk], check=False)


@pytest.mark.parametrize("restarts", [False, True])
def test_a_backup_that_disappears_is_a_problem_until_it_returns_or_is_given_up(make_cluster, tmp_path, place, restarts):
    node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]

    def swap(old, new):
        node.stop() if restarts else node.pause()
        (tmp_path / new).mkdir(exist_ok=True)
        place.rename(tmp_path / old)
        (tmp_path / new).rename(place)
        node.start().wait_ready() if restarts else node.resume()

    put_backed_up(node, b"before")
    swap("disk", "mount point")
    put_backed_up(node, b"meanwhile")
    assert "backup now" in wait_for_finding(node, "problem", "disappeared")["advice"]
    swap("mount point", "disk")
    wait_trusted(node)
    assert restored(place) == {b"k": b"meanwhile"}
    swap("disk", "mount point")
    wait_for_finding(node, "problem", "disappeared")
    raftkvctl([node], "backup", "now")
    wait_trusted(node)


@pytest.mark.parametrize("old_key, is_kept", [(None, False), ("ab", False), ("ab", True)])
def test_a_new_key_never_makes_an_old_series_pass_for_the_newest(make_cluster, tmp_path, place, old_key, is_kept):
    old, new = tmp_path / "old", tmp_path / "new"
    old.write_text("ab" * 32)
    new.write_text("cd" * 32)
    node = make_cluster(1, backup_to=place, **QUICK).nodes[0]
    put_backed_up(node.start(**({"backup_key_file": old} if old_key else {})).wait_ready(), b"old")
    then = moment()
    time.sleep(1)  # The cluster's clock falls behind the time of day by what follows its last write.
    node.stop()
    [first] = place.iterdir()
    keys = {"backup_key_file": new, **({"backup_old_key_file": old} if is_kept else {})}
    put_backed_up(node.start(**keys).wait_ready(), b"new")
    wait_trusted(node)
    node.stop()
    [second] = set(place.iterdir()) - {first}

    with_old = ["--key-file", old] if old_key else []
    assert second.name in raftkvctl([], "backup", "restore", place, "--out", tmp_path / "f", *with_old, code=1)
    assert [bool(series["spans"]) for series in series_in(place, *with_old)] == [True, False]
    assert restored(place, "--to", then, *with_old) == {b"k": b"old"}
    assert restored(place, "--key-file", new) == {b"k": b"new"}
    raftkvctl([], "backup", "list", place, "--key-file", new, "--old-key-file", old if old_key else "none")

    node.start(backup_retention="1s", **keys).wait_ready()
    wait_until(lambda: not first.exists(), "the series with the old key expires", 30, poll_s=0.1)
    assert not verified(place, node, "--key-file", new)[0]["faults"]


@pytest.mark.insecure("turns logins on by itself")
def test_verify_fails_unless_it_has_compared_with_the_cluster(make_cluster, tmp_path, place):
    def fault(where, asked):
        return verified(where, asked)[0]["faults"][0]

    node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
    put_backed_up(node, b"1")
    assert "another cluster" in fault(place, make_cluster(1).start().nodes[0])
    node.stop()
    shutil.copytree(place, tmp_path / "stopped")
    assert "NOT compared" in verified(place, node, "--command-timeout=300ms")[0]["faults"][0]
    put_backed_up(node.start().wait_ready(), b"2")
    assert "has stopped at" in fault(tmp_path / "stopped", node)
    for command in ("user add root:pw", "user grant-role root root", "auth enable"):
        raftkvctl([node], *command.split())
    assert "NOT compared" in fault(place, node)
    assert not verified(place, node, "--user=root:pw")[0]["faults"]


def test_a_good_backup_verifies_while_the_cluster_compacts_and_deletes(make_cluster, place):
    node = make_cluster(1, backup_to=place, backup_lag="300ms", backup_full_every="500ms",
                        backup_retention="3s").start().nodes[0]
    done = threading.Event()

    def write():
        while not done.wait(0.05):
            node.client.compact(node.client.put(b"k", b"%f" % time.time()).header.revision)

    wait_backed_up(node)
    first = min(place.glob("*/full/*.snap"))
    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_until(lambda: not first.exists(), "files expire", 30, poll_s=0.1)
        for _ in range(5):
            result = run_raftkvctl([node], "backup", "verify", place)
            assert result.returncode == 0, result.stdout + result.stderr
    finally:
        done.set()
        writer.join()
    node.client.put(b"k", b"last")
    state = values(node)
    node.stop()
    assert restored(place) == state
