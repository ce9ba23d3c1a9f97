"""Peer links that carry IP packets, so that TCP meets a real queue, delay and loss.

Unlike the tests' proxies, they work for etcd and for members that join. They need a network
namespace of their own: run the program with `unshare -rn`.

Members listen at NEAR and call each other at FAR, which is behind a TUN device. A thread swaps the two
addresses in each packet, which leaves its checksums right, and hands it back when it is due.
"""

import collections
import contextlib
import fcntl
import heapq
import itertools
import os
import select
import socket
import struct
import subprocess
import threading
import time

from harness.cluster import Cluster, Node
from harness.links import Wire

NEAR, FAR = "192.0.2.1", "192.0.2.2"
_QUEUE_S = 0.2  # a thin wire drops packets that would wait longer
_TUNSETIFF, _IFF_TUN_NO_PI = 0x400454CA, 0x1001
_SYN = 0x02
_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY = 4, 20

Ends = tuple[str | None, str | None]  # the names of two members; None stands for this program


def _inode(near_port: int, far_port: int) -> int | None:
    """Asks sock_diag(7) for a socket. Reading /proc/net/tcp would hold up all packets for too long."""
    request = struct.pack("!BBxxiHH16s16sIq", socket.AF_INET, socket.IPPROTO_TCP, -1, near_port, far_port,
                          socket.inet_aton(NEAR), socket.inet_aton(FAR), 0, -1)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("IHH8x", 16 + len(request), _SOCK_DIAG_BY_FAMILY, 1) + request)
        kind, inode = struct.unpack_from("=4xH78xI", kernel.recv(4096))
    return inode if kind == _SOCK_DIAG_BY_FAMILY else None


class PacketNetwork:
    """Make it before the nodes start. It lasts as long as the process."""

    def __init__(self, cluster: Cluster, mtu: int, scheme: str) -> None:
        assert [name for _, name in socket.if_nameindex()] == ["lo"], "this needs an empty network namespace"
        self.wires: dict[Ends, Wire] = collections.defaultdict(Wire)  # by (from, to)
        self._cluster, self._scheme = cluster, scheme
        self._listeners: dict[int, str] = {}  # by port
        self._callers: dict[tuple[int, int], str | None] = {}  # by both ports
        self._blocked: set[Ends] = set()  # (caller, listener)
        self._device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(self._device, _TUNSETIFF, struct.pack("16sH22x", b"peers", _IFF_TUN_NO_PI))
        for command in (f"address add {NEAR} peer {FAR} dev peers", f"link set peers up mtu {mtu} txqueuelen 10000"):
            subprocess.run(["ip", *command.split()], check=True)
        for node in cluster.nodes:
            self.attach(node)
        threading.Thread(target=self._carry, name="packets", daemon=True).start()

    def url(self, node: Node, host: str = FAR) -> str:
        return f"{self._scheme}://{host}:{node.peer_port}"

    def attach(self, node: Node) -> None:
        self._listeners[node.peer_port] = node.name
        node.own_flags.update({
            "listen-peer-urls": self.url(node, NEAR), "initial-advertise-peer-urls": self.url(node),
            "initial-cluster": ",".join(f"{each}={self.url(each)}" for each in self._cluster.nodes)})

    def block_outgoing(self, name: str) -> None:
        self._blocked |= {(name, node.name) for node in self._cluster.nodes}

    def isolate(self, name: str) -> None:
        self.block_outgoing(name)
        self._blocked |= {(node.name, name) for node in self._cluster.nodes}

    def shape(self, name: str, mbit_per_s: float | None = None, round_trip_s: float = 0) -> None:
        for other in [None, *(node.name for node in self._cluster.nodes)]:
            for ends in ((name, other), (other, name)):
                self.wires[ends].shape(mbit_per_s, round_trip_s)

    def tcp_rate(self, name: str, size: int, congestion_control: bytes | None) -> float:
        """Returns the bytes a second at which plain TCP carries `size` bytes over a wire to this member."""
        def send(sender: socket.socket) -> None:
            with contextlib.suppress(OSError):  # the receiver has given up
                sender.sendall(bytes(size))

        with socket.create_server((NEAR, 0)) as server, socket.socket() as sender:
            port = server.getsockname()[1]
            self._listeners[port] = name
            if congestion_control:
                option = getattr(socket, "TCP_CONGESTION")  # older versions of mypy don't know it
                sender.setsockopt(socket.IPPROTO_TCP, option, congestion_control)
            sender.connect((FAR, port))
            with server.accept()[0] as receiver:
                begin = time.monotonic()
                threading.Thread(target=send, args=[sender]).start()
                received, buffer = 0, bytearray(1 << 20)
                while received < size and time.monotonic() < begin + 6:
                    received += receiver.recv_into(buffer)
                return received / (time.monotonic() - begin)

    def _owner(self, caller_port: int, listener_port: int) -> str | None:
        """Returns the name of the member that has opened a connection, or None."""
        wanted = f"socket:[{_inode(caller_port, listener_port)}]"
        for node in self._cluster.nodes:
            with contextlib.suppress(OSError):  # the process has ended
                for entry in os.scandir(f"/proc/{node.process.pid}/fd") if node.process else ():
                    with contextlib.suppress(OSError):
                        if os.readlink(entry) == wanted:
                            return node.name
        return None

    def _wire_for(self, packet: bytes) -> Wire | None:
        """Returns None if the packet is lost."""
        if packet[0] != 0x45 or packet[9] != socket.IPPROTO_TCP:
            return None
        source, target = struct.unpack_from("!HH", packet, 20)
        if packet[33] & 0x3F == _SYN:
            self._callers[source, target] = self._owner(source, target)
        is_forth = (source, target) in self._callers
        ports = (source, target) if is_forth else (target, source)
        ends = (self._callers.get(ports), self._listeners.get(ports[1]))
        wire = self.wires[ends if is_forth else ends[::-1]]
        return None if ends in self._blocked or wire.backlog_s() > _QUEUE_S else wire

    def _carry(self) -> None:
        under_way: list[tuple[float, int, bytes]] = []
        order = itertools.count()
        while True:
            while under_way and under_way[0][0] <= time.monotonic():
                os.write(self._device, heapq.heappop(under_way)[2])
            try:
                packet = os.read(self._device, 1 << 16)
            except BlockingIOError:
                select.select([self._device], [], [], max(under_way[0][0] - time.monotonic(), 0) if under_way else None)
                continue
            if wire := self._wire_for(packet):
                swapped = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
                heapq.heappush(under_way, (wire.take(len(packet)) + time.monotonic(), next(order), swapped))
