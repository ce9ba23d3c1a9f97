"""Every count, size and time that the tools print, against a store whose every write the test has noted.

The node lives three times, with an hour between, and is killed the last time. So the last life is only in the log.
"""

import base64
import collections
import datetime
import json
import os
import re
import shutil
import time

import pytest
from harness.client import op_put
from harness.clock import SHIM, set_clock
from harness.cluster import Cluster
from harness.disk import logged_bytes
from harness.dump import dumped, raftkv_dump, run_dump
from harness.lease import Leases
from harness.tools import asked, raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(240),
              pytest.mark.skipif(not SHIM.exists(), reason="built with sanitizers, so without the shim"),
              pytest.mark.insecure("no certificate is valid by its nodes' clocks")]

HOUR_S = 3600
SLACK_MS = 30_000  # for a busy machine, and far less than the down time
LIVES = 3
LARGE_BYTES = 300_000
Write = collections.namedtuple("Write", "key value lease revision time_ms life")  # a deletion has no value


def near(time_ms):
    return pytest.approx(time_ms, abs=SLACK_MS)


def times_in(text):
    found = re.findall(r"(\d{4}-\d\d-\d\d[T ][\d:.]{12}) ?(?:Z|UTC|([+-]\d\d:\d\d))", text)
    return [datetime.datetime.fromisoformat(moment + (zone or "+00:00")).timestamp() * 1000 for moment, zone in found]


def key_of(record, field="key"):
    return base64.b64decode(record[field])


def document(command, *arguments):
    return json.loads(raftkv_dump(command, *arguments, "-o", "json"))


class Store:
    def __init__(self, node, folder):
        self.node, self.writes, self.leases, self.starts_ms = node, [], {}, []
        self.crashed, self.early, self.snapshot = folder / "crashed", folder / "early", folder / "snapshot"
        for self.life in range(LIVES):
            self.start(self.life - LIVES)
            self.fill()
            if self.life == 0:
                raftkvctl([node], "snapshot", "save", self.early)
            if self.life < LIVES - 1:
                node.stop()
        self.traffic = asked(node, "usage")
        node.kill()
        shutil.copytree(node.data_dir, self.crashed)
        self.start(0)
        self.wait_for_clock_note()
        raftkvctl([node], "snapshot", "save", self.snapshot)  # only now, because it flushes

    def now_ms(self):
        return (time.time() + self.hours * HOUR_S) * 1000

    def start(self, hours):
        self.hours = hours
        set_clock(self.node, hours * HOUR_S)
        self.starts_ms.append(self.now_ms())
        self.node.start().wait_ready(60)

    def wait_for_clock_note(self):
        def is_noted():
            entries = run_dump("log", self.node.data_dir, "--live", "--grep=clock offset", codes=(0, 1, 2))[1]
            return any(entry.get("term") == self.node.status().raftTerm for entry in entries)

        wait_until(is_noted, "the leader has noted the time", 60, 0.1)

    def note(self, response, key, value=None, lease=0):
        self.writes.append(Write(key, value, lease, response.header.revision, self.now_ms(), self.life))

    def put(self, key, value, lease=0, session=None):
        self.note(self.node.client.put(key, value, 30, session, lease=lease), key, value, lease)

    def fill(self):
        client, life = self.node.client, self.life
        self.put(b"/life", b"%d" % life, session=(f"life{life}", 1))  # mostly before the leader's note
        self.wait_for_clock_note()
        keys = [b"/pods/ns%d/p%d" % (n % 5, n + 10 * life) for n in range(30)]
        response = client.txn(success=[op_put(key, key * life) for key in keys], timeout_s=30)
        for key in keys:
            self.note(response, key, key * life)
        self.note(client.delete(keys[0], timeout_s=30), keys[0])
        for key in (b"/large/again", b"/large/%d" % life):
            self.put(key, os.urandom(LARGE_BYTES))
        kept, ended = 100 + life, 200 + life
        self.leases[kept] = 9000 + life
        for lease in (kept, ended):
            Leases(client).grant(9000 + life, lease)
            self.put(b"/held/by%d" % lease, b"owner", lease)
        self.note(Leases(client).revoke(ended), b"/held/by%d" % ended)

    def until(self, lives):
        return [write for write in self.writes if write.life < lives]

    def of(self, key):
        return [write for write in self.writes if write.key == key]


def alive(writes):
    return {key: write for key, write in sorted({each.key: each for each in writes}.items()) if write.value is not None}


def size(writes):
    return sum(len(write.key) + len(write.value or b"") for write in writes)


def check_usage(tree, writes):
    below = [write for write in writes if write.key.startswith(key_of(tree, "prefix"))]
    if tree["prefix_text"] and not tree["prefix_text"].endswith("/"):
        below = [write for write in below if write.key == key_of(tree, "prefix")]
    live = alive(below).values()
    assert [tree[name] for name in ("keys", "live_bytes", "history_bytes", "writes")] == [
        len(live), size(live), size(below) - size(live), len(below)], tree["prefix_text"]
    for part in tree["parts"]:
        check_usage(part, below)


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    with Cluster(1) as cluster:
        yield Store(cluster.nodes[0], tmp_path_factory.mktemp("known"))


