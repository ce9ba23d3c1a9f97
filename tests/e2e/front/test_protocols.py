"""The protocol is chosen for each request: HTTP/1.0 to HTTP/2, gRPC, WebSocket, and Unix sockets."""

import contextlib
import json
import socket
import ssl
import subprocess

import pytest
import websocket
from harness import auth, gateway
from harness.certificates import Authority
from harness.client import Client, rpc
from harness.cluster import BIN_DIR
from harness.gateway import b64
from http2 import Http2
from harness.production import BROKEN_OFF
from harness.sanitizers import SANITIZED, patient
from harness.services import Service
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("ca"))


def as_json(**fields):
    return json.dumps(fields).encode()


def check_everything_on(connection, key):
    watch = connection.begin("POST", "/v3/watch", as_json(create_request={"key": b64(key)}))
    assert json.loads(connection.line(watch))["result"]["created"]
    put = rpc.PutRequest(key=key, value=b"by gRPC").SerializeToString()
    reply = connection.ask("POST", "/etcdserverpb.KV/Put", b"\0" + len(put).to_bytes(4, "big") + put,
                           [("content-type", "application/grpc"), ("te", "trailers")])
    assert reply.headers["grpc-status"] == "0"
    assert connection.ask("POST", "/v3/kv/range", as_json(key=b64(key))).json()["kvs"][0]["value"] == b64(b"by gRPC")
    assert json.loads(connection.line(watch))["result"]["events"][0]["kv"]["value"] == b64(b"by gRPC")
    assert connection.ask("GET", "/v1/kv/" + key.decode()).body == b"by gRPC"
    head = connection.ask("HEAD", "/v1/kv/" + key.decode())
    assert (head.headers["content-length"], head.body) == ("7", b"")
    assert connection.ask("GET", "/readyz").body == b"ok\n"


def test_grpc_and_json_share_a_connection(node, prefix):
    with Http2(node) as connection:
        check_everything_on(connection, prefix)


@pytest.mark.parametrize("offer", [("h2", "http/1.1"), ("http/1.1", "h2"), ("h2",), ()], ids=str)
@pytest.mark.insecure("sets up TLS by itself")
def test_with_tls_too_whatever_is_offered(make_cluster, ca, offer):
    (node,) = make_cluster(1).nodes
    node.serve_https(ca.issue("server"))
    node.start().wait_ready()
    context = ssl.create_default_context(cafile=ca.cert)
    if offer:
        context.set_alpn_protocols(offer)
    with Http2(node, context) as connection:
        check_everything_on(connection, b"k")


def test_large_requests_and_answers_over_http2(node, prefix):
    with Http2(node, port=node.http_port) as connection:
        for number in range(8):
            path = f"/v1/kv/{prefix.decode()}{number}?upsert=true"
            assert connection.ask("PUT", path, b"v" * 1_000_000).status == 200
        listed = connection.ask("GET", f"/v1/kv?prefix={prefix.decode()}")
        assert "content-length" not in listed.headers and len(listed.json()["kvs"]) == 8
        assert connection.ask("PUT", "/v1/kv/k", b"v" * 4_000_000).status == 413


@pytest.mark.insecure("peeks at the socket")
def test_an_answer_that_fails_is_broken_off(make_cluster):
    (node,) = make_cluster(1).start().nodes
    for number in range(8):
        node.client.put(b"k%d" % number, b"v" * 1_000_000)
    with Http2(node) as connection:
        stream = connection.begin("GET", "/v1/kv?prefix=k")
        assert connection.socket.recv(1, socket.MSG_PEEK)
        wait_until(lambda: len(connection.socket.recv(1 << 16, socket.MSG_PEEK)) > 1000, "the answer has begun")
        node.client.compact(node.client.put(b"k0", b"").header.revision)
        assert connection.reply(stream) is None


def test_http2_has_the_same_guards(node):
    with Http2(node) as connection:
        assert connection.ask("GET", "/v1/kv", headers=[("origin", "http://evil.example")]).status == 403
        assert connection.ask("GET", "/version", headers=[("x-raftkv-client", "a\r\nb: c")]).status == 400
        assert connection.ask("GET", "/version x").status == 400
        assert connection.ask("PUT", "/v1/kv/k", b"abc", [("content-length", "4")]).status == 400
        assert connection.ask("GET", "/nowhere").status == 404


