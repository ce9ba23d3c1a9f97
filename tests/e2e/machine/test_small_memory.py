"""Under a limit of 256 MiB, work waits or is refused, and the node stays below the limit."""

import collections
import contextlib
import json
import os
import random
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import auth, gateway
from harness.client import RpcFailed, op_put
from harness.cluster import BIN_DIR
from harness.sanitizers import SANITIZED
from harness.tools import raftkvctl
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120),
              pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")]

LIMIT = 256 << 20
KEYS = 10_000
SECONDS = float(os.environ.get("RAFTKV_MIX_SECONDS", "5"))
RANDOM = random.Random(1).randbytes(1_400_000)


def load(node, prefix, keys=KEYS, size=6000):
    for first in range(0, keys, 100):
        node.client.txn(success=[op_put(prefix + b"%06d" % n, RANDOM[n:n + size]) for n in range(first, first + 100)],
                        timeout_s=60)


def assert_within_limit(node):
    # The kernel can drop the pages of programs and libraries.
    most = node.memory("VmHWM") - node.memory("RssFile")
    print(f"{node} has held {most >> 20} MiB")
    assert most < LIMIT


def list_all(client, node):
    assert len(client.prefix(b"pods/").kvs) == KEYS


def list_a_page(client, node):
    assert len(client.prefix(b"pods/", limit=500).kvs) == 500


def curl_range(node, body, *options, times=1):
    """The mix can hold Python's interpreter for seconds, and a node ends a TLS handshake that stalls for ten."""
    command = ["curl", "--silent", "--show-error", "--http1.1", "--max-time", "120", "--data", json.dumps(body),
               *options, f"{node.client_url}/v3/kv/range?[1-{times}]"]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout


def list_as_json(client, node):
    body = {"key": gateway.b64(b"pods/"), "range_end": gateway.b64(b"pods0"), "limit": 1000}
    assert len(json.loads(curl_range(node, body))["kvs"]) == 1000


def many_at_once(client, method, **fields):
    calls = [auth.begin(client.channel, method, key=b"large/%d" % (n % 4), **fields) for n in range(30)]
    errors = [RpcFailed(call) for call in calls if call.exception()]
    assert {error.text for error in errors} <= {"etcdserver: too many requests"}
    if len(errors) == len(calls):
        raise errors[0]


def put_large(client, node):
    many_at_once(client, "KV/Put", value=RANDOM)


def get_large(client, node):
    many_at_once(client, "KV/Range")


def get_large_as_json(client, node):
    def get_ten(number):
        return curl_range(node, {"key": gateway.b64(b"large/%d" % number)}, "--parallel", "--parallel-immediate",
                          "--output", os.devnull, "--write-out", "%{http_code}\n", times=10).split()

    with ThreadPoolExecutor(4) as pool:
        statuses = sum(pool.map(get_ten, range(4)), [])
    assert len(statuses) == 40 and set(statuses) <= {b"200", b"429"}


def put_small(client, node):
    client.put(b"small", b"v")
    time.sleep(0.02)


def back_up(client, node):
    file = node.cluster.dir / "snapshot"
    patience = "--dial-timeout=60s"  # the mix takes all processors
    raftkvctl([node], "snapshot", "save", file, patience, timeout_s=200)
    file.unlink()
    subprocess.run(["etcdctl", "--endpoints", node.address, patience, "snapshot", "save", file], check=True,
                   capture_output=True)
    file.unlink()


def run_mix(node, works):
    """Repeats each work on a connection of its own. Returns how often each has succeeded."""
    end = time.monotonic() + SECONDS
    done = collections.Counter()

    def repeat(work):
        with node.connect(200) as client:
            while time.monotonic() < end or not done[work.__name__]:
                try:
                    work(client, node)
                    done[work.__name__] += 1
                except RpcFailed as error:
                    assert error.text == "etcdserver: too many requests"
                    time.sleep(0.1)

    with ThreadPoolExecutor(len(works)) as pool:
        list(pool.map(repeat, works))
    return done


