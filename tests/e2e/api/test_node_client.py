"""npm's etcd3, the usual client for Node.js. It recognizes errors by their text.

With RAFTKV_E2E_ETCD these tests run against etcd.
"""

import json
import os
import subprocess

import pytest
from harness.auth import PASSWORD, ROOT_PASSWORD, enable
from harness.cluster import REPO
from harness.tiers import unavailable

pytestmark = [pytest.mark.ecosystem, pytest.mark.deadline(240),  # the first test may have to download the client
              pytest.mark.insecure("turns logins on by itself")]


@pytest.fixture(scope="module")
def run():
    """run(scenario, node, argument...) returns the result of a scenario in node/client.cjs."""
    if subprocess.run([REPO / "scripts/install-node-packages"], check=False).returncode != 0:
        unavailable("npm's etcd3 could not be installed; scripts/install-node-packages says why")

    def run_scenario(scenario, node, *arguments):
        done = subprocess.run(
            ["node", REPO / "tests/e2e/node/client.cjs", scenario, node.address, *map(str, arguments)],
            env={**os.environ, "no_grpc_proxy": "127.0.0.1"},
            capture_output=True, text=True, timeout=40, check=False)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    return run_scenario


def test_keys_leases_watches_and_locks(run, make_cluster):
    assert run("keys", make_cluster(1).start().nodes[0]) == {
        "watched": "1", "swaps": [False, True], "locked": {"app/a": "1", "app/b": "2"}, "left": {"app/b": "2"}}


def test_errors_have_their_classes(run, make_cluster):
    (node,) = make_cluster(1, bcrypt_cost=4).start().nodes
    enable(node.client)
    assert run("errors", node, ROOT_PASSWORD, PASSWORD) == {
        "delete a missing role": "EtcdRoleNotFoundError",
        "add a role twice": "EtcdRoleExistsError",
        "delete a missing user": "EtcdUserNotFoundError",
        "add a user twice": "EtcdUserExistsError",
        "revoke a role that is not granted": "EtcdRoleNotGrantedError",
        "put with a missing lease": "EtcdLeaseInvalidError",
        "wrong password": "EtcdAuthenticationFailedError",
        "forbidden key": "EtcdPermissionDeniedError",
    }


def test_it_logs_in_again_after_its_token_has_expired(run, make_cluster):
    (node,) = make_cluster(1, bcrypt_cost=4, auth_token_ttl=2).start().nodes
    enable(node.client)
    assert run("expiry", node, PASSWORD, 3200) == {"value": "1", "hasNewToken": True}