def test_a_watch_ends_with_its_stream(make_cluster):
    (node,) = make_cluster(1, max_http_watches=1).start().nodes
    with Http2(node) as connection:
        watch = connection.begin("GET", "/v1/watch")
        connection.line(watch)
        assert connection.ask("GET", "/v1/watch").status == 503
        connection.cancel(watch)
        assert connection.line(connection.begin("GET", "/v1/watch")).startswith(b"id: ")
        assert node.stop()[0] == 0


def test_a_stream_of_http_1_0_has_no_chunks(node, prefix):
    body = as_json(create_request={"key": b64(prefix)})
    with node.open_socket(node.client_port) as connection:
        connection.sendall(b"POST /v3/watch HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        with connection.makefile("rb") as answer:
            assert b"chunked" not in b"".join(iter(answer.readline, b"\r\n"))
            assert json.loads(answer.readline())["result"]["created"]
            node.client.put(prefix, b"v")
            assert json.loads(answer.readline())["result"]["events"]


@pytest.mark.parametrize("error", [
    pytest.param(BROKEN_OFF, id="tls"),
    pytest.param(ConnectionResetError, id="plain", marks=pytest.mark.insecure("looks for TCP's reset"))])
def test_a_backup_that_is_cut_off_does_not_end_like_a_whole_one(make_cluster, error):
    (node,) = make_cluster(1).start().nodes
    for number in range(20):
        node.client.put(b"k%d" % number, b"v" * 1_000_000)
    with node.open_socket(node.client_port) as connection:
        connection.sendall(b"POST /v3/maintenance/snapshot HTTP/1.0\r\n\r\n")
        assert connection.recv(12) == b"HTTP/1.1 200"
        node.kill()
        with pytest.raises(error):
            while connection.recv(1 << 20):
                pass


def open_socket(node, path, **options):
    return contextlib.closing(websocket.create_connection(
        f"ws://{node.address}/v3/{path}", socket=node.open_socket(node.client_port), **options))


def exchange(connection, **request):
    connection.send(json.dumps(request))
    return json.loads(connection.recv())


def test_a_websocket_carries_watches_that_come_and_go(node, prefix):
    with open_socket(node, "watch") as connection:
        for watch_id, key in ((1, b"a"), (2, b"b")):
            assert exchange(connection, create_request={"key": b64(prefix + key), "watch_id": watch_id})["result"][
                "created"]
        assert exchange(connection, cancel_request={"watch_id": 1})["result"]["canceled"]
        connection.ping("there?")
        assert connection.recv_data(control_frame=True) == (websocket.ABNF.OPCODE_PONG, b"there?")
        node.client.put(prefix + b"a", b"1")
        node.client.put(prefix + b"b", b"v" * 200_000)
        result = json.loads(connection.recv())["result"]
        assert (result["watch_id"], result["events"][0]["kv"]["value"]) == ("2", b64(b"v" * 200_000))
        connection.send("not JSON")
        assert json.loads(connection.recv())["error"]["code"] == 3
        assert connection.recv_data()[0] == websocket.ABNF.OPCODE_CLOSE


def test_a_websocket_message_that_never_ends_closes_it(node):
    with open_socket(node, "watch") as connection:
        connection.send_frame(websocket.ABNF.create_frame(" " * 100_000, websocket.ABNF.OPCODE_TEXT, fin=0))
        with pytest.raises((websocket.WebSocketConnectionClosedException, *BROKEN_OFF)):
            connection.recv()


def refusals(node):
    return node.metric('raftkv_refusals_total{limit="buffer_memory"}')


def test_a_websocket_whose_requests_pile_up_is_refused_at_a_named_limit(make_cluster):
    (node,) = make_cluster(1).start().nodes
    Service(node.client, "raftkvpb.Rules").Change(
        rule={"client_limit": {"kind": "ADDRESS", "name": "127.0.0.1", "bytes_per_second": 100}})
    request = json.dumps({"create_request": {"key": b64(b"k" * 10_000)}})
    with open_socket(node, "watch") as connection, contextlib.suppress(*BROKEN_OFF):
        # The rate holds back the responses, and so the stream takes no further requests.
        wait_until(lambda: [connection.send(request) for _ in range(100)] and refusals(node), "the limit is named")
    assert refusals(node) == 1


def test_too_many_large_websocket_messages_at_once_are_refused_at_a_named_limit(make_cluster):
    (node,) = make_cluster(1).start().nodes
    with contextlib.ExitStack() as stack:
        for connection in [stack.enter_context(open_socket(node, "watch")) for _ in range(65)]:
            connection.send_frame(websocket.ABNF.create_frame(" " * 20_000, websocket.ABNF.OPCODE_TEXT, fin=0))
        wait_until(lambda: refusals(node), "the limit is named")


def test_a_websocket_renews_leases(node):
    lease = gateway.get(node, "/v3/lease/grant", {"TTL": 60})["ID"]
    with pytest.raises(websocket.WebSocketBadStatusException, match="405"):
        open_socket(node, "kv/range")
    with open_socket(node, "lease/keepalive") as connection:
        assert [exchange(connection, ID=lease)["result"]["TTL"] for _ in range(3)] == ["60"] * 3
    assert gateway.ask(node, "/v3/watch", method="GET", headers={"Connection": "Upgrade", "Upgrade": "websocket"}
                       ).status == 400


@pytest.mark.insecure("needs a client without a login")
def test_a_websocket_needs_a_login_and_the_right_site(make_cluster):
    (node,) = make_cluster(1, bcrypt_cost=4).start().nodes
    auth.enable(node.client)
    watch = {"create_request": {"key": b64(b"a")}}
    with open_socket(node, "watch") as connection:
        assert exchange(connection, **watch)["result"]["canceled"]
    with open_socket(node, "watch", subprotocols=["Bearer", auth.token_of(node.client)]) as connection:
        assert "canceled" not in exchange(connection, **watch)["result"]
    with pytest.raises(websocket.WebSocketBadStatusException, match="403"):
        open_socket(node, "watch", origin="http://evil.example")


@pytest.mark.parametrize("scheme", ["unix", "unixs"])
@pytest.mark.insecure("sets up its own listeners")
def test_a_cluster_on_unix_sockets(make_cluster, ca, scheme):
    cluster = make_cluster(3)
    certificate = ca.issue("member")
    for node in cluster.nodes:
        client_url, peer_url = (f"{scheme}://{cluster.dir}/localhost:{port}"
                                for port in (node.client_port, node.peer_port))
        node.own_flags.update({"listen-client-urls": client_url, "advertise-client-urls": client_url,
                               "listen-peer-urls": peer_url, "initial-advertise-peer-urls": peer_url})
        if scheme == "unixs":
            node.own_flags.update({"cert-file": certificate.cert, "key-file": certificate.key,
                                   "peer-cert-file": certificate.cert, "peer-key-file": certificate.key,
                                   "peer-trusted-ca-file": ca.cert})
    cluster.extra_flags["initial-cluster"] = ",".join(f"{n}={n.own_flags['listen-peer-urls']}" for n in cluster.nodes)
    node = cluster.start().nodes[0]
    path = cluster.dir / f"localhost:{node.client_port}"
    node.kill()  # leaves its sockets behind
    node.start().wait_ready()
    trust = ["--cacert", ca.cert] if scheme == "unixs" else []
    url = ("https://localhost" if trust else "http://any.name") + "/v1/kv/k"
    curl = ["curl", "-sS", "--fail", "--noproxy", "*", "--unix-socket", path, *trust]
    subprocess.run([*curl, "-X", "PUT", "-d", "v", url + "?upsert=true"], check=True)
    assert subprocess.check_output([*curl, url]) == b"v"
    if not SANITIZED:  # make test-sanitizers builds only the server with sanitizers
        subprocess.run([BIN_DIR / "raftkvctl", f"--endpoints={scheme}://{path}", *trust, "health", "--cluster"],
                       check=True)
    if not trust:
        with Client(f"unix:{path}") as client:
            assert client.get(b"k") == b"v"
    assert node.stop()[0] == 0 and not path.exists()


def test_a_file_that_is_no_socket_is_left_alone(make_cluster):
    (node,) = make_cluster(1).nodes
    path = node.cluster.dir / "precious"
    path.write_text("data")
    node.start(listen_client_urls=f"unix://{path}")
    assert node.process.wait(patient(10)) == 1 and path.read_text() == "data"
    assert f"can't listen on {path}" in node.log_text()
