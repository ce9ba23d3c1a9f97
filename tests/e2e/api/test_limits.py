"""What one client may cost a node, and with it everybody else: descriptors, memory, connections."""

import contextlib
import socket
import ssl

import grpc
import pytest
from etcd3 import etcdrpc as rpc
from harness import production
from harness.certificates import Authority
from harness.client import attempt
from harness.lease import Leases
from harness.raw_grpc import DATA, RESET, RawGrpc, begin, frame, prefix
from harness.tiers import assert_memory_below, generous
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = pytest.mark.raftkv_only

Code = grpc.StatusCode
MEBIBYTE = 1 << 20


@pytest.fixture
def many_connections():
    """connect(port, count): that many sockets, which say nothing and are closed with the test."""
    sockets = []

    def connect(port, count):
        made = [socket.create_connection(("127.0.0.1", port)) for _ in range(count)]
        sockets.extend(made)
        return made

    yield connect
    for each in sockets:
        each.close()


def is_closed(connection):
    """Whether the other end has closed it."""
    connection.setblocking(False)
    try:
        while connection.recv(4096):  # gRPC's settings come first
            pass
        return True
    except BlockingIOError:
        return False
    except ConnectionResetError:
        return True


def fill_log_files(client, count=40):
    """Writes until the database needs files that it had not."""
    for i in range(count):
        client.put(b"fill%d" % i, bytes(512 << 10))


# Descriptors.


@pytest.mark.deadline(240)
def test_idle_clients_end_no_node(make_cluster, many_connections):
    """With no more descriptors than clients there are, on all members at once."""
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000, memtable_bytes=MEBIBYTE, wal_bytes_max=4 * MEBIBYTE)
    for node in cluster.nodes:
        node.open_files = (1024, 1024)
    cluster.start()
    for node in cluster.nodes:
        node.client.put(b"before", b"")
        many_connections(node.client_port, 1200)
        many_connections(node.http_port, 400)
    fill_log_files(cluster.leader().client)
    # Its peers can connect to it anew, and it to them.
    restarted = cluster.follower()
    restarted.kill()
    restarted.start().wait_ready()
    for node in cluster.nodes:
        node.wait_ready()
    flooded = cluster.others(restarted)[0]
    assert 'raftkv_connections_refused_total{from="client"}' in flooded.http_get(
        "/metrics")[1].decode()
    flooded.wait_for_log("refused a client connection")
    assert flooded.log_text().count("refused a client connection") == 1


@pytest.mark.deadline(120)
def test_who_comes_too_late_is_refused_at_once(make_cluster, many_connections):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    node.open_files = (1024, 1024)
    cluster.start()
    held = many_connections(node.client_port, 1200)
    wait_until(lambda: is_closed(held[-1]), "the last connection is closed")
    assert not is_closed(held[0])
    for connection in held:
        connection.close()
    with node.connect() as late:
        wait_until(lambda: puts(late), "a new client is served once the others have gone")


def puts(client):
    return attempt(client.put, b"k", b"v")


@pytest.mark.deadline(120)
def test_the_soft_limit_is_raised(make_cluster, many_connections):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    node.open_files = (1024, 4096)
    cluster.start()
    held = many_connections(node.client_port, 1200)
    # On a busy machine it takes seconds until all have been greeted, and this client is the last.
    wait_until(lambda: puts(node.client), "another client is served")
    assert node.metric("process_max_fds") == 4096
    assert node.metric("process_open_fds") > 1200
    assert not any(is_closed(connection) for connection in held)


def test_too_few_descriptors_to_run(make_cluster):
    node = make_cluster(1).nodes[0]
    node.open_files = (512, 512)
    node.start()
    assert node.process.wait(10) == 1
    node.wait_for_log("ulimit -n")
    assert not node.data_dir.exists()


# Compressed messages.


@pytest.mark.parametrize("algorithm", [grpc.Compression.Gzip, grpc.Compression.Deflate])
@pytest.mark.perf
def test_compressed_requests_are_unpacked_up_to_the_limit(make_cluster, algorithm):
    """A few kilobytes that would become 200 MB."""
    node = make_cluster(1).start().nodes[0]
    node.client.put(b"k", b"v")
    before = node.memory("VmHWM")
    bomb = rpc.PutRequest(key=b"k", value=bytes(200 * MEBIBYTE))
    put = rpc.KVStub(node.client.channel).Put
    with pytest.raises(grpc.RpcError) as error:
        put(bomb, timeout=30, compression=algorithm)
    assert error.value.code() == Code.RESOURCE_EXHAUSTED
    assert "unpack to too much" in error.value.details()
    # The connection is as good as before.
    assert node.client.get(b"k") == b"v"
    for value in (b"text " * 20, b"text " * 200_000):
        put(rpc.PutRequest(key=b"k", value=value), timeout=30, compression=algorithm)
        assert node.client.get(b"k") == value
    assert_memory_below(node.memory("VmHWM") - before, 50 * MEBIBYTE, loose=120 * MEBIBYTE)


