"""TLS on the client port, as the clients that people have use it, and as strangers try to."""

import concurrent.futures
import json
import os
import select
import socket
import ssl
import subprocess

import pytest
from harness.background import Background
from harness.certificates import Authority
from harness.client import Client, RpcFailed
from harness.wait import wait_until

pytestmark = pytest.mark.insecure("sets up TLS and logins by itself")

GRPC, HTTPS = "h2", "http/1.1"  # what a client offers to speak (ALPN)


@pytest.fixture
def ca(tmp_path):
    return Authority(tmp_path / "ca")


@pytest.fixture
def start(make_cluster):
    """start(certificate, flag=value...) gives a node whose clients use TLS."""
    def start_node(certificate, **flags):
        node = make_cluster(1).nodes[0]
        node.serve_https(certificate, **flags)
        node.start().wait_ready()
        return node
    return start_node


# The clients that people have.


def grpc_client(node, ca, certificate=None):
    return Client(node.address, credentials=ca.credentials(certificate))


def curl(node, ca, certificate=None, path="/version", *more, **kwargs):
    own = ["--cert", certificate.cert, "--key", certificate.key] if certificate else []
    return subprocess.run(
        ["curl", "--silent", "--show-error", "--fail", "--max-time", "10", "--cacert", ca.cert,
         *own, *more, f"https://{node.address}{path}"],
        capture_output=True, timeout=20, check=False, **kwargs)


def etcdctl(node, ca, certificate, *words):
    own = [f"--cert={certificate.cert}", f"--key={certificate.key}"] if certificate else []
    return subprocess.run(
        ["etcdctl", f"--endpoints=https://{node.address}", f"--cacert={ca.cert}", *own,
         "--command-timeout=5s", *words],
        capture_output=True, text=True, timeout=20, check=False)


def client_context(ca, certificate, protocol):
    context = ssl.create_default_context(cafile=ca.cert)
    context.set_alpn_protocols([protocol])
    if certificate:
        context.load_cert_chain(certificate.cert, certificate.key)
    return context


def connect(node, context):
    plain = socket.create_connection(("127.0.0.1", node.client_port), timeout=10)
    try:
        return context.wrap_socket(plain, server_hostname="127.0.0.1")
    finally:
        plain.close()  # where it was wrapped, this does nothing


def greet(node, ca, certificate, protocol, **versions):
    """Connects and has the node say something. Returns the certificate that it showed.

    With TLS 1.3 a client learns only then whether its own certificate was accepted."""
    context = client_context(ca, certificate, protocol)
    for name, version in versions.items():
        setattr(context, name, version)
    with connect(node, context) as connection:
        if protocol == HTTPS:
            connection.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
        else:
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
        if not connection.recv(1):
            raise ConnectionResetError("the node closed the connection")
        return connection.getpeercert(binary_form=True)


def is_refused(node, ca, certificate, protocol, **versions):
    try:
        greet(node, ca, certificate, protocol, **versions)
        return False
    except OSError:  # ssl's errors too
        return True


def shown(certificate):
    return ssl.PEM_cert_to_DER_cert(certificate.cert.read_text())


@pytest.mark.asan
def test_all_kinds_of_clients_use_one_port(start, ca):
    me = ca.issue("me")
    node = start(ca.issue("server"), trusted_ca_file=ca.cert, client_cert_auth="true")
    assert etcdctl(node, ca, me, "put", "a", "1").stdout == "OK\n"
    with grpc_client(node, ca, me) as client:
        assert client.get(b"a") == b"1"
        large = os.urandom(700_000)
        done = curl(node, ca, me, "/v1/kv/large?upsert=true", "--request", "PUT", "--data-binary", "@-",
                    "--header", "Content-Type: application/octet-stream", input=large)
        assert done.returncode == 0, done.stderr
        assert client.get(b"large") == large
    assert curl(node, ca, me, "/v1/kv/large", "--header",
                "Accept: application/octet-stream").stdout == large
    watch = subprocess.Popen(
        ["curl", "--silent", "--no-buffer", "--cacert", ca.cert, "--cert", me.cert, "--key", me.key,
         "--data", '{"create_request":{"key":"YQ=="}}', f"https://{node.address}/v3/watch"],
        stdout=subprocess.PIPE)
    try:
        assert json.loads(watch.stdout.readline())["result"]["created"]
        assert etcdctl(node, ca, me, "put", "a", "2").returncode == 0
        assert json.loads(watch.stdout.readline())["result"]["events"][0]["kv"]["value"] == "Mg=="
    finally:
        watch.kill()
        watch.wait()


