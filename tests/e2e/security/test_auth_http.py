"""Rights over HTTP: etcd's JSON gateway and REST; users by certificate; JSON web tokens.

With RAFTKV_E2E_ETCD these tests run against etcd, except for what only raftkv has.
"""

import base64
import hashlib
import hmac
import json
import subprocess
import time

import pytest
from harness.auth import (BAD_TOKEN, DENIED, NOBODY, OK, PASSWORD, Auth, enable, log_in,
                          log_in_root, outcome, secure, token_of, wait_until_all_know)
from harness.certificates import Authority
from harness.client import Client
from harness.cluster import ETCD, Cluster
from harness.events import EventStream
from harness.gateway import Stream, ask, b64, get
from harness.http import call
from harness.ports import free_port

pytestmark = pytest.mark.insecure("sets up TLS and logins by itself")

raftkv_only = pytest.mark.raftkv_only


@pytest.fixture(scope="module")
def node():
    """A node with users and authentication."""
    with Cluster(1, bcrypt_cost=4) as cluster:
        (node,) = cluster.start().nodes
        secure(cluster)
        node.client.put(b"aa", b"1")
        yield node


def log_in_by_json(node, name="u", password=PASSWORD):
    return get(node, "/v3/auth/authenticate", {"name": name, "password": password})["token"]


# --- The JSON gateway -----------------------------------------------------------------------------


def test_json_calls_need_the_same_rights(node):
    def status(path, body, token):
        headers = {"Authorization": token} if token else {}
        return ask(node, "/v3/" + path, body, headers=headers).status

    put_bb = {"request_put": {"key": b64(b"bb")}}
    table = {  # what u, nobody and a wrong token get
        "kv/put": ({"key": b64(b"aa"), "value": b64(b"1")}, (200, 400, 401)),
        "kv/range": ({"key": b64(b"a"), "range_end": b64(b"d")}, (403, 400, 401)),
        "kv/deleterange": ({"key": b64(b"b")}, (403, 400, 401)),
        "kv/txn": ({"failure": [put_bb]}, (403, 400, 401)),
        "auth/user/list": ({}, (403, 400, 401)),
        "auth/user/get": ({"name": "u"}, (200, 400, 401)),
    }
    u = log_in_by_json(node)
    statuses = {path: tuple(status(path, body, token) for token in (u, None, "nonsense"))
                for path, (body, _) in table.items()}
    assert statuses == {path: expected for path, (_, expected) in table.items()}
    refusal = ask(node, "/v3/kv/range", {"key": b64(b"d")}, headers={"Authorization": u}).json()
    assert refusal["error"] == "etcdserver: permission denied" and refusal["code"] == 7
    refusal = ask(node, "/v3/kv/range", {"key": b64(b"d")}).json()
    assert refusal["error"] == "etcdserver: user name is empty" and refusal["code"] == 3


def test_logging_in_by_json(node):
    refusal = ask(node, "/v3/auth/authenticate", {"name": "u", "password": "wrong"})
    assert (refusal.status, refusal.json()["code"]) == (400, 3)
    # A token is a token, wherever it came from.
    assert outcome(node.client.with_metadata(("token", log_in_by_json(node))).get, b"aa") == OK


def test_json_watches(node):
    def watch(key):
        headers = {"Authorization": log_in_by_json(node)}
        return Stream(node, "/v3/watch", {"create_request": {"key": b64(key)}}, headers=headers)

    with watch(b"aa") as answers:
        assert answers.result()["created"]
        node.client.put(b"aa", b"2")
        assert answers.result()["events"][0]["kv"]["value"] == b64(b"2")
    with watch(b"dd") as answers:
        refusal = answers.result()
        assert (refusal["watch_id"], refusal["canceled"]) == ("-1", True)
        assert refusal["cancel_reason"].endswith("etcdserver: permission denied")


@raftkv_only  # etcd 3.4 has no AuthStatus
def test_bearer_and_grpc_metadata(node):
    token = log_in_by_json(node)
    for headers in ({"Authorization": f"Bearer {token}"}, {"authorization": f"bearer {token}"},
                    {"Grpc-Metadata-Token": token}):
        get(node, "/v3/kv/range", {"key": b64(b"aa")}, headers=headers)
    assert get(node, "/v3/auth/status", {})["enabled"] is True


# --- REST -----------------------------------------------------------------------------------------


