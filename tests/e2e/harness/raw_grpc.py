"""Speaks gRPC frame by frame, to send what no well-behaved client would."""

import contextlib
import io
import socket
import threading

from harness import production
from harness.sanitizers import patient
from harness.transport.shared_tls import SharedTls

DATA, HEADERS, RESET, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, END_HEADERS = 1, 4


def frame(kind, payload, stream=1, flags=0):
    """Returns an HTTP/2 frame."""
    return (len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big")
            + payload)


def _string(text):
    """Encodes a string for a header (RFC 7541, 5.2)."""
    if len(text) < 127:
        return bytes([len(text)]) + text
    rest = len(text) - 127
    return bytes([127, rest & 127 | 128, rest >> 7 & 127 | 128, rest >> 14]) + text


def begin(stream, path, **metadata):
    """Returns the frame that begins a call."""
    fields = {":method": b"POST", ":path": path, "content-type": b"application/grpc", **metadata}
    block = b"".join(b"\0" + _string(name.encode()) + _string(value) for name, value in fields.items())
    return frame(HEADERS, block, stream, END_HEADERS)


def prefix(size):
    """Returns what comes before a message of this size."""
    return b"\0" + size.to_bytes(4, "big")


class RawGrpc:
    """A connection whose thread reads all that the node sends. Use it in a `with`."""

    def __init__(self, node):
        self.data = bytearray()  # the payloads of all DATA frames
        self.header_blocks = []  # the payloads of all HEADERS frames; see hpack.py
        self.ended = set()  # the calls that the node has ended
        self.closed = threading.Event()
        self._pongs = threading.Semaphore(0)
        self._socket = socket.create_connection(("127.0.0.1", node.client_port))
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        tls = SharedTls(self._socket, production.files().http2) if node.cluster.is_secure else None
        self.send = (tls or self._socket).sendall
        self._input = io.BufferedReader(tls) if tls else self._socket.makefile("rb")
        self._reader = threading.Thread(target=self._read, daemon=True)

    def __enter__(self):
        self._reader.start()
        window = (1 << 30).to_bytes(4, "big")
        self.send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, b"\0\4" + window, 0)
                  + frame(WINDOW_UPDATE, window, 0))
        self.ping()
        self.send(frame(SETTINGS, b"", 0, flags=1))  # accepts the node's settings
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._reader.join()
        self._socket.close()

    def ping(self):
        """Waits until the node has read all that was sent."""
        self.send(frame(PING, bytes(8), 0))
        assert self._pongs.acquire(timeout=patient(20)), "the node does not answer a ping"

    def _read(self):
        with contextlib.suppress(OSError), self._input as file:
            while len(head := file.read(9)) == 9:
                payload = file.read(int.from_bytes(head[:3], "big"))
                if head[3] == HEADERS:
                    self.header_blocks.append(payload)
                if head[3] == DATA:
                    self.data += payload
                elif head[3] == HEADERS and head[4] & END_STREAM:
                    self.ended.add(int.from_bytes(head[5:], "big"))
                elif head[3] == PING:
                    self._pongs.release()
        self.closed.set()
