"""Moves data between a real etcd and raftkv with `raftkvctl migrate`, in both directions."""

import contextlib
import itertools
import random
import shutil
import signal

import pytest
from harness.auth import DENIED, PASSWORD, ROOT_PASSWORD, Auth, enable, log_in, outcome
from harness.background import Background
from harness.client import op_delete, op_put
from harness.cluster import BIN_DIR, spawn
from harness.dump import run_dump
from harness.etcd_files import History, answers, assert_answers
from harness.lease import Leases
from harness.tools import raftkvctl
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120),
              pytest.mark.insecure("has the same settings as an etcd")]


@pytest.fixture(params=["from etcd", "to etcd"])
def pair(request, make_cluster):
    """The nodes of the source and of the target."""
    assert shutil.which("etcd"), "etcd is not installed: run scripts/install-deps --e2e"
    etcd = make_cluster(1, etcd=shutil.which("etcd")).start().nodes[0]
    ours = make_cluster(1).start().nodes[0]
    return (etcd, ours) if request.param == "from etcd" else (ours, etcd)


@pytest.fixture(params=["from etcd", "from raftkv"])
def exact_pair(request, make_cluster):
    """A source, and a target that keeps its revisions."""
    etcd = shutil.which("etcd") if request.param == "from etcd" else None
    return (make_cluster(1, etcd=etcd).start().nodes[0],
            make_cluster(1, initial_cluster_token="other").start().nodes[0])


def migrate(source, target, *flags, code=0):
    return raftkvctl([], "migrate", "--from", source.address, "--to", target.address, "--once", *flags,
                     code=code)


@contextlib.contextmanager
def following(source, target, *flags, code=0, ends_with=signal.SIGINT):
    """Runs a migration during the block, and then presses Ctrl-C. Yields the path of its output."""
    log = target.cluster.dir / "migrate.out"
    log.unlink(missing_ok=True)
    process = spawn([BIN_DIR / "raftkvctl", "migrate", "--from", source.address, "--to", target.address, *flags], log)
    try:
        wait_until(lambda: "following" in log.read_text(), log.read_text, 60)
        yield log
        process.send_signal(ends_with)
        assert process.wait(60) == code, log.read_text()
    finally:
        process.kill()
        process.wait()


def assert_same(source, target):
    for order in ("create_revision", "mod_revision"):
        first, second = ([(kv.key, kv.value, kv.lease) for kv in sorted(
            node.client.range(b"\0", b"\0").kvs, key=lambda kv: getattr(kv, order))]
            for node in (source, target))
        assert first == second, order


class Writer(Background):
    def __init__(self, client):
        super().__init__((self._run, client))

    def _run(self, client):
        for i in itertools.takewhile(lambda _: not self._stop.wait(0.005), itertools.count()):
            client.txn(success=[op_put(b"live/%d" % (i % 7), b"%d" % i), op_delete(b"live/%d" % ((i + 3) % 7))])


def test_a_cluster_is_copied_in_order_while_it_changes(pair):
    source, target = pair
    for i in [*range(300, 0, -1), 7, 250]:
        source.client.put(b"many/%03d" % i, b"%d" % i)
    for key in (b"\0", b"\xff\xff"):
        source.client.put(key, bytes(1_200_000))
    source.client.compact(source.client.put(b"empty", b"").header.revision)
    with contextlib.ExitStack() as writing:
        writing.enter_context(Writer(source.client))
        with following(source, target, "--no-bump-revision"):
            source.client.delete(b"many/010", b"many/200")  # more than fit into a transaction
            wait_until(lambda: target.client.get(b"many/199") is None, "the deletion is copied", 60)
            writing.close()
    assert_same(source, target)


def overwrite(node, times):
    """Returns the last revision."""
    return [node.client.put(b"k", b"%d" % i).header.revision for i in range(times)][-1]


def assert_not_behind(target, seen):
    """No revision goes back, and a watcher that has missed changes at the source learns so."""
    assert target.client.range(b"k").kvs[0].mod_revision >= seen
    with WatchStream(target.client) as stream:
        stream.create(b"k", start_revision=seen - 1)
        assert stream.next().compact_revision >= seen


@pytest.mark.parametrize("exact_pair", ["from etcd", pytest.param("from raftkv", marks=pytest.mark.journey)],
                         indirect=True)
