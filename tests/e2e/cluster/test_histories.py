"""Lost volumes, mistaken recoveries and several damaged members: nothing mixes, or is given up unasked."""

import json
import random
import re
import shutil

import pytest
from harness import auth, releases, start_record
from harness.backups import QUICK, values, wait_backed_up
from harness.damage import flip_a_bit
from harness.tools import members, raftkvctl, restore, run_raftkvctl
from harness.wait import wait_until
from harness.waiting import HAS_BACKUP, LOST_DATA, SPLIT, recover, start_waiting, wait_withholds

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(200)]


def put_until_done(node, key, value):
    wait_until(lambda: auth.outcome(node.client.put, key, value) == "OK", "a put works", 30)


def put(node, prefix, count):
    for i in range(count):
        put_until_done(node, b"%s/%d" % (prefix, i), b"v")
    return values(node)


def identity(node):
    """Returns doctor's finding about histories."""
    done = run_raftkvctl([node], "doctor", "-w", "json")
    finding = next((each for each in json.loads(done.stdout or "[]") if each["check"] == "identity"), {})
    assert finding.get("level") != "problem" or done.returncode == 1
    return finding


def history_of(nodes):
    """Waits until all these nodes have the same id, and returns its description."""
    names = ", ".join(node.name for node in nodes)
    return wait_until(lambda: re.fullmatch(f"{names}: history (.*)", identity(nodes[0]).get("fact", "")),
                      "all have one history", 40, poll_s=0.2)[1]


def wait_for_conflict(*sides):
    total = sum(map(len, sides))
    for side in sides:
        for node in side:
            wait_until(lambda node=node: node.http_get("/metrics")[0] == 200, f"{node} serves", 30)
            wait_until(lambda node=node, side=side: node.metric("raftkv_foreign_history_nodes") == total - len(side),
                       f"{node} sees the other side", 40, poll_s=0.1)


def keep(side):
    """Keeps the data of these nodes with the command that doctor names."""
    assert "Run 'raftkvctl recover'" in identity(side[0])["advice"]
    recover(side[0], "--choose", f"keep-{side[0].name}")


def wait_united(cluster, state):
    history_of(cluster.nodes)
    for node in cluster.nodes:
        wait_until(lambda node=node: node.http_get("/readyz")[0] == 200, f"{node} votes", 40)
        node.drop_client()
        assert values(node) == state


def set_aside(cluster):
    return [node for node in cluster.nodes if list(node.data_dir.glob("set-aside.2*/db"))]


def wait_logged(node, text, times=1):
    wait_until(lambda: node.log_text().count(text) >= times, f"{node} logs '{text}'", 60, poll_s=0.1)


def boot_without_volumes(cluster, older=None):
    """Founds the cluster twice, and gives the stopped n1 its first volume back. Returns the keys of both."""
    flags = cluster.extra_flags
    if older:
        cluster.extra_flags = {}  # It does not know --heal.
    for node in cluster.nodes:
        node.binary = older
    old = put(cluster.start().leader(), b"old", 20)
    cluster.wait_converged()
    cluster.stop()
    for node in cluster.nodes:
        node.data_dir.rename(f"{node.data_dir}.volume")
        node.binary = None
    cluster.extra_flags = flags
    cluster.leader_of_term.clear()
    new = put(cluster.start().leader(), b"new", 60)
    first = cluster["n1"]
    first.stop()
    shutil.rmtree(first.data_dir)
    shutil.move(f"{first.data_dir}.volume", first.data_dir)
    return old, new


@pytest.mark.parametrize("keeps_old", [pytest.param(False, marks=pytest.mark.journey), True])
def test_a_volume_that_comes_back_does_not_mix_with_the_cluster_founded_meanwhile(make_cluster, keeps_old):
    cluster = make_cluster(3, heal="true")
    first, *rest = cluster.nodes
    old, new = boot_without_volumes(cluster)
    wait_for_conflict([first.start()], rest)
    wait_logged(first, "history mismatch")
    assert not first.ready() and values(cluster.leader(rest)) == new and not set_aside(cluster)
    assert {kv[0] for kv in cluster.contents(first)} == set(old)
    assert all(identity(node)["level"] == "problem" for node in cluster.nodes)
    keep([first] if keeps_old else rest)
    wait_united(cluster, old if keeps_old else new)
    assert set_aside(cluster) == (rest if keeps_old else [first])


@pytest.mark.insecure("early releases lack TLS and logins")
def test_a_volume_of_a_version_without_history_ids_does_not_mix_either(make_cluster):
    older = releases.program("6c7ff7cab396", "raftkvd")
    cluster = make_cluster(3, heal="true")
    first, *rest = cluster.nodes
    old, _ = boot_without_volumes(cluster, older)
    wait_for_conflict([first.start()], rest)
    assert {kv[0] for kv in cluster.contents(first)} == set(old) and not set_aside(cluster)


