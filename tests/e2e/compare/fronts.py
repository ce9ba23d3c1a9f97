"""Sends a call through gRPC or the JSON gateway, and turns what comes back into messages."""

import base64
import functools
import json
import re
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from compare.calls import NO_SUCH_ENUM, Call, Fields, Message, Method, methods
from compare.wire import Connection, Headers, Http1Connection, Stream
from harness.raw_grpc import prefix

# Calls without a path here go through gRPC in every set-up.
GATEWAY_PATHS = {
    "KV/Range": "kv/range", "KV/Put": "kv/put", "KV/DeleteRange": "kv/deleterange", "KV/Txn": "kv/txn",
    "KV/Compact": "kv/compaction", "Watch/Watch": "watch", "Maintenance/MoveLeader": "maintenance/transfer-leadership",
    **{f"Lease/Lease{name}": f"lease/{name.lower()}"
       for name in ("Grant", "Revoke", "TimeToLive", "Leases", "KeepAlive")},
    **{f"Cluster/Member{name}": f"cluster/member/{name.lower()}"
       for name in ("List", "Add", "Remove", "Update", "Promote")},
    **{name: name.lower() for name in (
        "Lock/Lock", "Lock/Unlock", "Election/Campaign", "Election/Proclaim", "Election/Leader", "Election/Observe",
        "Election/Resign", "Maintenance/Status", "Maintenance/Alarm", "Maintenance/Defragment", "Maintenance/Hash",
        "Maintenance/HashKV", "Maintenance/Snapshot", "Auth/Authenticate")},
    **{f"Auth/Auth{name}": f"auth/{name.lower()}" for name in ("Enable", "Disable", "Status")},
    **{f"Auth/{kind}{name}": f"auth/{kind}/{name}".lower()
       for kind in ("User", "Role") for name in ("Add", "Get", "List", "Delete")},
    "Auth/UserChangePassword": "auth/user/changepw", "Auth/UserGrantRole": "auth/user/grant",
    "Auth/UserRevokeRole": "auth/user/revoke", "Auth/RoleGrantPermission": "auth/role/grant",
    "Auth/RoleRevokePermission": "auth/role/revoke", "Rules/Change": "raftkv/rules/change",
    "Revisions/ParseTime": "raftkv/parse-time",
    **{name: "raftkv/" + name.partition("/")[2].lower() for name in (
        "Monitor/Report", "Monitor/Overview", "Monitor/Log", "Monitor/Growth", "Activity/Recent", "Activity/Space",
        "Activity/Locks", "Revisions/At", "Revisions/Times", "Rules/Quotas")},
}
_UNKNOWN_ENUM = re.compile(rf'"(sort_order|sort_target|result|target|action|subject)": {NO_SUCH_ENUM}\b')


class Refused(Exception):
    """Has the gRPC code and the text of an error."""


class Reply(NamedTuple):
    stream: Stream
    messages: Iterator[Message]  # waits for each, and raises Refused if the call fails
    lacks: tuple[str, ...] = ()  # see Answer


def by_grpc(connection: Connection, call: Call, token: str) -> Reply:
    method = methods()[call.method]
    headers: Headers = ((":method", "POST"), (":path", method.path), ("content-type", "application/grpc"),
                        ("te", "trailers"), *([("token", token)] if token else []))
    requests = [method.request(**fields).SerializeToString() for fields in call.requests]
    stream = connection.begin(headers, b"".join(prefix(len(each)) + each for each in requests),
                              stays_open=call.method == "Watch/Watch")
    return Reply(stream, _grpc_messages(stream, method))


def _grpc_messages(stream: Stream, method: Method) -> Iterator[Message]:
    body = stream.body
    while True:
        if len(body) >= 5 and len(body) >= (end := 5 + int.from_bytes(body[1:5], "big")):
            message = method.response.FromString(bytes(body[5:end]))
            del body[:end]
            yield message
        elif not stream.wait():
            break
    if body or "grpc-status" not in stream.headers:
        raise ConnectionError(f"the response broke off: {stream.headers}")
    if code := int(stream.headers["grpc-status"]):
        raise Refused(code, urllib.parse.unquote(stream.headers.get("grpc-message", "")))


def http_headers(verb: str, path: str, token: str) -> Headers:
    return ((":method", verb), (":path", path), *([("authorization", token)] if token else []))


def by_gateway(connection: Connection | Http1Connection, call: Call, token: str) -> Reply | None:
    if call.method not in GATEWAY_PATHS:
        return None
    body = "\n".join(json.dumps(fields, default=lambda raw: base64.b64encode(raw).decode()) for fields in call.requests)
    if _UNKNOWN_ENUM.search(body):
        return None  # The gateway would refuse it while it reads the JSON, in words of its own.
    stream = connection.begin(http_headers("POST", "/v3/" + GATEWAY_PATHS[call.method], token), body.encode())
    return Reply(stream, _gateway_messages(stream, methods()[call.method]))


def pieces(stream: Stream, separator: bytes) -> Iterator[bytes]:
    while True:
        if (end := stream.body.find(separator)) >= 0:
            piece = bytes(stream.body[:end])
            del stream.body[:end + len(separator)]
            yield piece
        elif not stream.wait():
            break
    if stream.body:
        yield bytes(stream.body)


def _gateway_messages(stream: Stream, method: Method) -> Iterator[Message]:
    for line in pieces(stream, b"\n"):
        found = json.loads(line)
        if stream.headers[":status"] != "200" or method.gives_many and "error" in found:
            error = found["error"] if isinstance(found["error"], dict) else found
            raise Refused(error.get("grpc_code") or error["code"], error["message"])
        yield method.response(**from_json(method.response.DESCRIPTOR, found["result"] if method.gives_many else found))


def from_json(descriptor: Any, found: Fields) -> Fields:
    """Does what protobuf's json_format does, several times as fast. An unknown name raises KeyError."""
    readers = _readers(descriptor)
    return {name: readers[name](value) for name, value in found.items()}


@functools.cache
def _readers(descriptor: Any) -> dict[str, Callable[[Any], Any]]:
    return {field.name: _reader(field) for field in descriptor.fields}


def _reader(field: Any) -> Callable[[Any], Any]:
    if field.message_type and field.message_type.GetOptions().map_entry:
        read_value = _reader(field.message_type.fields_by_name["value"])
        return lambda entries: {key: read_value(value) for key, value in entries.items()}
    readers = {field.TYPE_MESSAGE: functools.partial(from_json, field.message_type), field.TYPE_INT64: int,
               field.TYPE_UINT64: int, field.TYPE_DOUBLE: float, field.TYPE_BYTES: base64.b64decode}
    read = readers.get(field.type, lambda value: value)
    return (lambda values: list(map(read, values))) if field.label == field.LABEL_REPEATED else read
