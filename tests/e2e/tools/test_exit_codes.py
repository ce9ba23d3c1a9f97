"""Exit code 0 means that a command's job is done, for current data."""

import subprocess
import time

import pytest
from harness.background import Background
from harness.cluster import BIN_DIR
from harness.migration import FOLLOWING, Migration
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]
LIKE_ETCD = pytest.mark.insecure("has the same settings as an etcd")


class ForgottenClient(Background):
    def __init__(self, client, pause_s):
        super().__init__((self._run, client, pause_s))

    def _run(self, client, pause_s):
        while not self._stop.wait(pause_s):
            client.put(b"k", str(time.time()).encode())


@pytest.mark.parametrize("form", ["raftkv", "etcd"])
def test_a_member_without_a_quorum_does_not_replace_a_snapshot(make_cluster, tmp_path, form):
    cluster = make_cluster(3).start()
    cut_off, file = cluster.follower(), tmp_path / "nightly"
    save = ["snapshot", "save", "--format", form]
    raftkvctl([cut_off], *save, file)
    before = file.stat().st_ino, file.read_bytes()
    for node in cluster.others(cut_off):
        node.kill()
    assert "--allow-stale" in raftkvctl([cut_off], *save, file, code=1)
    assert (file.stat().st_ino, file.read_bytes()) == before and list(tmp_path.iterdir()) == [file]
    piped = run_raftkvctl([cut_off], *save, "-")
    assert (piped.returncode, piped.stdout) == (1, b"")
    asked = run_raftkvctl([cut_off], *save, file, "--allow-stale")
    assert asked.returncode == 0 and b"no majority" in asked.stderr and file.stat().st_ino != before[0]


def test_a_snapshot_that_cannot_be_checked_does_not_pass(make_cluster, tmp_path):
    file = tmp_path / "file"
    raftkvctl(make_cluster(1).start().nodes, "snapshot", "save", "--format", "etcd", file)
    file.write_bytes(file.read_bytes()[:-32])
    assert "--skip-hash-check" in raftkvctl([], "snapshot", "status", file, code=1)
    raftkvctl([], "snapshot", "status", file, "--skip-hash-check")


@pytest.mark.parametrize("pause_s", [0.01, 1])
@pytest.mark.parametrize("is_exact", [True, False])
@LIKE_ETCD
def test_migrate_once_is_not_done_while_a_client_writes_to_the_source(make_cluster, pause_s, is_exact):
    source, target = make_cluster(1).start(), make_cluster(1, initial_cluster_token="target").start()
    if not is_exact:  # A target with a history can't take over the source's revisions.
        raftkvctl(target.nodes, "put", "old", "v")
        raftkvctl(target.nodes, "del", "old")
    with ForgottenClient(source.nodes[0].client, pause_s):
        said = Migration(source, target, "--once").start().ends_with(3)
    assert "the source is still changing" in said and "done;" not in said
    if is_exact:
        Migration(source, target, "--once").start().ends_with(0)
        assert raftkvctl(target.nodes, "get", "k") == raftkvctl(source.nodes, "get", "k") != ""


@LIKE_ETCD
def test_ctrl_c_does_not_end_a_migration_well_while_a_client_writes(make_cluster):
    source, target = make_cluster(1).start(), make_cluster(1, initial_cluster_token="target").start()
    with ForgottenClient(source.nodes[0].client, 0.1):
        assert "done;" not in Migration(source, target).start().expect(FOLLOWING).ctrl_c().ends_with(3)


@pytest.mark.insecure("sets up logins by itself")
def test_a_bundle_that_lacks_a_part_is_written_but_does_not_pass(make_cluster, tmp_path):
    node = make_cluster(1, bcrypt_cost=4).start().nodes[0]
    for command in ("user add root:p", "user add u:p", "auth enable"):
        raftkvctl([node], *command.split())
    wait_until(lambda: run_raftkvctl([node], "doctor", "--user=u:p").returncode == 0, "there is no problem")
    assert "the bundle lacks" in raftkvctl([node], "doctor", "--user=u:p", "--bundle", tmp_path / "bundle", code=1)
    assert (tmp_path / "bundle").exists()


@pytest.mark.parametrize("command", [
    "raftkvctl get k --rev", "raftkvctl get k --limit", "raftkvctl watch k --rev", "raftkvctl hashkv --rev",
    "raftkvctl lease grant", "raftkvctl certs renew --within", "raftkv-dump keys none --rev",
    "raftkv-dump export none --rev", "raftkv-dump keys none --limit"])
def test_an_empty_value_is_no_number(command, tmp_path):
    program, *arguments = command.split()
    endpoints = ["--endpoints=127.0.0.1:1"] if program == "raftkvctl" else []
    done = subprocess.run([BIN_DIR / program, *endpoints, *arguments, ""], cwd=tmp_path, capture_output=True, text=True,
                          timeout=30, check=False)
    cause = "'' is no duration" if "lease" in arguments else "an empty value is not a number"
    assert done.returncode == 2 and cause in done.stderr, done
