"""The Lease service, through the stubs of python3-etcd3."""

import queue

from etcd3 import etcdrpc as rpc
from harness.client import RpcFailed, grpc


class Leases:
    """The Lease service as one client uses it."""

    def __init__(self, client):
        self.client = client
        self.stub = rpc.LeaseStub(client.channel)

    def grant(self, ttl, lease_id=0):
        return self.client.call(self.stub.LeaseGrant, rpc.LeaseGrantRequest(TTL=ttl, ID=lease_id))

    def revoke(self, lease_id):
        return self.client.call(self.stub.LeaseRevoke, rpc.LeaseRevokeRequest(ID=lease_id))

    def time_to_live(self, lease_id, keys=False):
        request = rpc.LeaseTimeToLiveRequest(ID=lease_id, keys=keys)
        return self.client.call(self.stub.LeaseTimeToLive, request)

    def keep_alive(self, lease_id):
        """The TTL after one renewal, or 0."""
        with Renewals(self) as renewals:
            return renewals.renew(lease_id).TTL

    def ids(self):
        return [lease.ID for lease in self.client.invoke("Lease/LeaseLeases").leases]


class Renewals:
    """One LeaseKeepAlive stream."""

    def __init__(self, leases, metadata=()):
        self.requests = queue.Queue()
        self.answers = leases.stub.LeaseKeepAlive(
            iter(self.requests.get, None), metadata=(*leases.client.metadata, *metadata))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.requests.put(None)
        self.answers.cancel()

    def send(self, lease_id):
        self.requests.put(rpc.LeaseKeepAliveRequest(ID=lease_id))

    def renew(self, lease_id):
        """The answer to one renewal."""
        self.send(lease_id)
        try:
            return next(self.answers)
        except grpc.RpcError as error:
            raise RpcFailed(error) from None


def claim(client, name, identity=b""):
    """Joins a lock's queue as etcd's recipes do. Returns the lease."""
    lease = Leases(client).grant(600).ID
    client.put(b"%s/%x" % (name, lease), identity, lease=lease)
    return lease
