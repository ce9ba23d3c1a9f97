"""A backup belongs to one cluster: clones, elections and half-finished copies don't change what it restores."""

import functools
import json
import os
import shutil
import subprocess
import time

import pytest
from harness import releases
from harness.backups import restored, series_in, use_bucket, wait_backed_up, wait_for_finding
from backup.copies import copy_of, finding, put_copies_back, take_copies, wait_serves, write
from harness.s3_mock import S3Mock
from harness.tools import id_text, raftkvctl, run_raftkvctl, wait_for_event
from harness.wait import wait_until

BRIEF = {"backup_retention": "500ms", "backup_full_every": "300ms"}


@pytest.fixture
def make(make):
    return functools.partial(make, restore_if_empty="true")


def outlive_retention(cluster, value):
    """Writes until BRIEF would have taken effect, and would have deleted the earlier moments."""
    leader, end = cluster.leader(), time.monotonic() + 6
    while time.monotonic() < end or leader.metric("raftkv_backup_full_copies_total") < 4:
        write(cluster, value, count=1)


@pytest.mark.parametrize("kind", ["quiet", "behind", "same address"])
def test_a_clone_leaves_the_backup_of_its_original_alone(make, place, kind):
    production, staging = make(1).start(), make(1, **BRIEF)
    [original], [clone] = production.nodes, staging.nodes
    first = write(production, b"first")
    write(production, b"real")
    [series] = os.listdir(place)
    take_copies(original)
    if kind == "behind":
        write(production, b"real")
    shutil.copytree(copy_of(original), clone.data_dir)
    if kind == "same address":
        for flag in ("initial-advertise-peer-urls", "initial-cluster"):
            clone.own_flags[flag] = original.flags()[flag]
    outlive_retention(staging.start(), b"clone")
    for node in (original, clone):
        assert node.metric("raftkv_backup_foreign_writers") == 1 and run_raftkvctl([node], "doctor").returncode == 1
        wait_for_event(node, "foreign writer")
    assert restored(place, "--series", series, "--to", first) == {b"k": b"first"}
    assert run_raftkvctl([], "backup", "restore", place, "--out", place.parent / "file").returncode == 2

    original.kill()
    wait_serves([original.start()], b"real")
    assert original.status().header.revision < 1000
    if kind != "same address":
        raftkvctl([clone], "backup", "take-over", code=1)
        original.kill()
        shutil.rmtree(original.data_dir)
        wait_serves([original.start()], b"real")


def test_a_cluster_that_has_moved_takes_its_series_over(make):
    with S3Mock(no_overwrite=True) as store:
        before, after = make(1), make(1, **BRIEF)
        [old], [new] = before.nodes, after.nodes
        place = use_bucket(before, store)
        use_bucket(after, store)
        write(before.start(), b"old")
        take_copies(old)
        shutil.copytree(copy_of(old), new.data_dir)
        write(after.start(), b"new")
        finding(new, "backup", "problem", "backup take-over")
        assert "still writes" in raftkvctl([new], "backup", "take-over", code=1)
        old.stop()
        assert len(series_in(place, *store.flags)) == 2
        assert json.loads(raftkvctl([new], "backup", "take-over", "-w", "json"))["series"] == 1
        wait_for_finding(new, "ok", "last read back")
        assert restored(place, *store.flags) == {b"k": b"new"}
        wait_until(lambda: len({key.split("/")[1] for key in store.keys()}) == 1, "the former series expires", 30)


@pytest.mark.parametrize("count", [1, 2])
def test_a_half_copied_backup_is_waited_for(make, place, count):
    cluster = make(1)
    [node] = cluster.nodes
    for value in (b"older", b"newest")[-count:]:
        whole = set(place.iterdir())
        write(cluster.start(), value)
        node.kill()
        shutil.rmtree(node.data_dir)
    [newest] = set(place.iterdir()) - whole
    for folder in ("full", "marks"):
        (newest / folder).rename(place.parent / folder)
    for command in (["restore", "--out", place.parent / "file"], ["verify"], ["list"]):
        assert run_raftkvctl([], "backup", command[0], place, *command[1:]).returncode == 1
    node.start(restore_if_empty=None, initial_cluster_state="auto").wait_for_log("not a first start")
    node.stop()
    node.start().wait_for_log("has no intact mark")
    node.stop()
    node.log_path.unlink()
    (place.parent / "full").rename(newest / "full")
    node.start().wait_for_log("wait: can't")
    assert not node.db_dir.exists()
    (place.parent / "marks").rename(newest / "marks")
    wait_serves([node], b"newest")


@pytest.mark.parametrize("odd", ["other key", "no key", "retention"])
def test_an_election_changes_no_policy(make, place, tmp_path, odd):
    for name in ("a", "b"):
        (tmp_path / name).write_text(name * 32 + "0123456789abcdef" * 2)
    cluster = make(3, backup_key_file=tmp_path / "a").start()
    first = write(cluster, b"first")
    series = os.listdir(place)
    member = cluster.follower()
    member.stop()
    flags = BRIEF if odd == "retention" else {"backup_key_file": tmp_path / "b" if odd == "other key" else None}
    member.start(**flags).wait_ready()
    raftkvctl(cluster.nodes, "move-leader", id_text(member.status().header.member_id))
    if odd == "retention":
        outlive_retention(cluster, b"last")
        finding(member, "settings", "warning", f"--backup-retention differs: 500ms on {member.name}")
    else:
        member.client.put(b"k", b"last")
        finding(member, "settings", "problem", "--backup-key-file differs")
        wait_backed_up(member)
    key = ("--backup-key-file", tmp_path / "a")
    assert os.listdir(place) == series and restored(place, *key) == {b"k": b"last"}
    assert restored(place, *key, "--to", first) == {b"k": b"first"}


def test_the_last_release_verifies_and_restores_the_backup(make, place):
    ctl = releases.program(releases.LAST, "raftkvctl")
    cluster, target = make(1).start(), make(1)
    [node], [fresh] = cluster.nodes, target.nodes
    write(cluster, b"old")
    take_copies(node)
    write(cluster, b"given up")
    node.kill()
    put_copies_back(node)
    raftkvctl([], "rollback", "accept", node.data_dir)
    write(cluster.start(), b"new")
    subprocess.run([ctl, "backup", "verify", place, "--endpoints", node.address], check=True)
    subprocess.run([ctl, "backup", "restore", place, "--name", fresh.name, "--data-dir", fresh.data_dir,
                    "--initial-advertise-peer-urls", fresh.peer_url], check=True)
    wait_serves([fresh.start()], b"new")
