"""--decode in raftkvctl and raftkv-dump, and /v1/decode. tests/kubernetes compares them with kubectl."""

import base64
import json
import subprocess

import pytest
from harness import auth, http
from harness.cluster import BIN_DIR, Cluster
from harness.dump import raftkv_dump
from harness.tools import raftkvctl
from kubernetes_values import deployment, field, pair, secret, stored

pytestmark = pytest.mark.raftkv_only

PASSWORD = b"opensesame12"
ENCODED = base64.b64encode(PASSWORD).decode()
JSON_SECRET = b'{"apiVersion":"v1","kind":"Secret","data":{"password":"%s"}}' % ENCODED.encode()


@pytest.fixture(scope="module")
def node():
    with Cluster(1) as cluster:
        yield cluster.start().nodes[0]


def shown(node, value, *flags):
    node.client.put(b"k", value)
    return raftkvctl([node], "get", "k", "--decode", *flags).removeprefix("k\n")


def decoded(node, value, *flags):
    [kv] = json.loads(shown(node, value, "-w", "json", *flags))["kvs"]
    assert "value" not in kv
    return kv["decoded"]


def compared(node, before, after):
    revision = node.client.put(b"k", before).header.revision
    node.client.put(b"k", after)
    return json.loads(node.http_get(f"/v1/decode?key=k&from={revision}")[1])["text"].splitlines()


@pytest.mark.journey
def test_an_object_is_yaml(node):
    text = shown(node, deployment(0, app="web:1"))
    assert text == f"""\
apiVersion: apps/v1
kind: Deployment
metadata:
  creationTimestamp: "2027-01-15T08:00:00Z"
  name: web
  resourceVersion: "{node.status().header.revision}"
  uid: u1
spec:
  replicas: 0
  selector: null
  template:
    spec:
      containers:
      - image: web:1
        name: app
"""
    assert json.loads(node.http_get("/v1/decode?key=k")[1])["text"] == text


def test_differences_name_fields(node):
    assert compared(node, deployment(1, app="web:1"), deployment(3, log="log:1", app="web:2")) == [
        "~ spec.replicas: 1 -> 3",
        '~ spec.template.spec.containers[name=app].image: "web:1" -> "web:2"',
        '+ spec.template.spec.containers[name=log]: {"image":"log:1","name":"log"}']
    assert len(compared(node, deployment(a="1", b="1"), deployment(b="1", a="1"))) == 2
    assert compared(node, b'{"a.b":[1,2,3]}', b'{"a.b":[1,3]}') == ['- ["a.b"][1]: 2']
    assert compared(node, b"[1]", b"[ 1]") == ["# the bytes differ, but no decoded field does"]
    assert compared(node, b"[]", json.dumps([0] * 1005).encode())[1000:] == ["# 5 more fields differ"]


@pytest.mark.parametrize("form, lines, wanted", [
    ("simple", 3, "PUT\nw\n~ spec.replicas: 1 -> 2\n"), ("json", 1, '{"after":2,"before":1,"path":"spec.replicas"}')])
def test_a_watch_shows_differences(node, form, lines, wanted):
    node.client.put(b"w", deployment(1))
    revision = node.client.put(b"w", deployment(2)).header.revision
    with subprocess.Popen([BIN_DIR / "raftkvctl", f"--endpoints={node.address}", "watch", "w", f"--rev={revision}",
                           "--prev-kv", "--decode", "-w", form], stdout=subprocess.PIPE, text=True) as watch:
        try:
            assert wanted in "".join(watch.stdout.readline() for _ in range(lines))
        finally:
            watch.kill()


def test_secrets_are_hidden_unless_asked_for(node):
    for value in (secret(PASSWORD), JSON_SECRET):
        assert decoded(node, value)["value"]["data"] == {"password": "(hidden)"}
        assert PASSWORD.decode() not in shown(node, value)
        assert f"password: {ENCODED}" in shown(node, value, "--show-secrets")
        assert decoded(node, value[:-1])["value"] == "(hidden)"
    assert '~ data.password: "(hidden)" -> "(hidden)"' in compared(node, secret(b"old"), secret(PASSWORD))
    assert ENCODED not in shown(node, b'{"items":[%s]}' % JSON_SECRET)
    assert ENCODED not in compared(node, b"text", secret(PASSWORD))[0]


