"""Peer links a test can cut, thin or lengthen: one TCP proxy for each directed link.

Each node is given its own view of its peers' addresses, so the connection it opens to a peer goes
through a proxy of that link alone. All proxies run on one asyncio loop in one thread.
"""

import asyncio
import collections
import socket
import threading
import time

_CHUNK_BYTES = 64 * 1024
_TURN_S = 0.02  # for how long one connection has a thin wire to itself


class Wire:
    """The way from one member to another, which all connections between them share."""

    def __init__(self):
        self.bytes_per_s = None  # no limit
        self.delay_s = 0
        self.bytes = 0  # carried so far
        self._busy_until = 0

    def shape(self, mbit_per_s, round_trip_s):
        self.bytes_per_s = mbit_per_s and mbit_per_s * 1e6 / 8
        self.delay_s = round_trip_s / 2

    def backlog_s(self):
        return max(self._busy_until - time.monotonic(), 0) if self.bytes_per_s else 0

    def take(self, size):
        """Queues `size` bytes. Returns in how many seconds they arrive."""
        self.bytes += size
        sent_in_s = self.backlog_s() + (size / self.bytes_per_s if self.bytes_per_s else 0)
        self._busy_until = time.monotonic() + sent_in_s
        return sent_in_s + self.delay_s


class Link:
    """One proxy. Its methods may be called from any thread; the rest runs on the loop's thread."""

    def __init__(self, network, target_port, forth, back):
        self.delay_s = 0  # in each direction; set it before the nodes start
        self.stalls_at_bytes = None  # a connection stalls for good at a piece of this size, as with a wrong MTU
        self.connections = 0  # opened so far
        self._network = network
        self._forth, self._back = forth, back
        self._target_port = target_port
        # Listening at once, so that the port is ours from the start.
        self._socket = socket.create_server(("127.0.0.1", 0))
        self.port = self._socket.getsockname()[1]
        self._server = None
        self._open = asyncio.Event()
        self._open.set()
        self._never = asyncio.Event()
        self._refuse = False
        self._writers = set()
        self._tasks = set()

    async def start(self):
        self._server = await asyncio.start_server(self._accept, sock=self._socket)

    async def _accept(self, reader, writer):
        task = asyncio.current_task()
        self._tasks.add(task)
        self.connections += 1
        self._writers.add(writer)
        try:
            if self._refuse:
                return
            await self._open.wait()  # a SYN into a cut link gets no answer either
            try:
                to_reader, to_writer = await asyncio.open_connection("127.0.0.1", self._target_port)
            except OSError:
                return
            self._writers.add(to_writer)
            try:
                await asyncio.gather(
                    self._pump(reader, to_writer, self._forth), self._pump(to_reader, writer, self._back))
            finally:
                self._discard(to_writer)
        except (OSError, asyncio.CancelledError):
            pass
        finally:
            self._discard(writer)
            self._tasks.discard(task)

    def _discard(self, writer):
        self._writers.discard(writer)
        writer.transport.abort()

    @staticmethod
    def _deliver(writer, under_way):
        data = under_way.popleft()  # in order, also if the delay has changed
        if not writer.is_closing():
            writer.write(data)

    async def _pump(self, reader, writer, wire):
        under_way = collections.deque()
        while True:
            data = await reader.read(int(wire.bytes_per_s * _TURN_S) if wire.bytes_per_s else _CHUNK_BYTES)
            # Bytes that were on their way when the link was cut arrive after it heals, as a
            # retransmission would.
            await self._open.wait()
            if not data:
                # One side is gone: so is the connection. (Half-closed ones are of no use here.)
                raise ConnectionResetError
            if self.stalls_at_bytes and len(data) >= self.stalls_at_bytes:
                await self._never.wait()
            under_way.append(data)
            if delay_s := self.delay_s + wire.take(len(data)):
                asyncio.get_running_loop().call_later(delay_s, self._deliver, writer, under_way)
                await asyncio.sleep(wire.backlog_s() - _TURN_S)
            else:
                self._deliver(writer, under_way)
            await writer.drain()

    async def _set(self, is_open, refuse):
        self._refuse = refuse
        if refuse:
            for writer in list(self._writers):
                writer.transport.abort()
        if is_open:
            self._open.set()
        else:
            self._open.clear()

    def cut(self, mode="stall"):
        """Stops the link. "stall": connections stay, nothing arrives, as with a pulled cable.
        "reset": connections break and new ones are closed at once, as with a firewall's RST."""
        assert mode in ("stall", "reset"), mode
        self._network.run(self._set(False, mode == "reset"))

    def heal(self):
        self._network.run(self._set(True, False))

    async def stop(self):
        self._server.close()
        self._open.set()
        for task in list(self._tasks):
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)


class Network:
    """The links of one cluster, by (from, to)."""

    def __init__(self):
        self.links = {}
        self.wires = collections.defaultdict(Wire)
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="links", daemon=True)
        self._thread.start()

    def run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(timeout=10)

    def add(self, source, target, target_port):
        """Adds the link over which `source` calls `target`; returns the port to call."""
        link = Link(self, target_port, self.wires[source, target], self.wires[target, source])
        self.run(link.start())
        self.links[source, target] = link
        return link.port

    def isolate(self, names, mode="stall"):
        """Cuts every link between `names` and the rest, both ways."""
        names = set(names)
        for (source, target), link in self.links.items():
            if (source in names) != (target in names):
                link.cut(mode)

    def block_outgoing(self, name, mode="stall"):
        """Cuts only the connections that this member opens, as a firewall may."""
        for (source, _), link in self.links.items():
            if source == name:
                link.cut(mode)

    def shape(self, name=None, mbit_per_s=None, round_trip_s=0):
        """Makes the wires from and to one member, or all wires, thin or long."""
        for ends, wire in self.wires.items():
            if name is None or name in ends:
                wire.shape(mbit_per_s, round_trip_s)

    def heal(self):
        self.shape()
        for link in self.links.values():
            link.heal()

    def reset_connections(self):
        """Breaks all connections at once, and accepts new ones as before."""
        async def reset():
            for link in self.links.values():
                await link._set(False, True)
                await link._set(True, False)
        self.run(reset())

    def close(self):
        for link in self.links.values():
            self.run(link.stop())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(timeout=10)
        self._loop.close()