def test_a_client_without_tls_is_told(start, ca):
    node = start(ca.issue("server"))
    with pytest.raises(RpcFailed):
        node.client.get(b"a", timeout_s=3)
    done = subprocess.run(["curl", "--silent", f"http://{node.address}/version"],
                          capture_output=True, text=True, timeout=10, check=False)
    assert "https://" in done.stdout


def test_http_urls_may_be_https_too(start, ca):
    server = ca.issue("server")
    node = start(server)
    node.stop()
    node.start(listen_http_urls=f"https://127.0.0.1:{node.http_port}",
               advertise_http_urls=f"https://127.0.0.1:{node.http_port}")
    node.client_port, client_port = node.http_port, node.client_port
    wait_until(lambda: not is_refused(node, ca, None, HTTPS), "it serves HTTPS")
    assert greet(node, ca, None, HTTPS) == shown(server)
    node.client_port = client_port


def test_certificates_without_an_https_url_are_warned_about(start, ca):
    node = start(ca.issue("server"))
    node.stop()
    node.start(listen_client_urls=f"http://{node.address}").wait_ready()
    assert node.client.get(b"a") is None
    node.wait_for_log("clients are served without TLS")


def test_who_must_not_come_in(start, ca, tmp_path):
    """On gRPC and HTTPS alike, while one who may is served."""
    friend = ca.issue("friend", names="DNS:ok.example")
    stranger = Authority(tmp_path / "other").issue("friend", names="DNS:ok.example")
    revoked = ca.issue("revoked", names="DNS:ok.example")
    elsewhere = ca.issue("elsewhere", common_name="ok.example", names="DNS:other.example")
    node = start(ca.issue("server"), trusted_ca_file=ca.cert, client_crl_file=ca.revoke(revoked),
                 client_cert_allowed_hostname="no.example,ok.example")
    for protocol in (GRPC, HTTPS):
        greet(node, ca, friend, protocol)
        for certificate in (None, stranger, revoked, elsewhere):
            assert is_refused(node, ca, certificate, protocol), (protocol, certificate)
            assert is_refused(node, ca, certificate, protocol,
                              maximum_version=ssl.TLSVersion.TLSv1_2), (protocol, certificate)
    assert etcdctl(node, ca, friend, "put", "a", "1").returncode == 0
    assert curl(node, ca, friend).returncode == 0
    unwelcome = (None, stranger, revoked, elsewhere)
    with concurrent.futures.ThreadPoolExecutor(len(unwelcome)) as pool:  # each tries until its timeout
        tries = list(pool.map(lambda certificate: etcdctl(node, ca, certificate, "put", "a", "2"), unwelcome))
    assert all(done.returncode != 0 for done in tries), tries
    for certificate in unwelcome:
        assert curl(node, ca, certificate).returncode != 0
    with grpc_client(node, ca, friend) as client:
        assert client.get(b"a") == b"1"


