"""A rolling upgrade from each released version under load, member by member, and the way back."""

import json
import os
import random
import shutil
import subprocess

import pytest
from backup.copies import put_copies_back, take_copies, wait_serves, write
from harness import releases
from harness.auth import PASSWORD, secure
from harness.backups import QUICK, moment, restored, series_in, values, verified, wait_backed_up
from harness.certificates import Authority
from harness.client import attempt, error_of, op_delete, op_put
from harness.cluster import BIN_DIR, ETCD, STEADY
from harness.dump import dumped
from harness.lease import Leases
from harness.tiers import unavailable
from harness.tools import raftkvctl, restore, run_raftkvctl
from harness.wait import wait_until
from harness.workload import Workload

pytestmark = [pytest.mark.skipif(bool(ETCD), reason="upgrades raftkv"),
              pytest.mark.insecure("early releases lack TLS and logins")]


RELEASES = releases.commits()
BEFORE_RAISES = "6c7ff7cab396"  # has feature level 4
BEFORE_SLICES = "b6fecfe1e92c"
BEFORE_BOUNDS = "66e83ccdb9cc"
HELD_LEVELS = {BEFORE_SLICES: 7, BEFORE_BOUNDS: 11}
OF_FORMAT_1 = RELEASES[:RELEASES.index(BEFORE_RAISES) + 1]


@pytest.fixture(scope="module", params=RELEASES)
def previous(request):
    return raftkvd_of(request.param)


def raftkvd_of(commit):
    """Returns the path of a release's raftkvd. The first call builds it, which takes minutes."""
    if commit not in releases.upgraded_from() and not os.environ.get("RAFTKV_ALL_RELEASES"):
        pytest.skip(f"the upgrade from {commit} runs in make test-upgrades, which compiles every release")
    try:
        return releases.build(commit) / "raftkvd"
    except releases.NoSuchCommit as error:
        return unavailable(str(error))


def restart_each(nodes, binary, workload, rng):
    """Stops each member in turn and starts it as `binary`, while clients go on."""
    for node in rng.sample(nodes, len(nodes)):
        code, _ = node.stop()
        assert code == 0, f"{node} ended with {code}"
        workload.wait_acked(50)  # the other two serve, whichever versions they are
        node.binary = binary
        node.start().wait_ready()
        workload.wait_acked(100)


LEVEL = 12  # kFeatureLevel in src/store/records/command.h


@pytest.mark.deadline(1500)
def test_a_rolling_upgrade_and_the_way_back(make_cluster, previous):
    rng = random.Random(14)
    cluster = make_cluster(3)
    new = cluster.binary
    for node in cluster.nodes:
        node.binary = previous
    cluster.start()
    # Once all members are upgraded they migrate to format 2, so the way back begins before that.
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


def upgrade_and_hold(cluster, rng):
    """Upgrades a running cluster under load."""
    with Workload(cluster, 0, prefix=b"up") as workload:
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


@pytest.mark.deadline(1500)
@pytest.mark.parametrize("release, level", HELD_LEVELS.items())
def test_a_held_upgrade_can_be_undone(make_cluster, tmp_path, release, level):
    rng, place, old = random.Random(67), tmp_path / "backup", raftkvd_of(release)
    tools = releases.build(release, "raftkvctl", "raftkv-dump")

    def run_old(program, *words):
        done = subprocess.run([tools / program, *map(str, words)], capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{program} {words}:\n{done.stdout}{done.stderr}"

    cluster = make_cluster(3, backup_to=place, **QUICK)
    for node in cluster.nodes:
        node.binary = old
    upgrade_and_hold(cluster.start(), rng)
    wait_for_level_at_all(cluster, level)
    assert f"held at feature level {level}" in run_raftkvctl(cluster.nodes, "doctor").stdout.decode()
    if release == BEFORE_SLICES:
        for feature in (["quota", "set", "a/", "--keys=5"], ["site", "set", "east", "n1"], ["prefer-leader", "n1"]):
            assert "upgrade finalize" in raftkvctl(cluster.nodes, *feature, "--command-timeout=30s", code=1)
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
    assert values(cluster.leader()).items() >= written.items()


@pytest.mark.deadline(1500)
@pytest.mark.parametrize("release, level", HELD_LEVELS.items())
def test_a_held_upgrade_is_finalized_only_when_all_members_run_the_new_version(make_cluster, release, level):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000)
    first, second, third = cluster.nodes

    def restart(node, binary):
        node.stop()
        node.binary, node.own_flags = binary, {} if binary else {"hold-upgrades": "true"}
        node.start().wait_ready()

    for node in cluster.nodes:
        node.binary = raftkvd_of(release)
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
    wait_for_level_at_all(cluster, level)
    wait_until(lambda: run_raftkvctl([second], "upgrade", "finalize").returncode == 0, "it is finalized", 60)
    raftkvctl(cluster.nodes, "quota", "set", "a/", "--keys=5", "--command-timeout=30s")

    # The flag stays on, and holds nothing until the next upgrade.
    cluster.kill()
    cluster.start()
    raftkvctl(cluster.nodes, "quota", "remove", "a/", "--command-timeout=30s")
    wait_for_level_at_all(cluster, LEVEL)
    assert [node.metric("raftkv_upgrade_held") for node in cluster.nodes] == [0, 0, 0]


