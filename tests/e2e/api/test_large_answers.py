"""Large ranges over REST, over the JSON gateway, and with raftkvctl: they come in pieces."""

import base64
import contextlib
import http.client
import json
import signal
import socket
import subprocess
import time
import urllib.parse

import pytest
from google.protobuf.json_format import MessageToDict
from harness.auth import Auth, enable, token_of
from harness.client import op_put
from harness.cluster import BIN_DIR, Cluster
from harness.gateway import ask, b64
from harness.http import call, reply_of
from harness.production import BROKEN_OFF
from harness.sanitizers import patient
from harness.tools import raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

# The keys below a/ are more than the buffers of a connection hold. Those below a/00 take a few pages.
_KEYS = 3000
_VALUE = b"v" * 8000
_SOME = {"key": b"a/", "range_end": b"a/00400"}
_LIST_ALL = "/v1/kv?prefix=a/&limit=10000"


@pytest.fixture(scope="module")
def node():
    """A node whose keys the tests leave as they are."""
    with Cluster(1, bcrypt_cost=4) as cluster:
        (node,) = cluster.start().nodes
        for first in range(0, _KEYS, 100):
            node.client.txn(success=[op_put(b"a/%05d" % i, _VALUE) for i in range(first, first + 100)])
        yield node


def compact_json(value, **options):
    return json.dumps(value, separators=(",", ":"), **options).encode()


@contextlib.contextmanager
def begun(node, path=_LIST_ALL, body=None, version="1.1", headers=""):
    """Yields an answer of which only the head is read, and that the node can't send to its end yet."""
    with node.open_socket(node.http_port, patient(20)) as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        text = json.dumps(body) if body else ""
        connection.sendall(f"{'POST' if body else 'GET'} {path} HTTP/{version}\r\nHost: localhost\r\n{headers}"
                           f"Content-Length: {len(text)}\r\n\r\n{text}".encode())
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            assert response.status == 200
            yield response


