"""A member whose disk hangs or crawls, or whose messages are lost, says so and gets out of the way."""

import concurrent.futures
import json
import os
import time

import grpc
import pytest
from harness.client import attempt, error_of
from harness.cluster import STEADY
from harness.lease import Leases, Renewals
from harness.services import Service
from harness.slow_disk import SlowDisk
from harness.tiers import assert_below, generous
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until
from harness.watch import WatchStream, end_of

pytestmark = pytest.mark.raftkv_only

UNAVAILABLE = grpc.StatusCode.UNAVAILABLE
REQUIRE_LEADER = [("hasleader", "true")]
# Without the health checks, a call would wait for the request timeout of 7 s.
BEFORE_TIMEOUT_S = 6.5


@pytest.fixture
def start(make_cluster):
    """Starts a cluster with the default timeouts. Each node has a `disk`."""
    disks = []

    def start_cluster(size=3, **options):
        cluster = make_cluster(size, **STEADY, **options)
        for node in cluster.nodes:
            node.disk = SlowDisk(node)
            disks.append(node.disk)
        # A new member is ready before its name is in the log, and until then doctor shows its id.
        for node in cluster.start().nodes:
            wait_until(lambda node=node: all(each.name for each in node.client.members().members),
                       f"{node} knows the names of all members")
        return cluster

    yield start_cluster
    for disk in disks:
        disk.heal()


def is_in(node, state):
    return node.metric(f'raftkv_health_state{{state="{state}"}}') == 1


def is_serving(node):
    return node.client.raw("/grpc.health.v1.Health/Check", b"") == b"\x08\x01"


def write_until(node, condition, what):
    """A disk is slow only while it is used."""
    def write_and_look():
        attempt(node.client.put, b"load", b"v", timeout_s=0.3)
        return condition()

    wait_until(write_and_look, what, 30, poll_s=0.1)


def wait_for_finding(asked, fact):
    def findings():
        return json.loads(run_raftkvctl([asked], "doctor", "-w", "json").stdout or "[]")

    return wait_until(lambda: [each for each in findings() if each["fact"] == fact],
                      lambda: f"doctor says '{fact}', not only {findings()}")[0]


def assert_everybody_is_told(node, state, cause, reason):
    node.wait_for_log(f"health state={state} cause={cause}: {reason}")
    assert is_in(node, state) and node.metric(f'raftkv_health_cause{{cause="{cause}"}}') == 1
    assert not is_serving(node)
    for path in ("/readyz", "/health"):
        code, body = node.http_get(path)
        assert code == 503 and reason in body.decode()
    assert node.http_get("/health?serializable=true")[0] == 200
    for asked in (node, node.cluster.others(node)[0]):
        assert wait_for_finding(asked, f"{node.name} is {state}: {reason}")["level"] == "problem"


def assert_sends_clients_away(node):
    # etcd's client sends a write to the next member only after this text.
    assert error_of(node.client.put, b"refused", b"v") == (UNAVAILABLE, "there is no connection available")
    with node.connect(options=[("grpc.primary_user_agent", "grpc-c++/1.51.1")]) as cpp:
        assert error_of(cpp.put, b"refused", b"v") == (UNAVAILABLE, "there is no connection available")
    # Exit code 1 says that nothing was written.
    assert "raftkvctl doctor" in raftkvctl([node], "put", "refused", "v", "--command-timeout=500ms", code=1)
    code, text = error_of(node.client.get, b"k")
    assert code == UNAVAILABLE and "this member is stuck" in text
    with WatchStream(node.client) as stream:
        assert end_of(stream) == (code, text)
    assert text in node.client.invoke("Maintenance/Status").errors
    raftkvctl([node, *node.cluster.others(node)], "put", "moved", "on")


def assert_recovers(node):
    wait_until(lambda: is_in(node, "ok") and is_serving(node), f"{node} has recovered")
    assert node.wait_ready().client.get(b"refused") is None
    node.client.put(b"k", b"well again")


@pytest.mark.perf
@pytest.mark.best_of_five
@pytest.mark.parametrize("has_logins", [True, pytest.param(False, marks=pytest.mark.insecure("renews without logins"))])
def test_a_leader_whose_reads_hang_hands_over(start, has_logins):
    cluster = start()
    old = cluster.leader()
    old.client.put(b"large", os.urandom(100_000))
    lease = Leases(old.client).grant(600).ID
    old.client.invoke("Maintenance/Defragment", timeout_s=60)
    old.disk.hang("reads")
    began = time.monotonic()
    # This write is applied, so its error must not invite a retry.
    assert error_of(old.client.delete, b"large", prev_kv=True, timeout_s=generous(10)) == (
        UNAVAILABLE, "etcdserver: request timed out")
    new = cluster.leader_other_than(old)
    for node in cluster.nodes:
        if has_logins and node is old:  # A user's rights to the lease's keys are checked on the disk.
            assert "its disk does not finish reads" in error_of(Leases(node.client).keep_alive, lease)[1]
        else:
            assert Leases(node.client).keep_alive(lease) == 600
    assert_below(time.monotonic() - began, 3, "seconds until renewals work again", loose=BEFORE_TIMEOUT_S)
    assert new.client.get(b"large") is None
    assert_everybody_is_told(old, "stuck", "reads_hang", "its disk does not finish reads")
    assert_sends_clients_away(old)
    assert error_of(old.client.get, b"large", serializable=True)[0] == UNAVAILABLE
    old.disk.heal()
    assert_recovers(old)


