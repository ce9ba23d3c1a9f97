"""What clients keep open or leave behind is refused before a node passes its memory limit. Probes still work."""

import contextlib
import resource
import socket
import ssl

import pytest
from harness import auth
from harness.certificates import Authority
from harness.client import attempt, error_of
from harness.lease import Leases
from harness.raw_grpc import DATA, END_STREAM, SETTINGS, RawGrpc, begin, frame, prefix
from harness.tools import run_raftkvctl
from harness.wait import wait_until
from memory_limit import MARKS, RANDOM, assert_peak_below, field, limited_node, refusals

pytestmark = MARKS

SMALL = 96 << 20  # is reached sooner than 256 MiB


def call(stream, path, request, flags=END_STREAM):
    return begin(stream, path) + frame(DATA, prefix(len(request)) + request, stream, flags)


def lasting(node, use):
    return node.metric(f'raftkv_memory_lasting_bytes{{by="{use}"}}')


def allow_many_files():
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files_max < 8192:
        pytest.skip("needs 8,192 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))


def assert_probes_work(node):
    wait_until(node.ready, "the node is ready", 60)
    doctor = run_raftkvctl([node], "doctor")
    assert doctor.stdout and not doctor.stderr, doctor


GET = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, b"", 0) + call(1, b"/etcdserverpb.KV/Range", field(1, b"k"))
LONG_HEAD = b"GET /version HTTP/1.1\r\n" + b"Cookie: %s\r\n" % (b"c" * 60) * 900


@pytest.mark.parametrize("first_bytes, count, uses_tls",
                         [(GET, 6500, False), pytest.param(GET, 1500, True, marks=pytest.mark.quiet),
                          (LONG_HEAD, 1500, False)],
                         ids=["grpc", "tls", "http"])
@pytest.mark.insecure("sets up TLS by itself")
def test_too_many_connections_leave_those_before_them_alone(make_cluster, tmp_path, first_bytes, count, uses_tls):
    allow_many_files()
    node = limited_node(make_cluster, limit=SMALL)
    authority = Authority(tmp_path)
    context = ssl.create_default_context(cafile=authority.cert)
    if uses_tls:
        node.serve_https(authority.issue("server"), listen_client_urls=f"http://{node.address},https://{node.address}")
    node.start().wait_ready().client.put(b"k", RANDOM[:30_000])
    with contextlib.ExitStack() as stack:
        early = stack.enter_context(RawGrpc(node))
        for _ in range(count):
            with contextlib.suppress(ConnectionError, ssl.SSLError):
                connection = stack.enter_context(socket.create_connection(("127.0.0.1", node.client_port), 60))
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if uses_tls:
                    connection = stack.enter_context(context.wrap_socket(connection, server_hostname="127.0.0.1"))
                connection.sendall(first_bytes)
                if first_bytes is GET:
                    connection.recv(1)
        early.send(call(1, b"/etcdserverpb.KV/Range", field(1, b"k")))
        wait_until(lambda: RANDOM[:30_000] in early.data, "the first connection is served")
        assert_probes_work(node)
        assert_peak_below(node, SMALL)
        wait_until(lambda: refusals(node, "clients"), "the refusals are counted")
    wait_until(lambda: lasting(node, "clients") < 1 << 20, "the connections' memory is free")


@pytest.mark.insecure("its count of connections is that without TLS")
def test_connections_borrow_memory_that_is_free(make_cluster):
    allow_many_files()
    node = limited_node(make_cluster).start().wait_ready()
    with contextlib.ExitStack() as stack:
        for _ in range(5000):
            connection = stack.enter_context(node.open_socket(node.client_port, 60))
            connection.sendall(GET)
            assert connection.recv(1)
        node.client.put(b"k", b"v", timeout_s=60)
        assert_probes_work(node)
        assert refusals(node, "clients") == 0
        assert_peak_below(node)


def test_rest_reports_a_watch_beyond_a_limit_as_429(make_cluster):
    node = limited_node(make_cluster, max_watches=1).start().wait_ready()
    with contextlib.closing(node.open_http(timeout_s=60)) as rest:
        rest.request("GET", "/v1/watch?key=" + "k" * 600)  # so long a key counts as two watches
        with rest.getresponse() as response:
            assert response.status == 429 and b"too many watches" in response.read()


