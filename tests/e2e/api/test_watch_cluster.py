"""Watches while nodes come and go, and clients that don't read. test_watch.py has the protocol."""

import itertools
import subprocess
import time

import grpc
import pytest
from harness.background import Background
from harness.client import RpcFailed, prefix_end
from harness.tiers import assert_below, assert_memory_below, generous
from harness.tools import raftkvctl, restore
from harness.wait import wait_until
from harness.watch import DELETE, WatchStream, end_of, shape

raftkv_only = pytest.mark.raftkv_only
_WANTS_LEADER = (("hasleader", "true"),)


class Writers(Background):
    """Threads that put and delete keys under `prefix` through any of `nodes`, until the end of the
    with. They remember the revisions that were acknowledged."""

    def __init__(self, nodes, prefix, threads=3):
        super().__init__(*((self._run, i) for i in range(threads)))
        self._clients = {node: node.connect(1.5) for node in nodes}
        self._prefix = prefix
        self.acked = set()

    def _run(self, number):
        for i, node in enumerate(itertools.cycle(self._clients)):
            if self._stop.is_set():
                return
            key = self._prefix + b"%d/%d" % (number, i % 7)
            try:
                if i % 10 == 9:
                    response = self._clients[node].delete(key)
                    if not response.deleted:
                        continue
                else:
                    response = self._clients[node].put(key, b"%d" % i)
                self.acked.add(response.header.revision)
            except RpcFailed:
                self._stop.wait(0.01)  # a node that is down refuses at once

    def __exit__(self, *args):
        super().__exit__(*args)
        for client in self._clients.values():
            client.close()

    def wait(self, writes):
        target = len(self.acked) + writes
        wait_until(lambda: len(self.acked) >= target,
                   lambda: f"{target - len(self.acked)} more writes are acknowledged", 30)


def history(node, prefix, first, last):
    """What a new watch tells of the revisions from `first` to `last`."""
    with WatchStream(node.client) as stream:
        stream.create(prefix, prefix_end(prefix), start_revision=first, prev_kv=True)
        responses = stream.sync(last)
    return [event for response in responses for event in response.events
            if event.kv.mod_revision <= last]


def check_events(events):
    """Each event fits what those before it did, if they begin with the first of their keys."""
    held, last = {}, (0, b"")
    for event in events:
        kv = event.kv
        assert (kv.mod_revision, kv.key) > last, f"{shape(event)} came after {last}"
        last = (kv.mod_revision, kv.key)
        before = held.pop(kv.key, None)
        assert (event.prev_kv if event.HasField("prev_kv") else None) == before, event
        if event.type == DELETE:
            assert before is not None, event
            continue
        assert kv.create_revision == (before.create_revision if before else kv.mod_revision)
        assert kv.version == (before.version + 1 if before else 1)
        held[kv.key] = kv
    return held


@raftkv_only  # in etcd 3.4 progress overtakes events, so history() can't tell that it has all
@pytest.mark.deadline(90)
def test_a_client_that_resumes_elsewhere_misses_nothing(make_cluster):
    """Each node ends in turn, with SIGTERM or SIGKILL, while its client listens."""
    cluster = make_cluster(3).start()
    first = cluster.nodes[0].client.put(b"start", b"").header.revision + 1
    events = []
    with Writers(cluster.nodes, b"k/") as writers:
        for number, node in enumerate([*cluster.nodes, cluster.nodes[0]]):
            start = events[-1].kv.mod_revision + 1 if events else first
            with WatchStream(node.client) as stream:
                stream.create(b"k/", b"k0", start_revision=start, prev_kv=True)
                events += stream.next().events
                writers.wait(60)
                if number % 2:
                    node.process.kill()
                else:
                    node.process.terminate()
                with pytest.raises(RpcFailed) as end:
                    while True:
                        events += stream.next().events
            assert end.value.code == grpc.StatusCode.UNAVAILABLE
            if number % 2 == 0:
                assert end.value.text == "etcdserver: server stopped"
            node.process.wait()
            node.start().wait_ready()
    last = cluster.wait_converged()
    start = events[-1].kv.mod_revision + 1
    events += history(cluster.nodes[0], b"k/", start, last)
    held = check_events(events)
    assert writers.acked <= {event.kv.mod_revision for event in events}
    assert {key: (kv.value, kv.mod_revision) for key, kv in held.items()} == {
        key: (value, mod) for key, value, _, mod, _ in cluster.contents(cluster.nodes[1], b"k/", last)}
    for node in cluster.nodes:
        assert history(node, b"k/", first, last) == events


