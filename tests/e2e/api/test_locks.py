"""etcd's Lock and Election services. With RAFTKV_E2E_ETCD most of these run against etcd."""

import itertools
import queue
import threading

import grpc
import pytest
from harness import gateway
from harness.client import RpcFailed, error_of
from harness.cluster import STEADY
from harness.lease import Leases
from harness.sanitizers import patient
from harness.services import Service
from harness.wait import wait_until

Code = grpc.StatusCode
raftkv_only = pytest.mark.raftkv_only
_unique = itertools.count(1)


@pytest.fixture
def locks(client):
    return Service(client, "v3lockpb.Lock")


@pytest.fixture
def elections(client):
    return Service(client, "v3electionpb.Election")


@pytest.fixture
def name():
    return b"name%d" % next(_unique)


def grant(client):
    return Leases(client).grant(60).ID


def queued(client, name, count):
    """Waits until so many clients are in the queue."""
    wait_until(lambda: client.prefix(name + b"/").count == count, f"{count} queue up for {name}")


def fails(text, call, *args, **kwargs):
    assert error_of(call, *args, **kwargs) == (Code.UNKNOWN, text)


def test_a_lock_is_a_key_with_the_lease(client, locks, name):
    client.put(name + b"a/1", b"")  # another name that begins like this one
    lease = grant(client)
    answer = locks.Lock(name=name, lease=lease)
    assert answer.key == name + b"/%x" % lease
    assert client.range(answer.key).kvs[0].lease == lease
    assert locks.Lock(name=name, lease=lease).key == answer.key  # again, at once
    locks.Unlock(key=answer.key)
    locks.Unlock(key=answer.key)  # missing: no error
    assert client.get(answer.key) is None


def test_a_lock_without_a_lease_gets_one_of_60_s(client, locks, name):
    key = locks.Lock(name=name).key
    lease = client.range(key).kvs[0].lease
    assert Leases(client).time_to_live(lease).grantedTTL == 60
    Leases(client).revoke(lease)


def test_errors(client, locks, elections, name):
    fails("etcdserver: requested lease not found", locks.Lock, name=name, lease=12345)
    fails("etcdserver: key is not provided", locks.Unlock)
    fails("election: no leader", elections.Leader, name=name)
    fails('"leader" field must be provided', elections.Proclaim, value=b"v")
    fails('"leader" field must be provided', elections.Resign)


def test_waiters_own_the_lock_in_turn(cluster, client, locks, name):
    first = locks.Lock(name=name, lease=grant(client)).key
    owners, threads = queue.Queue(), []

    def wait_and_own(node, lease, number):
        key = Service(node.client, "v3lockpb.Lock").Lock(name=name, lease=lease).key
        owners.put((number, key))

    for number in range(5):
        node = cluster.nodes[number % 3]
        threads.append(threading.Thread(target=wait_and_own, args=(node, grant(client), number)))
        threads[-1].start()
        queued(client, name, number + 2)
    key = first
    for number in range(5):
        assert owners.empty()
        locks.Unlock(key=key)
        owner, key = owners.get(timeout=patient(10))
        assert owner == number
    locks.Unlock(key=key)
    for thread in threads:
        thread.join()


def test_a_waiter_that_gives_up_leaves_the_queue(client, locks, name):
    owner = locks.Lock(name=name, lease=grant(client)).key
    with pytest.raises(RpcFailed) as error:
        locks.Lock(timeout_s=1, name=name, lease=grant(client))
    assert error.value.code == Code.DEADLINE_EXCEEDED
    queued(client, name, 1)
    assert client.get(owner) == b""


@raftkv_only  # etcd deletes the key that the second call waits with
def test_a_waiter_that_asks_again_is_not_harmed_by_its_first_call(cluster, client, locks, name):
    owner = locks.Lock(name=name, lease=grant(client)).key
    lease = grant(client)
    abandoned = locks.start("Lock", name=name, lease=lease)
    queued(client, name, 2)
    other = Service(cluster.leader().client, "v3lockpb.Lock")
    again = other.start("Lock", name=name, lease=lease)
    wait_until(lambda: client.range(name + b"/%x" % lease).kvs[0].version == 2, "both wait")
    abandoned.cancel()
    client.put(name + b"0", b"")  # through the same node, behind what the cancelled call does
    locks.Unlock(key=owner)
    key = again.result().key
    assert client.get(key) == b""


@raftkv_only
def test_a_waiter_that_asked_twice_and_gives_up_leaves_the_queue(client, locks, name):
    locks.Lock(name=name, lease=grant(client))
    lease = grant(client)
    first = locks.start("Lock", name=name, lease=lease)
    queued(client, name, 2)
    with pytest.raises(RpcFailed):
        locks.Lock(timeout_s=1, name=name, lease=lease)
    first.cancel()
    queued(client, name, 1)


@raftkv_only
def test_a_waiter_that_gets_no_watch_is_told_so(make_cluster, name):
    client = make_cluster(1, max_watches=1).start().nodes[0].client
    locks = Service(client, "v3lockpb.Lock")
    locks.Lock(name=name, lease=grant(client))
    with pytest.raises(RpcFailed) as error:
        locks.Lock(name=name, lease=grant(client))
    assert error.value.code == Code.UNAVAILABLE and "--max-watches" in error.value.text


