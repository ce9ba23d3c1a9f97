"""Links between members that are thin or long. bench/availability measures their rates."""

import os
import time

import pytest
from harness.client import attempt
from harness.cluster import STEADY
from harness.filler import first_index
from harness.lease import Leases
from harness.tiers import assert_below
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

MB = 1_000_000


def has(node, key):
    answer = attempt(node.client.range, key, serializable=True, count_only=True)
    return answer and answer.count


def test_a_thin_link_stays_open_and_carries_everything_once(make_cluster):
    """Each transfer lasts longer than two pings. They run side by side, because they only wait."""
    cluster = make_cluster(5, proxied=True, snapshot_catchup_entries=10, replay_entries_max=100, **STEADY).start()
    network, leader = cluster.network, cluster.leader()
    by_snapshot, by_entries, forwarder, _ = cluster.others(leader)
    by_snapshot.kill()
    leader.client.put(b"old", os.urandom(MB // 2))
    missed = leader.status().raftIndex
    wait_until(lambda: leader.client.put(b"filler", b"") and first_index(leader) > missed, "the log is cut", poll_s=0)
    cluster.wait_converged()
    ways = [(leader.name, by_snapshot.name), (leader.name, by_entries.name), (forwarder.name, leader.name)]
    for way in ways:
        network.wires[way].bytes_per_s, network.wires[way].bytes = MB / 25, 0

    def losses():
        """The proxy's count of connections would include the short calls in which members compare their clocks."""
        return [cluster[source].log_text().count(f"connection lost peer={target}") for source, target in ways[1:]]

    losses_before = losses()
    by_snapshot.start()
    leader.wait_for_log("sending a snapshot")
    leader.client.put(b"new", os.urandom(MB // 2))
    attempt(forwarder.client.put, b"forwarded", os.urandom(MB // 2), timeout_s=30)  # outlasts the member's timeout
    wait_until(lambda: has(by_snapshot, b"old") and has(by_entries, b"new") and has(leader, b"forwarded"),
               "all three have arrived")
    assert losses() == losses_before
    assert "snapshot connection lost" not in leader.log_text()
    network.heal()
    cluster.assert_same_contents()
    for way, values in zip(ways, (3, 2, 1)):
        assert network.wires[way].bytes < (values + 0.5) * MB / 2, way


def test_renewals_overtake_entries_and_a_new_leader_does_not_repeat_them(make_cluster):
    cluster = make_cluster(3, proxied=True, **STEADY).start()
    leader = cluster.leader()
    thin, heir = cluster.others(leader)
    lease = Leases(thin.client).grant(600).ID
    cluster.network.shape(thin.name, mbit_per_s=0.5)
    for i in range(15):
        leader.client.put(b"%d" % i, os.urandom(MB))
    assert Leases(thin.client).keep_alive(lease) == 600
    leader.client.invoke("Maintenance/MoveLeader", targetID=heir.status().header.member_id)
    wire = cluster.network.wires[heir.name, thin.name]
    wait_until(lambda: wire.bytes > MB / 10, "the new leader has been sending for many heartbeats")
    assert Leases(thin.client).keep_alive(lease) == 600
    assert not has(thin, b"14")
    cluster.network.heal()
    cluster.wait_converged()
    assert wire.bytes < 16 * MB


def test_a_long_link_is_not_limited_by_a_window(make_cluster):
    cluster = make_cluster(3, proxied=True, **STEADY).start()
    leader, far = cluster.leader(), cluster.follower()
    far.client.put(b"connected", b"")
    cluster.network.wires[far.name, leader.name].delay_s = 3600
    for i in range(3):
        leader.client.put(b"%d" % i, bytes(MB))
    wait_until(lambda: has(far, b"2"), "3 MB have arrived within one round trip", 5)


def test_a_leader_whose_entries_vanish_is_replaced_although_heartbeats_could_pass(make_cluster):
    cluster = make_cluster(3, proxied=True, **STEADY).start()
    leader = cluster.leader()
    for node in cluster.others(leader):
        cluster.network.links[leader.name, node.name].stalls_at_bytes = 5000
    attempt(leader.client.put, b"large", bytes(50_000), timeout_s=1)
    cluster.leader_other_than(leader).client.put(b"k", b"v")
    leader.wait_for_log("check firewalls and the MTU")


def test_writes_do_not_pile_up_behind_a_thin_link(make_cluster):
    cluster = make_cluster(3, proxied=True, **STEADY).start()
    thin = cluster.follower()
    cluster.network.shape(thin.name, mbit_per_s=0.5)
    for _ in range(20):  # more than the sockets take
        attempt(thin.client.put, b"large", bytes(MB), timeout_s=0.3)
    assert not attempt(thin.client.put, b"expired", b"", timeout_s=30)
    cluster.network.heal()
    thin.client.put(b"later", b"", timeout_s=30)
    assert not has(thin, b"expired")


@pytest.mark.perf
def test_a_dead_link_is_noticed_in_the_middle_of_a_message(make_cluster):
    cluster = make_cluster(3, proxied=True, **STEADY).start()
    leader, thin = cluster.leader(), cluster.follower()
    thin.client.put(b"connected", b"")
    cluster.network.shape(thin.name, mbit_per_s=0.5)
    leader.client.put(b"large", bytes(MB))
    link = cluster.network.links[leader.name, thin.name]
    before, begin = link.connections, time.monotonic()
    link.cut()
    wait_until(lambda: leader.client.put(b"k", b"") and link.connections >= before + 2, "both connections are replaced")
    assert_below(time.monotonic() - begin, 7, "seconds until the connections are replaced", loose=30)
