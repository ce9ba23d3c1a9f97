"""What raftkv-dump gets back from a damaged node, alone and with other copies."""

import json
import random
import re
import shutil
import subprocess

import pytest
from etcd3 import etcdrpc as rpc
from harness import auth, golden, releases
from harness.backups import QUICK, wait_backed_up
from harness.client import op_put
from harness.cluster import BIN_DIR, STEADY
from harness.dump import fingerprint, raftkv_dump, rows, run_dump
from harness.tools import raftkvctl, restore
from wrecks import (NO_FLUSH, SHORT_LOG, Outcome, Writer, key_of, overwrite, put_back, tables_of, truth_of, unchanged,
                    wait_for_cut)

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(180)]

KEYS = 3000


def settle(cluster, seed=1):
    """Fills the cluster, and leaves each node with the keys in one table and no longer in its log."""
    writer = Writer(random.Random(seed), KEYS, sizes=[200])
    writer.fill(cluster.leader().client)
    cluster.wait_converged()
    for node in cluster.nodes:
        wait_for_cut(node)
        node.client.invoke("Maintenance/Defragment", 60)
    return writer


def zero_block(node, share):
    table = tables_of(node.data_dir, "kv")[0]
    overwrite(table, int(table.stat().st_size * share), bytes(4096))


@pytest.fixture
def node(make_cluster):
    """A running node with settled keys, whose further writes stay in its log."""
    cluster = make_cluster(1, **SHORT_LOG).start()
    settle(cluster)
    cluster.stop()
    return cluster.nodes[0].start(**NO_FLUSH).wait_ready()


@pytest.mark.journey
def test_a_bad_block_costs_its_keys_and_each_command_names_them(node, tmp_path):
    node.client.put(b"only in the log", b"v")
    truth = truth_of(node.client)
    node.kill()
    intact = shutil.copytree(node.data_dir, tmp_path / "intact")
    zero_block(node, 0.1)
    outcome = Outcome(truth, node.data_dir)
    assert 0 < len(outcome.wrong) <= 2 * 8192 // 200
    assert outcome.named == outcome.wrong and outcome.problems == outcome.losses("value")

    lost, export = min(outcome.wrong).decode(), tmp_path / "export"
    printed = {}
    for command, *flags in (("keys", "--values"), ("history", lost), ("export", "--out", export), ("diff", intact)):
        failed = subprocess.run([BIN_DIR / "raftkv-dump", command, node.data_dir, *flags], capture_output=True)
        assert failed.returncode != 0 and b"--salvage" in failed.stdout + failed.stderr
        printed[command] = run_dump(command, node.data_dir, *flags, "--salvage", codes=[1])[1]
        assert sum(record.get("loss") == "value" for record in printed[command]) == len(outcome.wrong)
    listed = rows({"key": [record for record in printed["keys"] if record["type"] == "key"]})
    assert listed == [row[:5] for row in outcome.found.values()]
    end = json.loads(export.read_text().splitlines()[-1])
    assert (end["keys"], end["complete"]) == (len(listed), False)
    raftkv_dump("export", node.data_dir, "--out", export, "--fill-from", intact)
    end = json.loads(export.read_text().splitlines()[-1])
    assert (end["keys"], end["complete"]) == (len(truth), True)


def test_only_transactions_that_read_a_lost_value_are_in_doubt(node):
    before = truth_of(node.client)
    swapped, tested = range(0, 900, 5), range(1, 900, 5)
    for key in map(key_of, swapped):
        node.client.txn([unchanged(key, before[key][3])], [op_put(key, b"swapped")])
    for key in map(key_of, tested):
        node.client.txn([rpc.Compare(key=key, target="VALUE", result="EQUAL", value=b"another")],
                        [op_put(b"result/" + key, b"equal")], [op_put(b"result/" + key, b"different")])
    truth = truth_of(node.client)
    node.kill()
    zero_block(node, 0.1)
    outcome = Outcome(truth, node.data_dir)
    assert all(outcome.found[key] == truth[key] for key in map(key_of, swapped))
    results = {b"result/" + key for key in outcome.keys_with("value") & set(map(key_of, tested))}
    assert results and outcome.keys_with("key") == results and len(outcome.losses("entry")) == len(results)
    assert not outcome.losses("changes", "revisions")


