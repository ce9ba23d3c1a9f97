"""Snapshots go from etcd to raftkv and back, and real etcd judges them."""

import gzip
import json
import os
import random
import subprocess
import time

import pytest
from harness.auth import (BAD_TOKEN, DENIED, NOBODY, OK, ROOT_PASSWORD, Auth, enable, log_in, log_in_root, outcome)
from harness.dump import run_dump
from harness.etcd_files import (ETCD_PROGRAM, SAMPLES, History, answers, assert_answers, etcdctl, restore_with_etcdctl,
                                rows_of, sample_rows, stop_etcd, use_raftkv)
from harness.lease import Leases
from harness.messages import messages_of
from harness.tools import raftkvctl, restore

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120),
              pytest.mark.insecure("has the same settings as an etcd")]

SAMPLE = SAMPLES / "etcd-3.6.snapshot"
FIRST_SEED = int(os.environ.get("RAFTKV_SEED", "1"))


def status_of(path):
    return json.loads(raftkvctl([], "snapshot", "status", path, "-w", "json"))


@pytest.mark.parametrize("version", ["3.5", "3.6"])
@pytest.mark.journey
def test_a_snapshot_of_a_newer_etcd_is_restored_whole(make_cluster, version):
    path = SAMPLES / f"etcd-{version}.snapshot"
    keys = sample_rows(f"etcd-{version}.keys.json")
    status = status_of(path)
    assert (status["revision"], status["totalKey"]) == (50, len(keys))
    assert status["hash"] == json.loads(etcdctl("snapshot", "status", path, "-w", "json"))["hash"]
    cluster = make_cluster(3)
    for node in cluster.nodes:
        restore(node, path, "--no-bump-revision", "--skip-hash-check", "--wal-dir", "unused")
    first, second, _ = cluster.start().nodes
    assert outcome(rows_of, first.client) == NOBODY
    # A token of one member is good at all.
    root = second.client.with_metadata(*log_in(first.client, "root", "root-secret").metadata)
    assert rows_of(root) == keys
    assert rows_of(root, 35) == sample_rows(f"etcd-{version}.keys-at-35.json")
    assert "compacted" in outcome(rows_of, root, 29)
    app = log_in(first.client, "app", "app-secret")
    assert app.put(b"/app/new", b"v").header.revision == 51
    assert outcome(app.get, b"/leased") == DENIED
    Leases(root).revoke(root.range(b"/leased").kvs[0].lease)
    assert root.get(b"/leased") is None


def test_no_restore_of_an_etcd_snapshot_gives_out_a_revision_again(make_cluster):
    seen = status_of(SAMPLE)["revision"] + 1_000_000  # etcd went on after the snapshot
    for size in (1, 3):
        cluster = make_cluster(size)
        for node in cluster.nodes:
            restore(node, SAMPLE)
        root = log_in(cluster.start().nodes[0].client, "root", "root-secret")
        assert rows_of(root) == sample_rows("etcd-3.6.keys.json")
        assert "compacted" in outcome(rows_of, root, 50)
        revision = root.put(b"k", b"v").header.revision
        assert revision > seen
        seen = revision
        cluster.kill()
        time.sleep(1)  # The new revision comes from the clock's seconds.


def test_the_flags_of_etcdutl_raise_the_revision(make_cluster):
    (node,) = make_cluster(1).nodes
    restore(node, SAMPLE, "--bump-revision", "1000", "--mark-compacted")
    root = log_in(node.start().wait_ready().client, "root", "root-secret")
    assert root.put(b"k", b"v").header.revision == 1051
    assert "compacted" in outcome(rows_of, root, 1049)


@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 2))
def test_a_random_history_goes_to_raftkv_and_back(make_cluster, tmp_path, seed):
    why = f"Replay with RAFTKV_SEED={seed}"
    history = History(random.Random(seed))
    (first,) = make_cluster(1, etcd=ETCD_PROGRAM).start().nodes
    history.write(first.client, 100)
    history.compact(first.client)
    history.write(first.client, 40)
    root, _ = enable(first.client)
    expected = answers(root, history.compacted)
    raftkvctl([first], "--user", f"root:{ROOT_PASSWORD}", "snapshot", "save", tmp_path / "in.db")

    (ours,) = make_cluster(1).nodes
    restore(ours, tmp_path / "in.db", "--no-bump-revision")
    root = log_in_root(ours.start().wait_ready().client)
    assert_answers(root, expected, history.compacted, why)
    history.write(root, 40)
    history.compact(root)
    history.write(root, 40)
    Auth(root).UserAdd(name="new", password="made by raftkv")
    expected = answers(root, history.compacted)
    etcdctl(f"--user=root:{ROOT_PASSWORD}", "snapshot", "save", tmp_path / "out.db", node=ours)
    judged = json.loads(etcdctl("snapshot", "status", tmp_path / "out.db", "-w", "json"))
    assert (judged["revision"], judged["hash"]) == (expected["revision"], status_of(tmp_path / "out.db")["hash"])

    (last,) = make_cluster(1, etcd=ETCD_PROGRAM).nodes
    restore_with_etcdctl(last, tmp_path / "out.db")
    root = log_in_root(last.start().wait_ready().client)
    assert_answers(root, expected, history.compacted, why)
    assert outcome(log_in, last.client, "new", "made by raftkv") == OK
    assert outcome(log_in(last.client).put, b"b1", b"") == DENIED
    # etcd can also change the trees that raftkv has built.
    history.write(root, 40)
    history.compact(root)
    root.invoke("Maintenance/Defragment")
    expected = answers(root, history.compacted)
    stop_etcd(last)
    use_raftkv(last.cluster)
    assert_answers(log_in_root(last.start().wait_ready().client), expected, history.compacted, why)


