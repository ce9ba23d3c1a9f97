"""A table of certificate set-ups, on which raftkv must agree with etcd, and so with Go."""

import asyncio
import contextlib
import datetime
import socket
import ssl
import subprocess
import types

import pki
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from harness.cluster import BIN_DIR, Cluster
from harness.tiers import bounds_apply
from harness.wait import wait_until
from pki import ANY, CLIENT, SERVER, authority, key_usage

pytestmark = pytest.mark.insecure("sets up TLS by itself")

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
VERSION = b"GET /version HTTP/1.1\r\nHost: kv.service.example\r\n\r\n"


def leaf(issuer, name="leaf", hosts=("127.0.0.1",), **more):
    return pki.make(name, issuer, hosts, **more)


def signed_with_sha1(pair, issuer):
    """Libraries refuse to do that, so this replaces the algorithm and the signature of an RSA issuer."""
    def with_sha1(der):
        return der.replace(bytes.fromhex("2a864886f70d01010b"), bytes.fromhex("2a864886f70d010105"))

    old = pair.certificate
    signature = issuer.private_key.sign(with_sha1(old.tbs_certificate_bytes), padding.PKCS1v15(), hashes.SHA1())
    der = with_sha1(old.public_bytes(serialization.Encoding.DER)).replace(old.signature, signature)
    return pki.Pair(x509.load_der_x509_certificate(der), pair.private_key)


def make_table():
    """Returns what the CA file holds, and {set-up: (chain that is shown, accepted as client, as server)}."""
    root, company = authority("root"), authority("company")
    issuing, sibling, middle = authority("issuing", company), authority("sibling", company), authority("middle", root)
    twins = authority("twin"), authority("twin")
    renewed = authority("renewed")
    expired_before = authority("renewed", key=renewed.private_key, days=(-30, -1))
    expired = authority("expired", days=(-30, -1))
    pinned, stranger = leaf(company, "pinned"), leaf(None, "stranger")
    no_ca, for_servers = leaf(root, "no CA"), authority("for servers", root, usages=[SERVER])
    with_rsa = authority("with RSA", key=rsa.generate_private_key(65537, 2048))
    short = authority("short", path_length=0)
    too_deep = authority("too deep", short)
    no_signer = authority("no signer", root, extensions=[key_usage("digital_signature")])
    fenced = authority("fenced", root, critical=[x509.NameConstraints([x509.DNSName("in.example")], None)])
    crossed = authority("middle", expired, key=middle.private_key)
    old_serial = x509.AuthorityKeyIdentifier(None, [x509.DirectoryName(root.certificate.subject)], 1)
    unknown = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.99999.1"), b"\x05\0")
    bare = pki.make("bare", root, extensions=[key_usage("key_cert_sign")])
    bare_root = pki.make("bare root", extensions=[key_usage("key_cert_sign")])
    both = {
        "signed by a root": ([leaf(root)], True),
        "only the issuing CA is trusted": ([leaf(issuing)], True),
        "the whole chain above the trusted CA": ([leaf(issuing), issuing, company], True),
        "another CA of the same root": ([leaf(sibling), sibling, company], False),
        "with its intermediate": ([leaf(middle), middle], True),
        "without its intermediate": ([leaf(middle)], False),
        "with spare and expired ones": ([leaf(middle), expired, stranger, middle, root], True),
        "an expired cross-signature first": ([leaf(middle), crossed, middle], True),
        "first of two CAs with one name": ([leaf(twins[0])], True),
        "second of two CAs with one name": ([leaf(twins[1])], True),
        "a CA that only has a trusted name": ([leaf(authority("root"))], False),
        "a CA and its expired copy": ([leaf(renewed)], True),
        "an expired CA": ([leaf(expired)], False),
        "the CA's old serial number": ([leaf(root, extensions=[old_serial])], True),
        "the CA's own name": ([leaf(root, "root")], True),
        "itself in the CA file": ([pinned], True),
        "signed by a trusted certificate that is no CA": ([leaf(pinned)], False),
        "self-signed": ([stranger], False),
        "an intermediate without basicConstraints": ([leaf(bare), bare], False),
        "a root without basicConstraints": ([leaf(bare_root)], False),
        "signed by a leaf": ([leaf(no_ca), no_ca], False),
        "signed by a CA that may not sign": ([leaf(no_signer), no_signer], False),
        "beyond the path length": ([leaf(too_deep), too_deep], False),
        "within name constraints": ([leaf(fenced, hosts=("127.0.0.1", "a.in.example")), fenced], True),
        "outside name constraints": ([leaf(fenced, hosts=("127.0.0.1", "a.out.example")), fenced], False),
        "expired": ([leaf(root, days=(-30, -1))], False),
        "not yet valid": ([leaf(root, days=(1, 30))], False),
        "any usage": ([leaf(root, usages=[ANY])], True),
        "an unknown critical extension": ([leaf(root, critical=[unknown])], False),
        "signed with RSA": ([leaf(with_rsa)], True),
        "signed with RSA and SHA-1": ([signed_with_sha1(leaf(with_rsa), with_rsa)], False),
        "RSA of 1024 bits": ([leaf(root, key=rsa.generate_private_key(65537, 1024))], True),
        "P-384": ([leaf(root, key=ec.generate_private_key(ec.SECP384R1()))], True),
        "Ed25519": ([leaf(root, key=ed25519.Ed25519PrivateKey.generate())], True),
        "a key usage without signatures": (
            [leaf(root, key=rsa.generate_private_key(65537, 2048), extensions=[key_usage("data_encipherment")])], True),
    }
    table = {name: (chain, accepted, accepted) for name, (chain, accepted) in both.items()} | {
        "for servers only": ([leaf(root, usages=[SERVER])], False, True),
        "for clients only": ([leaf(root, usages=[CLIENT])], True, False),
        "of a CA for servers only": ([leaf(for_servers, usages=[SERVER, CLIENT]), for_servers], False, True),
        "the host only as common name": ([leaf(root, "127.0.0.1", hosts=())], True, False),
        "the address as a DNS name": ([leaf(root, hosts=(x509.DNSName("127.0.0.1"),))], True, False),
    }
    return [expired_before, root, issuing, *twins, renewed, expired, pinned, short, with_rsa, bare_root], table, root