def test_versions(start, ca):
    server = ca.issue("server")
    node = start(server)
    old = subprocess.run(
        ["openssl", "s_client", "-tls1_1", "-cipher", "ALL:@SECLEVEL=0", "-connect", node.address],
        input="", capture_output=True, text=True, timeout=10, check=False)
    assert "alert protocol version" in old.stderr
    tls_1_2 = {"maximum_version": ssl.TLSVersion.TLSv1_2}
    for protocol in (GRPC, HTTPS):
        assert greet(node, ca, None, protocol, **tls_1_2) == shown(server)
    node.stop()
    node.start(tls_min_version="TLS1.3").wait_ready()
    for protocol in (GRPC, HTTPS):
        assert greet(node, ca, None, protocol) == shown(server)
        with pytest.raises(ssl.SSLError, match="PROTOCOL_VERSION"):
            greet(node, ca, None, protocol, **tls_1_2)


def test_cipher_suites(start, ca):
    node = start(ca.issue("server"), cipher_suites="TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")
    for protocol in (GRPC, HTTPS):
        context = client_context(ca, None, protocol)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        with connect(node, context) as connection:
            assert connection.cipher()[0] == "ECDHE-ECDSA-AES256-GCM-SHA384"
        context.set_ciphers("ECDHE-ECDSA-AES128-GCM-SHA256")
        with pytest.raises(ssl.SSLError):
            connect(node, context)
    node.stop()
    node.start(cipher_suites="TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305, TLS_RSA_WITH_3DES_EDE_CBC_SHA",
               tls_max_version="TLS1.2").wait_ready()
    with connect(node, client_context(ca, None, GRPC)) as connection:
        assert connection.cipher()[:2] == ("ECDHE-ECDSA-CHACHA20-POLY1305", "TLSv1.2")
    node.stop()
    node.start(cipher_suites="TLS_AES_128_GCM_SHA256").wait_ready()
    greet(node, ca, None, GRPC)
    assert is_refused(node, ca, None, GRPC, maximum_version=ssl.TLSVersion.TLSv1_2)
    node.stop()
    node.start(cipher_suites="TLS_NONSENSE")
    assert node.process.wait(10) != 0
    assert "--cipher-suites: 'TLS_NONSENSE'" in node.log_tail(500)


def test_metadata_without_end(start, ca):
    """As without TLS (test_limits.py): it is not waited for."""
    node = start(ca.issue("server"))
    frame = b"\x00\x3e\x80\x09\0\0\0\0\x01" + bytes(16_000)  # CONTINUATION
    with connect(node, client_context(ca, None, GRPC)) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
                           b"\0\0\x08\x01\0\0\0\0\x01\x00\x01h\x7f\x81\xff\xff\x7f")
        with pytest.raises(OSError):
            for _ in range(10_000):
                connection.sendall(frame)
    node.wait_for_log("a call's metadata is damaged or too long")
    with grpc_client(node, ca) as client:
        client.put(b"a", b"1")


class Visitors(Background):
    """Connect again and again, on both protocols, until they are stopped."""

    def __init__(self, node, ca, certificate):
        self.count = 0
        self.failures = []
        super().__init__(*((self._visit, node, ca, certificate, protocol)
                           for protocol in (GRPC, HTTPS)))

    def _visit(self, node, ca, certificate, protocol):
        while not self._stop.is_set():
            try:
                greet(node, ca, certificate, protocol)
                self.count += 1
            except OSError as error:
                self.failures.append((protocol, repr(error)))

    def wait_for_more(self, more=20):
        goal = self.count + more
        wait_until(lambda: self.count >= goal, "more connections were made")


