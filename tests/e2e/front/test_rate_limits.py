"""`raftkvctl limit` slows one client down, on every protocol, and nobody else.

A busy machine makes everything slower, so these tests bound times only from below.
"""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from harness import auth, gateway
from harness.client import error_of, op_delete, op_put, op_range, rpc
from harness.gateway import b64
from harness.lease import Leases
from harness.sanitizers import patient
from harness.services import Service
from harness.tools import asked, raftkvctl, run_raftkvctl, wait_for_event
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = pytest.mark.raftkv_only

OWN = "--address=127.0.0.1"
AS_ROOT = f"--user=root:{auth.ROOT_PASSWORD}"


@pytest.fixture
def single(make_cluster):
    return make_cluster(1).start().nodes[0]


def limit(node, *flags):
    return raftkvctl([node], "limit", "set", *flags)


def rest(node, method, path, body=None, source="127.0.0.1"):
    connection = node.open_http(node.client_port, patient(20), source)
    with contextlib.closing(connection):
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read()


def put_from_elsewhere(node, key, value):
    assert rest(node, "PUT", f"/v1/kv/{key}?upsert=true", value, source="127.0.0.2")[0] == 200


def delayed(node):
    return node.metric("raftkv_rate_limit_delayed_total")


def test_calls_of_all_protocols_share_one_rate_and_wait_for_it(single):
    assert "limited to 20 requests/s at each member" in limit(single, OWN, "--requests=20")
    calls = [lambda: single.client.put(b"k", b"v", timeout_s=30),
             lambda: gateway.get(single, "/v3/kv/put", {"key": b64(b"k")}),
             lambda: rest(single, "PUT", "/v1/kv/k?upsert=true", b"v")[0] == 200,
             lambda: list(Service(single.client, "etcdserverpb.KV").stream("RangeStream", key=b"k"))] * 15
    start = time.monotonic()
    with ThreadPoolExecutor(30) as pool:
        assert all(pool.map(lambda each: each(), calls))
    assert time.monotonic() - start > 1.9  # the first 21 pass at once
    assert single.metric("raftkv_rate_limit_refused_total") == 0


def test_a_client_far_over_its_rate_is_refused_but_keeps_its_leases(single):
    leases = Leases(single.client)
    lease = leases.grant(600).ID
    limit(single, OWN, "--bytes=1kB")
    single.client.put(b"large", bytes(1_000_000))  # passes, and takes 1,000 s to pay for
    code, text = error_of(single.client.put, b"k", b"v")
    assert code == grpc.StatusCode.RESOURCE_EXHAUSTED
    assert "the address 127.0.0.1 is limited to 1000 bytes per second" in text
    for method, path in (("PUT", "/v1/kv/k?upsert=true"), ("GET", "/v1/watch?key=k"), ("POST", "/v3/kv/range")):
        status, body = rest(single, method, path)
        assert status == 429 and b"is limited to" in body, path
    assert single.metric("raftkv_rate_limit_refused_total") == 4
    assert rest(single, "GET", "/v1/kv/k", source="127.0.0.2")[0] == 404

    assert leases.keep_alive(lease) == 600
    gateway.get(single, "/v3/lease/revoke", {"ID": lease})
    assert single.ready() and single.status()
    limited = {row["client"]["address"]: bool(row["limits"]) for row in asked(single, "clients")["clients"]}
    assert limited == {"127.0.0.1": True, "127.0.0.2": False}
    assert "LIMIT" in raftkvctl([single], "clients")
    raftkvctl([single], "limit", "remove", OWN)
    single.client.put(b"k", b"v")
    assert raftkvctl([single], "limit", "list") == "no limits\n"
    assert "LIMIT" not in raftkvctl([single], "clients")
    wait_for_event(single, "the address 127.0.0.1 was limited to 1000 bytes per second")
    wait_for_event(single, "the limit on the address 127.0.0.1 was removed")