@pytest.mark.deadline(90)
def test_etcdctl_goes_on_elsewhere(make_cluster):
    """etcd's own client, whose watch moves on by itself. Each node dies once."""
    # Its watch ends when there is no leader for three election timeouts: give a busy machine time.
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000).start()
    endpoints = ",".join(node.address for node in cluster.nodes)
    with subprocess.Popen(
            ["etcdctl", f"--endpoints={endpoints}", "watch", "--prefix", "k/", "--rev=1"],
            stdout=subprocess.PIPE, text=True) as watcher:
        def put(number, node):
            node.client.put(b"k/%d" % number, b"value", timeout_s=10)
            lines = [watcher.stdout.readline().strip() for _ in range(3)]
            assert lines == ["PUT", f"k/{number}", "value"]

        try:
            for number, node in enumerate(cluster.nodes):
                put(2 * number, node)
                node.kill()
                put(2 * number + 1, cluster.leader(cluster.others(node)))
                node.start().wait_ready()
        finally:
            watcher.kill()


@raftkv_only
@pytest.mark.deadline(90)
def test_a_snapshot_fills_the_gap(make_cluster):
    """A follower is cut off until its next entries are gone, and gets a snapshot instead."""
    cluster = make_cluster(3, proxied=True, snapshot_catchup_entries=10, replay_entries_max=50,
                           memtable_bytes=1 << 16).start()
    follower = cluster.follower()
    rest = cluster.others(follower)

    def fall_behind():
        """Returns the last revision that the follower had before it got the snapshot."""
        revision = cluster.wait_converged()
        applied = follower.metric("raftkv_raft_last_index")
        # Nothing that is on its way may arrive later: it would reach far enough.
        cluster.network.isolate([follower.name], "reset")
        with Writers(rest, b"k/", threads=6) as writers:
            writers.wait(200)
            wait_until(lambda: all(node.metric("raftkv_raft_first_index") > applied + 10
                                   for node in rest), "the log is cut", 30, poll_s=0.1)
        return revision

    with WatchStream(follower.client) as live, WatchStream(follower.client) as future:
        live.create(b"k/", b"k0", prev_kv=True)
        start = cluster.wait_converged() + 100
        future.create(b"k/", b"k0", start_revision=start, prev_kv=True)
        first = fall_behind() + 1
        last = cluster.wait_converged(rest)
        cluster.network.heal()
        cluster.wait_converged()
        expected = history(rest[0], b"k/", first, last)
        check_events(expected)
        assert live.events(len(expected)) == expected
        expected = [event for event in expected if event.kv.mod_revision >= start]
        assert future.events(len(expected)) == expected
        assert follower.metric("raftkv_raft_first_index") > 100, "it got the entries one by one"

        # Once more, and what the follower's clients miss is compacted before the snapshot.
        start = cluster.wait_converged() + 100_000
        future.create(b"k/", b"k0", start_revision=start)
        future.cancel(0)
        assert future.next().canceled
        fall_behind()
        compacted = cluster.wait_converged(rest)
        rest[0].client.compact(compacted, physical=True)
        rest[0].client.put(b"k/last", b"")
        cluster.wait_converged(rest)  # the snapshot may come from the other one
        cluster.network.heal()
        canceled = live.next(30)
        assert (canceled.canceled, canceled.compact_revision) == (True, compacted)
        future.cancel(1)
        assert future.next().canceled  # nothing came before


