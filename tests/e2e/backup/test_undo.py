"""raftkvctl takes times where it takes revisions, and undoes changes from history or from the backup."""

import concurrent.futures
import contextlib
import json
import re
import shlex
import subprocess
import time
import types

import grpc
import pytest
from harness import auth
from harness.backups import QUICK, moment, wait_backed_up
from harness.client import op_put, prefix_end
from harness.cluster import BIN_DIR, Cluster
from harness.lease import Leases
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only


@pytest.fixture(scope="module")
def node():
    with Cluster(1) as cluster:
        yield cluster.start().nodes[0]


def contents(client, prefix):
    return {kv.key.removeprefix(prefix): kv.value for kv in client.range(prefix, prefix_end(prefix)).kvs}


def fill(client, prefix, count):
    for first in range(0, count, 100):
        client.txn(success=[op_put(prefix + b"%04d" % i, b"v%d" % i) for i in range(first, min(first + 100, count))])


def undo(node, prefix, *args, **kwargs):
    return raftkvctl([node], "undo", "--prefix", prefix.decode(), *args, **kwargs)


@contextlib.contextmanager
def running(node, *args):
    with subprocess.Popen([BIN_DIR / "raftkvctl", f"--endpoints={node.address}", *args], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def undo_with_pause(node, prefix, meanwhile, *args):
    """Calls `meanwhile` between the plan and the answer. Returns the exit code, the output and the errors."""
    with running(node, "undo", "--prefix", prefix.decode(), *args) as process:
        question = "Go on? [y/N] "
        assert process.stderr.read(len(question)) == question
        meanwhile()
        out, err = process.communicate("y\n")
        return process.returncode, out, err


def test_get_and_watch_take_a_time(node, client):
    client.put(b"timed", b"old")
    then = moment()
    revision = client.put(b"timed", b"new").header.revision
    later = moment()
    assert raftkvctl([node], "get", "timed", "--at", then) == "timed\nold\n"
    assert raftkvctl([node], "get", "timed", "--at", "latest") == "timed\nnew\n"
    assert raftkvctl([node], "get", "timed", "--at", "revision:1") == ""
    for words in (["compact", "--at", "1403"], ["undo", "--prefix", "app/", "--at", "2", "pm", "--yes"]):
        assert "is ambiguous" in raftkvctl([node], *words, code=2)
    with running(node, "watch", "timed", "--at", then) as watch:
        assert [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "timed\n", "new\n"]
    with running(node, "watch", "timed", "--at", then, "--times") as watch:
        printed, rest = watch.stdout.readline().split(" (")
        assert (rest, watch.stdout.readline()) == (f"revision {revision})\n", "PUT\n")
    assert raftkvctl([node], "get", "timed", "--at", printed) == "timed\nnew\n"
    with running(node, "watch", "timed", "--at", then, "--times", "-w", "json") as watch:
        (event,) = json.loads(watch.stdout.readline())["Events"]
    assert float(then[1:]) < event["time_ms"] / 1000 < float(later[1:])


def test_times_stay_right_when_a_member_that_was_never_down_leads_after_one_that_was(make_cluster):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000).start()
    survivor = cluster.follower()
    restarted = cluster.others(survivor)
    moments = {}

    def put_and_note(node, value):
        node.client.put(b"k", value.encode())
        time.sleep(1)  # The leader notes the clocks' offset meanwhile.
        moments[value] = moment()
        time.sleep(0.5)

    put_and_note(survivor, "first")
    survivor.pause()
    for node in restarted:
        node.kill()
    time.sleep(2)
    for node in restarted:
        node.start()  # Their clocks go on from the last write, so they are seconds behind the survivor's.
    leader = cluster.leader(restarted)
    survivor.resume()
    put_and_note(leader, "second")
    put_and_note(leader, "third")
    cluster.wait_converged()
    raftkvctl(cluster.nodes, "move-leader", survivor.name)
    put_and_note(survivor, "fourth")
    for value, then in moments.items():
        assert raftkvctl([survivor], "get", "k", "--at", then) == f"k\n{value}\n"