@pytest.mark.perf
def test_compressed_messages_to_the_peers_port(make_cluster):
    node = make_cluster(1).start().nodes[0]
    before = node.memory("VmHWM")
    as_member = production.files().authority.credentials(production.files().member)
    with grpc.secure_channel(f"127.0.0.1:{node.peer_port}", as_member) as channel:
        for name in ("Members", "HashKv"):
            method = channel.unary_unary(f"/raftkv.peer.v1.Peer/{name}")
            with pytest.raises(grpc.RpcError) as error:
                method(bytes(200 * MEBIBYTE), timeout=30, compression=grpc.Compression.Gzip)
            assert error.value.code() == Code.UNIMPLEMENTED
        stream = channel.stream_stream("/raftkv.peer.v1.Peer/Stream")
        with pytest.raises(grpc.RpcError) as error:
            list(stream(iter([bytes(200 * MEBIBYTE)]), timeout=30,
                        compression=grpc.Compression.Gzip))
        assert error.value.code() == Code.UNIMPLEMENTED
    assert_memory_below(node.memory("VmHWM") - before, 50 * MEBIBYTE, loose=120 * MEBIBYTE)
    assert puts(node.client)


# Metadata.


@pytest.mark.parametrize("size, pieces", [(9 << 10, 1), (60 << 10, 1), (200 << 10, 100)])
def test_large_metadata_harms_no_other_call(make_cluster, size, pieces):
    node = make_cluster(1).start().nodes[0]
    metadata = [(f"header-{i}", "x" * (size // pieces)) for i in range(pieces)]
    kv = rpc.KVStub(node.client.channel)
    kv.Put(rpc.PutRequest(key=b"k", value=b"v"), timeout=generous(5))
    response = kv.Range(rpc.RangeRequest(key=b"k"), metadata=metadata, timeout=generous(5))
    assert response.kvs[0].value == b"v"
    assert kv.Range(rpc.RangeRequest(key=b"k"), timeout=generous(5)).kvs[0].value == b"v"


def test_more_metadata_than_is_taken(make_cluster):
    """It ends the connection, and the next call makes a new one."""
    node = make_cluster(1).start().nodes[0]
    kv = rpc.KVStub(node.client.channel)
    with pytest.raises(grpc.RpcError):
        kv.Range(rpc.RangeRequest(key=b"k"), metadata=[("header", "x" * MEBIBYTE)], timeout=generous(5))
    wait_until(lambda: puts(node.client), "the client is served again")


@pytest.mark.parametrize("port", ["client_port", "peer_port"])
@pytest.mark.perf
def test_metadata_without_end(make_cluster, port):
    """One header of 256 MB. gRPC's library would copy what it has of it with each piece that comes."""
    node = make_cluster(1).start().nodes[0]
    before = node.memory("VmHWM")
    settings, headers, continuation = 4, 1, 9
    literal_with_length = b"\x00\x01h\x7f\x81\xff\xff\x7f"
    with node.open_socket(getattr(node, port), http2=True) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settings, b"", 0) +
                           frame(headers, literal_with_length))
        with pytest.raises(production.BROKEN_OFF):
            for _ in range(10_000):
                connection.sendall(frame(continuation, bytes(16_000)))
    assert puts(node.client)
    assert_memory_below(node.memory("VmHWM") - before, 50 * MEBIBYTE, loose=120 * MEBIBYTE)


# Many calls and messages on one connection.

PUT = b"/etcdserverpb.KV/Put"
PIECE = bytes(200_000)
STREAMS = range(1, 8000, 2)  # with a piece each, they are 800 MB


def unfinished_messages():
    for stream in STREAMS:
        yield begin(stream, PUT) + frame(DATA, prefix(len(PIECE) + 1), stream)
    for stream in STREAMS:
        yield frame(DATA, PIECE, stream)


def unread_messages():
    for stream in STREAMS:
        yield (begin(stream, b"/grpc.health.v1.Health/Watch")
               + frame(DATA, prefix(0) + prefix(len(PIECE)) + PIECE, stream))


def long_headers():
    names = ("token", "authorization", "raftkv-client", "raftkv-sequence")
    for stream in STREAMS:
        yield begin(stream, PUT, **dict.fromkeys(names, b"x" * 50_000))


@pytest.mark.parametrize("attack", [unfinished_messages, unread_messages, long_headers])
@pytest.mark.perf
def test_a_connection_holds_a_limited_amount_of_memory(make_cluster, attack):
    node = make_cluster(1).start().nodes[0]
    before = node.memory("VmHWM")
    with RawGrpc(node) as connection:
        for number, frames in enumerate(attack()):
            connection.send(frames)
            if number % 16 == 0:
                connection.ping()
        assert puts(node.client)
    assert_memory_below(node.memory("VmHWM") - before, 500 * MEBIBYTE, loose=700 * MEBIBYTE)


def test_rapid_resets_end_the_connection(make_cluster):
    node = make_cluster(1).start().nodes[0]
    with RawGrpc(node) as connection:
        with contextlib.suppress(ConnectionError):
            connection.send(b"".join(begin(stream, PUT) + frame(RESET, bytes(4), stream)
                                     for stream in range(1, 100_000, 2)))
        assert connection.closed.wait(20)
    assert puts(node.client)


def test_thousands_of_renewals_at_once_are_all_answered(make_cluster):
    """etcd's Go client renews all its leases on one stream, without waiting for answers."""
    node = make_cluster(1).start().nodes[0]
    Leases(node.client).grant(600, 0x1234567890)
    request = rpc.LeaseKeepAliveRequest(ID=0x1234567890).SerializeToString()
    with RawGrpc(node) as connection:
        connection.send(begin(1, b"/etcdserverpb.Lease/LeaseKeepAlive")
                        + frame(DATA, (prefix(len(request)) + request) * 5000))
        wait_until(lambda: connection.data.count(request[1:]) == 5000, "all are answered")


def test_watches_beyond_the_limit_are_refused(make_cluster):
    node = make_cluster(1, max_watches=2).start().nodes[0]
    with WatchStream(node.client) as stream:
        first, _ = stream.create(b"a"), stream.create(b"b")
        stream.send(create_request={"key": b"c"})
        assert "--max-watches" in stream.next().cancel_reason
        stream.cancel(first.watch_id)
        assert stream.next().canceled
        assert stream.create(b"c" * 512).canceled, "one with a long key counts as two"
        assert not stream.create(b"c").canceled


@pytest.mark.deadline(120)
@pytest.mark.insecure("sets up TLS by itself")
def test_a_flood_of_tls_handshakes_changes_no_leader(make_cluster, many_connections, tmp_path):
    ca = Authority(tmp_path)
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000)
    cluster.credentials = ca.credentials()
    for node in cluster.nodes:
        node.serve_https(ca.issue(node.name))
    leader = cluster.start().leader()
    term = leader.status().raftTerm
    # Sending the same first message again costs the attacker nothing, and the node a signature.
    context, outgoing = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    context.set_alpn_protocols(["h2"])
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    hello = outgoing.read()
    for _ in range(3):
        flood = many_connections(leader.client_port, 1000)
        for connection in flood:
            connection.sendall(hello)
        assert all(connection.recv(1) == b"\x16" for connection in flood)
        for connection in flood:
            connection.close()
    assert leader.status().raftTerm == term


def test_a_call_ends_at_its_deadline_though_the_client_does_not_cancel_it(make_cluster):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=2000)
    leader = cluster.start().leader()
    for node in cluster.others(leader):
        node.pause()
    put = rpc.PutRequest(key=b"a").SerializeToString()
    with RawGrpc(leader) as connection:
        for stream, timeout, has_request in ((1, b"1H", True), (3, b"50m", True), (5, b"50m", False)):
            connection.send(begin(stream, b"/etcdserverpb.KV/Put", **{"grpc-timeout": timeout}))
            if has_request:
                connection.send(frame(DATA, prefix(len(put)) + put, stream))
        wait_until(lambda: connection.ended == {3, 5}, "the calls with short deadlines have ended", 5)
        assert not connection.data
        for node in cluster.others(leader):
            node.resume()
        wait_until(lambda: 1 in connection.ended, "the other call has ended")