def test_six_lists_wait_for_each_other(make_cluster):
    node = make_cluster(1, memory_limit_bytes=LIMIT).start().nodes[0]
    load(node, b"pods/")
    together = threading.Barrier(6)

    def list_with_the_others(_):
        with node.connect(200) as client:
            together.wait()
            list_all(client, node)

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(list_with_the_others, range(6)))
    assert_within_limit(node)


def test_a_list_beyond_the_budget_is_served(make_cluster):
    node = make_cluster(1, memory_limit_bytes=LIMIT).start().nodes[0]
    load(node, b"pods/", 2 * KEYS)
    node.stop()
    answer = node.start().wait_ready().client.prefix(b"pods/", timeout_s=60)
    assert len(answer.kvs) == 2 * KEYS
    assert answer.ByteSize() > node.metric("raftkv_memory_pool_bytes") > 0
    assert_within_limit(node)


@pytest.mark.parametrize("processors", [2, 8])
def test_lists_slow_watchers_large_puts_and_backups_at_once(make_cluster, tmp_path, processors):
    cluster = make_cluster(1, memory_limit_bytes=LIMIT, processors=processors, backup_to=tmp_path,
                           heartbeat_ms=100, election_ms=5000)
    node = cluster.start().nodes[0]
    load(node, b"pods/")
    with contextlib.ExitStack() as stack:
        for number in range(100):
            client = stack.enter_context(node.connect(options={"grpc.http2.bdp_probe": 0}))
            stream = stack.enter_context(WatchStream(client))
            stream.pause()
            stream.create(b"a", b"z", start_revision=number % 2 * number, prev_kv=True)
        print(run_mix(node, [list_all, list_a_page, list_as_json, put_large, get_large] * 3 +
                      [get_large_as_json, put_small, back_up]))
    assert_within_limit(node)


def test_followers_stay_below_the_limit_while_they_catch_up(make_cluster):
    cluster = make_cluster(3, memory_limit_bytes=LIMIT, heartbeat_ms=100, election_ms=3000).start()
    late, other = cluster.others(cluster.leader())
    late.pause()
    run_mix(other, [put_large] * 4)
    late.resume()
    cluster.wait_converged(timeout_s=120)
    for node in cluster.nodes:
        assert_within_limit(node)


def test_watchers_that_stop_reading_do_not_hold_up_one_that_reads(make_cluster):
    node = make_cluster(1, memory_limit_bytes=LIMIT).start().nodes[0]
    with contextlib.ExitStack() as stack:
        for number in range(4):
            client = stack.enter_context(node.connect(options={"grpc.http2.bdp_probe": 0}))
            stream = stack.enter_context(WatchStream(client))
            stream.pause()
            stream.create(b"stalled/%d" % number, prev_kv=True)
            for _ in range(6):
                node.client.put(b"stalled/%d" % number, RANDOM)
        reader = stack.enter_context(WatchStream(node.client))
        reader.create(b"read", prev_kv=True)
        for _ in range(3):
            revision = node.client.put(b"read", RANDOM).header.revision
            assert reader.events(1)[0].kv.mod_revision == revision


def test_writes_that_wait_do_not_block_small_reads_over_the_gateway(make_cluster):
    cluster = make_cluster(2, memory_limit_bytes=LIMIT, heartbeat_ms=100, election_ms=5000).start()
    leader, follower = cluster.leader(), cluster.follower()
    follower.pause()
    with ThreadPoolExecutor(20) as pool:
        puts = [pool.submit(gateway.ask, leader, "/v3/kv/put", {"key": gateway.b64(b"k")}) for _ in range(20)]
        wait_until(lambda: leader.metric("etcd_server_proposals_pending") >= 20, "all puts are proposed")
        gateway.get(leader, "/v3/kv/range", {"key": gateway.b64(b"k"), "serializable": True})
        assert not any(put.done() for put in puts)
        follower.resume()


def test_a_limit_in_the_wrong_unit_is_refused():
    result = subprocess.run([BIN_DIR / "raftkvd", "--memory-limit-bytes=512"], capture_output=True, text=True,
                            timeout=60)
    assert result.returncode == 2 and "256 MiB are 268435456" in result.stderr
