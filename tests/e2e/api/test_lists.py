"""Large ranges: KV.RangeStream, and reads whose client has gone."""

import pytest
from harness.auth import DENIED, NOBODY, OK, PASSWORD, ROOT_PASSWORD, Auth, log_in, outcome
from harness.client import Client, RpcFailed, error_of, grpc
from harness.services import Service
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

_KEYS = 600
_ALL = {"key": b"pods/", "range_end": b"pods0"}


def fill(client, keys=_KEYS, value_bytes=8000):
    for first in range(0, keys, 100):
        client.invoke("KV/Txn", success=[{"request_put": {"key": b"pods/%05d" % i, "value": b"v" * value_bytes}}
                                         for i in range(first, first + 100)])


def start_stream(client, **fields):
    return Service(client, "etcdserverpb.KV").stream("RangeStream", **fields)


def pages_of(stream):
    try:
        return [message.range_response for message in stream]
    except grpc.RpcError as error:
        raise RpcFailed(error) from None


def merged(pages):
    whole = type(pages[0])()
    for page in pages:
        whole.MergeFrom(page)
    return whole


def metrics_of(node):
    lines = node.http_get("/metrics")[1].decode().splitlines()
    return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2]) for line in lines if not line.startswith("#")}


@pytest.fixture(scope="module")
def pods(cluster):
    client = cluster.follower().client
    fill(client)
    client.delete(b"pods/00007")
    return client


@pytest.fixture
def held(make_cluster):
    """A node with 40 MB of pods, and a client that takes only as much of a stream as it is asked for."""
    node = make_cluster(1).start().nodes[0]
    fill(node.client, 5000)
    with Client(node.client.address, options={"grpc.http2.bdp_probe": 0}) as slow:
        yield node, slow


@pytest.mark.parametrize("fields", [
    {}, {"limit": 1}, {"limit": 8}, {"limit": 300}, {"limit": _KEYS - 2}, {"limit": _KEYS - 1}, {"limit": _KEYS},
    {"limit": -1}, {"keys_only": True}, {"count_only": True}, {"count_only": True, "limit": 3}, {"revision": 3},
    {"serializable": True}, {"sort_order": "ASCEND", "limit": 300}, {"range_end": b"\0"}, {"range_end": b"a"},
    {"key": b"pods/00001", "range_end": b""}, {"key": b"pods/00007", "range_end": b""},
], ids=str)
def test_the_pages_add_up_to_the_answer_of_range(pods, fields):
    fields = {**_ALL, **fields}
    expected = pods.invoke("KV/Range", **fields)
    pages = pages_of(start_stream(pods, **fields))
    assert merged(pages) == expected
    assert not [page for page in pages[:-1] if page.HasField("header") or page.count or page.more or not page.kvs]
    assert max(page.ByteSize() for page in pages) < 1_100_000


@pytest.mark.parametrize("fields, code, text", [
    ({"sort_order": "DESCEND"}, "UNIMPLEMENTED", "RangeStream does not support custom sort orders"),
    ({"sort_target": "MOD"}, "UNIMPLEMENTED", "RangeStream does not support custom sort orders"),
    ({"min_mod_revision": 2}, "UNIMPLEMENTED", "RangeStream does not support revision filters"),
    ({"max_create_revision": 2}, "UNIMPLEMENTED", "RangeStream does not support revision filters"),
    ({"key": b""}, "INVALID_ARGUMENT", "etcdserver: key is not provided"),
    ({"revision": 10**9}, "OUT_OF_RANGE", "etcdserver: mvcc: required revision is a future revision"),
], ids=str)
def test_refusals(pods, fields, code, text):
    assert error_of(pages_of, start_stream(pods, **{**_ALL, **fields})) == (grpc.StatusCode[code], text)


def test_a_stream_shows_one_revision(held):
    node, slow = held
    revision = node.client.put(b"other", b"").header.revision
    stream = start_stream(slow, **_ALL)
    first = next(stream).range_response
    node.client.invoke("KV/DeleteRange", **_ALL)
    whole = merged([first, *pages_of(stream)])
    assert (len(whole.kvs), whole.count, whole.header.revision) == (5000, 5000, revision)


def test_a_compaction_ends_a_stream_with_an_error(held):
    node, slow = held
    stream = start_stream(slow, **_ALL)
    next(stream)
    node.client.compact(node.client.put(b"other", b"").header.revision)
    assert error_of(pages_of, stream)[1] == "etcdserver: mvcc: required revision has been compacted"


def test_a_stream_needs_the_right_to_read_until_its_end(held):
    node, slow = held
    auth = Auth(node.client)
    auth.UserAdd(name="root", password=ROOT_PASSWORD)
    auth.UserGrantRole(user="root", role="root")
    auth.UserAdd(name="u", password=PASSWORD)
    auth.RoleAdd(name="r")
    auth.UserGrantRole(user="u", role="r")
    auth.grant("r", kind="READ", **_ALL)
    auth.AuthEnable()
    root, user = Auth(log_in(node.client, "root", ROOT_PASSWORD)), log_in(slow)
    assert outcome(pages_of, start_stream(slow, **_ALL)) == NOBODY
    assert outcome(pages_of, start_stream(user, limit=1, **_ALL)) == OK
    assert outcome(pages_of, start_stream(user, limit=1, key=b"pods/", range_end=b"q")) == DENIED
    stream = start_stream(user, **_ALL)
    next(stream)
    root.RoleRevokePermission(role="r", **_ALL)
    assert outcome(pages_of, stream) == DENIED


def test_reads_end_when_their_client_leaves(held):
    node, slow = held
    kv = Service(slow, "etcdserverpb.KV")
    # Sorting reads every value, but the answer is small.
    calls = [kv.start("Range", limit=1, sort_order="DESCEND", sort_target="MOD", **_ALL) for _ in range(300)]
    calls += [start_stream(slow, **_ALL) for _ in range(20)]
    wait_until(lambda: metrics_of(node)['raftkv_queue_depth{queue="scanners"}'] > 100, "many scans wait", 20)
    assert node.client.range(b"pods/00001", b"pods/00003").count == 2
    assert metrics_of(node)['raftkv_queue_depth{queue="scanners"}'] > 0, "a small range has waited for all scans"
    for call in calls:
        call.cancel()

    def calls_that(verb, *labels):
        return sum(value for name, value in metrics_of(node).items()
                   if name.startswith(f"grpc_server_{verb}_total") and all(label in name for label in labels))

    for method in ('"RangeStream"', '"Range"'):
        wait_until(lambda: calls_that("started", method) == calls_that("handled", method), "all calls have ended", 30)
    assert calls_that("handled", '"Range"', '"Canceled"') > 0
