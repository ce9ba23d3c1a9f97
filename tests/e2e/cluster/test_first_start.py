"""A member that lost its whole directory must not come back as if it were new, and a new cluster
starts once all of its members have been up together."""

import shutil
import time

import pytest
from harness.cluster import RESTLESS
from harness.tiers import assert_below
from harness.tools import id_text, member_by_url, member_id, raftkvctl
from harness.wait import wait_until
from harness.waiting import LOST_DATA, start_waiting

pytestmark = pytest.mark.raftkv_only


def lose_directory(node):
    shutil.rmtree(node.data_dir)


def add_anew(node, others):
    """Replaces the member with a new one at its address."""
    raftkvctl(others, "member", "remove", id_text(member_id(others, node)), "--yes")
    raftkvctl(others, "member", "add", node.name, "--peer-urls", node.peer_url)
    shutil.rmtree(node.data_dir, ignore_errors=True)
    node.own_flags["initial-cluster-state"] = "existing"
    node.start().wait_ready(30)
    # It is ready as a learner already, but the next member can only go once this one votes.
    wait_until(lambda: not member_by_url(others, node.peer_url).get("isLearner"), f"{node} is promoted", 30)


@pytest.mark.deadline(100)
def test_a_member_that_lost_its_directory_takes_no_write_away(make_cluster):
    cluster = make_cluster(3).start()
    whole, wiped, behind = cluster.nodes
    behind.stop()
    cluster.leader([whole, wiped])
    whole.client.put(b"k", b"v", timeout_s=10)  # only `whole` and `wiped` have it
    whole.stop()
    wiped.stop()
    lose_directory(wiped)

    behind.start()
    start_waiting(wiped, LOST_DATA, "its data directory is gone", "raftkvctl recover")
    assert not behind.ready()
    assert wiped.stop()[0] == 0

    # The member with the write is back: nothing is lost, and the operator replaces the other.
    whole.start()
    cluster.wait_ready()
    pair = [whole, behind]
    assert cluster.leader(pair).client.get(b"k") == b"v"
    add_anew(wiped, pair)
    cluster.assert_same_contents()


@pytest.mark.deadline(100)
def test_members_that_joined_later_know_that_the_cluster_has_started(make_cluster):
    cluster = make_cluster(3).start()
    wiped = cluster.nodes[0]
    for node in cluster.nodes[1:]:
        node.stop()
        lose_directory(node)
        add_anew(node, cluster.others(node))
    wiped.stop()
    lose_directory(wiped)
    start_waiting(wiped, LOST_DATA, "its data directory is gone", "raftkvctl recover")


def test_state_existing_is_no_way_around(make_cluster):
    cluster = make_cluster(3).start()
    wiped = cluster.nodes[1]
    wiped.kill()
    lose_directory(wiped)
    start_waiting(wiped, LOST_DATA, "votes in the cluster already", "raftkvctl recover",
                  initial_cluster_state="existing")


@pytest.mark.perf
def test_a_new_cluster_waits_for_all_of_its_members(make_cluster):
    cluster = make_cluster(3)
    first, second, late = cluster.nodes
    first.start()
    second.start()
    wait_until(lambda: f"waiting for {late.name}" in first.log_text(), "it says whom it waits for")
    assert not first.data_dir.joinpath("db").exists()
    # A crash or a stop meanwhile changes nothing.
    first.kill()
    first.start()
    code, seconds = second.stop()
    assert code == 0
    assert_below(seconds, 2, "seconds to stop", loose=12)
    second.start()
    late.start()
    cluster.wait_ready()
    cluster.leader().client.put(b"k", b"v", timeout_s=10)
    cluster.assert_same_contents()


@pytest.mark.deadline(100)
def test_members_killed_during_the_first_start_come_back(make_cluster):
    for round_number in range(10):
        cluster = make_cluster(3, **RESTLESS)  # so that the first election is among the moments
        for node in cluster.nodes:
            node.start()
        victim = cluster.nodes[round_number % 3]
        time.sleep(0.03 * round_number)  # some moment of the first start: which does not matter
        victim.kill()
        victim.start()
        cluster.wait_ready()
        cluster.close()