@pytest.fixture(scope="module")
def setups(tmp_path_factory):
    directory = tmp_path_factory.mktemp("certificates")
    trusted, table, root = make_table()
    ca_file = directory / "trusted.crt"
    ca_file.write_bytes(b"# A bundle with comments\n" + b"\nsubject=next\n".join(pair.pem for pair in trusted))
    files = {name: pki.save(directory, str(number), *row[0]) for number, (name, row) in enumerate(table.items())}
    return types.SimpleNamespace(ca_file=ca_file, table=table, files=files, own=pki.save(directory, "own", leaf(root)),
                                 root=root, directory=directory)


def serve(setups, etcd):
    cluster = Cluster(1, etcd=etcd)
    (node,) = cluster.nodes
    cert, key = setups.own
    node.serve_https(types.SimpleNamespace(cert=cert, key=key), trusted_ca_file=setups.ca_file, peer_cert_file=cert,
                     peer_key_file=key, peer_trusted_ca_file=setups.ca_file)
    url = f"https://127.0.0.1:{node.peer_port}"
    node.own_flags.update({"listen-peer-urls": url, "initial-advertise-peer-urls": url, "initial-cluster": f"n1={url}"})
    return cluster


@pytest.fixture(scope="module")
def node(setups):
    with serve(setups, None) as cluster:
        yield cluster.start().nodes[0]


def context_for(side, files, protocols):
    context = ssl.SSLContext(side)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.set_alpn_protocols(protocols)
    if files:
        context.load_cert_chain(*files)
    return context


def is_let_in(port, files, protocols):
    context = context_for(ssl.PROTOCOL_TLS_CLIENT, files, protocols)
    with socket.create_connection(("127.0.0.1", port), timeout=20) as plain:
        try:
            with context.wrap_socket(plain) as connection:
                connection.sendall(PREFACE if "h2" in protocols else VERSION)
                answer = connection.recv(12)
        except (ssl.SSLError, ConnectionError):
            return False
    assert answer in (b"", b"HTTP/1.1 200") or "h2" in protocols, answer
    return bool(answer)