def test_what_frees_space_or_lets_others_go_on_is_never_held_up(single):
    client = single.client
    for number in range(30):
        client.put(b"k%02d" % number, b"v")
    lease = Leases(client).grant(600).ID
    locks = Service(client, "v3lockpb.Lock")
    held = locks.Lock(name=b"lock", lease=lease).key
    stream = WatchStream(client)
    watch = stream.create(b"quiet").watch_id
    limit(single, OWN, "--bytes=1kB", "--requests=1")
    client.put(b"large", bytes(1_000_000))  # takes 1,000 s to pay for
    assert "is limited to" in error_of(client.get, b"k00")[1]

    raftkvctl([single], "compact", "now")
    raftkvctl([single], "del", "k00")
    locks.Unlock(key=held)
    for number in range(1, 20):  # as the Mutex of etcd's Go client unlocks
        assert client.delete(b"k%02d" % number).deleted == 1
    exists = rpc.Compare(key=b"k20", target="VERSION", result="EQUAL", version=1)
    assert client.txn([exists], [op_delete(b"k20")], [op_range(b"k20")]).succeeded  # as Kubernetes deletes
    assert rest(single, "DELETE", "/v1/kv/k21")[0] == 200
    assert gateway.get(single, "/v3/kv/deleterange", {"key": b64(b"k22")})["deleted"] == "1"
    assert client.delete(b"k", b"l", prev_kv=True).deleted == 7
    with stream:
        stream.cancel(watch)
        wait_until(lambda: single.metric("raftkv_watches") == 0, "the watch is cancelled")
    revision = client.txn([], [op_put(b"compact_rev_key", b"1")], [op_range(b"compact_rev_key")]).header.revision
    client.compact(revision)  # these two are Kubernetes' compaction
    assert "is limited to" in error_of(client.txn, [], [op_delete(b"large"), op_put(b"k", b"v")])[1]


def test_deletes_that_delete_nothing_are_limited(single):
    limit(single, OWN, "--requests=20")
    start = time.monotonic()
    for _ in range(42):
        single.client.delete(b"absent", timeout_s=30)
    assert time.monotonic() - start > 0.9  # the first 21 pass at once


def test_a_list_in_a_transaction_that_could_delete_is_limited(single):
    limit(single, OWN, "--bytes=1kB")
    single.client.put(b"large", bytes(1_000_000))
    never = rpc.Compare(key=b"large", target="VERSION", result="EQUAL", version=0)
    assert "is limited to" in error_of(single.client.txn, [never], [op_delete(b"k")], [op_range(b"a", b"z")])[1]


def test_what_a_delete_returns_is_not_held_against_later_calls(single):
    single.client.put(b"large", bytes(1_000_000))
    limit(single, OWN, "--bytes=1kB")
    assert single.client.delete(b"large", prev_kv=True).prev_kvs
    single.client.put(b"k", b"v")


def test_a_watch_that_begins_like_a_cancel_is_limited(single):
    limit(single, OWN, "--requests=20")
    cancel_then_create = bytes.fromhex("1200" "0a030a0161")  # of two fields in a oneof, the last counts
    start = time.monotonic()
    responses = single.client.channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([cancel_then_create] * 42))
    assert all(rpc.WatchResponse.FromString(next(responses)).created for _ in range(42))
    responses.cancel()
    assert time.monotonic() - start > 0.9  # the first 21 pass at once


@pytest.mark.insecure("turns logins on by itself")
def test_a_limit_on_a_misspelt_user_is_refused(single):
    auth.add_users(single.client)
    refused = run_raftkvctl([single], "limit", "set", "--user=uu", "--requests=5")
    assert refused.returncode != 0 and b"there is no user uu" in refused.stderr
    assert raftkvctl([single], "limit", "list") == "no limits\n"
    limit(single, "--user=u", "--requests=5")


def test_the_api_takes_only_addresses_that_can_match(single):
    def change(name):
        rule = {"client_limit": {"kind": "ADDRESS", "name": name, "requests_per_second": 5}}
        return gateway.ask(single, "/v3/raftkv/rules/change", {"rule": rule}).status

    assert (change("localhost"), change("2001:DB8:0::7")) == (400, 200)
    assert [each["name"] for each in asked(single, "limit", "list")["limits"]] == ["[2001:db8::7]"]


def test_responses_count_and_a_call_does_not_wait_beyond_its_deadline(single):
    single.client.put(b"k", bytes(1_000_000))
    limit(single, OWN, "--bytes=100kB")
    single.client.get(b"k")  # the next call would wait for 9 s
    assert error_of(single.client.get, b"k", timeout_s=3)[0] == grpc.StatusCode.RESOURCE_EXHAUSTED
    assert delayed(single) == 0


