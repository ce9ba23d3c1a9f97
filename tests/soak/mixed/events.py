"""What happens to a cluster in the years of its life.

A restart would hide a leak. So nothing here ends the first node.
"""

import json
import shutil
import time

from harness.client import attempt
from harness.cluster import Cluster
from harness.tools import id_text, member_by_url, member_id, raftkvctl, restore
from harness.wait import wait_until


def _eventually(call, what):
    return wait_until(lambda: attempt(call), what, 60, poll_s=0.2)


def _lead(cluster, node):
    if cluster.leader() is not node:
        raftkvctl(cluster.nodes, "move-leader", id_text(member_id(cluster.nodes, node)))


def backup_and_restore(cluster, rng):
    path = cluster.dir / "backup"
    raftkvctl([rng.choice(cluster.nodes)], "snapshot", "save", path)
    revision = json.loads(raftkvctl([], "snapshot", "status", path, "-w", "json"))["revision"]
    cluster.wait_converged()
    expected = cluster.contents(cluster.nodes[0], revision=revision)
    with Cluster(1) as restored:
        (node,) = restored.nodes
        restore(node, path, "--no-bump-revision")
        is_equal = restored.start().contents(node, revision=revision) == expected
        assert is_equal, f"the restored backup differs from the cluster at revision {revision}"
    path.unlink()


def rolling_restart(cluster, _):
    for node in cluster.nodes[1:]:
        assert node.stop()[0] == 0, f"{node} did not stop cleanly"
        node.start().wait_ready(60)


def replace_member(cluster, rng):
    node = rng.choice(cluster.nodes[1:])
    first = cluster.nodes[0]
    node.kill()
    shutil.rmtree(node.data_dir)
    cluster.leader()
    old = member_id([first], node)
    _eventually(lambda: first.client.member_remove(old), f"{node} is removed")
    _eventually(lambda: first.client.member_add(node.peer_url), f"{node} is added")
    node.own_flags["initial-cluster-state"] = "existing"
    node.start().wait_ready(120)
    wait_until(lambda: not member_by_url([first], node.peer_url).get("isLearner"), f"{node} votes", 60, 0.2)


def kill_leader(cluster, rng):
    node = rng.choice(cluster.nodes[1:])
    _lead(cluster, node)
    node.kill()
    cluster.leader()
    node.start()


def kill_majority(cluster, _):
    for node in cluster.nodes[1:]:
        node.kill()
    for node in cluster.nodes[1:]:
        node.start()


def pause(cluster, rng):
    node = rng.choice(cluster.nodes)
    node.pause()
    time.sleep(rng.uniform(1, 4))
    node.resume()


def first_node_leads(cluster, _):
    _lead(cluster, cluster.nodes[0])


ALL = (backup_and_restore, rolling_restart, replace_member, kill_leader, kill_majority, pause, first_node_leads)
