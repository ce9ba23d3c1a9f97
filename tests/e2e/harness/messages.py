"""The messages of proto/*.proto, for calls that python3-etcd3's stubs are too old for.

They are made when first used, in a descriptor pool of their own: the default one has the stubs'.
"""

import functools
import pathlib
import subprocess
import tempfile

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

_PROTO_DIR = pathlib.Path(__file__).resolve().parents[3] / "proto"


@functools.lru_cache(maxsize=None)
def _factory(file):
    with tempfile.NamedTemporaryFile(prefix="raftkv-e2e-") as out:
        subprocess.run(["protoc", f"--proto_path={_PROTO_DIR}", "--include_imports",
                        f"--descriptor_set_out={out.name}", file], check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(out.read())
    pool = descriptor_pool.DescriptorPool()
    for description in files.file:
        pool.Add(description)
    return message_factory.MessageFactory(pool)


@functools.lru_cache(maxsize=None)
def message(file, name):
    """The class of a message, e.g. message("rpc.proto", "etcdserverpb.WatchRequest")."""
    factory = _factory(file)
    return factory.GetPrototype(factory.pool.FindMessageTypeByName(name))


def services(file):
    """Returns the descriptors of a file's services."""
    return _factory(file).pool.FindFileByName(file).services_by_name.values()