def test_waiting_calls_may_be_cancelled_and_go_on_when_the_limit_is_removed(single):
    limit(single, OWN, "--bytes=100kB")
    single.client.put(b"large", bytes(1_000_000))  # the next calls wait for 9 s
    cancelled, kept = (auth.begin(single.client.channel, "KV/Put", key=key) for key in (b"cancelled", b"kept"))
    with WatchStream(single.client), socket_of_waiting_request(single):
        wait_until(lambda: delayed(single) == 4, "all four wait")
        cancelled.cancel()
    single.status()  # follows the cancellation on the same connection
    raftkvctl([single], "limit", "remove", OWN)
    kept.result(patient(20))
    assert single.client.get(b"cancelled") is None


def socket_of_waiting_request(node):
    connection = node.open_http(node.client_port)
    connection.request("GET", "/v1/kv/large")
    return contextlib.closing(connection)


def test_watches_that_were_open_before_are_slowed_and_lose_nothing(single):
    with WatchStream(single.client) as stream, \
            gateway.Stream(single, "/v3/watch", {"create_request": {"key": b64(b"json")}}) as lines:
        stream.create(b"grpc")
        assert lines.result()["created"]
        limit(single, OWN, "--bytes=200kB")
        for key, next_events in (("grpc", lambda: stream.events(1)), ("json", lambda: lines.result()["events"])):
            start = time.monotonic()
            for value in (bytes(400_000), b"waits for the first"):
                put_from_elsewhere(single, key, value)
                assert len(next_events()) == 1
            assert time.monotonic() - start > 0.9, key


def test_each_watch_on_one_stream_counts_as_a_request(single):
    with WatchStream(single.client) as stream:
        limit(single, OWN, "--requests=20")
        start = time.monotonic()
        for _ in range(62):
            stream.send_create(b"k")
        assert all(stream.next().created for _ in range(62))
        assert time.monotonic() - start > 1.9
        before = delayed(single)
        for _ in range(1000):
            stream.send_create(b"k")
        wait_until(lambda: delayed(single) > before, "the stream is closed while a request waits")
    wait_until(lambda: single.metric("raftkv_watches") == 0, "its watches have ended")


def test_an_older_stream_is_limited_by_its_own_user_on_a_shared_connection(make_cluster):
    [node] = make_cluster(1, bcrypt_cost=4).start().nodes
    root, user = auth.enable(node.client)
    with WatchStream(root) as stream:
        stream.create(b"k")
        raftkvctl([node], AS_ROOT, "limit", "set", "--user=u", "--bytes=1000")
        user.get(b"aa")  # the connection's last call
        for value in (bytes(1_000_000), b"would wait for 1,000 s"):
            raftkvctl([node], AS_ROOT, "put", "k", stdin=value)
            assert len(stream.events(1)) == 1


def test_a_limit_on_a_user_holds_at_all_members_and_survives_a_restart(make_cluster):
    cluster = make_cluster(3, bcrypt_cost=4).start()
    auth.secure(cluster)
    assert "needs the role root" in raftkvctl(cluster.nodes, f"--user=u:{auth.PASSWORD}", "limit", "list", code=1)
    raftkvctl(cluster.nodes, AS_ROOT, "limit", "set", "--user=u", "--requests=1e3", "--bytes=100")
    cluster.stop()
    cluster.start()
    assert raftkvctl(cluster.nodes, AS_ROOT, "limit", "list").split()[4:7] == ["user", "u", "1000"]
    for node in cluster.nodes:
        root, user = auth.log_in_root(node.client), auth.log_in(node.client)
        root.get(b"aa")
        user.put(b"aa", bytes(100_000))
        assert "the user u is limited to" in error_of(user.put, b"aa", b"v")[1]
        login = {"Authorization": user.metadata[0][1]}
        assert gateway.ask(node, "/v3/kv/range", {"key": b64(b"aa")}, login).status == 429
        root.put(b"aa", b"v")


@pytest.mark.parametrize("flags, advice", [
    (["--requests=5"], "name the client"), ([OWN], "give --requests, --bytes or both"),
    ([OWN, "--requests=0"], "from 1 up"), ([OWN, "--bytes=fast"], "such as 10MB"),
    (["--address=db.example", "--requests=5"], "is no IP address")])
def test_mistakes_are_explained(flags, advice):
    assert advice in raftkvctl([], "limit", "set", *flags, code=2)
