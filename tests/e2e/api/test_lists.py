"""Large ranges: KV.RangeStream, and how scans share a node with other work."""

import pytest
from harness import raw_grpc
from harness.auth import DENIED, NOBODY, OK, PASSWORD, ROOT_PASSWORD, Auth, enable, log_in, outcome
from harness.client import RpcFailed, error_of, grpc
from harness.lease import Leases
from harness.messages import messages_of
from harness.services import Service
from harness.wait import wait_until
from harness.watch import WatchStream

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
    node = make_cluster(1, memory_limit_bytes="16GiB").start().nodes[0]  # whatever this machine has
    fill(node.client, 5000)
    with node.connect(options={"grpc.http2.bdp_probe": 0}) as slow:
        yield node, slow


@pytest.mark.parametrize("fields", [
    {}, {"limit": 1}, {"limit": 8}, {"limit": 300}, {"limit": _KEYS - 2}, {"limit": _KEYS - 1}, {"limit": _KEYS},
    {"limit": -1}, {"keys_only": True}, {"count_only": True}, {"count_only": True, "limit": 3}, {"revision": 3},
    {"serializable": True}, {"sort_order": "ASCEND", "limit": 300}, {"range_end": b"\0"}, {"range_end": b"a"},
    {"key": b"pods/00001", "range_end": b""}, {"key": b"pods/00007", "range_end": b""},
], ids=str)
@pytest.mark.journey
def test_the_pages_add_up_to_the_answer_of_range(pods, fields):
    fields = {**_ALL, **fields}
    expected = pods.invoke("KV/Range", **fields)
    pages = pages_of(start_stream(pods, **fields))
    assert merged(pages) == expected
    assert not [page for page in pages[:-1] if page.HasField("header") or page.count or page.more or not page.kvs]
    assert max(page.ByteSize() for page in pages) < 1_100_000


@pytest.mark.parametrize("limit", [0, 300])
def test_a_sort_target_without_an_order_gets_the_answer_of_range(pods, limit):
    fields = {**_ALL, "sort_target": "MOD", "limit": limit}
    assert pages_of(start_stream(pods, **fields)) == [pods.invoke("KV/Range", **fields)]


