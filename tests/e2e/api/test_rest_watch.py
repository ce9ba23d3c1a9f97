"""Watches by REST: server-sent events, by the curl program, against real nodes."""

import itertools
import random
import threading

import pytest
from harness.client import op_delete, op_put
from harness.events import EventStream
from harness.http import call, curl, key_path
from harness.raw_http import RawConnection
from harness.tiers import assert_memory_below, generous
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only
_unique = itertools.count(1)
WATCHES_MAX = 128


@pytest.fixture
def prefix():
    return "watch%d/" % next(_unique)


def put(node, key, value=b"v"):
    """The revision of the write."""
    return node.client.put(key.encode(), value).header.revision


@pytest.mark.journey
def test_each_revision_is_one_event(node, prefix):
    with EventStream(node, f"prefix={prefix}") as stream:
        a = put(node, prefix + "a", b"\0one")
        put(node, prefix[:-1] + "0", b"just behind the prefix")
        both = node.client.txn(success=[op_put(prefix.encode() + b"b", b"two"),
                                        op_delete(prefix.encode() + b"a")]).header.revision
        assert curl(node, "PUT", key_path(prefix.encode() + b"b"), b"three").status == 200
        event = stream.next()
        assert (event.id, event.name, event.data["revision"]) == (a, "message", a)
        assert event.changes == [("put", prefix.encode() + b"a", b"\0one")]
        (change,) = event.data["events"]
        assert (change["create_revision"], change["mod_revision"], change["version"]) == (a, a, 1)
        event = stream.next()
        assert event.id == both
        assert event.changes == [("put", prefix.encode() + b"b", b"two"),
                                 ("delete", prefix.encode() + b"a", None)]
        assert set(event.data["events"][1]) == {"type", "key", "mod_revision"}
        event = stream.next()
        assert event.changes == [("put", prefix.encode() + b"b", b"three")]
        assert event.data["events"][0]["version"] == 2


def test_one_key_or_all_keys(node, prefix):
    with EventStream(node, f"key={prefix}a") as one, EventStream(node, "keys_only=true") as every:
        longer = put(node, prefix + "ab")
        revision = put(node, prefix + "a")
        assert one.next().id == revision
        assert [every.next().id, every.next().id] == [longer, revision]
        put(node, prefix + "a")
        assert every.next().changes == [("put", prefix.encode() + b"a", None)]


def test_a_watch_may_begin_in_the_past_or_future(node, prefix):
    listed = curl(node, "GET", f"/v1/kv?prefix={prefix}").json()["revision"]
    revisions = [put(node, prefix + "k", b"%d" % i) for i in range(3)]
    with EventStream(node, f"prefix={prefix}&from={listed + 1}") as stream:
        assert [stream.next().id for _ in revisions] == revisions
    with EventStream(node, f"prefix={prefix}&from={revisions[1]}") as stream:
        assert stream.next().id == revisions[1]
    with EventStream(node, f"prefix={prefix}&from={revisions[-1] + 3}") as stream:
        later = [put(node, prefix + "k") for _ in range(3)]
        assert stream.next().id == later[2] == revisions[-1] + 3


def test_nothing_is_lost_or_doubled_over_many_connections(cluster, prefix):
    """While others write, the client goes on with another node time and again."""
    begin = put(cluster.leader(), prefix + "begin")
    written = []

    def write(writer):
        node = cluster.nodes[writer % len(cluster.nodes)]
        keys = [f"{prefix}{writer}/{i}".encode() for i in range(3)]
        for i in range(400):
            answer = node.client.txn(success=[op_put(key, b"%d" % i) for key in keys])
            written.append((answer.header.revision, [("put", key, b"%d" % i) for key in keys]))

    writers = [threading.Thread(target=write, args=[i]) for i in range(3)]
    for writer in writers:
        writer.start()
    seen = []
    last_id = begin
    rng = random.Random(1)
    connections = 0
    while len(seen) < 1200:
        connections += 1
        # A browser sends the URL as it was, too: the header counts.
        node = rng.choice(cluster.nodes)
        with EventStream(node, f"prefix={prefix}&from={begin}", last_id) as stream:
            for _ in range(min(rng.randrange(100), 1200 - len(seen))):
                event = stream.next()
                seen.append((event.id, event.changes))
            last_id = stream.last_id
    for writer in writers:
        writer.join()
    assert connections > 10
    assert seen == sorted(written)


def test_a_client_of_quiet_keys_hears_how_far_it_has_come(node, prefix):
    """Otherwise it would have to go on from a revision that may be compacted by then."""
    with EventStream(node, f"prefix={prefix}") as stream:
        stream.wait_position(put(node, "not" + prefix), timeout_s=20)


