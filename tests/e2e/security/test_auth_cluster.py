"""Users and rights on three nodes, some of which lag, are cut off, die or are replaced."""

import random
import subprocess
import threading

import pytest
from harness.auth import (BAD_TOKEN, DENIED, NOBODY, OK, PASSWORD, ROOT_PASSWORD, Auth, enable,
                          log_in, log_in_root, outcome, secure, token_of)
from harness.cluster import BIN_DIR
from harness.ports import free_port
from harness.tools import restore
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("sets up TLS and logins by itself")]

# So that no election on a busy machine changes what a call answers.
CALM = {"heartbeat_ms": 50, "election_ms": 500}


@pytest.fixture
def cluster(make_cluster):
    """A cluster with users and authentication. `u` is the metadata with the token of u."""
    cluster = make_cluster(3, **CALM, bcrypt_cost=4).start()
    cluster.u = secure(cluster)
    return cluster


def as_u(node):
    return node.client.with_metadata(*node.cluster.u)


# --- Tokens ---------------------------------------------------------------------------------------


def test_a_token_is_good_everywhere(cluster):
    """At once, even on a member that does not know the user yet, and after a restart."""
    leader = cluster.leader()
    late = cluster.others(leader)[0]
    late.pause()
    Auth(leader.client).UserAdd(name="new", password="x")
    Auth(leader.client).UserGrantRole(user="new", role="r")
    new = log_in(leader.client, "new", "x").metadata
    late.resume()
    assert outcome(late.client.with_metadata(*new).put, b"aa", b"") == OK
    cluster.stop()
    cluster.start()
    for node in cluster.nodes:
        assert outcome(node.client.with_metadata(*new).put, b"aa", b"") == OK


def test_a_new_password_ends_tokens_everywhere(cluster):
    leader = cluster.leader()
    late = cluster.others(leader)[0]
    late.pause()
    Auth(leader.client).UserChangePassword(name="u", password="new")
    late.resume()
    for node in [late, *cluster.others(late)]:
        assert outcome(as_u(node).get, b"aa") == BAD_TOKEN
        assert outcome(as_u(node).put, b"aa", b"") == BAD_TOKEN
        assert outcome(token_of, node.client, "u", PASSWORD) != OK
        assert outcome(token_of, node.client, "u", "new") == OK


# --- Changes that overtake requests ---------------------------------------------------------------


def test_a_revoked_right_ends_watches_everywhere(cluster):
    leader = cluster.leader()
    streams = [WatchStream(as_u(node)) for node in cluster.nodes]
    for stream in streams:
        assert not stream.create(b"a", b"b").canceled
    late = cluster.others(leader)[0]
    late.pause()
    Auth(leader.client).UserRevokeRole(name="u", role="r")
    leader.client.put(b"aa", b"secret")
    late.resume()
    for stream in streams:
        end = stream.next()
        assert end.canceled and not end.events, end
        assert end.cancel_reason.endswith("permission denied")
        stream.close()


def put_without_a_leader(cluster, node, client, meanwhile):
    """Cuts a node off, puts a key there, and changes something before the node is back. Returns the
    result of the put."""
    cluster.network.isolate([node.name], "reset")
    wait_until(lambda: node.status().leader == 0, f"{node} is alone")
    others = cluster.leader_other_than(node).client
    results = []
    thread = threading.Thread(
        target=lambda: results.append(outcome(client.put, b"aa", b"late", timeout_s=30)))
    thread.start()
    meanwhile(others)
    assert not results, f"it did not wait: {results}"
    cluster.network.heal()
    thread.join()
    cluster.assert_same_contents()
    return results[0]


def test_a_user_is_deleted_while_its_put_waits_for_a_leader(make_cluster):
    cluster = make_cluster(3, **CALM, proxied=True, bcrypt_cost=4).start()
    u = secure(cluster)
    node = cluster.follower()
    result = put_without_a_leader(cluster, node, node.client.with_metadata(*u),
                                  lambda root: Auth(root).UserDelete(name="u"))
    assert result in (DENIED, BAD_TOKEN)
    assert node.client.get(b"aa") is None