@pytest.mark.parametrize("fields, code, text", [
    ({"sort_order": "DESCEND"}, "UNIMPLEMENTED", "RangeStream does not support custom sort orders"),
    ({"sort_target": "MOD", "sort_order": "ASCEND"}, "UNIMPLEMENTED",
     "RangeStream does not support custom sort orders"),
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


@pytest.mark.insecure("turns logins on by itself")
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


def sum_of(node, name, *labels):
    return sum(value for series, value in metrics_of(node).items()
               if series.partition("{")[0] == name and all(label in series for label in labels))


def start_sorting(client, count):
    """Starts scans that read every value, but have small answers."""
    kv = Service(client, "etcdserverpb.KV")
    return [kv.start("Range", timeout_s=600, limit=1, sort_order="DESCEND", sort_target="VALUE", **_ALL)
            for _ in range(count)]


def test_small_work_overtakes_scans_which_end_when_their_client_leaves(held):
    node, slow = held
    root, user = enable(node.client)
    lease = Leases(user).grant(600).ID
    user.put(b"a", b"old", lease=lease)
    flooder = slow.with_metadata(*root.metadata)
    calls = start_sorting(flooder, 1100) + [start_stream(flooder, **_ALL) for _ in range(20)]
    wait_until(lambda: sum_of(node, "raftkv_scans") > 900, "many scans wait", 30)

    with WatchStream(user) as watch:
        watch.create(b"a", prev_kv=True, start_revision=user.put(b"a", b"new", lease=lease).header.revision)
        assert watch.events(1)[0].prev_kv.value == b"old"
    assert flooder.get(b"pods/00001") is not None
    assert flooder.range(b"pods/00001", b"pods/00003").count == 2
    assert Leases(user).keep_alive(lease) == 600
    assert list(Leases(user).time_to_live(lease, keys=True).keys) == [b"a"]
    assert log_in(node.client).status().leader != 0
    assert node.http_get("/readyz")[0] == 200
    assert len(root.range(limit=500, **_ALL).kvs) == 500
    assert sum_of(node, "raftkv_queue_depth", "scanners") > 450, "something has waited for most scans"

    for call in calls:
        call.cancel()
    flooder.status()  # so the node has read the cancellations
    slices = sum_of(node, "raftkv_scan_slices_total")
    wait_until(lambda: sum_of(node, "grpc_server_started_total", '"Range')
               == sum_of(node, "grpc_server_handled_total", '"Range'), "all calls have ended", 30)
    assert sum_of(node, "raftkv_scan_slices_total") - slices < 80, "that is as much as one whole scan"
    assert sum_of(node, "grpc_server_handled_total", '"Range"', '"Canceled"') > 450
    wait_until(lambda: sum_of(node, "raftkv_scans") + sum_of(node, "raftkv_scan_memory_bytes") == 0, "all is freed")


def test_a_connection_with_too_many_waiting_scans_is_told_to_try_again(held):
    node, slow = held
    calls = start_sorting(slow, 1300)
    wait_until(lambda: any(call.done() and call.exception() for call in calls), "a scan is refused", 30)
    refused = next(call for call in calls if call.done() and call.exception())
    assert refused.code() == grpc.StatusCode.UNAVAILABLE
    assert "wait on this connection; try again later" in refused.details()
    assert sum_of(node, "raftkv_scans_refused_total") > 0
    assert len(node.client.range(limit=500, **_ALL).kvs) == 500
    for call in calls:
        call.cancel()


class Tally:
    """Counts bytes instead of keeping them."""
    size = 0

    def __iadd__(self, data):
        self.size += len(data)
        return self


def test_unread_lists_are_held_back_and_end_nothing_on_their_connection(held):
    node, _ = held
    lists, watch, put = range(1, 25, 2), 25, 27

    def message(path, **fields):
        request = messages_of(path)[0](**fields).SerializeToString()
        return raw_grpc.prefix(len(request)) + request

    def call(stream, path, flags=raw_grpc.END_STREAM, **fields):
        return (raw_grpc.begin(stream, path.encode())
                + raw_grpc.frame(raw_grpc.DATA, message(path, **fields), stream, flags))

    def open_window(stream):
        return raw_grpc.frame(raw_grpc.WINDOW_UPDATE, (1 << 30).to_bytes(4, "big"), stream)

    with raw_grpc.RawGrpc(node) as client:
        client.send(raw_grpc.frame(raw_grpc.SETTINGS, b"\0\4" + bytes(4), 0))  # a window of 0
        client.send(b"".join(call(stream, "/etcdserverpb.KV/Range", **_ALL) for stream in lists))
        wait_until(lambda: sum_of(node, "raftkv_scan_memory_bytes", "unsent") > 128 << 20
                   and sum_of(node, "raftkv_scans") == sum_of(node, "raftkv_scans", "waiting"), "no list goes on", 60)
        assert sum_of(node, "raftkv_scans", "waiting") >= 5
        assert len(node.client.range(limit=2000, **_ALL).kvs) == 2000, "another connection goes on"

        client.send(call(watch, "/etcdserverpb.Watch/Watch", 0, create_request={"key": b"w", "start_revision": 1})
                    + open_window(watch))
        client.send(call(put, "/etcdserverpb.KV/Put", key=b"w", value=b"the event") + open_window(put))
        wait_until(lambda: put in client.ended and b"the event" in client.data, "the put and its event have come")
        assert client.ended == {put}

        client.data = Tally()
        client.send(b"".join(open_window(stream) for stream in lists))
        wait_until(lambda: client.ended == {put, *lists}, "all lists have come", 60)
        assert client.data.size > len(lists) * 5000 * 8000
