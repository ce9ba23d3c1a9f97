"""Leases, through real nodes: keys that end with their lease, renewals through any member, expiry.

The cluster's election timeout is 500 ms, so that the shortest TTL is 1 s. With RAFTKV_E2E_ETCD these
run against etcd, which is how they know what to expect.
"""

import threading
import time

import grpc
import pytest
from harness import production
from harness.client import RpcFailed, error_of, op_put
from harness.cluster import STEADY, Cluster
from harness.lease import Leases, Renewals
from harness.tiers import assert_below
from harness.wait import wait_until

Code = grpc.StatusCode
raftkv_only = pytest.mark.raftkv_only
NOT_FOUND = (Code.NOT_FOUND, "etcdserver: requested lease not found")


def fails(expected, call, *args, **kwargs):
    assert error_of(call, *args, **kwargs) == expected


@pytest.fixture(scope="module")
def cluster():
    with Cluster(3, heartbeat_ms=50, election_ms=500) as cluster:
        yield cluster.start()


@pytest.fixture
def leases(client):
    return Leases(client)


def assert_gone_between(earliest_s, latest_s, client, key, since):
    wait_until(lambda: client.get(key) is None, f"{key} is gone", poll_s=0.01)
    lived_s = time.monotonic() - since
    assert lived_s >= earliest_s
    assert_below(lived_s, latest_s, "seconds until the lease ended", loose=latest_s + 10)


# Granting and revoking.


def test_granted_ids_and_ttls(leases):
    assert [leases.grant(ttl).TTL for ttl in (0, -9, 1, 60, 9_000_000_000)] == [
        1, 1, 1, 60, 9_000_000_000]
    fails((Code.OUT_OF_RANGE, "etcdserver: too large lease TTL"), leases.grant, 9_000_000_001)
    ids = [leases.grant(60).ID for _ in range(20)]
    assert 0 < ids[0] and ids == sorted(set(ids))
    assert leases.grant(60, 77).ID == 77
    fails((Code.FAILED_PRECONDITION, "etcdserver: lease already exists"), leases.grant, 60, 77)
    leases.revoke(77)
    fails(NOT_FOUND, leases.revoke, 77)


@pytest.mark.journey
def test_a_revoke_deletes_the_keys_in_one_revision(leases, prefix):
    revision = leases.client.put(prefix + b"other", b"").header.revision
    leases.revoke(leases.grant(60).ID)  # without keys
    lease = leases.grant(60).ID
    leases.client.put(prefix + b"b", b"1", lease=lease)
    leases.client.put(prefix + b"a", b"1", lease=lease)
    assert leases.revoke(lease).header.revision == revision + 3
    assert [kv.key for kv in leases.client.prefix(prefix).kvs] == [prefix + b"other"]


def test_keys_follow_their_last_lease(leases, prefix):
    client = leases.client
    first, second = leases.grant(60).ID, leases.grant(60).ID
    for key in (b"moved", b"freed", b"kept"):
        client.put(prefix + key, b"1", lease=first)
    client.put(prefix + b"moved", b"2", lease=second)
    client.put(prefix + b"freed", b"2")
    client.put(prefix + b"kept", b"2", ignore_lease=True)
    assert leases.time_to_live(first, keys=True).keys == [prefix + b"kept"]
    leases.revoke(first)
    assert [kv.key for kv in client.prefix(prefix).kvs] == [prefix + b"freed", prefix + b"moved"]
    leases.revoke(second)
    assert [kv.key for kv in client.prefix(prefix).kvs] == [prefix + b"freed"]


def test_a_put_with_a_missing_lease_does_nothing(leases, prefix):
    client = leases.client
    fails(NOT_FOUND, client.put, prefix + b"k", b"", lease=12345)
    fails(NOT_FOUND, client.txn, success=[op_put(prefix + b"a", b""),
                                          op_put(prefix + b"b", b"", lease=12345)])
    fails((Code.INVALID_ARGUMENT, "etcdserver: lease is provided"),
          client.put, prefix + b"k", b"", lease=12345, ignore_lease=True)
    assert not client.prefix(prefix).kvs


