"""Writes that go on in the background and are remembered, and the log that they make."""

import random
import threading
import time

from harness.background import Background
from harness.client import RpcFailed
from harness.wait import wait_until


class Filler(Background):
    """Threads that put values and remember what was acknowledged, until the end of the with."""

    def __init__(self, nodes, keys, value_bytes=1000, threads=4):
        super().__init__(*((self._run, i) for i in range(threads)))
        self.nodes = list(nodes)
        self.acked = {}
        self.count = 0
        self.longest_gap_s = 0.0
        self._keys, self._value_bytes = keys, value_bytes
        self._lock = threading.Lock()
        self._last_ack = time.monotonic()

    def _run(self, number):
        rng = random.Random(number)
        n = 0
        while not self._stop.is_set():
            n += 1
            # Each thread has keys of its own: the last one acknowledged is what must be there.
            key = b"fill/%d/%d" % (number, rng.randrange(self._keys))
            value = b"%d-%d-" % (number, n) + rng.randbytes(self._value_bytes)
            node = rng.choice(self.nodes)
            try:
                node.client.put(key, value, timeout_s=2)
            except (RpcFailed, ValueError):  # ValueError: the client was closed by a kill
                with self._lock:
                    self.acked.pop(key, None)  # may or may not be there
                time.sleep(0.02)
                continue
            with self._lock:
                now = time.monotonic()
                self.longest_gap_s = max(self.longest_gap_s, now - self._last_ack)
                self._last_ack = now
                self.acked[key] = value
                self.count += 1

    def wait(self, writes, timeout_s=40):
        target = self.count + writes
        wait_until(lambda: self.count >= target, lambda: f"{target - self.count} more writes",
                   timeout_s)

    def check(self, cluster, node):
        held = {key: value for key, value, *_ in cluster.contents(node, b"fill/")}
        lost = [key for key, value in self.acked.items() if held.get(key) != value]
        assert not lost, f"{node} lost {len(lost)} of {len(self.acked)}, e.g. {lost[:3]}"


def first_index(node):
    return node.metric("raftkv_raft_first_index") or 0
