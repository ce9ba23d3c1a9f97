"""A rolling upgrade from the last release under load, member by member, and the way back."""

import random
import shutil
import subprocess

import pytest
from backup.copies import put_copies_back, take_copies, wait_refuses, wait_serves, write
from harness import releases
from harness.backups import QUICK, series_in, values, wait_backed_up
from harness.client import attempt, error_of, op_delete, op_put
from harness.cluster import ETCD, STEADY
from harness.dump import dumped
from harness.lease import Leases
from harness.tools import raftkvctl, restore, run_raftkvctl
from harness.wait import wait_until
from harness.workload import Workload

pytestmark = [pytest.mark.skipif(bool(ETCD), reason="upgrades raftkv"), pytest.mark.deadline(1500)]

HELD_LEVEL = 11
LEVEL = 12  # kFeatureLevel in src/store/records/command.h


@pytest.fixture(scope="module")
def previous():
    return releases.program(releases.LAST, "raftkvd")


def restart_each(nodes, binary, workload, rng):
    """Stops each member in turn and starts it as `binary`, while clients go on."""
    for node in rng.sample(nodes, len(nodes)):
        code, _ = node.stop()
        assert code == 0, f"{node} ended with {code}"
        workload.wait_acked(50)  # the other two serve, whichever versions they are
        node.binary = binary
        node.start().wait_ready()
        workload.wait_acked(100)


def test_a_rolling_upgrade_and_the_way_back(make_cluster, previous):
    rng = random.Random(14)
    cluster = make_cluster(3)
    new = cluster.binary
    for node in cluster.nodes:
        node.binary = previous
    cluster.start()
    # Once all members are upgraded the level rises, so the way back begins before that.
    most = cluster.nodes[1:]
    for number, (nodes, binary) in enumerate(((most, new), (most, previous), (cluster.nodes, new))):
        with Workload(cluster, number, prefix=b"step%d" % number) as workload:
            workload.wait_acked(100)
            restart_each(nodes, binary, workload, rng)
        workload.check_cluster(cluster, rng)
    # All of a cluster know what the members have in common.
    for node in cluster.nodes:
        wait_until(lambda node=node: node.metric("raftkv_feature_level") == LEVEL,
                   lambda node=node: f"{node} has level {LEVEL}", 10)


def wait_for_level_at_all(cluster, level):
    wait_until(lambda: all(node.metric("raftkv_feature_level") == level for node in cluster.nodes),
               f"all members have level {level}", 30)


def upgrade_and_hold(cluster, rng, number=0):
    """Upgrades a running cluster under load."""
    with Workload(cluster, number, prefix=b"up%d" % number) as workload:
        for node in cluster.nodes:
            node.own_flags["hold-upgrades"] = "true"
        restart_each(cluster.nodes, cluster.binary, workload, rng)
    workload.check_cluster(cluster, rng)
    wait_until(lambda: all(node.metric("raftkv_upgrade_held") == 1 for node in cluster.nodes), "all members hold it")


def wipe_and_heal(node):
    node.kill()
    shutil.rmtree(node.data_dir)
    node.start(heal="true").wait_ready(60)
    wait_until(lambda: node.http_get("/readyz")[0] == 200 and node.metric("raftkv_upgrade_held") == 1,
               f"{node} votes again, and holds the upgrade", 60)


