"""An API server under load moves from etcd to raftkv and back, while `raftkvctl migrate` is killed at random.

RAFTKV_SEED varies the kills, and RAFTKV_OLD_ETCD names another etcd."""

import contextlib
import http.client
import json
import os
import random
import time
import uuid

from api_server import Kubernetes
from harness.auth import outcome
from harness.background import Background
from harness.cluster import STEADY, Cluster
from harness.etcd_files import row_of, rows_of
from harness.migration import FOLLOWING, OLD_ETCD, WAY_BACK, Migration, revision_of
from harness.wait import wait_until
from harness.watch import WatchStream

MAPS = "/api/v1/namespaces/default/configmaps"
EVENTS = "/api/v1/namespaces/default/events"
API_SERVER_FLAGS = (
    "--etcd-compaction-interval=60s", "--event-ttl=30s",
    # After any restart, the cache makes older watches list again. Without it they resume from the store.
    "--watch-cache-sizes=configmaps#0")


class Load(Background):
    """Creates, changes and deletes ConfigMaps, and creates Events, which have leases."""

    def __init__(self, kubernetes):
        self.acknowledged = set()  # (name, resourceVersion)
        super().__init__(*[(self._run, kubernetes)] * 4)

    def _run(self, kubernetes):
        while not self._stop.wait(0.2):
            connection, headers = kubernetes.connect()
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
                while not self._stop.wait(0.1):
                    self._write(connection, headers, uuid.uuid4().hex)

    def _write(self, connection, headers, name):
        def send(method, path, **fields):
            connection.request(method, path, json.dumps({"metadata": {"name": name}, **fields}), headers)
            response = json.load(connection.getresponse())
            if response["kind"] == "ConfigMap":
                self.acknowledged.add((name, int(response["metadata"]["resourceVersion"])))

        send("POST", MAPS, data={"state": "new"})
        send("PUT", f"{MAPS}/{name}", data={"state": "changed" * 200})
        send("POST", EVENTS, involvedObject={"kind": "ConfigMap", "namespace": "default", "name": name})
        if name < "8":
            send("DELETE", f"{MAPS}/{name}")


class Watcher(Background):
    """One watch of ConfigMaps, which resumes from its last resourceVersion and never lists again."""

    def __init__(self, kubernetes):
        self.first = int(json.loads(kubernetes.kubectl("get", "--raw", MAPS))["metadata"]["resourceVersion"])
        self.seen, self.errors = [], []
        super().__init__((self._run, kubernetes))

    def _run(self, kubernetes):
        while not self._stop.wait(0.2):
            connection, headers = kubernetes.connect()
            version = self.seen[-1][1] if self.seen else self.first
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
                connection.request("GET", f"{MAPS}?watch=1&timeoutSeconds=10&resourceVersion={version}", None, headers)
                response = connection.getresponse()
                while response.status == 200 and (line := response.readline()).endswith(b"\n"):
                    self._take(json.loads(line))

    def _take(self, event):
        if event["type"] == "ERROR":
            self.errors.append(event)
        else:
            metadata = event["object"]["metadata"]
            self.seen.append((metadata["name"], int(metadata["resourceVersion"])))


def events_until(stream, revision):
    responses = stream.until(lambda response: response.events[-1].kv.mod_revision >= revision)
    return [(event.type, *row_of(event.kv)) for response in responses for event in response.events
            if event.kv.mod_revision <= revision]


def kill_at_random(tool, rng, is_done, ready):
    """Kills it while it starts, compares or copies. Every second life is long enough to catch up."""
    kills = 0
    while kills < 6 or not is_done():
        time.sleep(rng.uniform(0, 8))
        tool.kill().start()
        time.sleep(rng.uniform(0, 5))
        assert tool.process.poll() is None, tool.output()
        tool.kill().start().expect(ready)
        kills += 2
    print(f"{kills} kills while {ready}")


def move(kubernetes, tool, store):
    kubernetes.close()
    begin = time.monotonic()
    tool.ctrl_c().expect("done;", poll_s=0.01)
    print(f"the switch took {time.monotonic() - begin:.2f} s")
    revision = int(tool.output().rpartition("goes on at revision ")[2].partition(",")[0])
    assert rows_of(tool.source.nodes[0].client, revision) == rows_of(tool.target.nodes[0].client, revision)
    kubernetes.start_api_server(store, *API_SERVER_FLAGS)
    return revision


def test_a_watch_misses_nothing():
    seed = int(os.environ.get("RAFTKV_SEED", 1))
    print(f"to repeat: RAFTKV_SEED={seed}")
    rng = random.Random(seed)
    with contextlib.ExitStack() as stack:
        etcd, ours = (stack.enter_context(Cluster(3, etcd=program, **STEADY)).start() for program in (OLD_ETCD, None))
        at_etcd, at_ours = etcd.nodes[0].client, ours.nodes[0].client
        kubernetes = stack.enter_context(contextlib.closing(Kubernetes(etcd)))
        kubernetes.start_api_server(etcd, *API_SERVER_FLAGS)
        watcher = stack.enter_context(Watcher(kubernetes))
        streams = [stack.enter_context(WatchStream(client)) for client in (at_etcd, at_ours)]
        for stream in streams:
            stream.create(b"\0", b"\0", start_revision=watcher.first + 1)

        with Load(kubernetes) as load:
            tool = Migration(etcd, ours, "--read-only", "--way-back").start().expect(FOLLOWING)
            kill_at_random(tool, rng, lambda: "compacted" in outcome(at_ours.range, b"k", revision=2), FOLLOWING)
            switched = move(kubernetes, tool, ours)
            kill_at_random(tool, rng, lambda: "compacted" in outcome(at_etcd.range, b"k", revision=switched), WAY_BACK)
            returned = move(kubernetes, tool, etcd)
            tool.ends_with(0)
            written_to_ours = events_until(streams[1], returned)
            ours.kill()
            count = len(load.acknowledged)
            wait_until(lambda: len(load.acknowledged) > count + 300, "etcd takes writes again", 60)

        stored = events_until(streams[0], revision_of(at_etcd))
        assert stored[:len(written_to_ours)] == written_to_ours
        changes = [(key.decode().rpartition("/")[2], revision) for _, key, _, _, revision, *_ in stored
                   if key.startswith(b"/registry/configmaps/default/")]
        wait_until(lambda: len(watcher.seen) >= len(changes) or watcher.errors, "the watch has caught up")
        assert not watcher.errors
        assert watcher.seen == changes
        assert load.acknowledged <= set(changes)
        assert sum(switched < revision <= returned for _, revision in load.acknowledged) > 300
        assert any(is_deletion and key.startswith(b"/registry/events/") and switched < revision <= returned
                   for is_deletion, key, _, _, revision, *_ in stored), "no lease has expired at raftkv"
        print(f"{len(changes)} events were watched; raftkv made the revisions {switched + 1} to {returned}")
