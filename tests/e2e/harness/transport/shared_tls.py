"""A TLS connection that one thread writes while another reads. Python's own TLS sockets don't allow that."""

import contextlib
import io
import socket
import ssl
import threading


class SharedTls(io.RawIOBase):
    def __init__(self, connection: socket.socket, context: ssl.SSLContext) -> None:
        self._socket = connection
        self._arrived, self._unsent = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._arrived, self._unsent, server_hostname="127.0.0.1")
        self._lock = threading.Lock()  # for the state of TLS; nobody holds it while waiting for the socket
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                self._tls.do_handshake()
                break
            connection.sendall(self._unsent.read())
            if not self._receive():
                raise ConnectionResetError("the connection has ended during the TLS handshake")

    def _receive(self) -> bool:
        data = self._socket.recv(1 << 18)
        with self._lock:
            self._arrived.write(data)
        return bool(data)

    def sendall(self, data: bytes) -> None:
        with self._lock:
            self._tls.write(data)
            encrypted = self._unsent.read()
        self._socket.sendall(encrypted)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: memoryview) -> int:
        while True:
            with self._lock, contextlib.suppress(ssl.SSLWantReadError):
                return self._tls.read(len(buffer), buffer)
            if not self._receive():
                return 0
