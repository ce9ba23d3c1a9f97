"""Under a limit of 256 MiB, revisions and responses that are larger than the memory arrive whole."""

import base64
import contextlib
import json
import random
import time

import grpc
import pytest
import websocket
from harness import auth, gateway
from harness.client import RpcFailed, error_of, op_put, op_range, op_txn
from harness.gateway import b64
from harness.lease import Leases
from harness.messages import message
from harness.sanitizers import SANITIZED
from harness.tools import run_raftkvctl
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(400),
              pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")]

LIMIT = 256 << 20
RANDOM = random.Random(1).randbytes(1_200_000)
PATIENCE_S = 200


def start(make_cluster, **flags):
    return make_cluster(1, memory_limit_bytes=LIMIT, max_txn_ops=5000, **flags).start().nodes[0]


class Keys:
    """Puts keys that begin with "a/", and checks what comes back."""

    def __init__(self, node, count, value_bytes, key_bytes=0, **fields):
        self.names = [(b"a/%07d" % n).ljust(key_bytes, b"k") for n in range(count)]
        self._value_bytes = value_bytes
        step = 1_000_000 // (value_bytes + key_bytes + 200)
        for first in range(0, count, step):
            node.client.txn(success=[op_put(key, self.value(key), **fields) for key in self.names[first:first + step]],
                            timeout_s=PATIENCE_S)

    def value(self, key):
        first = int(key[2:9])
        return RANDOM[first:first + self._value_bytes]

    def are(self, kvs, names=None):
        return all(kv.key == key and kv.value == self.value(key)
                   for kv, key in zip(kvs, names or self.names, strict=True))

    def are_json(self, kvs, names=None):
        return all(kv["key"] == b64(key) and kv["value"] == b64(self.value(key))
                   for kv, key in zip(kvs, names or self.names, strict=True))


def assert_within_limit(node):
    most = node.memory("VmHWM") - node.memory("RssFile")
    print(f"{node} has held {most >> 20} MiB")
    assert most < LIMIT


def stalled_watcher(stack, node, **fields):
    client = stack.enter_context(node.connect(options={"grpc.http2.bdp_probe": 0}))
    stream = stack.enter_context(WatchStream(client))
    stream.pause()
    stream.create(b"a/", b"a0", prev_kv=True, **fields)
    return stream


@pytest.mark.parametrize("count, value_bytes", [(3000, 100_000), pytest.param(60_000, 5000, marks=pytest.mark.quiet),
                                                pytest.param(1_000_000, 20, marks=pytest.mark.quiet)])
def test_a_huge_revision_reaches_live_resumed_and_slow_watchers(make_cluster, count, value_bytes):
    node = start(make_cluster)
    keys = Keys(node, count, value_bytes)
    with contextlib.ExitStack() as stack:
        slow = [stalled_watcher(stack, node, fragment=number % 2 == 0) for number in range(10)]
        live, resumed, other = (stack.enter_context(WatchStream(node.client)) for _ in range(3))
        live.create(b"a/", b"a0", prev_kv=True)
        other.create(b"other")
        revision = node.client.delete(b"a/", b"a0", timeout_s=PATIENCE_S).header.revision
        node.client.txn(success=[op_put(b"other", b"v"), op_put(b"a/later", b"v")], timeout_s=PATIENCE_S)
        assert other.events(1, PATIENCE_S)[0].kv.mod_revision == revision + 1
        assert keys.are(event.prev_kv for event in live.next(PATIENCE_S).events)
        resumed.create(b"a/", b"a0", start_revision=revision)
        assert [event.kv.key for event in resumed.events(count + 1, PATIENCE_S)] == keys.names + [b"a/later"]
        slow[0].resume()
        fragments = slow[0].until(lambda response: not response.fragment, PATIENCE_S)
        assert keys.are(event.prev_kv for response in fragments for event in response.events)
        assert max(response.ByteSize() for response in fragments) < 4 << 20
        for stream in live, slow[0]:
            assert stream.events(1)[0].kv.key == b"a/later"
    assert_within_limit(node)


