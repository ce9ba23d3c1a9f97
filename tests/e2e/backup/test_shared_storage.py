"""doctor finds out whether all members back up to the same storage."""

import shutil

import pytest
from harness.backups import QUICK, backup_findings, use_bucket, wait_backed_up, wait_for_finding
from harness.s3_mock import S3Mock
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]

APART = "does not see the backup that the leader writes"


def wait_until_doctor_names(nodes):
    def named():
        return {each["fact"].split(":")[0] for each in backup_findings(nodes[0])
                if each["level"] == "problem" and APART in each["fact"]}

    wait_until(lambda: named() == {node.name for node in nodes}, lambda: f"doctor names {nodes}, not {named()}", 40,
               poll_s=0.3)
    assert "ok" not in [each["level"] for each in backup_findings(nodes[0])]
    assert run_raftkvctl(nodes, "doctor").returncode != 0


def test_a_directory_on_each_machine_is_a_problem_whoever_leads(make_cluster, tmp_path):
    cluster = make_cluster(3)
    for node in cluster.nodes:
        node.own_flags["backup-to"] = tmp_path / node.name
    wait_until_doctor_names(cluster.others(cluster.start().leader()))
    leader = cluster.follower()
    raftkvctl(cluster.nodes, "move-leader", leader.name)
    wait_until_doctor_names(cluster.others(leader))


def test_a_bucket_on_each_machine_is_a_problem(make_cluster):
    with S3Mock() as shared, S3Mock() as own:
        cluster = make_cluster(3, **QUICK)
        use_bucket(cluster, shared)
        follower = cluster.start().follower()
        follower.stop()
        follower.own_environment.update(own.environment)
        wait_until_doctor_names([follower.start().wait_ready()])


def test_an_old_copy_of_the_directory_is_a_problem_until_the_right_one_is_mounted(make_cluster, tmp_path):
    cluster = make_cluster(3, backup_to=tmp_path / "shared", backup_lag="150ms")
    leader, follower = cluster.start().leader(), cluster.follower()
    wait_for_finding(leader, "ok", "last read back")
    follower.stop()
    for node in cluster.others(follower):
        node.pause()
    shutil.copytree(tmp_path / "shared", tmp_path / "copy")
    for node in cluster.others(follower):
        node.resume()
    cluster.leader().client.put(b"k", b"v")
    (tmp_path / "mount").symlink_to(tmp_path / "copy")
    follower.own_flags["backup-to"] = tmp_path / "mount"
    wait_until_doctor_names([follower.start().wait_ready()])
    (tmp_path / "mount").unlink()
    (tmp_path / "mount").symlink_to(tmp_path / "shared")
    wait_backed_up(follower)
    wait_until(lambda: not any(APART in each["fact"] for each in backup_findings(follower)), "the problem ends", 30)
