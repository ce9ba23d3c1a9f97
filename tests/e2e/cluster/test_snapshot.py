"""The log is cut, and who needs what is gone gets a snapshot, while writes go on."""

import random
import time

import pytest
from harness.cluster import RESTLESS
from harness.filler import Filler, first_index
from harness.tiers import assert_below
from harness.wait import wait_until
from harness.workload import Workload

pytestmark = pytest.mark.raftkv_only

# Little is kept, so that a few thousand writes do what millions do otherwise.
_SMALL_LOG = dict(snapshot_catchup_entries=100, replay_entries_max=500, memtable_bytes=1 << 20)


def wait_cut_beyond(index, nodes, timeout_s=30):
    wait_until(lambda: all(first_index(node) > index for node in nodes),
               lambda: f"logs start beyond {index}: {[(n, first_index(n)) for n in nodes]}",
               timeout_s, poll_s=0.1)


def leave_behind(follower, filler, writes):
    """Kills the follower, until what it needs next is cut off the others' logs; its last index."""
    filler.wait(200)
    last = follower.metric("raftkv_raft_last_index")
    follower.kill()
    filler.wait(writes)
    wait_cut_beyond(last, filler.nodes)
    return last


@pytest.mark.deadline(90)
@pytest.mark.perf
def test_a_follower_catches_up_by_snapshot_while_writes_go_on(make_cluster):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000, **_SMALL_LOG).start()
    follower = cluster.follower()
    rest = cluster.others(follower)
    with Filler(rest, keys=2000) as filler:
        last = leave_behind(follower, filler, 3000)
        before = cluster.leader(rest)
        follower.start().wait_ready(40)
        filler.wait(500)
        assert cluster.leader(rest) is before, "catching up cost the leader its leadership"
        assert_below(filler.longest_gap_s, 5, "seconds that writers waited", loose=20)
    cluster.assert_same_contents()
    for node in cluster.nodes:
        filler.check(cluster, node)
    assert first_index(follower) > last  # it did not get those entries one by one


@pytest.mark.deadline(110)
def test_one_snapshot_is_enough_however_much_is_written_meanwhile(make_cluster):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000, snapshot_rate_bytes=4 << 20,
                           **_SMALL_LOG).start()
    follower = cluster.follower()
    rest = cluster.others(follower)
    follower.kill()
    leader = cluster.leader(rest)

    def write(count, value_bytes):
        for i in range(count):
            leader.client.put(b"%d" % i, random.randbytes(value_bytes))

    def past_a_flush():
        target = leader.metric("raftkv_kv_flushes_total") + 1
        while leader.metric("raftkv_kv_flushes_total") < target:
            write(100, 10)

    write(12, 1 << 20)
    past_a_flush()
    wait_cut_beyond(100, rest)
    follower.start()
    follower.wait_for_log("receiving a snapshot")
    follower.pause()  # A large snapshot would take as long as this pause.
    for _ in range(2):
        write(20, 1 << 20)  # more than a leader sends ahead
        past_a_flush()
    follower.resume()
    leader.wait_for_log("snapshot delivered")
    cluster.wait_converged(timeout_s=60)
    # A long pause breaks the connection, and the same snapshot then goes on over a new one.
    assert leader.log_text().count("sending a snapshot to=") == 1


@pytest.mark.deadline(110)
def test_kills_in_the_middle_of_a_snapshot(make_cluster):
    # A slow transfer, so that there is a middle.
    cluster = make_cluster(3, **RESTLESS, **_SMALL_LOG, snapshot_rate_bytes=3 << 20).start()
    follower = cluster.follower()
    rest = cluster.others(follower)
    with Filler(rest, keys=1500) as filler:
        leave_behind(follower, filler, 4000)
        for delay_s in (0.2, 0.7, 1.3):
            follower.start()
            time.sleep(delay_s)
            follower.kill()
        follower.start()
        time.sleep(0.7)
        leader = cluster.agreed_leader(rest) or rest[0]
        leader.kill()
        leader.start()
        cluster.wait_ready(50)
        filler.wait(200)
    cluster.assert_same_contents()
    for node in cluster.nodes:
        filler.check(cluster, node)


@pytest.mark.deadline(90)
@pytest.mark.journey
def test_an_empty_directory_fetches_everything(make_cluster):
    """A new member, whose log starts at nothing, when the leader's no longer does."""
    cluster = make_cluster(1, **_SMALL_LOG).start()
    with Filler(cluster.nodes, keys=1000) as filler:
        filler.wait(2500)
        wait_cut_beyond(500, cluster.nodes)
        node = cluster.prepare_node("n2")
        cluster.nodes[0].client.member_add(node.peer_url)
        node.start().wait_ready(40)
        filler.wait(200)
    cluster.assert_same_contents()
    filler.check(cluster, node)


@pytest.mark.deadline(100)
@pytest.mark.perf
@pytest.mark.best_of_five
def test_disk_size_levels_off_under_overwrite(make_cluster):
    cluster = make_cluster(1, **_SMALL_LOG, wal_bytes_max=4 << 20).start()
    node = cluster.nodes[0]
    sizes, spans = [], []
    with Filler([node], keys=100, value_bytes=4000) as filler:  # 1.6 MB live
        # The size rises and falls with the merges, every three to seven rounds. Each half of the rounds must
        # hold a whole cycle, or the first half would miss the usual peak.
        for _ in range(30):
            filler.wait(1000)
            # History is kept until it is compacted: that is what bounds it, as in etcd.
            node.client.compact(node.client.range(b"x").header.revision)
            sizes.append(int(node.metric("raftkv_disk_bytes")))
            spans.append(node.metric("raftkv_raft_last_index") - first_index(node))
    print("bytes on disk:", sizes, "log spans:", spans)
    assert_below(max(spans), 3000, "entries in the log", loose=9000)  # A log that is never cut has 30,000.
    wait_until(lambda: node.metric("raftkv_raft_last_index") - first_index(node) < 3000, "the log is cut")
    # 120 MB were written. What is there now is not what was written, but a multiple of what is live
    # and of the memtables.
    assert_below(max(sizes[15:]), 1.5 * max(sizes[:15]) + (4 << 20), "bytes on disk",
                 loose=2 * max(sizes[:15]) + (16 << 20))
    # With steady growth, the second half peaks at twice the first, which that loose bound permits. So there is
    # also a fixed bound, below the 120 MB that a store would keep if it freed nothing.
    assert_below(max(sizes), 100_000_000, "most bytes on disk", loose=100_000_000)
    # A crash replays little.
    node.kill()
    node.start().wait_ready()
    assert node.metric("raftkv_replayed_entries") < 3000
    filler.check(cluster, node)


@pytest.mark.deadline(90)
def test_history_stays_linearizable_across_snapshots(make_cluster):
    cluster = make_cluster(3, **RESTLESS, snapshot_catchup_entries=10, replay_entries_max=50,
                           memtable_bytes=1 << 16).start()
    rng = random.Random(3)
    with Workload(cluster, 3) as workload:
        for _ in range(4):
            down = rng.choice(cluster.nodes)
            down.kill()
            workload.wait_acked(300)
            down.start().wait_ready(30)
    workload.check_cluster(cluster, rng)
