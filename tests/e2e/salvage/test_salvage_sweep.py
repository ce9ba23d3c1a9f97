"""Damages each kind of file in many ways. Every key must be right or reported, and few may be lost.

RAFTKV_SEED repeats a run's writes and choices; when a node flushes may differ. RAFTKV_ROUNDS makes it longer.
RAFTKV_WRITER is a raftkvd of another build, which then writes the files.
"""

import os
import random

import pytest
from harness.cluster import STEADY
from harness.etcd_files import ETCD_PROGRAM, etcdctl, restore_with_etcdctl
from harness.tools import raftkvctl, restore
from wrecks import (DAMAGES, NO_FLUSH, SHORT_LOG, VALUE_BYTES_MIN, Outcome, Writer, damaged, tables_of, truth_of,
                    wait_for_cut)

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(600)]

SEED = int(os.environ.get("RAFTKV_SEED", 1))
ROUNDS = int(os.environ.get("RAFTKV_ROUNDS", 1))
KEYS = 2000
# Damage costs the whole of the blocks, or the records, in which it begins and ends.
UNIT_BYTES = {"kv": 8192, "raft_log": 16384, "WAL": 2500, "blob": 2500, "snapshot": 2500}


def new_node(make_cluster):
    (node,) = make_cluster(1, **NO_FLUSH).nodes
    node.binary = os.environ.get("RAFTKV_WRITER")
    return node


def make_new(make_cluster, writer, _):
    node = new_node(make_cluster).start().wait_ready()
    writer.fill(node.client)
    return node


def make_aged(make_cluster, writer, _):
    """It has compacted history, tables in several levels, and a log that was cut."""
    node = new_node(make_cluster).start(**SHORT_LOG).wait_ready()
    writer.fill(node.client)
    for merges in (True, False):
        writer.write(node.client, 250)
        node.client.compact(node.status().header.revision - 60, physical=True)
        if merges:
            raftkvctl([node], "defrag", "--command-timeout=60s")
    writer.write(node.client, 120)
    wait_for_cut(node)
    node.kill()
    writer.write(node.start().wait_ready().client, 100)
    node.kill()  # the next start puts these entries into a table
    return node.start().wait_ready()


def make_restored(make_cluster, writer, snapshot):
    source = make_new(make_cluster, writer, snapshot)
    writer.write(source.client, 200)
    raftkvctl([source], "snapshot", "save", snapshot)
    source.kill()
    node = new_node(make_cluster)
    restore(node, snapshot)
    return node.start().wait_ready()


def weights(paths):
    """Favours the files that hold more, without leaving out the small ones."""
    return [len(path.read_bytes().rstrip(b"\0")) ** 0.5 + 1 for path in paths]


def sweep(truth, source, files, rng, damages=DAMAGES):
    """`files` has the paths of each kind. Damage to a kind that holds no keys must lose none."""
    assert Outcome(truth, source).code == 0
    for kind, paths in files.items():
        count = ROUNDS * (5 if kind in UNIT_BYTES else 1) if paths else 0
        for how in rng.sample(damages * ROUNDS, count):
            with damaged(rng.choices(paths, weights(paths))[0], how, rng) as (size, where):
                outcome = Outcome(truth, source, why=f"RAFTKV_SEED={SEED}: {kind}: {where}")
            print(kind, where, len(outcome.wrong), len(outcome.named), sorted({p["loss"] for p in outcome.problems}))
            explained = (size + 2 * UNIT_BYTES[kind]) // VALUE_BYTES_MIN if kind in UNIT_BYTES else 0
            assert len(outcome.wrong) <= explained, outcome.said
            assert len(outcome.keys_with("value")) <= explained, outcome.said


