"""raftkv-dump's commands that make something, on directories of nodes that were killed under load."""

import base64
import json
import os
import shutil
import subprocess

import pytest
from harness.client import RpcFailed
from harness.cluster import BIN_DIR, REPO
from harness.dump import kill_all_mid_load, run_dump
from harness.etcd_files import ETCD_PROGRAM, etcdctl, restore_with_etcdctl
from harness.tools import raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

_BUMP = 1_000_000_000


def dump(*args, code=0):
    """The records of a run of raftkv-dump, which must end with `code`."""
    return run_dump(*args, codes=[code])[1]


def record(records, kind):
    (found,) = [r for r in records if r["type"] == kind]
    return found


@pytest.fixture
def crashed(make_cluster):
    """A lone node killed under load: (cluster, what it serves after a restart). All of its log is
    committed once it leads again, so that is what there is to find."""
    cluster = make_cluster(1, memtable_bytes=64 << 10).start()
    (node,) = cluster.nodes
    client = node.client
    client.put(b"\xff\x00binary", b"\x80\n\x00")
    client.put("wörter".encode(), "Grüße\n".encode())
    client.put(b"empty", b"")
    for i in range(300):
        client.put(b"fill/%03d" % (i % 100), b"%d" % i)
    client.delete(b"fill/007")
    kill_all_mid_load(cluster, seed=4)
    copy = cluster.dir / "crashed"
    shutil.copytree(node.data_dir, copy)
    node.start().wait_ready()
    served = cluster.contents(node)
    node.stop()
    return cluster, copy, served


def start_on(make_cluster, make):
    """A lone node of a new cluster on what `make`(directory, flags) makes."""
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    node.own_flags["initial-cluster-token"] = "made"
    make(node.data_dir, ["--name", node.name, "--initial-cluster-token", "made",
                         "--initial-advertise-peer-urls", node.peer_url])
    cluster.start()
    return cluster


def revision_of(node):
    return node.client.range(b"\0").header.revision


def values(contents):
    return [(key, value) for key, value, *_ in contents]


def etcdctl_get_all(node):
    done = subprocess.run(
        ["etcdctl", "--endpoints", node.address, "get", "", "--from-key", "-w", "json"],
        capture_output=True, timeout=30, check=True)
    return [(base64.b64decode(kv["key"]), base64.b64decode(kv.get("value", "")))
            for kv in json.loads(done.stdout)["kvs"]]


def test_export_and_import(crashed, make_cluster, tmp_path):
    _, directory, served = crashed
    path = tmp_path / "keys.jsonl"
    assert record(dump("export", directory, "--out", path), "exported")["keys"] == len(served)
    target = make_cluster(3).start()
    endpoints = ",".join(node.address for node in target.nodes)
    imported = record(dump("import", path, "--endpoints", endpoints), "imported")
    assert imported["created"] == len(served)
    assert values(target.assert_same_contents()) == values(served)
    if shutil.which("etcdctl"):
        assert etcdctl_get_all(target.nodes[1]) == values(served)
    # Again, as after a connection that broke off: nothing is written anew.
    revision = revision_of(target.nodes[0])
    again = record(dump("import", path, "--endpoints", endpoints), "imported")
    assert (again["created"], again["present"]) == (0, len(served))
    assert revision_of(target.nodes[0]) == revision
    # A key that somebody changed meanwhile ends it, and stays.
    target.leader().client.put(b"empty", b"no more")
    dump("import", path, "--endpoints", endpoints, code=2)
    assert target.leader().client.get(b"empty") == b"no more"
    over = record(dump("import", path, "--endpoints", endpoints, "--overwrite"), "imported")
    assert over["overwritten"] == 1
    assert values(target.assert_same_contents()) == values(served)


def test_import_while_the_leader_dies(crashed, make_cluster, tmp_path):
    _, directory, served = crashed
    path = tmp_path / "keys.jsonl"
    dump("export", directory, "--out", path)
    target = make_cluster(3).start()
    leader = target.leader()
    endpoints = ",".join(node.address for node in target.nodes)
    running = subprocess.Popen(
        [BIN_DIR / "raftkv-dump", "import", path, "--endpoints", endpoints, "-o", "json"],
        stdout=subprocess.PIPE)
    leader.kill()
    out, _ = running.communicate(timeout=60)
    assert running.returncode == 0, out
    leader.start()
    target.wait_ready()
    assert values(target.assert_same_contents()) == values(served)