@raftkv_only  # etcd answers only when the owner has gone
def test_a_waiter_whose_lease_ends_does_not_get_the_lock(client, locks, name):
    locks.Lock(name=name, lease=grant(client))
    lease = grant(client)
    waiting = locks.start("Lock", name=name, lease=lease)
    queued(client, name, 2)
    Leases(client).revoke(lease)
    with pytest.raises(grpc.RpcError):
        waiting.result()
    assert (waiting.code(), waiting.details()) == (Code.UNKNOWN, "mutex: session is expired")


@raftkv_only
@pytest.mark.journey
@pytest.mark.parametrize("limit", [256 << 20, 4 << 30])
def test_the_leader_is_named_under_a_memory_limit(make_cluster, name, limit):
    [node] = make_cluster(1, memory_limit_bytes=limit).start().nodes
    elections = Service(node.client, "v3electionpb.Election")
    leader = elections.Campaign(name=name, lease=grant(node.client), value=b"small").leader
    for value in (b"small", bytes(1_000_000)):
        elections.Proclaim(leader=leader, value=value)
        named = elections.Leader(name=name).kv
        assert (named.key, named.value) == (leader.key, value)
        as_json = gateway.get(node, "/v3/election/leader", {"name": gateway.b64(name)})
        assert as_json["kv"]["value"] == gateway.b64(value)
    elections.Resign(leader=leader)
    fails("election: no leader", elections.Leader, name=name)


@raftkv_only  # etcd says that it was elected
def test_a_campaigner_whose_lease_ends_is_not_elected(client, elections, name):
    first = elections.Campaign(name=name, lease=grant(client), value=b"a").leader
    lease = grant(client)
    waiting = elections.start("Campaign", name=name, lease=lease, value=b"b")
    queued(client, name, 2)
    Leases(client).revoke(lease)
    with pytest.raises(grpc.RpcError):
        waiting.result()
    assert (waiting.code(), waiting.details()) == (Code.UNKNOWN, "election: not leader")
    assert elections.Leader(name=name).kv.key == first.key


def test_an_election(client, elections, name):
    lease = grant(client)
    elected = elections.Campaign(name=name, lease=lease, value=b"a")
    leader = elected.leader
    assert (leader.name, leader.key, leader.lease) == (name, name + b"/%x" % lease, lease)
    assert leader.rev == elected.header.revision == client.range(leader.key).kvs[0].mod_revision
    assert elections.Leader(name=name).kv.value == b"a"
    elections.Proclaim(leader=leader, value=b"b")
    assert elections.Leader(name=name).kv.value == b"b"
    wrong = type(leader)()
    wrong.CopyFrom(leader)
    wrong.rev += 1
    fails("election: not leader", elections.Proclaim, leader=wrong, value=b"c")
    elections.Resign(leader=wrong)  # does nothing, and is no error
    assert elections.Leader(name=name).kv.value == b"b"
    elections.Resign(leader=leader)
    fails("election: no leader", elections.Leader, name=name)


@pytest.mark.raftkv_only
@pytest.mark.parametrize("padding", [0, 300_000])
def test_an_observer_gets_every_value_in_order_even_if_it_lags(client, elections, name, padding):
    lease = grant(client)
    leader = elections.Campaign(name=name, lease=lease, value=b"first").leader
    answers = elections.stream("Observe", name=name)
    assert next(answers).kv.value == b"first"
    values = [b"%d" % n for n in range(60)]
    for n, value in enumerate(values):
        if n % 7 == 6:
            elections.Resign(leader=leader)
            leader = elections.Campaign(name=name, lease=lease, value=value).leader
        else:
            elections.Proclaim(leader=leader, value=value + bytes(padding))
    elections.Resign(leader=leader)
    for value in values:
        assert next(answers).kv.value.rstrip(b"\0") == value
    answers.cancel()


def test_observing_an_election(cluster, client, elections, name):
    seen = queue.Queue()
    answers = elections.stream("Observe", name=name)

    def observe():
        try:
            for answer in answers:
                seen.put(answer.kv.value)
        except grpc.RpcError:
            pass

    thread = threading.Thread(target=observe)
    thread.start()
    a = elections.Campaign(name=name, lease=grant(client), value=b"a").leader
    assert seen.get(timeout=patient(10)) == b"a"
    for value in (b"a1", b"a2", b"a3"):
        elections.Proclaim(leader=a, value=value)
        assert seen.get(timeout=patient(10)) == value
    b = elections.start("Campaign", name=name, lease=grant(client), value=b"b")
    queued(client, name, 2)
    assert seen.empty()
    elections.Resign(leader=a)
    assert seen.get(timeout=patient(10)) == b"b"
    elections.Resign(leader=b.result().leader)
    answers.cancel()
    thread.join()
    assert seen.empty()


@raftkv_only
def test_a_waiter_keeps_its_place_when_its_node_stops(make_cluster, name):
    cluster = make_cluster(3, **STEADY).start()
    leader = cluster.leader()
    node, other = cluster.others(leader)
    client = leader.client
    owner = Service(client, "v3lockpb.Lock").Lock(name=name, lease=grant(client)).key
    lease = grant(client)
    waiting = Service(node.client, "v3lockpb.Lock").start("Lock", name=name, lease=lease)
    queued(client, name, 2)
    created = client.range(name + b"/%x" % lease).kvs[0].create_revision
    node.stop()
    with pytest.raises(grpc.RpcError):
        waiting.result()
    assert waiting.code() == Code.UNAVAILABLE
    again = Service(other.client, "v3lockpb.Lock").start("Lock", name=name, lease=lease)
    Service(client, "v3lockpb.Lock").Unlock(key=owner)
    assert client.range(again.result().key).kvs[0].create_revision == created