def start_before_bounds(make_cluster):
    cluster = make_cluster(3, **STEADY)
    for node in cluster.nodes:
        node.binary = raftkvd_of(BEFORE_BOUNDS)
    client = cluster.start().leader().client
    wait_until(lambda: all(member.name for member in client.members().members), "all have published")
    return cluster


@pytest.mark.deadline(1500)
def test_leases_and_quotas_work_beside_a_member_that_knows_no_bounds(make_cluster):
    cluster = start_before_bounds(make_cluster)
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


@pytest.mark.deadline(1500)
def test_the_last_older_member_is_healed_while_leases_end(make_cluster):
    cluster = start_before_bounds(make_cluster)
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
        assert old.running and new.metric("raftkv_feature_level") == HELD_LEVELS[BEFORE_BOUNDS]
        return old.ready()

    wait_until(end_a_lease_and_look, f"{old} is healed", 60)
    cluster.assert_same_contents()


@pytest.mark.deadline(1500)
def test_a_lease_that_an_older_version_ended_in_parts_is_restored_so(make_cluster, tmp_path):
    place = tmp_path / "backup"
    [node] = make_cluster(1, backup_to=place, **{**QUICK, "backup_full_every": "24h"}, **STEADY).nodes
    node.binary = raftkvd_of(BEFORE_BOUNDS)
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


@pytest.mark.deadline(1500)
def test_a_member_that_is_healed_during_a_hold_gets_the_older_format(make_cluster):
    cluster = make_cluster(3)
    for node in cluster.nodes:
        node.binary = raftkvd_of(BEFORE_RAISES)
    cluster.start().leader().client.put(b"large", b"v" * 100_000)
    upgrade_and_hold(cluster, random.Random(2))
    wipe_and_heal(cluster.nodes[2])
    cluster.leader().client.put(b"larger", b"v" * 200_000)
    cluster.wait_converged()
    cluster.stop()
    for node in cluster.nodes:
        node.binary, node.own_flags = raftkvd_of(BEFORE_RAISES), {}
    cluster.nodes[2].own_flags["initial-cluster-state"] = "existing"  # as that version needs for any replaced member
    assert len(cluster.start().nodes[2].client.get(b"larger")) == 200_000


def start_held(cluster):
    """Founds a cluster of one member with 0.4.0, and upgrades it with a hold."""
    [node] = cluster.nodes
    node.binary = raftkvd_of(BEFORE_SLICES)
    node.start().wait_ready()
    wait_until(lambda: node.client.members().members[0].name, "it has published its level")
    node.stop()
    node.binary, node.own_flags["hold-upgrades"] = cluster.binary, "true"
    node.start().wait_ready()
    wait_until(lambda: node.metric("raftkv_upgrade_held") == 1, "it holds the upgrade")
    return node


