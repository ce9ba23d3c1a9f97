"""The largest permitted request of each kind stays within the memory limit, beside other clients.

The seed chooses their order, their bytes and the number of processors. Only `make test-perf` sends the full
numbers of keys and operations, which takes minutes."""

import os
import random

import pytest
from bulk import LEASE, REQUEST_BYTES_MAX, insist, load_keys, nested_txn, put_op, send_txn
from harness.background import Background
from harness.client import RpcFailed, op_delete, op_put, op_range, op_txn, prefix_end
from harness.lease import Leases, Renewals
from harness.messages import message
from harness.watch import WatchStream
from memory_limit import MARKS, assert_peak_below, at_once, field, limited_node

pytestmark = [pytest.mark.deadline(900), *MARKS]

SEED = int(os.environ.get("RAFTKV_SEED", "1"))
LARGEST = REQUEST_BYTES_MAX - 100
WRITE_RESPONSE_BYTES_MAX = 64 << 20


class Requests:
    """Each method prepares and sends one kind. `share` is the part of the limits on counts that is used."""

    def __init__(self, node, client, dice, share):
        self.node, self.client, self.dice, self.share = node, client, dice, share
        self.bytes = dice.randbytes(LARGEST)

    def delete(self, prefix, **fields):
        return insist(self.client.delete, prefix, prefix_end(prefix), **fields)

    def copied_revision(self):
        parts = int(512 * self.share)

        def copy(**fields):
            request = message("raftkvpb.CopyRequest")(source=1, after=1, **fields)
            insist(self.client.raw, "/raftkvpb.Revisions/Copy", request.SerializeToString())

        for number, key in enumerate(self.dice.sample(range(parts), parts), 1):
            change = dict(key=b"copied/%d" % key, value=self.bytes, version=1, create_revision=2)
            copy(part=number, part_changes=dict(revision=2, changes=[change]))
        copy(parts_before=parts, revisions=[dict(revision=2)], finish=True)
        assert self.delete(b"copied/").deleted == parts

    def most_deleted_keys(self):
        keys = int(1_000_000 * self.share)
        load_keys(self.client, b"many/", keys, suffix=self.bytes[:88])
        assert len(insist(self.client.prefix, b"many/").kvs) == keys
        assert self.delete(b"many/").deleted == keys

    def largest_lease(self):
        keys, leases = int(1_000_000 * self.share), Leases(self.client)
        leases.grant(3600, LEASE)
        load_keys(self.client, b"held/", keys, leased=True, suffix=self.bytes[:88])
        assert len(insist(leases.time_to_live, LEASE, keys=True).keys) == keys
        leases.revoke(LEASE)
        assert self.delete(b"held/").deleted == 0

    def longest_keys(self):
        keys = int(100_000_000 * self.share) // REQUEST_BYTES_MAX
        # A value of this size has a record of its own, which repeats the key.
        load_keys(self.client, b"long/a", keys // 2, self.bytes[:5000], suffix=self.bytes[5000:])
        load_keys(self.client, b"long/b", keys - keys // 2, suffix=self.bytes)
        assert self.delete(b"long/").deleted == keys

    def kept_values(self):
        keys = int(400 * self.share)
        load_keys(self.client, b"kept/", keys, self.bytes)
        puts = [op_put(b"kept/%07d" % n, b"", ignore_value=True) for n in self.dice.sample(range(keys), keys)]
        send_txn(self.client, nested_txn([put.SerializeToString() for put in puts]))
        kept = insist(self.client.range, b"kept/%07d" % self.dice.randrange(keys)).kvs[0]
        assert (kept.version, kept.value) == (2, self.bytes)

    def most_operations(self):
        keys = [b"~" + n.to_bytes(3, "big") for n in self.dice.sample(range(1 << 24), int(154_000 * self.share))]
        for operation in (put_op, lambda key: field(1, field(1, key)), lambda key: field(3, field(1, key))):
            request = nested_txn([operation(key) for key in keys])
            assert 0.99 * REQUEST_BYTES_MAX * self.share < len(request)
            send_txn(self.client, request)
            assert self.client.prefix(b"~", count_only=True).count in (0, len(keys))
        assert self.delete(b"~").deleted == 0

    def largest_responses_to_writes(self):
        value = self.bytes[:self.dice.choice([2000, 50_000, 1_000_000])]
        keys = WRITE_RESPONSE_BYTES_MAX // (len(value) + 210)
        load_keys(self.client, b"read/", keys, value)

        def write_and_read(number):
            operations = [op_delete(b"nothing"), op_txn(success=[op_range(b"read/", b"read0")])]
            with self.node.connect(300) as client:
                response = insist(client.txn, success=operations, session=(f"client-{number}", 1))
            return sum(kv.value == value for kv in response.responses[1].response_txn.responses[0].response_range.kvs)

        assert at_once(4, write_and_read) == [keys] * 4
        assert [kv.value for kv in self.delete(b"read/", prev_kv=True).prev_kvs] == [value] * keys

    def largest_permission(self):
        self.client.invoke("Auth/RoleAdd", name="role")
        insist(self.client.invoke, "Auth/RoleGrantPermission", name="role", perm=dict(key=self.bytes))
        assert insist(self.client.invoke, "Auth/RoleGet", role="role").perm[0].key == self.bytes

    def compaction(self):
        self.client.compact(self.client.put(b"last", b"").header.revision, physical=True)


class Neighbour(Background):
    """Renews a lease and reads a key all the time."""

    def __init__(self, client):
        super().__init__((self.run, client, Leases(client).grant(600).ID))
        self.outcomes = set()

    def run(self, client, lease):
        with Renewals(Leases(client)) as renewals:
            while not self._stop.wait(0.1):
                try:
                    client.get(b"neighbour", serializable=True)
                    self.outcomes.add(renewals.renew(lease).TTL)
                except RpcFailed as error:
                    self.outcomes.add(error.text)


@pytest.mark.parametrize("share", [0.04, pytest.param(1, marks=pytest.mark.quiet)])
def test_the_largest_requests_stay_within_the_limit(make_cluster, share):
    print(f"Replay with RAFTKV_SEED={SEED}")
    dice = random.Random(SEED)
    node = limited_node(make_cluster, processors=dice.choice([16, 64, 2]))
    # A write times out after twice this and 5 s, and the largest take long on a busy machine.
    node.own_flags["election-timeout"] = 50_000
    node.start().wait_ready()
    kinds = [Requests.most_deleted_keys, Requests.largest_lease, Requests.longest_keys, Requests.kept_values,
             Requests.most_operations, Requests.largest_responses_to_writes, Requests.largest_permission]
    with node.connect(300) as client, Neighbour(node.client) as neighbour, WatchStream(node.client) as watch:
        requests = Requests(node, client, dice, share)
        watch.create(b"neighbour")
        # Only a new cluster takes a copy, and a compaction is largest at the end.
        for kind in [Requests.copied_revision, *dice.sample(kinds, len(kinds)), Requests.compaction]:
            print(kind.__name__)
            kind(requests)
            revision = client.put(b"neighbour", b"").header.revision
            assert watch.events(1, timeout_s=120)[0].kv.mod_revision == revision
            assert_peak_below(node)
    assert neighbour.outcomes == {600}
    node.kill()
    assert node.start().wait_ready(100).client.range(b"neighbour").kvs[0].mod_revision == revision
    assert_peak_below(node)
