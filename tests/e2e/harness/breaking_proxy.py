"""A TCP proxy on loopback that breaks each connection after the server has sent a number of bytes."""

import contextlib
import select
import socket
import threading


class BreakingProxy:
    """Serves one connection at a time, until the end of the `with`. Calls `on_break` just before each break."""

    def __init__(self, target_port, after_bytes, on_break):
        self._target_port, self._after_bytes, self._on_break = target_port, after_bytes, on_break
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._thread = threading.Thread(target=self._run, daemon=True)
        self.port = self._listener.getsockname()[1]
        self.bytes = 0  # from the server, on all connections

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join(10)
        self._listener.close()

    def _run(self):
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            with client, contextlib.suppress(OSError), \
                    socket.create_connection(("127.0.0.1", self._target_port)) as server:
                self._relay(client, server)

    def _relay(self, client, server):
        end = self.bytes + self._after_bytes
        while self.bytes < end:
            for source in select.select([client, server], [], [])[0]:
                if not (data := source.recv(1 << 16)):
                    return
                (client if source is server else server).sendall(data)
                self.bytes += len(data) if source is server else 0
        self._on_break()