def test_a_client_can_not_tell_the_copy_from_the_source(exact_pair, tmp_path):
    source, target = exact_pair
    history = History(random.Random(1))
    history.write(source.client, 100)
    history.compact(source.client)
    with following(source, target):
        history.write(source.client, 100)
    assert_answers(target.client, answers(source.client, history.compacted), history.compacted)
    raftkvctl([source], "snapshot", "save", tmp_path / "source.db")
    history.write(target.client, 10)
    target.stop()
    run_dump("diff", tmp_path / "source.db", target.data_dir, codes=[0])
    run_dump("verify", target.data_dir, "--deep", codes=[0])


@pytest.mark.parametrize("compacts", [False, True], ids=["with history", "after a compaction"])
def test_it_goes_on_after_a_kill(exact_pair, compacts):
    source, target = exact_pair
    history = History(random.Random(2))
    history.write(source.client, 50)
    source.client.put(b"deleted meanwhile", b"v", lease=Leases(source.client).grant(2).ID)
    Auth(source.client).UserAdd(name="u", password=PASSWORD)
    with following(source, target, code=-signal.SIGKILL, ends_with=signal.SIGKILL):
        history.write(source.client, 20)
    wait_until(lambda: source.client.get(b"deleted meanwhile") is None, "the lease has expired")
    history.write(source.client, 50)
    compacted = source.client.put(b"k", b"v").header.revision if compacts else 1
    if compacts:
        source.client.compact(compacted, physical=True)
    history.write(source.client, 20)
    assert "going on with the copy" in migrate(source, target)
    assert_answers(target.client, answers(source.client, compacted), compacted)
    assert "empty cluster" in migrate(source, target, code=1)


def test_a_source_that_was_compacted_at_a_deletion_is_copied(exact_pair):
    source, target = exact_pair
    for key in (b"a", b"b"):
        source.client.put(key, b"v")
    source.client.compact(source.client.delete(b"a").header.revision, physical=True)
    source.client.put(b"c", b"v")
    migrate(source, target)
    assert target.client.prefix(b"").kvs == source.client.prefix(b"").kvs


def test_it_stops_at_a_full_target_and_goes_on_once_that_has_room(exact_pair):
    source, target = exact_pair
    source.client.put(b"k", bytes(1_200_000))
    alarm = dict(alarm="NOSPACE", memberID=1)
    target.client.invoke("Maintenance/Alarm", action="ACTIVATE", **alarm)
    told = migrate(source, target, code=1)
    assert "database space exceeded" in told and "--quota-backend-bytes" in told and "--max-request-bytes" not in told
    target.client.invoke("Maintenance/Alarm", action="DEACTIVATE", **alarm)
    migrate(source, target)
    assert_same(source, target)


def test_a_deletion_that_is_larger_than_a_request_stays_one_revision(exact_pair):
    source, target = exact_pair
    for first in range(0, 2000, 100):
        source.client.txn(success=[op_put(b"%04d" % i + b"k" * 1000, b"") for i in range(first, first + 100)])
    deleted = source.client.txn(success=[op_delete(b"0010", b"1990"), op_put(b"new", b"")])
    migrate(source, target)
    counts = [target.client.range(b"\0", b"\0", revision=deleted.header.revision - back, count_only=True).count
              for back in (1, 0)]
    assert counts == [2000, 21]


def test_passwords_are_kept_also_if_they_change_meanwhile(exact_pair, tmp_path):
    source, target = exact_pair
    root, _ = enable(source.client)
    Auth(root).UserAdd(name="gone", password="unknown")
    raftkvctl([target], "user", "add", "root:new")
    raftkvctl([target], "auth", "enable")
    flags = ["--from-user", f"root:{ROOT_PASSWORD}", "--to-user", "root:new"]
    (tmp_path / "passwords").write_text("u:" + "p" * 73)
    assert "72 bytes" in migrate(source, target, *flags, "--passwords", tmp_path / "passwords", code=1)
    with following(source, target, *flags, "--copy-root-password"):
        assert outcome(log_in(target.client).put, b"b1", b"") == DENIED
        Auth(root).UserChangePassword(name="u", password="changed")
        Auth(log_in(source.client, "root", ROOT_PASSWORD)).UserDelete(name="gone")
    assert outcome(log_in(target.client, "u", "changed").put, b"a1", b"") == "OK"
    assert outcome(log_in, target.client, "root", ROOT_PASSWORD) == "OK"
    for name, password in (("u", PASSWORD), ("gone", "unknown")):
        assert "authentication failed" in outcome(log_in, target.client, name, password)


