"""A small client for etcd's gRPC API, on the stubs python3-etcd3 was generated with.

python3-etcd3's own client hides error texts and revisions, which are what the tests look at.
One Client talks to one node and may be used from many threads.
"""

import copy
import os
import threading

# Nothing forks without exec here; grpc's fork handlers would only slow subprocesses down.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "false")

import grpc  # noqa: E402
from etcd3 import etcdrpc as rpc  # noqa: E402
from harness.messages import messages_of  # noqa: E402
from harness.sanitizers import patient  # noqa: E402

_OPTIONS = {
    "grpc.max_receive_message_length": -1,
    "grpc.max_send_message_length": -1,
    # A restarted node must be found again at once.
    "grpc.initial_reconnect_backoff_ms": 20,
    "grpc.min_reconnect_backoff_ms": patient(2000),  # in fact: how long one attempt may take
    "grpc.max_reconnect_backoff_ms": 100,
    # A call is sent once: what a retry does is for the tests to decide.
    "grpc.enable_retries": 0,
    "grpc.use_local_subchannel_pool": 1,
}

REFUSED = (
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.OUT_OF_RANGE,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
    grpc.StatusCode.NOT_FOUND,
)


class RpcFailed(Exception):
    """A call's error: gRPC code and text."""

    def __init__(self, error):
        self.code = error.code()
        self.text = error.details() or ""
        super().__init__(f"{self.code.name}: {self.text}")

    @property
    def definite(self):
        """Whether the request was certainly not carried out."""
        return self.code in REFUSED and not self.text.startswith("raftkv: the write was applied")


def attempt(function, *args, **kwargs):
    """Returns the result of a call, or None if it fails."""
    try:
        return function(*args, **kwargs)
    except RpcFailed:
        return None


def error_of(function, *args, **kwargs):
    """Returns the code and the text of a call that must fail."""
    try:
        function(*args, **kwargs)
    except RpcFailed as error:
        return error.code, error.text
    raise AssertionError("the call did not fail")


def prefix_end(prefix):
    """The range_end that makes a range of all keys starting with `prefix`."""
    head = prefix.rstrip(b"\xff")
    return head[:-1] + bytes([head[-1] + 1]) if head else b"\0"


class Client:
    """Calls one node. Every call raises RpcFailed on an error."""

    def __init__(self, address, timeout_s=patient(5.0), options=(), credentials=None):
        self.address = address
        self.timeout_s = timeout_s
        self.metadata = ()  # goes with every call
        options = {**_OPTIONS, **dict(options)}
        options = list(options.items())
        self.channel = (grpc.secure_channel(address, credentials, options=options) if credentials
                        else grpc.insecure_channel(address, options=options))
        # Without a watcher nothing drives reconnecting between calls (grpc core makes progress only
        # while somebody polls), and every call would fail at once, long after the node is back.
        self.channel.subscribe(self._ignore_state, try_to_connect=True)
        self._kv = rpc.KVStub(self.channel)
        self._maintenance = rpc.MaintenanceStub(self.channel)
        self._cluster = rpc.ClusterStub(self.channel)

    @staticmethod
    def _ignore_state(state):
        del state

    def with_metadata(self, *metadata):
        """The same connection, with other metadata in each call: ("token", "...") for a user.
        Close the first one only."""
        other = copy.copy(self)
        other.metadata = metadata
        return other

    def close(self):
        """Returns at once: the watcher's thread holds the channel for up to 0.2 s more."""
        self.channel.unsubscribe(self._ignore_state)
        threading.Thread(target=self.channel.close, name="close channel").start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def call(self, method, request, timeout_s=None, session=None):
        """Calls a stub's method. `session` is (client id, sequence number)."""
        metadata = self.metadata
        if session is not None:
            client_id, sequence = session
            metadata += (("raftkv-client", client_id), ("raftkv-sequence", str(sequence)))
        try:
            return method(request, timeout=timeout_s or self.timeout_s, metadata=metadata)
        except grpc.RpcError as error:
            raise RpcFailed(error) from None

    def put(self, key, value, timeout_s=None, session=None, **fields):
        request = rpc.PutRequest(key=key, value=value, **fields)
        return self.call(self._kv.Put, request, timeout_s, session)

    def range(self, key, range_end=b"", timeout_s=None, **fields):
        request = rpc.RangeRequest(key=key, range_end=range_end, **fields)
        return self.call(self._kv.Range, request, timeout_s)

    def get(self, key, timeout_s=None, **fields):
        """The value of one key, or None."""
        response = self.range(key, timeout_s=timeout_s, **fields)
        return response.kvs[0].value if response.kvs else None

    def prefix(self, prefix, timeout_s=None, **fields):
        return self.range(prefix or b"\0", prefix_end(prefix), timeout_s=timeout_s, **fields)

    def delete(self, key, range_end=b"", timeout_s=None, session=None, **fields):
        request = rpc.DeleteRangeRequest(key=key, range_end=range_end, **fields)
        return self.call(self._kv.DeleteRange, request, timeout_s, session)

    def txn(self, compare=(), success=(), failure=(), timeout_s=None, session=None):
        request = rpc.TxnRequest(compare=compare, success=success, failure=failure)
        return self.call(self._kv.Txn, request, timeout_s, session)

    def compact(self, revision, physical=False, timeout_s=None):
        request = rpc.CompactionRequest(revision=revision, physical=physical)
        return self.call(self._kv.Compact, request, timeout_s)

    def status(self, timeout_s=patient(5.0)):
        return self.call(self._maintenance.Status, rpc.StatusRequest(), timeout_s)

    def members(self):
        return self.call(self._cluster.MemberList, rpc.MemberListRequest())

    def member_add(self, peer_url, learner=False):
        return self.invoke("Cluster/MemberAdd", peerURLs=[peer_url], isLearner=learner)

    def member_remove(self, member_id):
        return self.call(self._cluster.MemberRemove, rpc.MemberRemoveRequest(ID=member_id))

    def member_update(self, member_id, peer_url):
        return self.call(self._cluster.MemberUpdate,
                         rpc.MemberUpdateRequest(ID=member_id, peerURLs=[peer_url]))

    def hash_kv(self, revision=0, timeout_s=30):
        """(hash, compact revision) of this node's own state at `revision`."""
        answer = self.invoke("Maintenance/HashKV", timeout_s, revision=revision)
        return answer.hash, answer.compact_revision

    def invoke(self, method, timeout_s=None, **fields):
        """Calls any unary method, also one that the stubs lack: invoke("Maintenance/Defragment")."""
        path = f"/etcdserverpb.{method}"
        request, response = messages_of(path)
        return response.FromString(self.raw(path, request(**fields).SerializeToString(), timeout_s))

    def raw(self, path, request, timeout_s=None):
        """A unary call of any method, bytes in and bytes out."""
        method = self.channel.unary_unary(
            path, request_serializer=bytes, response_deserializer=bytes)
        return self.call(method, request, timeout_s)


def op_put(key, value, **fields):
    return rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value, **fields))


def op_range(key, range_end=b"", **fields):
    return rpc.RequestOp(
        request_range=rpc.RangeRequest(key=key, range_end=range_end, **fields))


def op_delete(key, range_end=b"", **fields):
    return rpc.RequestOp(
        request_delete_range=rpc.DeleteRangeRequest(key=key, range_end=range_end, **fields))


def op_txn(compare=(), success=(), failure=()):
    return rpc.RequestOp(
        request_txn=rpc.TxnRequest(compare=compare, success=success, failure=failure))
