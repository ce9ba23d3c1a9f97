"""What raftkv-dump gets back from the damaged files of a real etcd."""

import os
import random
import shutil
import struct

import pytest
from harness import auth
from harness.cluster import STEADY, Cluster
from harness.dump import fingerprint, raftkv_dump, run_dump
from harness.etcd_files import ETCD_PROGRAM, etcdctl, restore_with_etcdctl, sample_rows, stop_etcd, unpack_sample
from harness.tools import restore
from wrecks import Outcome, Writer, key_of, overwrite, put_back, truth_of

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(180),
              pytest.mark.insecure("has the same settings as an etcd")]

KEYS = 2000
PAGE = 4096
BRANCH, LEAF = 1, 2


@pytest.fixture(scope="module")
def intact():
    with Cluster(1, etcd=ETCD_PROGRAM) as cluster:
        (node,) = cluster.start().nodes
        Writer(random.Random(1), KEYS, sizes=[100]).fill(node.client, batch=4)
        node.client.invoke("Maintenance/Defragment", 60)  # so that no free page has a copy of a leaf
        etcdctl("snapshot", "save", node.data_dir / "snapshot", "--command-timeout=60s", node=node)
        truth = truth_of(node.client)
        stop_etcd(node)
        yield node.data_dir, truth


@pytest.fixture
def truth(intact):
    return intact[1]


@pytest.fixture
def directory(intact, tmp_path):
    return shutil.copytree(intact[0], tmp_path / "etcd", ignore=shutil.ignore_patterns("*.tmp"))