def test_a_damaged_volume_is_not_healed_from_another_history_unasked(make_cluster):
    cluster = make_cluster(3, heal="true")
    first, *rest = cluster.nodes
    _, new = boot_without_volumes(cluster)
    (first.db_dir / "CURRENT").unlink()
    wait_logged(first.start(), "waiting for an operator")
    assert not set_aside(cluster)
    keep(rest)
    wait_united(cluster, new)


@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.insecure("needs a client without a login")
def test_auto_does_not_take_the_loss_of_all_volumes_for_a_first_start(make_cluster, tmp_path, size):
    cluster = make_cluster(size, initial_cluster_state="auto", heal="true", backup_to=tmp_path, **QUICK).start()
    auth.secure(cluster)
    wait_backed_up(cluster.leader())
    cluster.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.data_dir)
        node.start()
    for node in cluster.nodes:
        wait_logged(node, "this is a loss, and not a first start")
    assert not any(node.ready() or node.db_dir.exists() for node in cluster.nodes)
    # The ways out that the message names.
    first = cluster["n1"]
    restoring = ["backup", "restore", tmp_path, "--data-dir", first.data_dir]
    assert b"stop the node" in run_raftkvctl([], *restoring).stderr
    assert first.stop()[0] == 0
    if size == 1:
        raftkvctl([], *restoring)
        assert auth.outcome(first.start().wait_ready().client.with_metadata().get, b"k") == auth.NOBODY
    else:
        start_waiting(first, HAS_BACKUP, "this is a loss, and not a first start", initial_cluster_state="new")
        recover(first, "--choose", "begin-empty")
        for node in cluster.nodes:
            node.drop_client()
            assert not node.wait_ready().client.with_metadata().range(b"\0", b"\0").kvs


def recover_unseen(survivor, others):
    """Recovers while the others are out of reach. The survivor is stopped afterwards."""
    for node in others:
        node.pause()
    raftkvctl([], "recover", survivor.data_dir)
    state = put(survivor.start().wait_ready(40), b"alone", 1)
    survivor.stop()
    for node in others:
        node.resume()
    return state


@pytest.mark.parametrize("story", ["writes", "writes and crashes", "wrote before"])
def test_a_majority_that_went_on_after_a_mistaken_recovery_waits_for_an_operator(make_cluster, story):
    cluster = make_cluster(3, heal="true").start()
    first, *rest = cluster.nodes
    put(first, b"before", 3)
    parent = history_of(cluster.nodes)
    first.stop()
    put(cluster.leader(rest), b"meanwhile", 50 if story == "wrote before" else 0)
    alone = recover_unseen(first, rest)
    together = put(cluster.leader(rest), b"meanwhile", 0 if story == "wrote before" else 50)
    if story == "writes and crashes":
        cluster.kill()
        first.start().wait_ready()
        for node in rest:
            node.start()
    else:
        # On a busy machine an election may come just when they meet the survivor, so let them note their work first.
        for directory in [node.data_dir for node in rest if story == "wrote before"] * 2:
            noted = start_record.read(directory)["member_note"]
            wait_until(lambda: start_record.read(directory)["member_note"] != noted,
                       "the member notes that it works", 30)
        first.start()
    wait_for_conflict([first], rest)
    for node in rest:
        wait_logged(node, "neither is given up automatically")
    for node in cluster.nodes:
        wait_withholds(node, SPLIT)
    assert not set_aside(cluster)
    assert f"recovered from {parent} at entry" in identity(rest[0])["fact"]
    keep([first] if story == "wrote before" else rest)
    wait_united(cluster, alone if story == "wrote before" else together)


def test_members_that_were_really_lost_heal_although_they_had_more(make_cluster):
    cluster = make_cluster(3, heal="true").start()
    first, *rest = cluster.nodes
    state = put(first, b"before", 3)
    first.stop()
    put(rest[0], b"given up", 5)
    cluster.kill()
    raftkvctl([], "recover", first.data_dir)
    first.start().wait_ready()
    for node in rest:
        wait_logged(node.start(), "start decision: join")
    wait_united(cluster, state)
    assert set_aside(cluster) == rest


def test_recover_refuses_while_a_majority_answers_at_its_client_ports(make_cluster):
    cluster = make_cluster(3, proxied=True).start()
    history_of(cluster.nodes)
    cut_off = cluster.follower()
    put(cut_off, b"k", 1)
    auth.secure(cluster)
    cluster.network.isolate([cut_off.name])
    assert "has a majority" in raftkvctl([], "recover", cut_off.data_dir, code=1)
    cut_off.stop()
    assert cut_off.start(force_new_cluster="true").process.wait(60) == 1 and "has a majority" in cut_off.log_tail()


