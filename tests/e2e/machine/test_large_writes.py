"""A small request with a large effect is applied within the memory limit, as a whole or not at all."""

import contextlib
import itertools

import pytest
from bulk import LEASE, load_keys
from etcd3 import etcdrpc
from harness import auth, gateway
from harness.backups import QUICK, restored, wait_backed_up
from harness.client import attempt, op_delete, op_range
from harness.dump import dumped, raftkv_dump, run_dump
from harness.lease import Leases, Renewals
from harness.raw_grpc import DATA, END_STREAM, SETTINGS, begin, frame, prefix
from harness.slow_disk import SlowDisk
from harness.wait import wait_until
from memory_limit import LIMIT, MARKS, RANDOM, assert_peak_below, field, limited_node

pytestmark = MARKS


def load_lease(node, keys):
    with node.connect(200) as client:
        Leases(client).grant(3600, LEASE)
        load_keys(client, b"leased/", keys, leased=True, suffix=b"k" * 186)
        return client.put(b"other", b"stays").header.revision


def count_leased(node, revision=0):
    return node.client.prefix(b"leased/", count_only=True, serializable=True, revision=revision, timeout_s=60).count


def wait_for_revision(node, revision):
    def is_reached():
        response = attempt(node.client.range, b"other", serializable=True)
        return response and response.header.revision >= revision

    wait_until(is_reached, f"{node} has revision {revision}", 60)


@pytest.mark.quiet
def test_a_large_lease_expires_on_all_members_in_one_revision(make_cluster):
    cluster = make_cluster(3, memory_limit_bytes=LIMIT, heartbeat_ms=100, election_ms=3000).start()
    with cluster.leader().connect(200) as client, Renewals(Leases(client)) as renewals:
        Leases(client).grant(15, LEASE)
        for part in range(50):
            load_keys(client, b"leased/%02d" % part, 5000, leased=True, suffix=b"k" * 184)
            assert renewals.renew(LEASE).TTL > 0
        before = client.put(b"other", b"stays").header.revision
    for node in cluster.nodes:
        wait_for_revision(node, before + 1)
        assert (count_leased(node, before), count_leased(node, before + 1)) == (250_000, 0)
        assert_peak_below(node)


@pytest.mark.parametrize("ends_by", ["revocation", "expiry"])
def test_a_lease_with_over_100_mb_of_keys_ends_in_one_revision(make_cluster, ends_by):
    cluster = make_cluster(2, heartbeat_ms=100, election_ms=3000).start()
    with cluster.follower().connect(200) as client:
        leases = Leases(client)
        leases.grant(3600 if ends_by == "revocation" else 10, LEASE)
        for part in range(90):
            load_keys(client, b"leased/%02d" % part, 100, leased=True, suffix=b"k" * 13_000)
            assert leases.keep_alive(LEASE) > 0
        before = client.put(b"other", b"stays").header.revision
        if ends_by == "revocation":
            attempt(leases.revoke, LEASE)  # A busy machine may apply it after the call has timed out.
    for node in cluster.nodes:
        wait_for_revision(node, before + 1)
        assert (count_leased(node, before), count_leased(node, before + 1)) == (9000, 0)
        assert Leases(node.client).ids() == []


def test_a_crash_between_slices_shows_nothing_and_the_start_applies_all(make_cluster):
    node = limited_node(make_cluster).start().wait_ready()
    before = load_lease(node, 250_000)
    revoking = auth.begin(node.client.channel, "Lease/LeaseRevoke", ID=LEASE)

    def has_slices():
        assert not revoking.done(), "the lease was revoked without slices"
        return any(node.db_dir.glob("slice.*"))

    wait_until(has_slices, "the first slice is written", 60, poll_s=0.001)
    node.kill()
    raftkv_dump("verify", node.data_dir)
    wait_for_revision(node.start(), before + 1)
    assert (count_leased(node, before), count_leased(node)) == (250_000, 0)
    assert Leases(node.client).ids() == []
    assert not any(node.db_dir.glob("slice.*"))
    assert_peak_below(node)


