"""Somebody on call asks who is slow, who fills the store, who holds a lock, and what happened."""

import base64
import json
import threading

from harness.tools import asked, run_raftkvctl, wait_for_event
from harness.wait import wait_until


def test_what_is_slow_and_who_sends_it(kubernetes, cluster, namespace):
    followers = cluster.others(cluster.leader())

    def write_while_the_followers_stand_still():
        for node in followers:
            node.pause()
        thaw = threading.Timer(0.8, lambda: [node.resume() for node in followers])
        thaw.start()
        kubernetes.run_kubectl("create", "--raw", f"/api/v1/namespaces/{namespace}/configmaps", "-f", "-",
                               stdin=json.dumps({"metadata": {"generateName": "late-"}}))
        thaw.join()
        # Only a write that went to the leader has waited inside a member.
        return [each for each in asked(followers[0], "slow")["slow"]
                if each["key_text"].startswith(f"/registry/configmaps/{namespace}/late-")]

    slow = wait_until(write_while_the_followers_stand_still, "a write was slow", 120, 1)[0]
    assert slow["method"] == "Txn" and "grpc-go" in slow["client"]["program"]
    assert slow["summary"].startswith("commit ")


def test_who_loads_and_fills_the_store(kubernetes, cluster, namespace):
    for number in range(3):
        kubernetes.kubectl("create", "configmap", f"big{number}", "-n", namespace, "--from-file=f=/dev/stdin",
                           stdin="x" * 900_000)
    leader = cluster.leader()
    usage = asked(leader, "usage", "/registry/")
    assert usage["all"]["parts"][0]["parts"][0]["prefix_text"] == f"/registry/configmaps/{namespace}/"
    most_written = max(usage["traffic"], key=lambda row: row["written_bytes"])
    assert (most_written["prefix_text"], most_written["writes"]) == (f"/registry/configmaps/{namespace}/", 3)
    loads = [each for each in asked(leader, "clients")["clients"] if "grpc-go" in each["client"]["program"]]
    assert sum(each["request_bytes"] for each in loads) > 2_700_000
    assert sum(each["watches"] for each in loads) > 30


def test_who_holds_the_api_servers_lease(kubernetes, cluster):
    [lease] = wait_until(lambda: kubernetes.get("leases", "-n", "kube-system")["items"], "it has a lease", 60, 1)
    [lock] = asked(cluster.leader(), "locks", "/registry/leases/kube-system/")["locks"]
    assert lock["holder"]["identity"] == lease["spec"]["holderIdentity"]
    assert lock["holder"]["lease_seconds"] == lease["spec"]["leaseDurationSeconds"]


def test_what_happened_and_a_bundle_without_secrets(kubernetes, cluster, namespace, tmp_path):
    kubernetes.kubectl("create", "secret", "generic", "db", "-n", namespace, "--from-literal=password=hunter2hunter2")
    old = cluster.leader()
    old.kill()
    new = cluster.leader_other_than(old)
    old.start().wait_ready()
    wait_for_event(new, f"{old.name} closed its connection")
    assert wait_for_event(new, "no clean stop")["member"] == old.name
    run_raftkvctl([new], "doctor", "--bundle", tmp_path / "bundle")
    bundle = (tmp_path / "bundle").read_bytes()
    assert b"no clean stop" in bundle and b"/registry/" in bundle
    assert b"hunter2" not in bundle and base64.b64encode(b"hunter2hunte") not in bundle
