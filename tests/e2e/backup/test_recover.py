"""With no flag but --backup-to, nodes wait on a bad day, and `raftkvctl recover` alone ends each one."""

import json
import random
import re
import shutil
import subprocess

import pytest
from backup.copies import finding, has_set_aside, put_copies_back, take_copies, wait_serves, write
from harness.auth import outcome
from harness.backups import use_bucket, values, wait_backed_up
from harness.cluster import BIN_DIR
from harness.damage import flip_a_bit
from harness.s3_mock import S3Mock
from harness.sites import divide, wait_for_roles
from harness.tools import members, raftkvctl, replace_member, run_raftkvctl
from harness.wait import wait_until
from harness.waiting import recover


def choices(node, *expected):
    """Waits until these are offered, and returns the whole report."""
    seen = []

    def look():
        seen[:] = [json.loads(run_raftkvctl([node], "recover", "--dry-run", "-w", "json").stdout or "{}")]
        return sorted(choice["name"] for choice in seen[0].get("choices", ())) == sorted(expected)

    wait_until(look, lambda: f"recover offers {expected}: {seen}", 40, 0.3)
    return {**seen[0], **{choice["name"]: choice for choice in seen[0]["choices"]}}


def says_everywhere(node, words, in_doctor=None):
    """The node refuses its clients, and gives the reason in its log, its probes, its page and doctor."""
    wait_until(lambda: words in str(outcome(node.client.get, b"k")), node.log_tail, 30)
    wait_until(lambda: words in str(node.http_get("/health")[1]), node.log_tail, 5)
    assert words in outcome(node.client.range, b"k", serializable=True)
    assert outcome(node.client.put, b"k", b"refused").startswith("14 ")
    for path in ("/readyz", "/health"):
        status, body = node.http_get(path)
        assert status == 503 and words in str(body).replace("\\'", "'"), (path, body)
    assert node.http_get("/livez")[0] == 200 and node.metric("raftkv_waiting") == 1
    doctor = run_raftkvctl([node], "doctor")
    assert doctor.returncode == 1 and (in_doctor or words) in " ".join(doctor.stdout.decode().split()), doctor
    node.wait_for_log("raftkvctl recover")


def lose_volumes(cluster, nodes=None):
    cluster.kill()
    for node in nodes or cluster.nodes:
        shutil.rmtree(node.data_dir)
    cluster.leader_of_term.clear()


def listed(command, **names):
    """Runs a command that `recover` or `doctor` has printed."""
    for word, meaning in names.items():
        command = command.replace(word.replace("_", "-"), str(meaning))
    return subprocess.run(f"{BIN_DIR}/{command}", shell=True, capture_output=True, text=True, check=True).stdout


def test_members_without_their_volumes_wait_beside_their_backup_until_it_is_restored(make):
    cluster = make(3).start()
    n1, n2, n3 = cluster.nodes
    assert "The cluster is whole" in recover(n1)
    revision = write(cluster, b"kept")
    take_copies(*cluster.nodes)
    lose_volumes(cluster)
    for node in cluster.nodes:
        node.start()
    says_everywhere(n1, "its cluster has a backup")
    assert "its cluster has a backup" in str(n2.http_get("/")[1])

    # Volumes that were only late need no command.
    cluster.kill()
    put_copies_back(*cluster.nodes)
    wait_serves([node.start() for node in cluster.nodes], b"kept")

    lose_volumes(cluster)
    for node in cluster.nodes:
        node.start()
    report = choices(n3, "restore", "begin-empty")
    assert [node["state"] for node in report["nodes"]] == ["no data"] * 3
    assert report["backups"][0]["revision"] == revision and report["restore"]["default"]
    assert "nothing was changed" in recover(n3, stdin=b"\n", code=1)
    assert "The cluster is whole" in recover(n3, stdin=b"restore\n")
    assert all(values(node) == {b"k": b"kept"} for node in cluster.nodes)
    assert n1.status().header.revision > revision
    finding(n1, "rollback", "ok")


