"""Kubernetes' controllers do their work on raftkv."""

from harness.wait import wait_until


def test_a_deployment_gets_its_pods(kubernetes, cluster, namespace):
    kubernetes.kubectl("create", "deployment", "web", "--image=web:1", "--replicas=2", "-n", namespace)
    prefix = f"/registry/pods/{namespace}/".encode()
    wait_until(lambda: len(cluster.contents(cluster.leader(), prefix)) == 2, "two pods are stored", 60, 0.2)
