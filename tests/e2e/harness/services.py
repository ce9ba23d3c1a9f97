"""Services that python3-etcd3 has no stubs for, with messages made from our own proto files."""

import functools
import subprocess
import tempfile

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from .client import RpcFailed, grpc
from .cluster import REPO


@functools.cache
def _messages():
    """All messages by their full names, in a pool of their own: etcd3 has files of these names."""
    with tempfile.NamedTemporaryFile() as out:
        subprocess.run(["protoc", f"--proto_path={REPO / 'proto'}", "--include_imports",
                        f"--descriptor_set_out={out.name}", "lock.proto", "election.proto"],
                       check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(out.read())
    return message_factory.GetMessages(files.file)


class Service:
    """Calls a service's methods by name: Service(client, "v3lockpb.Lock").Unlock(key=b"...").

    `start` begins a call and returns its future; `stream` returns the iterator of its answers.
    """

    def __init__(self, client, name):
        self.client = client
        self.name = name
        self.package = name.split(".")[0]

    def _message(self, name):
        return _messages()[f"{self.package}.{name}"]

    def _method(self, kind, method, response):
        return getattr(self.client.channel, kind)(
            f"/{self.name}/{method}",
            request_serializer=lambda request: request.SerializeToString(),
            response_deserializer=self._message(response).FromString)

    def start(self, method, timeout_s=20, **fields):
        call = self._method("unary_unary", method, method + "Response")
        return call.future(self._message(method + "Request")(**fields), timeout=timeout_s,
                           metadata=self.client.metadata)

    def stream(self, method, request, response, **fields):
        return self._method("unary_stream", method, response)(
            self._message(request)(**fields), metadata=self.client.metadata)

    def __getattr__(self, method):
        def call(timeout_s=20, **fields):
            try:
                return self.start(method, timeout_s, **fields).result()
            except grpc.RpcError as error:
                raise RpcFailed(error) from None
        return call
