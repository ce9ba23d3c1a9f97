"""Clusters with the same flags, restored clusters and copied directories, all with one place for their backups."""

import json
import shutil
import subprocess
import time

import pytest
from backup.backup_files import replace_marks_by_latest
from harness.backups import QUICK, moment, restored, series_in, values, verified, wait_backed_up
from harness.cluster import BIN_DIR
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until
from harness.waiting import OLD_DATA, begin_empty, recover, wait_withholds

SHORT = {"backup_full_every": "200ms", "backup_retention": "1s"}
OLD_TOKEN = ("--initial-cluster-token", "e2e")


def dump(*args, code=0):
    done = subprocess.run([BIN_DIR / "raftkv-dump", *args], capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + (done.stderr if code else "")


def history_of(path):
    return json.loads(dump("summary", path, "-o", "json"))["history"]


def backup_trouble(node):
    findings = json.loads(run_raftkvctl([node], "doctor", "-w", "json").stdout)
    return [each for each in findings if each["check"] == "backup" and "also holds" in each["fact"]]


def refusal(place, *flags):
    return raftkvctl([], "backup", "restore", place, "--out", place.parent / "unused", *flags, code=2)


def put_backed_up(node, value):
    wait_backed_up(node)
    revision = node.client.put(b"k", value).header.revision
    wait_backed_up(node)
    return revision


def spoil(node):
    node.client.compact(node.client.put(b"k", b"spoilt").header.revision)
    wait_backed_up(node)


def outlive_retention(node, place, old_series):
    """Returns once the node has twice deleted a copy of its own, so that it has also considered the other series."""
    wait_backed_up(node)
    for _ in range(2):
        copy = min(path for path in place.glob("*/full/*.snap") if old_series not in str(path))
        wait_until(lambda: node.client.put(b"tick", b"") and not copy.exists(), "a copy expires", 30, poll_s=0.1)


def test_twins_each_use_their_own_backup(make_cluster, tmp_path):
    place = tmp_path / "backup"
    first = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
    revision = put_backed_up(first, b"production")
    before_second = moment()
    second = begin_empty(make_cluster(1, backup_to=place, **QUICK).nodes[0])
    assert put_backed_up(second, b"staging") == revision
    assert first.status().header.cluster_id == second.status().header.cluster_id
    raftkvctl([second], "snapshot", "save", tmp_path / "second.snap")
    then = moment()
    for node, value in ((first, b"production"), (second, b"staging")):
        for target in (["--at", then], ["--rev", revision, "--backup", place]):
            spoil(node)
            raftkvctl([node], "undo", "k", *target, "--yes")
            assert node.client.get(b"k") == value
        [own] = verified(place, node)
        assert own["peer_urls"] == [node.peer_url] and "equal those" in own["checks"][-1]
        choice = own["history"]["id"]
        assert f"--history {choice}" in refusal(place) and node.peer_url in refusal(place, "--to", then)
        assert restored(place, "--history", choice[:8].upper(), "--to", then) == {b"k": value}
    assert "fits none" in refusal(place, "--history", "x")
    assert [each["level"] for each in backup_trouble(second)] == ["warning"]
    raftkvctl([second], "undo", "k", "--at", before_second, "--backup", place, "--yes", code=1)
    raftkvctl([first], "undo", "k", "--at", then, "--history", choice, "--yes")
    assert first.client.get(b"k") == b"staging"

    first.stop()
    second.stop()
    assert "different histories" in dump("diff", first.data_dir, second.data_dir, code=1)
    assert choice in dump("meta", second.data_dir)
    assert "another history" in dump("replay", first.data_dir, "--from-snapshot", tmp_path / "second.snap",
                                     "--to", "last", "--out", tmp_path / "mixed", code=2)


@pytest.mark.parametrize("accident", ["empty volume", "empty volume and an older version's backup"])
def test_the_real_backup_outlives_a_node_that_lacks_its_data(make_cluster, tmp_path, accident):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
    put_backed_up(node, b"real")
    node.stop()
    [real] = series_in(place)
    shutil.rmtree(node.data_dir)
    if "older version" in accident:
        replace_marks_by_latest(place / real["name"])
    outlive_retention(begin_empty(node, **SHORT), place, real["name"])

    choice = f"--history {real['history']['id']}" if accident == "empty volume" else f"--series {real['name']}"
    [finding] = backup_trouble(node)
    assert finding["level"] == "problem" and choice in finding["advice"] and choice in refusal(place)
    assert node.metric("raftkv_backup_foreign_series") == 1
    assert restored(place, *choice.split()) == {b"k": b"real"}
    if accident == "empty volume":
        (place / real["name"]).rename(tmp_path / "kept")
        wait_until(lambda: node.metric("raftkv_backup_foreign_series") == 0, "the finding goes", 30, poll_s=0.2)


def test_the_real_backup_outlives_an_old_copy_of_its_node(make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
    put_backed_up(node, b"old")
    node.stop()
    shutil.copytree(node.data_dir, tmp_path / "copy")
    put_backed_up(node.start().wait_ready(), b"real")
    node.stop()
    files = set(place.glob("*/*/*"))
    wait_withholds(node.start(data_dir=tmp_path / "copy", **SHORT), OLD_DATA)
    time.sleep(3)  # three times the retention
    assert set(place.glob("*/*/*")) == files and node.metric("raftkv_rollback_detected") == 1
    assert restored(place) == {b"k": b"real"}


def test_a_line_of_restores_and_recoveries_needs_no_choice_unless_a_parent_goes_on(make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
    revision = put_backed_up(node, b"parent")
    then = moment()
    node.stop()
    shutil.move(node.data_dir, tmp_path / "parent")
    raftkvctl([], "backup", "restore", place, "--name", node.name, "--data-dir", node.data_dir,
              "--initial-advertise-peer-urls", node.peer_url, *OLD_TOKEN)
    last = put_backed_up(node.start().wait_ready(), b"child")
    wait_until(lambda: series_in(place)[-1]["history"]["id"], "the restored history has an id", poll_s=0.1)
    node.stop()
    raftkvctl([], "recover", node.data_dir)
    put_backed_up(node.start().wait_ready(), b"grandchild")
    assert [each["history"]["origin"] for each in verified(place, node)][1:] == ["restored", "recovered"]
    assert not backup_trouble(node)
    assert restored(place) == {b"k": b"grandchild"} and restored(place, "--to", last) == {b"k": b"child"}
    for target in (["--at", then], ["--rev", revision]):
        spoil(node)
        raftkvctl([node], "undo", "k", *target, "--yes")
        assert node.client.get(b"k") == b"parent"

    put_backed_up(node, b"grandchild")
    node.stop()
    shutil.move(node.data_dir, tmp_path / "grandchild")
    shutil.move(tmp_path / "parent", node.data_dir)
    wait_withholds(node.start(), OLD_DATA)
    assert restored(place) == {b"k": b"grandchild"}
    recover(node, "--choose", "keep-old")
    late = put_backed_up(node, b"parent went on")
    assert restored(place) == {b"k": b"parent went on"}
    assert restored(place, "--history", history_of(tmp_path / "grandchild")["id"]) == {b"k": b"grandchild"}
    node.stop()
    wait_withholds(node.start(data_dir=tmp_path / "grandchild"), OLD_DATA)
    recover(node, "--choose", "keep-old")
    assert "--history" in raftkvctl([node], "undo", "k", "--rev", late, "--yes", code=1)


def test_members_restored_in_different_ways_with_the_old_token_form_one_new_history(make_cluster, tmp_path):
    place = tmp_path / "backup"
    cluster = make_cluster(3, backup_to=place, **QUICK).start()
    leader = cluster.leader()
    revision = put_backed_up(leader, b"v")
    for kind in ("raftkv", "etcd"):
        raftkvctl([leader], "snapshot", "save", tmp_path / kind, "--format", kind)
    for node in cluster.nodes:
        node.stop()
        shutil.move(node.data_dir, tmp_path / node.name)
    old = tmp_path / leader.name
    parent = history_of(old)["id"]
    assert parent and history_of(tmp_path / "etcd")["id"] == parent

    initial = ",".join(f"{node.name}={node.peer_url}" for node in cluster.nodes)
    sources = (("snapshot", tmp_path / "raftkv"), ("snapshot", tmp_path / "etcd"), ("backup", place))
    for node, (command, source) in zip(cluster.nodes, sources):
        flags = ["--name", node.name, "--initial-cluster", initial, "--initial-advertise-peer-urls", node.peer_url,
                 *OLD_TOKEN]
        raftkvctl([], command, "restore", source, "--data-dir", node.data_dir, *flags)
    dump("replay", old, "--to", "last", "--out", tmp_path / "replayed", *flags)
    dump("salvage", old, "--out", tmp_path / "salvaged", *flags)
    for path in (tmp_path / "replayed", tmp_path / "salvaged", *(node.data_dir for node in cluster.nodes)):
        history = history_of(path)
        [branch] = history["ancestors"]
        assert (history["id"], branch["id"], branch["revision"]) == (None, parent, revision)
    cluster.start()
    assert [values(node) for node in cluster.nodes] == [{b"k": b"v"}] * 3
    wait_until(lambda: series_in(place)[-1]["history"]["id"] not in (None, parent), "it has its own id", poll_s=0.1)