def test_a_cut_file_is_not_imported(crashed, make_cluster, tmp_path):
    _, directory, _ = crashed
    path = tmp_path / "keys.jsonl"
    dump("export", directory, "--out", path)
    lines = path.read_bytes().splitlines(keepends=True)
    target = make_cluster(1).start()
    endpoint = target.nodes[0].address
    for damaged in (lines[:-1], lines[:5] + lines[6:], lines[:-1] + [lines[-1][:-9]]):
        path.write_bytes(b"".join(damaged))
        dump("import", path, "--endpoints", endpoint, code=1)
    assert target.contents(target.nodes[0]) == []


def test_replay_to_the_end_is_what_the_node_serves(crashed, make_cluster):
    _, directory, served = crashed
    made = {}

    def make(out, flags):
        made.update(record(dump("replay", directory, "--to", "last", "--out", out, *flags),
                           "replayed"))

    target = start_on(make_cluster, make)
    assert values(target.contents(target.nodes[0])) == values(served)
    client = target.nodes[0].client
    assert client.put(b"new", b"v").header.revision > made["revision"] + _BUMP
    with pytest.raises(RpcFailed, match="compacted"):
        client.range(b"empty", revision=made["revision"])
    target.stop()
    target.start()
    assert len(target.contents(target.nodes[0])) == len(served) + 1


def test_replay_to_a_revision_is_what_was_then(make_cluster):
    """Somebody deletes everything; the state from before is had back."""
    source = make_cluster(1).start()
    (node,) = source.nodes
    for i in range(200):
        node.client.put(b"k/%03d" % (i % 50), b"%d" % i)
    before = source.contents(node)
    revision = revision_of(node)
    node.client.delete(b"k/", b"k0")
    node.client.put(b"after", b"too late")
    node.kill()

    def make(out, flags):
        dump("replay", node.data_dir, "--to", f"revision:{revision}", "--out", out,
             "--no-bump-revision", *flags)

    target = start_on(make_cluster, make)
    assert target.contents(target.nodes[0]) == before


def assert_branched_off(made, source):
    """The new directory has a history of its own, so it can't mix with the source even under the same cluster id."""
    child, parent = (record(dump("summary", directory), "summary")["history"] for directory in (made, source))
    assert parent["id"] and child["id"] != parent["id"]
    assert child["origin"] == "restored" and child["ancestors"][0]["id"] == parent["id"]
    shutil.rmtree(made)


def test_it_is_not_the_old_member(crashed, make_cluster, tmp_path):
    cluster, directory, _ = crashed
    (node,) = cluster.nodes
    for command in (["replay", directory, "--to", "last"], ["salvage", directory]):
        dump(*command, "--out", tmp_path / "same", "--name", node.name, "--initial-cluster-token",
             "e2e", "--initial-advertise-peer-urls", node.peer_url)
        assert_branched_off(tmp_path / "same", directory)
    # The directory outranks the old flags.
    out = tmp_path / "made"
    dump("salvage", directory, "--out", out, "--name", node.name, "--initial-cluster-token", "new",
         "--initial-advertise-peer-urls", node.peer_url)
    shutil.rmtree(node.data_dir)
    shutil.copytree(out, node.data_dir)
    node.start().wait_ready().wait_for_log("outrank those in the flags")


