"""Whatever clients send, a node stays within 256 MiB, and starts again within it.

RAFTKV_SEED chooses another mix, and RAFTKV_MIX_STEPS a longer one.
"""

import contextlib
import os
import random

import grpc
import pytest
from bulk import insist, load_keys, nested_txn, put_op, send_txn
from harness.client import Client, RpcFailed, attempt, op_put, op_range, prefix_end
from harness.lease import Leases
from harness.messages import message
from harness.services import Service
from harness.tools import raftkvctl
from harness.wait import wait_until
from harness.watch import WatchStream
from memory_limit import LIMIT, MARKS, RANDOM, TOO_MANY, assert_peak_below, at_once, limited_node

pytestmark = MARKS

SEED = int(os.environ.get("RAFTKV_SEED", "1"))
STEPS = int(os.environ.get("RAFTKV_MIX_STEPS", "12"))


def restart_within_the_limit(node):
    assert_peak_below(node)
    node.kill()
    node.start().wait_ready(60)
    node.client.timeout_s = 60


def write_long_keys(client, prefix, count, key_bytes, shares_beginning, value=b"v"):
    """The part that tells the keys apart is at their beginning or at their end."""
    filler = RANDOM[:key_bytes - len(prefix) - 7]
    load_keys(client, prefix + filler if shares_beginning else prefix, count, value,
              suffix=b"" if shares_beginning else filler)


def test_overlapping_watches_get_one_large_delete(make_cluster):
    node = limited_node(make_cluster).start().wait_ready()
    load_keys(node.client, b"k/", 30_000)
    with WatchStream(node.client) as stream:
        for n in range(600):
            stream.create(b"k/%07d" % n, b"k0")
        stream.pause()
        assert node.client.delete(b"k/", b"k0", timeout_s=60).deleted == 30_000
        stream.resume()
        for _ in range(3):
            response = stream.next(60)
            assert len(response.events) == 30_000 - response.watch_id
    assert_peak_below(node)


@pytest.mark.parametrize("key_bytes, count, shares_beginning", [
    (4000, 20_000, False), (4000, 20_000, True), pytest.param(900, 100_000, False, marks=pytest.mark.quiet)])
def test_long_keys_that_are_written_twice(make_cluster, key_bytes, count, shares_beginning):
    node = limited_node(make_cluster).start().wait_ready()
    node.client.timeout_s = 60
    for _ in range(2):
        write_long_keys(node.client, b"k/", count, key_bytes, shares_beginning)
    restart_within_the_limit(node)
    node.client.invoke("Maintenance/Defragment", 120)
    restart_within_the_limit(node)
    assert node.client.prefix(b"k/", count_only=True).count == count
    assert_peak_below(node)


@pytest.mark.parametrize("key_bytes, keys, value_bytes", [
    (1_000_000, 1, 1), (1_000_000, 1, 4000), (1_000_000, 600, 1), (100_000, 1, 1)])