@pytest.mark.perf
def test_a_leader_whose_syncs_crawl_hands_over_and_still_serves(start):
    cluster = start()
    old = cluster.leader()
    other = cluster.others(old)[0]
    old_id = old.status().header.member_id
    old.disk.slow(0.7, "syncs")
    began = time.monotonic()
    write_until(other, lambda: other.status().leader not in (0, old_id), "another member leads")
    assert_below(time.monotonic() - began, 10, "seconds until the hand-over", loose=60)
    write_until(other, lambda: b"is slow: its disk is slow to write" in old.http_get("/readyz")[1], "it is not ready")
    wait_until(lambda: attempt(old.client.put, b"k", b"v") and is_in(old, "slow"), "it serves while it is slow")
    old.disk.heal()
    assert_recovers(old)


@pytest.mark.perf
@pytest.mark.parametrize("calls", ["syncs", "writes"])
@pytest.mark.best_of_five
def test_a_follower_whose_log_hangs_sends_its_clients_away(start, calls):
    cluster = start()
    node = cluster.follower()
    node.client.put(b"k", b"old")
    lease = Leases(node.client).grant(600).ID
    with WatchStream(node.client, REQUIRE_LEADER) as strict, WatchStream(node.client) as plain, \
            Renewals(Leases(node.client)) as renewals:
        strict.create(b"k")
        plain.create(b"k")
        node.disk.hang(calls)
        began = time.monotonic()
        code, text = error_of(node.client.put, b"k", b"new", timeout_s=generous(10))
        assert code == UNAVAILABLE and text.startswith("etcdserver: request timed out")
        assert end_of(strict) == (UNAVAILABLE, "etcdserver: no leader")
        assert_below(time.monotonic() - began, 3, "seconds until its clients know", loose=BEFORE_TIMEOUT_S)
        assert_everybody_is_told(node, "stuck", "log_hangs", "its disk does not finish writing and syncing the log")
        assert_sends_clients_away(node)
        assert renewals.renew(lease).TTL == 600
        assert node.client.get(b"k", serializable=True) == b"old"
        assert node.http_get("/livez")[0] == 200
        node.disk.heal()
        assert plain.events(1)[0].kv.value == b"new"
    assert_recovers(node)


@pytest.mark.perf
@pytest.mark.best_of_five
def test_a_follower_that_nobody_hears_sends_its_clients_away(start):
    cluster = start(proxied=True)
    node = cluster.follower()
    lease = Leases(node.client).grant(600).ID
    with WatchStream(node.client, REQUIRE_LEADER) as watch, Renewals(Leases(node.client)) as renewals:
        watch.create(b"k")
        cluster.network.block_outgoing(node.name)
        began = time.monotonic()
        assert end_of(watch) == (UNAVAILABLE, "etcdserver: no leader")
        assert "ask another member" in error_of(renewals.renew, lease)[1]
        assert_below(time.monotonic() - began, 3, "seconds until its clients know", loose=BEFORE_TIMEOUT_S)
    assert_everybody_is_told(node, "stuck", "unheard_by_leader", "its messages do not reach the leader")
    assert_sends_clients_away(node)
    cluster.network.heal()
    assert_recovers(node)


def test_a_lock_that_waits_on_a_stuck_member_is_sent_away(start):
    cluster = start()
    leader, node = cluster.leader(), cluster.follower()
    lock = ("/v3lockpb.Lock/Lock", b"\x0a\x01l", generous(10))  # LockRequest{name: "l"}
    leader.client.raw(*lock)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(error_of, node.client.raw, *lock)
        wait_until(lambda: node.metric("raftkv_watches") > 0, "the second client waits")
        node.disk.hang("syncs")
        leader.client.put(b"k", b"v")
        assert "this member is stuck" in waiter.result()[1]
    wait_until(lambda: leader.client.prefix(b"l/").count == 1, "the key of the failed call is gone")