def test_authentication_is_turned_on_while_a_put_waits_for_a_leader(make_cluster):
    cluster = make_cluster(3, **CALM, proxied=True, bcrypt_cost=4).start()
    node = cluster.follower()

    def turn_on(client):
        cluster.metadata = enable(client)[0].metadata

    assert put_without_a_leader(cluster, node, node.client.with_metadata(), turn_on) == NOBODY
    assert node.client.get(b"aa") is None


def test_a_late_member_refuses_reads_without_login(make_cluster):
    """Once it has applied what a read needs, it knows that authentication is on."""
    cluster = make_cluster(3, **CALM, bcrypt_cost=4).start()
    late = cluster.follower()
    stranger = late.client.with_metadata()
    assert outcome(stranger.get, b"aa") == OK
    late.pause()
    root, _ = enable(cluster.leader().client)
    cluster.metadata = root.metadata
    root.put(b"aa", b"secret")
    results = []
    thread = threading.Thread(target=lambda: results.append(outcome(stranger.get, b"aa")))
    thread.start()
    late.resume()
    thread.join()
    assert results[0] in (
        NOBODY, "14 raftkv: authentication was turned on during this request; try again")


# --- Members that die, come and go ----------------------------------------------------------------


def test_a_restarted_member_lets_nobody_in_before_it_has_replayed_the_rights(make_cluster):
    """Alone, it can't learn that the last entry of its log is committed: authentication is on."""
    cluster = make_cluster(3, **CALM, bcrypt_cost=4).start()
    cluster.leader().client.put(b"aa", b"secret")
    u = secure(cluster)
    cluster.kill()
    alone = cluster.nodes[0].start()
    wait_until(lambda: alone.metric("raftkv_applied_index"), "it has replayed what it can")
    stranger = alone.client.with_metadata()
    # Not Status: if the member has stored that authentication is on, it asks a leader before it refuses that.
    wait_until(lambda: outcome(stranger.invoke, "Cluster/MemberList") == OK, "it answers")
    assert outcome(stranger.range, b"aa", serializable=True, timeout_s=1) != OK
    assert not any(member.peerURLs for member in stranger.invoke("Cluster/MemberList").members)
    for node in cluster.others(alone):
        node.start()
    cluster.wait_ready()
    assert outcome(stranger.get, b"aa", serializable=True) == NOBODY
    assert alone.client.with_metadata(*u).get(b"aa", serializable=True) == b"secret"


def test_a_survivor_that_refuses_backups_is_replayed_offline(make_cluster):
    """This is the way that docs/operate/backup.md gives."""
    cluster = make_cluster(3, **CALM, bcrypt_cost=4).start()
    cluster.leader().client.put(b"aa", b"secret")
    secure(cluster)
    cluster.kill()
    (node,) = make_cluster(1, bcrypt_cost=4).nodes
    subprocess.run([BIN_DIR / "raftkv-dump", "replay", cluster.nodes[0].data_dir, "--to", "last",
                    "--out", node.data_dir, "--name", node.name, "--initial-cluster-token", "new",
                    "--initial-advertise-peer-urls", node.peer_url], check=True, timeout=30)
    node.start(initial_cluster_token="new").wait_ready()
    assert outcome(node.client.get, b"aa") == NOBODY
    assert log_in(node.client).get(b"aa") == b"secret"


def test_a_joining_member_lets_nobody_in_while_it_catches_up(make_cluster):
    """Its log begins with a time without authentication, and is long enough to take a while."""
    cluster = make_cluster(1, **CALM, bcrypt_cost=4).start()
    (first,) = cluster.nodes
    first.client.put(b"aa", b"secret")
    for number in range(60):
        first.client.put(b"filler%d" % number, b"x" * 200_000)
    secure(cluster)
    new = cluster.prepare_node("new")
    first.client.invoke("Cluster/MemberAdd", peerURLs=[new.peer_url], isLearner=True)
    new.start()

    def refused():
        new.drop_client()  # so that no backoff makes the stranger late
        result = outcome(new.client.with_metadata().range, b"aa", serializable=True)
        assert result != OK
        return result == NOBODY

    wait_until(refused, "it knows that authentication is on", poll_s=0)


def state_of(node):
    """Returns the users, roles and rights that this node knows."""
    auth = Auth(node.client)
    status = auth.AuthStatus()
    return (status.enabled, status.authRevision,
            [(name, list(auth.UserGet(name=name).roles)) for name in auth.UserList().users],
            [(name, str(auth.RoleGet(role=name).perm)) for name in auth.RoleList().roles])


