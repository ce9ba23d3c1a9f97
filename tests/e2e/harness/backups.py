"""Continuous backups: waiting for them, and looking at what they restore."""

import json
import time

from harness.cluster import Cluster
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

QUICK = {"backup_lag": "600ms"}


def moment():
    """Returns the present as tools take it, clear of the writes before and after it."""
    time.sleep(0.15)
    now = f"@{time.time():.3f}"
    time.sleep(0.15)
    return now


def wait_backed_up(node):
    now = time.time() + 0.06
    wait_until(lambda: node.metric("raftkv_backup_restorable_timestamp_seconds") >= now,
               "the backup holds the present", 30)


def series_in(place, *flags, command="list", nodes=()):
    done = run_raftkvctl(nodes, "backup", command, place, "-w", "json", *flags)
    assert done.stdout, done.stderr
    found = json.loads(done.stdout)["series"]
    assert done.returncode == any(series["faults"] for series in found)
    return found


def verified(place, node, *flags):
    return series_in(place, *flags, command="verify", nodes=[node])


def values(node, prefix=b""):
    return {kv.key: kv.value for kv in node.client.range(prefix or b"\0", b"\0").kvs if kv.key.startswith(prefix)}


def restored(place, *flags):
    """Restores a node, and returns its keys and values."""
    with Cluster(1, initial_cluster_token="restored") as cluster:
        node = cluster.nodes[0]
        raftkvctl([], "backup", "restore", place, "--name", node.name, "--data-dir", node.data_dir,
                  "--initial-cluster-token", "restored", "--initial-advertise-peer-urls", node.peer_url, *flags)
        return values(node.start().wait_ready())


def backup_findings(node):
    """Returns what doctor says about the backup, the worst first."""
    findings = json.loads(run_raftkvctl([node], "doctor", "-w", "json").stdout)
    return [each for each in findings if each["check"] == "backup"]


def wait_for_finding(node, level, words):
    """Waits until doctor's worst finding about the backup has this level and these words."""
    def found():
        worst = backup_findings(node)[0]
        return worst["level"] == level and words in worst["fact"] and worst
    return wait_until(found, f"doctor says {level}: {words}", 30, poll_s=0.3)


def use_bucket(cluster, store):
    """Makes a cluster that has not started back up to `store`, and returns the place."""
    for node in cluster.nodes:
        node.own_environment.update(store.environment)
        node.own_flags["backup-to"] = store.place("p")
    return store.place("p")