def test_a_compaction_ends_the_stream_of_a_slow_watcher_before_the_revision_looks_whole(make_cluster):
    node = start(make_cluster)
    Keys(node, 400, 100_000)
    with contextlib.ExitStack() as stack:
        streams = [stalled_watcher(stack, node, fragment=fragment) for fragment in (True, False)]
        node.client.delete(b"a/", b"a0")
        wait_until(lambda: node.metric("raftkv_watch_events_total") == 800, "the revision is being sent")
        node.client.compact(node.client.put(b"other", b"v").header.revision)
        time.sleep(12)  # the stall itself: history is held for watchers that pause up to 5 s
        for stream in streams:
            stream.resume()
            with pytest.raises(RpcFailed) as failure:
                stream.until(lambda response: not response.fragment)
            assert failure.value.code == grpc.StatusCode.UNAVAILABLE and "compacted" in failure.value.text


def test_a_large_revision_is_one_message_over_http_and_wakes_the_waiter_of_a_lock(make_cluster):
    node = start(make_cluster)
    leases = Leases(node.client)
    lease = leases.grant(600).ID
    keys = Keys(node, 2000, 2000, key_bytes=3000, lease=lease)
    lock = node.client.channel.unary_unary("/v3lockpb.Lock/Lock")
    request = message("v3lockpb.LockRequest")
    lock(request(name=b"a-lock", lease=lease).SerializeToString())
    waiter = lock.future(request(name=b"a-lock", lease=leases.grant(600).ID).SerializeToString())
    wait_until(lambda: node.metric("raftkv_watches") > 0, "the second client waits")
    revision = leases.revoke(lease).header.revision
    assert waiter.exception(PATIENCE_S) is None
    node.client.put(b"a/later", b"v")

    def check(next_result):
        assert next_result()["created"]
        results = [next_result()]
        while results[-1].get("fragment"):
            results.append(next_result())
        assert keys.are_json(event["prev_kv"] for result in results for event in result["events"])
        assert next_result()["events"][0]["kv"]["key"] == b64(b"a/later")
        return len(results)

    create = {"key": b64(b"a/"), "range_end": b64(b"a0"), "prev_kv": True, "start_revision": revision}
    for fragment in True, False:
        with gateway.Stream(node, "/v3/watch", {"create_request": {**create, "fragment": fragment}}) as stream:
            assert (check(stream.result) > 1) == fragment
    with contextlib.closing(websocket.create_connection(f"ws://{node.address}/v3/watch", skip_utf8_validation=True,
                                                        socket=node.open_socket(node.client_port, PATIENCE_S))) as ws:
        ws.send(json.dumps({"create_request": create}))
        assert check(lambda: json.loads(ws.recv())["result"]) == 1
    with contextlib.closing(node.open_http(timeout_s=PATIENCE_S)) as rest:
        rest.request("GET", f"/v1/watch?prefix=a/&from={revision}")
        with rest.getresponse() as lines:
            messages = (json.loads(line[6:]) for line in lines if line.startswith(b"data: "))
            assert [base64.b64decode(event["key"]) for event in next(messages)["events"]] == keys.names
            assert next(messages)["revision"] == revision + 1
    assert_within_limit(node)