@pytest.mark.parametrize("damage", ["flip", "delete", "manifest", "current"])
@pytest.mark.journey
def test_a_node_starts_on_what_was_salvaged(damage, crashed, make_cluster):
    _, directory, served = crashed
    db = directory / "db"
    if damage == "flip":
        # One that the kill caught at its beginning is still empty.
        table = max(path for path in db.glob("*.sst") if path.stat().st_size > 0)
        data = bytearray(table.read_bytes())
        data[len(data) // 3] ^= 4
        table.write_bytes(data)
    elif damage == "delete":
        max(db.glob("*.sst")).unlink()
    elif damage == "manifest":
        (manifest,) = db.glob("MANIFEST-*")
        os.truncate(manifest, 10)
    else:
        (db / "CURRENT").unlink()
    made = {}

    def make(out, flags):
        made["code"], made["records"] = run_dump("salvage", directory, "--out", out, *flags)

    target = start_on(make_cluster, make)
    contents = values(target.contents(target.nodes[0]))
    problems = [r for r in made["records"] if r["type"] == "problem"]
    assert (made["code"] == 0) == (not problems)
    if not problems:
        assert contents == values(served)
    assert raftkvctl(target.nodes, "put", "works", "yes") == "OK\n"


def test_a_node_starts_on_the_golden_directory(make_cluster):
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    node.own_flags["initial-cluster-token"] = "golden"
    shutil.copytree(REPO / "tests/testdata/golden-v1", node.data_dir)
    cluster.start()
    assert values(cluster.contents(node)) == [
        (b"a", b"2"), (b"b\0\xff", b"two\nlines"), (b"d", b"newest"), (b"s", b"once"),
        (b"txn", b"yes")]
    assert node.client.delete(b"d").deleted == 1


def read_with_every_command(directory, out):
    for command in ("summary", "meta", "log", "members", "usage", "wal", "files"):
        dump(command, directory)
    dump("verify", directory, "--deep")
    out.mkdir()
    dump("export", directory, "--out", out / "keys")
    dump("replay", directory, "--to", "last", "--out", out / "replayed")
    dump("salvage", directory, "--out", out / "salvaged")


def test_after_a_forced_new_cluster_and_a_heal(make_cluster, tmp_path):
    cluster = make_cluster(3).start()
    survivor, healed, other = cluster.nodes
    survivor.client.put(b"k", b"old")
    healed.stop()
    (healed.db_dir / "CURRENT").write_text("damaged")
    healed.start(heal="true").wait_ready()
    cluster.leader()
    survivor.client.put(b"k", b"new")
    cluster.wait_converged()
    cluster.stop()
    notes = [r for r in dump("verify", healed.data_dir) if "set-aside." in json.dumps(r)]
    assert [note["type"] for note in notes] == ["note"]
    read_with_every_command(healed.data_dir, tmp_path / "healed")
    dump("diff", survivor.data_dir, healed.data_dir, "--replay")

    # Members store times in different records, and must still agree on them.
    def times(node):
        return [r["time_ms"] for r in dump("history", node.data_dir, "k") if r["type"] == "version"]

    old_ms, new_ms = times(survivor)
    assert times(healed) == [old_ms, new_ms]

    former_fence = (survivor.data_dir / "fence").read_bytes()
    survivor.start(force_new_cluster="true").wait_ready()
    survivor.stop()
    read_with_every_command(survivor.data_dir, tmp_path / "forced")
    # History is compacted now, but the log still leads there.
    at = f"@{(new_ms - 1) / 1000}"
    dump("export", survivor.data_dir, "--at", at, "--out", tmp_path / "keys")
    assert '"value":"old"' in (tmp_path / "keys").read_text()
    # The members that were left behind must not mix with a cluster that is made from this one.
    for command in (["replay", "--to", "last"], ["salvage"]):
        dump(*command, survivor.data_dir, "--out", tmp_path / "same", "--name", other.name,
             "--initial-cluster", other.flags()["initial-cluster"], "--initial-cluster-token", "e2e",
             "--initial-advertise-peer-urls", other.peer_url)
        assert_branched_off(tmp_path / "same", survivor.data_dir)
    # A crash just after the change leaves the former cluster's fence.
    (survivor.data_dir / "fence").write_bytes(former_fence)
    read_with_every_command(survivor.data_dir, tmp_path / "fenced")


@pytest.mark.insecure("has the same settings as an etcd")
def test_times_last_in_etcds_format_until_etcd_has_had_it(make_cluster, tmp_path):
    (node,) = make_cluster(1).start().nodes
    node.client.put(b"k", b"v")

    def times(source):
        return [r.get("time_ms") for r in dump("history", source, "k") if r["type"] == "version"]

    def save_with_a_time():
        etcdctl("snapshot", "save", tmp_path / "backup", node=node)
        return times(tmp_path / "backup")[0]

    time_ms = wait_until(save_with_a_time, "the leader has noted the clock")
    node.stop()
    assert times(node.data_dir) == [time_ms]
    (other,) = make_cluster(1, etcd=ETCD_PROGRAM).nodes
    restore_with_etcdctl(other, tmp_path / "backup")
    other.start().wait_ready().client.put(b"k", b"by etcd")
    other.stop()
    assert times(other.data_dir) == [None, None]
