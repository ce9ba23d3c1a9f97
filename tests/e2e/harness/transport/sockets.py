"""Asks the kernel how much of what was sent over loopback the receiver has not read yet."""

import functools
import socket
import struct

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST = 4, 20, 1
_TCP_LISTEN = 10
_LOOPBACK = socket.inet_aton("127.0.0.1").ljust(16, b"\0")


def _look_up(port, peer_port):
    """Returns the state and the unread bytes of one TCP socket, or None. See sock_diag(7)."""
    request = (struct.pack("=BBxxi", socket.AF_INET, socket.IPPROTO_TCP, -1) + struct.pack("!HH", port, peer_port)
               + 2 * _LOOPBACK + struct.pack("=Iii", 0, -1, -1))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHHII", 16 + len(request), _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST, 0, 0) + request)
        answer = kernel.recv(4096)
    if struct.unpack_from("=H", answer, 4)[0] != _SOCK_DIAG_BY_FAMILY:
        return None
    return answer[17], struct.unpack_from("=I", answer, 72)[0]


@functools.cache
def _can_look_up():
    """A kernel without the module tcp_diag answers as if there were no such socket."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        try:
            return _look_up(server.getsockname()[1], 0) is not None
        except OSError:
            return False


def _search_table(port, peer_port):
    """Takes the longer the more connections the whole machine has."""
    with open("/proc/net/tcp", encoding="ascii") as table:
        for fields in map(str.split, table):
            if fields[1].endswith(f":{port:04X}") and fields[2].endswith(f":{peer_port:04X}"):
                return int(fields[3], 16), int(fields[4].partition(":")[2], 16)
    return None


def unread_bytes(port, peer_port):
    """Returns the bytes that wait in the socket at `port`, or 0 if its connection has ended."""
    found = (_look_up if _can_look_up() else _search_table)(port, peer_port)
    return found[1] if found and found[0] != _TCP_LISTEN else 0
