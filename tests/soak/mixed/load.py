"""The clients of a long run. They check answers as they come, so that their memory does not grow."""

import itertools
import json
import random
import subprocess
import time
import traceback

from etcd3 import etcdrpc as rpc
from harness.background import Background
from harness.client import Client, RpcFailed, op_put
from harness.cluster import BIN_DIR
from harness.lease import Leases
from harness.watch import WatchStream

COUNTER = b"soak/counter"
HELD = b"soak/held"


class Load(Background):
    """Runs all clients until the end of the with. The nodes must keep their addresses."""

    def __init__(self, cluster, seed, rate, interval_s):
        works = (self._count, self._follow_counter, self._hold_lease, self._come_and_go, self._write_large)
        super().__init__(*((self._repeat, work, random.Random(seed + i)) for i, work in enumerate(works)),
                         (self._read_latencies,))
        self.counted = 0  # the last version of COUNTER that was acknowledged
        self.followed = 0  # the last one that its watch has reported
        self.leases = 0
        self.intervals = []  # (time.monotonic(), a line of raftkv-bench)
        self._errors = []
        self._clients = [Client(node.address) for node in cluster.nodes]
        self._lease = Leases(self._clients[0]).grant(60).ID
        self._watched_revision = self._clients[0].put(HELD, b"", lease=self._lease).header.revision
        self._bench = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", BIN_DIR / "raftkv-bench", "mixed", "--put-percent=50",
             "--endpoints", ",".join(node.address for node in cluster.nodes), "--connections=6",
             f"--rate={rate}", "--keys=20000", "--value-bytes=512", "--random-values", f"--seed={seed}",
             "--seconds=1000000", "--warmup=0", f"--interval={interval_s}", "--format=json", "--failures-ok"],
            stdout=subprocess.PIPE)

    def __exit__(self, *_):
        self._bench.kill()
        self._bench.wait()
        super().__exit__()
        for client in self._clients:
            client.close()

    def check(self):
        """Raises if a client has got a wrong answer."""
        assert not self._errors, self._errors[0]
        assert self._bench.poll() is None, "raftkv-bench has ended"

    def _read_latencies(self):
        for line in self._bench.stdout:
            self.intervals.append((time.monotonic(), json.loads(line)))

    def _repeat(self, work, rng):
        while not self._stop.wait(0.1):
            try:
                work(rng.choice(self._clients), rng)
            except RpcFailed as error:
                if error.definite:  # any other error may come from a node that is down
                    self._errors.append(traceback.format_exc())
            except Exception:  # the main thread raises it
                self._errors.append(traceback.format_exc())

    def _count(self, client, _):
        """Raises a counter. A lost write or a stale read would make it go back."""
        version = next((kv.version for kv in client.range(COUNTER).kvs), 0)
        assert version >= self.counted, f"{client.address} read {version} after {self.counted} was written"
        unchanged = rpc.Compare(key=COUNTER, target=rpc.Compare.VERSION, version=version)
        if client.txn([unchanged], [op_put(COUNTER, b"")]).succeeded:
            self.counted = version + 1

    def _follow_counter(self, client, _):
        """Expects each version of the counter once, and moves on to another node now and then."""
        with WatchStream(client) as stream:
            stream.send_create(COUNTER, start_revision=self._watched_revision + 1, progress_notify=True)
            for _ in itertools.takewhile(lambda _: not self._stop.is_set(), range(300)):
                response = stream.next(timeout_s=60)
                assert not response.canceled, response
                for event in response.events:
                    assert event.kv.version == self.followed + 1, f"after {self.followed} came {event}"
                    self.followed, self._watched_revision = event.kv.version, event.kv.mod_revision

    def _hold_lease(self, client, _):
        assert Leases(client).keep_alive(self._lease) > 0, "a lease has ended that was renewed"
        assert client.get(HELD) is not None, "the key of a lease is gone"
        self._stop.wait(1)

    def _come_and_go(self, at, _):
        """Connects, registers a key that never comes again, watches, and leaves without cleaning up."""
        with Client(at.address) as client, WatchStream(client) as stream:
            self.leases += 1
            key = b"soak/leased/%d" % self.leases
            for watched in [(key,), (b"soak/leased/", b"soak/leased0"), (b"\0", b"\0")]:
                stream.send_create(*watched, prev_kv=True)
            client.put(key, b"here", lease=Leases(client).grant(15).ID)

    def _write_large(self, client, rng):
        """Writes values that are kept in blob files."""
        client.put(b"soak/large/%d" % rng.randrange(100), rng.randbytes(32 << 10))