def test_compact_takes_a_time(node, client):
    too_early = moment()
    revision = client.put(b"compacted", b"1").header.revision
    then = moment()
    client.put(b"compacted", b"2")
    assert raftkvctl([node], "compact", "--at", then) == f"compacted revision {revision}\n"
    assert "is compacted" in raftkvctl([node], "get", "compacted", "--at", too_early, code=1)
    assert "--backup PLACE" in undo(node, b"compacted", "--at", too_early, "--yes", code=1)
    assert raftkvctl([node], "compact", "now") == f"compacted revision {revision + 1}\n"


@pytest.mark.parametrize("command", [["get", "k"], ["watch", "k"], ["compact"], ["undo", "k"]], ids=lambda c: c[0])
def test_bad_times_are_refused_before_anything_is_sent(command, monkeypatch):
    monkeypatch.setenv("TZ", "Europe/Berlin")
    error = raftkvctl([], *command, "--at", "2024-10-27 02:30", code=2)
    assert "ambiguous" in error and "+02:00" in error and "+01:00" in error
    assert "is no time" in raftkvctl([], *command, "--at", "", code=2)
    revision = ["5"] if command == ["compact"] else ["--rev", "5"]
    assert "excludes" in raftkvctl([], *command, *revision, "--at", "1h ago", code=2)


def test_other_wrong_usage():
    assert "in quotes" in raftkvctl([], "get", "k", "--at", "2024-01-05", "14:03", code=2)
    assert "in quotes" in raftkvctl([], "get", "k", "--at", "1h", "ago", code=2)
    assert "use --rev" in raftkvctl([], "txn", stdin=b"\nget k --at now\n", code=2)
    assert "--at TIME or --rev N" in raftkvctl([], "undo", "k", code=2)
    assert "the key is empty" in raftkvctl([], "undo", "", "--rev", 2, code=2)
    assert "'now'" in raftkvctl([], "compact", code=2)


@pytest.mark.insecure("its stand-in for etcd has no TLS")
def test_a_server_without_times_is_named():
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(1))
    endpoint = types.SimpleNamespace(address=f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}")
    server.start()
    try:
        for args in (["get", "k", "--at", "now"], ["watch", "k", "--times"], ["undo", "k", "--at", "now"]):
            assert "is etcd, and does not know" in raftkvctl([endpoint], *args, code=1)
    finally:
        server.stop(None)


def test_undo_shows_asks_and_can_be_undone(node, client, prefix):
    client.put(prefix + b"changed", b"old")
    client.put(prefix + b"deleted\n", b"old")
    same = client.put(prefix + b"same", b"old").header.revision
    before, then = contents(client, prefix), moment()
    client.put(prefix + b"changed", b"new")
    client.delete(prefix + b"deleted\n")
    client.put(prefix + b"new", b"new")
    revision = client.put(prefix_end(prefix), b"outside").header.revision
    after = contents(client, prefix)

    plan = undo(node, prefix, "--at", then, "--dry-run", "--yes")
    assert re.findall(r'^  (\w+(?: back)?) +"test\d+/(.*)"$', plan, re.M) == [
        ("change back", "changed"), ("put back", r"deleted\n"), ("delete", "new")]
    for answer in (b"", b"n\n", b"yes please\n"):
        assert "--yes" in undo(node, prefix, "--at", then, stdin=answer, code=1)
    assert client.status().header.revision == revision

    out = undo(node, prefix, "--at", then, stdin=b"Yes\r\n")
    assert "Done: 1 put back, 1 changed back, 1 deleted." in out and f"before the undo was {revision}." in out
    assert contents(client, prefix) == before
    assert client.range(prefix + b"same").kvs[0].mod_revision == same
    assert client.get(prefix_end(prefix)) == b"outside"
    assert "nothing to undo" in undo(node, prefix, "--at", then, stdin=b"")

    raftkvctl([node], *shlex.split(out.splitlines()[-1])[1:], stdin=b"y\n")
    assert contents(client, prefix) == after
    raftkvctl([node], "undo", prefix.decode() + "changed", "--rev", same, "--yes")
    assert contents(client, prefix) == {**after, b"changed": b"old"}
    undo(node, prefix, "--rev", same, "--keep-new", "--yes")
    assert contents(client, prefix) == {**before, b"new": b"new"}
    assert "future revision" in undo(node, prefix, "--rev", 2**62, "--yes", code=1)


