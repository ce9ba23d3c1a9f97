"""The ways to list keys. Each one fails unless it gets the expected number of keys and the exact count.

Answers stay bytes and are only skimmed, because copying their values would take the processors from the server.
"""

import dataclasses
from collections.abc import Iterator

from etcd3 import etcdrpc as rpc
from harness.client import Client, RpcFailed, grpc

from k8s import Failure
from k8s.data import Span
from k8s.server import TIMEOUT_S

_HEADER, _KVS, _MORE, _COUNT = 1, 2, 3, 4  # the fields of RangeResponse
_KEY = 1  # of KeyValue
_RANGE_RESPONSE = 1  # of RangeStreamResponse
_VARINT, _BYTES = 0, 2  # protobuf's wire types


class NotOffered(Exception):
    """The server does not have the method."""


@dataclasses.dataclass
class _Page:
    revision: int = 0
    keys: int = 0
    last_key: bytes = b""
    more: bool = False
    count: int = 0

    def expect(self, keys: int, count: int, more: bool) -> None:
        if (self.keys, self.count, self.more) != (keys, count, more):
            raise Failure(f"a list gave {self.keys} keys, count={self.count} and more={self.more}; "
                          f"expected {keys} keys, count={count} and more={more}")


def _varint(data: memoryview, at: int) -> tuple[int, int]:
    """Returns the number and the position behind it."""
    number = shift = 0
    while data[at] & 0x80:
        number |= (data[at] & 0x7f) << shift
        shift += 7
        at += 1
    return number | data[at] << shift, at + 1


def _fields(message: memoryview) -> Iterator[tuple[int, int, memoryview]]:
    """Yields each field's number, its value if it is an integer, and its content if it is not."""
    at = 0
    while at < len(message):
        tag, at = _varint(message, at)
        if tag & 7 not in (_VARINT, _BYTES):
            raise Failure(f"an answer has a field of the unexpected wire type {tag & 7}")
        value, begin = _varint(message, at)
        at = begin + value if tag & 7 == _BYTES else begin
        yield tag >> 3, value, message[begin:at]


def _skim(response: memoryview) -> _Page:
    page = _Page()
    last = response[:0]
    for field, value, content in _fields(response):
        if field == _KVS:
            page.keys += 1
            last = content
        elif field == _HEADER:
            page.revision = rpc.ResponseHeader.FromString(bytes(content)).revision
        elif field == _MORE:
            page.more = bool(value)
        elif field == _COUNT:
            page.count = value
    page.last_key = next((bytes(content) for field, _, content in _fields(last) if field == _KEY), b"")
    return page


def _range(client: Client, span: Span, **fields: int) -> _Page:
    request = rpc.RangeRequest(key=span.begin, range_end=span.end, **fields)
    return _skim(memoryview(client.raw("/etcdserverpb.KV/Range", request.SerializeToString())))


def count(client: Client, span: Span) -> None:
    _range(client, span, count_only=True).expect(0, span.keys, more=False)


def at_once(client: Client, span: Span, keys_only: bool = False) -> None:
    _range(client, span, keys_only=keys_only).expect(span.keys, span.keys, more=False)


def first_page(client: Client, span: Span, limit: int, revision: int = 0) -> _Page:
    page = _range(client, span, limit=limit, revision=revision)
    page.expect(min(limit, span.keys), span.keys, more=span.keys > limit)
    return page


def in_pages(client: Client, span: Span, limit: int) -> None:
    """Reads all pages at the revision of the first one, as Kubernetes does."""
    revision = 0
    while span.keys:
        page = first_page(client, span, limit, revision)
        revision = revision or page.revision
        span = Span(page.last_key + b"\0", span.end, span.keys - page.keys)


def as_stream(client: Client, span: Span) -> None:
    call = client.channel.unary_stream("/etcdserverpb.KV/RangeStream", rpc.RangeRequest.SerializeToString)
    keys, last = 0, _Page()
    try:
        for message in call(rpc.RangeRequest(key=span.begin, range_end=span.end), timeout=TIMEOUT_S):
            for field, _, content in _fields(memoryview(message)):
                if field == _RANGE_RESPONSE:
                    last = _skim(content)
                    keys += last.keys
    except grpc.RpcError as error:
        if error.code() == grpc.StatusCode.UNIMPLEMENTED:
            raise NotOffered from None
        raise RpcFailed(error) from None
    dataclasses.replace(last, keys=keys).expect(span.keys, span.keys, more=False)