def test_other_values(node):
    encrypted = decoded(node, b"k8s:enc:kms:v2:vault:\xff:\x00")
    assert encrypted["format"] == "encrypted"
    assert encrypted["value"] == {"bytes": 24, "key": "vault", "provider": "kms v2"}
    assert decoded(node, stored(b"new/v9", b"Thing", field(1, field(1, b"a")), field(2, 7)))["value"] == {
        "apiVersion": "new/v9", "kind": "Thing", "metadata": {"name": "a"}, "2": 7}
    assert decoded(node, field(1, 5) + field(1, 6) + pair(2, b"a", b"\xff"))["value"] == {
        "1": [5, 6], "2": {"1": "a", "2": "base64:/w=="}}
    assert decoded(node, b"\xff")["format"] == "bytes"
    assert "1" * 30 in shown(node, b"[%s]" % (b"1" * 30))
    assert shown(node, rb'{"a\nb":"\u001b[2J\u009b\u202e"}') == r'"a\nb": "\u001b[2J\u009b\u202e"' + "\n"


def test_limits(node):
    nested = field(1, 1)
    for _ in range(2000):
        nested = field(2, nested)
    for value in (nested, stored(b"v1", b"Pod", field(99, nested)), b"[" * 500_000, field(1, 1) * 200_001):
        assert "more than 100 levels or 200000 fields" in shown(node, value)
    assert decoded(node, b"[" * 100 + b"]" * 100)["format"] == "json"
    assert decoded(node, field(1, 1) * 20_001)["format"] == "protobuf"
    assert b"or 20000 fields" in node.http_get("/v1/decode?key=k")[1]


def test_a_descriptor_set_names_fields(node, tmp_path):
    (tmp_path / "shop.proto").write_text("""syntax = "proto3"; package shop; enum State { NEW = 0; PAID = 1; }
        message Item { sint32 count = 1; }
        message Order { State state = 1; repeated Item items = 2; map<string, string> tags = 3; }""")
    subprocess.run(["protoc", "-o", "set", "shop.proto"], cwd=tmp_path, check=True)
    flags = ("--descriptor-set", tmp_path / "set", "--message", "shop.Order")
    order = field(1, 1) + field(2, field(1, 3)) + pair(3, b"a", b"b") + field(9, 4)
    assert decoded(node, order, *flags)["value"] == {
        "state": "PAID", "items": [{"count": -2}], "tags": {"a": "b"}, "9": 4}
    assert "not the given message" in shown(node, b"\xff", *flags)
    for file, advice in (("set", "shop.Item, shop.Order"), ("shop.proto", "protoc"), ("none", "No such file")):
        assert advice in raftkvctl([node], "get", "k", "--decode", "--descriptor-set", tmp_path / file, code=2)


@pytest.mark.insecure("needs a client without a login")
def test_the_server_decodes_only_what_the_caller_may_read(make_cluster):
    node = make_cluster(1).start().nodes[0]
    root, _ = auth.enable(node.client)
    for key in (b"a/1", b"z"):
        root.put(key, deployment())
    user = {"Authorization": auth.token_of(node.client)}
    for query, headers, status in (("a/1", None, 401), ("a/1", user, 200), ("z", user, 403), ("z&from=3", user, 403),
                                   ("a/2", user, 404), ("a/1&from=x", user, 400)):
        assert http.call(node, "GET", f"/v1/decode?key={query}", headers=headers).status == status, query


def test_the_dump_tool_decodes(make_cluster):
    node = make_cluster(1).start().nodes[0]
    for value in (secret(b"old"), secret(PASSWORD)):
        node.client.put(b"k", value)
    node.kill()
    for command, *rest in (["keys", "--replay"], ["history", "k"], ["changes"], ["log"]):
        for form in ("json", "text"):
            args = (command, node.data_dir, *rest, "--decode", "-w", form)
            text = raftkv_dump(*args)
            assert "Opaque" in text and ENCODED not in text and PASSWORD.decode() not in text
            assert ("data.password" in text) == (command in ("history", "changes"))
        assert ENCODED in raftkv_dump(*args, "--show-secrets")
