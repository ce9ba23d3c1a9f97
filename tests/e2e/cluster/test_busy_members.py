"""The log, renewals, logins, probes and doctor go on while applying is far behind."""

import contextlib
import json
import os
import time

import grpc
import pytest
from etcd3 import etcdrpc
from harness import auth
from harness.background import Background
from harness.client import attempt, op_put
from harness.cluster import STEADY
from harness.lease import Leases
from harness.slow_disk import SlowDisk
from harness.tiers import assert_below, generous
from harness.tools import member_id, run_raftkvctl
from harness.wait import wait_until
from harness.watch import WatchStream, end_of, shape

pytestmark = pytest.mark.raftkv_only

REQUIRE_LEADER = [("hasleader", "true")]


class Bystanders(Background):
    """Renew a lease, each time on a new stream, and ask the probes, at every member."""

    def __init__(self, cluster):
        super().__init__(*((self._repeat, ask, node) for node in cluster.nodes for ask in (self._renew, self._probe)))
        self._cluster = cluster
        self._lease = Leases(cluster.leader().client).grant(60).ID
        self._term = cluster.leader().status().raftTerm
        self._renewals_s, self._errors = [], []

    def _renew(self, node):
        began = time.monotonic()
        assert Leases(node.client).keep_alive(self._lease) == 60
        self._renewals_s.append(time.monotonic() - began)

    def _probe(self, node):
        assert not node.client.invoke("Maintenance/Status").errors
        for path in ("/livez", "/readyz", "/health"):
            code, body = node.http_get(path)
            assert code == 200, (path, body)

    def _repeat(self, ask, node):
        while not self._stop.wait(0.1):
            try:
                ask(node)
            except Exception as error:
                self._errors.append((node, error))

    def assert_undisturbed(self):
        print(f"the slowest of {len(self._renewals_s)} renewals took {max(self._renewals_s):.3f} s")
        assert not self._errors
        for node in self._cluster.nodes:
            assert node.status().raftTerm == self._term and "health state=" not in node.log_text()
        assert_below(max(self._renewals_s), 0.5, "seconds for the slowest renewal", loose=5)


def share_one_processor(cluster):
    processor = {max(os.sched_getaffinity(0))}
    for node in cluster.nodes:
        for thread in os.listdir(f"/proc/{node.process.pid}/task"):
            try:
                os.sched_setaffinity(int(thread), processor)
            except ProcessLookupError:
                continue  # the thread of a pool has ended


def fill(cluster, keys, lease=0):
    client = cluster.leader().client
    for first in range(0, keys, 125):
        client.txn(success=[op_put(b"k/%07d" % i, b"v", lease=lease) for i in range(first, first + 125)])


def wait_until_settled(cluster, started):
    cluster.wait_converged()
    wait_until(lambda: time.monotonic() > started + 5, "no member counts as catching up after its start")


@pytest.mark.perf
@pytest.mark.best_of_five
@pytest.mark.parametrize("how, keys", [
    ("delete", 100_000),
    pytest.param("delete", 1_000_000, marks=pytest.mark.quiet),
    pytest.param("revoke", 250_000, marks=pytest.mark.quiet)])
def test_a_large_delete_on_a_third_of_a_processor_disturbs_nobody(make_cluster, how, keys):
    cluster = make_cluster(3, **STEADY, memtable_bytes=10 << 20).start()
    started, client = time.monotonic(), cluster.leader().client
    lease = Leases(client).grant(3600).ID
    fill(cluster, keys, lease if how == "revoke" else 0)
    wait_until_settled(cluster, started)
    revision = client.status().header.revision
    share_one_processor(cluster)
    with Bystanders(cluster) as bystanders, contextlib.ExitStack() as stack:
        watches = [stack.enter_context(WatchStream(node.client, REQUIRE_LEADER)) for node in cluster.nodes]
        for watch in watches:
            watch.create(b"k/0000000")
        if how == "revoke":
            attempt(Leases(client).revoke, lease)
        else:
            attempt(client.delete, b"k/", b"k0")
        wait_until(lambda: all(node.status().header.revision > revision for node in cluster.nodes), "it is applied", 90)
        for watch in watches:
            assert shape(watch.events(1, generous(90))[0]) == ("delete", b"k/0000000", revision + 1)
    bystanders.assert_undisturbed()