@pytest.fixture(params=["flushed", "replayed", "snapshot"])
def view(request, store):
    """The arguments for one way to read the store, and how many lives it shows."""
    return {"flushed": ([store.crashed], LIVES - 1), "replayed": ([store.crashed, "--replay"], LIVES),
            "snapshot": ([store.snapshot], LIVES)}[request.param]


def test_keys_usage_and_leases(store, view):
    source, lives = view
    writes = store.until(lives)
    keys = dumped("keys", *source)
    assert [(key_of(key), key["value_bytes"], key["mod_revision"], key.get("lease", 0)) for key in keys["key"]] == [
        (write.key, len(write.value), write.revision, write.lease) for write in alive(writes).values()]
    assert (keys["end"][0]["keys"], keys["state"][0]["revision"]) == (len(alive(writes)), writes[-1].revision)
    assert document("keys", *source, "--history")[-1]["versions"] == len(writes)
    check_usage(document("usage", *source), writes)
    *leases, end = document("leases", *source)
    assert [(lease["id"], lease["ttl"]) for lease in leases] == list(store.leases.items())[:lives]
    assert [lease["key_count"] for lease in leases] == [1] * end["leases"]


def test_sessions(store, view):
    source, lives = view
    times = [near(write.time_ms) for write in store.of(b"/life")[:lives]]
    *sessions, end = document("sessions", *source)
    assert [session["last_used_ms"] for session in sessions] == times and end["sessions"] == lives
    assert times_in(raftkv_dump("sessions", *source)) == times


@pytest.mark.parametrize("command", ["keys", "leases", "sessions", "changes"])
def test_a_list_that_is_cut_says_so(store, command):
    assert "--limit" in raftkv_dump(command, store.crashed, "--limit=1").splitlines()[-1]
    assert document(command, store.crashed, "--limit=1")[-1]["limited"]


def test_summary_and_meta(store):
    summary = document("summary", store.crashed)
    assert [summary["restart"][name] for name in ("live_keys", "revision", "leases")] == [
        len(alive(store.writes)), store.writes[-1].revision, LIVES]
    assert summary["restart"]["replayed"] == summary["log"]["last"] - summary["applied"]["index"]
    assert summary["live_keys"] == len(alive(store.until(LIVES - 1)))
    for shown, lives in ((summary, LIVES - 1), (document("meta", store.crashed, "--replay"), LIVES),
                         (document("summary", store.snapshot), LIVES)):
        last = store.until(lives)[-1]
        time_ms = store.starts_ms[-1] if "source" in shown else last.time_ms  # each start writes a note
        assert [shown["applied"][name] for name in ("revision", "leases", "leases_granted", "sessions", "time_ms")] == [
            last.revision, lives, 2 * lives, lives, near(time_ms)]
    [applied] = re.findall("^applied.*", raftkv_dump("summary", store.crashed), re.MULTILINE)
    assert times_in(applied) == [near(store.until(LIVES - 1)[-1].time_ms)]


def test_the_lineage_has_each_term_of_the_log(store):
    firsts = {entry["term"]: entry["index"] for entry in reversed(document("log", store.crashed)[:-1])}
    lineage = document("meta", store.crashed)["lineage"]
    assert {period["term"]: period["first_index"] for period in lineage} == firsts
    text = raftkv_dump("meta", store.crashed)
    assert len({period["id"] for period in lineage if period["id"] in text}) == LIVES


def test_sizes_of_files(store):
    tables, blobs = ({file.name: file.stat().st_size for file in store.crashed.glob(f"db/*.{ending}")}
                     for ending in ("sst", "blob"))
    wals = {file.name: logged_bytes(file) for file in store.crashed.glob("db/*.log")}
    assert sum(blobs.values()) > 2 * (LIVES - 1) * LARGE_BYTES
    *files, end = document("files", store.crashed)
    assert {file["name"]: file["bytes"] for file in files} == tables | blobs
    assert [end[name] for name in ("tables", "bytes", "blob_files", "blob_bytes")] == [
        len(tables), sum(tables.values()), len(blobs), sum(blobs.values())]
    in_use = sum(file["bytes"] for file in files if file.get("level") is not None)  # the kill may have cut a merge
    for command, field in (("summary", "bytes"), ("meta", "sst_bytes")):
        shown = document(command, store.crashed)
        assert sum(family[field] for family in shown["column_families"]) == in_use
        assert sum(family["blob_bytes"] for family in shown["column_families"]) == sum(blobs.values())
        assert {file["name"]: file["bytes"] for file in shown["wal"]["files"]} == wals
    assert "1.2 MB of large values" in raftkv_dump("summary", store.crashed)
    wal = dumped("wal", store.crashed)
    assert wal["end"][0]["records"] == len(wal["record"]) == sum(file["records"] for file in shown["wal"]["files"])