def test_a_held_upgrade_is_undone_and_then_finished(make_cluster, tmp_path, previous):
    rng, place, old, level = random.Random(67), tmp_path / "backup", previous, HELD_LEVEL

    def run_old(program, *words):
        done = subprocess.run([releases.program(releases.LAST, program), *map(str, words)], capture_output=True,
                              text=True, check=False)
        assert done.returncode == 0, f"{program} {words}:\n{done.stdout}{done.stderr}"

    cluster = make_cluster(3, backup_to=place, **QUICK)
    for node in cluster.nodes:
        node.binary = old
    upgrade_and_hold(cluster.start(), rng)
    wait_for_level_at_all(cluster, level)
    assert f"held at feature level {level}" in run_raftkvctl(cluster.nodes, "doctor").stdout.decode()
    cluster.leader().client.put(b"large", b"v" * 100_000, lease=Leases(cluster.leader().client).grant(3000).ID)
    wipe_and_heal(cluster.nodes[2])
    raftkvctl(cluster.nodes, "move-leader", "n3", "--command-timeout=30s")
    raftkvctl(cluster.nodes, "backup", "now", "--command-timeout=30s")
    raftkvctl(cluster.nodes, "snapshot", "save", tmp_path / "held.db", "--command-timeout=30s")
    written = values(cluster.leader())
    wait_backed_up(cluster.leader())
    wait_for_level_at_all(cluster, level)
    cluster.stop()

    for node in cluster.nodes:
        run_old("raftkv-dump", "verify", node.data_dir)
    run_old("raftkvctl", "backup", "verify", place)
    for kind, source in (("backup", place), ("snapshot", tmp_path / "held.db")):
        [node] = make_cluster(1, initial_cluster_token="restored").nodes
        run_old("raftkvctl", kind, "restore", source, "--name", node.name, "--data-dir", node.data_dir,
                "--initial-cluster-token", "restored", "--initial-advertise-peer-urls", node.peer_url)
        node.binary = old
        assert values(node.start().wait_ready()) == written
        node.kill()

    # A restore by the new tools does not end the hold.
    [node] = make_cluster(1, hold_upgrades="true").nodes
    restore(node, tmp_path / "held.db")
    node.start().wait_ready()
    wait_until(lambda: node.metric("raftkv_upgrade_held") == 1, "the restored member holds the upgrade")
    node.stop()
    run_old("raftkv-dump", "verify", node.data_dir)

    cluster.start()
    with Workload(cluster, 1, prefix=b"down") as workload:
        for node in cluster.nodes:
            del node.own_flags["hold-upgrades"]
        restart_each(cluster.nodes, old, workload, rng)
    workload.check_cluster(cluster, rng)
    after_downgrade = values(cluster.leader())
    assert after_downgrade.items() >= written.items()

    upgrade_and_hold(cluster, rng, number=2)
    wait_until(lambda: run_raftkvctl(cluster.nodes, "upgrade", "finalize").returncode == 0, "it is finalized", 60)
    wait_for_level_at_all(cluster, LEVEL)
    assert values(cluster.leader()).items() >= after_downgrade.items()


def test_a_held_upgrade_is_finalized_only_when_all_members_run_the_new_version(make_cluster, previous):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000)
    first, second, third = cluster.nodes

    def restart(node, binary):
        node.stop()
        node.binary, node.own_flags = binary, {} if binary else {"hold-upgrades": "true"}
        node.start().wait_ready()

    for node in cluster.nodes:
        node.binary = previous
    cluster.start()
    wait_until(lambda: all(member.name for member in first.client.members().members), "all have published")
    for node in (first, second):
        restart(node, None)
    # Members of both versions still ask each other.
    for node in (first, third):
        wait_until(lambda: b"all members answer" in run_raftkvctl([node], "doctor").stdout, f"{node} hears all", 30)
    wait_until(lambda: b"n3 last ran an older version" in run_raftkvctl([first], "upgrade", "finalize").stderr,
               "n3 stands in the way", 30)
    restart(third, None)
    wait_until(lambda: third.metric("raftkv_upgrade_held") == 1, "n3 holds the upgrade")
    wait_for_level_at_all(cluster, HELD_LEVEL)
    wait_until(lambda: run_raftkvctl([second], "upgrade", "finalize").returncode == 0, "it is finalized", 60)
    raftkvctl(cluster.nodes, "quota", "set", "a/", "--keys=5", "--command-timeout=30s")

    # The flag stays on, and holds nothing until the next upgrade.
    cluster.kill()
    cluster.start()
    raftkvctl(cluster.nodes, "quota", "remove", "a/", "--command-timeout=30s")
    wait_for_level_at_all(cluster, LEVEL)
    assert [node.metric("raftkv_upgrade_held") for node in cluster.nodes] == [0, 0, 0]


def start_last_release_cluster(make_cluster):
    cluster = make_cluster(3, **STEADY)
    for node in cluster.nodes:
        node.binary = releases.program(releases.LAST, "raftkvd")
    client = cluster.start().leader().client
    wait_until(lambda: all(member.name for member in client.members().members), "all have published")
    return cluster


def test_leases_and_quotas_work_beside_a_member_of_the_last_release(make_cluster):
    cluster = start_last_release_cluster(make_cluster)
    new, _, old = cluster.nodes
    new.client.put(b"q/old", b"v")
    raftkvctl([new], "quota", "set", "q/", "--keys=1")
    Leases(new.client).grant(600, 1)
    cluster.kill()  # so that the next start replays the whole log
    for node in cluster.others(old):
        node.binary = None
    cluster.start()
    raftkvctl(cluster.nodes, "move-leader", new.name)
    Leases(new.client).revoke(1)
    new.client.put(b"q/old", b"an update")
    swap = [op_delete(b"q/old"), op_put(b"q/new", b"v")]
    assert "quota exceeded" in error_of(new.client.txn, [], swap)[1]
    cluster.assert_same_contents()
    assert old.stop()[0] == 0
    old.binary = None
    old.start().wait_ready()
    wait_for_level_at_all(cluster, LEVEL)
    new.client.txn([], swap)
    cluster.assert_same_contents()


