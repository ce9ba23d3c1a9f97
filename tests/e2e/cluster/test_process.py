"""What a process owes its surroundings: it ends when it is told to, whatever it is doing, and nobody
who reads its log can hold it up."""

import contextlib
import fcntl
import os
import pathlib
import signal
import socket
import subprocess
import threading
import time

import pytest
from harness.client import RpcFailed
from harness.cluster import BIN_DIR
from harness.ports import free_port
from harness.tiers import assert_below, generous
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

# A node ends within 2 s of a signal. The rest is for a busy machine.
_STOP_BOUND_S = generous(4)
_QUIET_STOP_BOUND_S = 2.5
# A stop that hangs is cut short after this time (kStopBound), so a faster one has finished by itself.
_FORCED_STOP_S = 1.8


def stops_in_time(node, number=signal.SIGTERM):
    """The node must end by itself with exit code 0; returns the seconds it took."""
    begin = time.monotonic()
    node.signal(number)
    try:
        code = node.process.wait(_STOP_BOUND_S)
    except subprocess.TimeoutExpired:
        raise AssertionError(f"{node} still runs after {_STOP_BOUND_S} s:\n{node.log_tail()}"
                             ) from None
    node.drop_client()
    assert code == 0, f"exit code {code}:\n{node.log_tail()}"
    return time.monotonic() - begin


# A log that nobody reads.


@pytest.fixture
def unread(make_cluster):
    """A node whose stderr is a pipe of 4 KiB that nobody reads; and the end to read from."""
    node = make_cluster(1, log_level="debug").nodes[0]
    read_end, write_end = os.pipe()
    fcntl.fcntl(write_end, fcntl.F_SETPIPE_SZ, 4096)
    # Full from the beginning: not even the first line finds room.
    os.write(write_end, b"." * 4095 + b"\n")
    # pylint: disable-next=consider-using-with
    node.process = subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", "--", *map(str, node.command())],
        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=write_end)
    os.close(write_end)
    with os.fdopen(read_end, "rb", buffering=0) as log:
        yield node, log
    node.kill()


@pytest.mark.perf
def test_a_log_that_nobody_reads_holds_nothing_up(unread):
    node, log = unread
    node.wait_ready()
    for i in range(100):
        node.client.put(b"k/%d" % i, b"v")
    stops_in_time(node)
    # It was kept as long as there was room.
    node.start().wait_ready()
    assert node.client.prefix(b"k/", count_only=True).count == 100
    assert log.read(4096).startswith(b"....")


def test_a_log_is_whole_once_it_is_read(unread):
    node, log = unread
    node.wait_ready()
    text = []
    reader = threading.Thread(target=lambda: text.append(log.readall()))
    reader.start()
    stops_in_time(node)
    reader.join()
    lines = text[0].decode().splitlines()
    lines = [line for line in lines if "ETCD_PROCESSORS" not in line and "the memory limit is" not in line]
    assert "starting raftkvd" in lines[1] and lines[-1].endswith("stopped"), lines


def test_a_log_whose_reader_went_away(unread):
    node, log = unread
    log.close()
    node.wait_ready()
    node.client.put(b"k", b"v")
    wait_until(lambda: node.metric("raftkv_log_lines_dropped_total") > 0, "lines are counted", 5)
    stops_in_time(node)


def test_a_refusal_is_not_held_up_either(make_cluster):
    """It can't say why, but it ends."""
    node = make_cluster(1).nodes[0]
    read_end, write_end = os.pipe()
    fcntl.fcntl(write_end, fcntl.F_SETPIPE_SZ, 4096)
    os.write(write_end, b"." * 4096)
    try:
        done = subprocess.run([*map(str, node.command(log_level="loud"))], stderr=write_end,
                              timeout=10, check=False)
        assert done.returncode == 2
    finally:
        os.close(read_end)
        os.close(write_end)


# Standard streams that are closed.


def without_streams(command):
    """The command with descriptors 0 to 2 closed."""
    return ["setpriv", "--pdeathsig", "KILL", "--", "sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh",
            *map(str, command)]


def test_closed_streams_do_not_go_to_files(make_cluster):
    node = make_cluster(1).nodes[0]
    # pylint: disable-next=consider-using-with
    node.process = subprocess.Popen(without_streams(node.command()))
    node.wait_ready()
    node.client.put(b"k", b"v")
    streams = {os.readlink(f"/proc/{node.process.pid}/fd/{i}") for i in range(2)}
    assert streams == {"/dev/null"}
    held = {os.readlink(f"/proc/{node.process.pid}/fd/{i}") for i in range(3)}
    assert not any(str(node.data_dir) in path for path in held), held
    assert (node.data_dir / "raftkv.lock").read_text().strip() == str(node.process.pid)
    stops_in_time(node)