@pytest.mark.parametrize("key", ["/life", "/large/again"])
def test_log_and_history(store, key):
    writes = store.of(key.encode())
    expected = [(len(write.value), near(write.time_ms)) for write in writes]
    *entries, end = document("log", store.crashed, "--key", key)
    assert [(entry["command"]["value_bytes"], entry["command"]["time_ms"]) for entry in entries] == expected
    history = dumped("history", store.crashed, key)
    assert [(version["value_bytes"], version["time_ms"]) for version in history["version"]] == expected
    assert [(version["value_bytes"], version["by"]["time_ms"]) for version in history["version"]] == expected
    assert end["entries"] == history["end"][0]["versions"] == LIVES
    assert times_in(raftkv_dump("log", store.crashed, "--key", key)) == [near(write.time_ms) for write in writes]
    assert times_in(raftkv_dump("history", store.crashed, key)) == [near(w.time_ms) for w in writes for _ in range(2)]


def test_changes_export_and_verify(store, tmp_path):
    for source in (store.crashed, store.snapshot):
        *changes, end = document("changes", source)
        assert [(key_of(each), each["revision"], each.get("value_bytes", 0), each["time_ms"]) for each in changes] == [
            (write.key, write.revision, len(write.value or b""), near(write.time_ms)) for write in store.writes]
        exported = document("export", source, "--out", tmp_path / "export")
        assert (end["changes"], exported["keys"]) == (len(store.writes), len(alive(store.writes)))
        assert end["last_revision"] == exported["revision"] == store.writes[-1].revision
    verified = raftkv_dump("verify", store.snapshot)
    for count in (f" {len(store.writes)} versions", f" {LIVES} sessions", f" {LIVES} leases with {LIVES} "):
        assert count in verified


def test_diff(store):
    old, new = alive(store.until(1)), alive(store.writes)
    assert document("diff", store.early, store.snapshot)[-1]["newest"] == {
        "keys": len(old | new), "only_a": len(old.keys() - new), "only_b": len(new.keys() - old),
        "changed": sum(old[key].value != new[key].value for key in old.keys() & new)}
    unapplied = document("summary", store.crashed)["restart"]["replayed"]
    assert f"the states lack {unapplied} entries" in raftkv_dump("diff", store.crashed, store.snapshot)
    assert "newest states agree" in raftkv_dump("diff", store.crashed, store.snapshot, "--newest")


def test_events(store):
    for events, starts in ((dumped("events", store.crashed)["event"], store.starts_ms[:LIVES]),
                           (asked(store.node, "events")["events"], store.starts_ms)):
        assert [each["time_ms"] for each in events if each["text"].startswith("starting")] == list(map(near, starts))


def test_raftkvctl(store):
    node, live = store.node, alive(store.writes)
    assert asked(node, "get", "/", "--prefix", "--limit=1")["count"] == len(live)
    [status] = json.loads(raftkvctl([node], "status", "-w", "json"))
    assert status["Status"]["header"]["revision"] == store.writes[-1].revision
    assert 2 * LIVES * LARGE_BYTES < status["Status"]["dbSize"] < 4 * size(store.writes)
    check_usage(asked(node, "usage")["all"], store.writes)
    assert sorted(lease["id"] for lease in asked(node, "lease", "list")["leases"]) == list(store.leases)
    assert [(key_of(lock, "name"), lock["held_since_ms"], lock["holder"]["lease_seconds"])
            for lock in asked(node, "locks")["locks"]] == [
        (write.key, near(write.time_ms), store.leases[write.lease]) for write in live.values() if write.lease]
    for lives in range(1, LIVES + 1):
        while_down = f"--at=@{store.starts_ms[lives] / 1000 - HOUR_S / 2:.0f}"
        then = alive(store.until(lives))
        assert asked(node, "get", "/", "--prefix", "--keys-only", while_down)["count"] == len(then)
        assert document("keys", store.crashed, while_down)[-1]["keys"] == len(then)
        plan = asked(node, "undo", "--pattern=/**", "--dry-run", while_down)["planned"]
        assert (plan["put_back"], plan["deleted"]) == (len(then.keys() - live), len(live.keys() - then))
    saved = asked(node, "snapshot", "status", store.snapshot)
    assert (saved["revision"], saved["totalKey"], saved["totalSize"]) == (
        store.writes[-1].revision, len(live), store.snapshot.stat().st_size)


def test_traffic_of_the_last_life(store):
    # The end of a lease is no request for its key.
    sent = [w for w in store.writes if w.life == LIVES - 1 and (w.value is not None or b"/held/" not in w.key)]
    totals = {key_of(row, "prefix"): row for row in store.traffic["traffic_totals"]}
    assert {b"", b"/pods/", b"/pods/ns0/", b"/large/"} < totals.keys()
    for prefix, row in totals.items():
        below = [write for write in sent if write.key.startswith(prefix)]
        assert row["writes"] == len(below), prefix
        assert 0 <= row["written_bytes"] - size(below) <= 10 * len(below), prefix  # a request has some bytes of its own
