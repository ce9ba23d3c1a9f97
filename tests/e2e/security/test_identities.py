"""Who a client is: by its certificate, a JSON web token, or a simple token."""

import base64
import hmac
import json
import subprocess
import time

import grpc
import pytest
from harness.auth import BAD_TOKEN, DENIED, OK, Auth, enable, log_in, outcome, wait_until_all_know
from harness.certificates import Authority
from harness.client import Client
from harness.cluster import Cluster

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("sets up TLS and logins by itself")]


def openssl(*arguments, stdin=None):
    return subprocess.run(["openssl", *arguments], input=stdin, capture_output=True, check=True).stdout


# --- Certificates ---------------------------------------------------------------------------------
# Authority.issue puts "/CN=" before a name, so "root/CN=u" gives the subject /CN=root/CN=u.


def test_the_last_common_name_is_the_user(make_cluster, tmp_path):
    ca = Authority(tmp_path / "ca")
    (node,) = make_cluster(1, bcrypt_cost=4).nodes
    node.serve_https(ca.issue("server"), trusted_ca_file=ca.cert, client_cert_auth="true", audit_log=tmp_path / "audit")
    node.start().wait_ready()
    certificate = ca.issue("client", "root/OU=people/CN=u")
    with Client(node.address, credentials=ca.credentials(certificate)) as client:
        enable(client)
        assert [outcome(client.put, key, b"") for key in (b"a", b"d")] == [OK, DENIED]
    over_https = subprocess.run(
        ["curl", "--silent", "--cacert", ca.cert, "--cert", certificate.cert, "--key", certificate.key,
         f"https://{node.address}/v1/kv/d"], capture_output=True, timeout=20, check=True)
    assert b"permission_denied" in over_https.stdout
    node.stop()
    assert json.loads((tmp_path / "audit").read_text().splitlines()[-1])["user"] == "u"


def test_the_last_common_name_must_be_an_allowed_one(make_cluster, tmp_path):
    ca = Authority(tmp_path / "ca")
    own = ca.issue("member")
    (node,) = make_cluster(1, peer_cert_file=own.cert, peer_key_file=own.key, peer_trusted_ca_file=ca.cert,
                           peer_cert_allowed_cn="member").start().nodes

    def is_admitted(name):
        credentials = ca.credentials(ca.issue("other", name))
        with grpc.secure_channel(f"127.0.0.1:{node.peer_port}", credentials) as channel:
            call = channel.unary_unary("/raftkv.peer.v1.Peer/Members").future(
                b"", timeout=10, metadata=[("raftkv-peer-version", "1")])
            return call.code() == grpc.StatusCode.OK

    assert [is_admitted("Members/CN=member"), is_admitted("member/CN=stranger")] == [True, False]
    node.wait_for_log("the certificate of 'stranger' has none of the allowed names")


# --- JSON web tokens ------------------------------------------------------------------------------


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def use_token(client, sign, header, **claims):
    """Makes a token for u as another program would, and returns the outcome of a put with it."""
    claims = {"username": "u", "revision": Auth(client).AuthStatus().authRevision, "exp": time.time() + 9000, **claims}
    content = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    return outcome(client.with_metadata(("token", f"{content}.{encode(sign(content.encode()))}")).put, b"aa", b"")


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    """A directory with the RSA key `private`, its public key in three formats, and other keys."""
    keys = tmp_path_factory.mktemp("keys")
    (keys / "secret").write_bytes(b"secret")
    openssl("genrsa", "-out", keys / "private", "2048")
    openssl("rsa", "-in", keys / "private", "-pubout", "-out", keys / "public")
    openssl("rsa", "-in", keys / "private", "-RSAPublicKey_out", "-out", keys / "pkcs1")
    openssl("req", "-x509", "-key", keys / "private", "-subj", "/CN=tokens", "-out", keys / "certificate")
    openssl("rsa", "-pubout", "-out", keys / "other", stdin=openssl("genrsa", "2048"))
    return keys


@pytest.fixture(scope="module")
def hs256_client(keys):
    with Cluster(1, bcrypt_cost=4, auth_token=f"jwt,sign-method=HS256,priv-key={keys}/secret") as cluster:
        client = cluster.start().nodes[0].client
        enable(client)
        yield client


@pytest.mark.parametrize("claim, value, expected", [
    ("nbf", -5, OK), ("nbf", 50, BAD_TOKEN), ("nbf", 1e300, BAD_TOKEN), ("nbf", "tomorrow", BAD_TOKEN),
    ("nbf", None, BAD_TOKEN), ("iat", -5, OK), ("iat", 20, OK), ("iat", 3600, BAD_TOKEN), ("iat", "now", BAD_TOKEN)])