def test_a_backup_by_a_program_without_streams_is_whole(make_cluster):
    node = make_cluster(1).start().nodes[0]
    node.client.put(b"k", b"v")
    backup = node.cluster.dir / "backup"
    ctl = BIN_DIR / "raftkvctl"
    subprocess.run(without_streams([ctl, "--endpoints", node.address, "snapshot", "save", backup]),
                   timeout=30, check=False)  # it can't say that it is done, and reports that
    subprocess.run([ctl, "snapshot", "status", backup], timeout=30, check=True)


# A stop at any time.


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT], ids=lambda n: n.name)
@pytest.mark.perf
@pytest.mark.best_of_five
def test_a_stop_while_it_joins(make_cluster, number):
    """Members that take the connection and never answer."""
    node = make_cluster(1).nodes[0]
    with socket.create_server(("127.0.0.1", 0)) as silent:
        node.start(initial_cluster_state="existing",
                   initial_cluster=f"n1={node.peer_url},"
                   f"n2=http://127.0.0.1:{silent.getsockname()[1]},"
                   f"n3=http://127.0.0.1:{free_port()}")
        wait_until(lambda: "joining" in node.log_text(), "it joins", 10)
        assert_below(stops_in_time(node, number), 1, "seconds to stop", loose=_FORCED_STOP_S)


@pytest.mark.perf
def test_a_stop_before_the_start_is_finished(make_cluster):
    """The disk does not answer while the directory is made."""
    library = BIN_DIR.parent / "tests/e2e/libhang_sync.so"
    if not library.exists():
        pytest.skip("sanitizers want to be loaded first")
    node = make_cluster(1).nodes[0]
    hangs = node.cluster.dir / "hangs"
    with open(hangs, "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        node.own_environment = {"LD_PRELOAD": str(library), "HANG_SYNC": str(hangs)}
        node.start()
        wait_until(lambda: "starting" in node.log_text(), "it starts", 10)
        assert_below(stops_in_time(node), _QUIET_STOP_BOUND_S, "seconds to stop", loose=12)
    node.wait_for_log("ending now")
    # Nothing is half done for good.
    node.start().wait_ready()
    stops_in_time(node)


@pytest.mark.perf
def test_a_stop_of_a_leader_whose_peers_do_not_answer(make_cluster):
    cluster = make_cluster(3).start()
    leader = cluster.leader()
    others = cluster.others(leader)
    leader.client.put(b"k", b"v")
    for node in others:
        node.pause()
    # Calls that wait for the quorum, and clients that keep their connections.
    with leader.connect(timeout_s=10) as client, \
            contextlib.closing(leader.open_http()) as idle, \
            leader.open_socket(leader.client_port):
        idle.request("GET", "/healthz")
        idle.getresponse().read()
        failed = []

        def write():
            try:
                client.put(b"k", b"perhaps")
            except RpcFailed as error:
                failed.append(error)

        writer = threading.Thread(target=write)
        writer.start()
        wait_until(lambda: leader.metric("raftkv_raft_proposals_pending"), "it waits", 5)
        stops_in_time(leader)
        writer.join()
        assert failed
    for node in others:
        node.resume()
    cluster.leader(others)
    # The write may have reached the peers' sockets: its outcome was unknown, and either is right.
    assert others[0].client.get(b"k") in (b"v", b"perhaps")


@pytest.mark.perf
@pytest.mark.best_of_five
def test_a_healthy_cluster_stops_cleanly_and_soon(make_cluster):
    three = make_cluster(3).start()
    for i in range(200):
        three.nodes[i % 3].client.put(b"k/%d" % i, b"x" * 1000)
    took = {node.name: stops_in_time(node) for node in three.nodes[:2]}
    took[three.nodes[2].name] = stops_in_time(three.nodes[2])  # alone, without a quorum
    assert_below(max(took.values()), 1.5, "seconds to stop", loose=12)
    assert_below(min(took.values()), 1.5, "seconds of the fastest stop", loose=_FORCED_STOP_S)
    # On a busy machine, a node may use up its 2 s and end without a flush.
    clean = [node for node in three.nodes if took[node.name] < 1.5]
    for node in clean:
        assert node.log_text().rstrip().endswith("stopped"), node.log_tail()
    three.start()
    assert three.leader().client.prefix(b"k/", count_only=True).count == 200
    for node in clean:
        assert node.metric("raftkv_replayed_entries") == 0
    three.assert_same_contents()


def test_every_thread_has_a_name(make_cluster):
    node = make_cluster(1).start().nodes[0]

    def all_are_named():
        names = {}
        for task in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir():
            with contextlib.suppress(OSError):  # it has just ended
                names[task.name] = (task / "comm").read_text()
        process_name = names.pop(str(node.process.pid))
        # RocksDB gives its timer no name.
        return "merge-planner\n" in names.values() and list(names.values()).count(process_name) <= 1

    # Some threads start after the node is ready.
    wait_until(all_are_named, "the last threads run, and each has named itself", 10)
