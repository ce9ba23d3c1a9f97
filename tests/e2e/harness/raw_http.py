"""HTTP by hand: what is sent are exactly the bytes given, cut where the test wants."""

import socket
import struct

from harness.production import BROKEN_OFF
from harness.sanitizers import patient
from harness.transport.sockets import unread_bytes
from harness.wait import wait_until


class RawConnection:
    """A connection to a node's HTTP port."""

    def __init__(self, node, timeout_s=patient(10.0)):
        self.socket = node.open_socket(node.http_port, timeout_s)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._ports = node.http_port, self.socket.getsockname()[1]
        self._input = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Leaves nothing behind: thousands of connections that linger would use up the ports."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.close()

    def send(self, data):
        """False when the node has closed the connection."""
        try:
            self.socket.sendall(data)
            return True
        except BROKEN_OFF:
            return False

    def send_pieces(self, pieces):
        """Each piece is sent when the node has read the one before, or has hung up."""
        for piece in pieces:
            if not self.send(piece):
                return
            wait_until(self._all_read, "the node has read what was sent", 5, poll_s=0.0005)

    def _all_read(self):
        return unread_bytes(*self._ports) == 0

    def _more(self):
        try:
            data = self.socket.recv(1 << 16)
        except BROKEN_OFF:
            data = b""
        self._input += data
        return bool(data)

    def answer(self, method="GET"):
        """(status, headers, body) of the next answer; None when the connection has ended."""
        while b"\r\n\r\n" not in self._input:
            if not self._more():
                assert not self._input, f"half an answer: {self._input}"
                return None
        head, _, self._input = self._input.partition(b"\r\n\r\n")
        lines = head.decode().split("\r\n")
        status = int(lines[0].split()[1])
        headers = {name.lower(): value for name, value in (x.split(": ", 1) for x in lines[1:])}
        if status == 100:
            return self.answer(method)
        size = 0 if method == "HEAD" else int(headers["content-length"])
        while len(self._input) < size:
            assert self._more(), "the answer's body is cut off"
        body, self._input = self._input[:size], self._input[size:]
        return status, headers, body
