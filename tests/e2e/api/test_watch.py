"""etcd's Watch as a client sees it: what one node answers. test_watch_cluster.py has the rest.

With RAFTKV_E2E_ETCD these run against etcd. What etcd 3.4 does wrongly is marked raftkv_only.
"""

import itertools
import threading
import time

import grpc
import pytest
from harness.background import Background
from harness.client import RpcFailed, op_delete, op_put, prefix_end
from harness.cluster import Cluster
from harness.sanitizers import SANITIZED
from harness.watch import (NODELETE, NOPUT, PUT, WatchStream, end_of, shape)

raftkv_only = pytest.mark.raftkv_only
_MIB = 1 << 20
_PROGRESS_S = 4 if SANITIZED else 1.5  # a test must make several calls between two ticks


@pytest.fixture(scope="module")
def node():
    interval = f"{_PROGRESS_S}s"
    with Cluster(1, experimental_watch_progress_notify_interval=interval) as cluster:
        yield cluster.start().nodes[0]


@pytest.fixture
def stream(client):
    with WatchStream(client) as stream:
        yield stream


def now(client):
    return client.range(b"x").header.revision


def put(client, key, value=b"v"):
    return client.put(key, value).header.revision


class Writers(Background):
    """Threads that put values, each to a key of its own, until the end of the with. With `ahead`, they
    write so many values more than `seen` was called for."""

    def __init__(self, client, prefix, threads=3, ahead=None):
        super().__init__(*((self._run, prefix + b"%d" % i) for i in range(threads)))
        self._client = client
        self._ahead = threading.Semaphore(ahead) if ahead else None

    def _run(self, key):
        while not self._stop.is_set():
            if self._ahead is None or self._ahead.acquire(timeout=0.1):
                self._client.put(key, b"v")

    def seen(self, count):
        if count:
            self._ahead.release(count)


# Creating and cancelling.


def test_a_watch_gets_the_next_put(client, stream, prefix):
    before = now(client)
    created = stream.create(prefix)
    assert (created.watch_id, created.header.revision) == (0, before)
    assert created.header.cluster_id and created.header.member_id and created.header.raft_term
    revision = put(client, prefix, b"value")
    response = stream.next()
    assert (response.watch_id, response.header.revision) == (0, revision)
    assert response.header.member_id == created.header.member_id
    (event,) = response.events
    assert (event.type, event.kv.key, event.kv.value) == (PUT, prefix, b"value")
    assert (event.kv.create_revision, event.kv.mod_revision, event.kv.version) == (
        revision, revision, 1)


def test_creates_are_answered_in_order(stream, prefix):
    for i in range(300):
        stream.send_create(prefix + b"%d" % i)
    responses = [stream.next() for _ in range(300)]
    assert all(response.created and not response.canceled for response in responses)
    assert [response.watch_id for response in responses] == list(range(300))


def test_ids(client, stream, prefix):
    assert stream.create(prefix, watch_id=7).watch_id == 7
    refused = stream.create(prefix + b"other", watch_id=7)
    assert (refused.canceled, refused.watch_id, refused.cancel_reason) == (
        True, -1, "mvcc: duplicate watch ID provided on the WatchStream")
    assert stream.create(prefix + b"x").watch_id == 0
    assert stream.create(prefix + b"y", watch_id=1).watch_id == 1
    assert stream.create(prefix + b"z").watch_id == 2  # 1 is in use
    revision = put(client, prefix)
    response = stream.next()
    assert (response.watch_id, response.header.revision) == (7, revision)


@pytest.mark.parametrize("key, end", [(b"b", b"a"), (b"a", b"a")])
def test_a_range_without_keys_is_refused(client, stream, prefix, key, end):
    stream.create(prefix)
    refused = stream.create(key, end)
    assert (refused.canceled, refused.watch_id, refused.cancel_reason) == (
        True, -1, "mvcc: watcher range is empty")
    put(client, prefix)
    assert stream.next().watch_id == 0  # the other one lives on