@pytest.mark.insecure("an empty cluster has no users")
def test_an_operator_may_begin_empty_or_restore_an_earlier_revision(make):
    cluster = make(1).start()
    [node] = cluster.nodes
    early = write(cluster, b"early", count=1)
    write(cluster, b"late", count=1)
    lose_volumes(cluster)
    node.start()
    assert listed(choices(node, "restore", "begin-empty")["begin-empty"]["list_lost_writes"][0]).count('"k"') == 2
    assert json.loads(run_raftkvctl([node], "recover", "--yes", "--to", early, "-w", "json").stdout)["done"]
    assert values(node) == {b"k": b"early"}
    wait_backed_up(node)
    lose_volumes(cluster)
    recover(node.start(), "--choose", "begin-empty")
    assert values(node) == {}
    node.stop()
    assert values(node.start().wait_ready()) == {}


@pytest.mark.insecure("an empty cluster has no users")
@pytest.mark.parametrize("choice", ["restore", "keep-old"])
def test_a_volume_that_returns_after_its_cluster_has_begun_empty_waits(make, choice):
    cluster = make(1).start()
    [node] = cluster.nodes
    write(cluster, b"old", count=1)
    take_copies(node)
    lose_volumes(cluster)
    recover(node.start(), "--choose", "begin-empty")
    write(cluster, b"new", count=1)
    cluster.kill()
    put_copies_back(node)
    node.start()
    says_everywhere(node, "older than its backup", in_doctor="data is older than the backup")
    assert not choices(node, "restore", "keep-old")["restore"]["default"]
    recover(node, "--choose", choice)
    wait_serves([node], b"new" if choice == "restore" else b"old")
    node.stop()
    wait_serves([node.start()], b"new" if choice == "restore" else b"old")


@pytest.mark.parametrize("choice", ["restore", "keep-old"])
def test_members_that_are_older_than_their_backup_serve_nothing(make, choice):
    cluster = make(3).start()
    n1 = cluster.nodes[0]
    write(cluster, b"old", count=1)
    take_copies(*cluster.nodes)
    revision = write(cluster, b"new")
    cluster.kill()
    put_copies_back(*cluster.nodes)
    for node in cluster.nodes:
        node.start()
    says_everywhere(n1, "older than its backup", in_doctor="data is older than the backup")
    report = choices(n1, "restore", "keep-old")
    assert listed(report["keep-old"]["list_lost_writes"][0]).count('"k"') == 50
    recover(n1, *(["--yes"] if choice == "restore" else ["--choose", choice]))
    wait_serves(cluster.nodes, b"new" if choice == "restore" else b"old")
    assert n1.status().header.revision > revision
    finding(n1, "rollback", "ok")
    if choice == "restore":
        finding(n1, "set aside", "ok", "the cluster has all its writes")


@pytest.mark.insecure("an empty cluster has no users")
def test_a_cluster_that_began_empty_while_its_backup_was_down_stops_once_it_sees_it(make):
    with S3Mock(no_overwrite=True) as store:
        cluster = make(1)
        [node] = cluster.nodes
        use_bucket(cluster, store)
        write(cluster.start(), b"kept")
        lose_volumes(cluster)
        store.hang = True
        assert values(node.start().wait_ready()) == {}
        store.hang = False
        wait_until(lambda: "older than its backup" in str(outcome(node.client.get, b"k")), node.log_tail, 60)
        recover(node, "--yes")
        assert values(node) == {b"k": b"kept"}


