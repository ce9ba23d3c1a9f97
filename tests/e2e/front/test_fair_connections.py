"""A client that leaks connections keeps nobody else out, and the operator can find and disconnect it."""

import contextlib
import json
import resource
import socket
import ssl

import pytest
from harness import auth
from harness.certificates import Authority
from harness.cluster import STEADY
from harness.raw_grpc import DATA, END_STREAM, SETTINGS, begin, frame, prefix
from harness.sanitizers import SANITIZED, patient
from harness.tools import asked, raftkvctl, run_raftkvctl, wait_for_event
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only,
              pytest.mark.insecure("tells clients apart by their addresses, with and without TLS")]

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, b"", 0)
VERSION = b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"
REST_WATCH = b"GET /v1/watch?key=w HTTP/1.1\r\nHost: localhost\r\n\r\n"
AS_ROOT = f"--user=root:{auth.ROOT_PASSWORD}"
OWN = "127.0.0.1"  # raftkvctl connects from here


def call(stream, path, request, flags=END_STREAM, **metadata):
    return begin(stream, path, **metadata) + frame(DATA, prefix(len(request)) + request, stream, flags)


WATCH = PREFACE + call(1, b"/etcdserverpb.Watch/Watch", b"\x0a\x03\x0a\x01w", flags=0)