def test_a_member_that_was_left_out_waits_for_the_recovered_cluster(make_cluster):
    cluster = make_cluster(2, initial_cluster_state="auto").start()
    first, second = cluster.nodes
    state = put(first, b"k", 1)
    second.stop()
    raftkvctl([], "recover", first.data_dir)
    first.stop()
    # As if it had been stopped between hearing of the recovery and joining.
    start_record.change(second.data_dir, removal=b"the cluster was recovered from a lost majority without it")
    start_waiting(second, LOST_DATA, "recovered from a lost majority", "no majority of the other members answers")
    assert not set_aside(cluster)
    first.start()
    wait_united(cluster, state)


def test_a_merge_that_meets_damage_reports_it_and_the_member_goes_on(make_cluster):
    (node,) = make_cluster(1).start().nodes
    rng = random.Random(1)
    for i in range(200):
        node.client.put(b"large/%03d" % i, rng.randbytes(500))
    node.stop()
    flip_a_bit(node)
    node.start().wait_ready()

    def has_merged():
        # After a read, RocksDB copies a table of the last level to clear its sequence numbers.
        node.client.put(b"other", b"v")
        node.client.range(b"other", b"p")
        return "not merged until this member is healed" in node.log_text()
    wait_until(has_merged, "a merge has met the damage", 30, poll_s=0.1)
    assert "so heal it (raftkvctl member heal): merging tables" in node.log_text()

    def are_merges_paused():
        newest = max(node.db_dir.glob("OPTIONS-*[0-9]"))
        return "disable_auto_compactions=true" in newest.read_text().partition('[CFOptions "kv')[2]
    wait_until(are_merges_paused, "RocksDB no longer repeats the merge", 10, poll_s=0.1)
    node.client.put(b"later", b"v")
    assert node.client.get(b"later") == b"v"
    node.stop()
    assert node.process.returncode == 0


@pytest.mark.parametrize("found_by", ["a list", "the start"])
def test_two_damaged_members_take_turns(make_cluster, found_by):
    cluster = make_cluster(3, heal="true").start()
    sound, *damaged = cluster.nodes
    rng = random.Random(1)
    for i in range(200):
        put_until_done(sound, b"large/%03d" % i, rng.randbytes(500))
    state = values(sound)
    cluster.wait_converged()
    cluster.stop()
    for node in damaged:
        flip_a_bit(node)
        if found_by == "the start":
            assert start_record.read(node.data_dir)["is_sound"]
            start_record.change(node.data_dir, is_sound=None)
    for node in cluster.nodes:
        node.start()

    def have_healed():
        for node in damaged:
            assert node.running
            auth.outcome(values, node)
        return set_aside(cluster) == damaged
    wait_until(have_healed, "both have healed", 90, poll_s=0.1)
    wait_united(cluster, state)
    assert len(members(cluster.nodes)) == 3
    steps = sorted(line for node in cluster.nodes for line in node.log_text().splitlines()
                   if "configuration proposed" in line or "promoting member" in line)
    assert re.fullmatch("(R+P+){2}", "".join("P" if "promoting" in line else "R" for line in steps)), steps
    assert not any("waiting for a majority" in node.log_text() for node in damaged)


def test_a_directory_outranks_the_flags_of_a_first_start(make_cluster, tmp_path):
    cluster = make_cluster(3).start()
    first = cluster["n1"]
    state = put(first, b"k", 3)
    parent = history_of(cluster.nodes)
    first.stop()
    shutil.copytree(first.data_dir, tmp_path / "copy")
    single = make_cluster(1).nodes[0]
    wait_logged(single.start(data_dir=tmp_path / "copy"), "serving client")
    assert values(first.start(initial_cluster=None, initial_cluster_token=None).wait_ready()) == state
    assert single.process.wait(60) == 1 and "is running at" in single.log_tail()

    raftkvctl([first], "snapshot", "save", tmp_path / "snapshot")
    raftkvctl([], "snapshot", "restore", tmp_path / "snapshot", "--data-dir", single.data_dir)
    assert values(single.start().wait_ready()) == state

    cluster.stop()
    for node in cluster.nodes:
        shutil.rmtree(node.data_dir)
        restore(node, tmp_path / "snapshot")
        node.start(initial_cluster_token=None)
    wait_united(cluster, state)
    restored = history_of(cluster.nodes)
    assert f"restored from {parent} at revision 4" in restored and restored != history_of([single])
    cluster.kill()
    for node in cluster.nodes:
        node.start()
    assert history_of(cluster.nodes) == restored

    # The same restore again, while one member of the first is forgotten.
    newer = put(first, b"after the first restore", 1)
    again = cluster.others(first)
    for node in again:
        node.stop()
        shutil.rmtree(node.data_dir)
        restore(node, tmp_path / "snapshot")
    wait_for_conflict([first], [node.start() for node in again])
    assert values(again[0].wait_ready()) == state and {kv[0] for kv in cluster.contents(first)} == set(newer)