@pytest.mark.quiet
def test_a_large_revocation_beside_a_continuous_backup(make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = limited_node(make_cluster, backup_to=place, backup_full_every="500ms", **QUICK).start().wait_ready()
    before = load_lease(node, 250_000)
    attempt(Leases(node.client).revoke, LEASE)
    wait_for_revision(node, before + 1)
    wait_backed_up(node)
    assert_peak_below(node)
    node.stop()
    assert restored(place) == {b"other": b"stays"}


def hang_in_revocation(make_cluster, metadata=()):
    """Returns a node that can't finish revoking LEASE until its disk is healed, that disk, and another lease."""
    node = limited_node(make_cluster)
    disk = SlowDisk(node)
    node.cluster.before_close.append(disk.heal)
    kept = Leases(node.start().wait_ready().client).grant(600).ID
    load_lease(node, 15_000)
    disk.hang("writes", suffix="slice.0")
    revoking = Leases(node.client).stub.LeaseRevoke.future(etcdrpc.LeaseRevokeRequest(ID=LEASE), metadata=metadata)
    wait_until(lambda: disk.delayed_calls, "the revocation hangs", 30)
    revoking.cancel()
    return node, disk, kept


@pytest.mark.insecure("with logins, renewals wait for the replay")
def test_leases_are_renewed_while_a_start_replays_a_large_revocation(make_cluster):
    node, disk, kept = hang_in_revocation(make_cluster)
    node.kill()
    node.start()
    wait_until(lambda: disk.delayed_calls > 1, "the replay hangs", 30)
    leases = Leases(node.client)
    assert wait_until(lambda: attempt(leases.keep_alive, kept), "the lease is renewed", 20) == 600
    assert leases.keep_alive(LEASE) == 0
    assert not attempt(node.client.range, b"other", serializable=True, timeout_s=0.3)
    disk.heal()
    node.wait_ready()
    assert leases.ids() == [kept]


def test_a_renewal_that_waits_delays_later_responses_but_not_their_renewals(make_cluster):
    """A revocation with a session may turn out to be a repetition, so a renewal of that lease waits for it."""
    node, disk, kept = hang_in_revocation(make_cluster, (("raftkv-client", "c"), ("raftkv-sequence", "1")))
    with (node.connect(options=[("grpc.primary_user_agent", "grpc-go/1.60.0")]) as go,
          Renewals(Leases(go)) as plain, Renewals(Leases(go), [("client-api-version", "3.5")]) as etcds):
        for stream in (plain, etcds):
            stream.send(LEASE)
            stream.send(kept)
        wait_until(lambda: node.metric("raftkv_lease_renewals_total") == 2, "both streams have renewed the other lease")
        disk.heal()
        for stream in (plain, etcds):
            assert [(each.ID, each.TTL) for each in itertools.islice(stream.answers, 2)] == [(LEASE, 0), (kept, 600)]


@pytest.mark.parametrize("has_manifest", [True, False])
def test_salvage_orders_the_tables_of_a_sliced_revision(make_cluster, tmp_path, has_manifest):
    node = limited_node(make_cluster).start().wait_ready()
    load_lease(node, 15_000)
    Leases(node.client).revoke(LEASE)
    node.client.put(b"later", b"stays")
    node.stop()
    raftkv_dump("verify", "--deep", node.data_dir)
    if not has_manifest:
        next(node.db_dir.glob("MANIFEST-*")).unlink()
    out = tmp_path / "salvaged"
    run_dump("salvage", node.data_dir, "--out", out, codes=[0 if has_manifest else 1])
    raftkv_dump("verify", "--deep", out)
    assert len(dumped("keys", out)["key"]) == 2
    assert not dumped("leases", out)["lease"]


def test_unread_responses_to_writes_stay_within_the_limit_on_a_full_disk(make_cluster):
    node = limited_node(make_cluster).start().wait_ready()
    load_keys(node.client, b"large/", 66, RANDOM[:1_000_000])
    revision = node.client.put(b"other", b"stays").header.revision
    node.stop()
    node.start(free_space_reserve_bytes=1 << 50).wait_ready()
    with contextlib.ExitStack() as stack:
        for number in range(5):
            operations = [op_delete(b"large/%07d" % number), op_range(b"large/", b"large0")]
            request = b"".join(field(2, operation.SerializeToString()) for operation in operations)
            stalled = stack.enter_context(node.open_socket(node.client_port, 60, http2=True))
            stalled.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, b"", 0)
                            + begin(1, b"/etcdserverpb.KV/Txn")
                            + frame(DATA, prefix(len(request)) + request, flags=END_STREAM))
            wait_for_revision(node, revision + number + 1)
        assert_peak_below(node)


def test_the_large_response_of_a_write_arrives_whole_as_json(make_cluster):
    node = limited_node(make_cluster).start().wait_ready()
    load_keys(node.client, b"large/", 30, RANDOM[:1_000_000])
    node.client.put(b"small", b"v")
    b64 = gateway.b64
    rest = {"key": b64(b"large/0000001"), "range_end": b64(b"large0")}
    operations = [{"request_range": {"key": b64(b"small")}}, {"request_range": rest},
                  {"request_put": {"key": b64(b"large/0000000"), "prev_kv": True}},
                  {"request_delete_range": {**rest, "prev_kv": True}}]
    small, read, put, deleted = gateway.get(node, "/v3/kv/txn", {"success": operations}, timeout_s=120)["responses"]
    assert [kv["value"] for kv in small["response_range"]["kvs"]] == [b64(b"v")]
    large = [*read["response_range"]["kvs"], put["response_put"]["prev_kv"],
             *deleted["response_delete_range"]["prev_kvs"]]
    assert [kv["key"] for kv in large] == [b64(b"large/%07d" % n) for n in [*range(1, 30), *range(30)]]
    assert {kv["value"] for kv in large} == {b64(RANDOM[:1_000_000])}
    assert_peak_below(node)