def test_empty_keys(client, stream, prefix):
    everything = stream.create(b"", b"\0").watch_id
    only_zero = stream.create(b"").watch_id
    from_here = stream.create(prefix, b"\0").watch_id
    first = put(client, b"\0")
    second = put(client, prefix)
    responses = stream.sync(second)
    got = {(response.watch_id, shape(event)) for response in responses for event in response.events}
    assert got == {(everything, ("put", b"\0", first)), (only_zero, ("put", b"\0", first)),
                   (everything, ("put", prefix, second)), (from_here, ("put", prefix, second))}


@raftkv_only
def test_a_negative_start_is_refused(stream, prefix):
    refused = stream.create(prefix, start_revision=-1)
    assert (refused.canceled, refused.watch_id, refused.compact_revision) == (True, -1, 0)
    assert refused.cancel_reason == "etcdserver: mvcc: required revision has been compacted"


def test_cancel(client, stream, prefix):
    stream.create(prefix)
    other = stream.create(prefix + b"other").watch_id
    stream.cancel(0)
    canceled = stream.next()
    assert (canceled.canceled, canceled.created, canceled.watch_id) == (True, False, 0)
    assert not canceled.cancel_reason and not canceled.compact_revision
    # The second time, and for one that never was, there is no answer.
    stream.cancel(0)
    stream.cancel(12345)
    put(client, prefix)
    revision = put(client, prefix + b"other")
    (response,) = stream.sync(revision)
    assert (response.watch_id, response.header.revision) == (other, revision)


def test_an_id_can_be_used_again(client, stream, prefix):
    """Events of the first watch that were on their way don't reach the second."""
    end = prefix_end(prefix)
    for i in range(200):
        put(client, prefix + b"%03d" % i, b"x" * 10000)
    start = now(client) - 199
    for _ in range(10):
        stream.send_create(prefix, end, watch_id=5, start_revision=start)
        stream.cancel(5)
    stream.send_create(prefix, end, watch_id=5)
    revision = put(client, prefix + b"new")
    created = canceled = 0
    for response in stream.sync(revision):
        if response.created:
            assert created == canceled
            created += 1
        elif response.canceled:
            canceled += 1
            assert created == canceled
        else:
            assert created == canceled + 1
            if created == 11:
                assert [shape(event) for event in response.events] == [
                    ("put", prefix + b"new", revision)]
    assert (created, canceled) == (11, 10)


def test_the_stream_outlives_requests_it_does_not_know_and_the_last_one(client, stream, prefix):
    stream.create(prefix)
    stream.send()
    stream.half_close()
    first = put(client, prefix)
    second = put(client, prefix)
    assert [shape(event)[2] for event in stream.events(2)] == [first, second]


# Where a watch starts.


@pytest.mark.journey
def test_start_in_the_past(client, stream, prefix):
    revisions = [put(client, prefix) for _ in range(3)]
    stream.create(prefix, start_revision=revisions[1])
    assert [shape(event)[2] for event in stream.events(2)] == revisions[1:]
    revisions.append(put(client, prefix))
    assert shape(*stream.events(1))[2] == revisions[3]


def test_start_in_the_future(client, stream, prefix):
    start = now(client) + 8
    stream.create(prefix, start_revision=start)
    revisions = [put(client, prefix) for _ in range(10)]
    assert revisions[7] == start
    assert [shape(event)[2] for event in stream.events(3)] == revisions[7:]


def test_a_put_answered_before_the_create_is_not_an_event(client, stream, prefix):
    for i in range(200):
        put(client, prefix)
        created = stream.create(prefix)
        stream.cancel(created.watch_id)
        canceled = stream.next()
        assert canceled.canceled, f"round {i}: {canceled}"