def test_a_member_without_data_waits_and_is_healed_from_any_machine(make_cluster):
    cluster = make_cluster(3).start()
    n1, n2, n3 = cluster.nodes
    write(cluster, b"kept")
    for asked in (n2, n1):
        n2.kill()
        shutil.rmtree(n2.data_dir)
        says_everywhere(n2.start(), "data is gone")
        finding(n3, "members", "problem", "data is gone")
        assert "No write is lost" in recover(asked, "--yes")
        assert values(n2) == {b"k": b"kept"}

    # A damaged node does not start, and --yes does not take a member that is merely off for damaged.
    n3.stop()
    (n3.db_dir / "CURRENT").unlink()
    assert n3.start().process.wait(30) == 1
    assert "heal-n3" in recover(n1, "--yes", code=1)
    recover(n1, "--choose", "heal-n3")
    wait_serves([n3.start()], b"kept")


def test_a_damaged_single_node_makes_way_for_its_backup(make):
    cluster = make(1).start()
    [node] = cluster.nodes
    write(cluster, b"kept")
    node.stop()
    (node.db_dir / "CURRENT").unlink()
    assert node.start().process.wait(30) == 1
    raftkvctl([], "recover", node.data_dir, "--choose", "restore")
    wait_serves([node.start()], b"kept")
    assert has_set_aside(node)


@pytest.mark.parametrize("others", ["start", "are left out"])
def test_members_of_which_none_can_start_make_way_for_their_backup(make, others):
    cluster = make(3).start()
    n1, *rest = cluster.nodes
    write(cluster, b"kept")
    cluster.stop()
    cluster.leader_of_term.clear()
    for node in cluster.nodes:
        (node.db_dir / "CURRENT").unlink()
    raftkvctl([], "recover", n1.data_dir, "--choose", "restore")
    n1.start().wait_for_log("a restore needs all members")
    if others == "are left out":
        recover(n1, "--choose", "restore")
    for node in rest:
        if others == "are left out":
            recover(n1, "--choose", f"heal-{node.name}")
            wait_serves([node.start()], b"kept")
        else:
            node.start()
    wait_serves(cluster.nodes, b"kept")
    assert all(has_set_aside(node) for node in cluster.nodes)


@pytest.mark.parametrize("heal", ["false", "true"])
def test_members_that_all_run_with_damaged_data_make_way_for_their_backup(make, heal):
    cluster = make(3, heal=heal).start()
    rng = random.Random(1)
    for i in range(200):
        cluster.leader().client.put(b"large/%03d" % i, rng.randbytes(500))
    write(cluster, b"kept")
    state = values(cluster.leader())
    cluster.stop()
    for node in cluster.nodes:
        flip_a_bit(node)
    cluster.start()
    for node in cluster.nodes:
        assert outcome(values, node) != "OK"
    choices(cluster.nodes[0], "restore")
    recover(cluster.nodes[0], "--yes", code=1)
    recover(cluster.nodes[0], "--choose", "restore")
    for node in cluster.nodes:
        assert values(node) == state and has_set_aside(node)


def test_a_restore_of_an_earlier_revision_keeps_its_point_through_a_crash(make):
    cluster = make(3).start()
    n1 = cluster.nodes[0]
    revision = write(cluster, b"wanted")
    write(cluster, b"later")
    lose_volumes(cluster, cluster.nodes[1:])
    (n1.db_dir / "CURRENT").unlink()
    raftkvctl([], "recover", n1.data_dir, "--choose", "restore", "--to", f"revision:{revision}")
    n1.start()
    wait_until(lambda: has_set_aside(n1), n1.log_tail, 30)
    n1.kill()
    wait_serves([node.start() for node in cluster.nodes], b"wanted")