def test_more_long_keys_than_a_merge_could_hold_are_refused(make_cluster, key_bytes, keys, value_bytes):
    node = limited_node(make_cluster).start().wait_ready()
    node.client.timeout_s = 60

    def put(number, session=None):
        key = b"k/%03d" % (number % keys) + RANDOM[:key_bytes]
        return insist(node.client.put, key, RANDOM[:value_bytes], session=session)

    def put_until_refused():
        with pytest.raises(RpcFailed, match="no room for more versions of keys") as refusal:
            for number in range(600_000_000 // key_bytes):
                put(number, ("writer", number + 1))
        assert refusal.value.code.name == "RESOURCE_EXHAUSTED"
        return number

    taken = put_until_refused()
    assert taken * key_bytes > 50_000_000
    with pytest.raises(RpcFailed, match="no room for more versions of keys"):
        for _ in range(100):
            node.client.txn(success=[op_put(b"k/" + RANDOM[:1_000_000], b"")])
    assert node.metric('raftkv_refusals_total{limit="key_memory"}') == 2
    assert node.metric("raftkv_memory_long_keys_bytes") > LIMIT // 2
    node.wait_for_log("refused clients at the limit 'key_memory'")
    assert "holder=unknown" in node.log_text()  # Whoever comes last need not have put the others.
    later = node.client.put(b"short", b"v").header.revision
    assert put(taken - 1, ("writer", taken)).header.revision < later  # A retry gets its first response.
    node.client.invoke("Maintenance/Defragment", 120)
    restart_within_the_limit(node)
    wait_until(lambda: not attempt(put, 0), "the stored keys count after the restart", poll_s=0.5)
    for ten in range(60):  # One delete takes at most 100 MB of keys.
        deletion = node.client.delete(b"k/%02d" % ten, prefix_end(b"k/%02d" % ten))
    raftkvctl([node], "compact", deletion.header.revision)
    node.client.invoke("Maintenance/Defragment", 120)
    wait_until(lambda: attempt(put, 0), "long keys are taken again")
    assert_peak_below(node)


def test_a_restored_member_merges_more_long_keys_than_it_would_take_or_does_not_start(make_cluster, tmp_path):
    key = RANDOM[:1_000_000]
    source = limited_node(make_cluster, limit=4 << 30).start().wait_ready()
    for _ in range(600):
        insist(source.client.put, key, b"v")
    raftkvctl([source], "snapshot", "save", tmp_path / "snapshot")
    source.kill()
    node = limited_node(make_cluster, initial_cluster_token="restored")
    raftkvctl([], "snapshot", "restore", tmp_path / "snapshot", "--name", node.name, "--data-dir", node.data_dir,
              "--no-bump-revision", "--initial-cluster-token", "restored",
              "--initial-advertise-peer-urls", node.peer_url)

    assert node.start(memory_limit_bytes=128 << 20).process.wait(60) != 0
    assert "needs a memory limit of at least 230 MiB" in node.log_text()

    node.start().wait_ready(60)
    for neighbour in (b"\0", b"\xff"):
        node.client.put(neighbour, b"v")
    node.client.invoke("Maintenance/Defragment", 120)
    restart_within_the_limit(node)
    assert node.client.get(key) == b"v"


def test_a_migration_is_held_to_the_same_limits_as_puts(make_cluster):
    node = limited_node(make_cluster).start().wait_ready()

    def copy(after, key):
        change = dict(key=key, value=b"v", version=after, create_revision=2)
        request = message("raftkvpb.CopyRequest")(source=1, after=after,
                                                  revisions=[dict(revision=after + 1, changes=[change])])
        insist(node.client.raw, "/raftkvpb.Revisions/Copy", request.SerializeToString(), 60)

    with pytest.raises(RpcFailed, match="no room for more versions of keys"):
        for revision in range(1, 600):
            copy(revision, RANDOM[:1_000_000])
    node.client.invoke("Maintenance/Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    with pytest.raises(RpcFailed, match="database space exceeded"):
        copy(revision, b"short")
    assert_peak_below(node)


def test_a_stream_of_one_large_value_needs_no_room_for_json(make_cluster):
    node = limited_node(make_cluster, limit=64 << 20).start().wait_ready()
    for _ in range(10):
        insist(node.client.put, b"k", RANDOM)
    pages = Service(node.client, "etcdserverpb.KV").stream("RangeStream", key=b"k")
    assert [page.range_response.kvs[0].value for page in pages] == [RANDOM]


@pytest.mark.parametrize("range_end", [b"", b"l"])
def test_streams_of_a_large_value_that_nobody_reads_are_refused_one_by_one(make_cluster, range_end):
    node = limited_node(make_cluster).start().wait_ready()
    node.client.put(b"k", RANDOM)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(node.address, 60, {"grpc.http2.bdp_probe": 0}, node.cluster.credentials))
                   for _ in range(16)]
        services = [Service(each.with_metadata(*node.client.metadata), "etcdserverpb.KV") for each in clients]
        streams = [each.stream("RangeStream", key=b"k", range_end=range_end) for _ in range(100) for each in services]
        wait_until(lambda: node.metric('raftkv_refusals_total{limit="buffer_memory"}'), "the memory is short", 60)
        for stream in streams:
            try:
                assert [page.range_response.kvs[0].value for page in stream] == [RANDOM]
            except grpc.RpcError as error:
                assert error.details() == TOO_MANY
    assert_peak_below(node)


