"""Calls any method of the API by its short name, as one user."""

import functools
import http.client
import itertools
import socket
from collections.abc import Iterable
from typing import Any, BinaryIO

from harness import raw_grpc as raw
from harness.messages import api_paths, messages_of
from k8s import Failure
from k8s.server import TIMEOUT_S, Server

PASSWORD = "secret"
_IN_FLIGHT = 250
_FRAME_HEAD_BYTES = 9


@functools.cache
def _method(name: str) -> tuple[str, Any, Any]:
    path = next(path for path in api_paths() if path.endswith("/" + name))
    request, response = messages_of(path)
    return path, request, response


def expect(what: str, got: object, expected: object) -> None:
    if got != expected:
        raise Failure(f"{what}: got {got}, expected {expected}")


def _count_answers(file: BinaryIO, calls: int) -> int:
    """Reads until that many calls have ended. One that fails ends without an answer."""
    answered = set()
    while calls and len(head := file.read(_FRAME_HEAD_BYTES)) == _FRAME_HEAD_BYTES:
        file.read(int.from_bytes(head[:3], "big"))
        if head[3] == raw.DATA:
            answered.add(head[5:])
        elif head[3] == raw.RESET or (head[3] == raw.HEADERS and head[4] & raw.END_STREAM):
            calls -= 1
    return len(answered)


class Caller:
    def __init__(self, server: Server, user: str = "") -> None:
        self.client = server.client
        self._headers: dict[str, str] = {}
        self._http = http.client.HTTPConnection(server.address, timeout=TIMEOUT_S)
        if user:
            token = self("Authenticate", name=user, password=PASSWORD).token
            self.client = self.client.with_metadata(("token", token))
            self._headers["Authorization"] = token

    def __call__(self, method: str, /, **fields: Any) -> Any:
        path, request, response = _method(method)
        return response.FromString(self.client.raw(path, request(**fields).SerializeToString()))

    def stream(self, method: str, requests: Iterable[dict[str, Any]], timeout_s: float = TIMEOUT_S) -> Any:
        path, request, response = _method(method)
        call = self.client.channel.stream_stream(path, request.SerializeToString, response.FromString)
        return call((request(**fields) for fields in requests), metadata=self.client.metadata, timeout=timeout_s)

    def many(self, method: str, requests: Iterable[dict[str, Any]]) -> None:
        """Sends single requests, many at a time and without a token. gRPC's library is too slow for that."""
        path, request, _ = _method(method)
        messages, streams = (request(**fields).SerializeToString() for fields in requests), itertools.count(1, 2)
        headers = raw.begin(1, path.encode())[_FRAME_HEAD_BYTES:]
        address = (self._http.host, self._http.port)
        with socket.create_connection(address, TIMEOUT_S) as line, line.makefile("rb") as file:
            line.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + raw.frame(raw.SETTINGS, b"", 0)
                         + raw.frame(raw.WINDOW_UPDATE, (1 << 30).to_bytes(4, "big"), 0))
            while batch := list(zip(itertools.islice(messages, _IN_FLIGHT), streams)):
                line.sendall(b"".join(raw.frame(raw.HEADERS, headers, stream, raw.END_HEADERS)
                                      + raw.frame(raw.DATA, raw.prefix(len(one)) + one, stream, raw.END_STREAM)
                                      for one, stream in batch))
                expect(f"calls of {method} that succeeded", _count_answers(file, len(batch)), len(batch))

    def http(self, path: str, body: str | None = None) -> bytes:
        self._http.request("GET" if body is None else "POST", path, body, self._headers)
        answer = self._http.getresponse()
        expect(path, answer.status, 200)
        return answer.read()
