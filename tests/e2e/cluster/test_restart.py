"""What clients and systemd see of a member that starts again."""

import contextlib
import fcntl
import shutil
import socket
import subprocess

import pytest
from harness.client import attempt, grpc, op_put
from harness.cluster import BIN_DIR, Exited
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]

COMMIT_NOTE_OFFSET = 8704


def wait_alive(node):
    wait_until(lambda: node.http_get("/livez")[0] == 200, f"{node} is alive", 30, poll_s=0.001)


def first_revision(node):
    wait_alive(node)
    return wait_until(lambda: attempt(node.client.status, 20), f"{node} answers", 30).header.revision


@contextlib.contextmanager
def syncs_that_can_hang(node, suffix):
    """Yields a file. While that is locked, the node's syncs of files with this suffix wait."""
    library = BIN_DIR.parent / "tests/e2e/libhang_sync.so"
    if not library.exists():
        pytest.skip("sanitizers want to be loaded first")
    with open(node.cluster.dir / "hangs", "w", encoding="ascii") as lock:
        node.own_environment.update(LD_PRELOAD=str(library), HANG_SYNC=lock.name, HANG_SYNC_SUFFIX=suffix)
        yield lock


@contextlib.contextmanager
def systemd_of(node):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(node.cluster.dir / "notify"))
        systemd.settimeout(30)
        node.own_environment.update(NOTIFY_SOCKET=systemd.getsockname(), WATCHDOG_USEC="300000")
        yield systemd


def messages_so_far(systemd):
    messages = []
    systemd.settimeout(0)
    with contextlib.suppress(BlockingIOError):
        while True:
            messages.append(systemd.recv(100))
    systemd.settimeout(30)
    return messages


@pytest.mark.parametrize("call", ["status", "read", "watch"])
def test_the_first_answer_after_a_kill_is_not_from_the_past(make_cluster, call):
    (node,) = make_cluster(1).start().nodes
    for _ in range(100):
        revision = node.client.txn(success=[op_put(b"k%d" % i, b"old") for i in range(100)]).header.revision
    node.kill()
    wait_alive(node.start())
    # The client may still be pausing after a refused connection. This makes no call.
    grpc.channel_ready_future(node.client.channel).result(30)
    if call == "status":
        assert first_revision(node) == revision
    elif call == "read":
        assert node.client.range(b"k1", serializable=True, timeout_s=20).header.revision == revision
    else:
        with WatchStream(node.client) as stream:
            assert stream.create(b"k1").header.revision == revision
            node.client.put(b"k1", b"new")
            assert stream.next().events[0].kv.value == b"new"


def test_a_member_without_the_others_has_its_last_put(three):
    node = three.leader()
    revision = node.client.put(b"k", b"last").header.revision
    node.kill()
    three.kill()
    assert first_revision(node.start()) == revision
    assert node.client.get(b"k", serializable=True) == b"last"


def test_a_member_that_lost_its_commit_note_asks_a_leader(three):
    node = three.leader()
    revision = node.client.put(b"k", b"last").header.revision
    node.kill()
    three.kill()
    with open(node.data_dir / "fence", "r+b") as fence:
        fence.seek(COMMIT_NOTE_OFFSET)
        fence.write(bytes(20))
    wait_alive(node.start(election_timeout=20000))
    assert node.http_get("/metrics")[0] == 200
    early = attempt(node.client.status, 0.3)
    assert early is None or early.header.revision == revision
    for other in three.others(node):
        other.start()
    assert first_revision(node) == revision


def test_a_member_with_an_unconfirmed_entry_serves_without_a_majority(three):
    node = three.leader()
    revision = node.client.put(b"k", b"confirmed").header.revision
    for other in three.others(node):
        other.kill()
    assert attempt(node.client.put, b"k", b"unconfirmed", timeout_s=0.3) is None
    node.kill()
    assert first_revision(node.start()) == revision
    assert node.client.get(b"k", serializable=True) == b"confirmed"