def test_from_now_on_begins_right_after_the_answer(client, stream, prefix):
    with Writers(client, prefix):
        for _ in range(100):
            created = stream.create(prefix, prefix_end(prefix))
            assert stream.next().events[0].kv.mod_revision == created.header.revision + 1
            stream.cancel(created.watch_id)
            stream.until(lambda response: response.canceled)


# Compaction.


def test_start_at_a_compacted_revision(client, stream, prefix):
    other = stream.create(prefix + b"other").watch_id
    revisions = [put(client, prefix) for _ in range(4)]
    client.compact(revisions[2])
    created = stream.create(prefix, start_revision=revisions[1])
    assert not created.canceled
    canceled = stream.next()
    assert (canceled.watch_id, canceled.canceled, canceled.compact_revision) == (
        created.watch_id, True, revisions[2])
    assert (canceled.header.revision, canceled.cancel_reason) == (0, "")
    assert canceled.header.member_id
    # Once, and the stream goes on.
    revision = put(client, prefix + b"other")
    response = stream.next()
    assert (response.watch_id, response.header.revision) == (other, revision)
    stream.create(prefix, start_revision=revisions[2])
    assert [shape(event)[2] for event in stream.events(2)] == revisions[2:]


@raftkv_only
def test_a_delete_at_the_compact_revision_is_seen(client, stream, prefix):
    put(client, prefix)
    deleted = client.delete(prefix).header.revision
    put(client, prefix + b"more")
    client.compact(deleted, physical=True)
    stream.create(prefix, start_revision=deleted, prev_kv=True)
    (event,) = stream.events(1)
    assert shape(event) == ("delete", prefix, deleted)
    assert not event.HasField("prev_kv")  # it is gone


def test_compaction_does_not_touch_watches_that_are_served(client, stream, prefix):
    stream.create(prefix)
    put(client, prefix)
    client.compact(put(client, prefix + b"other"), physical=True)
    last = put(client, prefix)
    assert shape(stream.events(2)[1]) == ("put", prefix, last)


# Events.


def test_a_transaction_is_one_response(client, stream, prefix):
    put(client, prefix + b"x/2")
    put(client, prefix + b"x/1")
    stream.create(prefix, prefix_end(prefix))
    revision = client.txn(success=[
        op_put(prefix + b"c", b""), op_put(prefix + b"a", b""), op_put(prefix + b"b", b""),
        op_delete(prefix + b"x/", prefix_end(prefix + b"x/"))]).header.revision
    response = stream.next()
    assert response.header.revision == revision
    assert [shape(event) for event in response.events] == [
        ("put", prefix + b"c", revision), ("put", prefix + b"a", revision),
        ("put", prefix + b"b", revision),
        ("delete", prefix + b"x/1", revision), ("delete", prefix + b"x/2", revision)]


def test_no_revision_is_split(client, stream, prefix):
    """A watch that catches up over many batches."""
    revisions = [client.txn(success=[op_put(prefix + b"%02d" % i, b"x" * 300) for i in range(100)])
                 .header.revision for _ in range(150)]
    stream.create(prefix, prefix_end(prefix), start_revision=revisions[0])
    count = 0
    seen = 0
    while count < 15000:
        response = stream.next()
        for revision, events in itertools.groupby(response.events, lambda e: e.kv.mod_revision):
            assert revision == revisions[seen]
            assert [event.kv.key for event in events] == [prefix + b"%02d" % i for i in range(100)]
            seen += 1
            count += 100
        assert response.header.revision >= revisions[seen - 1]


