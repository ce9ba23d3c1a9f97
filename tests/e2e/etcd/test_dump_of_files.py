"""raftkv-dump on backups and on etcd's files."""

import base64
import json
import xml.etree.ElementTree as ElementTree

import pytest
from harness.auth import Auth, log_in
from harness.dump import dumped, fingerprint, raftkv_dump, rows, run_dump
from harness.etcd_files import SAMPLES, sample_rows, unpack_sample
from harness.tools import raftkvctl, restore

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("has the same settings as an etcd")]

SNAPSHOT = SAMPLES / "etcd-3.6.snapshot"


def without_leases(sample):
    return [row[:5] for row in sample_rows(sample)]


def test_every_view_of_the_state_reads_a_snapshot(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    (summary,) = dumped("summary", SNAPSHOT)["summary"]
    assert (summary["source"]["kind"], summary["applied"]["revision"]) == ("etcd snapshot", 50)
    assert rows(dumped("keys", SNAPSHOT)) == without_leases("etcd-3.6.keys.json")
    assert "21" in raftkv_dump("history", SNAPSHOT, "/app/k20")
    assert '"/leased"' in raftkv_dump("leases", SNAPSHOT, "--keys")
    users = raftkv_dump("users", SNAPSHOT)
    assert "app" in users and "$2a$" not in users
    assert "whole: no problems" in raftkv_dump("verify", SNAPSHOT)
    assert "no snapshot" in raftkv_dump("keys", __file__, code=2)
    assert "\nrevision " in raftkv_dump("summary", SNAPSHOT)
    assert "are read by summary" in raftkv_dump("log", SNAPSHOT, code=2)
    assert not list(tmp_path.iterdir())
    raftkv_dump("export", SNAPSHOT, "--to", "revision:35", "--format", "etcdctl", "--out", tmp_path / "out")
    assert json.loads((tmp_path / "out").read_text())["kvs"] == json.loads(
        (SAMPLES / "etcd-3.6.keys-at-35.json").read_text())["kvs"]
    (tmp_path / "cut").write_bytes(SNAPSHOT.read_bytes()[:50000])
    assert "cut off" in str(run_dump("verify", tmp_path / "cut", codes=[1])[1])


def test_etcds_directory_is_read_with_its_log(make_cluster):
    (node,) = make_cluster(1).nodes
    unpack_sample("crashed", node)
    before = fingerprint(node.data_dir)
    assert rows(dumped("keys", node.data_dir)) == without_leases("etcd-3.6.crashed.keys.json")
    assert dumped("summary", node.data_dir / "member")["summary"][0]["source"]["replayed_entries"] > 0
    assert fingerprint(node.data_dir) == before


def test_any_two_are_compared(make_cluster, tmp_path):
    (node,) = make_cluster(1).nodes
    restore(node, SNAPSHOT, "--no-bump-revision")
    assert "they agree" in raftkv_dump("diff", SNAPSHOT, node.data_dir)
    root = log_in(node.start().wait_ready().client, "root", "root-secret")
    Auth(root).UserChangePassword(name="app", password="another")
    raftkvctl([node], "--user", "root:root-secret", "snapshot", "save", tmp_path / "backup")
    assert 'user \\"app\\" is not the same' in json.dumps(run_dump("diff", SNAPSHOT, tmp_path / "backup", codes=[1]))
    assert "/leased" in raftkv_dump("keys", tmp_path / "backup")
    # The two samples have different random values there.
    assert run_dump("diff", SAMPLES / "etcd-3.5.snapshot", SNAPSHOT, codes=[1])[1][-1]["first_key"] == (
        base64.b64encode(b"/big").decode())


def test_usage_names_the_largest_and_the_most_written(make_cluster, tmp_path):
    (node,) = make_cluster(1).start().nodes
    for i in range(100):
        node.client.put(b"/pods/ns%02d/p" % i, bytes(1000 + i))
        node.client.put("/leases/<ü>".encode(), b"x")
    node.client.delete(b"/pods/ns00/p")
    node.stop()
    (usage,) = dumped("usage", node.data_dir, "--top", "2", "--picture", tmp_path / "usage.svg")["usage"]
    pods, leases = usage["parts"]
    assert (pods["prefix_text"], pods["keys"], pods["writes"]) == ("/pods/", 99, 101)
    assert (pods["live_bytes"], pods["history_bytes"]) == (sum(1012 + i for i in range(1, 100)), 1012 + 12)
    assert [part["prefix_text"] for part in pods["parts"]] == ["/pods/ns99/", "/pods/ns98/", "/pods/ns00/"]
    assert (leases["keys"], leases["writes"]) == (1, 100)
    assert "/leases/<ü>" in raftkv_dump("usage", node.data_dir)
    assert "<ü>" in list(ElementTree.parse(tmp_path / "usage.svg").getroot().itertext())