def test_keys_that_change_meanwhile_are_left_alone(node, client, prefix):
    fill(client, prefix, 300)
    for name in (b"large1", b"large2", b"large3"):
        client.put(prefix + name, name * 100_000)
    before, then = contents(client, prefix), moment()
    client.delete(prefix + b"0001", prefix_end(prefix))
    client.put(prefix + b"0000", b"bad")
    client.put(prefix + b"new", b"bad")
    theirs = dict.fromkeys([b"0000", b"0200", b"new"], b"theirs")

    code, out, err = undo_with_pause(
        node, prefix, lambda: [client.put(prefix + key, value) for key, value in theirs.items()], "--at", then)
    assert code == 1 and "and 254 more" in out and "301 put back" in out
    assert re.findall(r'/(\w+)" has changed meanwhile', err) == ["0000", "new", "0200"]  # what frees room is first
    assert contents(client, prefix) == {**before, **theirs}


def test_leases(node, client, prefix):
    leases = Leases(client)
    for lease, name in enumerate([b"alive", b"ended", b"ending"], 101):
        leases.grant(600, lease)
        client.put(prefix + name, name, lease=lease)
    then = moment()
    client.delete(prefix, prefix_end(prefix))
    leases.revoke(102)

    code, out, err = undo_with_pause(node, prefix, lambda: leases.revoke(103), "--at", then)
    assert code == 0 and 'ending": its lease has ended meanwhile' in err
    assert re.findall(r"(\d) with it again, 0 without it, (\d) left out", out) == [("2", "1"), ("1", "2")]
    assert [(kv.value, kv.lease) for kv in client.prefix(prefix).kvs] == [(b"alive", 101)]

    summary = json.loads(undo(node, prefix, "--at", then, "--restore-expired", "--yes", "-w", "json"))
    assert summary["done"] == summary["planned"] and summary["done"]["without_lease"] == 2
    assert [kv.lease for kv in client.prefix(prefix).kvs] == [101, 0, 0]
    assert "nothing to undo" in undo(node, prefix, "--at", then, "--restore-expired")


def test_a_write_without_an_answer_is_an_unknown_outcome(node, client, prefix):
    client.put(prefix + b"k", b"old")
    then = moment()
    client.delete(prefix + b"k")
    try:
        code, out, err = undo_with_pause(node, prefix, node.pause, "--at", then, "--command-timeout", "2s")
    finally:
        node.resume()
    assert code == 3 and "outcome unknown" in err and "To undo the undo" in out
    wait_until(lambda: run_raftkvctl([node], "undo", prefix.decode() + "k", "--at", then, "-y").returncode == 0,
               "the undo succeeds")
    assert contents(client, prefix) == {b"k": b"old"}