@pytest.mark.parametrize("path, message, count", [
    (b"/etcdserverpb.Watch/Watch", field(3), 15_000),
    (b"/etcdserverpb.Lease/LeaseKeepAlive", b"\x08\x01", 15_000),
    (b"/v3lockpb.Lock/Lock", field(1, b"n" * 100_000) + b"\x10\x02", 100)], ids=["watch", "renewal", "lock"])
def test_too_many_open_calls_leave_room_for_puts(make_cluster, path, message, count):
    node = limited_node(make_cluster, limit=SMALL).start().wait_ready()
    for lease in 1, 2:
        node.client.invoke("Lease/LeaseGrant", ID=lease, TTL=600)
    node.client.put(b"n" * 100_000 + b"/1", b"holds the lock", lease=1)
    with contextlib.ExitStack() as stack:
        for _ in range(3):
            connection = stack.enter_context(RawGrpc(node))
            for number in range(count):
                connection.send(call(2 * number + 1, path, message, flags=0))
                if number % (count // 50) == 0:
                    connection.ping()
        node.client.put(b"k", b"v", timeout_s=60)
        assert_probes_work(node)
        assert_peak_below(node, SMALL)
        # Streams of watches also have a share of their own, which is smaller.
        wait_until(lambda: refusals(node, "clients") + node.metric("raftkv_watches_refused_total"),
                   "the refusals are counted")
        wait_until(lambda: b"_memory'" in run_raftkvctl([node], "doctor").stdout, "doctor names the limit")
    wait_until(lambda: lasting(node, "clients") < 1 << 20, "the calls' memory is free", 60)


def test_renewals_that_wait_for_a_leader_stay_within_the_limit(make_cluster):
    """A member reads up to 1,000 renewals ahead on each stream."""
    cluster = make_cluster(2, memory_limit_bytes=SMALL, processors=2, heartbeat_ms=100, election_ms=3000).start()
    leader, node = cluster.leader(), cluster.follower()
    Leases(leader.client).grant(600, 1)
    leader.pause()
    renewals = b"".join(begin(stream, b"/etcdserverpb.Lease/LeaseKeepAlive")
                        + frame(DATA, (prefix(2) + b"\x08\x01") * 1000, stream) for stream in range(1, 20, 2))
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(RawGrpc(node)) for _ in range(40)]
        for connection in connections:
            # The member may close connections whose unread requests take too much.
            with contextlib.suppress(ConnectionError):
                connection.send(renewals + call(21, b"/no.such/Method", b""))
        wait_until(lambda: all(21 in each.ended or each.closed.is_set() for each in connections), "all have arrived")
    leader.resume()
    assert wait_until(lambda: attempt(Leases(node.client).keep_alive, 1), "the lease is renewed", 60) == 600
    assert_peak_below(node, SMALL)
    wait_until(lambda: lasting(node, "clients") < 1 << 20, "the calls' memory is free", 60)


@pytest.mark.quiet
def test_leases_are_refused_until_some_are_revoked(make_cluster):
    limit = 64 << 20
    node = limited_node(make_cluster, limit=limit).start().wait_ready()
    leases = Leases(node.client)
    early = [leases.grant(3600).ID for _ in range(2000)]
    grants = b"".join(call(n, b"/etcdserverpb.Lease/LeaseGrant", b"\x08\x90\x1c") for n in range(1, 2000, 2))
    for _ in range(270):
        with RawGrpc(node) as connection:
            connection.send(grants)
            wait_until(lambda: len(connection.ended) == 1000, "all grants are answered", 60)
    assert "no room for more leases" in error_of(leases.grant, 3600)[1]
    assert refusals(node, "leases")
    assert_probes_work(node)
    for lease in early:
        leases.revoke(lease)
    wait_until(lambda: attempt(leases.grant, 3600), "a lease is granted again")
    assert_peak_below(node, limit)


def test_permissions_are_refused_until_some_are_deleted(make_cluster):
    node = limited_node(make_cluster, limit=SMALL).start().wait_ready()
    users = auth.Auth(node.client)
    roles = [f"r{number}" for number in range(80)]
    for role in roles:
        users.RoleAdd(name=role)
    told = [auth.outcome(users.RoleGrantPermission, name=role, perm={"key": RANDOM}) for role in roles]
    assert_peak_below(node, SMALL)
    assert told[0] == "OK" and "no room for more users, roles or permissions" in str(told[-1])
    assert refusals(node, "users")
    for role in roles[:-1]:
        users.RoleDelete(role=role)
    wait_until(lambda: attempt(users.RoleGrantPermission, name=roles[-1], perm={"key": RANDOM}), "there is room again")
