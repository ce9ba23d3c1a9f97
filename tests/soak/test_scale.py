"""Gives one node a million watches, and a million leases that all end at once."""

import contextlib
import json
import subprocess
import time

import pytest
from harness.cluster import BIN_DIR
from harness.wait import wait_until

pytestmark = pytest.mark.insecure("measures set-ups of its own")

MILLION = 1_000_000


@pytest.fixture
def node(make_cluster):
    return make_cluster(1, heartbeat_ms=100, election_ms=1000).start().nodes[0]


@contextlib.contextmanager
def holding(node, *arguments):
    with subprocess.Popen([BIN_DIR / "raftkv-watch-bench", *arguments, f"--endpoints={node.address}"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert json.loads(process.stdout.readline())["count"] == MILLION
        memory = node.metric("process_resident_memory_bytes")
        print(f"\nthe node takes {memory / 1e6:.0f} MB")
        assert memory < 1.5e9
        yield


def p99_of_puts_us(node):
    return json.loads(subprocess.check_output([
        BIN_DIR / "raftkv-bench", "put", f"--endpoints={node.address}", "--clients=64", "--connections=8",
        "--seconds=8", "--warmup=0", "--format=json"]))["p99_us"]


@pytest.mark.deadline(300)
def test_a_million_watches_on_ten_thousand_streams(node):
    with holding(node, "idle", f"--watchers={MILLION}", "--streams=10000", "--connections=100"):
        assert node.metric("raftkv_watches") == MILLION
        node.client.put(b"k", b"v")
    wait_until(lambda: node.metric("raftkv_watches") == 0, "the watches are gone", 60, poll_s=0.5)


@pytest.mark.deadline(900)
def test_a_million_leases_end_without_doubling_the_p99_of_puts(node):
    with holding(node, "hold", f"--leases={MILLION}", "--seconds=150"):
        before = p99_of_puts_us(node)
    assert node.metric("raftkv_leases_expired_total") == 0, "this machine needs longer leases"
    wait_until(lambda: node.metric("raftkv_leases_overdue"), "the leases end", 170, poll_s=0.2)
    begin = time.monotonic()
    during = p99_of_puts_us(node)
    wait_until(lambda: node.metric("raftkv_leases") == 0, "all have ended", 600, poll_s=0.5)
    print(f"p99: {before} us before, {during} us while they end, which took {time.monotonic() - begin:.0f} s")
    assert node.client.prefix(b"leased/", count_only=True, timeout_s=60).count == 0
    assert during < 2 * before