def test_kills_between_changes(cluster):
    """No confirmed change is lost, and all members have the same users and roles."""
    rng = random.Random(17)
    for number in range(6):
        node = rng.choice(cluster.nodes)
        root = Auth(node.client)
        root.RoleAdd(name=f"role {number}")
        root.grant(f"role {number}", b"x%d" % number)
        root.UserAdd(name=f"user {number}", password="x")
        root.UserGrantRole(user=f"user {number}", role=f"role {number}")
        if number % 2:
            root.UserDelete(name=f"user {number - 1}")
        killed = cluster.nodes if number == 5 else rng.sample(cluster.nodes, 1)
        for victim in killed:
            victim.kill()
        for victim in killed:
            victim.start()
        cluster.wait_ready()
        cluster.leader()
    states = [state_of(node) for node in cluster.nodes]
    assert states[0] == states[1] == states[2]
    assert [name for name, _ in states[0][2]] == ["root", "u", "user 1", "user 3", "user 5"]
    assert len(states[0][3]) == 7
    for node in cluster.nodes:
        user = log_in(node.client, "user 5", "x")
        assert outcome(user.put, b"x5", b"") == OK
        assert outcome(user.put, b"x4", b"") == DENIED


def test_members_change_through_a_follower(cluster):
    """The follower asks the leader, as the client's user."""
    follower = cluster.follower()
    url = f"http://127.0.0.1:{free_port()}"
    assert outcome(as_u(follower).member_add, url) == DENIED
    added = follower.client.member_add(url, learner=True)
    assert len(added.members) == 4
    assert outcome(as_u(follower).member_remove, added.member.ID) == DENIED
    assert len(follower.client.member_remove(added.member.ID).members) == 3


@pytest.mark.deadline(90)
def test_a_snapshot_brings_users_and_rights(make_cluster):
    cluster = make_cluster(3, **CALM, bcrypt_cost=4, snapshot_catchup_entries=10, replay_entries_max=50,
                           memtable_bytes=1 << 20).start()
    u = secure(cluster)
    leader = cluster.leader()

    def log_is_cut():
        for _ in range(50):
            leader.client.put(b"fill", b"x" * 10_000)
        return leader.metric("raftkv_raft_first_index") > 20

    wait_until(log_is_cut, "a new member needs a snapshot", 40)
    expected = state_of(leader)
    new = cluster.prepare_node("n4")
    leader.client.member_add(new.peer_url, learner=True)
    new.start().wait_ready(30)
    client = new.client.with_metadata(*u)
    wait_until(lambda: outcome(client.range, b"a", b"c", serializable=True) == OK, "it knows u")
    assert outcome(client.range, b"a", b"d", serializable=True) == DENIED
    assert outcome(new.client.with_metadata().get, b"a", serializable=True) == NOBODY
    (identity,) = (m.ID for m in leader.client.members().members if new.peer_url in m.peerURLs)
    wait_until(lambda: outcome(leader.client.invoke, "Cluster/MemberPromote", ID=identity) == OK,
               "it votes", poll_s=0.1)
    wait_until(lambda: new.metric("raftkv_raft_is_learner") == 0, "it knows that it votes")
    assert state_of(new) == expected


def test_a_backup_has_users_but_no_tokens(cluster, make_cluster, tmp_path):
    path = tmp_path / "backup.db"
    cluster.leader().client.put(b"aa", b"1")
    done = subprocess.run(
        ["etcdctl", f"--endpoints={cluster.nodes[0].address}", f"--user=root:{ROOT_PASSWORD}",
         "snapshot", "save", path],
        capture_output=True, timeout=30, check=False)
    assert done.returncode == 0, done.stderr.decode()
    (node,) = make_cluster(1, bcrypt_cost=4).nodes
    restore(node, path)
    node.start().wait_ready()
    assert outcome(node.client.get, b"aa") == NOBODY
    for metadata in (cluster.u, cluster.metadata):
        assert outcome(node.client.with_metadata(*metadata).get, b"aa") == BAD_TOKEN
    u = log_in(node.client)
    assert u.get(b"aa") == b"1"
    assert outcome(u.put, b"d", b"") == DENIED
    assert Auth(log_in_root(node.client)).UserList().users == ["root", "u"]
