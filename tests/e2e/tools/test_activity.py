"""The questions of somebody on call: what is slow, who loads the store, who holds a lock, and what happened."""

import base64
import json
import re
import shutil
import time

import pytest
from harness import auth, gateway
from harness.client import error_of, op_put, op_range, rpc
from harness.dump import dumped, run_dump
from harness.lease import Leases, claim
from harness.messages import message
from harness.slow_disk import SlowDisk
from harness.tools import asked, raftkvctl, run_raftkvctl, wait_for_event
from harness.wait import wait_until
from harness.watch import WatchStream
from kubernetes_values import field, stored

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]

CALM = {"heartbeat_ms": 100, "election_ms": 2000}
AS_ROOT = f"--user=root:{auth.ROOT_PASSWORD}"
AS_U = f"--user=u:{auth.PASSWORD}"


@pytest.fixture
def single(make_cluster):
    return make_cluster(1).start().nodes[0]


def load_of(node, program):
    [load] = (each for each in asked(node, "clients")["clients"] if each["client"]["program"].startswith(program))
    return load


def traffic_of(node, *arguments):
    return {row["prefix_text"]: (row["reads"], row["writes"]) for row in asked(node, "usage", *arguments)["traffic"]}


@pytest.mark.journey
def test_any_member_tells_who_loads_the_cluster(make_cluster):
    first, second, third = make_cluster(3, **CALM).start().nodes
    with second.connect(30, {"grpc.primary_user_agent": "billing"}) as client, WatchStream(client) as watch:
        watch.create(b"/app/")
        watch.create(b"/app/bills/", b"/app/bills0")
        for number in range(20):
            client.put(b"/app/bills/%d" % number, bytes(1000))
        watch.events(20)
        client.prefix(b"/app/bills/")
        client.txn([rpc.Compare(key=b"absent", version=7)], [op_put(b"/app/never/k", b"")], [op_range(b"/app/else/k")])
        gateway.get(third, "/v3/kv/range", {"key": gateway.b64(b"/app/bills/1")}, headers={"User-Agent": "script"})
        assert third.http_get("/v1/kv/rest/k")[0] == 404
        load = load_of(first, "billing")
        assert (load["member"], load["connections"], load["watches"], load["calls"]) == (second.name, 1, 2, 23)
        assert 20_000 < load["request_bytes"] < 21_000 and 40_000 < load["answer_bytes"] < 44_000
    wait_until(lambda: not any(map(load_of(first, "billing").get, ["connections", "watches"])), "the client has gone")
    assert load_of(first, "script")["calls"] == 1
    assert traffic_of(first, "/app/") == {"/app/bills/": (2, 20), "/app/else/": (1, 0)}
    assert traffic_of(first, "--depth=1") == {"/app/": (3, 20), "rest/": (1, 0)}
    notes = run_raftkvctl([second], "usage", "/app/bills/1").stderr.decode()
    assert "may be counted under /app/bills/" in notes and f"{second.name} remembers only requests since" in notes


def test_a_slow_put_names_its_sender_and_the_disk(make_cluster):
    cluster = make_cluster(1, bcrypt_cost=4)
    [node] = cluster.nodes
    disk = SlowDisk(node)
    cluster.start()
    _, user = auth.enable(node.client)
    disk.slow(1.5, "syncs")
    user.put(b"a/\x1b[2J\n", b"v" * 5000, timeout_s=30)
    disk.hang("syncs")
    error_of(user.delete, b"a/late", timeout_s=2)
    time.sleep(0.5)
    disk.heal()
    node.wait_for_log(", but the client had stopped waiting")
    node.wait_for_log("slow request method=Put")
    assert re.search(r'method=Put took_ms=\d{4,} user="u" certificate="root" address="127.0.0.1:\d+" '
                     r'key="a/\\x1b\[2J\\n" '
                     r'request_bytes=50\d\d answer_bytes=\d+ result="ok" time=".*commit.*disk synced', node.log_text())
    [slow] = (each for each in asked(node, "slow", AS_ROOT)["slow"] if each["method"] == "Put")
    assert slow["phases_ms"]["commit"] >= 1500 and slow["log_sync_ms"] >= 1400
    assert sum(slow["phases_ms"].values()) == pytest.approx(slow["took_ms"])
    assert r"Put a/\x1b[2J\n" in raftkvctl([node], "slow", "--since=1h", AS_ROOT)


@pytest.mark.parametrize("flags, is_slow", [
    ({"warning_unary_request_duration": "1ns"}, True),
    ({"experimental_warning_apply_duration": "1ns", "warning_unary_request_duration": "0"}, True),
    ({"warning_apply_duration": "1h", "experimental_warning_apply_duration": "1ns",
      "warning_unary_request_duration": "1h"}, False)])
