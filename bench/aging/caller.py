"""Calls any method of the API by its short name, as one user."""

import collections
import functools
import http.client
from collections.abc import Iterable
from typing import Any

from harness.client import RpcFailed, grpc
from harness.messages import api_paths, messages_of
from k8s import Failure
from k8s.server import TIMEOUT_S, Server

PASSWORD = "secret"
_IN_FLIGHT = 128


@functools.cache
def _method(name: str) -> tuple[str, Any, Any]:
    path = next(path for path in api_paths() if path.endswith("/" + name))
    request, response = messages_of(path)
    return path, request, response


def expect(what: str, got: object, expected: object) -> None:
    if got != expected:
        raise Failure(f"{what}: got {got}, expected {expected}")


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

    def stream(self, method: str, requests: Iterable[dict[str, Any]]) -> Any:
        path, request, response = _method(method)
        call = self.client.channel.stream_stream(path, request.SerializeToString, response.FromString)
        return call((request(**fields) for fields in requests), metadata=self.client.metadata, timeout=TIMEOUT_S)

    def many(self, method: str, requests: Iterable[dict[str, Any]]) -> None:
        """Sends single requests, many at a time."""
        path, request, _ = _method(method)
        call = self.client.channel.unary_unary(path, request.SerializeToString)
        in_flight: collections.deque[grpc.Future] = collections.deque()
        try:
            for fields in requests:
                in_flight.append(call.future(request(**fields), metadata=self.client.metadata))
                if len(in_flight) == _IN_FLIGHT:
                    in_flight.popleft().result()
            for future in in_flight:
                future.result()
        except grpc.RpcError as error:
            raise RpcFailed(error) from None

    def http(self, path: str, body: str | None = None) -> bytes:
        self._http.request("GET" if body is None else "POST", path, body, self._headers)
        answer = self._http.getresponse()
        expect(path, answer.status, 200)
        return answer.read()