def test_servers_accept_the_same_clients(setups, node):
    with serve(setups, "/usr/bin/etcd") as cluster:
        (etcd,) = cluster.start().nodes
        ports = {"etcd's clients": (etcd.client_port, ["http/1.1"]), "etcd's peers": (etcd.peer_port, ["http/1.1"]),
                 "HTTP/1": (node.client_port, ["http/1.1"]), "HTTP/2": (node.client_port, ["h2"]),
                 "calls of peers": (node.peer_port, ["h2"]),
                 "Raft's stream": (node.peer_port, ["raftkv-raft-stream", "h2"])}
        wrong = [(name, where) for name, (_, accepted, _) in setups.table.items()
                 for where, (port, protocols) in ports.items()
                 if is_let_in(port, setups.files[name], protocols) != accepted]
    assert wrong == []
    assert not any(is_let_in(port, None, protocols) for port, protocols in list(ports.values())[2:])


def trusts(program, ca_file, files):
    """Returns whether the program speaks to a server with this certificate."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(20)
        endpoint = f"--endpoints=https://127.0.0.1:{listener.getsockname()[1]}"
        with subprocess.Popen([program, endpoint, f"--cacert={ca_file}", "get", "k"],
                              stderr=subprocess.DEVNULL) as process, contextlib.closing(listener.accept()[0]) as plain:
            plain.settimeout(20)
            try:
                with context_for(ssl.PROTOCOL_TLS_SERVER, files, ["h2"]).wrap_socket(plain, server_side=True) as tls:
                    return tls.recv(3) == b"PRI"
            except (ssl.SSLError, ConnectionError):
                return False
            finally:
                process.kill()


def test_tools_accept_the_same_servers(setups):
    wrong = [(name, program) for name, (_, _, accepted) in setups.table.items()
             for program in ("etcdctl", BIN_DIR / "raftkvctl")
             if trusts(program, setups.ca_file, setups.files[name]) != accepted]
    assert wrong == []


def test_a_revoked_authority_above_the_trusted_one_counts(make_cluster, tmp_path):
    root = authority("root")
    upper = authority("upper", root)
    lower = authority("lower", upper)
    now = datetime.datetime.now(datetime.timezone.utc)
    revoked = x509.RevokedCertificateBuilder(upper.certificate.serial_number, now).build()
    tomorrow = now + datetime.timedelta(1)
    crl = x509.CertificateRevocationListBuilder(root.certificate.subject, now, tomorrow, [], [revoked])
    (tmp_path / "crl").write_bytes(crl.sign(root.private_key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
    cert, key = own = pki.save(tmp_path, "own", leaf(root))
    (node,) = make_cluster(1).nodes
    node.serve_https(types.SimpleNamespace(cert=cert, key=key), client_crl_file=tmp_path / "crl",
                     trusted_ca_file=pki.save(tmp_path, "ca", root, upper, lower)[0])
    node.start().wait_ready()
    assert is_let_in(node.client_port, own, ["http/1.1"])
    assert not is_let_in(node.client_port, pki.save(tmp_path, "client", leaf(lower)), ["http/1.1"])


def test_each_refusal_is_logged_once_with_reason_address_and_subject(make_cluster, setups):
    cert, key = setups.own
    (node,) = make_cluster(1).nodes
    node.serve_https(types.SimpleNamespace(cert=cert, key=key), trusted_ca_file=setups.ca_file)
    node.start().wait_ready()
    forger = pki.save(setups.directory, "forger", leaf(None, "x\nforged line\x1b[2J"))
    shown = {"needs basicConstraints": setups.files["a root without basicConstraints"],
             "has expired": setups.files["expired"], "lacks clientAuth": setups.files["for servers only"],
             "unknown authority, 'CN=sibling'": setups.files["another CA of the same root"],
             "did not return a certificate": None, "forged line": forger}
    for files in [*shown.values()] * 5:
        assert not is_let_in(node.client_port, files, ["http/1.1"])
    node.stop()
    for reason in shown:
        (line,) = [line for line in node.log_text().splitlines() if reason in line]
        assert "refused a TLS connection address=127.0.0.1:" in line and "\x1b" not in line
        assert 'subject="CN=' in line or shown[reason] is None


@pytest.mark.deadline(120)
@pytest.mark.perf
def test_a_storm_of_connections_waits(setups, node):
    # The node gives a handshake 10 s, and this one thread must finish them all.
    count = 1500 if bounds_apply() else 150
    contexts = [context_for(ssl.PROTOCOL_TLS_CLIENT, setups.own, [protocol]) for protocol in ("h2", "http/1.1")]
    loop = asyncio.new_event_loop()

    async def greet(number, plain):
        """Drives TLS by hand, because asyncio's own takes 256 KB for each connection."""
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        tls = contexts[number % 2].wrap_bio(incoming, outgoing)
        for step in (tls.do_handshake, lambda: tls.write((PREFACE, VERSION)[number % 2]), lambda: tls.read(1)):
            while True:
                try:
                    step()
                    break
                except ssl.SSLWantReadError:
                    await loop.sock_sendall(plain, outgoing.read())
                    data = await loop.sock_recv(plain, 8192)
                    assert data, "the node has closed the connection"
                    incoming.write(data)

    async def storm(connections):
        await asyncio.gather(*(greet(*each) for each in enumerate(connections)))

    with contextlib.ExitStack() as stack:
        stack.callback(loop.close)
        connections = [stack.enter_context(socket.create_connection(("127.0.0.1", node.client_port)))
                       for _ in range(count)]
        for connection in connections:
            connection.setblocking(False)
        loop.run_until_complete(storm(connections))


