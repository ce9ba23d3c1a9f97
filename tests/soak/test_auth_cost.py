"""Measures what authentication costs."""

import json
import statistics
import subprocess

import pytest
from harness.auth import Auth, add_users, begin, log_in_root, secure, token_of
from harness.cluster import BIN_DIR

pytestmark = pytest.mark.insecure("measures set-ups of its own")

DEFAULTS = {"heartbeat_ms": 100, "election_ms": 1000}


def cpu_us_per_request(node, operation, *flags):
    return json.loads(subprocess.check_output([
        BIN_DIR / "raftkv-bench", operation, f"--endpoints={node.address}", "--clients=64",
        "--connections=8", "--keys=1000", "--seconds=0.3", "--warmup=0.1", "--format=json",
        f"--cpu-of={node.process.pid}", *flags]))["others_cpu_us_per_op"]


@pytest.mark.deadline(600)
@pytest.mark.parametrize("operation", ["put", "get"])
def test_checking_rights_takes_little_cpu(make_cluster, operation):
    """Short runs take turns, because the speed of a machine drifts by more than the difference."""
    (node,) = make_cluster(1, **DEFAULTS, bcrypt_cost=4).start().nodes
    add_users(node.client)
    Auth(node.client).grant("r", b"\0", b"\0")
    cpu_us_per_request(node, "put")  # so that gets find their keys
    ratios = []
    for _ in range(100):
        without = cpu_us_per_request(node, operation)
        Auth(node.client).AuthEnable()
        ratios.append(cpu_us_per_request(node, operation, f"--token={token_of(node.client)}") / without)
        Auth(log_in_root(node.client)).AuthDisable()
    ratio = statistics.median(ratios)
    print(f"\n{operation}: {ratio:.3f} times the CPU with authentication")
    assert ratio < 1.05


@pytest.mark.deadline(600)
def test_500_logins_at_once_change_no_leader(make_cluster):
    """Each has another password, so each costs a bcrypt, at the default cost."""
    cluster = make_cluster(3, **DEFAULTS).start()
    secure(cluster)
    leader = cluster.leader()
    term = leader.status().raftTerm
    users = [{"name": f"user{number}", "password": f"password{number}"} for number in range(500)]
    for call in [begin(leader.client.channel, "Auth/UserAdd", cluster.metadata, **user)
                 for user in users]:
        call.result()
    logins = [begin(cluster.nodes[number % 3].client.channel, "Auth/Authenticate", **user)
              for number, user in enumerate(users)]
    assert all(call.result().token for call in logins)
    assert leader.status().raftTerm == term
