"""A refusal keeps etcd's error, and the log, a metric and `doctor` name the limit and who holds it."""

import contextlib
import itertools
import socket

import grpc
import pytest
from harness import auth
from harness.client import error_of, rpc
from harness.lease import Leases, Renewals
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = pytest.mark.raftkv_only

AS_ROOT = f"--user=root:{auth.ROOT_PASSWORD}"


def doctor(node, login):
    return run_raftkvctl([node], login, "doctor").stdout.decode()


def refuse_a_watch(_node, user):
    with WatchStream(user, user.metadata) as stream:
        assert any(stream.create(b"a").canceled for _ in range(20))


def refuse_a_rate(node, user):
    raftkvctl([node], AS_ROOT, "limit", "set", "--user=u", "--bytes=100")
    user.put(b"a", b"v" * 5000)
    assert "too many requests" in auth.outcome(user.put, b"a", b"v")


def refuse_a_key(node, user):
    raftkvctl([node], AS_ROOT, "quota", "set", "a", "--keys=1")
    user.put(b"a1", b"")
    assert "quota exceeded" in auth.outcome(user.put, b"a2", b"")


@pytest.mark.parametrize("limit, refuse", [
    ("watches", refuse_a_watch), ("rate", refuse_a_rate), ("quota", refuse_a_key)])
def test_the_log_a_metric_and_doctor_name_the_limit_and_its_holder(make_cluster, limit, refuse):
    node = make_cluster(1, max_watches=8).start().nodes[0]
    _, user = auth.enable(node.client)
    assert node.metric(f'raftkv_refusals_total{{limit="{limit}"}}') == 0
    refuse(node, user)
    assert node.metric(f'raftkv_refusals_total{{limit="{limit}"}}') >= 1
    node.wait_for_log(f"refused clients at the limit '{limit}'")
    assert "holder=u@127.0.0.1" in node.log_text()
    wait_until(lambda: "u@127.0.0.1 held the most" in doctor(node, AS_ROOT), "doctor names the holder")
    assert node.metric(f'raftkv_limit_holder{{address="127.0.0.1",limit="{limit}"}}') == 1
    told_to_user = doctor(node, f"--user=u:{auth.PASSWORD}")
    assert f"at the limit '{limit}'" in told_to_user and "held the most" not in told_to_user


def test_a_client_that_finds_the_sessions_used_up_is_not_named_as_their_holder(make_cluster):
    node = make_cluster(1, max_sessions=3).start().nodes[0]
    clients = map(str, itertools.count())
    wait_until(lambda: "too many sessions" in auth.outcome(node.client.put, b"a", b"", session=(next(clients), 1)),
               "the sessions are used up")
    assert node.metric('raftkv_refusals_total{limit="sessions"}') == 1
    node.wait_for_log("refused clients at the limit 'sessions'")
    assert "holder=unknown" in node.log_text()


def test_too_many_hashes_at_once_are_refused_at_a_named_limit(make_cluster):
    node = make_cluster(1).start().nodes[0]
    for number in range(20):
        node.client.put(b"%d" % number, bytes(1_000_000))
    hash_kv = node.client.channel.unary_unary("/etcdserverpb.Maintenance/HashKV")
    calls = [hash_kv.future(b"", timeout=50, metadata=node.client.metadata) for _ in range(200)]
    refused = sum("too many hashes at once" in str(call.exception()) for call in calls)
    assert 0 < refused == node.metric('raftkv_refusals_total{limit="maintenance"}')
    node.wait_for_log("refused clients at the limit 'maintenance'")
    assert "holder=unknown" not in node.log_text()


def test_a_full_port_for_metrics_refuses_at_a_named_limit(make_cluster):
    node = make_cluster(1).nodes[0]
    node.open_files = (1024, 1024)
    node.start(listen_http_urls=None, listen_metrics_urls=f"http://127.0.0.1:{node.http_port}")
    node.wait_for_log("ready to serve")
    with contextlib.ExitStack() as connections:
        for _ in range(100):  # these are at another port, and so not to blame
            connections.enter_context(
                socket.create_connection(("127.0.0.1", node.client_port), source_address=("127.0.0.2", 0)))

        def leave_responses_unread():
            connection = connections.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            with contextlib.suppress(ConnectionError):
                connection.connect(("127.0.0.1", node.http_port))
                connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n" * 200)
            return "refused clients at the limit 'connections'" in node.log_text()

        wait_until(leave_responses_unread, "the limit is named", 10)
    assert "holder=127.0.0.1" in node.log_text()


def test_a_login_overtakes_a_flood_of_wrong_passwords(make_cluster):
    node = make_cluster(1, bcrypt_cost=12).start().nodes[0]
    auth.enable(node.client)
    with node.connect() as careless, node.connect() as other:
        log_in = rpc.AuthStub(careless.channel).Authenticate
        flood = [log_in.future(rpc.AuthenticateRequest(name="u", password=str(n)), timeout=60) for n in range(2200)]
        node.wait_for_log("refused clients at the limit 'logins'")
        # Nobody has checked this password yet, so its check has to queue.
        assert "authentication failed" in auth.outcome(other.invoke, "Auth/Authenticate", name="u", password="typo")
        assert sum(not call.done() for call in flood) > 1000


def test_a_sessions_retry_gets_its_lease_although_the_store_is_full(make_cluster):
    client = make_cluster(1).start().nodes[0].client

    def grant(sequence):
        return client.call(rpc.LeaseStub(client.channel).LeaseGrant, rpc.LeaseGrantRequest(TTL=600),
                           session=("holder", sequence))

    first = grant(1)
    # The node would soon lower an alarm of its own, because its disk has room.
    client.invoke("Maintenance/Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    assert grant(1).ID == first.ID
    assert "database space exceeded" in error_of(grant, 2)[1]


def test_renewals_before_a_forbidden_one_get_their_responses(make_cluster):
    root, user = auth.enable(make_cluster(3).start().follower().client)
    own, forbidden = Leases(user).grant(60).ID, Leases(root).grant(60).ID
    root.put(b"secret", b"", lease=forbidden)
    for _ in range(10):
        with Renewals(Leases(user)) as renewals:
            for lease in (own, own, own, forbidden):
                renewals.send(lease)
            assert [next(renewals.answers).TTL for _ in range(3)] == [60] * 3
            with pytest.raises(grpc.RpcError, match="permission denied"):
                next(renewals.answers)
