"""Clusters that are too old for a rolling upgrade: it is refused, and their members are upgraded together."""

import random
import shutil
import subprocess

import pytest
from harness import releases
from harness.backups import values
from harness.client import op_put
from harness.cluster import ETCD
from harness.dump import raftkv_dump
from harness.lease import Leases
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.skipif(bool(ETCD), reason="upgrades raftkv"), pytest.mark.deadline(1500),
              pytest.mark.insecure("early releases lack TLS and logins")]

HELD = "0.5.0 under a hold"
LEVEL = 12  # kFeatureLevel in src/store/records/command.h


def restore_under_a_hold(cluster):
    """A cluster that is restored from an old backup holds the level of 0.4.0, which so need not be compiled."""
    members = ",".join(f"{node.name}={node.peer_url}" for node in cluster.nodes)
    for node in cluster.nodes:
        subprocess.run([releases.program(releases.LAST, "raftkvctl"), "snapshot", "restore",
                        releases.DATA_DIR / releases.commits()[0] / "backup.db", "--name", node.name,
                        "--data-dir", node.data_dir, "--initial-cluster", members,
                        "--initial-advertise-peer-urls", node.peer_url], check=True)
        node.own_flags["hold-upgrades"] = "true"


@pytest.fixture(name="version", params=[HELD, *releases.commits()[:-1]])
def version_fixture(request):
    return request.param


@pytest.fixture(name="cluster")
def old_cluster(make_cluster, version):
    cluster = make_cluster(3)
    for node in cluster.nodes:
        node.binary = releases.program(releases.LAST if version == HELD else version, "raftkvd")
    if version == HELD:
        restore_under_a_hold(cluster)
    client, rng = cluster.start().leader().client, random.Random(15)
    for batch in range(20):
        client.txn(success=[op_put(b"pod/%03d" % ((batch * 50 + i) % 700), rng.randbytes(i * 100)) for i in range(50)])
    for node in cluster.nodes:
        wait_until(lambda node=node: all(member.name for member in node.client.members().members), "all have published")
    cluster.wait_converged()
    return cluster


def advice_for(version):
    return "raftkvctl upgrade finalize" if version == HELD else "upgrade all members to 0.5.0 first"


def test_a_rolling_upgrade_is_refused_and_changes_nothing(cluster, version):
    node = cluster.nodes[0]
    written, old = values(node), node.binary
    node.stop()
    before = raftkv_dump("log", node.data_dir)
    node.binary = None
    assert node.start().process.wait(30) == 1
    assert advice_for(version) in node.log_tail() and "stop all members" in node.log_tail().lower()
    assert raftkv_dump("log", node.data_dir) == before
    node.binary = old
    assert values(node.start().wait_ready()) == written
    node.client.put(b"k", b"v")
    cluster.assert_same_contents()


@pytest.mark.parametrize("holds", [False, True])
def test_all_members_are_upgraded_together(cluster, holds):
    stored = cluster.assert_same_contents()
    cluster.kill()
    for node in cluster.nodes:
        node.binary, node.own_flags = None, {"hold-upgrades": "true"} if holds else {}
    cluster.start()
    assert cluster.assert_same_contents() == stored
    level = 11 if holds else LEVEL
    wait_until(lambda: all(node.metric("raftkv_feature_level") == level for node in cluster.nodes),
               f"all members have level {level}", 30)
    client = cluster.follower().client
    client.put(b"k", b"new", lease=Leases(client).grant(600).ID)
    raftkvctl(cluster.nodes, "quota", "set", "a/", "--keys=5", "--command-timeout=30s")
    for node in cluster.nodes:
        wait_until(lambda node=node: b"new" in run_raftkvctl([node], "get", "k", "--at", "now").stdout,
                   f"{node} has times", 20)
    cluster.stop()
    for node in cluster.nodes:
        raftkv_dump("verify", "--deep", node.data_dir)


@pytest.mark.parametrize("version", releases.commits()[:-1])
def test_a_member_that_was_forgotten_is_refused_until_it_is_upgraded(cluster):
    *upgraded, forgotten = cluster.nodes
    cluster.stop()
    for node in upgraded:
        node.binary, node.own_flags = None, {}
        node.start()
    for node in upgraded:
        node.wait_ready()
    forgotten.start()
    wait_until(lambda: any("too old for this cluster" in node.log_text() for node in upgraded), "it is refused", 30)
    cluster.leader(upgraded).client.put(b"k", b"v")
    assert not forgotten.ready()
    forgotten.kill()
    forgotten.binary, forgotten.own_flags = None, {}
    assert forgotten.start().wait_ready().client.get(b"k") == b"v"
    cluster.assert_same_contents()


@pytest.mark.parametrize("version", [HELD])
def test_a_member_that_is_healed_into_a_held_cluster_does_not_cost_the_quorum(cluster):
    healed, stopped, _ = cluster.nodes
    healed.kill()
    shutil.rmtree(healed.data_dir)
    healed.binary = None
    healed.start(heal="true").wait_ready(60)
    wait_until(lambda: healed.http_get("/readyz")[0] == 200, "it votes", 60)
    stopped.stop()
    cluster.leader(cluster.others(stopped))
    healed.client.put(b"k", b"v", timeout_s=30)