def test_previous_values(client, stream, prefix):
    with_it = stream.create(prefix, prev_kv=True).watch_id
    stream.create(prefix)
    first = put(client, prefix, b"1")
    second = put(client, prefix, b"2")
    third = client.delete(prefix).header.revision
    fourth = put(client, prefix, b"4")
    events = {0: [], 1: []}
    for response in stream.sync(fourth):
        events[response.watch_id] += response.events
    assert not any(event.HasField("prev_kv") for event in events[1 - with_it])
    created, updated, deleted, again = events[with_it]
    assert not created.HasField("prev_kv") and not again.HasField("prev_kv")
    assert (updated.prev_kv.value, updated.prev_kv.mod_revision) == (b"1", first)
    assert (deleted.prev_kv.value, deleted.prev_kv.mod_revision) == (b"2", second)
    assert (deleted.prev_kv.create_revision, deleted.prev_kv.version) == (first, 2)
    # A delete names the key and its revision, no more.
    assert shape(deleted) == ("delete", prefix, third)
    assert {field.name for field, _ in deleted.kv.ListFields()} == {"key", "mod_revision"}
    # The same from the past.
    stream.create(prefix, start_revision=first, prev_kv=True)
    assert stream.events(4) == events[with_it]


def test_filters(client, stream, prefix):
    deletes = stream.create(prefix, filters=[NOPUT]).watch_id
    puts = stream.create(prefix, filters=[NODELETE]).watch_id
    stream.create(prefix, filters=[NOPUT, NODELETE])
    first = put(client, prefix)
    second = client.delete(prefix).header.revision
    responses = stream.sync(second)  # progress, also for the one that gets nothing
    assert sorted((r.watch_id, *map(shape, r.events)) for r in responses) == sorted([
        (deletes, ("delete", prefix, second)), (puts, ("put", prefix, first))])


def test_revisions_of_a_long_history(client, stream, prefix):
    """A header never promises less than its events, nor (here) more than was sent."""
    revisions = [put(client, prefix) for _ in range(1001)]
    stream.create(prefix, start_revision=revisions[0])
    seen = 0
    while seen < 1001:
        response = stream.next()
        seen += len(response.events)
        assert response.header.revision >= response.events[-1].kv.mod_revision
    assert response.header.revision == revisions[-1]


# Large events.


@pytest.fixture(scope="module")
def large(node):
    """Five values of 1 MB, then deleted at once: (prefix, revisions of the puts, of the delete)."""
    puts = [put(node.client, b"large/%d" % i, bytes([i]) * 1_000_000) for i in range(5)]
    return b"large/", puts, node.client.delete(b"large/", b"large0").header.revision


def join_fragments(stream):
    """The events of a response in parts, and the number of parts."""
    parts = stream.until(lambda response: not response.fragment)
    for part in parts:
        assert part.ByteSize() < 2 * _MIB + 10_000 or len(part.events) == 1
    return [event for part in parts for event in part.events], len(parts)


def test_fragments_of_a_history(stream, large):
    prefix, puts, _ = large
    stream.create(prefix, prefix_end(prefix), start_revision=puts[0], filters=[NODELETE],
                  fragment=True)
    events = []
    while len(events) < 5:
        events += join_fragments(stream)[0]
    assert [event.kv.mod_revision for event in events] == puts
    assert all(event.kv.value == bytes([i]) * 1_000_000 for i, event in enumerate(events))


def test_fragments_of_one_revision(stream, large):
    prefix, _, deleted = large
    stream.create(prefix, prefix_end(prefix), start_revision=deleted, prev_kv=True, fragment=True)
    events, parts = join_fragments(stream)
    assert parts >= 3
    assert [shape(event) for event in events] == [
        ("delete", prefix + b"%d" % i, deleted) for i in range(5)]
    assert [event.prev_kv.value[:1] for event in events] == [bytes([i]) for i in range(5)]


@raftkv_only
def test_a_history_in_responses_that_default_clients_take(node, large):
    prefix, puts, _ = large
    limit = ("grpc.max_receive_message_length", 4 * _MIB)
    with node.connect(options=[limit]) as client, WatchStream(client) as stream:
        with pytest.raises(RpcFailed, match="larger than max"):
            client.range(prefix, prefix_end(prefix), revision=puts[-1])
        stream.create(prefix, prefix_end(prefix), start_revision=puts[0], filters=[NODELETE])
        assert [event.kv.mod_revision for event in stream.events(5)] == puts


