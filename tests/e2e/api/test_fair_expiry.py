"""One client's crowd of expiring leases delays nobody else, also after a failover."""

import concurrent.futures

import pytest
from etcd3 import etcdrpc as rpc
from harness.client import attempt, op_put
from harness.cluster import STEADY
from harness.lease import Leases, Renewals
from harness.wait import wait_until
from harness.watch import NOPUT, WatchStream

_CONNECTIONS = 100
_LEASES_EACH = 20
_TTL_S = 8


def grant_on_own_connection(node, number):
    """Each lease gets a key, which shows when its turn comes."""
    with node.connect(timeout_s=60) as client:
        stub = rpc.LeaseStub(client.channel)
        calls = [stub.LeaseGrant.future(rpc.LeaseGrantRequest(TTL=_TTL_S), timeout=60, wait_for_ready=True)
                 for _ in range(_LEASES_EACH)]
        ids = [call.result().ID for call in calls]
        client.txn(success=[op_put(b"leased/crowd/%d/%d" % (number, lease), b"", lease=lease) for lease in ids])


@pytest.mark.raftkv_only
def test_a_lease_does_not_wait_behind_a_crowd_with_the_same_address_ttl_and_deadline(make_cluster):
    cluster = make_cluster(3, **STEADY)
    cluster.start()
    old_leader, follower = cluster.leader(), cluster.follower()
    quiet = follower.client
    renewed = Leases(quiet).grant(600).ID
    revision = quiet.put(b"leased/quiet", b"", lease=Leases(quiet).grant(_TTL_S).ID).header.revision
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: grant_on_own_connection(follower, number), range(_CONNECTIONS)))

    # The next leader gives all these leases the same deadline, apart from the time that it takes to load them.
    old_leader.kill()
    cluster.leader_other_than(old_leader)
    wait_until(lambda: attempt(quiet.put, b"plain", b""), "writes work again")
    with Renewals(Leases(quiet)) as renewals:
        def is_served_until_all_are_gone():
            assert renewals.renew(renewed).TTL == 600
            quiet.put(b"plain", b"")
            return not quiet.prefix(b"leased/", keys_only=True).kvs

        wait_until(is_served_until_all_are_gone, "the leases have expired", 30)

    with WatchStream(quiet) as watch:
        watch.create(b"leased/", b"leased0", start_revision=revision, filters=[NOPUT])
        ended = [event.kv.key for event in watch.events(_CONNECTIONS * _LEASES_EACH + 1)]
    # Only the first lease of each connection may go before it, and one other lease for every seven of those.
    connections_ahead = [key.split(b"/")[2] for key in ended[:ended.index(b"leased/quiet")]]
    assert len(connections_ahead) - len(set(connections_ahead)) <= _CONNECTIONS // 7