def zero_page_of(path, number):
    overwrite(path, path.read_bytes().index(key_of(number)) // PAGE * PAGE, bytes(PAGE))


def test_a_zeroed_page_costs_its_keys_unless_another_copy_has_them(directory, truth):
    database, snapshot = directory / "member/snap/db", directory / "snapshot"
    zero_page_of(database, 1000)
    before = fingerprint(directory)
    assert "--salvage" in raftkv_dump("keys", directory, code=1)
    assert Outcome(truth, directory).code == 0, "the log has all keys"
    outcome = Outcome(truth, database)
    assert key_of(1000) in outcome.wrong and len(outcome.wrong) <= PAGE // 100
    revisions = [truth[key][3] for key in outcome.wrong]
    assert [(loss["revisions_from"], loss["revisions_to"]) for loss in outcome.problems] == [
        (min(revisions), max(revisions))]
    assert fingerprint(directory) == before
    assert Outcome(truth, database, "--fill-from", snapshot).code == 0
    zero_page_of(snapshot, 500)
    assert Outcome(truth, database, "--fill-from", snapshot).found == truth


def test_a_page_without_keys_costs_none(directory, truth):
    database = directory / "member/snap/db"
    content = database.read_bytes()
    branches = [at for at in range(0, len(content), PAGE) if struct.unpack_from("<QH", content, at)[1] == BRANCH]
    roots = [struct.unpack_from("<Q", content, at + 32)[0] * PAGE for at in (0, PAGE)]
    assert branches
    for offsets in ([0], [0, PAGE], roots, branches):
        with put_back(database):
            for offset in offsets:
                overwrite(database, offset, bytes(PAGE))
            assert Outcome(truth, database, why=offsets).found == truth


def test_damage_in_the_applied_part_of_the_log_costs_nothing_and_log_shows_it(directory, truth):
    _, whole = run_dump("log", directory, codes=[0])
    assert [entry["index"] for entry in whole[:-1]] == list(range(1, whole[-1]["last"] + 1))
    assert whole[0]["kind"] == "config" and whole[0]["what"].startswith("add member")
    assert raftkv_dump("log", directory, "--key", "k/000007").count('put "k/000007"') == 1
    overwrite(next(directory.glob("member/wal/*.wal")), 100 * 512, bytes(512))
    assert Outcome(truth, directory).code == 0
    _, records = run_dump("log", directory, codes=[1])
    assert sum(record["type"] == "problem" for record in records) == 1
    assert 1 <= sum(entry not in records for entry in whole[:-1]) <= 3


def test_a_snapshot_with_a_wrong_hash_gives_all_keys_and_a_warning(directory, truth):
    snapshot = directory / "snapshot"
    overwrite(snapshot, snapshot.stat().st_size - 4, b"oops")
    outcome = Outcome(truth, snapshot)
    assert outcome.found == truth and ["SHA-256" in loss["what"] for loss in outcome.problems] == [True]


def test_the_log_alone_gives_a_snapshot_that_etcd_and_raftkv_restore(make_cluster, tmp_path):
    (source,), (etcd,) = (make_cluster(1, etcd=ETCD_PROGRAM, bcrypt_cost=4).nodes for _ in range(2))
    root, user = auth.enable(source.start().wait_ready().client)
    Writer(random.Random(2), 100).write(root, 300)
    assert [auth.outcome(user.put, key, b"v") for key in (b"a", b"z")] == [auth.OK, auth.DENIED]
    assert auth.outcome(source.client.put, b"anonymous", b"v") == auth.NOBODY
    truth = truth_of(root)
    source.kill()
    (source.data_dir / "member/snap/db").unlink()
    shown = raftkv_dump("log", source.data_dir, "--values", "--raw")
    assert auth.PASSWORD not in shown and auth.PASSWORD.encode().hex() not in shown
    raftkv_dump("salvage", source.data_dir, "--out-snapshot", tmp_path / "snapshot")
    assert "exists" in raftkv_dump("salvage", source.data_dir, "--out-snapshot", tmp_path / "snapshot", code=2)
    (ours,) = make_cluster(1).nodes
    restore_with_etcdctl(etcd, tmp_path / "snapshot")
    restore(ours, tmp_path / "snapshot")
    for node in (etcd, ours):
        client = node.start().wait_ready().client
        assert truth_of(auth.log_in_root(client)) == truth
        assert auth.outcome(auth.log_in(client).get, b"z") == auth.DENIED


def test_etcd_serves_a_snapshot_with_gaps(directory, truth, make_cluster, tmp_path):
    zero_page_of(directory / "snapshot", 1000)
    outcome = Outcome(truth, directory / "snapshot", "--out-snapshot", tmp_path / "salvaged")
    (node,) = make_cluster(1, etcd=ETCD_PROGRAM).nodes
    restore_with_etcdctl(node, tmp_path / "salvaged")
    assert outcome.wrong and truth_of(node.start().wait_ready().client) == outcome.found


def test_the_files_of_etcd_3_6(make_cluster):
    (node,) = make_cluster(1).nodes
    unpack_sample("crashed", node)
    truth = {row[0]: row for row in sample_rows("etcd-3.6.crashed.keys.json")}
    assert Outcome(truth, node.data_dir).code == 0
    (node.data_dir / "member/snap/db").unlink()
    assert Outcome(truth, node.data_dir).found == truth


@pytest.fixture
def etcd(make_cluster):
    return make_cluster(1, etcd=ETCD_PROGRAM, bcrypt_cost=4).start().nodes[0]


def copy_database(node, path, client=None):
    (client or node.client).invoke("Maintenance/Defragment", 60)
    return shutil.copy(node.data_dir / "member/snap/db", path)


def users_after_salvage(tmp_path, *arguments):
    shutil.rmtree(tmp_path / "out", ignore_errors=True)
    run_dump("salvage", *arguments, "--out", tmp_path / "out")
    return raftkv_dump("users", tmp_path / "out").replace(str(tmp_path), "").splitlines()


def test_a_garbled_key_is_mended_from_a_snapshot(directory, truth):
    database = directory / "member/snap/db"
    overwrite(database, database.read_bytes().index(key_of(200)), b"j")
    assert Outcome(truth, database, "--fill-from", directory / "snapshot").code == 0


def test_a_log_that_is_cut_off_is_reported_whatever_an_older_copy_has(etcd, tmp_path):
    etcd.client.put(b"first", b"v")
    stop_etcd(etcd)
    older = shutil.copytree(etcd.data_dir, tmp_path / "older", ignore=shutil.ignore_patterns("*.tmp"))
    Writer(random.Random(1), 300).fill(etcd.start().wait_ready().client)
    truth = truth_of(etcd.client)
    etcd.kill()
    (etcd.data_dir / "member/snap/db").unlink()
    os.truncate(next(etcd.data_dir.glob("member/wal/*.wal")), 2 * PAGE)
    assert Outcome(truth, etcd.data_dir).wrong and Outcome(truth, etcd.data_dir, "--fill-from", older).wrong


def test_a_copy_that_has_lost_a_deletion_does_not_bring_the_key_back_unsaid(etcd, tmp_path):
    writer = Writer(random.Random(1), 500, sizes=[100])
    writer.fill(etcd.client)
    etcd.client.delete(key_of(100))
    for number in range(50):
        revision = etcd.client.put(key_of(1000 + number), writer.value()).header.revision
    older = copy_database(etcd, tmp_path / "older")
    etcd.client.compact(revision, physical=True)
    etcd.client.put(b"last", b"v")
    newer = copy_database(etcd, tmp_path / "newer")
    for offset in [newer.read_bytes().index(key_of(number)) for number in (99, 101)]:
        overwrite(newer, offset // PAGE * PAGE, bytes(PAGE))
    overwrite(older, older.read_bytes().rindex(key_of(100)) // PAGE * PAGE, bytes(PAGE))
    assert Outcome(truth_of(etcd.client), newer, "--fill-from", older).wrong == {key_of(100)}


def test_a_former_leaders_uncommitted_entries_do_not_overwrite_a_snapshot(make_cluster, tmp_path):
    cluster = make_cluster(3, etcd=ETCD_PROGRAM, **STEADY).start()
    leader = cluster.leader()
    leader.client.put(b"k", b"first")
    for node in cluster.others(leader):
        node.kill()
    calls = [auth.begin(leader.client.channel, "KV/Put", key=b"k", value=b"never") for _ in range(30)]
    for call in calls:
        call.exception()
    leader.kill()
    first, _ = (node.start() for node in cluster.others(leader))
    first.wait_ready(60).client.put(b"k", b"acknowledged")
    newer = copy_database(first, tmp_path / "newer")
    assert not Outcome(truth_of(first.client), leader.data_dir, "--fill-from", newer).wrong


def test_users_from_an_older_copy_keep_their_roles_and_authentication_stays_on(etcd, tmp_path):
    auth.add_users(etcd.client)
    for number in range(30):
        auth.Auth(etcd.client).UserAdd(name=f"user{number:02}", password="x")
        auth.Auth(etcd.client).RoleAdd(name=f"role{number:02}" + "x" * 20)
    older = copy_database(etcd, tmp_path / "older")
    auth.Auth(etcd.client).AuthEnable()
    root = auth.log_in_root(etcd.client)
    root.put(b"k", b"v")
    newer = copy_database(etcd, tmp_path / "newer", root)
    whole = users_after_salvage(tmp_path, newer)
    for path, name in ((older, b"role15"), (newer, b"user15")):
        overwrite(path, path.read_bytes().index(name) // PAGE * PAGE, bytes(PAGE))
    assert users_after_salvage(tmp_path, newer) != whole
    assert users_after_salvage(tmp_path, newer, "--fill-from", older) == whole


def test_what_etcd_refused_gives_nobody_rights_after_a_hole(etcd, make_cluster, tmp_path):
    auth.add_users(etcd.client)
    etcd.client.put(b"before", b"A" * 1500)
    stranger = auth.Auth(etcd.client)
    stranger.AuthEnable()
    root = auth.log_in_root(etcd.client)
    for _ in range(4):
        root.put(b"after", b"B" * 1500)
    assert auth.outcome(stranger.UserGrantRole, user="u", role="root") == auth.NOBODY
    assert auth.outcome(stranger.AuthDisable) == auth.NOBODY
    etcd.kill()
    (etcd.data_dir / "member/snap/db").unlink()
    log = next(etcd.data_dir.glob("member/wal/*.wal"))
    overwrite(log, (log.read_bytes().index(b"A" * 1500) + 1500) // 512 * 512, bytes(1024))
    run_dump("salvage", etcd.data_dir, "--out-snapshot", tmp_path / "snapshot", codes=[1])
    (node,) = make_cluster(1).nodes
    restore(node, tmp_path / "snapshot")
    assert auth.outcome(node.start().wait_ready().client.get, b"z") == auth.NOBODY
    assert auth.outcome(auth.log_in(node.client).get, b"z") == auth.DENIED