def test_a_lost_index_or_footer_costs_nothing(node):
    truth = truth_of(node.client)
    node.kill()
    for table in node.db_dir.glob("*.sst"):
        # The kill may have hit a merge, whose table is still empty.
        overwrite(table, max(table.stat().st_size - 800, 0), bytes(800))
    assert Outcome(truth, node.data_dir).code == 0
    next(node.db_dir.glob("MANIFEST-*")).unlink()
    assert Outcome(truth, node.data_dir).found == truth


@pytest.mark.parametrize("has_old_wal", [False, True], ids=["copied without the WAL", "copied while it ran"])
def test_the_fence_shows_that_writes_are_missing(make_cluster, tmp_path, has_old_wal):
    (node,) = make_cluster(1).start().nodes
    node.client.put(b"first", b"v")
    node.stop()
    node.start(**NO_FLUSH).wait_ready()
    old = {path: path.read_bytes() for path in node.db_dir.glob("*.log")}
    for number in range(100):
        node.client.put(key_of(number), b"v")
    truth, last = truth_of(node.client), node.status().raftIndex
    node.kill()
    for path in node.db_dir.glob("*.log"):
        path.unlink()
    for path in old if has_old_wal else ():
        path.write_bytes(old[path])
    outcome = Outcome(truth, node.data_dir)
    assert list(outcome.found) == [b"first"]
    assert [loss for loss in outcome.losses("changes") if "fence" in loss["what"] and loss["entries_to"] >= last]


def test_a_restored_node_before_its_first_flush(node, make_cluster, tmp_path):
    raftkvctl([node], "snapshot", "save", tmp_path / "snapshot")
    (restored,) = make_cluster(1, **NO_FLUSH).nodes
    restore(restored, tmp_path / "snapshot")
    assert Outcome(truth_of(node.client), restored.data_dir).code == 0
    restored.start().wait_ready().client.put(b"later", b"v")
    truth = truth_of(restored.client)
    restored.kill()
    assert Outcome(truth, restored.data_dir).code == 0
    zero_block(restored, 0.5)
    assert 0 < len(Outcome(truth, restored.data_dir).wrong) <= 2 * 8192 // 200


def test_other_copies_fill_the_gaps(make_cluster, tmp_path):
    place, snapshot = tmp_path / "backup", tmp_path / "snapshot"
    cluster = make_cluster(3, backup_to=place, **QUICK, **SHORT_LOG, **STEADY).start()
    writer = settle(cluster)
    first, second, _ = cluster.nodes
    raftkvctl([first], "snapshot", "save", snapshot)
    # The snapshot has keys that the members have forgotten by now. They must not come back.
    for number in range(0, KEYS, 25):
        first.client.delete(key_of(number))
    for number in range(250):
        first.client.put(b"later/%d" % number, writer.value())
    first.client.compact(first.status().header.revision, physical=True)
    truth = truth_of(first.client)
    cluster.wait_converged()
    wait_backed_up(cluster.leader())
    cluster.stop()
    zero_block(first, 0.1)
    zero_block(second, 0.2)
    assert Outcome(truth, first.data_dir).wrong and Outcome(truth, second.data_dir).wrong
    before = fingerprint(tmp_path), fingerprint(second.data_dir)
    for other in (second.data_dir, snapshot, place):
        outcome = Outcome(truth, first.data_dir, "--fill-from", other)
        assert outcome.code == 0, outcome.said
    assert (fingerprint(tmp_path), fingerprint(second.data_dir)) == before

    # The same flags give the same cluster id, and here even the same writes.
    kept = shutil.move(first.data_dir, tmp_path / "kept")
    for member in cluster.nodes[1:]:
        shutil.rmtree(member.data_dir)
    del cluster.extra_flags["backup-to"]
    cluster.leader_of_term.clear()
    settle(cluster.start())
    raftkvctl([first], "snapshot", "save", tmp_path / "foreign")
    assert "is running" in raftkv_dump("keys", kept, "--fill-from", first.data_dir, code=2)
    cluster.stop()
    for other in (second.data_dir, tmp_path / "foreign"):
        refusal = raftkv_dump("salvage", kept, "--fill-from", other, "--out", tmp_path / "out", code=2)
        assert "not of the same history" in refusal and not (tmp_path / "out").exists()