def test_a_survivor_goes_on_and_the_writes_that_it_lacked_can_be_listed(make_cluster):
    cluster = make_cluster(5).start()
    write(cluster, b"old")
    behind, best = cluster.others(cluster.leader())[:2]
    lost = cluster.others(behind, best)
    behind.kill()
    write(cluster, b"new", [best, *lost])
    best.kill()
    for i in range(3):
        cluster.leader(lost).client.put(b"lost/%d" % i, b"v")
    cluster.wait_converged(lost)
    cluster.kill()
    best.start(), behind.start()
    report = choices(behind, f"keep-{best.name}")
    assert "may have newer writes" in " ".join(report[f"keep-{best.name}"]["effects"])
    recover(behind, stdin=b"y\n")
    assert values(behind) == values(best) == {b"k": b"new"}

    shutil.rmtree(lost[0].data_dir)
    for node in lost:
        node.start()
    wait_serves(lost[1:], b"new")
    recover(best, "--yes")
    assert values(lost[0]) == {b"k": b"new"} and len(members([best])) == 5
    advice = finding(best, "set aside", "warning", "the only copy of 3 writes")
    assert re.search(r"keeps \S+set-aside\S+ \([\d.]+ [kM]B\)", advice)
    writes = listed(re.search("'(raftkv-dump log .*?)'", advice)[1])
    assert re.findall(r"lost/\d", writes) == ["lost/0", "lost/1", "lost/2"]


@pytest.mark.parametrize("kept", ["n1", "n2"])
def test_both_sides_of_a_split_stop_serving_once_they_meet(make_cluster, kept):
    cluster = make_cluster(3).start()
    n1, n2, n3 = cluster.nodes
    write(cluster, b"before")
    n2.kill(), n3.kill()
    wait_until(lambda: n1.metric("etcd_server_has_leader") == 0, "n1 is alone")
    recover(n1, "--yes")
    n1.client.put(b"k", b"n1")
    n1.kill(), n2.start(), n3.start()
    cluster.leader_of_term.clear()
    write(cluster, b"n2", [n2, n3], count=1)
    n1.start()
    for node in cluster.nodes:
        says_everywhere(node, "another history")
    # It lasts when the other side is out of sight again, and through a restart.
    n2.kill(), n3.kill(), n1.kill()
    says_everywhere(n1.start(), "another history")
    choices(n1, "serve")
    n2.start(), n3.start()
    report = choices(n3, "keep-n1", "keep-n2")
    assert '"k"' in listed(report["keep-n2"]["list_lost_writes"][0], DATA_DIR_OF_n1=n1.data_dir)
    assert "--choose" in recover(n3, "--yes", code=1)
    recover(n3, "--choose", f"keep-{kept}")
    assert all(values(node) == {b"k": kept.encode()} for node in cluster.nodes)


def test_two_survivors_that_have_each_gone_on_alone_stop_serving_once_they_meet(make_cluster):
    cluster = make_cluster(3).start()
    n1, n2, n3 = cluster.nodes
    cluster.kill()
    for node in (n1, n2):
        raftkvctl([], "recover", node.data_dir)
        node.start().wait_ready().client.put(b"k", node.name.encode())
        node.stop()
    cluster.leader_of_term.clear()
    for node in (n1.start(), n2.start()):
        wait_until(lambda: "another history" in str(outcome(node.client.get, b"k")), node.log_tail, 30)
    assert "Loses the writes of n1" in " ".join(choices(n1, "keep-n1", "keep-n2")["keep-n2"]["effects"])
    recover(n1, "--choose", "keep-n2")
    wait_serves([n1, n2, n3.start()], b"n2")


def test_the_backup_of_a_lost_survivor_is_offered_to_the_members_that_it_left_out(make):
    cluster = make(3).start()
    n1, n2, n3 = cluster.nodes
    write(cluster, b"before")
    cluster.kill()
    raftkvctl([], "recover", n1.data_dir)
    cluster.leader_of_term.clear()
    n1.start().wait_ready().client.put(b"k", b"after")
    wait_backed_up(n1)
    lose_volumes(cluster, [n1, n2])
    for node in cluster.nodes:
        node.start()
    wait_until(lambda: b"restore:" in run_raftkvctl([n3], "recover", "--dry-run").stdout, n3.log_tail, 40)
    recover(n3, "--choose", "restore")
    wait_serves(cluster.nodes, b"after")


