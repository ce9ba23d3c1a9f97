"""A rolling upgrade from each released version under load, member by member, and the way back."""

import random
import subprocess

import pytest
from harness.client import attempt, error_of
from harness.cluster import ETCD, REPO
from harness.lease import Leases
from harness.wait import wait_until
from harness.workload import Workload

pytestmark = pytest.mark.skipif(bool(ETCD), reason="upgrades raftkv")


FIRST = "a2cbcf961b14"  # version 0.1.0, which has no tag and knows no feature levels


def released_versions():
    """Returns the first version and all tags, except those whose sources are the ones under test."""
    def git(*args):
        return subprocess.run(["git", "-C", REPO, *args], capture_output=True, text=True, check=False).stdout.split()

    return [FIRST, *(tag for tag in git("tag", "--merged", "HEAD", "v[0-9]*")
                     if git("diff", "--name-only", tag, "--", "src", "proto"))]


@pytest.fixture(scope="module", params=released_versions())
def previous(request):
    return raftkvd_of(request.param)


def raftkvd_of(version):
    """Returns the path of a version's raftkvd. The first call builds it, which takes minutes."""
    built = subprocess.run([REPO / "scripts/build-previous", version], capture_output=True, text=True,
                           check=False)
    if "no commit" in built.stderr:
        pytest.skip(built.stderr.strip())
    assert built.returncode == 0, built.stderr
    return built.stdout.strip()


def restart_each(cluster, binary, workload, rng):
    """Stops each member in turn and starts it as `binary`, while clients go on."""
    for node in rng.sample(cluster.nodes, len(cluster.nodes)):
        code, _ = node.stop()
        assert code == 0, f"{node} ended with {code}"
        workload.wait_acked(50)  # the other two serve, whichever versions they are
        node.binary = binary
        node.start().wait_ready()
        workload.wait_acked(100)


LEVEL = 4  # kFeatureLevel in src/store/records/command.h


@pytest.mark.deadline(1500)
def test_a_rolling_upgrade_and_the_way_back(make_cluster, previous):
    rng = random.Random(14)
    cluster = make_cluster(3)
    new = cluster.binary
    for node in cluster.nodes:
        node.binary = previous
    cluster.start()
    for number, binary in enumerate((new, previous, new)):
        with Workload(cluster, number, prefix=b"step%d" % number) as workload:
            workload.wait_acked(100)
            restart_each(cluster, binary, workload, rng)
        workload.check_cluster(cluster, rng)
        # All of a cluster know what the members have in common.
        for node in cluster.nodes if binary == new else ():
            wait_until(lambda node=node: node.metric("raftkv_feature_level") == LEVEL,
                       lambda node=node: f"{node} has level {LEVEL}", 10)


@pytest.mark.deadline(1500)
def test_leases_wait_until_all_members_know_them(make_cluster):
    """An older member could not apply a grant, which would end it."""
    cluster = make_cluster(3)
    old, asked, other = cluster.nodes
    new, old.binary = old.binary, raftkvd_of(FIRST)
    cluster.start()
    # A new cluster learns of each member's version when that has published its name, and looks at it
    # ten times a second.
    wait_until(lambda: all(member.name for member in asked.client.members().members),
               "all members have published what they are", 10)
    for node in (asked, other):
        wait_until(lambda node=node: node.metric("raftkv_feature_level") == 1,
                   f"{node} knows that one is old", 10)
    leases = Leases(asked.client)
    assert "version" in error_of(leases.grant, 60)[1]
    assert old.running
    old.stop()
    old.binary = new
    old.start().wait_ready()
    wait_until(lambda: asked.metric("raftkv_feature_level") == LEVEL, "all members know leases", 10)
    # The leader may not have heard of it yet.
    wait_until(lambda: attempt(leases.grant, 60), "a lease is granted", 10)


@pytest.mark.deadline(1500)
def test_members_of_both_versions_send_each_other_snapshots(make_cluster, previous):
    cluster = make_cluster(3, snapshot_catchup_entries=10, memtable_bytes=64 << 10,
                           replay_entries_max=50, heartbeat_ms=50, election_ms=500)
    for node in cluster.nodes[:2]:
        node.binary = previous
    cluster.start()
    for late in (cluster.nodes[0], cluster.nodes[2]):
        late.stop()
        others = cluster.others(late)
        leader = cluster.leader(others)
        for i in range(500):
            leader.client.put(b"k%d" % (i % 50), b"%d" % i)
        last = leader.metric("raftkv_raft_last_index")
        wait_until(lambda: leader.metric("raftkv_raft_first_index") > last - 400, "the log is cut")
        late.start().wait_ready()
        assert late.metric("raftkv_snapshots_installed_total") == 1
        assert late.client.get(b"k49") == b"499"
