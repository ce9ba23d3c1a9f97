"""Writes that a client sends on one connection without waiting are applied in that order, whatever delays them."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import auth
from harness.client import op_delete, op_put, op_range, rpc
from harness.cluster import STEADY
from harness.gateway import b64
from harness.raw_grpc import prefix as length_prefix
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until
from http2 import Http2

pytestmark = pytest.mark.raftkv_only

OWN = "--address=127.0.0.1"
WRITES = 60
TXNS_STARTED = 'grpc_server_started_total{grpc_method="Txn",grpc_service="etcdserverpb.KV",grpc_type="unary"}'


@pytest.fixture
def single(make_cluster):
    return make_cluster(1, bcrypt_cost=4).start().nodes[0]


class Pipeline(Http2):
    """Sends writes of any protocol on one connection."""

    def __init__(self, node):
        super().__init__(node)
        self._streams = []

    def grpc(self, method, request, headers=()):
        body = request.SerializeToString()
        return self._send("POST", f"/etcdserverpb.KV/{method}", length_prefix(len(body)) + body,
                          [("content-type", "application/grpc"), *headers])

    def put(self, protocol, key, value):
        if protocol == "grpc":
            return self.grpc("Put", rpc.PutRequest(key=key, value=value))
        if protocol == "gateway":
            return self._send("POST", "/v3/kv/put", json.dumps({"key": b64(key), "value": b64(value)}).encode())
        return self._send("PUT", f"/v1/kv/{key.decode()}?upsert=true" + "&ttl=600" * (protocol == "ttl"), value)

    def _send(self, *request):
        self._streams.append(self.begin(*request))
        return self._streams[-1]

    def drop(self, stream):
        self._streams.remove(stream)
        self.cancel(stream)

    def outcomes(self):
        """Waits for all writes, and returns whether each has succeeded."""
        replies = [self.reply(stream) for stream in self._streams]
        self._streams.clear()
        return [reply.status == 200 and reply.headers.get("grpc-status", "0") == "0" for reply in replies]


def values_since(node, key, revision):
    now = node.client.range(key).header.revision
    return [node.client.get(key, revision=each) for each in range(revision + 1, now + 1)]


def numbers(count=WRITES):
    return [b"%d" % number for number in range(count)]


def lift_limit(node):
    raftkvctl([node], "limit", "remove", OWN)


@pytest.mark.parametrize("protocols", [["grpc"], ["gateway"], ["rest"], ["ttl", "grpc", "rest", "gateway"]], ids=str)
def test_a_rate_limit_keeps_the_order_after_a_large_read(single, protocols):
    start = single.client.put(b"large", bytes(300_000)).header.revision
    raftkvctl([single], "limit", "set", OWN, "--bytes=1MB")
    with Pipeline(single) as pipeline:
        # Each call now pays for a large response in advance, and gets that back when it ends.
        for _ in range(4):
            assert pipeline.ask("GET", "/v1/kv/large").status == 200
        sent = []
        for number, value in enumerate(numbers()):
            sent.append(pipeline.put(protocols[number % len(protocols)], b"k", value))
            if number >= 8:
                pipeline.reply(sent[number - 8])
        assert all(pipeline.outcomes())
    assert single.metric("raftkv_rate_limit_delayed_total") > 0
    lift_limit(single)
    assert values_since(single, b"k", start) == numbers()


@pytest.mark.parametrize("protocol", ["grpc", "gateway", "rest"])
def test_writes_dont_overtake_those_that_waited_for_a_limit_that_is_gone(single, protocol):
    raftkvctl([single], "limit", "set", OWN, "--bytes=100kB")
    start = single.client.put(b"large", bytes(1_000_000)).header.revision  # the next calls wait for 9 s
    with Pipeline(single) as pipeline:
        cancelled = pipeline.put(protocol, b"k", b"cancelled")
        for value in numbers()[:10]:
            pipeline.put(protocol, b"k", value)
        wait_until(lambda: single.metric("raftkv_rate_limit_delayed_total") == 11, "all wait")
        pipeline.drop(cancelled)
        assert pipeline.ask("GET", "/version").status == 200
        lift_limit(single)
        for value in numbers()[10:]:
            pipeline.put(protocol, b"k", value)
        assert all(pipeline.outcomes())
    assert values_since(single, b"k", start) == numbers()


@pytest.mark.parametrize("protocol", ["grpc", "gateway"])
def test_a_delete_does_not_wait_for_the_rate_of_a_transaction_that_only_reads(single, protocol):
    raftkvctl([single], "limit", "set", OWN, "--bytes=100kB")
    single.client.put(b"large", bytes(1_000_000))  # the next calls wait for 9 s
    with Pipeline(single) as pipeline:
        if protocol == "grpc":
            pipeline.grpc("Txn", rpc.TxnRequest(success=[op_range(b"large")]))
        else:
            read = {"success": [{"request_range": {"key": b64(b"large")}}]}
            pipeline.begin("POST", "/v3/kv/txn", json.dumps(read).encode())
        wait_until(lambda: single.metric("raftkv_rate_limit_delayed_total") == 1, "the read waits")
        pipeline.reply(pipeline.grpc("DeleteRange", rpc.DeleteRangeRequest(key=b"large")))
        assert not single.metric(TXNS_STARTED)
        lift_limit(single)
        wait_until(lambda: single.metric(TXNS_STARTED) == 1, "the read goes on", 30)


def test_a_put_does_not_overtake_the_delete_of_its_range(single):
    start = single.client.put(b"k", b"first").header.revision
    with Pipeline(single) as pipeline:
        for number, value in enumerate(numbers()):
            if number % 2 == 0:
                pipeline.grpc("DeleteRange", rpc.DeleteRangeRequest(key=b"a", range_end=b"z"))
            else:
                pipeline.grpc("Txn", rpc.TxnRequest(success=[op_delete(b"a", b"z")]))
            pipeline.put("grpc", b"k", value)
        assert all(pipeline.outcomes())
    assert values_since(single, b"k", start) == [each for value in numbers() for each in (None, value)]


def test_a_write_with_a_bad_session_does_not_fail_those_behind_it(single):
    with Pipeline(single) as pipeline:
        for value in numbers():
            pipeline.grpc("DeleteRange", rpc.DeleteRangeRequest(key=b"a", range_end=b"z"))
            pipeline.grpc("Put", rpc.PutRequest(key=b"k"), [("raftkv-client", "without a sequence")])
            pipeline.put("grpc", b"k", value)
        assert pipeline.outcomes() == [True, False, True] * WRITES


def test_writes_keep_their_order_under_a_full_quota(single):
    start = single.client.put(b"q/k", b"first").header.revision
    raftkvctl([single], "quota", "set", "q/", "--keys=1")
    with Pipeline(single) as pipeline:
        for value in numbers():
            pipeline.put("grpc", b"q/k", value)
            pipeline.put("grpc", b"q/refused", value)
            pipeline.put("grpc", b"elsewhere", value)
        assert pipeline.outcomes() == [True, False, True] * WRITES
        assert values_since(single, b"q/k", start) == [value for value in numbers() for _ in range(2)]
        assert values_since(single, b"elsewhere", start)[1::2] == numbers()
        # Each put fits only after the delete before it.
        for gone, new in zip([b"k", *numbers()], numbers()):
            pipeline.grpc("DeleteRange", rpc.DeleteRangeRequest(key=b"q/" + gone))
            pipeline.grpc("Txn", rpc.TxnRequest(success=[op_put(b"q/" + new, b"")]))
        assert all(pipeline.outcomes())


@pytest.mark.insecure("needs a client without a login")
def test_writes_that_fail_early_or_only_read_hold_up_no_others(single):
    root, user = auth.enable(single.client)
    login = user.metadata
    with Pipeline(single) as pipeline:
        start = root.put(b"aa", b"first").header.revision
        for value in numbers(10):
            pipeline.grpc("Put", rpc.PutRequest(key=b"z"), login)
            pipeline.grpc("Put", rpc.PutRequest(key=b""), login)
            pipeline.grpc("Txn", rpc.TxnRequest(), login)
            pipeline.put("rest", b"aa", b"without a login")
            pipeline.put("gateway", b"aa", b"without a login")
            pipeline.grpc("Put", rpc.PutRequest(key=b"aa", value=value), login)
        assert pipeline.outcomes() == [False, False, True, False, False, True] * 10
    assert [root.get(b"aa", revision=start + 1 + number) for number in range(10)] == numbers(10)


@pytest.mark.parametrize("protocol, outcome", [("grpc", "not-applied"), ("ttl", '"code":"unavailable"')])
def test_writes_behind_one_that_times_out_fail_with_it(make_cluster, protocol, outcome):
    cluster = make_cluster(3, **STEADY).start()
    node = cluster.leader()
    node.client.put(b"q/k", b"first")
    raftkvctl([node], "quota", "set", "q/", "--keys=1")
    for other in cluster.others(node):
        other.kill()
    with Pipeline(node) as pipeline:
        pipeline.socket.settimeout(60)
        # Before a member refuses a new key, it must hear from a quorum that the quota is still full.
        sent = [pipeline.put(protocol, b"q/new", value) for value in numbers(20)]
        read = pipeline.grpc("Txn", rpc.TxnRequest(success=[op_range(b"q/k", serializable=True)]))
        first, *others = map(pipeline.reply, sent)
        assert b"first" in pipeline.reply(read).body
    assert "not tried" not in str(first)
    assert all("not tried" in str(reply) and outcome in str(reply) for reply in others)


@pytest.mark.parametrize("change", ["move-leader", "kill"])
def test_writes_keep_their_order_when_the_leader_changes(make_cluster, change):
    cluster = make_cluster(3, heartbeat_ms=50, election_ms=500).start()
    node = cluster.follower()
    first_term = node.status().raftTerm

    def change_leader():
        for _ in range(4):
            leader = cluster.leader()
            if leader is node or change == "move-leader":
                run_raftkvctl(cluster.nodes, "move-leader", cluster.others(leader, node)[0].name)
            else:
                leader.kill()
                leader.start().wait_ready()

    with Pipeline(node) as pipeline, ThreadPoolExecutor(1) as pool:
        changing, sent = pool.submit(change_leader), []
        while not changing.done():
            sent.append(pipeline.put("grpc", b"k", b"v"))
            if len(sent) > 500:
                pipeline.reply(sent[-500])
        changing.result()
        replies = [pipeline.reply(stream) for stream in sent]
    revisions = [rpc.PutResponse.FromString(reply.body[5:]).header.revision for reply in replies if reply.body]
    assert revisions == sorted(revisions)
    # Writes fail only where this member itself has led for a while, or a busy machine makes them time out.
    assert len(revisions) > len(sent) / 2 and node.status().raftTerm > first_term