def test_holes_in_two_logs_fill_each_other(make_cluster):
    cluster = make_cluster(3, **NO_FLUSH, **STEADY).start()
    Writer(random.Random(2), 100, sizes=[300]).write(cluster.leader().client, 300)
    truth = truth_of(cluster.leader().client)
    cluster.wait_converged()
    cluster.kill()
    first, second, _ = cluster.nodes
    for member, offset in ((first, 20_000), (second, 60_000)):
        overwrite(max(member.db_dir.glob("*.log")), offset, bytes(4096))
        assert Outcome(truth, member.data_dir).losses("changes")
    assert Outcome(truth, first.data_dir, "--fill-from", second.data_dir).code == 0


@pytest.mark.insecure("needs a client without a login")
def test_authentication_stays_on_whatever_is_lost(make_cluster, tmp_path):
    cluster = make_cluster(1, bcrypt_cost=4, **SHORT_LOG).start()
    auth.secure(cluster)
    settle(cluster)
    cluster.stop()
    source = cluster.nodes[0].data_dir

    def start_salvaged(*flags):
        (new,) = make_cluster(1).nodes
        run_dump("salvage", source, "--out", new.data_dir, "--name", new.name, *flags,
                 "--initial-advertise-peer-urls", new.peer_url, codes=[1])
        return new.start().wait_ready().client

    with put_back(tables_of(source, "kv")[0]):
        zero_block(cluster.nodes[0], 0.1)
        client = start_salvaged()
    assert auth.outcome(client.get, b"a") == auth.NOBODY
    assert [auth.outcome(auth.log_in(client).get, key) for key in (b"a", key_of(0))] == [auth.OK, auth.DENIED]

    for table in tables_of(source, "kv"):
        table.write_bytes(table.read_bytes()[:table.stat().st_size // 2])
    client = start_salvaged()
    assert auth.outcome(client.get, key_of(0)) == auth.NOBODY
    assert auth.outcome(auth.token_of, client, "root", "") != auth.OK
    assert start_salvaged("--drop-auth").get(key_of(0))


def test_an_old_copy_vouches_neither_for_the_end_nor_for_open_access(make_cluster, tmp_path):
    (node,) = make_cluster(1, bcrypt_cost=4).start().nodes
    node.client.put(b"first", b"v")
    node.stop()
    older, snapshot = shutil.copytree(node.data_dir, tmp_path / "older"), tmp_path / "snapshot"
    root, _ = auth.enable(node.start(**NO_FLUSH).wait_ready().client)
    root.put(b"second", b"v")
    truth = truth_of(root)
    node.kill()
    bare = shutil.copytree(node.data_dir, tmp_path / "bare", ignore=shutil.ignore_patterns("*.log", "fence"))
    assert Outcome(truth, bare, "--fill-from", older).wrong == {b"second"}

    raftkvctl([node.start().wait_ready()], f"--user=root:{auth.ROOT_PASSWORD}", "snapshot", "save", snapshot)
    overwrite(snapshot, re.search(b"\x01h.\x01", snapshot.read_bytes(), re.DOTALL).end(), b"oops")
    assert [loss["authentication"] for loss in Outcome(truth, snapshot, "--fill-from", older).losses("users")] == ["on"]


def test_each_damaged_place_in_a_backup_file_costs_one_key(node, tmp_path):
    snapshot, hit = tmp_path / "snapshot", {key_of(number) for number in (5, 500, 2900)}
    raftkvctl([node], "snapshot", "save", snapshot)
    for key in hit:
        overwrite(snapshot, snapshot.read_bytes().index(key), b"j")
    outcome = Outcome(truth_of(node.client), snapshot)
    assert outcome.wrong == outcome.named == hit


@pytest.mark.parametrize("backup", sorted(releases.DATA_DIR.glob("*/backup.db")), ids=lambda path: path.parent.name)
def test_what_a_release_stored_loses_nothing(backup, tmp_path):
    golden.unpack_directory(backup.parent, tmp_path / "old")
    for source, out in ((tmp_path / "old", "first"), (tmp_path / "first", "again"), (backup, "from the file")):
        raftkv_dump("salvage", source, "--out", tmp_path / out)
        raftkv_dump("diff", "--newest", source, tmp_path / out)
