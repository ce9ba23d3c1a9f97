"""Small clients of HTTP/2 and HTTP/1.1. The first sends requests in the order in which they are begun."""

import functools
import http.client
import socket
import ssl
import struct

from harness import hpack
from harness.raw_grpc import DATA, END_HEADERS, END_STREAM, HEADERS, PING, RESET, SETTINGS, WINDOW_UPDATE, frame

Headers = tuple[tuple[str, str], ...]

_GOAWAY, _ACK = 7, 1
_HEADER_TABLE_SIZE, _INITIAL_WINDOW_SIZE = 1, 4
_FIRST_WINDOW, _OWN_WINDOW, _FRAME_BYTES = 65_535, 1 << 30, 16_384
_FRAME_HEAD = struct.Struct(">IBI")  # the length and the type, the flags, the stream


def _literal(text: str) -> bytes:
    """Encodes a string for a header (RFC 7541, 5.2)."""
    size, rest = [min(len(text), 127)], len(text) - 127
    while rest >= 0:
        size.append(rest & 127 | (128 if rest > 127 else 0))
        rest = rest >> 7 or -1
    return bytes(size) + text.encode("ascii")


@functools.lru_cache(1024)
def _encode(headers: Headers) -> bytes:
    return b"".join(b"\0" + _literal(name) + _literal(value) for name, value in headers)


@functools.lru_cache(1024)
def _decode(block: bytes) -> list[tuple[str, str]]:
    """The server was given no table of headers, so each block stands by itself."""
    return hpack.decode([block])


class Stream:
    """A request, and what has arrived of its response."""

    def __init__(self, connection: "Connection | None", number: int, window: int) -> None:
        self.connection = connection
        self.number = number
        self.window = window
        self.headers: dict[str, str] = {}  # with the trailers
        self.body = bytearray()
        self.ended = False

    def wait(self) -> bool:
        """Waits until something arrives on the connection. Returns False instead if this response has ended."""
        if self.ended:
            return False
        self.connection.receive()
        return True

    def whole_body(self) -> bytes:
        while not self.ended:
            self.connection.receive()
        return bytes(self.body)

    def cancel(self) -> None:
        self.connection.cancel(self)


class Connection:
    """Raises OSError if the server closes the connection, or is silent for too long."""

    def __init__(self, port: int, tls: ssl.SSLContext | None, timeout_s: float) -> None:
        self._socket = socket.create_connection(("127.0.0.1", port), timeout_s)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self._socket = tls.wrap_socket(self._socket, server_hostname="127.0.0.1")
        self._origin = _encode(((":scheme", "https" if tls else "http"), (":authority", "localhost")))
        self._streams: dict[int, Stream] = {}
        self._next_number = 1
        self._window = self._stream_window = _FIRST_WINDOW
        self._unread = b""
        self._unacknowledged = 0
        settings = struct.pack(">HIHI", _HEADER_TABLE_SIZE, 0, _INITIAL_WINDOW_SIZE, _OWN_WINDOW)
        # Frames that nobody waits for go out with the next request.
        self._unsent = (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, settings, 0)
                        + frame(WINDOW_UPDATE, _OWN_WINDOW.to_bytes(4, "big"), 0))

    def close(self) -> None:
        self._socket.close()

    def begin(self, headers: Headers, body: bytes, stays_open: bool = False) -> Stream:
        stream = self._streams[self._next_number] = Stream(self, self._next_number, self._stream_window)
        self._next_number += 2
        self._unsent += frame(HEADERS, self._origin + _encode(headers), stream.number,
                              END_HEADERS | (0 if body else END_STREAM))
        sent = 0
        while sent < len(body) and not stream.ended:
            size = min(len(body) - sent, self._window, stream.window, _FRAME_BYTES)
            if size <= 0:
                self.receive()
                continue
            sent += size
            self._window -= size
            stream.window -= size
            is_last = sent == len(body) and not stays_open
            self._unsent += frame(DATA, body[sent - size:sent], stream.number, END_STREAM if is_last else 0)
        self._flush()
        return stream

    def cancel(self, stream: Stream) -> None:
        if self._streams.pop(stream.number, None):
            self._unsent += frame(RESET, (8).to_bytes(4, "big"), stream.number)

    def _flush(self) -> None:
        if self._unsent:
            self._socket.sendall(self._unsent)
            self._unsent = b""

    def receive(self) -> None:
        self._flush()
        arrived = self._socket.recv(1 << 16)
        if not arrived:
            raise ConnectionError("the server has closed the connection")
        data, at = self._unread + arrived, 0
        while len(data) - at >= 9:
            size_and_kind, flags, number = _FRAME_HEAD.unpack_from(data, at)
            end = at + 9 + (size_and_kind >> 8)
            if end > len(data):
                break
            self._on_frame(size_and_kind & 255, flags, number, data[at + 9:end])
            at = end
        self._unread = data[at:]

    def _on_frame(self, kind: int, flags: int, number: int, payload: bytes) -> None:
        stream = self._streams.get(number)
        if kind == DATA:
            self._unacknowledged += len(payload)
            if self._unacknowledged > _OWN_WINDOW // 2:
                self._unsent += frame(WINDOW_UPDATE, self._unacknowledged.to_bytes(4, "big"), 0)
                self._unacknowledged = 0
        if number == 0:
            self._on_connection_frame(kind, flags, payload)
        elif stream:
            if kind == DATA:
                stream.body += payload
            elif kind == HEADERS:
                stream.headers.update(_decode(payload))
            elif kind == WINDOW_UPDATE:
                stream.window += int.from_bytes(payload, "big")
            if kind == RESET or kind in (DATA, HEADERS) and flags & END_STREAM:
                stream.ended = True
                del self._streams[number]

    def _on_connection_frame(self, kind: int, flags: int, payload: bytes) -> None:
        if kind == WINDOW_UPDATE:
            self._window += int.from_bytes(payload, "big")
        elif kind == PING and not flags & _ACK:
            self._unsent += frame(PING, payload, 0, _ACK)
        elif kind == SETTINGS and not flags & _ACK:
            window = dict(struct.iter_unpack(">HI", payload)).get(_INITIAL_WINDOW_SIZE, self._stream_window)
            for stream in self._streams.values():
                stream.window += window - self._stream_window
            self._stream_window = window
            self._unsent += frame(SETTINGS, b"", 0, _ACK)
        elif kind == _GOAWAY:
            raise ConnectionError(f"the server has sent GOAWAY: {payload[4:]!r}")


class Http1Connection:
    """Sends one request at a time over HTTP/1.1, and waits for its whole response."""

    def __init__(self, port: int, tls: ssl.SSLContext | None, timeout_s: float) -> None:
        self._http = (http.client.HTTPSConnection("127.0.0.1", port, timeout=timeout_s, context=tls) if tls
                      else http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s))

    def close(self) -> None:
        self._http.close()

    def begin(self, headers: Headers, body: bytes) -> Stream:
        fields, stream = dict(headers), Stream(None, 0, 0)
        try:
            self._http.request(fields.pop(":method"), fields.pop(":path"), body or None, fields)
            response = self._http.getresponse()
            stream.body += response.read()
        except http.client.HTTPException as error:
            raise ConnectionError(repr(error)) from error
        stream.headers = {name.lower(): value for name, value in response.getheaders()}
        stream.headers[":status"] = str(response.status)
        stream.ended = True
        return stream