def test_the_list_is_complete_at_any_member(cluster):
    granted = [Leases(node.client).grant(60).ID for node in cluster.nodes]
    for node in cluster.nodes:
        assert set(granted) <= set(Leases(node.client).ids())
    Leases(cluster.nodes[0].client).revoke(granted[0])
    assert granted[0] not in Leases(cluster.nodes[1].client).ids()


# Renewing and asking.


def test_renewals_are_answered_in_order(cluster):
    for node in cluster.nodes:
        leases = Leases(node.client)
        live = leases.grant(60).ID
        with Renewals(leases) as renewals:
            for lease in (404, 0, live, 404, live):
                renewals.send(lease)
            answers = [next(renewals.answers) for _ in range(5)]
        assert [(a.ID, a.TTL) for a in answers] == [
            (404, 0), (0, 0), (live, 60), (404, 0), (live, 60)]
        assert answers[0].header.revision > 0


def test_a_lease_is_known_everywhere_at_once(cluster):
    services = [Leases(node.client) for node in cluster.nodes]
    streams = [Renewals(leases) for leases in services]
    for i in range(1000):
        lease = services[i % 3].grant(60).ID
        assert streams[(i + 1 + i // 3 % 2) % 3].renew(lease).TTL == 60
    for stream in streams:
        stream.__exit__()


def test_time_to_live(cluster, prefix):
    for node in cluster.nodes:
        leases = Leases(node.client)
        asked = time.monotonic()
        lease = leases.grant(100).ID
        leases.client.put(prefix + b"k", b"", lease=lease)
        answer = leases.time_to_live(lease)
        assert (answer.ID, answer.grantedTTL, answer.keys) == (lease, 100, [])
        assert 98 - (time.monotonic() - asked) <= answer.TTL <= 100
        assert leases.time_to_live(lease, keys=True).keys == [prefix + b"k"]
        leases.revoke(lease)
        answer = leases.time_to_live(lease, keys=True)
        assert (answer.ID, answer.TTL, answer.grantedTTL) == (lease, -1, 0)


def test_python_etcd3(node, prefix):
    client = production.python_etcd3(node.client_port)
    lease = client.lease(5)
    client.put(prefix + b"k", "v", lease=lease)
    assert lease.keys == [prefix + b"k"]
    assert lease.refresh()[0].TTL == 5
    with client.lock(prefix.decode() + "lock", ttl=5) as lock:
        assert lock.is_acquired()
    lease.revoke()
    assert client.get(prefix + b"k") == (None, None)
    client.close()


# Expiry.


@pytest.mark.perf
@pytest.mark.journey
def test_a_lease_ends_with_its_keys(make_cluster, prefix):
    leases = Leases(make_cluster(3, **STEADY).start().follower().client)  # No other lease may end meanwhile.
    granted = time.monotonic()
    lease = leases.grant(2).ID
    for key in (b"a", b"b"):
        revision = leases.client.put(prefix + key, b"", lease=lease).header.revision
    assert_gone_between(2, 3.5, leases.client, prefix + b"a", granted)
    response = leases.client.prefix(prefix)
    assert (len(response.kvs), response.header.revision) == (0, revision + 1)
    assert leases.keep_alive(lease) == 0


def test_renewed_leases_stay(cluster, prefix):
    """Many clients renew a lease of a second through all members, some late: what was granted once
    more lives that long."""
    failures = []

    def renew(number):
        leases = Leases(cluster.nodes[number % 3].client)
        asked = time.monotonic()
        lease = leases.grant(1).ID
        key = prefix + b"%d" % number
        try:
            leases.client.put(key, b"", lease=lease)
        except RpcFailed as error:
            if (error.code, error.text) == NOT_FOUND and time.monotonic() >= asked + 1:
                return  # too late, as a renewal may be
            raise
        with Renewals(leases) as renewals:
            for i in range(3):
                time.sleep(0.8 + 0.15 * (number % 5))  # from in time to too late
                asked = time.monotonic()
                if renewals.renew(lease).TTL == 0:
                    return
                time.sleep(0.8)
                gone = leases.client.get(key) is None
                if gone and time.monotonic() < asked + 1:
                    failures.append((number, i))

    threads = [threading.Thread(target=renew, args=(i,)) for i in range(15)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not failures


# Leaders that fail.


@pytest.mark.perf
def test_a_new_leader_gives_the_full_ttl(make_cluster, prefix):
    cluster = make_cluster(3).start()
    leader = cluster.leader()
    leases = Leases(cluster.others(leader)[0].client)
    lease = leases.grant(5).ID
    leases.client.put(prefix, b"", lease=lease)
    wait_until(lambda: leases.time_to_live(lease).TTL < 2, "3 s are over")
    leader.kill()
    killed = time.monotonic()
    assert_gone_between(5, 9, leases.client, prefix, killed)


@raftkv_only
def test_a_leader_that_was_stopped_ends_nothing(make_cluster, prefix):
    cluster = make_cluster(3).start()
    leader = cluster.leader()
    leases = Leases(cluster.others(leader)[0].client)
    ids = []
    with Renewals(leases) as renewals:
        for _ in range(5):
            ids.append(leases.grant(2).ID)
            leases.client.put(prefix + b"%d" % ids[-1], b"", lease=ids[-1])
            for lease in ids:  # on a busy disk, the ten writes may take longer than the TTL
                assert renewals.renew(lease).TTL == 2
        leader.pause()
        end = time.monotonic() + 5
        while time.monotonic() < end:
            assert [renewals.renew(lease).TTL for lease in ids] == [2] * 5
            time.sleep(0.3)
        leader.resume()
        for _ in range(5):
            assert [renewals.renew(lease).TTL for lease in ids] == [2] * 5
            time.sleep(0.3)
    assert len(leases.client.prefix(prefix).kvs) == 5


@raftkv_only
@pytest.mark.perf
def test_time_stands_still_while_a_single_node_does(make_cluster, prefix):
    cluster = make_cluster(1).start()
    node = cluster.nodes[0]
    leases = Leases(node.client)
    lease = leases.grant(3).ID
    leases.client.put(prefix, b"", lease=lease)
    node.pause()
    time.sleep(5)
    node.resume()
    resumed = time.monotonic()
    assert leases.keep_alive(lease) == 3
    assert_gone_between(3, 5, leases.client, prefix, resumed)


def test_leases_outlive_a_restart_of_all(make_cluster, prefix):
    cluster = make_cluster(3).start()
    leases = Leases(cluster.leader().client)
    ids = [leases.grant(60, lease).ID for lease in (-3, -2**63, 5)]
    for lease in ids:
        leases.client.put(prefix + b"%d" % lease, b"", lease=lease)
    leases.revoke(5)
    cluster.kill()
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        node.wait_ready()
    leases = Leases(cluster.leader().client)
    assert [leases.keep_alive(lease) for lease in ids] == [60, 60, 0]
    for lease in ids[:2]:
        assert leases.time_to_live(lease, keys=True).keys == [prefix + b"%d" % lease]
        leases.revoke(lease)
    assert not leases.client.prefix(prefix).kvs
    revision = leases.client.range(prefix).header.revision
    hashes = set()
    for node in cluster.nodes:
        node.client.range(prefix)  # it has applied all
        hashes.add(node.client.hash_kv(revision))
    assert len(hashes) == 1


@pytest.mark.perf
def test_streams_end_without_a_leader_and_at_a_stop(make_cluster):
    cluster = make_cluster(3).start()
    leader = cluster.leader()
    others = cluster.others(leader)
    lease = Leases(others[0].client).grant(60).ID
    with (Renewals(Leases(others[0].client), metadata=(("hasleader", "true"),)) as strict,
          Renewals(Leases(others[0].client)) as patient):
        assert strict.renew(lease).TTL == patient.renew(lease).TTL == 60
        killed = time.monotonic()
        leader.kill()
        others[1].kill()
        with pytest.raises(grpc.RpcError) as error:
            next(strict.answers)
        assert (error.value.code(), error.value.details()) == (Code.UNAVAILABLE,
                                                               "etcdserver: no leader")
        timeouts = (time.monotonic() - killed) / (cluster.election_ms / 1000)
        assert timeouts > 2
        assert_below(timeouts, 15, "election timeouts until the stream ended", loose=45)
        others[1].start().wait_ready()
        assert patient.renew(lease).TTL == 60
        others[0].stop()
        with pytest.raises(grpc.RpcError) as error:
            next(patient.answers)
        assert (error.value.code(), error.value.details()) == (Code.UNAVAILABLE,
                                                               "etcdserver: server stopped")
