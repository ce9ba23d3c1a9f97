"""Services that python3-etcd3 has no stubs for, with messages made from our own proto files."""

from harness.client import RpcFailed, grpc
from harness.messages import messages_of
from harness.sanitizers import patient


class Service:
    """Calls a service's methods by name: Service(client, "v3lockpb.Lock").Unlock(key=b"...").

    `start` begins a call and returns its future; `stream` returns the iterator of its answers.
    """

    def __init__(self, client, name):
        self.client = client
        self.name = name

    def start(self, method, timeout_s=patient(20), **fields):
        call, request = self._prepare(self.client.channel.unary_unary, method, fields)
        return call.future(request, timeout=timeout_s, metadata=self.client.metadata)

    def stream(self, method, **fields):
        call, request = self._prepare(self.client.channel.unary_stream, method, fields)
        return call(request, metadata=self.client.metadata)

    def _prepare(self, make_call, method, fields):
        path = f"/{self.name}/{method}"
        request, response = messages_of(path)
        return make_call(path, request.SerializeToString, response.FromString), request(**fields)

    def __getattr__(self, method):
        def call(timeout_s=patient(20), **fields):
            try:
                return self.start(method, timeout_s, **fields).result()
            except grpc.RpcError as error:
                raise RpcFailed(error) from None
        return call
