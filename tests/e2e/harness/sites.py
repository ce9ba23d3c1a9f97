"""Clusters at two sites."""

import json

from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

# A busy machine needs more than the default.
PATIENT = "--command-timeout=30s"


def placements(nodes):
    """Returns each member's row of `site list` by its name, or nothing if no node responds."""
    done = run_raftkvctl([node for node in nodes if node.running], "site", "list", "-w", "json")
    return {row["name"] or row["id"]: row for row in json.loads(done.stdout or "[]")}


def roles(nodes):
    """Returns each member's site, and "voter", "standby" or "learner"."""
    return {name: (row["site"], row["role"].replace("leader", "voter")) for name, row in placements(nodes).items()}


def wait_for_roles(voters, standbys, voters_site, standby_site, timeout_s=90):
    """Waits until the cluster has exactly these members, and the standbys are ready."""
    wanted = {**{node.name: (voters_site, "voter") for node in voters},
              **{node.name: (standby_site, "standby") for node in standbys}}
    nodes = [*voters, *standbys]
    wait_until(lambda: roles(voters) == wanted, lambda: f"the roles are {wanted}: {roles(voters)}", timeout_s, 0.3)
    wait_until(lambda: all(placements(voters).get(node.name, {}).get("state") == "ready" for node in standbys),
               lambda: f"the standbys are ready: {placements(nodes)}", timeout_s, 0.3)


def divide(cluster, voters=3):
    """Makes the first members of a running cluster the site east, and the others its standby west."""
    east, west = cluster.nodes[:voters], cluster.nodes[voters:]
    wait_until(lambda: set(roles(east)) == {node.name for node in cluster.nodes}, "all members have their names", 30)
    for site, nodes in (("east", east), ("west", west)):
        raftkvctl(east, "site", "set", site, *(node.name for node in nodes), PATIENT)
    raftkvctl(east, "site", "switch", "east", "--yes", PATIENT)
    wait_for_roles(east, west, "east", "west")
    return east, west
