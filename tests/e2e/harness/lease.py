"""The Lease service, through the stubs of python3-etcd3."""

import queue

from etcd3 import etcdrpc as rpc
from harness.client import RpcFailed, grpc, parse_varints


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
        """All leases. The stubs are older than this call: the answer's field 2 has messages whose
        field 1 is an id."""
        raw = self.client.raw("/etcdserverpb.Lease/LeaseLeases", b"")
        ids, at = [], 0
        while at < len(raw):
            field, size = raw[at] >> 3, raw[at + 1]  # none is longer than 127 bytes
            if field == 2:
                ids.append(parse_varints(raw[at + 2:at + 2 + size]).get(1, 0))
            at += 2 + size
        return ids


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