class Mix:
    """One client, whose steps are as large as the node permits. Only a refusal for lack of room may fail one."""

    def __init__(self, node, number):
        self.client = Client(node.address, 120, credentials=node.cluster.credentials)
        self.client.metadata = node.client.metadata
        self.rng = random.Random(SEED * 100 + number)
        self.streams = []

    def prefix(self):
        return b"p%d/" % self.rng.randrange(3)

    def long_keys(self):
        key_bytes = self.rng.choice([300, 1500, 4000, 8000, 60_000, 1_400_000])
        write_long_keys(self.client, self.prefix(), 6_000_000 // key_bytes, key_bytes, self.rng.random() < 0.5)

    def large_values(self):
        for n in range(8):
            insist(self.client.put, self.prefix() + b"%d" % n, RANDOM, prev_kv=True)

    def many_keys(self):
        prefix = self.prefix()
        send_txn(self.client, nested_txn([put_op(b"%s%05d" % (prefix, n)) for n in range(30_000)]))

    def leased_keys(self):
        leases = Leases(self.client)
        lease = leases.grant(600).ID
        for n in range(4):
            insist(self.client.put, b"%s%d%s" % (self.prefix(), n, RANDOM[:1_000_000]), b"", lease=lease)
        leases.revoke(lease)

    def watches(self):
        self.streams.append(stream := WatchStream(self.client))
        prefix = self.prefix()
        for n in range(self.rng.choice([1, 300])):
            stream.send_create(b"%s%05d" % (prefix, n), prefix_end(prefix), prev_kv=self.rng.random() < 0.5,
                               start_revision=self.rng.choice([0, 1]), fragment=self.rng.random() < 0.5)
        stream.pause()

    def list(self):
        self.client.prefix(self.prefix(), sort_target=self.rng.randrange(5), keys_only=self.rng.random() < 0.3)

    def lists_in_a_transaction(self):
        self.client.txn(success=[op_range(prefix, prefix_end(prefix)) for prefix in (self.prefix(), self.prefix())])

    def delete(self):
        prefix = self.prefix()
        self.client.delete(prefix, prefix_end(prefix), prev_kv=self.rng.random() < 0.3)

    def run(self):
        steps = [self.long_keys, self.long_keys, self.large_values, self.many_keys, self.leased_keys, self.watches,
                 self.list, self.lists_in_a_transaction, self.delete]
        for _ in range(STEPS):
            try:
                self.rng.choice(steps)()
            except RpcFailed as error:
                assert error.code.name == "RESOURCE_EXHAUSTED" or "too many large reads" in error.text, error

    def close(self):
        for stream in self.streams:
            stream.close()
        self.client.close()


def test_a_mix_of_the_largest_keys_values_watches_and_lists(make_cluster):
    print(f"again: RAFTKV_SEED={SEED} RAFTKV_MIX_STEPS={STEPS}")
    node = limited_node(make_cluster).start().wait_ready()
    clients = [Mix(node, number) for number in range(4)]
    try:
        at_once(len(clients), lambda number: clients[number].run())
        revision = node.client.put(b"last", b"", timeout_s=60).header.revision
        restart_within_the_limit(node)
    finally:
        for client in clients:
            client.close()
    assert node.client.range(b"last").kvs[0].mod_revision == revision
    node.client.prefix(b"p", count_only=True)
    assert_peak_below(node)
