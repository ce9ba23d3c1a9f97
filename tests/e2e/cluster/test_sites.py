"""A cluster at two sites: switches, takeovers, roles that outlast bad days, and the preferred leader."""

import json
import random
import shutil
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.backups import QUICK, values, wait_backed_up
from harness.client import attempt
from harness.cluster import ETCD, STEADY
from harness.lease import Leases, Renewals
from harness.sites import PATIENT, divide, placements, roles, wait_for_roles
from harness.tools import members, raftkvctl, replace_member, restore, run_raftkvctl
from harness.wait import wait_until
from harness.waiting import OLD_DATA, wait_withholds
from harness.watch import WatchStream
from harness.workload import Workload

pytestmark = pytest.mark.skipif(bool(ETCD), reason="etcd has no sites")


def findings(node, check):
    report = json.loads(run_raftkvctl([node], "doctor", "-w", "json").stdout or "[]")
    return [(finding["level"], finding["fact"]) for finding in report if finding["check"] == check]


def wait_for_finding(node, check, level, words):
    wait_until(lambda: any(level == found and words in fact for found, fact in findings(node, check)),
               lambda: f"doctor says {words!r}: {findings(node, check)}", 40, 0.3)


def series_of(node, name):
    lines = node.http_get("/metrics")[1].decode().splitlines()
    return [float(line.rpartition(" ")[2]) for line in lines if line.startswith(name + "{")]


def put(nodes, key, value):
    return wait_until(lambda: attempt(random.choice(nodes).client.put, key, value), f"{key} is written", 40)


@pytest.mark.journey
@pytest.mark.deadline(90)
def test_a_switch_keeps_writes_revisions_leases_and_watches(make_cluster):
    cluster = make_cluster(4, **STEADY).start()
    east, west = divide(cluster, voters=2)
    wait_for_finding(west[0], "sites", "ok", "the loss of the site east would stop the cluster, until west takes over")
    lease = Leases(west[0].client).grant(60).ID
    first = east[0].client.put(b"k", b"0", lease=lease).header.revision
    with WatchStream(east[0].client, [("hasleader", "true")]) as watch, Renewals(Leases(east[1].client)) as renewals:
        watch.create(b"k")
        for number, (site, voters) in enumerate((("west", west), ("east", east)), 1):
            done = run_raftkvctl(cluster.nodes, "site", "switch", site, PATIENT)
            assert done.returncode == 0 and b"Warning: only two members vote" in done.stderr, done
            assert cluster.leader() in voters
            assert east[0].client.put(b"k", b"%d" % number, lease=lease).header.revision == first + number
            assert [event.kv.mod_revision for event in watch.events(1)] == [first + number]
            assert renewals.renew(lease).TTL == 60
    assert [node.http_get("/readyz")[0] for node in (east[0], west[0])] == [200, 503]
    assert series_of(east[0], "raftkv_site_active") == [1] and series_of(west[0], "raftkv_site_active") == [0]


@pytest.mark.deadline(150)
def test_switches_under_load_with_crashes(make_cluster):
    rng = random.Random(67)
    cluster = make_cluster(6).start()
    east, west = divide(cluster)
    with Workload(cluster, 67, writers=2, readers=1) as workload:
        for site, voters, standbys, other in (("west", west, east, "east"), ("east", east, west, "west")):
            workload.wait_acked(50, 60)
            done = run_raftkvctl(cluster.nodes, "site", "switch", site, PATIENT, timeout_s=120)
            assert done.returncode == 0 and b"Warning" not in done.stderr, done
            victim = rng.choice(voters)
            victim.kill()
            workload.wait_acked(50, 60)
            victim.start()
            wait_for_roles(voters, standbys, site, other)
    workload.check_cluster(cluster, rng)