@pytest.mark.deadline(1500)
def test_a_rollback_during_a_hold_keeps_the_history_id(make_cluster, tmp_path):
    """After going back, 0.4.0 would refuse the calls of members with another id."""
    place = tmp_path / "backup"
    cluster = make_cluster(1, backup_to=place, **QUICK)
    node = start_held(cluster)
    write(cluster, b"old", count=5)
    take_copies(node)
    revision = write(cluster, b"new")
    [before] = series_in(place)
    node.kill()
    put_copies_back(node)
    wait_serves([node.start()], b"old")
    assert write(cluster, b"later", count=1) > revision + 1
    assert [series["history"]["id"] for series in series_in(place)] == [before["history"]["id"]] * 2


@pytest.mark.deadline(1500)
def test_an_older_member_lowers_a_held_level_only_until_it_is_upgraded(make_cluster):
    cluster = make_cluster(1)
    node = start_held(cluster)
    older = cluster.prepare_node("older")
    older.binary = raftkvd_of(BEFORE_RAISES)
    node.client.member_add(older.peer_url)
    older.start().wait_ready()
    wait_until(lambda: node.metric("raftkv_feature_level") == 4, "the older member lowers the level")
    # A member publishes its record again when it starts.
    node.stop()
    node.start().wait_ready()
    older.stop()
    older.binary, older.own_flags["hold-upgrades"] = cluster.binary, "true"
    older.start().wait_ready()
    wait_for_level_at_all(cluster, 7)


@pytest.mark.deadline(1500)
def test_a_login_is_not_passed_on_to_an_older_member_without_tls(make_cluster, tmp_path):
    """Such a member can be asked only at its client URL, and with a token that is good for any call."""
    cluster, ca = make_cluster(2, **STEADY, bcrypt_cost=4), Authority(tmp_path / "ca")
    node, older = cluster.nodes
    older.binary = raftkvd_of(BEFORE_SLICES)
    secure(cluster.start())
    node.stop()
    node.serve_https(ca.issue(node.name))
    node.start().wait_ready()
    flags = ("--user", f"u:{PASSWORD}", "--cacert", ca.cert)
    wait_until(lambda: b"n2: it was not asked" in run_raftkvctl([node], "doctor", *flags).stdout,
               "n2 is not asked", 10)


BEFORE_HISTORIES = "ffaae1e4e7ed"


@pytest.mark.deadline(1500)
def test_a_backup_goes_on_through_the_upgrade_that_gives_the_history_an_id(make_cluster, tmp_path):
    rng, place = random.Random(50), tmp_path / "backup"
    cluster = make_cluster(3, backup_to=place, **QUICK)
    new, old = cluster.binary, raftkvd_of(BEFORE_HISTORIES)
    for node in cluster.nodes:
        node.binary = old
    first, second, third = cluster.start().nodes
    wait_backed_up(cluster.leader())
    first.client.put(b"k", b"before")
    before, then = values(first), moment()
    first.client.put(b"k", b"after")
    with Workload(cluster, 0, prefix=b"load") as workload:
        restart_each([first], new, workload, rng)
        for leader in (first, second):  # An old member takes over from a new one.
            raftkvctl(cluster.nodes, "move-leader", leader.name)
            wait_backed_up(leader)
        assert [series["history"]["id"] for series in series_in(place)] == [None]
        restart_each([second, third], new, workload, rng)
        named = wait_until(lambda: series_in(place)[0]["history"]["id"], "the series has an id", 30, poll_s=0.2)
    workload.check_cluster(cluster, rng)
    wait_backed_up(cluster.leader())
    [series] = verified(place, first)
    assert len(series["spans"]) == 1 and "equal those" in series["checks"][-1]
    for node in cluster.nodes:
        node.stop()
        meta = subprocess.check_output([BIN_DIR / "raftkv-dump", "meta", node.data_dir, "-o", "json"])
        assert json.loads(meta)["history"]["id"] == named
    assert restored(place, "--to", then) == before