# Progress.


def test_requested_progress(client, stream, prefix):
    stream.create(prefix)
    revision = put(client, b"elsewhere")
    stream.send(progress_request={})
    response = stream.next()
    assert (response.watch_id, response.header.revision) == (-1, revision)
    assert not response.events and not response.created and not response.canceled


@raftkv_only
def test_no_progress_while_a_watch_has_not_started(client, stream, prefix):
    stream.send(progress_request={})  # without a watch
    stream.create(prefix)
    future = stream.create(prefix, start_revision=now(client) + 3).watch_id
    stream.send(progress_request={})
    put(client, b"elsewhere")
    stream.send(progress_request={})
    stream.cancel(future)
    assert stream.next().canceled
    stream.send(progress_request={})
    assert stream.next().watch_id == -1


def until_progress(stream):
    """The responses up to an answer about progress, for 0.2 s. There is none if a watch was behind for
    a moment: clients ask again then, while events go on coming."""
    end = time.monotonic() + 0.2
    while time.monotonic() < end:
        try:
            response = stream.next(0.2)
        except AssertionError:
            return
        yield response
        if response.watch_id == -1:
            return


@raftkv_only
def test_progress_never_overtakes_events(client, stream, prefix):
    stream.create(prefix, prefix_end(prefix))
    stream.create(prefix, prefix_end(prefix), prev_kv=True)
    promised, last, answers = 0, {}, 0
    # How many answers there are in a second depends on how busy the machine is.
    end = time.monotonic() + 15
    # A stream that is full gets no answer, so the writers must not outrun this client.
    with Writers(client, prefix, ahead=100) as writers:
        while answers < 1500 and (time.monotonic() < end or answers == 0):
            stream.send(progress_request={})
            for response in until_progress(stream):
                if response.watch_id == -1:
                    assert response.header.revision >= max(last.values(), default=0)
                    promised = response.header.revision
                    answers += 1
                for event in response.events:
                    assert event.kv.mod_revision > promised
                    assert event.kv.mod_revision > last.get(response.watch_id, 0)
                    last[response.watch_id] = event.kv.mod_revision
                writers.seen(len(response.events) if response.watch_id == 0 else 0)
    assert len(last) == 2


def test_periodic_progress(client, stream, prefix):
    first = put(client, prefix)
    stream.create(prefix, progress_notify=True)
    stream.create(prefix + b"unasked")
    # One that starts in the past, and finds nothing there.
    old = stream.create(prefix + b"quiet", progress_notify=True, start_revision=first).watch_id
    revision = put(client, b"elsewhere")
    # Ticks may come while a put waits for the disk.
    *early, report = stream.until(lambda response: response.header.revision >= revision)
    assert all(response.watch_id in (0, old) and not response.events for response in early)
    responses = [report, stream.next()]
    assert {response.watch_id for response in responses} == {0, old}
    for response in responses:
        assert response.header.revision == revision and not response.events
    # After an event there is none at the next tick.
    put(client, prefix)
    stream.until(lambda response: response.events)
    *ticks, _ = stream.until(lambda response: response.watch_id == 0 and not response.events)
    assert {response.watch_id for response in ticks} == {old}


# Ends.


def test_a_request_that_is_no_message_ends_the_stream(client):
    call = client.channel.stream_stream("/etcdserverpb.Watch/Watch", bytes, bytes)(
        iter([b"\xff\xff\xff"]))
    with pytest.raises(grpc.RpcError):
        next(call)
    put(client, b"x")  # and nothing else


def test_a_client_that_leaves(node, prefix):
    """Its watches are gone with it, whatever it left unread."""
    with node.connect() as client:
        for _ in range(50):
            stream = WatchStream(client)
            stream.create(prefix, start_revision=1)
            stream.close()
            assert end_of(stream)[0] == grpc.StatusCode.CANCELLED
    put(node.client, prefix)