def test_a_user_undoes_from_the_backup_after_a_compaction(make_cluster, tmp_path):
    place = tmp_path / "backup"
    place.mkdir()
    node = make_cluster(1, backup_to=place, max_txn_ops=100, **QUICK).start().nodes[0]
    wait_backed_up(node)
    root, _ = auth.enable(node.client)
    user = ("--user", f"u:{auth.PASSWORD}")
    fill(root, b"a/", 1100)
    revision = root.put(b"b/read-only", b"old").header.revision
    before, then = contents(root, b"a/"), moment()
    root.delete(b"a/", b"c")
    root.compact(root.put(b"a/new", b"new").header.revision)

    wait_until(lambda: run_raftkvctl([node], "undo", "a/0000", "--at", then, "--dry-run", *user).returncode == 0,
               "the backup has that time", poll_s=0.3)
    summary = json.loads(undo(node, b"a/", "--at", then, "--yes", "-w", "json", *user))
    assert (summary["source"], summary["to_revision"]) == ("backup", revision)
    assert contents(root, b"a/") == before

    # A key stays if it changes while the backup is read, also if the history of that time is compacted meanwhile.
    for compacts in (False, True):
        root.put(b"a/0000", b"bad")
        with running(node, "undo", "a/0000", "--rev", str(revision), *user) as process:
            assert "Reading the backup" in process.stderr.readline()
            theirs = root.put(b"a/0000", b"theirs").header.revision
            if compacts:
                root.compact(theirs)
            assert "has changed meanwhile" in process.communicate("y\n")[1] and root.get(b"a/0000") == b"theirs"

    error = undo(node, b"b/", "--rev", revision, "--backup", place, "--yes", *user, code=1)
    assert '"b/read-only" was refused: etcdserver: permission denied' in error
    assert "permission denied" in undo(node, b"c/", "--rev", revision, "--dry-run", *user, code=1)
    assert "does not hold" in undo(node, b"a/", "--at", "1h ago", "--backup", place, "--yes", *user, code=1)

    # A new cluster takes the place of the first, whose series has the moment.
    node.stop()
    other = make_cluster(1, backup_to=place, initial_cluster_token="other", **QUICK).start().nodes[0]
    wait_backed_up(other)
    assert "another id" in undo(other, b"a/", "--at", then, "--backup", place, stdin=b"n\n", code=1)
    undo(other, b"a/", "--at", then, "--backup", place, "--yes")
    assert contents(other.client, b"a/") == before


def test_several_prefixes_and_patterns_are_one_undo(node, client):
    chosen = [b"m/a/1", b"m/a/b/1", b"m/c/1", b"m/pods/shop/1", b"m/x/y/z*"]
    others = [b"m/b", b"m/pods/shop/1/2", b"m/pods/shop2/1", b"m/x/y/zz"]
    revision = client.txn(success=[op_put(key, b"v") for key in chosen + others]).header.revision
    client.delete(b"m/", b"m0")
    for key in (b"m/pods/shop/new", b"m/pods/else/new"):
        before = client.put(key, b"v").header.revision
    text = raftkvctl([node], "undo", "--prefix", "m/c/", "--prefix", "m/a/", "--pattern", "m/*/shop/*", "m/a/b/",
                     "--pattern", r"m/**z\*", "--rev", revision, "--yes")
    assert {b"m/" + key for key in contents(client, b"m/")} == {*chosen, b"m/pods/else/new"}
    assert node.status().header.revision == before + 1
    raftkvctl([node], *shlex.split(text.splitlines()[-1])[1:], "--yes")
    assert set(contents(client, b"m/")) == {b"pods/shop/new", b"pods/else/new"}


def test_only_deleted_keys_come_back_and_the_oldest_first(node, client, prefix):
    client.put(prefix + b"owner", b"v")
    fill(client, prefix, 200)
    before, revision = contents(client, prefix), node.status().header.revision
    client.delete(prefix, prefix_end(prefix))
    for key in (b"0001", b"new"):
        last = client.put(prefix + key, b"since").header.revision
    text = undo(node, prefix, "--deleted-only", "--rev", revision, "-y")
    assert "200 put back, 0 changed back, 0 deleted" in text and "raftkvctl undo" not in text
    assert contents(client, prefix) == {**before, b"0001": b"since", b"new": b"since"}
    assert client.range(prefix + b"owner").kvs[0].mod_revision == last + 1


def test_each_word_is_one_key(node, client):
    keys = ["[a,b]", "{}", "-dash"]
    revision = client.txn(success=[op_put(key.encode(), b"v") for key in keys]).header.revision
    assert "3 deleted" in raftkvctl([node], "undo", "--rev", revision - 1, "-y", *keys[:2], "--", keys[2])
    assert "in quotes" in raftkvctl([node], "undo", "k", "--at", "2024-01-05", "14:03", code=2)
    assert "is empty" in raftkvctl([node], "undo", "--prefix", "a", "", "--rev", 2, code=2)
    assert "is required" in raftkvctl([node], "undo", "--rev", 2, code=2)
