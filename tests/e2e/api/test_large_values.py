"""Large values: in files of their own, written to the disk as rarely as can be, and never lost."""

import pytest
from harness.filler import Filler, first_index
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

_VALUE_BYTES = 60_000
# Flushes and cuts of the log come every 130 writes or so.
_FREQUENT_CUTS = dict(replay_bytes_max=8 << 20)


def applied(node):
    return node.metric("raftkv_applied_index")


@pytest.mark.deadline(120)
def test_the_log_serves_a_follower_that_was_away(make_cluster):
    """Members keep more of their log than the 16 MiB that they have while all are in step."""
    cluster = make_cluster(3, **_FREQUENT_CUTS).start()
    leader = cluster.leader()
    follower, other = cluster.others(leader)
    with Filler([leader], keys=50, value_bytes=_VALUE_BYTES) as filler:
        filler.wait(300)
        follower.kill()
        last = leader.metric("raftkv_raft_last_index")
        cuts = leader.metric("raftkv_log_cuts_total")
        filler.wait(800)  # 48 MB
        wait_until(lambda: leader.metric("raftkv_log_cuts_total") > cuts, "the log was cut", 30)
        assert first_index(leader) <= last + 1
        assert first_index(other) <= last + 1, "it may become the leader"
    follower.start().wait_ready()
    wait_until(lambda: applied(follower) > last + 800, "the follower has caught up", 60)
    assert follower.metric("raftkv_snapshots_installed_total") == 0
    # It is in step again, so the log gets short.
    with Filler([leader], keys=50, value_bytes=_VALUE_BYTES) as filler:
        filler.wait(300)
        wait_until(lambda: all(first_index(node) > last + 300 for node in cluster.nodes),
                   "what it needed is cut off", 30)
        for node in cluster.nodes:
            wait_until(lambda: (applied(node) - first_index(node)) * _VALUE_BYTES < 64 << 20,
                       f"{node.name} keeps less than half of --snapshot-catchup-bytes", 30)
    cluster.assert_same_contents()
    filler.check(cluster, follower)


@pytest.mark.deadline(120)
def test_all_are_there_after_a_kill_of_all(make_cluster):
    cluster = make_cluster(3, **_FREQUENT_CUTS).start()
    with Filler(cluster.nodes, keys=50, value_bytes=_VALUE_BYTES) as filler:
        filler.wait(600)
        cluster.kill()
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        node.wait_ready()
        wait_until(lambda: list((node.data_dir / "db").glob("*.blob")), "they lie in blob files")
    cluster.assert_same_contents()
    for node in cluster.nodes:
        filler.check(cluster, node)