@pytest.mark.perf
@pytest.mark.best_of_five
@pytest.mark.parametrize("writes, limit", [(600, 500), pytest.param(3000, 2500, marks=pytest.mark.quiet)])
def test_a_burst_of_writes_disturbs_nobody(make_cluster, writes, limit):
    """The writes also use up the limit on requests in progress."""
    cluster = make_cluster(3, **STEADY, max_inflight_requests=limit).start()
    wait_until_settled(cluster, time.monotonic())
    request = etcdrpc.TxnRequest(success=[op_put(b"%d" % i, b"v") for i in range(100)])
    share_one_processor(cluster)
    with Bystanders(cluster) as bystanders, cluster.leader().connect() as client:
        txn = etcdrpc.KVStub(client.channel).Txn
        calls = [txn.future(request) for _ in range(writes)]
        assert grpc.StatusCode.OK in {call.code() for call in calls}
    bystanders.assert_undisturbed()


def test_the_log_and_renewals_go_on_while_no_member_can_apply(make_cluster):
    """Flushes hang, so the memtables fill up. That is a real hang, and the members say so."""
    cluster = make_cluster(3, **STEADY, memtable_bytes=1 << 20)
    disks = [SlowDisk(node) for node in cluster.nodes]
    cluster.before_close.extend(disk.heal for disk in disks)
    old = cluster.start().leader()
    new = cluster.follower()
    new_id = member_id([old], new)
    auth.secure(cluster)
    kept, revoked = (Leases(old.client).grant(600).ID for _ in range(2))
    old.client.put(b"a", b"v", lease=kept)
    for disk in disks:
        disk.hang("syncs", suffix=".sst")

    def fill_memtables():
        attempt(old.client.txn, success=[op_put(b"%d" % i, bytes(2000)) for i in range(120)], timeout_s=0.3)
        return all("_hangs" in node.log_text() for node in cluster.nodes)

    def commit(node, method, **fields):
        before = node.status().raftIndex
        assert not attempt(node.client.invoke, method, timeout_s=0.5, **fields)
        wait_until(lambda: node.status().raftIndex > before, f"{method} is committed")

    def assert_renewals_work():
        for node in cluster.nodes:
            leases = Leases(auth.log_in(node.client))
            assert [leases.keep_alive(lease) for lease in (kept, revoked, 77)] == [600, 0, 300]

    wait_until(fill_memtables, "applying hangs", 30)
    commit(new, "Lease/LeaseRevoke", ID=revoked)
    commit(new, "Lease/LeaseGrant", ID=77, TTL=300)
    assert_renewals_work()
    old.client.invoke("Maintenance/MoveLeader", targetID=new_id)
    assert_renewals_work()

    doctor = run_raftkvctl([old], "--user", f"root:{auth.ROOT_PASSWORD}", "doctor", "-w", "json")
    facts = " ".join(finding["fact"] for finding in json.loads(doctor.stdout))
    assert "applying writes is blocked" in facts and "behind in applying writes" in facts
    assert old.http_get("/livez")[0] == 200 and old.http_get("/readyz")[0] == 503
    assert not any("cause=log_" in node.log_text() for node in cluster.nodes)
    for disk in disks:
        disk.heal()
    cluster.wait_ready()
    assert sorted(Leases(old.client).ids()) == [77, kept]


def test_a_watch_that_requires_a_leader_is_served_by_a_single_member_that_restarts(make_cluster):
    """Slow syncs delay the member's vote for itself, so that the watch comes first."""
    cluster = make_cluster(1, **STEADY)
    (node,) = cluster.nodes
    disk = SlowDisk(node)
    cluster.before_close.append(disk.heal)
    cluster.start().kill()
    disk.slow(0.3, "syncs", suffix=".log")
    node.start(election_timeout=5000)
    wait_until(lambda: attempt(node.client.raw, "/grpc.health.v1.Health/Check", b""), "it listens", poll_s=0.01)
    with WatchStream(node.client, REQUIRE_LEADER) as watch:
        assert not watch.create(b"k").canceled


def test_a_watch_that_requires_a_leader_waits_for_the_first_election(make_cluster):
    """The wait is bounded."""
    cluster = make_cluster(2).start()
    node, other = cluster.nodes
    for comes_back in (False, True):
        cluster.kill()
        node.start(election_timeout=3000 if comes_back else 500)
        wait_until(lambda: attempt(node.client.raw, "/grpc.health.v1.Health/Check", b""), "it listens")
        with WatchStream(node.client, REQUIRE_LEADER) as watch:
            watch.send_create(b"k")
            if comes_back:
                other.start(election_timeout=500)
                assert watch.next().created
            else:
                assert end_of(watch) == (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")