def test_a_torn_append_to_the_manifest_is_dropped(make_cluster):
    (node,) = make_cluster(1).start().nodes
    node.client.put(b"k", b"v")
    node.kill()
    (manifest,) = node.db_dir.glob("MANIFEST-*")
    whole = manifest.read_bytes()
    written = b"x" * (4096 - (len(whole) + 7) % 4096)
    manifest.write_bytes(whole + b"\1\2\3\4" + (len(written) + 60).to_bytes(2, "little") + b"\1" + written + bytes(60))
    assert node.start().wait_ready().client.get(b"k") == b"v"
    node.wait_for_log(f"a crash cut off a write in {manifest.name} at offset {len(whole)}")


def test_a_manifest_that_turned_to_zeros_later_costs_no_data(make_cluster, tmp_path):
    (node,) = make_cluster(1).start().nodes
    key = b"k" * 600
    node.client.put(key, b"v")
    node.stop()
    (manifest,) = node.db_dir.glob("MANIFEST-*")
    whole, tables = manifest.read_bytes(), set(node.db_dir.glob("*.sst"))
    shutil.copytree(node.data_dir, tmp_path / "intact")
    refusals = 0
    for offset in range(512, len(whole), 512):
        shutil.rmtree(node.data_dir)
        shutil.copytree(tmp_path / "intact", node.data_dir)
        manifest.write_bytes(whole[:offset].ljust(len(whole), b"\0"))
        try:
            assert node.start().wait_ready().client.get(key) == b"v"
        except Exited:
            refusals += 1
            assert node.process.returncode == 1 and set(node.db_dir.glob("*.sst")) == tables
        node.kill()
    assert refusals > 0


def test_systemd_hears_of_a_member_only_once_it_works(make_cluster):
    cluster = make_cluster(3)
    node, second, third = cluster.nodes
    with systemd_of(node) as systemd:
        node.start().wait_for_log("waiting for")
        assert b"STATUS=a new cluster starts once" in systemd.recv(100)
        assert all(b"STATUS=" in message for message in messages_so_far(systemd))
        second.start()
        third.start()
        while b"STATUS=" in (message := systemd.recv(100)):
            pass
        assert message == b"READY=1"
        cluster.wait_ready().stop()
        messages_so_far(systemd)
        wait_alive(node.start())
        assert node.http_get("/readyz")[0] == 503
        assert messages_so_far(systemd) == []
        second.start()
        assert systemd.recv(100) == b"READY=1"
        node.client.put(b"k", b"v")


@pytest.mark.parametrize("is_stopped", [False, True], ids=["comes back", "SIGTERM still counts"])
def test_a_recovery_on_a_slow_disk(make_cluster, is_stopped):
    cluster = make_cluster(2)
    node, other = cluster.nodes
    with systemd_of(node) as systemd, syncs_that_can_hang(node, ".sst") as lock:
        cluster.start()
        node.client.put(b"k", b"v")
        other.kill()
        wait_until(lambda: node.status().leader == 0, "the majority is gone")
        fcntl.flock(lock, fcntl.LOCK_EX)
        with subprocess.Popen([BIN_DIR / "raftkvctl", f"--endpoints={node.address}", "recover", node.data_dir],
                              stdin=subprocess.DEVNULL) as recover:
            try:
                wait_until(lambda: "stopping" in node.log_text(), "the node stops for the recovery", 40)
                if is_stopped:
                    node.stop()
                    assert node.log_text().count("starting raftkvd") == 1
                    return
                messages_so_far(systemd)
                # These take longer than a stop after SIGTERM may.
                assert {systemd.recv(100) for _ in range(25)} == {b"WATCHDOG=1"}
                fcntl.flock(lock, fcntl.LOCK_UN)
                wait_until(lambda: b"READY=1" in messages_so_far(systemd), "the node is back", 40)
                assert recover.wait(40) == 0
            finally:
                recover.kill()
    node.drop_client()
    assert node.client.get(b"k") == b"v"
