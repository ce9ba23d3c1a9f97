"""A node follows a memory limit that changes while it runs, or between two starts."""

import contextlib
import pathlib
import subprocess

import pytest
from harness.client import attempt, op_put
from harness.cluster import STEADY
from harness.raw_grpc import DATA, END_STREAM, SETTINGS, begin, frame, prefix
from harness.tools import raftkvctl
from harness.wait import wait_until
from memory_limit import LIMIT, MARKS, RANDOM, assert_peak_below, at_once, field

pytestmark = MARKS

VALUES = 160


def use_mounts(node, mounts, folder):
    """Gives the node a mount namespace of its own. `mounts` is a shell command, in which $0 is `folder`."""
    wrapper = ["unshare", "--map-root-user", "--mount", "sh", "-c", mounts + ' && exec setpriv --pdeathsig KILL "$@"',
               folder]
    if subprocess.run([*wrapper, "true"], capture_output=True).returncode != 0:
        pytest.skip("needs user namespaces")
    command = node.command
    node.command = lambda **flags: wrapper + command(**{"memory_limit_bytes": None, **flags})


def imitate_machine(node, folder, memory_bytes):
    """Lets the node see `folder` as its control group."""
    (folder / "meminfo").write_text(f"MemTotal: {memory_bytes >> 10} kB\n")
    (folder / "memory").symlink_to(".")  # for cgroup v1
    use_mounts(node, 'mount --bind "$0" /sys/fs/cgroup && mount --bind "$0/meminfo" /proc/meminfo', folder)


def put_some(node, count):
    for number in range(count):
        node.client.put(b"%d" % number, RANDOM, timeout_s=60)


def get_all(node):
    for number in range(VALUES):
        assert node.client.range(b"%d" % number, timeout_s=60).kvs[0].value == RANDOM


@pytest.mark.parametrize("memory_bytes", [LIMIT, 2 << 30, 1 << 40])
def test_the_memory_of_any_machine_is_a_limit(make_cluster, tmp_path, memory_bytes):
    node = make_cluster(1).nodes[0]
    imitate_machine(node, tmp_path, memory_bytes)
    assert node.start().wait_ready().metric("raftkv_memory_limit_bytes") == memory_bytes


@pytest.mark.quiet
def test_six_lists_of_900_mb_that_nobody_reads_fit_a_machine_of_2_gib(make_cluster, tmp_path):
    node = make_cluster(1, **STEADY).nodes[0]
    imitate_machine(node, tmp_path, 2 << 30)
    put_some(node.start().wait_ready(), 600)
    request = field(1, b"0") + field(2, b":")
    with contextlib.ExitStack() as clients:
        for _ in range(6):
            clients.enter_context(node.open_socket(node.client_port, http2=True)).sendall(
                b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, b"", 0) + begin(1, b"/etcdserverpb.KV/Range")
                + frame(DATA, prefix(len(request)) + request, flags=END_STREAM))
        wait_until(lambda: node.metric("raftkv_scan_slices_total") >= 1800, "three of the lists are read", 120)
        node.client.put(b"small", b"v")
        assert_peak_below(node, 2 << 30)


def test_full_caches_shrink_when_a_limit_is_set_and_grow_when_it_is_raised(make_cluster, tmp_path):
    node = make_cluster(1, **STEADY).nodes[0]
    imitate_machine(node, tmp_path, 64 << 30)
    assert node.start().wait_ready().metric("raftkv_memory_limit_bytes") == 64 << 30
    put_some(node, VALUES)
    get_all(node)
    assert node.memory("RssAnon") > LIMIT * 3 / 4

    (tmp_path / "memory.high").write_text(f"{LIMIT}\n")
    wait_until(lambda: node.metric("raftkv_memory_limit_bytes") == LIMIT, "the node notices the limit")
    wait_until(lambda: node.memory("RssAnon") < LIMIT / 2, "the node has given memory back", 60)
    pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # resets the peak
    put_some(node, 30)
    get_all(node)

    def list_some(_):
        with node.connect(120) as client:
            return len(client.prefix(b"1", limit=30).kvs)

    assert at_once(6, list_some) == [30] * 6
    assert_peak_below(node)

    (tmp_path / "memory.max").write_text(f"{8 * LIMIT}\n")
    (tmp_path / "memory.high").write_text("max\n")
    wait_until(lambda: node.metric("raftkv_memory_limit_bytes") == 8 * LIMIT, "the node notices the higher limit")
    get_all(node)
    assert node.memory("RssAnon") > LIMIT / 2


@pytest.mark.quiet
def test_a_snapshot_and_two_backups_at_once(make_cluster, tmp_path):
    limit = 128 << 20
    cluster = make_cluster(3, memory_limit_bytes=limit, snapshot_catchup_entries=1, replay_bytes_max=8 << 20,
                           heartbeat_ms=100, election_ms=3000).start()
    leader, late = cluster.leader(), cluster.follower()
    late.kill()
    for batch in range(500):
        # Values below 2 KiB lie in tables, and larger ones in blob files. Both are read ahead.
        puts = [op_put(b"%d/%d" % (n, batch), RANDOM[n * 2500:n * 2500 + (1900 if n % 4 else 2500)])
                for n in range(100)]
        leader.client.txn(success=puts, timeout_s=60)
    late.start()
    at_once(2, lambda n: raftkvctl([leader], "snapshot", "save", tmp_path / str(n), timeout_s=120))
    cluster.wait_converged(timeout_s=120)
    assert late.metric("raftkv_snapshots_received_total")
    for node in cluster.nodes:
        assert_peak_below(node, limit)


@pytest.mark.parametrize("limit, writers", [(96 << 20, 1), pytest.param(LIMIT, 80, marks=pytest.mark.quiet)])
def test_a_long_log_with_a_cut_off_write_starts_under_a_small_limit(make_cluster, tmp_path, limit, writers):
    node = make_cluster(1, **STEADY).nodes[0]
    # With these flags nothing is flushed, as if applying had been slow.
    node.start(replay_bytes_max=1 << 32, replay_ms_max=600_000, memtable_bytes=1 << 30,
               memory_limit_bytes=None).wait_ready()

    def write(writer):
        for number in range(writer, 80, writers):
            wait_until(lambda: attempt(node.client.put, b"%d" % number, RANDOM, timeout_s=60), "the put is taken", 60)

    at_once(writers, write)
    node.kill()
    wal = max(node.db_dir.glob("*.log"))
    written = wal.read_bytes().rstrip(b"\0")
    assert len(written) > 96 << 20
    wal.write_bytes(written + written[:20])

    node.start(memory_limit_bytes=limit).wait_ready(120)
    node.wait_for_log("a crash cut off a write")
    assert node.client.range(b"0", range_end=b"a", count_only=True).count == 80
    assert not any(each.is_dir() for each in node.db_dir.iterdir())
    assert_peak_below(node, limit)
    raftkvctl([node], "snapshot", "save", tmp_path / "snapshot", timeout_s=120)
    assert_peak_below(node, limit)


def test_a_node_without_proc_does_not_take_its_memory_for_full(make_cluster, tmp_path):
    node = make_cluster(1).nodes[0]
    # The kernel's record of a process's peak size survives exec.
    use_mounts(node, 'mount --bind "$0" /proc && large=$(yes | head -c 300000000)', tmp_path)
    node.start(memory_limit_bytes=LIMIT).wait_ready(60).client.put(b"k", RANDOM)
    assert node.http_get("/v1/kv/k") == (200, RANDOM)