@raftkv_only
def test_rest_needs_the_same_rights(node):
    def status(request, token):
        method, path = request.split(" ")
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        return call(node, method, path, b"1" if method in ("PUT", "POST") else None, headers).status

    table = {
        "GET /v1/kv/aa": 200,
        "GET /v1/kv/d": 403,
        "GET /v1/kv?prefix=a": 200,
        "GET /v1/kv?prefix=": 403,
        "GET /v1/kv?prefix=d": 403,
        "PUT /v1/kv/aa": 200,
        "PUT /v1/kv/aa?upsert=true&ttl=60": 200,
        "PUT /v1/kv/bb?upsert=true": 403,
        "POST /v1/kv/d": 403,
        "DELETE /v1/kv/bb": 403,
        "DELETE /v1/kv/aa": 200,
        "GET /v1/watch?prefix=": 403,
        "GET /v1/watch?key=d": 403,
    }
    u = token_of(node.client)
    assert {request: status(request, u) for request in table} == table
    assert {request: status(request, None) for request in table} == dict.fromkeys(table, 401)
    assert {request: status(request, "nonsense") for request in table} == dict.fromkeys(table, 401)
    for path in ("/healthz", "/livez", "/readyz", "/health", "/version", "/metrics"):
        assert call(node, "GET", path).status == 200
    refusal = call(node, "GET", "/v1/kv/d", headers={"Authorization": u})
    assert refusal.error_code == "permission_denied"
    assert call(node, "GET", "/v1/kv/d").error_code == "unauthenticated"


@raftkv_only
def test_a_revoked_right_ends_rest_watches(node):
    root = Auth(node.client)
    root.UserAdd(name="watcher", password="x")
    root.RoleAdd(name="watcher")
    root.grant("watcher", b"watched", kind="READ")
    root.UserGrantRole(user="watcher", role="watcher")
    with EventStream(node, "key=watched", token=token_of(node.client, "watcher", "x")) as stream:
        node.client.put(b"watched", b"1")
        assert stream.next().changes == [("put", b"watched", b"1")]
        root.RoleRevokePermission(role="watcher", key=b"watched")
        node.client.put(b"watched", b"secret")
        end = stream.next()
        assert (end.name, end.data["error"]["code"]) == ("end", "permission_denied")
        assert stream.next() is None


# --- Certificates ---------------------------------------------------------------------------------


@raftkv_only  # etcd refuses JSON from whoever has a certificate with a name
def test_certificates_name_users(make_cluster, tmp_path):
    ca = Authority(tmp_path / "ca")
    node = make_cluster(1, bcrypt_cost=4).nodes[0]
    node.serve_https(ca.issue("server"), trusted_ca_file=ca.cert, client_cert_auth="true")
    node.start().wait_ready()

    def statuses(name):
        """Reads a key that u may read and another, over REST and JSON. Returns the HTTP statuses."""
        requests = [["/v1/kv/a"], ["/v1/kv/d"], *(
            ["/v3/kv/range", "--data", json.dumps({"key": b64(key)})] for key in (b"a", b"d"))]
        return [int(subprocess.run(
            ["curl", "--silent", "--cacert", ca.cert, "--cert", ca.dir / f"{name}.crt", "--key",
             ca.dir / f"{name}.key", "--write-out", "%{http_code}", "--output", "/dev/null",
             f"https://{node.address}{path}", *more],
            capture_output=True, timeout=20, check=True).stdout) for path, *more in requests]

    def client_of(name):
        return Client(node.address, credentials=ca.credentials(ca.issue(name)))

    with client_of("u") as u, client_of("stranger") as stranger, client_of("root") as root:
        enable(u)
        assert [outcome(u.put, key, b"") for key in (b"a", b"d")] == [OK, DENIED]
        assert outcome(Auth(root).UserList) == OK
        # A token counts more than the certificate, even if it is wrong.
        assert outcome(log_in_root(u).put, b"d", b"") == OK
        assert outcome(u.with_metadata(("token", "nonsense")).put, b"a", b"") == BAD_TOKEN
        assert outcome(stranger.put, b"a", b"") == DENIED
        assert outcome(Auth(stranger).UserList) == "9 user name not found"
        assert statuses("u") == [200, 403, 200, 403]
        assert statuses("root") == [200] * 4
        assert statuses("stranger") == [403] * 4
        # Users without a password are for certificates.
        Auth(root).UserAdd(name="machine", options={"no_password": True})
        Auth(root).UserGrantRole(user="machine", role="r")
        with client_of("machine") as machine:
            assert outcome(machine.put, b"a", b"") == OK

    node.stop()
    node.start(client_cert_auth=None).wait_ready()
    with client_of("u") as u:
        assert outcome(u.put, b"a", b"") == NOBODY
        assert outcome(log_in(u).put, b"a", b"") == OK