@pytest.mark.deadline(90)
def test_without_a_leader(make_cluster):
    cluster = make_cluster(3).start()
    node = cluster.follower()
    with WatchStream(node.client) as patient, WatchStream(
            node.client, metadata=_WANTS_LEADER) as impatient:
        patient.create(b"k")
        impatient.create(b"k")
        begin = time.monotonic()
        for other in cluster.others(node):
            other.kill()
        no_leader = (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")
        assert end_of(impatient) == no_leader
        # Not for the time of an election.
        assert time.monotonic() - begin > 2 * cluster.election_ms / 1000
        with WatchStream(node.client, metadata=_WANTS_LEADER) as late:
            late.send_create(b"k")
            assert end_of(late) == no_leader
        for other in cluster.others(node):
            other.start()
        cluster.wait_ready()
        revision = node.client.put(b"k", b"v", timeout_s=10).header.revision
        assert shape(*patient.events(1)) == ("put", b"k", revision)


@raftkv_only
def test_a_learner_serves_no_watches(make_cluster):
    cluster = make_cluster(1).start()
    learner = cluster.prepare_node("n2")
    cluster.nodes[0].client.member_add(learner.peer_url, learner=True)
    learner.start().wait_ready()
    with WatchStream(learner.client) as stream:
        stream.send_create(b"k")
        assert end_of(stream) == (grpc.StatusCode.FAILED_PRECONDITION,
                                  "etcdserver: rpc not supported for learner")


@raftkv_only
def test_a_watch_from_before_a_restore_is_compacted(make_cluster, tmp_path):
    source = make_cluster(1).start()
    revision = source.nodes[0].client.put(b"k", b"v").header.revision
    raftkvctl(source.nodes, "snapshot", "save", tmp_path / "backup.db")
    source.close()
    target = make_cluster(1)
    node = target.nodes[0]
    restore(node, tmp_path / "backup.db")
    target.start()
    with WatchStream(node.client) as stream:
        stream.create(b"k", start_revision=revision)
        canceled = stream.next()
        assert canceled.canceled and canceled.compact_revision > revision
        stream.create(b"k", start_revision=canceled.compact_revision)
        revision = node.client.put(b"k", b"w").header.revision
        assert shape(*stream.events(1)) == ("put", b"k", revision)


@raftkv_only
def test_a_delete_survives_a_crash_during_compaction(make_cluster):
    """The compact revision's own events can be watched, whenever the compactor is interrupted."""
    cluster = make_cluster(1).start()
    node = cluster.nodes[0]
    for delay_s in (0, 0.005, 0.02, 0.1):
        for i in range(300):
            node.client.put(b"k/%d" % (i % 100), b"v")
        deleted = node.client.delete(b"k/", b"k0").header.revision
        last = node.client.put(b"k/last", b"v").header.revision
        node.client.compact(deleted)
        time.sleep(delay_s)  # how far the compactor comes
        node.kill()
        node.start().wait_ready()
        events = history(node, b"k/", deleted, last)
        assert len(events) == 101 + (delay_s > 0)  # and k/last of the round before
        assert all(shape(event)[::2] == ("delete", deleted) for event in events[:-1])


@raftkv_only
@pytest.mark.deadline(90)
@pytest.mark.perf
def test_clients_that_do_not_read(make_cluster):
    """They cost no memory, and get everything once they read; or hear that it was compacted."""
    cluster = make_cluster(1, memtable_bytes=4 << 20, block_cache_bytes=8 << 20).start()
    node = cluster.nodes[0]
    writer = node.connect(timeout_s=generous(5))
    first = writer.put(b"k/0", b"").header.revision
    streams = [WatchStream(node.client) for _ in range(30)]
    try:
        watch_without_reading(node, writer, first, streams)
    finally:
        # gRPC would wait for them when Python ends.
        for stream in streams:
            stream.close()
        writer.close()


def watch_without_reading(node, writer, first, streams):
    for i, stream in enumerate(streams):
        stream.create(b"k/", b"k0", prev_kv=bool(i % 2))
        stream.pause()
    before = node.memory()
    slowest_s = 0.0
    puts = []
    for i in range(300):
        begin = time.monotonic()
        puts.append(writer.put(b"k/%d" % (i % 3), b"%03d" % i * 170_000).header.revision)
        slowest_s = max(slowest_s, time.monotonic() - begin)
    # 30 copies of the events would take 7 GB; one for each kind of watch still 450 MB.
    assert_memory_below(node.memory() - before, 300 << 20, loose=900 << 20)
    assert_below(slowest_s, 5, "seconds of the slowest put", loose=15)
    streams[0].resume()
    assert [event.kv.mod_revision for event in streams[0].events(300, 30)] == puts
    # Many watches on a stream that is full, when what they ask for is compacted.
    for i in range(600):
        streams[1].send_create(b"k/0", start_revision=first)
    writer.compact(puts[-1])
    streams[1].resume()
    answers = {i: [] for i in range(601)}
    events = []
    canceled = set()

    def is_last(response):
        if response.canceled:
            canceled.add(response.watch_id)
        return len(canceled) == len(answers)

    for response in streams[1].until(is_last, 30):
        if response.watch_id == 0:
            events += response.events
        if response.created or response.canceled:
            answers[response.watch_id].append((response.created, response.compact_revision))
    seen = [event.kv.mod_revision for event in events]
    assert seen == puts[:len(seen)], "events are missing before the cancellation"
    assert answers.pop(0) == [(False, puts[-1])]
    assert all(answer == [(True, 0), (False, puts[-1])] for answer in answers.values())
