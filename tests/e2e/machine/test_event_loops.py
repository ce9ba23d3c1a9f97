"""On a large machine, clients are spread over event loops. What holds for one client holds among them."""

import collections
import contextlib
import functools
import os
import pathlib
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import auth
from harness.certificates import Authority
from harness.client import Client
from harness.sanitizers import SANITIZED
from harness.tiers import generous
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = pytest.mark.raftkv_only

POOLS = {"reader", "range-reader", "scanner", "logins", "handshake", "http", "http-pieces"}


def threads_of(node):
    """Returns how often each thread has waited, by name."""
    threads = collections.defaultdict(list)
    for task in sorted(pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()):
        with contextlib.suppress(OSError):
            words = (task / "status").read_text().split()
            threads[words[1]].append(int(words[words.index("voluntary_ctxt_switches:") + 1]))
    return threads


def name_of(task):
    with contextlib.suppress(OSError):  # it has just ended
        return (task / "comm").read_text().strip()


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


def two_on_each_loop(stack, node):
    clients = [stack.enter_context(node.connect(generous(10))) for _ in range(8)]
    for client in clients:
        client.status()
    return clients


@pytest.mark.parametrize(("processors", "loops"), [(1, 0), (2, 0), (3, 2), (16, 8)])
def test_loops_follow_the_processors(make_cluster, processors, loops):
    node = make_cluster(1, processors=processors).start().nodes[0]
    node.client.put(b"k", b"v")
    assert node.client.get(b"k") == b"v"
    assert len(threads_of(node)["client-loop"]) == loops
    assert node.stop()[0] == 0


@pytest.mark.parametrize("tier", [pytest.param("main", marks=pytest.mark.journey), "e2e"])
def test_nodes_have_the_loops_that_the_tier_asks_for(make_cluster, tier: str) -> None:
    if "ETCD_PROCESSORS" not in os.environ:
        pytest.skip("ctest sets the number of processors")
    processors = int(os.environ.get("RAFTKV_PROCESSORS") or (8 if tier == "e2e" or SANITIZED else 2))
    node = make_cluster(1).start().nodes[0]
    assert (len(threads_of(node)["client-loop"]) > 1) == (processors > 2)


@pytest.mark.journey
def test_a_write_on_one_loop_is_read_on_all(make_cluster, stack):
    cluster = make_cluster(3, processors=8, heartbeat_ms=100, election_ms=2000).start()
    follower = cluster.follower()
    writers, readers = two_on_each_loop(stack, cluster.leader()), two_on_each_loop(stack, follower)
    before = threads_of(follower)["client-loop"]

    def write_and_read(number):
        for turn in range(40):
            writers[number].put(b"%d" % number, b"%d" % turn)
            assert readers[(number + turn) % 8].get(b"%d" % number) == b"%d" % turn

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(write_and_read, range(8)))
    assert [now > then + 5 for now, then in zip(threads_of(follower)["client-loop"], before)] == [True] * 4


def test_all_watchers_see_one_order(make_cluster, stack):
    clients = two_on_each_loop(stack, make_cluster(1, processors=8).start().nodes[0])
    streams = [stack.enter_context(WatchStream(client)) for client in clients]
    for stream in streams:
        stream.create(b"k", b"l")
    with ThreadPoolExecutor(8) as pool:
        written = sorted(pool.map(lambda n: (clients[n % 8].put(b"k%d" % n, b"").header.revision, n), range(400)))
    for stream in streams:
        assert [(event.kv.mod_revision, int(event.kv.key[1:])) for event in stream.events(400)] == written


def test_a_revoked_right_is_gone_on_all_loops(make_cluster, stack):
    node = make_cluster(1, processors=8, bcrypt_cost=4).start().nodes[0]
    clients = two_on_each_loop(stack, node)
    root, user = auth.enable(node.client)
    clients = [client.with_metadata(*user.metadata) for client in clients]
    streams = [stack.enter_context(WatchStream(client)) for client in clients]
    for client, stream in zip(clients, streams):
        assert not stream.create(b"a", b"b").canceled
        assert auth.outcome(client.get, b"aa") == auth.OK
    auth.Auth(root).UserRevokeRole(name="u", role="r")
    assert {auth.outcome(client.get, b"aa", serializable=True) for client in clients} == {auth.DENIED}
    root.put(b"aa", b"secret")
    for stream in streams:
        end = stream.next()
        assert end.canceled and not end.events


def test_the_limit_of_watches_counts_all_loops(make_cluster, stack):
    clients = two_on_each_loop(stack, make_cluster(1, processors=8, max_watches=5).start().nodes[0])
    refused = [stack.enter_context(WatchStream(client)).create(b"k").canceled for client in clients]
    assert refused == [False] * 5 + [True] * 3


def test_the_limit_of_requests_counts_all_loops(make_cluster, stack):
    cluster = make_cluster(2, processors=8, max_inflight_requests=5, heartbeat_ms=100, election_ms=3000).start()
    clients = two_on_each_loop(stack, cluster.leader())
    cluster.follower().pause()
    reads = [auth.begin(client.channel, "KV/Range", key=b"k") for client in clients]
    wait_until(lambda: sum(read.done() and "too many requests" in read.details() for read in reads) >= 3,
               "three reads are refused")


@pytest.mark.insecure("sets up TLS by itself")
def test_handshakes_side_by_side_with_clients_that_leave(make_cluster, tmp_path):
    authority = Authority(tmp_path)
    certificate = authority.issue("both")
    cluster = make_cluster(1, processors=8)
    node = cluster.nodes[0]
    node.serve_https(certificate, trusted_ca_file=authority.cert, client_cert_auth="true")
    cluster.start()
    context = ssl.create_default_context(cafile=authority.cert)

    def visit(number):
        with socket.create_connection(("127.0.0.1", node.client_port)) as plain, context.wrap_socket(
                plain, server_hostname="localhost", do_handshake_on_connect=False) as leaving:
            leaving.setblocking(False)
            with contextlib.suppress(ssl.SSLError):
                leaving.do_handshake()
        with Client(node.address, generous(10), credentials=authority.credentials(certificate)) as client:
            return client.put(b"%d" % number, b"").header.revision

    with ThreadPoolExecutor(8) as pool:
        assert len(set(pool.map(visit, range(40)))) == 40
    with Client(node.address, credentials=authority.credentials()) as stranger:
        assert auth.outcome(stranger.get, b"0") != auth.OK
    assert node.stop()[0] == 0


def test_idle_pools_hold_no_threads(make_cluster):
    node = make_cluster(1, processors=8).start().nodes[0]
    for number in range(8):
        node.client.put(b"k%d" % number, bytes(500_000))
    for _ in range(2):
        assert len(node.client.prefix(b"k").kvs) == 8
        assert node.http_get("/v1/kv/k1")[0] == 200
        wait_until(lambda: POOLS.isdisjoint(threads_of(node)), lambda: f"pools are empty: {list(threads_of(node))}")


def test_passwords_get_a_fair_share_of_a_busy_machine(make_cluster):
    node = make_cluster(1, bcrypt_cost=4).start().nodes[0]
    auth.Auth(node.client).UserAdd(name="u", password=auth.PASSWORD)
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    hasher = next(int(task.name) for task in tasks if name_of(task) == "logins")
    for priority in (os.sched_getscheduler, functools.partial(os.getpriority, os.PRIO_PROCESS)):
        assert priority(hasher) == priority(node.process.pid)