def test_a_compacted_beginning_is_refused(node, prefix):
    old = put(node, prefix + "k", b"old")
    new = put(node, prefix + "k", b"new")
    node.client.compact(new)
    for headers in ({}, {"Last-Event-ID": str(old - 1)}):
        path = f"/v1/watch?prefix={prefix}" + ("" if headers else f"&from={old}")
        reply = curl(node, "GET", path, headers=headers)
        assert (reply.status, reply.error_code) == (400, "out_of_range"), reply
    with EventStream(node, f"prefix={prefix}&from={new}") as stream:
        assert stream.next().id == new


@pytest.mark.perf
def test_a_client_that_does_not_read_costs_little_and_hears_what_it_missed(make_cluster):
    (node,) = make_cluster(1).start().nodes
    value = random.Random(1).randbytes(1 << 20)
    for _ in range(30):  # what writing alone takes
        put(node, "k", value)
    before = node.memory("VmHWM")
    streams = [EventStream(node, "key=k") for _ in range(20)]
    try:
        revisions = [put(node, "k", value) for _ in range(60)]
        # All of them together wait for 1,600 MB.
        assert_memory_below(node.memory("VmHWM") - before, 300 << 20, loose=900 << 20)
        node.client.compact(revisions[-1])
        for stream in streams:
            seen = []
            while (event := stream.next()).name == "message":
                seen.append(event.id)
            assert seen == revisions[:len(seen)] and len(seen) < 60
            assert (event.name, event.data) == ("compacted", {"compact_revision": revisions[-1]})
            assert stream.next() is None and stream.exit_code() == 0
    finally:
        for stream in streams:
            stream.close()


@pytest.mark.perf
def test_watches_leave_room_for_others(make_cluster, prefix):
    (node,) = make_cluster(1, max_http_watches=WATCHES_MAX).start().nodes
    connections = []

    def watch_is_taken():
        connections.append(RawConnection(node))
        connections[-1].send(b"GET /v1/watch?prefix=%s HTTP/1.1\r\nHost: localhost\r\n\r\n"
                             % prefix.encode())
        return connections[-1].socket.recv(15) == b"HTTP/1.1 200 OK"

    try:
        for _ in range(WATCHES_MAX):
            assert watch_is_taken()
        for _ in range(3):
            reply = curl(node, "GET", f"/v1/watch?prefix={prefix}")
            assert (reply.status, reply.error_code) == (503, "too_many_watches")
        idle = [RawConnection(node) for _ in range(200)]  # they don't drive watches away
        connections += idle
        for path in ("/healthz", "/readyz", "/metrics", "/v1/kv"):
            assert curl(node, "GET", path, timeout_s=generous(3)).status == 200
        put(node, prefix + "k", b"value")
        for connection in connections[:WATCHES_MAX]:
            seen = b""
            while b"]}\n\n" not in seen:
                data = connection.socket.recv(1 << 16)
                assert data, "the watch has ended"
                seen += data
        connections.pop(0).close()
        wait_until(watch_is_taken, "the place of the closed watch is free", 5)
    finally:
        for connection in connections:
            connection.close()


def test_a_stop_ends_watches_and_they_go_on_after_it(make_cluster):
    (node,) = make_cluster(1).start().nodes
    with EventStream(node, "prefix=a") as stream:
        first = put(node, "a1")
        assert stream.next().id == first
        node.stop()
        event = stream.next()
        assert (event.name, event.data["error"]["code"]) == ("end", "unavailable")
        assert stream.next() is None and stream.exit_code() == 0
    node.start()
    node.wait_ready()
    second = put(node, "a2")
    with EventStream(node, "prefix=a", stream.last_id) as again:
        assert again.next().id == second


def test_bad_requests(node):
    for query in ("from=x", "from=-1", "key=", "key=a&prefix=a", "keys_only=1", "prefx=a",
                  "prefix=%"):
        reply = curl(node, "GET", "/v1/watch?" + query)
        assert (reply.status, reply.error_code) == (400, "invalid_argument"), query
    for last_id in ("x", "-1", str(2**63 - 1), str(2**63)):
        reply = curl(node, "GET", "/v1/watch", headers={"Last-Event-ID": last_id})
        assert (reply.status, reply.error_code) == (400, "invalid_argument"), last_id
    assert curl(node, "GET", "/v1/watch", b"body").error_code == "invalid_argument"
    for method in ("HEAD", "POST", "PUT", "DELETE"):
        assert curl(node, method, "/v1/watch").status == 405


@pytest.mark.insecure("host names are checked only without TLS")
def test_other_sites_are_refused(make_cluster):
    (node,) = make_cluster(1).start().nodes
    for headers, status in (({"Host": "evil.example"}, 421), ({"Origin": "null"}, 403),
                            ({"Sec-Fetch-Site": "cross-site"}, 403)):
        assert call(node, "GET", "/v1/watch?from=1", headers=headers).status == status