def test_pages_transactions_and_sorted_ranges_larger_than_the_memory_arrive_whole(make_cluster):
    node = start(make_cluster)
    keys = Keys(node, 3000, 100_000)
    page = node.client.prefix(b"a/", limit=10_000, timeout_s=PATIENCE_S)
    assert keys.are(page.kvs) and (page.count, page.more) == (3000, False)
    page = node.client.range(b"a/", keys.names[1000], sort_target="VALUE", limit=900, sort_order="DESCEND",
                             timeout_s=PATIENCE_S)
    assert keys.are(page.kvs, sorted(keys.names[:1000], key=keys.value, reverse=True)[:900])
    assert (page.count, page.more) == (1000, True)
    first, nested = node.client.txn(success=[op_range(b"a/", b"a0", limit=1500),
                                             op_txn(success=[op_range(keys.names[7])])], timeout_s=PATIENCE_S).responses
    assert keys.are(first.response_range.kvs, keys.names[:1500])
    assert keys.are(nested.response_txn.responses[0].response_range.kvs, keys.names[7:8])

    backwards = {"key": b64(b"a/"), "range_end": b64(b"a0"), "sort_order": "DESCEND", "limit": 400}
    page = gateway.get(node, "/v3/kv/range", backwards, timeout_s=PATIENCE_S)
    assert keys.are_json(page["kvs"], keys.names[:-401:-1])
    ranges = [{"request_range": one} for one in ({"key": b64(b"none")}, backwards, {"key": b64(keys.names[0])})]
    none, many, one = (response["response_range"] for response in
                       gateway.get(node, "/v3/kv/txn", {"success": ranges}, timeout_s=PATIENCE_S)["responses"])
    assert "kvs" not in none and keys.are_json(one["kvs"], keys.names[:1])
    assert keys.are_json(many["kvs"], keys.names[:-401:-1]) and (many["count"], many["more"]) == ("3000", True)
    wait_until(lambda: node.metric("raftkv_scan_spilled_bytes") == 0, "the temporary files are closed")
    assert node.metric("raftkv_scans_refused_total") == 0
    assert_within_limit(node)


def test_the_keys_of_a_large_lease_arrive_whole_and_each_needs_a_permission(make_cluster):
    node = start(make_cluster, bcrypt_cost=4)
    lease = Leases(node.client).grant(600).ID
    keys = Keys(node, 10_000, 0, key_bytes=4000, lease=lease)
    listed = gateway.get(node, "/v3/lease/timetolive", {"ID": lease, "keys": True}, timeout_s=PATIENCE_S)
    assert listed["grantedTTL"] == "600" and list(map(base64.b64decode, listed["keys"])) == keys.names
    root, user = auth.enable(node.client)
    assert list(user.invoke("Lease/LeaseTimeToLive", PATIENCE_S, ID=lease, keys=True).keys) == keys.names
    root.put(b"secret", b"", lease=lease)
    code, _ = error_of(user.invoke, "Lease/LeaseTimeToLive", PATIENCE_S, ID=lease, keys=True)
    assert code == grpc.StatusCode.PERMISSION_DENIED
    assert_within_limit(node)


def test_without_disk_space_a_read_beyond_the_memory_is_refused_and_doctor_says_so(make_cluster):
    node = start(make_cluster)
    keys = Keys(node, 900, 100_000)
    node.stop()
    node.start(free_space_reserve_bytes=1 << 50).wait_ready()
    assert keys.are(node.client.prefix(b"a/", timeout_s=PATIENCE_S).kvs), "it borrows memory that is free"
    code, text = error_of(node.client.txn, success=[op_range(b"a/", b"a0")] * 3, timeout_s=PATIENCE_S)
    assert code == grpc.StatusCode.RESOURCE_EXHAUSTED and "memory limit of 256 MiB; read in parts" in text
    assert node.metric("raftkv_scans_refused_total") == 1
    wait_until(lambda: b"at the limit 'response_memory'" in run_raftkvctl([node], "doctor").stdout, "doctor says so")
    assert_within_limit(node)


@pytest.mark.parametrize("key_bytes", [20_000, pytest.param(20, marks=pytest.mark.quiet)])
def test_watches_beyond_their_share_of_the_memory_are_refused(make_cluster, key_bytes):
    node = start(make_cluster)
    with WatchStream(node.client) as stream:
        for first in range(0, LIMIT // (key_bytes + 300), 100):
            for number in range(first, first + 100):
                stream.send_create((b"%d" % number).ljust(key_bytes))
            last = [stream.next() for _ in range(100)][-1]
            if last.canceled:
                break
        print(f"refused after about {first} watches")
        assert "too many watches for its memory limit of 256 MiB" in last.cancel_reason
        node.client.put(b"0".ljust(key_bytes), b"v")
        assert stream.events(1)[0].kv.value == b"v"
        wait_until(lambda: node.metric("raftkv_watches_refused_total") > 0, "the refusal is counted")
    assert_within_limit(node)