@pytest.mark.deadline(120)
def test_a_site_that_is_not_ready_is_refused_and_its_lag_is_shown(make_cluster):
    cluster = make_cluster(6, **STEADY).start()
    east, west = divide(cluster)
    assert "no member is at the site 'north'" in raftkvctl(east, "site", "switch", "north", PATIENT, code=1)
    for node in west:
        node.kill()
    # The leader has not noticed that yet.
    assert "Without a majority there" in raftkvctl(east, "site", "switch", "west", "--force", code=1)
    put(east, b"k", b"v")
    wait_for_finding(east[0], "standby", "problem", "the leader hears no member of west")
    wait_until(lambda: min(series_of(cluster.leader(), "raftkv_standby_lag_seconds"), default=0) >= 1, "the lag grows")

    for node in west[:2]:
        node.start()
    wait_for_finding(east[0], "standby", "warning", "but not ready for a switch: n6")
    assert "n6 does not respond" in raftkvctl(east, "site", "switch", "west", code=1)
    assert cluster.leader() in east
    done = run_raftkvctl(east, "site", "switch", "west", "--force", PATIENT)
    assert done.returncode == 0 and b"only two members vote" in done.stderr, done
    west[2].start()
    wait_for_roles(west, east, "west", "east")

    for node, is_first in zip(east, (True, False)):
        done = run_raftkvctl(west, "member", "promote", node.name, PATIENT)
        assert done.returncode == 0 and (b"the only voter at the site east" in done.stderr) == is_first, done


@pytest.mark.deadline(150)
def test_a_takeover_begins_with_the_newest_standby_and_the_backup(make_cluster, tmp_path):
    cluster = make_cluster(5, **STEADY, backup_to=tmp_path / "backup", **QUICK).start()
    east, (stale, newest) = divide(cluster)
    assert "site switch" in raftkvctl([], "site", "take-over", stale.data_dir, "--yes", code=1)
    lease = Leases(east[0].client).grant(600).ID
    stale.stop()
    east[0].client.put(b"at the standby", b"1", lease=lease)
    cluster.wait_converged()
    newest.stop()
    seen = put(east, b"only in the backup", b"2").header.revision
    wait_backed_up(cluster.leader())
    cluster.kill()
    assert "no node runs in" in raftkvctl([], "site", "take-over", stale.data_dir, code=1)
    for node in (stale, newest):
        node.start()
        wait_until(lambda: attempt(node.status), f"{node} runs", 40)

    plan = raftkvctl([], "site", "take-over", stale.data_dir, "--dry-run")
    assert plan.startswith("n5 has the newest log at the site west")
    assert f"It first takes the newer writes in the backup, up to revision {seen}" in plan
    assert "nothing was changed" in raftkvctl([], "site", "take-over", stale.data_dir, stdin=b"n\n", code=1)
    assert newest.status().leader == 0
    assert "n5 has taken over" in raftkvctl([], "site", "take-over", stale.data_dir, "--yes", timeout_s=120)
    assert put([newest], b"after", b"3").header.revision > seen
    assert values(newest) == {b"at the standby": b"1", b"only in the backup": b"2", b"after": b"3"}
    assert Leases(newest.client).time_to_live(lease).TTL > 0

    # While the new site is out of reach, the backup keeps the old one from serving.
    wait_for_roles([stale, newest], [], "west", "east")
    wait_backed_up(cluster.leader())
    cluster.kill()
    wait_withholds(east[2].start(), OLD_DATA)
    east[2].kill()
    for node in (stale, newest):
        node.start()
    put([newest], b"after", b"3")

    # The two have a majority among themselves, and the third keeps them waiting.
    with socket.create_server(("127.0.0.1", east[2].peer_port)):
        logged = [len(node.log_text()) for node in east]
        for node in east[:2]:
            node.start()
        wait_until(lambda: all(list(node.data_dir.glob("set-aside.*")) for node in east[:2]), "both give way", 60)
    for node, before in zip(east[:2], logged):
        assert "serving client=" not in node.log_text()[before:].partition("note-left-out")[0]
    east[2].start()
    wait_for_roles([stale, newest], east, "west", "east")
    cluster.assert_same_contents()
    assert all(list(node.data_dir.glob("set-aside.*")) for node in east)


def test_a_takeover_does_not_wait_for_a_node_that_has_ended(make_cluster):
    [node] = make_cluster(1).start().nodes
    node.pause()
    with ThreadPoolExecutor() as pool:
        said = pool.submit(raftkvctl, [], "site", "take-over", node.data_dir, "--yes", code=1, timeout_s=50)
        wait_until((node.data_dir / "request").exists, "the command has asked the node")
        node.kill()
        assert "the node has ended, and nothing was changed" in said.result()
    assert not (node.data_dir / "request").exists()


