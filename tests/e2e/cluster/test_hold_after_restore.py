"""Whichever way a cluster gets its data back, --hold-upgrades keeps the feature level that it had."""

import pytest
from harness import releases
from harness.dump import raftkv_dump
from harness.etcd_files import SAMPLES, restore_with_etcdctl
from harness.tools import raftkvctl, restore, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("starts from a release's recorded backup")]

HELD_LEVEL = 11
LEVEL = 12  # kFeatureLevel in src/store/records/command.h
ETCD_SNAPSHOT = SAMPLES / "etcd-3.6.snapshot"


def start_at(node, level):
    node.start().wait_ready()
    wait_until(lambda: all(member.name for member in node.client.members().members), "it has published its level")
    wait_until(lambda: (node.metric("raftkv_feature_level"), node.metric("raftkv_upgrade_held"))
               == (level, level < LEVEL), f"it has level {level}")
    return node


def new_node(make_cluster):
    return make_cluster(1, hold_upgrades="true").nodes[0]


def identity_of(node):
    node.own_flags["initial-cluster-token"] = "again"
    return [f"--{flag}={node.flags()[flag]}"
            for flag in ("name", "initial-cluster-token", "initial-advertise-peer-urls")]


def by_etcds_format(source, node, file):
    raftkvctl([source], "snapshot", "save", file, "--format=etcd")
    raftkvctl([], "snapshot", "restore", file, "--data-dir", node.data_dir, *identity_of(node))


def by_etcds_tool(source, node, file):
    raftkvctl([source], "snapshot", "save", file, "--format=etcd")
    restore_with_etcdctl(node, file)


def by_salvage(source, node, _):
    source.kill()
    raftkv_dump("salvage", source.data_dir, "--out", node.data_dir, *identity_of(node))


def by_salvaged_snapshot(source, node, file):
    source.kill()
    raftkv_dump("salvage", source.data_dir, "--out-snapshot", file)
    raftkvctl([], "snapshot", "restore", file, "--data-dir", node.data_dir, *identity_of(node))


def by_replay(source, node, _):
    source.kill()
    raftkv_dump("replay", source.data_dir, "--to", "last", "--out", node.data_dir, *identity_of(node))


@pytest.mark.parametrize("way", [by_etcds_format, by_etcds_tool, by_salvage, by_salvaged_snapshot, by_replay])
def test_a_hold_lasts(make_cluster, tmp_path, way):
    source, node = new_node(make_cluster), new_node(make_cluster)
    restore(source, releases.DATA_DIR / releases.LAST / "backup.db", "--drop-auth")
    start_at(source, HELD_LEVEL).client.put(b"k", b"v")
    way(source, node, tmp_path / "snapshot")
    assert start_at(node, HELD_LEVEL).client.get(b"k") == b"v"


@pytest.mark.parametrize("way", [by_etcds_format, by_salvage, by_replay])
def test_a_level_that_was_reached_is_not_lowered(make_cluster, tmp_path, way):
    source, node = new_node(make_cluster), new_node(make_cluster)
    start_at(source, LEVEL).client.put(b"k", b"v")
    way(source, node, tmp_path / "snapshot")
    start_at(node, LEVEL)


def test_a_snapshot_of_etcd_is_held_until_that_is_finalized_and_only_with_the_flag(make_cluster):
    held, (free,) = new_node(make_cluster), make_cluster(1).nodes
    for node in (held, free):
        restore(node, ETCD_SNAPSHOT, "--drop-auth")
    start_at(free, LEVEL)
    start_at(held, HELD_LEVEL)
    wait_until(lambda: run_raftkvctl([held], "upgrade", "finalize").returncode == 0, "it is finalized", 30)
    assert held.metric("raftkv_feature_level") == LEVEL