def test_etcds_flags_say_what_is_slow(make_cluster, flags, is_slow):
    node = make_cluster(1, **flags).start().nodes[0]
    node.client.prefix(b"k/" * 500)
    lists = [set(each["phases_ms"]) for each in asked(node, "slow")["slow"] if each["key_text"] == "k/" * 80]
    assert lists == [{"other", "read_index", "queue", "read"}] * is_slow


def test_usage_of_an_aged_store_agrees_with_the_dump_tool(single):
    for number in range(12):
        single.client.txn(success=[op_put(b"/r/%d/%d" % (n % 3, n), bytes(30 * n)) for n in range(100)])
        if number == 9:
            single.client.compact(single.client.delete(b"/r/0/", b"/r/00").header.revision, physical=True)
    single.client.delete(b"/r/1/", b"/r/10")
    live = asked(single, "usage", "/r/")["all"]
    assert live["keys"] == 67 and live["history_bytes"] > live["live_bytes"] > 0
    assert "  /r/2/\n" in raftkvctl([single], "usage")
    single.stop()
    [stored] = dumped("usage", single.data_dir, "--prefix=/r/")["usage"]
    assert live == {name: stored[name] for name in live}


def test_usage_leaves_out_compacted_versions_before_they_are_removed(single):
    for _ in range(300):
        single.client.txn(success=[op_put(b"k/%d" % n, b"v") for n in range(128)])
    single.client.delete(b"k/1", b"k/2")
    revision = single.client.put(b"k/0", b"w").header.revision
    single.client.compact(revision)
    # raftkvctl would start only after the removal has ended.
    found = message("raftkvpb.SpaceResponse").FromString(single.client.raw("/raftkvpb.Activity/Space", b"")).all
    assert (found.keys, found.history_bytes) == (128 - 39, 0)


def test_locks_show_the_holder_since_its_turn_and_those_who_wait(single):
    client = single.client
    wait_until(lambda: run_raftkvctl([single], "get", "k", "--at=now").returncode == 0, "revisions have times")
    leases = [claim(client, b"jobs/nightly", b"host%d" % number) for number in range(25)]
    client.put(b"jobs/leader", b"pg1", lease=leases[-1])
    client.put(b"jobs/plain", b"no lock")
    time.sleep(0.05)
    Leases(client).revoke(leases[0])
    key, queue = asked(single, "locks", "jobs/")["locks"]
    assert (key["kind"], key["holder"]["identity"]) == ("key", "pg1")
    holder = queue["holder"]
    assert (queue["name_text"], holder["lease"], queue["waiting"]) == ("jobs/nightly", leases[1], 23)
    assert [each["lease"] for each in queue["waiters"]] == leases[2:22]
    assert queue["held_since_ms"] > queue["waiters"][-1]["since_ms"] >= holder["since_ms"] > 0
    assert 0 < holder["seconds_left"] <= holder["lease_seconds"] == 600
    client.compact(client.put(b"later", b"").header.revision)
    text = raftkvctl([single], "locks", "jobs/nightly")
    assert re.search(r"holds +host1 at root@127.0.0.1:\d+ +since before ", text) and "3 more wait" in text
    assert "only a part" in raftkvctl([single], "locks", f"jobs/nightly/{leases[5]:x}", code=1)
    client.txn(success=[op_put(b"many/%d" % n, b"", lease=leases[1]) for n in range(101)])
    assert "give a longer prefix" in raftkvctl([single], "locks", code=1)


def test_locks_show_the_leases_of_kubernetes_that_have_a_holder(single):
    spec = field(2, field(1, b"node1"), field(2, 15), field(3, field(1, 1000)), field(4, field(1, 2000)))
    for name, kind, content in ((b"held", b"Lease", spec), (b"free", b"Lease", field(2, field(2, 15))),
                                (b"cut", b"Lease", spec[:-1]), (b"other", b"LeaseCandidate", spec)):
        single.client.put(b"/registry/leases/" + name, stored(b"coordination.k8s.io/v1", kind, content))
    [lock] = asked(single, "locks", "/registry/")["locks"]
    assert (lock["kind"], lock["name_text"], lock["held_since_ms"]) == ("kubernetes", "/registry/leases/held", 10**6)
    holder = lock["holder"]
    assert (holder["identity"], holder["lease_seconds"], holder["renewed_ms"]) == ("node1", 15, 2 * 10**6)


