"""A careless client on many connections uses something up. Others go on, even from the same address."""

import contextlib
import time

import grpc
import pytest
from bulk import load_keys
from harness import auth, raw_grpc
from harness.lease import Leases
from harness.tiers import assert_below, generous
from harness.wait import wait_until
from harness.watch import WatchStream
from memory_limit import MARKS, RANDOM, TOO_MANY, assert_peak_below, field, limited_node

pytestmark = MARKS


@pytest.fixture
def stack():
    with contextlib.ExitStack() as exits:
        yield exits


def connect(stack, node, count):
    return [stack.enter_context(node.connect()) for _ in range(count)]


def put_later(client, key, value=b"v", metadata=()):
    return auth.begin(client.channel, "KV/Put", metadata, wait_for_ready=True, key=key, value=value)


def pair_of_members(make_cluster, **flags):
    """Returns the leader and the follower. While that is paused, all requests stay in progress."""
    cluster = make_cluster(2, heartbeat_ms=100, election_ms=10_000, **flags).start()
    return cluster.leader(timeout_s=60), cluster.follower()


def wait_for_pending(node, count):
    wait_until(lambda: node.metric("raftkv_raft_proposals_pending") >= count, f"{count} writes are pending")


def test_a_small_put_overtakes_the_large_ones_of_other_connections(make_cluster, stack):
    leader, follower = pair_of_members(make_cluster)
    writers = connect(stack, leader, 64)
    for writer in writers:
        writer.status()
    follower.pause()
    large = [put_later(writer, b"large", RANDOM[:1_000_000]) for writer in writers]
    wait_for_pending(leader, len(large))
    small = put_later(leader.client, b"small")
    wait_for_pending(leader, len(large) + 1)
    follower.resume()
    revision = small.result().header.revision
    # On a slow machine, the last of the large ones may time out.
    assert sum(call.code() == grpc.StatusCode.OK and call.result().header.revision < revision for call in large) <= 16


def test_at_the_limit_on_requests_only_the_careless_client_is_refused(make_cluster, stack):
    leader, follower = pair_of_members(make_cluster, max_inflight_requests=800)
    careless = connect(stack, leader, 100)
    lease = Leases(careless[0]).grant(600).ID
    revision = [client.put(b"k", b"v").header.revision for client in careless][-1]
    follower.pause()
    flood = [put_later(client, b"flood") for _ in range(12) for client in careless]
    wait_until(lambda: any(call.done() for call in flood), "the limit is reached")
    wait_until(lambda: leader.metric("raftkv_raft_proposals_pending") + sum(call.done() for call in flood) >= 1200,
               "all of the flood has arrived")
    pending = leader.metric("raftkv_raft_proposals_pending")
    assert 800 <= pending <= 850
    assert {call.details() for call in flood if call.done()} == {TOO_MANY}

    others = [put_later(leader.client, b"quiet"), auth.begin(careless[0].channel, "Lease/LeaseRevoke", ID=lease),
              auth.begin(careless[0].channel, "KV/Compact", revision=revision)]
    wait_until(lambda: leader.metric("raftkv_raft_proposals_pending") >= pending + 3 or any(c.done() for c in others),
               "the other requests have arrived")
    follower.resume()
    assert [call.code() for call in others] == [grpc.StatusCode.OK] * 3


def test_a_user_that_has_all_watches_gets_no_more_but_another_does(make_cluster, stack):
    node = make_cluster(1, max_watches=160).start().nodes[0]
    root, user = auth.enable(node.client)

    def take_all(client):
        stream = stack.enter_context(WatchStream(client, client.metadata))
        return next(taken for taken in range(1000) if stream.create(b"a").canceled)

    assert take_all(user) == 160
    assert take_all(user) == 0
    assert take_all(root) == 10


def ask_and_never_read(stack, node, keys):
    """Begins a Range of so many keys on a new connection, which takes only the first 64 KiB of the response."""
    request = field(1, b"k/") + field(2, b"k/%07d" % keys)
    connection = stack.enter_context(node.open_socket(node.client_port, http2=True))
    connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + raw_grpc.frame(raw_grpc.SETTINGS, b"", 0)
                       + raw_grpc.begin(1, b"/etcdserverpb.KV/Range")
                       + raw_grpc.frame(raw_grpc.DATA, raw_grpc.prefix(len(request)) + request, 1, raw_grpc.END_STREAM))


@pytest.mark.perf
def test_a_list_is_served_while_slow_readers_hold_more_than_the_memory(make_cluster, stack):
    node = limited_node(make_cluster)
    node.start()
    node.wait_ready()
    load_keys(node.client, b"k/", 8000, RANDOM[:10_000])
    ask_and_never_read(stack, node, 8000)
    for _ in range(99):
        ask_and_never_read(stack, node, 200)
    wait_until(lambda: node.metric('raftkv_scan_memory_bytes{state="unsent"}') > 8 << 20, "responses are not read")
    begin = time.monotonic()
    assert len(node.client.range(b"k/", b"k/%07d" % 600, timeout_s=generous(25)).kvs) == 600
    # Without fair shares, it waits for the 30 s after which unread responses are cancelled.
    assert_below(time.monotonic() - begin, 3, "a list beside slow readers, s", loose=20)
    assert_peak_below(node)