def test_a_token_is_refused_before_its_time(hs256_client, claim, value, expected):
    if isinstance(value, (int, float)):
        value += time.time()
    assert use_token(hs256_client, lambda content: hmac.digest(b"secret", content, "sha256"), {"alg": "HS256"},
                     **{claim: value}) == expected


def test_a_token_that_needs_an_extension_is_refused(hs256_client):
    header = {"alg": "HS256", "crit": ["x"], "x": 1}
    assert use_token(hs256_client, lambda content: hmac.digest(b"secret", content, "sha256"), header) == BAD_TOKEN


@pytest.mark.parametrize("public_key", ["certificate", "pkcs1"])
def test_the_public_key_can_have_other_formats(make_cluster, keys, public_key):
    flag = f"jwt,sign-method=RS256,priv-key={keys}/private,pub-key={keys}/{public_key}"
    _, u = enable(make_cluster(1, bcrypt_cost=4, auth_token=flag).start().nodes[0].client)
    assert outcome(u.put, b"aa", b"") == OK


def test_a_pss_signature_can_have_any_salt(make_cluster, keys):
    client = make_cluster(1, bcrypt_cost=4, auth_token=f"jwt,sign-method=PS256,priv-key={keys}/private") \
        .start().nodes[0].client
    enable(client)
    for salt in ("digest", "max"):
        def sign(content):
            return openssl("dgst", "-sha256", "-sign", keys / "private", "-sigopt", "rsa_padding_mode:pss",
                           "-sigopt", f"rsa_pss_saltlen:{salt}", stdin=content)

        assert use_token(client, sign, {"alg": "PS256"}) == OK


@pytest.mark.parametrize("option, reason", [("pub-key={keys}/other", "does not match"), ("ttl=1m,ttl=1h", "twice")])
def test_options_that_contradict_each_other_prevent_the_start(make_cluster, keys, option, reason):
    flag = f"jwt,sign-method=RS256,priv-key={keys}/private," + option.format(keys=keys)
    (node,) = make_cluster(1, auth_token=flag).nodes
    assert node.start().process.wait(10) != 0
    node.wait_for_log(reason)


def test_a_public_key_that_is_not_used_gets_a_warning(make_cluster, keys):
    flag = f"jwt,sign-method=HS256,priv-key={keys}/secret,pub-key={keys}/public"
    make_cluster(1, auth_token=flag).start().nodes[0].wait_for_log("pub-key is not used")


def test_a_very_long_ttl_does_not_overflow(make_cluster, keys):
    flag = f"jwt,sign-method=HS256,priv-key={keys}/secret,ttl=2400000h"
    _, u = enable(make_cluster(1, bcrypt_cost=4, auth_token=flag).start().nodes[0].client)
    assert outcome(u.put, b"aa", b"") == OK


# --- Simple tokens --------------------------------------------------------------------------------

TTL_S = 5


def read_as(node, user):
    return outcome(node.client.with_metadata(*user.metadata).get, b"aa", serializable=True)


def test_a_token_in_use_outlives_its_member_and_a_restart(make_cluster):
    """Two clusters share the wait: one loses the member that served the token, and one restarts."""
    three = make_cluster(3, bcrypt_cost=4, auth_token_ttl=TTL_S).start()
    (single,) = make_cluster(1, bcrypt_cost=4, auth_token_ttl=TTL_S).start().nodes
    first, second, _ = three.nodes
    busy = {node: enable(node.client)[1] for node in (first, single)}
    idle = {node: log_in(node.client) for node in (first, single)}
    wait_until_all_know(three)
    assert [read_as(node, user) for node, user in idle.items()] == [OK, OK]
    end = time.monotonic() + TTL_S + 0.5
    while time.monotonic() < end:
        assert [read_as(node, user) for node, user in busy.items()] == [OK, OK]
        time.sleep(0.1)
    first.kill()
    single.kill()
    single.start()
    results = {"on another member": read_as(second, busy[first])}
    results["after a restart"] = read_as(single.wait_ready(), busy[single])
    assert results == {"on another member": OK, "after a restart": OK}
    second.wait_ready()  # a member asks the leader before it refuses a call
    assert [read_as(second, idle[first]), read_as(single, idle[single])] == [BAD_TOKEN, BAD_TOKEN]

    # A damaged file costs at most a login.
    single.stop()
    (single.data_dir / "token-uses").write_bytes(b"damaged")
    single.start().wait_ready()
    single.wait_for_log("may have to log in again")
    assert read_as(single, log_in(single.client)) == OK
