"""Helpers for the tests of rollbacks and clones."""

import json
import shutil

from harness.auth import outcome
from harness.backups import values, wait_backed_up
from harness.tools import run_raftkvctl
from harness.wait import wait_until


def write(cluster, value, nodes=None, count=50):
    """Overwrites one key, waits until the members and any backup have that, and returns the revision."""
    leader = cluster.leader(nodes)
    revision = max(leader.client.put(b"k", value).header.revision for _ in range(count))
    cluster.wait_converged(nodes)
    if leader.flags().get("backup-to"):
        wait_backed_up(leader)
    return revision


def copy_of(node):
    return node.data_dir.with_name(node.name + ".copy")


def take_copies(*nodes):
    """Does what a snapshot of a running machine's disk does."""
    for node in nodes:
        node.pause()
        shutil.copytree(node.data_dir, copy_of(node))
        node.resume()


def put_copies_back(*nodes):
    for node in nodes:
        shutil.rmtree(node.data_dir)
        shutil.copytree(copy_of(node), node.data_dir)
        node.cluster.leader_of_term.clear()  # the copies use the same terms again


def wait_serves(nodes, value):
    for node in nodes:
        wait_until(lambda node=node: outcome(node.client.get, b"k") == "OK", node.log_tail, 60)
        assert values(node) == {b"k": value}


def wait_refuses(node, words):
    wait_until(lambda: words in str(outcome(node.client.status)), node.log_tail, 30)
    for is_serializable in (False, True):
        said = outcome(node.client.range, b"k", serializable=is_serializable)
        assert words in said, said
    assert outcome(node.client.put, b"k", b"refused").startswith("14 ")
    assert node.http_get("/v1/kv/k")[0] == 503
    assert not node.ready()


def finding(node, check, level, words=""):
    """Waits for doctor to say this, and returns its fact and advice."""
    seen = []

    def find():
        seen[:] = json.loads(run_raftkvctl([node], "doctor", "-w", "json").stdout or "[]")
        texts = [f"{each['fact']} {each['advice']}" for each in seen
                 if (each["check"], each["level"]) == (check, level)]
        return next((text for text in texts if words in text), None)

    return wait_until(find, lambda: f"doctor says {level}: {words}: {seen}", 30, 0.3)


def has_set_aside(node):
    return bool(list(node.data_dir.glob("set-aside.*/db")))