def test_a_failed_lock_call_leaves_the_key_that_its_client_may_have_adopted(start):
    cluster = start()
    leader, node = cluster.leader(), cluster.follower()
    locks = Service(leader.client, "v3lockpb.Lock")
    held = locks.Lock(name=b"l").key
    lease = Leases(node.client).grant(600).ID
    waiter = Service(node.client, "v3lockpb.Lock").start("Lock", name=b"l", lease=lease)
    wait_until(lambda: node.metric("raftkv_watches") > 0, "the second client waits")
    node.disk.hang("syncs")
    leader.client.put(b"k", b"v")
    assert "this member is stuck" in waiter.exception().details()
    locks.Unlock(key=held)
    # Go's concurrency.Mutex takes the lock like this: it only reads that its key is the oldest.
    (adopted,) = leader.client.prefix(b"l/").kvs
    node.disk.heal()
    assert_recovers(node)
    time.sleep(4)  # several rounds of the member's retries
    assert list(leader.client.prefix(b"l/").kvs) == [adopted]


@pytest.mark.parametrize("pause_begins", ["while it waits", "before it asks"])
def test_a_lock_outlasts_a_pause_of_its_members_disk(start, pause_begins):
    cluster = start()
    leader, node = cluster.leader(), cluster.follower()
    locks = Service(leader.client, "v3lockpb.Lock")
    held = locks.Lock(name=b"l").key
    lease = Leases(node.client).grant(600).ID
    if pause_begins == "before it asks":
        node.disk.hang("syncs")
    waiter = Service(node.client, "v3lockpb.Lock").start("Lock", name=b"l", lease=lease)
    if pause_begins == "while it waits":
        wait_until(lambda: node.metric("raftkv_watches") > 0, "the second client waits")
        node.disk.hang("syncs")
    pause_ends = time.monotonic() + 3
    locks.Unlock(key=held)
    node.wait_for_log("health state=stuck")
    time.sleep(max(pause_ends - time.monotonic(), 0))
    node.disk.heal()
    assert [waiter.result().key] == [kv.key for kv in leader.client.prefix(b"l/").kvs]


def test_a_member_that_is_cut_off_sends_every_client_away(start):
    cluster = start()
    node = cluster.follower()
    lease = Leases(node.client).grant(600).ID
    for other in cluster.others(node):
        other.kill()
    node.wait_for_log("health state=cut_off")
    for user_agent in ("grpc-go/1.60.0", "python"):
        with node.connect(options=[("grpc.primary_user_agent", user_agent)]) as client:
            assert "does not hear a majority" in error_of(Leases(client).keep_alive, lease)[1]
            assert error_of(client.put, b"k", b"v") == (UNAVAILABLE, "there is no connection available")
    status, body = node.http_get("/v1/kv/k")
    assert status == 503 and b"does not hear a majority" in body
    assert b"RAFT NO LEADER" in node.http_get("/health")[1]
    node.client.raw("/raftkvpb.Monitor/Growth", b"")
    assert "no leader" in raftkvctl([node], "put", "k", "v", "--command-timeout=2s", code=1)

    # It serves from the moment at which it has a leader, which is before its next verdict.
    for other in cluster.others(node):
        other.start()
    wait_until(lambda: node.status().leader, "it has a leader", poll_s=0)
    node.client.put(b"k", b"v")


@pytest.mark.parametrize("processors", [2, 8])
def test_a_leader_whose_event_loop_waits_for_the_disk_is_replaced_and_says_so(start, processors):
    cluster = start(processors=processors)
    behind = cluster.follower()
    behind.stop()
    others = cluster.others(behind)
    for _ in range(20):
        others[0].client.put(b"k", os.urandom(50_000))
    for node in others:  # Afterwards, the entries that `behind` needs are only on disk.
        node.stop()
        node.start()
    old = cluster.leader(others).wait_ready()
    old.disk.hang("reads")
    behind.start()
    old.wait_for_log("health state=stuck cause=loop_hangs")
    assert b"its event loop stands still" in old.http_get("/readyz")[1] and is_in(old, "stuck")
    if processors > 2:  # The clients' own loops still answer pings, so they must send the clients away.
        wait_until(lambda: not is_serving(old), "gRPC's health says so too")
        code, text = error_of(old.client.get, b"k")
        assert code == UNAVAILABLE and "event loop stands still" in text
    cluster.leader_other_than(old).client.put(b"k", b"v")
    old.disk.heal()
    assert_recovers(old)


def test_nobody_leaves_if_all_disks_crawl(start):
    cluster = start()
    leader = cluster.leader()
    for node in cluster.nodes:
        node.disk.slow(0.7, "syncs")
    write_until(leader, lambda: all(is_in(node, "degraded") for node in cluster.nodes), "all know that they are slow")
    for node in cluster.nodes:
        node.client.put(b"k", b"v", timeout_s=generous(10))
        assert is_serving(node) and node.metric("raftkv_health_hand_overs_total") == 0
        assert "state=slow" not in node.log_text() and "state=stuck" not in node.log_text()


def test_a_single_node_reports_a_hang_and_keeps_its_clients(start):
    (node,) = start(1).nodes
    node.disk.hang("syncs")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(attempt, node.client.put, b"k", b"v")
        wait_for_finding(node, "n1 is degraded: its disk does not finish writing and syncing the log")
        assert is_serving(node) and node.client.get(b"k") is None
        node.disk.heal()
    assert_recovers(node)