@pytest.mark.parametrize("hosts", [(), ("127.0.0.1",), ("localhost",)], ids=("no host", "address", "name"))
def test_members_may_call_with_a_certificate_for_clients_only(make_cluster, tmp_path, hosts):
    """The CA file has only the issuing CA, too."""
    issuing = authority("issuing", authority("company"))
    ca_file, _ = pki.save(tmp_path, "ca", issuing)
    cluster = make_cluster(3)
    for node in cluster.nodes:
        cert, key = pki.save(tmp_path, node.name, leaf(issuing, usages=[SERVER]))
        client_cert, client_key = pki.save(tmp_path, f"{node}-client", leaf(issuing, hosts=hosts, usages=[CLIENT]))
        url = f"https://127.0.0.1:{node.peer_port}"
        node.own_flags.update({
            "listen-peer-urls": url, "initial-advertise-peer-urls": url, "peer-cert-file": cert, "peer-key-file": key,
            "peer-client-cert-file": client_cert, "peer-client-key-file": client_key, "peer-trusted-ca-file": ca_file})
    cluster.extra_flags["initial-cluster"] = ",".join(f"{n}=https://127.0.0.1:{n.peer_port}" for n in cluster.nodes)
    cluster.start().follower().client.put(b"k", b"v")


@pytest.mark.parametrize("host, own_host, why", [
    ("127.0.0.1", "elsewhere.example", "not valid for 127.0.0.1, but for elsewhere.example"),
    ("127.0.0.1", x509.DNSName("127.0.0.1"), "as a DNS name, which matches no address; reissue it with IP:127.0.0.1"),
    ("localhost", "local*", "a partial wildcard, which matches no host")], ids=("other", "address", "wildcard"))
def test_a_member_says_why_it_refuses_another_ones_certificate(make_cluster, tmp_path, host, own_host, why):
    root = authority("root")
    cert, key = pki.save(tmp_path, "peer", leaf(root, hosts=(own_host,)))
    cluster = make_cluster(2, peer_cert_file=cert, peer_key_file=key,
                           peer_trusted_ca_file=pki.save(tmp_path, "ca", root)[0])
    cluster.extra_flags["initial-cluster"] = ",".join(f"{n}=https://{host}:{n.peer_port}" for n in cluster.nodes)
    for node in cluster.nodes:
        node.start()
    wait_until(lambda: any(why in node.log_text() for node in cluster.nodes), "a member says what is wrong", 25)