def test_the_last_older_member_is_healed_while_leases_end(make_cluster):
    cluster = start_last_release_cluster(make_cluster)
    new, _, old = cluster.nodes
    for node in cluster.others(old):
        node.stop()
        node.binary = None
        node.start().wait_ready()
    old.kill()
    shutil.rmtree(old.data_dir)
    old.start(heal="true")

    def end_a_lease_and_look():
        attempt(lambda: Leases(new.client).revoke(Leases(new.client).grant(600).ID))
        assert old.running and new.metric("raftkv_feature_level") == HELD_LEVEL
        return old.ready()

    wait_until(end_a_lease_and_look, f"{old} is healed", 60)
    cluster.assert_same_contents()


def test_a_lease_that_an_older_version_ended_in_parts_is_restored_so(make_cluster, tmp_path):
    place = tmp_path / "backup"
    [node] = make_cluster(1, backup_to=place, **{**QUICK, "backup_full_every": "24h"}, **STEADY).nodes
    node.binary = releases.program(releases.LAST, "raftkvd")
    client = node.start().wait_ready().client
    Leases(client).grant(600, 1)
    for part in range(80):
        puts = [op_put((b"k%02d%02d" % (part, n)).ljust(13_000, b"k"), b"", lease=1) for n in range(100)]
        full = client.txn([], puts, timeout_s=60).header.revision
    attempt(Leases(client).revoke, 1)
    wait_until(lambda: attempt(Leases(client).ids) == [], "the lease is gone", 120)
    left = client.prefix(b"k", count_only=True, revision=full + 1, timeout_s=60).count
    wait_backed_up(node)
    node.kill()
    # A node would delete the rest at once.
    raftkvctl([], "backup", "restore", place, "--to", full + 1, "--out", tmp_path / "restored")
    assert len(dumped("keys", tmp_path / "restored")["key"]) == left == 8000 - 100_000_000 // 13_000


def test_members_of_both_versions_send_each_other_snapshots(make_cluster, previous):
    cluster = make_cluster(3, snapshot_catchup_entries=10, memtable_bytes=64 << 10,
                           replay_entries_max=50, heartbeat_ms=50, election_ms=500)
    for node in cluster.nodes:
        node.binary = previous
    cluster.start()
    cluster.nodes[2].stop()
    cluster.nodes[2].binary = None
    cluster.nodes[2].start().wait_ready()
    for late in (cluster.nodes[0], cluster.nodes[2]):
        late.stop()
        others = cluster.others(late)
        leader = cluster.leader(others)
        for i in range(500):
            leader.client.put(b"k%d" % (i % 50), b"%d" % i * (1 + i % 2 * 300))
        last = leader.metric("raftkv_raft_last_index")
        wait_until(lambda: leader.metric("raftkv_raft_first_index") > last - 400, "the log is cut")
        late.start().wait_ready()
        assert late.metric("raftkv_snapshots_installed_total") == 1
        assert late.client.get(b"k49") == b"499" * 301
    cluster.assert_same_contents()


def test_a_rollback_during_a_hold_is_reported(make_cluster, tmp_path, previous):
    place = tmp_path / "backup"
    cluster = make_cluster(1, backup_to=place, hold_upgrades="true", **QUICK)
    [node] = cluster.nodes
    node.binary = previous
    write(cluster.start(), b"old", count=5)
    node.stop()
    node.binary = None
    node.start().wait_ready()
    wait_until(lambda: node.metric("raftkv_upgrade_held") == 1, "it holds the upgrade")
    take_copies(node)
    revision = write(cluster, b"new")
    node.kill()
    put_copies_back(node)
    wait_refuses(node.start(), "older than its backup")
    wait_until(lambda: node.metric("raftkv_rollback_detected") == 1, "the rollback is reported")
    raftkvctl([], "rollback", "accept", node.data_dir)
    wait_serves([node], b"old")
    assert write(cluster, b"later", count=1) > revision + 1
    assert len({series["history"]["id"] for series in series_in(place)}) == 2
    wait_until(lambda: node.metric("raftkv_rollback_detected") == 0, "the accepted rollback is no longer reported")
