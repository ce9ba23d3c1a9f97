"""raftkv-dump tells what a crashed node holds, and reads and searches a continuous backup."""

import base64
import json
import shutil
import types

import pytest
from harness import auth
from harness.backups import QUICK, moment, use_bucket, wait_backed_up
from harness.cluster import Cluster
from harness.dump import fingerprint, raftkv_dump, run_dump
from harness.lease import Leases
from harness.s3_mock import S3Mock
from harness.tools import raftkvctl

pytestmark = pytest.mark.raftkv_only

LARGE = b"old" * 2000


def document(*args):
    return json.loads(raftkv_dump(*args, "-w", "json"))


def changes(*args, code=0):
    return [f"{each['change']} {base64.b64decode(each['key']).decode()}"
            for each in run_dump("changes", *args, codes=[code])[1] if each["type"] == "change"]


@pytest.mark.insecure("turns logins on by itself")
def test_a_crashed_node_shows_what_a_restart_serves(make_cluster):
    node = make_cluster(1).start().nodes[0]
    node.client.put(b"flushed", b"v")
    node.stop()
    node.start().wait_ready()
    for i in range(30):
        node.client.put(b"k%d" % i, b"v")
    raftkvctl([node], "put", "with-session", "v")
    Leases(node.client).grant(600)
    auth.add_users(node.client)
    node.kill()
    path, before = node.data_dir, fingerprint(node.data_dir)

    assert raftkv_dump("summary", path).startswith("a restart serves  32 keys and 1 leases at revision 33\n")
    summary = document("summary", path)
    assert (summary["live_keys"], summary["restart"]["live_keys"]) == (1, 32)
    assert "--scratch-dir" in document("summary", path, "--scratch-dir", path / "no/such")["restart"]["unknown"]
    assert [document("usage", path, *flag)["keys"] for flag in ([], ["--replay"])] == [1, 32]
    assert document("meta", path, "--replay")["applied"]["revision"] == 33
    for command in ("leases", "users", "sessions"):
        assert document(command, path, "--replay")[-1][command] > document(command, path)[-1][command]
    for command, *rest in (["summary"], ["members"], ["verify"], ["history", "k1"],
                           ["export", "--out", path.parent / "export"]):
        raftkv_dump(command, path, *rest, "--replay")
    assert len(changes(path)) == 32
    assert "is none" in raftkv_dump("usage", path, "--backup-at", 2, code=2)
    assert fingerprint(path) == before
    assert len(node.cluster.contents(node.start().wait_ready())) == 32


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    """A backup with several full copies, whose cluster has compacted all history."""
    place = tmp_path_factory.mktemp("backup")
    with Cluster(1, backup_to=place, **QUICK) as cluster:
        node = cluster.start().nodes[0]
        wait_backed_up(node)
        node.client.put(b"a/1", LARGE)
        node.client.put(b"b/1", b"other")
        then = moment()
        node.client.put(b"a/1", b"new")
        node.client.compact(node.client.delete(b"a/", b"c").header.revision)
        wait_backed_up(node)
        files = sorted(place.glob("*/changes/*"))
        raftkvctl([node], "backup", "now")
        node.client.compact(node.client.put(b"c", b"last").header.revision)
        wait_backed_up(node)
    return types.SimpleNamespace(place=place, then=then, early_files=[file.relative_to(place) for file in files])


def test_a_continuous_backup_opens_at_any_moment(backup):
    before = fingerprint(backup.place)
    summary = document("summary", backup.place)
    assert (summary["source"]["kind"], summary["live_keys"]) == ("continuous backup", 1)
    for flags in (["--at", backup.then], ["--revision", 3], ["--backup-at", backup.then]):
        assert document("keys", backup.place, *flags)[-1]["keys"] == 2
    assert document("history", backup.place, "a/1", "--to", "revision:4")[-1]["versions"] == 2
    assert "does not hold" in raftkv_dump("usage", backup.place, "--backup-at", 99, code=2)
    assert "raftkvctl backup verify" in raftkv_dump("verify", backup.place, code=2)
    assert fingerprint(backup.place) == before


def test_compacted_changes_are_found(backup):
    every = ["created a/1", "created b/1", "changed a/1", "deleted a/1", "deleted b/1", "created c"]
    for flags, wanted in (
            ([], every), (["--since", backup.then], every[2:]), (["--until", backup.then], every[:2]),
            (["--since", 3, "--until", 4], every[1:3]), (["--since", 6], every[5:]), (["--limit", 4], every[:4]),
            (["--deleted-only"], every[3:5]), (["--grep", "old"], ["created a/1", "changed a/1"]),
            (["--prefix", "b", "--pattern", "*"], ["created b/1", "deleted b/1", "created c"])):
        assert changes(backup.place, *flags) == wanted, flags
    assert raftkv_dump("changes", backup.place, "--since", backup.then).endswith("in revisions 4 to 6\n")
    records = document("changes", backup.place, "--prefix", "a/", "--values")[:-1]
    assert [base64.b64decode(each["value"]) for each in records] == [LARGE, b"new", b"new"]


def test_a_search_reports_damage_and_goes_on_behind_it(backup, tmp_path):
    place = shutil.copytree(backup.place, tmp_path / "damaged")
    for file in backup.early_files:
        (place / file).write_bytes(b"damaged")
    assert changes(place, code=1) == ["created c"]


def test_an_encrypted_backup_in_a_bucket(make_cluster, tmp_path):
    key = tmp_path / "key"
    key.write_text("5a1b" * 16)
    with S3Mock() as store:
        cluster = make_cluster(1, backup_key_file=key, **QUICK)
        place = use_bucket(cluster, store)
        cluster.start().leader().client.put(b"k", b"v")
        wait_backed_up(cluster.leader())
        assert changes(place, *store.flags, "--key-file", key) == ["created k"]
        assert document("usage", place, *store.flags, "--key-file", key)["keys"] == 1
        for command in ("changes", "keys"):
            assert "key-file" in raftkv_dump(command, place, *store.flags, code=2)
