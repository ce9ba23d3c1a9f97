"""Every kind of restore treats its directory as a start does."""

import os
import subprocess

import pytest
from harness import golden, releases
from harness.cluster import BIN_DIR, REPO, spawn
from harness.slow_disk import SlowDisk
from harness.tools import raftkvctl
from harness.wait import wait_until

RELEASE = releases.DATA_DIR / "ffaae1e4e7ed"
SERVICE_USER = 65532


@pytest.fixture
def commands(tmp_path):
    """Each lacks only the new directory."""
    golden.unpack_continuous_backup(RELEASE, "plain", tmp_path / "backup")
    golden.unpack_directory(RELEASE, tmp_path / "old")
    ctl, dump = BIN_DIR / "raftkvctl", BIN_DIR / "raftkv-dump"
    return {"backup": [ctl, "backup", "restore", tmp_path / "backup", "--data-dir"],
            "file": [ctl, "snapshot", "restore", RELEASE / "backup.db", "--data-dir"],
            "etcd": [ctl, "snapshot", "restore", REPO / "tests/testdata/etcd/etcd-3.6.snapshot", "--data-dir"],
            "replay": [dump, "replay", tmp_path / "old", "--to", "last", "--out"],
            "salvage": [dump, "salvage", tmp_path / "old", "--out"]}


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, umask=0o022, check=False)


@pytest.mark.parametrize("kind", ["backup", "file", "etcd", "replay", "salvage"])
def test_the_result_is_private_and_belongs_to_the_service(kind, commands, tmp_path):
    state, volume = tmp_path / "state", tmp_path / "volume"
    for folder in (state, volume / "lost+found", volume / "db.bootstrap"):
        folder.mkdir(parents=True)
    (tmp_path / "link").symlink_to(volume)
    owner = os.geteuid() or SERVICE_USER
    for folder in (state, volume):
        os.chown(folder, owner, -1)
    for target in (state / "data", tmp_path / "link"):
        done = run(*commands[kind], target)
        assert done.returncode == 0, done.stderr
        assert target.stat().st_mode & 0o777 == 0o700
        assert {path.stat().st_uid for path in (target, *target.rglob("*")) if path.name != "lost+found"} == {owner}
    assert sorted(os.listdir(volume)) == ["db", "lost+found", "raftkv.lock"]


def test_a_restore_holds_the_lock_and_can_be_repeated_after_a_kill(commands, make_cluster, tmp_path):
    [node] = make_cluster(1).nodes
    disk = SlowDisk(node)
    disk.hang("syncs", suffix=".sst")
    command = [*commands["backup"], node.data_dir]
    first = spawn(command, tmp_path / "log", env={**os.environ, **node.own_environment}, umask=0o022)
    try:
        wait_until(lambda: disk.delayed_calls, "the restore is under way")
        assert node.data_dir.stat().st_mode & 0o777 == 0o700
        assert "is in use" in run(*command).stderr
    finally:
        first.kill()
        first.wait()
    disk.heal()
    assert node.start().process.wait() == 1
    assert run(*command).returncode == 0
    node.start().wait_ready()


def test_an_empty_moment_is_not_the_newest(commands, tmp_path):
    restore = [*commands["backup"][1:], tmp_path / "new", "--keep-existing", "--to"]
    assert "'latest'" in raftkvctl([], *restore, "", code=2)
    raftkvctl([], *restore, "latest")
    raftkvctl([], *restore, "")
