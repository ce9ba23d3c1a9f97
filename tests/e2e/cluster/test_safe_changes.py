"""One rule judges every change of members: it refuses to lose the quorum, and raftkvctl asks before a risk."""

import json
import time

import pytest
from harness.client import RpcFailed
from harness.cluster import STEADY
from harness.ports import free_port
from harness.sites import divide, roles
from harness.tools import member_id, members, raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only
ASKS = "This leaves the cluster less safe."


def voters(node):
    return sorted(member["name"] for member in members([node]) if not member.get("isLearner"))


def started(make_cluster, size):
    """Returns the nodes, the leader first."""
    cluster = make_cluster(size, **STEADY).start()
    leader = cluster.leader()
    wait_until(lambda: all(member.get("name") for member in members([leader])), "all members have their names")
    return leader, *cluster.others(leader)


@pytest.mark.parametrize("pause_s", [0, 0.3])
def test_a_follower_that_has_just_died_does_not_count_for_the_quorum(make_cluster, pause_s):
    leader, dead, other = started(make_cluster, 3)
    identity = member_id([leader], other)
    dead.kill()
    time.sleep(pause_s)
    with pytest.raises(RpcFailed, match="not enough started members"):
        leader.client.member_remove(identity)
    for command in (["remove"], ["heal"], ["update", f"--peer-urls=http://127.0.0.1:{free_port()}"]):
        assert "not enough started members" in raftkvctl([other], "member", *command, other.name, "--yes", code=1)
    leader.client.put(b"k", b"v")
    assert len(voters(leader)) == 3


def test_healing_that_would_leave_one_voter_with_the_only_copy_asks(make_cluster):
    leader, second, third = started(make_cluster, 3)
    third.kill()
    raftkvctl([leader], "member", "heal", third.name)  # it is lost already
    both = sorted([leader.name, second.name])
    for answer in (b"", b"n\n"):
        said = raftkvctl([second], "member", "heal", second.name, stdin=answer, code=1)
        assert f"Voters now:        {', '.join(both)};" in said
        assert f"Voters afterwards: {leader.name}; no other voter has the data" in said
        assert voters(leader) == both
    raftkvctl([leader], "member", "heal", second.name, stdin=b"y\n")
    assert voters(leader) == [leader.name]


def test_only_a_removal_after_which_fewer_failures_are_survived_asks(make_cluster):
    leader, second, third, fourth = started(make_cluster, 4)
    raftkvctl([leader], "member", "remove", fourth.name)
    moved = f"--peer-urls=http://127.0.0.1:{free_port()}"
    for command in (["remove", third.name], ["heal", third.name], ["update", third.name, moved],
                    ["replace", third.name, second.name, "--peer-urls", second.peer_url]):
        assert ASKS in raftkvctl([second], "member", *command, code=1)
    assert len(voters(leader)) == 3
    raftkvctl([leader], "member", "remove", third.name, "--yes")
    leader.client.member_remove(member_id([leader], second))  # etcd's clients can't be asked
    assert voters(leader) == [leader.name]


def test_a_member_with_the_alarm_corrupt_is_healed_without_a_question(make_cluster):
    leader, damaged, _ = started(make_cluster, 3)
    leader.client.invoke("Maintenance/Alarm", action=1, memberID=member_id([leader], damaged), alarm=2)
    raftkvctl([leader], "member", "heal", damaged.name)


def test_member_set_asks_once_about_its_result_before_it_changes_anything(make_cluster):
    leader, *_ = started(make_cluster, 3)
    own = f"{leader.name}={leader.peer_url}"
    said = raftkvctl([leader], "member", "set", f"{own},new=http://127.0.0.1:{free_port()}", code=1)
    assert "nothing was changed" in said and f"Voters afterwards: {leader.name}, new;" in said
    assert len(members([leader])) == 3
    done = run_raftkvctl([leader], "member", "set", own, stdin=b"y\n")
    assert done.returncode == 0 and done.stderr.decode().count(ASKS) == 1, done
    assert voters(leader) == [leader.name]


def test_a_switch_to_a_smaller_site_asks(make_cluster):
    east, (west,) = divide(make_cluster(4, **STEADY).start())
    assert f"Voters afterwards: {west.name};" in raftkvctl(east, "site", "switch", "west", code=1)
    assert roles(east)[west.name] == ("west", "standby")
    raftkvctl(east, "site", "switch", "west", "--force")
    assert voters(west) == [west.name]


@pytest.mark.deadline(150)
def test_a_client_that_syncs_its_endpoints_finds_the_cluster_after_a_takeover(make_cluster):
    """etcd's Go client with AutoSyncInterval keeps the members that have a name and are no learners."""
    cluster = make_cluster(3, **STEADY).start()
    (active,), standbys = divide(cluster, voters=1)
    listed = active.client.invoke("Cluster/MemberList", linearizable=True).members
    endpoints = {url for member in listed if member.name and not member.isLearner for url in member.clientURLs}
    assert endpoints == {node.client_url for node in cluster.nodes}
    # raftkv's tools still know who votes.
    assert voters(active) == [active.name]
    report = json.loads(run_raftkvctl([active], "doctor", "-w", "json").stdout)
    assert any("1 of 1 voters" in finding["fact"] for finding in report)

    active.kill()
    wait_until(lambda: run_raftkvctl([], "site", "take-over", standbys[0].data_dir, "--yes").returncode == 0,
               "the standby site takes over", 60, 0.5)
    reached = [node for node in standbys if node.client_url in endpoints]
    wait_until(lambda: run_raftkvctl(reached, "put", "k", "v").returncode == 0, "the client writes", 40, 0.3)
