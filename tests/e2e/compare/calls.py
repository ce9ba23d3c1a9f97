"""Calls and their answers as values, and the methods that proto/ declares."""

import dataclasses
import functools
import subprocess
import tempfile
from typing import Any, NamedTuple

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format
from harness.cluster import REPO

Fields = dict[str, Any]  # of a request, as its class takes them
Message = Any  # the classes are made at run time

ROOT = "root"
NO_SUCH_ENUM = 9_999  # a number that no enum has
OK, UNKNOWN, INVALID_ARGUMENT = 0, 2, 3  # gRPC's codes


class Method(NamedTuple):
    path: str
    request: Any
    response: Any
    takes_many: bool
    gives_many: bool


def short_name(service: str, method: str) -> str:
    """Returns a name such as "KV/Put"."""
    return f"{service.rpartition('.')[2]}/{method}"


@functools.cache
def methods() -> dict[str, Method]:
    """Returns the methods for clients in all files of proto/, by their short names."""
    folder = REPO / "proto"
    with tempfile.NamedTemporaryFile(prefix="raftkv-e2e-") as out:
        subprocess.run(["protoc", f"--proto_path={folder}", "--include_imports", f"--descriptor_set_out={out.name}",
                        *sorted(folder.glob("*.proto"))], check=True)
        files = descriptor_pb2.FileDescriptorSet.FromString(out.read()).file
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(file)
    factory = message_factory.MessageFactory(pool)

    def class_of(name: str) -> Any:
        return factory.GetPrototype(pool.FindMessageTypeByName(name.lstrip(".")))

    return {short_name(service.name, each.name):
            Method(f"/{file.package}.{service.name}/{each.name}", class_of(each.input_type),
                   class_of(each.output_type), each.client_streaming, each.server_streaming)
            for file in files if not file.package.startswith("raftkv.peer.")
            for service in file.service for each in service.method}


def brief(value: Any) -> str:
    """As repr, but cuts long values."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}={brief(each)}" for name, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(brief, value)) + "]"
    if isinstance(value, (bytes, str)) and len(value) > 40:
        return f"{value[:8]!r}...({len(value)} bytes)"
    return repr(value)


class Call(NamedTuple):
    method: str
    requests: tuple[Fields, ...]  # only a stream has more than one
    user: str = ROOT  # also where logins are off

    @property
    def fields(self) -> Fields:
        return self.requests[0]

    def __str__(self) -> str:
        return " ".join([self.method, *map(brief, self.requests)]) + f" as {self.user!r}" * (self.user != ROOT)


def call(method: str, /, **fields: Any) -> Call:
    return Call(method, (fields,))


@dataclasses.dataclass
class Answer:
    messages: list[Message]
    code: int = OK
    text: str = ""
    # The fields of its messages that the protocol does not carry.
    lacks: tuple[str, ...] = dataclasses.field(default=(), compare=False)

    def copy(self) -> "Answer":
        return dataclasses.replace(self, messages=[each.FromString(each.SerializeToString()) for each in self.messages])

    def lines(self) -> list[str]:
        """Describes it, with a line for each key or event."""
        lines = [f"code {self.code} {self.text}"]
        for message in self.messages:
            text = "".join(line[:100].strip() + " " if line.startswith((" ", "}")) else "\n" + line[:100] + " "
                           for line in text_format.MessageToString(message).splitlines())
            lines += text.replace("response_", "\n  response_").replace(" kvs {", "\n    kvs {").split("\n")[1:]
        return lines


class Revision(NamedTuple):
    """In a request, stands for the store's revision at the time of the call, plus `offset`."""
    offset: int

    def __repr__(self) -> str:
        return f"<revision{self.offset:+}>"


class FieldOf(NamedTuple):
    """In a request, stands for a field of a key at the time of the call, such as its mod_revision."""
    key: bytes
    name: str

    def __repr__(self) -> str:
        return f"<{self.name} of {self.key!r}>"
