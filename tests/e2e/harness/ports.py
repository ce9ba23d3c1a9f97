"""Loopback ports that stay ours while a node is down.

The kernel gives outgoing connections ports from the ephemeral range. A node that was killed and is
to come back on its port must not find it taken by such a connection (or by a client that connected
to itself), so ports are drawn from below that range.
"""

import fcntl
import os
import random
import socket
import tempfile

_EPHEMERAL_RANGE = "/proc/sys/net/ipv4/ip_local_port_range"
_LOWEST = 12000
_HIGHEST = 19999  # raftkv-torture draws from the ports above, and does not see our claims
_taken = set()
_random = random.Random()  # not seeded by tests: two runs at a time must not draw the same ports
# Byte N of this file is locked by the process that was given port N, until that process ends.
_claims = os.open(f"{tempfile.gettempdir()}/raftkv-e2e-ports-{os.getuid()}.lock",
                  os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)


def _highest():
    try:
        with open(_EPHEMERAL_RANGE, encoding="ascii") as file:
            return min(_HIGHEST, int(file.read().split()[0]) - 1)
    except OSError:
        return _HIGHEST


def is_free(port):
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        # As a server binds: connections of an earlier test in TIME_WAIT don't count.
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


def _claim(port):
    """Keeps suites that run side by side off the port, also while nothing listens on it."""
    try:
        fcntl.lockf(_claims, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
    except (BlockingIOError, PermissionError):
        return False
    return True


def free_port():
    """A port nobody listens on, never handed out before by this process or another that still runs."""
    highest = _highest()
    for _ in range(10_000):
        port = _random.randint(_LOWEST, highest)
        if port not in _taken and _claim(port) and is_free(port):
            _taken.add(port)
            return port
    raise RuntimeError("no free port between %d and %d" % (_LOWEST, highest))


def free_ports(count):
    """Returns the first of `count` free ports in a row."""
    while True:
        first = free_port()
        rest = range(first + 1, first + count)
        if all(port <= _highest() and port not in _taken and _claim(port) and is_free(port) for port in rest):
            _taken.update(rest)
            return first