@pytest.mark.asan
def test_files_are_replaced_while_clients_come(start, ca, tmp_path):
    me, other = ca.issue("me"), ca.issue("other")
    server, renewed = ca.issue("server"), ca.issue("renewed")
    accepted = tmp_path / "accepted.crt"
    accepted.write_bytes(ca.cert.read_bytes())
    node = start(server, trusted_ca_file=accepted, client_crl_file=ca.revoke())

    def everywhere(condition, what):
        for protocol in (GRPC, HTTPS):
            wait_until(lambda p=protocol: condition(p), f"{what} ({protocol})", 10)

    with Visitors(node, ca, me) as visitors, grpc_client(node, ca, other) as connected:
        connected.put(b"a", b"1")
        # The certificate first, and its key when the node has seen that the two don't match.
        renewed.cert.replace(server.cert)
        wait_until(lambda: "is not the key to the certificate" in node.log_text(), "it says so")
        visitors.wait_for_more()
        renewed.key.replace(server.key)
        everywhere(lambda p: greet(node, ca, me, p) == shown(server), "the new one is shown")

        new_ca = Authority(tmp_path / "new", "new CA")
        friend = new_ca.issue("friend")
        everywhere(lambda p: is_refused(node, ca, friend, p), "the new CA is not accepted yet")
        both = tmp_path / "both.crt"
        both.write_bytes(ca.cert.read_bytes() + new_ca.cert.read_bytes())
        both.replace(accepted)
        everywhere(lambda p: not is_refused(node, ca, friend, p), "the new CA is accepted")

        ca.revoke(other)
        everywhere(lambda p: is_refused(node, ca, other, p), "the revoked one is refused")
        visitors.wait_for_more()
        assert connected.get(b"a") == b"1", "open connections stay"
    assert not visitors.failures, visitors.failures[:5]


def first_message(context):
    """What a client says first."""
    sent = ssl.MemoryBIO()
    client = context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="127.0.0.1")
    with pytest.raises(ssl.SSLWantReadError):
        client.do_handshake()
    return sent.read()


@pytest.mark.deadline(90)
def test_silent_connections_hold_up_nobody(start, ca):
    """They say nothing, or half of a first message, or nothing more after it."""
    node = start(ca.issue("server"), trusted_ca_file=ca.cert)
    me = ca.issue("me")
    for_grpc, for_http = (first_message(client_context(ca, me, p)) for p in (GRPC, HTTPS))
    # Few send a whole first message, because the node signs each answer while other clients wait.
    starts = [b"", for_grpc[:100], b"", for_http[:-1], b""] * 8 + [for_grpc, for_http]
    silent = [socket.create_connection(("127.0.0.1", node.client_port)) for _ in range(2000)]
    closed = select.poll()
    for number, connection in enumerate(silent):
        closed.register(connection, select.POLLRDHUP)
        connection.sendall(starts[number % len(starts)])
    with grpc_client(node, ca, me) as client:
        for _ in range(3):
            greet(node, ca, me, GRPC)
            greet(node, ca, me, HTTPS)
            client.put(b"a", b"1", timeout_s=10)
    # A client that had to wait for a silent one would have waited until that was closed, after 10 s.
    assert closed.poll(0) == []
    wait_until(lambda: len(closed.poll(0)) == len(silent),
               lambda: f"all are closed; {len(closed.poll(0))} are", 15)
    for connection in silent:
        connection.close()


def test_a_burst_of_records_is_read_to_its_end_whatever_its_size(start, ca):
    """The node reads ahead. A record that stays in OpenSSL's buffer would wake nobody."""
    node = start(ca.issue("server"))
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = client_context(ca, None, HTTPS).wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    with socket.create_connection(("127.0.0.1", node.client_port), timeout=30) as plain:
        def exchange(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    plain.sendall(outgoing.read())
                    assert incoming.write(plain.recv(65536)), "the node has closed the connection"

        exchange(tls.do_handshake)
        for record_bytes in (100, 3000, 16384):
            for size in range(1000, 110_000, 4000):
                request = (b"POST /v3/kv/range HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n" % size
                           + b'{"key": "YQ=="}'.rjust(size))
                for begin in range(0, len(request), record_bytes):
                    tls.write(request[begin:begin + record_bytes])
                response = b""
                while b"}" not in response:
                    response += exchange(lambda: tls.read(65536))
                assert response.startswith(b"HTTP/1.1 200"), (record_bytes, size, response)