@pytest.mark.deadline(1500)
def test_leases_wait_until_all_members_know_them(make_cluster):
    """An older member could not apply a grant, which would end it."""
    cluster = make_cluster(3)
    old, asked, other = cluster.nodes
    new, old.binary = old.binary, raftkvd_of("a2cbcf961b14")  # knows no feature levels
    cluster.start()
    # A new cluster learns of each member's version when that has published its name, and looks at it
    # ten times a second.
    wait_until(lambda: all(member.name for member in asked.client.members().members),
               "all members have published what they are", 10)
    for node in (asked, other):
        wait_until(lambda node=node: node.metric("raftkv_feature_level") == 1,
                   f"{node} knows that one is old", 10)
    leases = Leases(asked.client)
    assert "version" in error_of(leases.grant, 60)[1]
    assert old.running
    old.stop()
    old.binary = new
    old.start().wait_ready()
    wait_until(lambda: asked.metric("raftkv_feature_level") == LEVEL, "all members know leases", 10)
    # The leader may not have heard of it yet.
    wait_until(lambda: attempt(leases.grant, 60), "a lease is granted", 10)


@pytest.mark.deadline(1500)
def test_a_delete_that_would_kill_an_older_member_waits_for_its_upgrade(make_cluster):
    cluster = make_cluster(2, memory_limit_bytes=128 << 20, heartbeat_ms=100, election_ms=3000)
    old, asked = cluster.nodes
    new, old.binary = old.binary, raftkvd_of(BEFORE_SLICES)
    cluster.start()
    for number in range(800):
        asked.client.put(b"long/%03d" % number + b"k" * 30_000, b"", timeout_s=60)
    assert "delete in smaller ranges" in error_of(asked.client.delete, b"long/", b"long0", timeout_s=60)[1]
    assert old.stop()[0] == 0
    old.binary = new
    old.start().wait_ready()
    wait_until(lambda: asked.metric("raftkv_feature_level") == LEVEL, "all members are upgraded")
    assert asked.client.delete(b"long/", b"long0", timeout_s=60).deleted == 800


@pytest.mark.deadline(1500)
def test_a_migration_waits_until_all_members_can_raise_the_revision(make_cluster):
    """An older member could not apply the raise, which would end it."""
    (source,) = make_cluster(1, initial_cluster_token="source").start().nodes
    seen = [source.client.put(b"k", b"v").header.revision for _ in range(10)][-1]
    cluster = make_cluster(3)
    old, asked, _ = cluster.nodes
    new, old.binary = old.binary, raftkvd_of(BEFORE_RAISES)
    cluster.start()

    def wait_for_level(level):
        wait_until(lambda: all(node.metric("raftkv_feature_level") == level for node in cluster.nodes),
                   f"all members have level {level}", 10)

    wait_for_level(4)
    for node in cluster.nodes:
        assert "upgrade all its members" in raftkvctl(
            [], "migrate", "--from", source.address, "--to", node.address, "--once", code=1)
    assert old.stop()[0] == 0
    old.binary = new
    old.start().wait_ready()
    wait_for_level(LEVEL)
    raftkvctl([], "migrate", "--from", source.address, "--to", asked.address, "--once")
    assert cluster.wait_converged() == seen


@pytest.mark.deadline(1500)
def test_an_older_source_is_migrated_without_its_revisions(make_cluster):
    (source,) = make_cluster(1, initial_cluster_token="source").nodes
    source.binary = raftkvd_of(BEFORE_RAISES)
    seen = source.start().wait_ready().client.put(b"k", b"v").header.revision
    (target,) = make_cluster(1).start().nodes
    assert "can't be kept" in raftkvctl([], "migrate", "--from", source.address, "--to", target.address, "--once")
    assert target.client.range(b"k").kvs[0].mod_revision > seen


@pytest.mark.deadline(1500)
def test_an_older_member_refuses_a_directory_whose_revision_it_can_not_raise(make_cluster, tmp_path):
    (source,) = make_cluster(1).start().nodes
    source.client.put(b"k", b"small, so that the directory keeps format 1")
    raftkvctl([source], "snapshot", "save", tmp_path / "backup.db")
    (node,) = make_cluster(1).nodes
    node.binary = raftkvd_of(BEFORE_RAISES)
    restore(node, tmp_path / "backup.db")
    assert node.start().process.wait(30) == 1
    node.wait_for_log("format version 5")
    node.binary = None
    node.start().wait_ready()


