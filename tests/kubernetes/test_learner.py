"""The API server has etcd's Go client 3.6 or later, which moves on from a learner only after one particular code."""

import contextlib
import json

from api_server import Kubernetes
from harness.cluster import STEADY, Cluster


def test_no_write_fails_with_a_learner_among_the_endpoints():
    with Cluster(1, **STEADY) as cluster:
        voter, = cluster.start().nodes
        learner = cluster.prepare_node("n2")
        voter.client.member_add(learner.peer_url, learner=True)
        learner.start().wait_ready()
        with contextlib.closing(Kubernetes(cluster)) as kubernetes:
            maps = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"m{i}"}} for i in range(20)]
            said = kubernetes.start().kubectl("create", "--validate=false", "-f-", stdin="".join(map(json.dumps, maps)))
        assert said.count("created") == 20
        assert [line for line in learner.http_get("/metrics")[1].decode().splitlines()
                if 'grpc_method="Txn"' in line and "FailedPrecondition" in line and not line.endswith(" 0")]