@pytest.mark.deadline(150)
def test_learners_without_a_site_stay_learners_after_a_recovery(make_cluster):
    cluster = make_cluster(3, **STEADY, heal="true").start()
    voters = list(cluster.nodes)
    for name in ("n4", "n5", "n6"):
        node = cluster.prepare_node(name)
        raftkvctl(voters, "member", "add", name, "--learner", "--peer-urls", node.peer_url, PATIENT)
        node.start().wait_ready(40)
    wait_until(lambda: all(member.get("name") for member in members(voters)), "all members have their names")
    put(voters, b"k", b"v")
    cluster.wait_converged()
    cluster.kill()
    survivor = cluster["n4"]
    raftkvctl([], "recover", survivor.data_dir)
    survivor.start().wait_ready(40)
    for node in cluster.others(survivor):
        node.start()
    wanted = {f"n{i}": ("", "voter" if i <= 4 else "learner") for i in range(1, 7)}
    wait_until(lambda: roles([survivor]) == wanted, lambda: f"the roles are back: {roles([survivor])}", 90, 0.3)
    cluster.wait_converged()
    assert roles([survivor]) == wanted


@pytest.mark.deadline(200)
def test_sites_outlast_healing_replacement_and_restores(make_cluster, tmp_path):
    cluster = make_cluster(4, **STEADY, heal="true", backup_to=tmp_path / "backup", restore_if_empty="true", **QUICK)
    (tmp_path / "backup").mkdir()
    east, west = divide(cluster.start())
    for node in (east[2], west[0]):
        node.kill()
        shutil.rmtree(node.data_dir)
        node.start().wait_ready(60)
        wait_for_roles(east, west, "east", "west")

    put(east, b"k", b"v")
    raftkvctl(east, "snapshot", "save", tmp_path / "saved.db", PATIENT)
    # No write follows this change, which must reach the backup all the same.
    before = cluster.leader().status().raftIndex
    raftkvctl(east, "prefer-leader", "east", PATIENT)
    changes = tmp_path / "backup"
    wait_until(lambda: any(int(file.name[:20]) > before for file in changes.glob("*/changes/[0-9]*")),
               "the backup has the change", 40)
    wait_backed_up(cluster.leader())
    for by_hand in (False, True):
        cluster.kill()
        (tmp_path / "second").mkdir(exist_ok=True)
        for node in cluster.nodes:
            shutil.rmtree(node.data_dir)
            if by_hand:
                node.own_flags["backup-to"] = tmp_path / "second"
                restore(node, tmp_path / "saved.db")
            node.start()
        cluster.wait_ready(90)
        wait_for_roles(east, west, "east", "west")
        assert values(west[0]) == {b"k": b"v"}
        assert placements(east)["n1"]["leader_priority"] == (0 if by_hand else 1)

    successor = replace_member(cluster, west[0], "n7")
    wait_for_roles(east, [successor], "east", "west")
    listed = ",".join(f"{node}={node.peer_url}" for node in (*east[:2], successor))
    assert "member add --site" in raftkvctl(east, "member", "set", f"{listed},n4={west[0].peer_url}", PATIENT, code=1)
    raftkvctl(east[:2], "member", "set", listed, "--yes", "--timeout=40s", PATIENT)
    wait_for_roles(east[:2], [successor], "east", "west")


@pytest.mark.deadline(200)
def test_a_tie_breaker_does_not_keep_leadership_unless_it_is_told_to(make_cluster):
    cluster = make_cluster(3, **STEADY).start()
    east, west, third = cluster.nodes
    for site, node in zip(("east", "west", "third"), cluster.nodes):
        wait_until(lambda: node.name in placements([east]), f"{node} has its name")
        raftkvctl([east], "site", "set", site, node.name, PATIENT)
    wait_for_finding(east, "sites", "ok", "keeps its quorum if any one site is lost")
    raftkvctl([third], "prefer-leader", "east", "west", PATIENT)
    wait_until(lambda: cluster.agreed_leader() is east, "east leads", 90)

    raftkvctl(cluster.nodes, "move-leader", third.name, PATIENT)
    wait_for_finding(east, "leader", "warning", "n3 leads, although n1 is preferred")
    hand_overs = third.log_text().count("is preferred")
    time.sleep(2)  # West has long been healthy, so a preference would act within a few ticks.
    assert third.log_text().count("is preferred") == hand_overs

    east.kill()
    raftkvctl([west, third], "prefer-leader", "east", "west", PATIENT)
    wait_until(lambda: cluster.agreed_leader() is west, "west leads", 90)
    raftkvctl([west], "prefer-leader", "--none", PATIENT)
    assert {row["leader_priority"] for row in placements([west]).values()} == {0}
