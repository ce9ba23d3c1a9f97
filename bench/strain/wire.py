"""Many gRPC connections on one thread, for the careless clients that raftkv-bench can't play.

Python's gRPC library is too slow for 100,000 calls, and can neither read slowly nor choose its own address.
"""

import collections
import contextlib
import selectors
import socket
from collections.abc import Callable

from harness.raw_grpc import (DATA, END_HEADERS, END_STREAM, HEADERS, PING, RESET, SETTINGS, WINDOW_UPDATE, frame,
                              prefix)

_ACK = 1
_FIRST_WINDOW = 65_535
_LARGE_WINDOW = 1 << 30
_FRAME_HEAD_BYTES = 9

Done = Callable[[bool], None]  # is told whether the call has succeeded


def _headers(path: bytes) -> bytes:
    fields = {b":method": b"POST", b":scheme": b"http", b":path": path, b":authority": b"localhost",
              b"content-type": b"application/grpc", b"te": b"trailers"}
    return b"".join(bytes([0, len(name)]) + name + bytes([len(value)]) + value for name, value in fields.items())


class Connection:
    """The member may send 64 KiB of responses, and then only what allow() grants."""

    def __init__(self, selector: selectors.BaseSelector, address: str, source: str) -> None:
        self.address = address
        self.accepted = False  # by the member, and not just by its kernel
        self.closed = False
        self.received_bytes = 0
        self._selector = selector
        self._allowed_bytes = self._send_window = _FIRST_WINDOW
        self._next_stream = 1
        self._unsent: collections.deque[tuple[bytes, int]] = collections.deque()  # frames, and the window they need
        self._calls: dict[int, Done] = {}
        self._answered: set[int] = set()
        self._input = b""
        self._output = bytearray(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
                                 + frame(SETTINGS, b"\0\4" + _LARGE_WINDOW.to_bytes(4, "big"), 0))
        host, port = address.split(":")
        self._socket = socket.socket()
        self._socket.setblocking(False)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket.bind((source, 0))
        self._socket.connect_ex((host, int(port)))
        selector.register(self._socket, selectors.EVENT_READ | selectors.EVENT_WRITE, self)

    @property
    def idle(self) -> bool:
        return not self._calls

    def call(self, path: bytes, request: bytes, done: Done) -> None:
        """The request must fit one frame of 16 KiB."""
        stream, body = self._next_stream, prefix(len(request)) + request
        self._next_stream += 2
        self._calls[stream] = done
        self._unsent.append((frame(HEADERS, _headers(path), stream, END_HEADERS)
                             + frame(DATA, body, stream, END_STREAM), len(body)))
        self._want_to_write(True)

    def allow(self, size: int = _LARGE_WINDOW) -> None:
        """Lets the member send `size` bytes from now on. What it has not used of earlier grants does not add up."""
        if (more := self.received_bytes + size - self._allowed_bytes) > 0:
            self._allowed_bytes += more
            self._output += frame(WINDOW_UPDATE, more.to_bytes(4, "big"), 0)
            self._want_to_write(True)

    def close(self) -> None:
        if not self.closed:
            self.closed = True
            self._selector.unregister(self._socket)
            self._socket.close()

    def serve(self, events: int) -> None:
        try:
            with contextlib.suppress(BlockingIOError):
                if events & selectors.EVENT_READ:
                    self._read()
                self._write()
        except OSError:
            self.close()
            for stream in list(self._calls):
                self._end(stream, False)
        self._want_to_write(bool(self._output))

    def _want_to_write(self, wanted: bool) -> None:
        if not self.closed:
            self._selector.modify(self._socket, selectors.EVENT_READ | (selectors.EVENT_WRITE if wanted else 0), self)

    def _write(self) -> None:
        while self._unsent and self._unsent[0][1] <= self._send_window:
            frames, size = self._unsent.popleft()
            self._output += frames
            self._send_window -= size
        if self._output:
            del self._output[:self._socket.send(self._output)]

    def _read(self) -> None:
        if not (more := self._socket.recv(1 << 17)):
            raise ConnectionResetError
        data, at = memoryview(self._input + more), 0
        while (end := at + _FRAME_HEAD_BYTES + int.from_bytes(data[at:at + 3], "big")) <= len(data):
            stream = int.from_bytes(data[at + 5:at + _FRAME_HEAD_BYTES], "big")
            self._take(data[at + 3], data[at + 4], stream, data[at + _FRAME_HEAD_BYTES:end])
            at = end
        self._input = bytes(data[at:])

    def _take(self, kind: int, flags: int, stream: int, payload: memoryview) -> None:
        if kind == DATA:
            self.received_bytes += len(payload)
            self._answered.add(stream)
        elif kind == HEADERS and flags & END_STREAM:
            # A unary call that fails has no message, so the status need not be decoded.
            self._end(stream, stream in self._answered)
        elif kind == RESET:
            self._end(stream, False)
        elif kind == WINDOW_UPDATE and stream == 0:
            self._send_window += int.from_bytes(payload, "big")
        elif kind == SETTINGS and not flags & _ACK:
            self.accepted = True
            self._output += frame(SETTINGS, b"", 0, _ACK)
        elif kind == PING and not flags & _ACK:
            self._output += frame(PING, bytes(payload), 0, _ACK)

    def _end(self, stream: int, succeeded: bool) -> None:
        self._answered.discard(stream)
        if done := self._calls.pop(stream, None):
            done(succeeded)


class Connections:
    """All connections of one client, which come from the address `source`."""

    def __init__(self, source: str = "127.0.0.1") -> None:
        self._source = source
        self._selector = selectors.DefaultSelector()

    def open(self, address: str) -> Connection:
        return Connection(self._selector, address, self._source)

    def all(self) -> list[Connection]:
        """Returns those that are still open."""
        return [key.data for key in self._selector.get_map().values()]

    def serve(self, timeout_s: float) -> None:
        """Waits until some connections have work, and does it."""
        for key, events in self._selector.select(max(timeout_s, 0)):
            key.data.serve(events)

    def close(self) -> None:
        for connection in self.all():
            connection.close()
        self._selector.close()