@pytest.mark.parametrize("make", [make_new, make_aged, make_restored], ids=["new", "aged", "restored"])
def test_a_node(make, make_cluster, tmp_path):
    rng = random.Random(SEED)
    writer = Writer(rng, KEYS)
    node = make(make_cluster, writer, tmp_path / "snapshot")
    writer.write(node.client, 150)
    truth = truth_of(node.client)
    node.kill()
    files = {family: tables_of(node.data_dir, family) for family in ("kv", "raft_log", "raft_meta")}
    for kind, pattern in {"WAL": "db/*.log", "blob": "db/*.blob", "MANIFEST": "db/MANIFEST-*", "fence": "fence",
                          "CURRENT": "db/CURRENT", "settings": "db/[IO]*"}.items():
        files[kind] = sorted(node.data_dir.glob(pattern))
    assert make is not make_aged or all(files.values()), files
    sweep(truth, node.data_dir, files, rng)


def test_a_backup_file(make_cluster, tmp_path):
    rng, snapshot = random.Random(SEED), tmp_path / "snapshot"
    writer = Writer(rng, KEYS, sizes=(VALUE_BYTES_MIN, 100, 2500))
    node = make_new(make_cluster, writer, snapshot)
    writer.write(node.client, 150)
    raftkvctl([node], "snapshot", "save", snapshot)
    assert snapshot.read_bytes().startswith(b"RAFTKVSN")
    sweep(truth_of(node.client), snapshot, {"snapshot": [snapshot]}, rng, DAMAGES[:-1])


@pytest.mark.insecure("has the same settings as an etcd")
def test_etcd(make_cluster, tmp_path):
    """It is restored, so that its log does not have all keys."""
    rng = random.Random(SEED)
    writer = Writer(rng, KEYS)
    (source,), (node,) = (make_cluster(1, etcd=ETCD_PROGRAM).nodes for _ in range(2))
    writer.fill(source.start().wait_ready().client)
    etcdctl("snapshot", "save", tmp_path / "snapshot", "--command-timeout=60s", node=source)
    source.kill()
    restore_with_etcdctl(node, tmp_path / "snapshot")
    writer.write(node.start(backend_batch_interval="1h").wait_ready().client, 300)
    node.client.compact(node.status().header.revision - 200, physical=True)
    writer.write(node.client, 150)
    truth = truth_of(node.client)
    node.kill()
    sweep(truth, node.data_dir, {"WAL": sorted(node.data_dir.glob("member/wal/*.wal"))}, rng,
          ("bit", "sector", "page", "noise", "start", "removed"))
    # Its values have no checksums, so only zeros can be noticed in them.
    sweep(truth, node.data_dir, {"kv": [node.data_dir / "member/snap/db"]}, rng,
          ("sector", "sector", "page", "page", "start", "end", "cut", "removed"))


def test_two_members(make_cluster):
    """They have stopped, flushed and compacted at different points. Either's damage alone must cost nothing."""
    rng = random.Random(SEED)
    writer = Writer(rng, KEYS)
    cluster = make_cluster(3, **SHORT_LOG, **STEADY)
    for number, node in enumerate(cluster.nodes):
        node.own_flags["replay-entries-max"] = 100 + 70 * number
    leader = cluster.start().leader()
    behind, level = cluster.others(leader)
    writer.fill(leader.client)
    for stops in (False, True, False):
        writer.write(leader.client, 150)
        leader.client.compact(leader.status().header.revision - 60, physical=True)
        if stops:
            behind.kill()
    truth = truth_of(leader.client)
    cluster.wait_converged()
    cluster.kill()

    def damage(node):
        paths = sorted(path for path in node.db_dir.iterdir() if path.suffix in (".sst", ".blob", ".log"))
        return damaged(rng.choices(paths, weights(paths))[0], rng.choice(DAMAGES), rng)

    for _ in range(3 * ROUNDS):
        with damage(leader) as (_, where):
            why = f"RAFTKV_SEED={SEED}: {where}"
            outcome = Outcome(truth, leader.data_dir, "--fill-from", level.data_dir, why=why)
            assert outcome.code == 0, outcome.said
            other = rng.choice([behind, level])
            with damage(other) as (_, there):
                outcome = Outcome(truth, leader.data_dir, "--fill-from", other.data_dir, why=f"{why}; {other}: {there}")
            print(where, other is level, there, len(outcome.wrong), sorted({p["loss"] for p in outcome.problems}))
