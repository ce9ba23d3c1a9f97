"""All nodes run with --initial-cluster-state auto and the same list, and `member set` changes the cluster."""

import shutil

import pytest
from harness import auth
from harness.tools import member_id, members, raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only


def listing(nodes):
    return ",".join(f"{node.name}={node.peer_url}" for node in nodes)


def start(node, listed):
    return node.start(initial_cluster=listing(listed), initial_cluster_state="auto", heal="true")


def wait_for_voters(nodes):
    for node in nodes:
        wait_until(lambda node=node: node.ready() and node.http_get("/readyz")[0] == 200, f"{node} votes", 40)
    assert sorted(member["name"] for member in members(nodes)) == [node.name for node in nodes]


def value_at(node):
    return raftkvctl([node], "get", "k", "--print-value-only").strip()


def test_a_cluster_grows_shrinks_and_grows_over_old_directories(make_cluster):
    nodes = first, second, third = make_cluster(3).nodes
    start(first, [first]).wait_ready()
    raftkvctl([first], "put", "k", "1")
    start(second, nodes).wait_for_log("waiting to be added")
    assert len(members([first])) == 1
    raftkvctl([first], "member", "set", listing(nodes))
    start(third, nodes)
    wait_for_voters(nodes)

    old_id = member_id(nodes, third)
    third.stop()  # so it does not hear of its removal
    raftkvctl([first], "member", "set", listing([first]), "--yes")
    wait_for_voters([first])
    raftkvctl([first], "put", "k", "2")
    raftkvctl([first], "member", "set", listing(nodes))
    start(third, nodes)
    wait_for_voters(nodes)
    assert member_id(nodes, third) != old_id
    assert [value_at(node) for node in nodes] == ["2"] * 3


def test_empty_nodes_form_no_second_cluster(make_cluster):
    nodes = first, second, third = make_cluster(3).nodes
    start(first, [first]).wait_ready()
    raftkvctl([first], "put", "k", "1")
    raftkvctl([first], "member", "set", listing(nodes))
    first.stop()
    for node in (second, third):
        start(node, nodes)
    for node in (second, third):
        node.wait_for_log("waiting for n1")
        assert not node.db_dir.exists()
    start(first, nodes)
    wait_for_voters(nodes)

    # The member that once was the whole cluster.
    first.kill()
    shutil.rmtree(first.data_dir)
    start(first, nodes)
    wait_for_voters(nodes)
    assert value_at(first) == "1"


@pytest.mark.insecure("turns logins on by itself")
def test_lists_that_would_do_harm_are_refused(make_cluster):
    cluster = make_cluster(3)
    nodes = first, second, third = list(cluster.nodes)
    for node in nodes:
        start(node, nodes)
    wait_for_voters(nodes)
    absent = cluster.prepare_node("n4")

    def refusal(text, code=1):
        return raftkvctl([first, second], "member", "set", text, "--timeout=1s", code=code)

    assert "is not name=" in refusal(first.peer_url, code=2)
    assert "listed twice" in refusal(f"a={first.peer_url},b={first.peer_url}", code=2)
    assert "none of the cluster's voters" in refusal(listing([absent]))
    assert "member update" in refusal(f"{listing([first, second])},n3={absent.peer_url}")
    assert "until n4 votes" in refusal(listing([first, second, absent]), code=3)
    raftkvctl(nodes, "member", "set", listing(nodes))
    wait_for_voters(nodes)

    third.kill()
    # The leader counts a member as running for an election timeout, and a new leader does not.
    leader = cluster.leader([first, second])
    raftkvctl([leader], "move-leader", f"{member_id([leader], second if leader is first else first):x}")
    assert "not enough started members" in refusal(listing([first, third]))

    raftkvctl([first], "user", "add", "root:" + auth.ROOT_PASSWORD)
    raftkvctl([first], "auth", "enable")
    assert "log in as root" in refusal(listing([first, second]))
    raftkvctl([first, second], "--user=root:" + auth.ROOT_PASSWORD, "member", "set", listing([first, second]), "--yes")
    assert len(members([first, second])) == 2
