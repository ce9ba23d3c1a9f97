"""What hostile, odd and slow HTTP clients do to others: nothing."""

import itertools
import urllib.parse

import pytest
from harness.http import call, curl, key_path
from harness.raw_http import RawConnection
from harness.tiers import assert_memory_below, generous
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("thousands of TLS handshakes would triple its time")]
_unique = itertools.count(1)

METHODS = ("GET", "HEAD", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "CONNECT", "BREW")
ROUTES = ("/v1/kv/", "/v1/kv/100%", "/v1/kv/a?upsert=true", "/v1/kv/a?unknown=1", "/v1/kv/absent",
          "/v1/kv", "/notes/1", "/healthz", "/readyz", "/version", "/metrics", "*", "/a#b",
          "/v1/kv/" + "a" * 9000)


def chunked(body):
    return b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)


# Each gives the headers, and the bytes behind them, of a request whose body is `quoted`. Where the
# end of the body can be argued about, what matters is that nothing behind it is carried out.
BODIES = {
    "length": lambda quoted: (b"Content-Length: %d\r\n" % len(quoted), quoted),
    "chunked": lambda quoted: (b"Transfer-Encoding: chunked\r\n", chunked(quoted)),
    "expect": lambda quoted: (
        b"Expect: 100-continue\r\nContent-Length: %d\r\n" % len(quoted), quoted),
    "form": lambda quoted: (b"Content-Type: application/x-www-form-urlencoded\r\n"
                            b"Content-Length: %d\r\n" % (len(quoted) + 9000), b"a" * 9000 + quoted),
    "multipart": lambda quoted: (b"Content-Type: multipart/form-data; boundary=x\r\n"
                                 b"Content-Length: %d\r\n" % len(quoted), quoted),
    "gzip": lambda quoted: (
        b"Content-Encoding: gzip\r\nContent-Length: %d\r\n" % len(quoted), quoted),
    "range": lambda quoted: (b"Range: x\r\nContent-Length: %d\r\n" % len(quoted), quoted),
    "foreign": lambda quoted: (
        b"Origin: http://evil.example\r\nContent-Length: %d\r\n" % len(quoted), quoted),
    "too large": lambda quoted: (b"Content-Length: 99999999\r\n", quoted),
    "both": lambda quoted: (b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
                            chunked(quoted)),
    "both, no chunk": lambda quoted: (
        b"Content-Length: %d\r\nTransfer-Encoding: chunked\r\n" % (len(quoted) + 5),
        b"0\r\n\r\n" + quoted),
    "two lengths": lambda quoted: (
        b"Content-Length: 0\r\nContent-Length: %d\r\n" % len(quoted), quoted),
    "other encoding": lambda quoted: (
        b"Transfer-Encoding: xchunked\r\nContent-Length: 0\r\n", quoted),
    "blank before colon": lambda quoted: (b"Content-Length : %d\r\n" % len(quoted), quoted),
    "sign": lambda quoted: (b"Content-Length: +%d\r\n" % len(quoted), quoted),
    "lone line feed": lambda quoted: (b"X: a\nContent-Length: %d\r\n" % len(quoted), quoted),
}


@pytest.fixture
def node(cluster):
    return cluster.leader()