class Peer:
    """A connection from an address of the test's choice."""

    def __init__(self, port, source, tls=None):
        self.socket = socket.create_connection(("127.0.0.1", port), patient(20), (source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self._stream = -1

    def close(self):
        self.socket.close()

    def ask(self, request, expected):
        self.socket.sendall(request)
        seen = b""
        while expected not in seen:
            data = self.socket.recv(65536)
            if not data:
                raise ConnectionResetError(f"closed after {seen!r}")
            seen += data
        return self

    def get(self, **metadata):
        """Reads the key `ak` with gRPC."""
        self._stream += 2
        request = call(self._stream, b"/etcdserverpb.KV/Range", b"\x0a\x02ak", **metadata)
        return self.ask((PREFACE if self._stream == 1 else b"") + request, b"the value")

    def version(self):
        return self.ask(VERSION, b"}")

    def is_closed(self):
        self.socket.setblocking(False)
        try:
            while self.socket.recv(65536):
                pass
            return True
        except (BlockingIOError, ssl.SSLWantReadError):
            return False
        except OSError:
            return True
        finally:
            self.socket.settimeout(patient(20))


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:
        yield lambda *arguments: stack.enter_context(contextlib.closing(Peer(*arguments)))


def leak(connect, port, count, first_bytes, tls=None, source=OWN):
    for _ in range(count):
        with contextlib.suppress(OSError):
            peer = connect(port, source, tls)
            if first_bytes:
                peer.socket.sendall(first_bytes)
                peer.socket.recv(1)


def connections_of(node, address, *flags):
    return sum(row["connections"] for row in asked(node, "clients", *flags)["clients"]
               if row["client"]["address"] == address)


@pytest.mark.parametrize("first_bytes, port_name, uses_tls, lacks", [
    (b"", "client_port", False, "files"), (PREFACE, "client_port", False, "files"),
    (VERSION, "client_port", False, "files"), (VERSION, "http_port", False, "files"),
    (PREFACE, "client_port", True, "files"), (WATCH, "client_port", False, "files"),
    pytest.param(PREFACE, "client_port", False, "memory",
                 marks=pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own"))],
    ids=["silent", "http2", "http1", "http-port", "tls", "watches", "memory"])
def test_a_leak_keeps_nobody_out_and_is_named(make_cluster, connect, tmp_path, first_bytes, port_name, uses_tls, lacks):
    (node,) = make_cluster(1, **STEADY).nodes
    if lacks == "files":
        node.open_files = (1024, 1024)
    elif resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 8192:
        pytest.skip("needs 8,192 open files")
    else:
        node.own_flags.update({"memory-limit-bytes": 64 << 20, "processors": 2})
    tls = None
    if uses_tls:
        authority = Authority(tmp_path)
        tls = ssl.create_default_context(cafile=authority.cert)
        node.serve_https(authority.issue("server"), listen_client_urls=f"http://{node.address},https://{node.address}")
    node.start().wait_ready().client.put(b"ak", b"the value")
    port = getattr(node, port_name)
    grpc_clients = [connect(node.client_port, "127.0.0.2").get()]
    http_clients = [connect(port, "127.0.0.2").version()]

    leak(connect, port, 320 if lacks == "files" else 2500, first_bytes, tls)
    for number in range(30):
        grpc_clients.append(connect(node.client_port, f"127.0.0.{3 + number // 3}", tls).get())
        leak(connect, port, 3, first_bytes, tls)
    http_clients.append(connect(port, "127.0.0.2").version())
    leak(connect, port, 100, first_bytes, tls)
    for each in grpc_clients:
        each.get()
    for each in http_clients:
        each.version()

    # On a slow machine, the first silent connections have timed out by now.
    wait_until(lambda: connections_of(node, OWN) > 50 or leak(connect, port, 100, first_bytes, tls),
               "the leak is listed")
    assert connections_of(node, "127.0.0.3") == 3
    doctor = run_raftkvctl([node], "doctor")
    assert f"{OWN} now holds the most" in doctor.stdout.decode() and not doctor.stderr, doctor
    wait_for_event(node, f"{OWN} holds the most connections")
    node.wait_for_log(f"{OWN} holds the most connections")


def test_a_connection_that_is_closed_for_others_still_gets_its_last_response(make_cluster, connect):
    (node,) = make_cluster(1, **STEADY).nodes
    node.open_files = (1024, 1024)
    node.start().wait_ready().client.put(b"large", b"v" * 400_000 + b"the end")
    slow = connect(node.client_port, OWN)
    slow.socket.sendall(b"GET /v1/kv/large HTTP/1.1\r\nHost: localhost\r\n\r\n")
    slow.socket.recv(1)
    leak(connect, node.client_port, 320, VERSION)
    slow.ask(b"", b"the end")
    wait_until(slow.is_closed, "it has made room for another")


def test_requests_that_wait_for_their_rate_leave_connections_for_others(make_cluster, connect):
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 2048:
        pytest.skip("needs 2,048 open files")
    (node,) = make_cluster(1, **STEADY).nodes
    node.open_files = (2048, 2048)  # With fewer, the descriptors run out before HTTP's own limit is reached.
    node.start().wait_ready().client.put(b"ak", b"the value")
    raftkvctl([node], "limit", "set", "--address=127.0.0.2", "--bytes=100kB")
    put = b"PUT /v1/kv/large?upsert=true HTTP/1.1\r\nHost: localhost\r\nContent-Length: 900000\r\n\r\n"
    connect(node.client_port, "127.0.0.2").ask(put + bytes(900_000), b"200 OK")  # the next calls wait for 8 s
    get = b"GET /v1/kv/ak HTTP/1.1\r\nHost: localhost\r\n\r\n"
    for _ in range(1000):
        with contextlib.suppress(OSError):
            connect(node.client_port, "127.0.0.2").socket.sendall(get)
    # An idle connection would make room, so each of these stays busy with a watch.
    for _ in range(3):
        connect(node.client_port, "127.0.0.3").ask(get, b"the value").version().ask(REST_WATCH, b"200")


def test_a_user_who_leaks_leaves_room_for_another_at_the_same_address(make_cluster, connect):
    cluster = make_cluster(1, bcrypt_cost=4, **STEADY)
    (node,) = cluster.nodes
    node.open_files = (1024, 1024)
    cluster.start()
    node.client.put(b"ak", b"the value")
    leaker = {"token": auth.secure(cluster)[0][1].encode()}
    other = {"token": cluster.metadata[0][1].encode()}
    leaked = [connect(node.client_port, "127.0.0.2").get(**leaker) for _ in range(200)]
    assert not any(each.is_closed() for each in leaked[:50]), "a client that is alone keeps what it has"
    modest = connect(node.client_port, "127.0.0.2").get(**other)
    for _ in range(100):
        connect(node.client_port, "127.0.0.2").get(**leaker)
    modest.get(**other)
    node.wait_for_log("u@127.0.0.2 holds the most connections")


def test_disconnect_closes_every_protocol_at_every_member(make_cluster, connect):
    cluster = make_cluster(3, **STEADY).start()
    first, _, last = cluster.nodes
    first.client.put(b"ak", b"the value")
    peers = [peer for node in cluster.nodes for peer in (
        connect(node.client_port, "127.0.0.2"), connect(node.client_port, "127.0.0.2").get(),
        connect(node.client_port, "127.0.0.2").ask(REST_WATCH, b"200"), connect(node.http_port, "127.0.0.2").version())]
    bystander = connect(first.client_port, "127.0.0.3").get()
    wait_until(lambda: connections_of(first, "127.0.0.2") == 12, "all connections are listed")
    command = ([first], "disconnect", "--address", "127.0.0.2")
    done = run_raftkvctl(*command)
    said = done.stdout.decode()
    # A busy member may not have responded in time. The command then fails, and the operator repeats it.
    wait_until(lambda: done.returncode == 0 or run_raftkvctl(*command).returncode == 0, "all members respond")
    wait_until(lambda: all(each.is_closed() for each in peers), f"all are closed: {said}")
    assert f"{first.name}: closed 4 connections" in said and "limit set --address 127.0.0.2" in said
    bystander.get()
    wait_until(lambda: sum("has disconnected the address 127.0.0.2, connections=4" in event["text"]
                           for event in asked(first, "events")["events"]) == 3, "each member has an event")

    last.kill()
    own = connect(first.client_port, OWN).get()
    done = run_raftkvctl([first], "disconnect", "--address", OWN, "-w", "json")
    assert done.returncode == 1 and f"may still be connected to {last.name}" in done.stderr.decode()
    assert json.loads(done.stdout)["closed"][0]["connections"] >= 1
    wait_until(own.is_closed, "the other connection from the operator's address is closed")


def test_only_root_disconnects_a_user_or_a_certificate(make_cluster, connect, tmp_path):
    cluster = make_cluster(1, bcrypt_cost=4, audit_log=tmp_path / "audit", audit_level="write")
    (node,) = cluster.nodes
    authority = Authority(tmp_path)
    node.serve_https(authority.issue("server"), listen_client_urls=f"http://{node.address},https://{node.address}",
                     trusted_ca_file=authority.cert)
    tls = ssl.create_default_context(cafile=authority.cert)
    certificate = authority.issue("batch")
    tls.load_cert_chain(certificate.cert, certificate.key)
    cluster.start()
    node.client.put(b"ak", b"the value")
    of_user = connect(node.client_port, "127.0.0.2").get(token=auth.secure(cluster)[0][1].encode())
    of_certificate = connect(node.client_port, "127.0.0.2", tls).version()
    assert "needs the role root" in raftkvctl([node], f"--user=u:{auth.PASSWORD}", "disconnect", "--user=u", code=1)
    assert "put --user before the command" in raftkvctl([node], "disconnect", AS_ROOT, code=2)
    assert "without a port" in raftkvctl([node], "disconnect", "--address=127.0.0.2:80", code=2)
    assert not of_user.is_closed()
    raftkvctl([node], AS_ROOT, "disconnect", "--user=u")
    wait_until(of_user.is_closed, "the user is disconnected")
    of_certificate.version()
    assert "closed 1 connection\n" in raftkvctl([node], AS_ROOT, "disconnect", "--certificate=batch")
    wait_until(of_certificate.is_closed, "the certificate is disconnected")
    wait_until(lambda: any("Activity/Disconnect" in line and "batch" in line and "root" in line
                           for line in (tmp_path / "audit").read_text().splitlines()), "the audit log has it")