# --- JSON web tokens ------------------------------------------------------------------------------


def encode(part):
    return base64.urlsafe_b64encode(part).rstrip(b"=").decode()


def decode(text):
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))


def test_json_web_tokens_with_a_secret(make_cluster, tmp_path):
    secret = b"a secret that only this test knows"
    (tmp_path / "secret").write_bytes(secret)
    client = make_cluster(
        1, bcrypt_cost=4, auth_token=f"jwt,sign-method=HS256,priv-key={tmp_path}/secret,"
        f"pub-key={tmp_path}/secret,ttl=10m").start().nodes[0].client

    def sign(claims, header=None, key=secret):
        header = header or {"alg": "HS256", "typ": "JWT"}
        content = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
        return content + "." + encode(hmac.digest(key, content.encode(), hashlib.sha256))

    def use(token):
        return outcome(client.with_metadata(("token", token)).put, b"aa", b"")

    enable(client)
    token = token_of(client)
    header, claims, signature = token.split(".")
    assert decode(signature) == hmac.digest(secret, f"{header}.{claims}".encode(), hashlib.sha256)
    claims = json.loads(decode(claims))
    assert claims["username"] == "u" and 590 < claims["exp"] - time.time() <= 601
    revision = claims["revision"]
    assert {name: use(token) for name, token in {
        "its own": token,
        "ours": sign(claims),
        "newer": sign({**claims, "revision": revision + 5}),
        "older": sign({**claims, "revision": revision - 1}),
        "another secret": sign(claims, key=b"guessed"),
        "another method": sign(claims, {"alg": "HS512", "typ": "JWT"}),
        "no method": sign(claims, {"alg": "none", "typ": "JWT"}),
        "not signed": token.rsplit(".", 1)[0] + ".",
        "expired": sign({**claims, "exp": int(time.time()) - 10}),
    }.items()} == {
        "its own": OK, "ours": OK, "newer": OK, "older": "3 revision of auth store is old",
        "another secret": BAD_TOKEN, "another method": BAD_TOKEN, "no method": BAD_TOKEN,
        "not signed": BAD_TOKEN, "expired": BAD_TOKEN}
    if not ETCD:  # which this one ends
        assert use(sign({"revision": revision, "exp": claims["exp"]})) == BAD_TOKEN
    Auth(log_in_root(client)).RoleAdd(name="new")
    assert use(token) == "3 revision of auth store is old"


def test_json_web_tokens_with_a_pair_of_keys(make_cluster, tmp_path):
    """Two members have only the public key: they accept tokens, but can't issue any."""
    private, public = tmp_path / "private.pem", tmp_path / "public.pem"
    for command in (["genrsa", "-out", private, "2048"],
                    ["rsa", "-in", private, "-pubout", "-out", public]):
        subprocess.run(["openssl", *command], capture_output=True, check=True)
    cluster = make_cluster(3, bcrypt_cost=4, auth_token=f"jwt,sign-method=RS256,pub-key={public}")
    signer = cluster.nodes[0]
    signer.own_flags["auth-token"] = f"jwt,sign-method=RS256,priv-key={private},pub-key={public}"
    cluster.start()
    root, u = enable(signer.client)
    wait_until_all_know(cluster)
    content, signature = u.metadata[0][1].rsplit(".", 1)
    (tmp_path / "signature").write_bytes(decode(signature))
    subprocess.run(["openssl", "dgst", "-sha256", "-verify", public, "-signature",
                    tmp_path / "signature"], input=content.encode(), capture_output=True,
                   check=True)
    for node in cluster.nodes:
        assert outcome(node.client.with_metadata(*u.metadata).put, b"aa", b"") == OK
        assert (outcome(token_of, node.client) == OK) == (node is signer)
        if ETCD:
            continue  # it takes no members in the first seconds
        # A follower asks the leader in the client's name, for which it needs a token.
        added = node.client.with_metadata(*root.metadata).member_add(
            f"http://127.0.0.1:{free_port()}", learner=True)
        signer.client.with_metadata(*root.metadata).member_remove(added.member.ID)