@pytest.mark.deadline(1500)
def test_members_of_both_versions_send_each_other_snapshots(make_cluster, previous):
    cluster = make_cluster(3, snapshot_catchup_entries=10, memtable_bytes=64 << 10,
                           replay_entries_max=50, heartbeat_ms=50, election_ms=500)
    # The members of a new cluster must have one version, because the first release does not wait for the others.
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


MIGRATING = "migrating to format 2"
MIGRATED = "the migration to format 2 has ended"


@pytest.mark.deadline(1500)
@pytest.mark.parametrize("previous", OF_FORMAT_1, indirect=True)
def test_large_values_are_migrated_under_load_once_all_members_are_upgraded(make_cluster, previous):
    rng = random.Random(15)
    cluster = make_cluster(3)
    for node in cluster.nodes:
        node.binary = previous
    cluster.start()
    first, _, last = cluster.nodes
    for batch in range(60):
        first.client.txn(success=[op_put(b"pod/%04d" % ((batch * 50 + i) % 2500), rng.randbytes(i * 400))
                                  for i in range(50)])
    stored = cluster.assert_same_contents(prefix=b"pod/")

    def restart(node, binary):
        assert node.stop()[0] == 0
        node.binary = binary
        node.start().wait_ready()

    with Workload(cluster, 1) as workload:
        restart(first, None)
        first.client.put(b"large", b"x" * 5000)
        assert cluster.contents(first, b"pod/") == stored
        restart(first, previous)  # the upgrade is not complete, so it can be taken back
        for node in cluster.nodes:
            restart(node, None)
        first.wait_for_log(MIGRATING)
        first.kill()
        first.start().wait_ready()
        assert cluster.contents(first, b"pod/") == stored
        for node in cluster.nodes:
            wait_until(lambda node=node: MIGRATED in node.log_text(), f"{node} is migrated", 60)
        workload.wait_acked(50)
    workload.check_cluster(cluster, rng)
    assert cluster.assert_same_contents(prefix=b"pod/") == stored

    assert last.stop()[0] == 0
    verified = subprocess.run([BIN_DIR / "raftkv-dump", "verify", last.data_dir], capture_output=True, check=False)
    assert verified.returncode == 0, verified.stdout
    last.binary = previous
    assert last.start().process.wait(30) == 1
    last.wait_for_log("format version 6")
    last.binary = None
    last.start().wait_ready()
    assert cluster.contents(last, b"pod/") == stored


@pytest.mark.deadline(1500)
def test_an_older_member_can_join_a_cluster_of_format_2(make_cluster, previous):
    cluster = make_cluster(1, snapshot_catchup_entries=10, memtable_bytes=64 << 10, replay_entries_max=50).start()
    (leader,) = cluster.nodes
    for i in range(200):
        leader.client.put(b"k%d" % (i % 50), b"%d" % i * 2000)
    wait_until(lambda: leader.metric("raftkv_raft_first_index") > 1, "the log is cut")
    old = cluster.prepare_node("old")
    old.binary = previous
    leader.client.member_add(old.peer_url)
    old.start().wait_ready()
    assert old.metric("raftkv_snapshots_installed_total") == 1
    assert len(cluster.assert_same_contents()) == 50


@pytest.mark.deadline(1500)
@pytest.mark.parametrize("by_way_of", [[], ["ffaae1e4e7ed"]], ids=["directly", "by way of 0.3.0"])
def test_members_that_passed_over_the_clock_note_get_times(make_cluster, by_way_of):
    cluster = make_cluster(3)
    first = cluster.nodes[0]
    for node in cluster.nodes:
        node.binary = raftkvd_of(BEFORE_RAISES)
    cluster.start()
    first.client.put(b"k", b"old")

    def wait_for_value(node, value):
        wait_until(lambda: value in run_raftkvctl([node], "get", "k", "--at", "now").stdout, f"{node} has times", 20)

    for binary in (*map(raftkvd_of, by_way_of), None):
        for node in cluster.nodes:
            node.stop()
            node.binary = binary
            node.start().wait_ready()
            if (leader := cluster.leader()) is not first:
                leader.client.invoke("Maintenance/MoveLeader", targetID=first.status().header.member_id)
            wait_for_value(first, b"old")
    first.client.put(b"k", b"new")
    for node in cluster.nodes:
        wait_for_value(node, b"new")