def start_get(node, *flags):
    return subprocess.Popen([BIN_DIR / "raftkvctl", f"--endpoints={node.address}", "get", "--prefix", "a/", *flags],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def compact_all(node):
    node.client.compact(node.client.put(b"other", b"").header.revision)


@pytest.mark.parametrize("limit, is_long", [(1, False), (100, False), (400, True)])
def test_a_rest_list_has_the_same_bytes_in_pieces(node, limit, is_long):
    whole = node.client.invoke("KV/Range", key=b"a/", range_end=b"a0", limit=limit)
    expected = {
        "kvs": [{"key": b64(kv.key), "value": b64(kv.value), "create_revision": kv.create_revision,
                 "mod_revision": kv.mod_revision, "version": kv.version} for kv in whole.kvs],
        "more": True, "next": urllib.parse.quote(whole.kvs[-1].key, safe=""), "revision": whole.header.revision}
    connection = node.open_http(timeout_s=patient(20))
    with contextlib.closing(connection):
        for method in ("GET", "HEAD", "GET"):
            connection.request(method, f"/v1/kv?prefix=a/&limit={limit}")
            response = connection.getresponse()
            assert not response.will_close
            reply = reply_of(response)
            assert reply.body == (b"" if method == "HEAD" else compact_json(expected, sort_keys=True) + b"\n")
            assert reply.headers["x-raftkv-revision"] == str(whole.header.revision)
            assert ("content-length" in reply.headers) != is_long


@pytest.mark.parametrize("fields, is_long", [
    ({}, True), ({"limit": 399}, True), ({"limit": 400}, True), ({"limit": 300, "skip_count": True}, True),
    ({"sort_order": "ASCEND", "limit": 300}, True), ({"revision": 4}, True), ({"min_mod_revision": 3}, True),
    ({"limit": 100}, False), ({"keys_only": True}, False), ({"count_only": True}, False),
    ({"sort_order": "DESCEND"}, True), ({"range_end": b"a/"}, False),
], ids=str)
def test_a_range_of_the_gateway_has_the_same_bytes_in_pieces(node, fields, is_long):
    fields = {**_SOME, **fields}
    expected = MessageToDict(node.client.invoke("KV/Range", **fields), preserving_proto_field_name=True)
    reply = ask(node, "/v3/kv/range", {**fields, "key": b64(fields["key"]), "range_end": b64(fields["range_end"])})
    assert reply.body == compact_json(expected)
    assert ("content-length" in reply.headers) != is_long


def test_http_1_0_gets_a_list_of_one_revision_without_chunks(node):
    revision = node.client.put(b"a/last", b"old").header.revision
    with begun(node, version="1.0", headers="Connection: keep-alive\r\n") as response:
        node.client.delete(b"a/last")
        assert not response.chunked
        answer = json.load(response)
    assert (len(answer["kvs"]), answer["revision"], answer["more"]) == (_KEYS + 1, revision, False)
    assert base64.b64decode(answer["kvs"][-1]["value"]) == b"old"


def test_reads_end_when_their_client_leaves(node):
    def scans_wait():
        return node.metric('raftkv_queue_depth{queue="scanners"}') > 0

    # Each sorts all values a hundred times, which would take the node far longer than this test waits.
    sort = {"request_range": {"key": b64(b"a/"), "range_end": b64(b"a0"), "limit": 1, "sort_order": "DESCEND",
                              "sort_target": "VALUE"}}
    body = json.dumps({"success": [sort] * 100})
    connections = [node.open_socket(node.http_port) for _ in range(24)]
    for connection in connections:
        connection.sendall(
            f"POST /v3/kv/txn HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    wait_until(scans_wait, "scans wait", 20)
    for connection in connections:
        connection.close()
    wait_until(lambda: not scans_wait(), "no scan waits", patient(10))
    wait_until(lambda: call(node, "GET", "/v1/kv/a/00000").status == 200, "requests are taken again", patient(10))


@pytest.mark.parametrize("flags", [
    (), ("-w", "json"), ("-w", "json", "--limit", 300, "--rev", 5), ("-w", "table", "--keys-only"),
    ("--order", "DESCEND", "--limit", 20),
], ids=str)
def test_raftkvctl_prints_the_same_as_from_one_call(node, flags):
    get = ("get", "a/", "a/00400", *flags)
    assert raftkvctl([node], *get, "--stream") == raftkvctl([node], *get, "--stream=false")


def test_raftkvctl_waits_for_its_reader_beyond_the_timeout(node):
    with start_get(node, "--command-timeout", f"{patient(3)}s") as get:
        assert get.stdout.readline() == b"a/00000\n"
        time.sleep(patient(3) + 0.1)
        assert get.stdout.read().count(b"\n") == 2 * _KEYS - 1
    assert get.returncode == 0


def test_raftkvctl_ends_with_its_pipe(node):
    with start_get(node) as get:
        assert get.stdout.readline() == b"a/00000\n"
        get.stdout.close()
    assert get.returncode == -signal.SIGPIPE


# The tests that read old revisions must come before this one.
def test_a_compaction_leaves_no_answer_that_looks_complete(node):
    with begun(node) as rest, begun(node, version="1.0") as old, begun(
            node, "/v3/kv/range", {"key": b64(b"a/"), "range_end": b64(b"a0")}) as gateway:
        compact_all(node)
        for response in (rest, gateway):
            with pytest.raises(http.client.IncompleteRead) as cut:
                response.read()
            keys, error = cut.value.partial.splitlines()
            assert b"compacted" in error and not keys.endswith(b"]}")
        with pytest.raises(BROKEN_OFF):
            old.read()


def test_a_list_needs_the_right_to_read_until_its_end(node):
    root, _ = enable(node.client)
    with begun(node, headers=f"Authorization: {token_of(node.client)}\r\n") as response:
        Auth(root).RoleRevokePermission(role="r", key=b"a", range_end=b"b")
        with pytest.raises(http.client.IncompleteRead) as cut:
            response.read()
    assert json.loads(cut.value.partial.splitlines()[1])["error"]["code"] == "permission_denied"