def test_one_timeline_tells_elections_alarms_and_backups_and_survives(make_cluster, tmp_path):
    cluster = make_cluster(3, backup_to=tmp_path, log_level="error", **CALM).start()
    old = cluster.leader()
    wait_for_event(old, "wrote a full copy", "--kind=backup")
    heir = cluster.others(old)[0]
    heir_id = heir.status().header.member_id
    raftkvctl([old], "move-leader", f"{heir_id:x}")
    assert wait_for_event(old, f"{old.name} handed leadership over")["member"] == heir.name
    for action in ("ACTIVATE", "DEACTIVATE"):
        heir.client.invoke("Maintenance/Alarm", action=action, memberID=heir_id, alarm="CORRUPT")
    wait_for_event(old, f"the alarm CORRUPT of {heir.name} is cleared")
    heir.kill()
    wait_for_event(old, f"{heir.name} closed its connection", missing=[heir])
    heir.start().wait_ready()
    assert wait_for_event(old, "no clean stop")["member"] == heir.name
    wait_for_event(old, f"{old.name} handed leadership over")
    assert asked(old, "events", "--until=1h ago")["events"] == []
    assert "--since" in raftkvctl([old], "events", "--since=lunch", code=2)
    live = asked(old, "events")["events"]
    assert [event["time_ms"] for event in live] == sorted(event["time_ms"] for event in live)
    cluster.stop()
    stored = dumped("events", *(node.data_dir for node in cluster.nodes))["event"]
    assert {(each["time_ms"], each["text"]) for each in live} <= {(each["time_ms"], each["text"]) for each in stored}
    file = old.data_dir / "raftkv.events"
    file.write_bytes(file.read_bytes().replace(b"starting", b"stArting"))
    assert run_dump("events", old.data_dir)[0] == 1


def test_a_healed_member_keeps_its_timeline(make_cluster):
    cluster = make_cluster(3, heal="true", **CALM).start()
    leader, victim = cluster.leader(), cluster.follower()
    victim.stop()
    shutil.rmtree(victim.db_dir)
    victim.start().wait_ready(60)
    assert wait_for_event(leader, "start decision: heal", "--kind=repair")["member"] == victim.name
    assert wait_for_event(leader, "stopped")["member"] == victim.name


def test_a_member_tells_its_events_while_its_disk_hangs(make_cluster):
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000)
    disks = {node: SlowDisk(node) for node in cluster.nodes}
    leader = cluster.start().leader()
    sick = cluster.others(leader)[0]
    disks[sick].hang("syncs", "writes")
    leader.client.put(b"k", b"v", timeout_s=30)
    wait_for_event(sick, "cause=log_hangs")
    disks[sick].heal()
    wait_until(lambda: b"cause=log_hangs" in (sick.data_dir / "raftkv.events").read_bytes(), "it is saved")


@pytest.mark.insecure("needs a client without a login")
def test_users_see_only_their_own_calls_and_keys(make_cluster):
    cluster = make_cluster(2, bcrypt_cost=4, warning_unary_request_duration="1ns", **CALM).start()
    token = auth.secure(cluster)
    for node in cluster.nodes:
        node.client.put(b"hidden/k", b"v")
        claim(node.client, b"a/lock")
        for key in (b"a/own/k", b"w"):  # u may write w, but not read it
            node.client.with_metadata(*token).put(key, b"v")
    slow = asked(node, "slow", AS_U)["slow"]
    assert sorted(each["key_text"] for each in slow if each["method"] == "Put") == ["", "", "a/own/k", "a/own/k"]
    assert {each["client"]["user"] for each in slow + asked(node, "clients", AS_U)["clients"]} == {"u"}
    assert {"u", "root"} <= {each["client"]["user"] for each in asked(node, "clients", AS_ROOT)["clients"]}
    traffic = gateway.get(node, "/v3/raftkv/recent", {"subject": "TRAFFIC"}, headers={"Authorization": token[0][1]})
    assert {base64.b64decode(row["prefix"]) for row in traffic["traffic"]} == {b"a/lock/", b"a/own/"}
    assert "client" not in asked(node, "locks", "a/", AS_U)["locks"][0]["holder"]
    assert asked(node, "usage", "a/", AS_U)["all"]["keys"] == 3
    for command in ("usage", "locks", "events"):
        assert "permission denied" in raftkvctl([node], command, AS_U, code=1)
    assert "user name is empty" in raftkvctl([node], "clients", code=1)


def test_a_bundle_has_everything_but_values_and_secrets(make_cluster, tmp_path):
    cluster = make_cluster(3, bcrypt_cost=4, warning_unary_request_duration="1ns", **CALM).start()
    auth.secure(cluster)
    leader, dead = cluster.leader(), cluster.follower()
    claim(leader.client, b"jobs/nightly", b"confidential")
    dead.kill()
    file = tmp_path / "bundle.json"
    said = raftkvctl([leader], "doctor", "--bundle", file, "--key-names", AS_ROOT, code=1)
    assert f"lacks member {dead.name}" in said
    text = file.read_text()
    assert {name for name, part in json.loads(text).items() if part} == {
        "time", "left_out", "findings", "overview", "events", "slow", "clients", "traffic", "trends", "log", "space",
        "locks"}
    assert "jobs/nightly" in text and file.stat().st_mode & 0o077 == 0
    assert [secret for secret in {*auth.secrets, "confidential", gateway.b64(b"confidential")} if secret in text] == []
    assert "--bundle" in raftkvctl([leader], "doctor", "--bundle", tmp_path, AS_ROOT, code=1)
