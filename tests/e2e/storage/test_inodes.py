"""Another program takes the inodes of a disk that still has room."""

import contextlib
import json
import os
import shutil
import subprocess

import pytest
from harness.backups import QUICK, restored, values, wait_backed_up, wait_for_finding
from harness.client import RpcFailed, attempt
from harness.disk import small_file_system
from harness.tiers import unavailable
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]


@pytest.fixture
def disk(tmp_path):
    if not small_file_system(tmp_path / "disk", 4096, inodes=4000):
        unavailable("a file system of the test's own can't be mounted here")
    yield tmp_path / "disk"
    subprocess.run(["umount", "--lazy", tmp_path / "disk"], check=False)


def take_inodes(disk, left):
    (disk / "neighbour").mkdir()
    with contextlib.suppress(OSError):
        for i in range(os.statvfs(disk).f_favail - left):
            (disk / "neighbour" / str(i)).touch()


def says_of_disk_space(node):
    findings = json.loads(run_raftkvctl([node], "doctor", "-w", "json").stdout)
    return " ".join(each["fact"] for each in findings if each["check"] == "disk space" and each["level"] != "ok")


@pytest.mark.parametrize("left", [100, 2, 0])
def test_a_disk_without_inodes_is_full_until_they_return(make_cluster, disk, left):
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    node.data_dir.symlink_to(disk)
    client = cluster.start().leader().client
    for i in range(20):
        client.put(b"k%d" % i, os.urandom(100_000))
    assert node.metric("raftkv_free_inodes") > 3000 and "inodes" not in says_of_disk_space(node)

    take_inodes(disk, left)
    wait_until(lambda: "NOSPACE" in raftkvctl([node], "alarm", "list"), "the alarm is raised", 10)
    with pytest.raises(RpcFailed, match="database space exceeded"):
        client.put(b"more", b"v")
    assert node.metric("raftkv_free_inodes") < node.metric("raftkv_reserved_inodes")
    assert "free inodes" in says_of_disk_space(node)
    # Each of these needs new files.
    for i in range(5):
        flushes = node.metric("raftkv_log_flushes_total")
        client.compact(client.delete(b"k%d" % i).header.revision)
        wait_until(lambda: node.metric("raftkv_log_flushes_total") > flushes, "the node flushes", 20)
    assert node.stop()[0] == 0
    assert len(values(node.start().wait_ready())) == 15

    shutil.rmtree(disk / "neighbour")
    wait_until(lambda: attempt(node.client.put, b"more", b"v"), "puts are taken again", 20)
    assert "inodes" not in says_of_disk_space(node)


def test_a_backup_leaves_the_last_inodes_and_goes_on_when_there_are_more(make_cluster, disk):
    (node,) = make_cluster(1, backup_to=disk / "backup", **QUICK).start().nodes
    wait_backed_up(node)
    take_inodes(disk, left=300)
    node.client.put(b"k", b"meanwhile")
    wait_for_finding(node, "problem", "free inodes")
    shutil.rmtree(disk / "neighbour")
    wait_backed_up(node)
    assert restored(disk / "backup") == {b"k": b"meanwhile"}
