"""Thousands of HTTP clients at once, and the limits that flags set."""

import contextlib
import json
import resource
import select
import socket
import struct

import pytest
from harness import gateway
from harness.cluster import spawn
from harness.gateway import b64
from harness.http import call
from harness.raw_http import RawConnection
from harness.tiers import assert_memory_below
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("its counts of connections are those without TLS")]


def post(path, body):
    text = json.dumps(body).encode()
    return b"POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (path.encode(), len(text), text)


GATEWAY_WATCH = post("/v3/watch", {"create_request": {"key": b64(b"watched")}})
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
PROBE = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
REST_WATCH = b"GET /v1/watch?key=watched HTTP/1.1\r\nHost: localhost\r\n\r\n"


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:
        def open_one(node, request):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", node.client_port), timeout=60))
            # Thousands of connections that linger would use up the ports.
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.sendall(request)
            return connection
        yield open_one


def read_to(connection, end):
    seen = b""
    while end not in seen:
        data = connection.recv(4096)
        assert data, seen
        seen += data
    return seen


def assert_probes_answer(node):
    for path in ("/health", "/livez", "/readyz", "/metrics"):
        assert gateway.ask(node, path, method="GET").status == 200, path


@pytest.mark.skipif(resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 18_000, reason="too few open files are allowed")
@pytest.mark.perf
def test_ten_thousand_watches_take_little_memory_and_hold_up_nothing(make_cluster, connect):
    (node,) = make_cluster(1).start().nodes
    before = node.memory()
    watches = [connect(node, request) for request in (GATEWAY_WATCH, REST_WATCH) * 5000]
    for watch in watches:
        assert read_to(watch, b"\r\n\r\n").startswith(b"HTTP/1.1 200")
    assert_probes_answer(node)
    lease = gateway.get(node, "/v3/lease/grant", {"TTL": 60})["ID"]
    assert "key" in gateway.get(node, "/v3/lock/lock", {"name": b64(b"lock"), "lease": lease})
    gateway.get(node, "/v3/kv/put", {"key": b64(b"watched"), "value": b64(b"news")})
    assert_probes_answer(node)
    for watch in watches:
        read_to(watch, b64(b"news").encode())
    assert_memory_below((node.memory() - before) / len(watches), 20_000, loose=40_000)
    assert node.stop()[0] == 0


def test_a_thousand_requests_at_once_wait(make_cluster, connect):
    cluster = make_cluster(3).start()
    node = cluster.follower()
    requests = [request for number in range(250) for request in (
        post("/v3/kv/put", {"key": b64(b"json%d" % number), "value": b64(b"v" * (50_000 if number % 2 else 10))}),
        post("/v3/kv/range", {"key": b64(b"rest"), "range_end": b64(b"resu")}),
        b"PUT /v1/kv/rest%d?upsert=true HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv" % number,
        b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")]
    connections = [connect(node, request[:-1]) for request in requests]
    assert_probes_answer(node)
    for connection, request in zip(connections, requests):
        connection.sendall(request[-1:])
    assert {read_to(connection, b"\r\n")[:12] for connection in connections} == {b"HTTP/1.1 200"}
    assert node.client.prefix(b"", count_only=True).count == 500


@pytest.mark.parametrize("greeting", [PROBE, PREFACE], ids=("HTTP/1", "HTTP/2"))
def test_idle_connections_give_way_to_probes_when_descriptors_run_out(make_cluster, greeting):
    (node,) = make_cluster(1).nodes
    node.process = spawn(["prlimit", "--nofile=1024", *node.command()], node.log_path)
    node.wait_ready()
    with contextlib.ExitStack() as stack:
        for port, text, count in ((node.client_port, PREFACE, 200), (node.http_port, greeting, 400)):
            for _ in range(count):
                connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=20))
                with contextlib.suppress(ConnectionError):
                    connection.sendall(text)
                    connection.recv(100)
        assert call(node, "GET", "/healthz").status == 200


def test_a_connection_may_be_opened_long_before_its_first_request(node, connect):
    http1, http2 = connect(node, b""), connect(node, b"")
    assert select.select([http1, http2], [], [], 11)[0] == [], "the server has guessed the protocol"
    http1.sendall(PROBE)
    assert read_to(http1, b"\r\n").startswith(b"HTTP/1.1 200")
    http2.sendall(PREFACE)
    settings_acknowledged = b"\0\0\0\4\1\0\0\0\0"
    read_to(http2, settings_acknowledged)


def test_the_largest_value_fits_into_json(node):
    value = b"v" * 1_570_000
    gateway.get(node, "/v3/kv/put", {"key": b64(b"large"), "value": b64(value)})
    assert node.client.get(b"large") == value
    reply = gateway.ask(node, "/v3/kv/put", {"key": b64(b"large"), "value": b64(value + b"v" * 10_000)})
    assert (reply.status, reply.json()["error"]) == (400, "etcdserver: request is too large")
    assert call(node, "PUT", "/v1/kv/large", value + b"v" * 10_000).status == 413


def test_beyond_the_flags_the_refusal_is_quick_and_clear(make_cluster, connect):
    cluster = make_cluster(3, max_http_watches=2, max_http_requests=3, election_ms=5000, heartbeat_ms=100)
    node = cluster.nodes[0]
    node.own_flags["election-timeout"] = 1000  # so that it leads soon, and a write waits for long
    cluster.start()
    watches = [connect(node, request) for request in (GATEWAY_WATCH, REST_WATCH)]
    for watch in watches:
        read_to(watch, b"\r\n\r\n")
    reply = gateway.ask(node, "/v3/watch", {})
    assert reply.status == 503 and "--max-http-watches" in reply.json()["message"]
    watches[0].close()
    wait_until(lambda: read_to(connect(node, REST_WATCH), b"\r\n").startswith(b"HTTP/1.1 200"), "a place is free")

    for other in cluster.others(node):
        other.pause()

    def is_refused_behind_another_put():
        connect(node, post("/v3/kv/put", {"key": b64(b"k")}))
        return call(node, "GET", "/v1/kv/k?consistency=serializable").status == 429

    wait_until(is_refused_behind_another_put, "a request is refused")
    with RawConnection(node) as connection:
        connection.send(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert connection.answer()[0] == 200
