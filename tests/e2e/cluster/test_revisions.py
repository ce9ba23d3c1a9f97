"""Revisions never go back for a client: not after a restore, a replay, a salvage or an import."""

import pytest
from harness.client import error_of
from harness.dump import raftkv_dump
from harness.tools import raftkvctl, restore
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = pytest.mark.raftkv_only


@pytest.fixture
def source(make_cluster, tmp_path):
    """A stopped node with a few keys, whose backup is tmp_path/backup."""
    (node,) = make_cluster(1).start().nodes
    for i in range(20):
        node.client.put(b"k%d" % (i % 2), b"v")
    raftkvctl([node], "snapshot", "save", tmp_path / "backup")
    node.stop()
    return node


def restored(make_cluster, backup, *flags, size=1):
    cluster = make_cluster(size)
    for node in cluster.nodes:
        restore(node, backup, *flags)
    return cluster


def identity_of(node):
    return [f"--{flag}={node.flags()[flag]}"
            for flag in ("name", "initial-cluster-token", "initial-advertise-peer-urls")]


def write_some(node):
    """Returns the last revision that a client has seen."""
    return [node.client.put(b"k0", b"%d" % i).header.revision for i in range(20)][-1]


def assert_goes_on_above(node, seen):
    assert seen < node.client.range(b"k0", serializable=True).header.revision < 2**53
    with WatchStream(node.client) as stream:
        stream.create(b"k0", start_revision=seen + 1)
        assert stream.next().compact_revision > seen + 1


def test_each_restore_goes_on_above_all_before_it(source, make_cluster, tmp_path):
    seen = 0
    # The second backup is of the first restored cluster.
    for backup in ("backup", "backup", "second", "second", "backup"):
        (node,) = make_cluster(1, initial_cluster_token=f"from-{backup}").nodes
        raftkvctl([], "snapshot", "restore", tmp_path / backup, "--data-dir", node.data_dir, *identity_of(node))
        node.start().wait_ready()
        assert_goes_on_above(node, seen)
        if seen == 0:
            raftkvctl([node], "snapshot", "save", tmp_path / "second")
        seen = write_some(node)
        node.cluster.close()


@pytest.mark.parametrize("command", [("replay", "--to", "last"), ("salvage",)], ids=lambda command: command[0])
def test_a_second_rebuild_goes_on_above_the_first(command, source, make_cluster):
    seen = 0
    for _ in range(2):
        (node,) = make_cluster(1, initial_cluster_token="new").nodes
        raftkv_dump(*command, source.data_dir, "--out", node.data_dir, *identity_of(node))
        assert_goes_on_above(node.start().wait_ready(), seen)
        seen = write_some(node)


def test_members_raise_the_revision_together_and_once(source, make_cluster, tmp_path):
    seen = write_some(restored(make_cluster, tmp_path / "backup").start().nodes[0])
    cluster = restored(make_cluster, tmp_path / "backup", size=3)
    first, second, late = cluster.nodes
    # Alone it can't raise the revision, and so serves nothing.
    first.start()
    wait_until(lambda: first.http_get("/livez")[0] == 200, "it runs")
    error_of(first.client.range, b"k0", serializable=True, timeout_s=0.5)
    second.start().wait_ready()
    assert_goes_on_above(first, seen)
    last = write_some(first)
    late.start().wait_ready()
    cluster.assert_same_contents()
    cluster.kill()
    cluster.start()
    assert [node.client.range(b"k0", revision=last - 19).header.revision for node in cluster.nodes] == [last] * 3


def test_a_member_that_was_restored_from_another_backup_ends_and_says_so(source, make_cluster, tmp_path):
    source.start().wait_ready().client.put(b"k0", b"later")
    raftkvctl([source], "snapshot", "save", tmp_path / "later")
    cluster = make_cluster(3)
    odd, *others = cluster.nodes
    for node in cluster.nodes:
        restore(node, tmp_path / ("backup" if node is odd else "later"))
    for node in others:
        node.start()
    cluster.wait_ready()
    assert odd.start().process.wait(20) != 0
    odd.wait_for_log("from the same backup")
    assert others[0].client.get(b"k0") == b"later"


def test_an_explicit_bump_is_exact(source, make_cluster, tmp_path):
    (node,) = restored(make_cluster, tmp_path / "backup", "--bump-revision", 5000).start().nodes
    assert node.client.range(b"k0").header.revision == 21 + 5000


def test_an_import_raises_an_empty_cluster_and_spares_one_in_use(source, make_cluster, tmp_path):
    raftkv_dump("export", source.data_dir, "--out", tmp_path / "export")
    empty, in_use = (make_cluster(1).start().nodes[0] for _ in range(2))
    raftkv_dump("import", tmp_path / "export", "--endpoints", empty.address)
    assert_goes_on_above(empty, 21)
    in_use.client.put(b"own", b"v")
    assert "restart those" in raftkv_dump("import", tmp_path / "export", "--endpoints", in_use.address)
    assert in_use.client.get(b"own", revision=2) == b"v"


def test_the_dump_tool_reads_a_log_with_a_raise(source, make_cluster, tmp_path):
    raftkv_dump("export", source.data_dir, "--out", tmp_path / "export")
    (node,) = make_cluster(1).start().nodes
    node.client.put(b"gone", b"v")
    node.client.delete(b"gone")
    raftkv_dump("import", tmp_path / "export", "--endpoints", node.address)
    last = write_some(node)
    node.stop()
    raftkv_dump("verify", "--deep", node.data_dir)
    assert "raise to revision" in raftkv_dump("log", node.data_dir)
    raftkv_dump("export", node.data_dir, "--to", f"revision:{last - 1}", "--out", tmp_path / "earlier")
    assert '"key":"k0","value":"18"' in (tmp_path / "earlier").read_text()
    assert "raises the revision" in raftkv_dump("export", node.data_dir, "--to", "revision:1000", "--out",
                                                tmp_path / "skipped", code=2)