def test_permissions_and_passwords_that_only_etcd_accepts_carry_over(make_cluster, tmp_path):
    (etcd,) = make_cluster(1, etcd=ETCD_PROGRAM).start().nodes
    root, _ = enable(etcd.client)
    # bcrypt reads 72 bytes of a password. Newer versions of etcd refuse a longer one, and an empty key.
    if outcome(Auth(root).UserAdd, name="long", password="p" * 100) != OK:
        Auth(root).UserAdd(name="long", password="p" * 72)
    Auth(root).RoleAdd(name="all")
    if outcome(Auth(root).grant, "all", b"", b"\0", "READ") != OK:
        Auth(root).grant("all", b"\0", b"\0", "READ")
    Auth(root).UserGrantRole(user="long", role="all")
    etcdctl(f"--user=root:{ROOT_PASSWORD}", "snapshot", "save", tmp_path / "in.db", node=etcd)
    (ours,) = make_cluster(1).nodes
    restore(ours, tmp_path / "in.db")
    user = log_in(ours.start().wait_ready().client, "long", "p" * 100)
    assert rows_of(user) == [] and outcome(user.put, b"k", b"") == DENIED
    assert outcome(log_in, ours.client, "long", "p" * 71) != OK


def test_raftkv_restores_its_own_export_like_any_backup(make_cluster, tmp_path):
    (source,) = make_cluster(1).start().nodes
    root, _ = enable(source.client)
    first = root.put(b"k", b"once", session=("client", 1)).header.revision
    etcdctl(f"--user=root:{ROOT_PASSWORD}", "snapshot", "save", tmp_path / "etcd.db", node=source)
    raftkvctl([source], "--user", f"root:{ROOT_PASSWORD}", "snapshot", "save", tmp_path / "own.db")
    assert run_dump("diff", tmp_path / "etcd.db", tmp_path / "own.db")[0] == 0
    later = root.put(b"later", b"v").header.revision
    (node,) = make_cluster(1).nodes
    restore(node, tmp_path / "etcd.db")
    node.start().wait_ready()
    assert outcome(node.client.with_metadata(*root.metadata).get, b"k") == BAD_TOKEN
    root = log_in_root(node.client)
    assert root.put(b"k", b"twice", session=("client", 1)).header.revision == first
    assert root.get(b"k") == b"once"
    assert root.range(b"k").header.revision > later

    # Its revision is far above that of its last change.
    raftkvctl([node], "--user", f"root:{ROOT_PASSWORD}", "snapshot", "save", tmp_path / "raised.db", "--format=etcd")
    (etcd,) = make_cluster(1, etcd=ETCD_PROGRAM).nodes
    restore_with_etcdctl(etcd, tmp_path / "raised.db")
    written = log_in_root(etcd.start().wait_ready().client).put(b"k", b"v", prev_kv=True)
    assert (written.header.revision, written.prev_kv.value) == (root.range(b"k").header.revision + 1, b"once")

    source.stop()
    out = tmp_path / "keys.jsonl"
    run_dump("export", source.data_dir, "--from-snapshot", tmp_path / "etcd.db", "--to", "last", "--out", out,
             codes=[0])
    assert json.loads(out.read_text().splitlines()[0])["revision"] == later


def stream_of(node, user_agent="python", **fields):
    path = "/etcdserverpb.Maintenance/Snapshot"
    request, response = messages_of(path)
    with node.connect(options=[("grpc.primary_user_agent", user_agent)]) as client:
        return list(client.channel.unary_stream(path, request.SerializeToString, response.FromString)(
            request(**fields)))


def test_a_client_of_etcd_gets_etcds_format_whatever_its_library(make_cluster, tmp_path):
    (node,) = make_cluster(1).start().nodes
    node.client.put(b"k", bytes(300_000))
    *parts, digest = stream_of(node, "grpc-c++/1.51.1")
    assert len(digest.blob) == 32
    assert [part.remaining_bytes for part in parts] == [
        sum(len(later.blob) for later in parts[i + 1:]) for i in range(len(parts))]
    (tmp_path / "saved.db").write_bytes(b"".join(part.blob for part in (*parts, digest)))
    subprocess.run(["etcdctl", "snapshot", "restore", "saved.db"], cwd=tmp_path, check=True)


def test_raftkvs_format_is_sent_if_the_request_or_the_flag_asks_for_it(make_cluster):
    (node,) = make_cluster(1).start().nodes
    assert stream_of(node, resumable=True, quick_digest=True)[0].blob == b"RAFTKVSN"  # as raftkvctl 0.5.0 asks
    node.stop()
    assert stream_of(node.start(snapshot_format="raftkv").wait_ready())[0].blob == b"RAFTKVSN"


def flip(data, at):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]


@pytest.mark.parametrize("spoil, cause", [
    (lambda data: b"", "it is empty"),
    (lambda data: b"key: value\n" * 50, "no snapshot of raftkv or etcd"),
    (gzip.compress, "gunzip"),
    (lambda data: data[:40000], "cut off"),
    (lambda data: data[:-5], "cut off"),
    (lambda data: data[:-32], "--skip-hash-check"),
    (lambda data: flip(data, data.index(b"v20")), "SHA-256"),
])
def test_a_bad_file_is_refused_with_its_cause(tmp_path, spoil, cause):
    path = tmp_path / "bad.db"
    path.write_bytes(spoil(SAMPLE.read_bytes()))
    assert cause in raftkvctl([], "snapshot", "restore", path, "--data-dir", tmp_path / "new", code=1)
    assert list(tmp_path.iterdir()) == [path]
