"""A small request that deletes very much does not get a node killed in a real cgroup, nor does the next start."""

import base64
import contextlib
import io
import json
import shutil
import struct

import pytest
from confined import (ADDRESS, CTL, LIMIT, NODE, booted, events, load_on_host, metric, new_cgroup, on_host, start,
                      wait_until)
from harness import auth, wait
from harness.client import Client, op_put
from harness.lease import Leases
from harness.watch import DELETE, WatchRequest, WatchResponse
from powercut.processes import CannotRun

LEASE, TTL_S, LEASED_KEYS, KEY_BYTES, PER_TRANSACTION = 1, 20, 250_000, 200, 125
WATCHED_KEYS, VALUE_BYTES = 60_000, 5000
LAST_KEY = "the-last-event"


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    with booted(tmp_path_factory.mktemp("revisions")) as made:
        yield made


@contextlib.contextmanager
def surviving_node(rig, data):
    """Starts the node on a copy of `data`. A kill for memory is reported in place of the errors that it causes."""
    rig.shell.must("rm -rf /mnt/data")
    rig.copy_in(data, "/mnt/data")
    with new_cgroup(rig.shell) as shell:
        try:
            start(shell)
            assert metric(shell, "raftkv_memory_limit_bytes") == LIMIT
            yield shell
        except (AssertionError, CannotRun):
            if events(shell)["oom_kill"] == 0:
                raise
        assert events(shell)["oom_kill"] == 0, "the kernel has killed the node for its memory"


def crash_and_restart(shell):
    print(shell.must("grep VmHWM /proc/$node/status"))
    shell.run("kill -9 $node; wait $node")
    start(shell)


def state_of(shell):
    """Returns the revision and the number of keys."""
    request = json.dumps({"key": "AA==", "range_end": "AA==", "count_only": True})
    wait_until(shell, f"wget -qO/tmp/count --post-data '{request}' {NODE.url}/v3/kv/range")
    response = json.loads(shell.must("cat /tmp/count"))
    return int(response["header"]["revision"]), int(response.get("count", 0))


def wait_for_revision(shell, revision):
    # Under emulation, a large write may time out although it is applied. So its response proves nothing.
    wait_until(shell, f"wget -qO- --post-data '{{\"key\":\"AA==\"}}' {NODE.url}/v3/kv/range 2>&1 | "
                      f"grep -q '\"revision\":\"{revision}\"'")


@pytest.fixture(scope="module")
def leased(tmp_path_factory):
    """The folder of a node with the large lease and one other key, and its revision."""
    data = tmp_path_factory.mktemp("leased")
    with on_host(data) as host, Client(ADDRESS, timeout_s=60) as client:
        leases = Leases(client)
        leases.grant(TTL_S, LEASE)
        for first in range(0, LEASED_KEYS, PER_TRANSACTION):
            client.txn(success=[op_put(b"%0*d" % (KEY_BYTES, number), b"v", lease=LEASE)
                                for number in range(first, first + PER_TRANSACTION)])
            if first % 5000 == 0:
                leases.keep_alive(LEASE)
        revision = client.put(b"kept", b"v").header.revision
        host.stop(NODE)
    return data, revision


def assert_the_lease_ends_for_good(shell, revision):
    wait_for_revision(shell, revision + 1)
    assert state_of(shell) == (revision + 1, 1)
    crash_and_restart(shell)
    assert state_of(shell) == (revision + 1, 1)
    shell.must(f"{CTL} put new v")


@pytest.mark.parametrize("end", ["expires", "is revoked"])
def test_a_lease_with_very_many_keys_ends(rig, leased, end):
    data, revision = leased
    with surviving_node(rig, data) as shell:
        if end == "is revoked":
            code, said = shell.run(f"curl -sS --fail-with-body -d '{{\"ID\":{LEASE}}}' {NODE.url}/v3/lease/revoke")
            assert code == 0 or "timed out" in said, said
        assert_the_lease_ends_for_good(shell, revision)


def test_a_node_starts_that_has_the_end_of_such_a_lease_only_in_its_log(rig, leased, tmp_path):
    data, revision = shutil.copytree(leased[0], tmp_path / "data"), leased[1]
    with Client(ADDRESS, timeout_s=60) as client, on_host(data):
        revoking = auth.begin(client.channel, "Lease/LeaseRevoke", wait_for_ready=True, ID=LEASE)
        wait.wait_until(lambda: revoking.done() or any(data.glob("**/slice.*")), "applying has begun", 60, poll_s=0.001)
    assert any(data.glob("**/slice.*")), "the node was killed too late"
    with surviving_node(rig, data) as shell:
        assert_the_lease_ends_for_good(shell, revision)


def begin_watch(shell, revision):
    """curl makes the gRPC call, because raftkvctl does not ask for fragments."""
    request = WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": revision,
                                           "prev_kv": True, "fragment": True}).SerializeToString()
    framed = base64.b64encode(struct.pack(">xI", len(request)) + request).decode()
    shell.must(f"echo {framed} | base64 -d >/tmp/request; rm -f /tmp/events; "
               "curl -sN --http2-prior-knowledge -H content-type:application/grpc -H te:trailers "
               f"--data-binary @/tmp/request -o /tmp/events {NODE.url}/etcdserverpb.Watch/Watch & watcher=$!")
    wait_until(shell, "test -s /tmp/events")


def assert_the_watch_gets_every_deletion(rig, revision):
    wait_until(rig.shell, f"tail -c 100 /tmp/events | strings | grep -q {LAST_KEY}")
    rig.shell.run("kill $watcher; wait $watcher")
    stream, seen = io.BytesIO(rig.read_file("/tmp/events")), []
    while head := stream.read(5):
        response = WatchResponse.FromString(stream.read(*struct.unpack(">xI", head)))
        seen += [(event.type, event.kv.key, event.kv.mod_revision, len(event.prev_kv.value))
                 for event in response.events]
    assert seen[:-1] == [(DELETE, b"%08x" % number, revision, VALUE_BYTES) for number in range(WATCHED_KEYS)]


def test_a_watcher_gets_more_previous_values_than_fit_the_memory_and_again_after_a_restart(rig, tmp_path):
    load_on_host(tmp_path, WATCHED_KEYS, VALUE_BYTES)  # The values compress, so they are quickly copied.
    with surviving_node(rig, tmp_path) as shell:
        revision = state_of(shell)[0] + 1
        begin_watch(shell, revision)
        print(shell.run(f"{CTL} del 0 g"))
        wait_for_revision(shell, revision)
        print(shell.run(f"{CTL} put {LAST_KEY} v"))
        assert_the_watch_gets_every_deletion(rig, revision)
        crash_and_restart(shell)
        begin_watch(shell, revision)
        assert_the_watch_gets_every_deletion(rig, revision)
