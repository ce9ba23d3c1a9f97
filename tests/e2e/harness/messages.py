"""The messages of proto/*.proto, for calls that python3-etcd3's stubs are too old for.

They are made when first used, in a descriptor pool of their own: the default one has the stubs'.
"""

import functools
import pathlib
import subprocess
import tempfile

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

_PROTO_DIR = pathlib.Path(__file__).resolve().parents[3] / "proto"
_API_FILES = ("rpc.proto", "lock.proto", "election.proto", "monitor.proto", "revisions.proto")


@functools.cache
def _factory():
    with tempfile.NamedTemporaryFile(prefix="raftkv-e2e-") as out:
        subprocess.run(["protoc", f"--proto_path={_PROTO_DIR}", "--include_imports",
                        f"--descriptor_set_out={out.name}", *_API_FILES, "activity.proto", "rules.proto",
                        "reflection.proto", "raft.proto"],
                       check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(out.read())
    pool = descriptor_pool.DescriptorPool()
    for description in files.file:
        pool.Add(description)
    return message_factory.MessageFactory(pool)


def message(name):
    """Returns the class of a message, such as "etcdserverpb.WatchRequest"."""
    return _factory().GetPrototype(_factory().pool.FindMessageTypeByName(name))


def messages_of(path):
    """Returns the classes of the request and the answer of a method, such as "/etcdserverpb.KV/Put"."""
    _, service, name = path.split("/")
    method = _factory().pool.FindServiceByName(service).methods_by_name[name]
    return message(method.input_type.full_name), message(method.output_type.full_name)


def api_paths():
    """Returns the path of every method that clients can call."""
    return [f"/{service.full_name}/{method.name}" for file in _API_FILES
            for service in _factory().pool.FindFileByName(file).services_by_name.values()
            for method in service.methods]