def test_one_snapshot_restored_three_times_alone_gives_one_cluster_and_one_owner(make_cluster, tmp_path):
    cluster = make_cluster(3).start()
    write(cluster, b"kept")
    raftkvctl(cluster.nodes, "snapshot", "save", tmp_path / "snap")
    lose_volumes(cluster)
    for node in cluster.nodes:
        raftkvctl([], "snapshot", "restore", tmp_path / "snap", "--data-dir", node.data_dir)
        node.start()
    for node in cluster.nodes:
        says_everywhere(node, "another history")
    choices(cluster["n1"], "keep-n1", "keep-n2", "keep-n3")
    recover(cluster["n1"], "--choose", "keep-n2")
    cluster["n3"].client.put(b"k", b"shared")
    assert all(values(node) == {b"k": b"shared"} for node in cluster.nodes) and len(members(cluster.nodes)) == 3


@pytest.mark.parametrize("flags", [{}, {"restore_if_empty": "true"}], ids=["asked", "unasked"])
def test_a_restore_goes_by_the_members_in_the_backup_if_the_flags_are_out_of_date(make, flags):
    cluster = make(3, **flags).start()
    listed_at_first = cluster["n1"].flags()["initial-cluster"]
    n1, n3 = cluster["n1"], cluster["n3"]
    n4 = replace_member(cluster, cluster["n2"], "n4")
    write(cluster, b"kept", [n1, n3, n4])
    lose_volumes(cluster, [n1, n3, n4])
    n1.start(initial_cluster=listed_at_first), n3.start(initial_cluster=listed_at_first), n4.start()
    if not flags:
        choices(n1, "restore", "begin-empty")
        recover(n1, "--yes")
    wait_serves([n1, n3, n4], b"kept")
    assert sorted(member["name"] for member in members([n1])) == ["n1", "n3", "n4"]


def test_a_restore_can_leave_out_a_machine_that_is_gone_and_add_it_later(make):
    cluster = make(3).start()
    n1, n2, n3 = cluster.nodes
    write(cluster, b"kept")
    lose_volumes(cluster)
    n1.start(), n2.start()
    assert n3.peer_url in " ".join(choices(n1, "restore", "begin-empty")["restore"]["effects"])
    recover(n1, "--yes", code=1)
    recover(n1, "--choose", "restore")
    assert values(n2) == {b"k": b"kept"} and len(members([n1])) == 2
    says_everywhere(n3.start(), "data is gone")
    recover(n3, "--yes")
    assert values(n3) == {b"k": b"kept"}


@pytest.mark.parametrize("story", ["taken over", "down"])
def test_a_site_that_starts_cold_without_the_other_waits(make_cluster, story):
    cluster = make_cluster(4).start()
    east, west = divide(cluster, voters=2)
    write(cluster, b"old")
    for node in east:
        node.kill()
    if story == "taken over":
        wait_until(lambda: west[0].metric("etcd_server_has_leader") == 0, "the standby has lost its leader")
        assert "If another site still runs" in recover(west[0], "--yes")
        write(cluster, b"new", west, count=1)
    for node in west:
        node.pause()
    for node in east:
        node.start()
    for node in east:
        says_everywhere(node, "without reaching the other site")
    if story == "down":
        choices(east[0], "serve")
        recover(east[0], "--choose", "serve")
        wait_serves(east, b"old")
        # A restart beside a member that serves is no cold start.
        east[1].stop()
        wait_serves([east[1].start()], b"old")
        return
    for node in west:
        node.resume()
    wait_for_roles(west, east, "west", "east")
    wait_serves(cluster.nodes, b"new")


def test_recover_names_the_machine_to_use_and_changes_no_other_cluster(make_cluster):
    [node] = make_cluster(1).start().nodes
    said = raftkvctl([], "recover", "--yes", code=1)
    assert "on the machine of one" in said and not (node.data_dir / "request").exists()