def cuts(head, body):
    """Where packets end: nowhere, behind the headers, in them, in the body."""
    whole = head + body
    for border in (None, len(head), len(head) // 2, len(head) + len(body) // 2):
        yield [whole] if border is None else [whole[:border], whole[border:]]


@pytest.mark.parametrize("kind", BODIES)
def test_no_body_is_taken_for_a_request(node, kind):
    """Whatever a body holds, and wherever the packets end."""
    assert curl(node, "PUT", "/v1/kv/a?upsert=true", b"v").status == 200
    prefix = f"smuggled{next(_unique)}/"
    for method in METHODS:
        for route in ROUTES:
            key = urllib.parse.quote(f"{prefix}{method} {route[:20]}", safe="")
            quoted = (f"PUT /v1/kv/{key}?upsert=true HTTP/1.1\r\n"
                      "Host: localhost\r\nContent-Length: 0\r\n\r\n").encode()
            fields, body = BODIES[kind](quoted)
            head = f"{method} {route} HTTP/1.1\r\nHost: localhost\r\n".encode() + fields + b"\r\n"
            for pieces in cuts(head, body):
                with RawConnection(node) as connection:
                    connection.send_pieces(pieces)
                    status, headers, _ = connection.answer(method)
                    # The next request is answered as itself, or the connection has ended.
                    connection.send(b"GET /version HTTP/1.1\r\nHost: localhost\r\n"
                                    b"Connection: close\r\n\r\n")
                    after = connection.answer()
                    what = (method, route, pieces, status, headers, after)
                    assert after is None or (after[0] == 200 and b"etcd_api" in after[2]), what
                    assert (after is None) == (headers.get("connection") == "close"), what
                    assert connection.answer() is None, what
    assert [kv.key for kv in node.client.prefix(prefix.encode()).kvs] == []


@pytest.mark.parametrize("padding", (0, 1, 3900, 4000, 4095, 4096, 4097, 9000))
def test_requests_in_one_packet_are_all_carried_out(node, padding):
    """The second one's value quotes a request at a place where a reader with a buffer may cut."""
    name = f"pipelined{next(_unique)}"
    quoted = f"DELETE /v1/kv/{name}-victim HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()
    assert curl(node, "POST", f"/v1/kv/{name}-victim", b"v").status == 201
    value = b"a" * padding + quoted
    with RawConnection(node) as connection:
        connection.send(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
                        + f"POST /v1/kv/{name} HTTP/1.1\r\nHost: localhost\r\n"
                          f"Content-Length: {len(value)}\r\n\r\n".encode() + value
                        + f"GET /v1/kv/{name} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        assert connection.answer()[0] == 200
        assert connection.answer()[0] == 201
        assert connection.answer()[2] == value
    assert curl(node, "GET", f"/v1/kv/{name}-victim").body == b"v"


def assert_well(node):
    for path in ("/healthz", "/readyz", "/metrics"):
        assert curl(node, "GET", path, timeout_s=generous(4)).status == 200, path


@pytest.mark.perf
def test_kept_connections_in_use_leave_room_for_others(node):
    """Each sends a request again and again, and is idle in between."""
    connections = [RawConnection(node, timeout_s=generous(5)) for _ in range(40)]
    try:
        for _ in range(3):
            for connection in connections:
                assert connection.send(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
            for connection in connections:
                assert connection.answer()[0] == 200
            assert_well(node)
    finally:
        for connection in connections:
            connection.close()


@pytest.mark.parametrize("beginning", (
    b"", b"GET /healthz HTTP/1.1\r\nX-Slow: ",
    b"PUT /v1/kv/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n"),
    ids=("idle", "header", "body"))
@pytest.mark.perf
def test_slow_clients_leave_room_for_others(node, beginning):
    connections = [RawConnection(node) for _ in range(300)]
    try:
        for _ in range(3):
            for connection in connections:
                connection.send(beginning or b"")
            beginning = beginning and b"x"
            assert_well(node)
    finally:
        for connection in connections:
            connection.close()


@pytest.mark.perf
def test_clients_that_take_no_answers_leave_room_for_others(node):
    for i in range(8):  # together more than the kernel holds for a connection
        assert call(node, "PUT", f"/v1/kv/large{i}?upsert=true", b"x" * (1 << 20)).status == 200
    connections = [RawConnection(node) for _ in range(40)]
    try:
        for connection in connections:
            connection.send(b"GET /v1/kv?prefix=large HTTP/1.1\r\nHost: localhost\r\n\r\n")
        for _ in range(3):
            assert_well(node)
    finally:
        for connection in connections:
            connection.close()
    wait_until(lambda: curl(node, "GET", "/v1/kv/large0").status == 200,
               "requests for keys are taken again")


@pytest.mark.perf
def test_headers_cost_no_memory(make_cluster):
    """By each of these a server may multiply what it holds."""
    (node,) = make_cluster(1).start().nodes  # one that nobody else's answers take memory of
    path = key_path(b"large")
    value = b"x" * (1 << 20)
    assert call(node, "PUT", path + "?upsert=true", value).status == 200
    assert call(node, "GET", path).body == value
    before = node.memory("VmHWM")
    for headers in ({"Range": "bytes=" + ",".join(["0-"] * 600)}, {"Range": "bytes=5-6"},
                    {"Range": "nonsense"}, {"Accept-Encoding": "gzip, br"}, {"TE": "trailers"}):
        reply = call(node, "GET", path, headers=headers)
        assert (reply.status, reply.body) == (200, value), headers
        assert "content-encoding" not in reply.headers
    assert_memory_below(node.memory("VmHWM") - before, 32 << 20, loose=128 << 20)


def test_what_is_too_long_is_refused_and_said(node):
    assert call(node, "GET", "/v1/kv/" + "a" * 9000).error_code == "url_too_long"
    reply = call(node, "GET", "/version", headers={f"X-{i}": "a" * 1000 for i in range(90)})
    assert (reply.status, reply.error_code) == (431, "header_too_large")
    assert call(node, "GET", "/version",
                headers={f"X-{i}": "a" * 1000 for i in range(50)}).status == 200


def test_a_packed_value_is_refused(node):
    """It could come to much more than it says, and would not be what is read back."""
    reply = call(node, "PUT", "/v1/kv/packed?upsert=true", b"x", {"Content-Encoding": "gzip"})
    assert (reply.status, reply.error_code) == (415, "unsupported_media_type")


def test_other_sites_are_refused(node):
    for headers, status, code in (
            ({"Host": "evil.example"}, 421, "foreign_host"),
            ({"Origin": "http://evil.example"}, 403, "foreign_site"),
            ({"Origin": "null"}, 403, "foreign_site"),
            ({"Sec-Fetch-Site": "cross-site"}, 403, "foreign_site")):
        for method, path in (("POST", "/v1/kv/pwned"), ("GET", "/v1/kv"), ("GET", "/metrics")):
            reply = call(node, method, path, headers=headers)
            assert (reply.status, reply.error_code) == (status, code), (headers, method, path)
    assert curl(node, "GET", "/v1/kv/pwned").status == 404
    own = {"Host": f"localhost:{node.http_port}", "Origin": f"http://localhost:{node.http_port}"}
    assert call(node, "GET", "/version", headers=own).status == 200


def test_more_names_can_be_allowed(make_cluster):
    cluster = make_cluster(1, host_whitelist="kv.example,other").start()
    (node,) = cluster.nodes
    assert call(node, "GET", "/version", headers={"Host": "kv.example:1"}).status == 200
    assert call(node, "GET", "/version", headers={"Host": "evil.example"}).status == 421