def test_a_used_target_goes_on_above_the_revisions_of_the_source(exact_pair):
    source, target = exact_pair
    target.client.put(b"tried", b"")
    target.client.delete(b"tried")
    overwrite(source, 30)
    with following(source, target) as log:
        seen = overwrite(source, 30)
    assert "can't be kept" in log.read_text()
    assert_not_behind(target, seen)


def test_an_etcd_that_would_be_behind_is_refused(make_cluster):
    source = make_cluster(1).start().nodes[0]
    target = make_cluster(1, etcd=shutil.which("etcd")).start().nodes[0]
    seen = overwrite(source, 30)
    assert "--no-bump-revision" in migrate(source, target, code=1)
    assert target.client.range(b"k").header.revision == 1
    assert "revisions go back from 31 to 3" in migrate(source, target, "--no-bump-revision")
    # One that is far enough needs no flag.
    overwrite(target, 30)
    target.client.delete(b"k")
    migrate(source, target)
    assert_not_behind(target, seen)


def test_leases_live_as_long_as_at_the_source(pair):
    source, target = pair
    leases, copies = Leases(source.client), Leases(target.client)
    unused = leases.grant(600).ID
    with following(source, target):
        held, dropped = leases.grant(6).ID, leases.grant(8).ID
        source.client.put(b"held", b"v", lease=held)
        source.client.put(b"dropped", b"v", lease=dropped)
        wait_until(lambda: target.client.get(b"dropped"), "the keys are copied")
        wait_until(lambda: leases.keep_alive(held) and target.client.get(b"dropped") is None,
                   "the lease that nobody renews has ended", 30, poll_s=0.1)
    assert set(copies.ids()) - {dropped} == {unused, held}
    assert copies.keep_alive(held) == 6
    assert [kv.key for kv in target.client.range(b"\0", b"\0").kvs] == [b"held"]


def test_it_outlasts_a_crash_of_either_side(pair):
    source, target = pair
    with following(source, target):
        target.kill()
        source.client.put(b"a", b"1")
        source.kill()
        for node in pair:
            node.start().wait_ready()
        source.client.put(b"b", b"2")
    assert_same(source, target)


def test_users_keep_their_rights_and_data_stays_protected(pair, tmp_path):
    source, target = pair
    root, _ = enable(source.client)
    root.put(b"b1", b"v")
    Auth(root).UserAdd(name="other", password="unknown")
    passwords = tmp_path / "passwords"
    passwords.write_bytes(f"\ufeffu:{PASSWORD}\r\n".encode())
    flags = ["--from-user", f"root:{ROOT_PASSWORD}", "--passwords", passwords]
    assert "auth enable" in migrate(source, target, *flags, code=1)
    raftkvctl([target], "user", "add", "root:new")
    raftkvctl([target], "auth", "enable")
    said = migrate(source, target, *flags, "--to-user", "root:new")
    assert ('"other" has a random password' in said) == bool(target.cluster.etcd)
    user = log_in(target.client)
    assert user.get(b"b1") == b"v" and outcome(user.put, b"b1", b"") == DENIED
    assert "authentication failed" in outcome(log_in, target.client, "other", "")


def test_mistakes_are_refused_or_found(pair):
    source, target = pair
    assert "same cluster id" in migrate(source, source, code=1)
    assert "can't read" in migrate(source, target, "--passwords", "/nowhere", code=2)
    with following(source, target, code=3) as log:
        target.client.put(b"stray", b"v")
    assert 'differ at key "stray"' in log.read_text()
    assert "empty cluster" in migrate(source, target, code=1)
    assert target.client.get(b"stray") == b"v"


def test_it_goes_on_after_its_session_has_expired(make_cluster):
    source = make_cluster(1).start().nodes[0]
    target = make_cluster(1, session_ttl=1000, initial_cluster_token="other").start().nodes[0]
    target.client.put(b"a", b"so that the target is used, and is written in a session")
    target.client.delete(b"a")
    source.client.put(b"a", b"1")
    with following(source, target):
        # A cluster forgets sessions when others write.
        sequence = itertools.count(1)

        def only_ours_is_left():
            outcome(target.client.delete, b"none", session=("test", next(sequence)))
            return target.metric("raftkv_sessions") <= 1

        wait_until(only_ours_is_left, "the session has expired", poll_s=0.1)
        source.client.put(b"b", b"2")
    assert_same(source, target)
