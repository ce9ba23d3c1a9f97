"""A flood of events is held at its quota, and the rest of Kubernetes goes on."""

import concurrent.futures
import contextlib
import http.client
import json
import threading

from harness.tools import asked, raftkvctl
from harness.wait import wait_until

EVENTS = "/registry/events/"
FLOODERS = 24
MESSAGE_BYTES = 1000


def use_of(cluster, prefix):
    [use] = (each for each in asked(cluster.leader(), "quota", "list")["quotas"]
             if each["quota"]["prefix_text"] == prefix)
    return use


@contextlib.contextmanager
def quota(cluster, prefix, *flags):
    raftkvctl(cluster.nodes, "quota", "set", prefix, *flags)
    try:
        yield
    finally:
        raftkvctl(cluster.nodes, "quota", "remove", prefix)


def pod(name, **metadata):
    return json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, **metadata},
                       "spec": {"containers": [{"name": "app", "image": "app"}]}})


def flood(kubernetes, namespace, stop, refusals):
    event = json.dumps({"metadata": {"generateName": "flood-"}, "message": "x" * MESSAGE_BYTES,
                        "involvedObject": {"kind": "Pod", "namespace": namespace, "name": "noisy"}})
    connection, headers = kubernetes.connect()
    with contextlib.closing(connection):
        while not stop.is_set():
            connection.request("POST", f"/api/v1/namespaces/{namespace}/events", event, headers)
            response = connection.getresponse()
            body = response.read().decode()
            if response.status != http.client.CREATED:
                refusals.append(json.loads(body)["message"])


def test_pods_are_created_while_a_flood_of_events_is_held_at_its_quota(kubernetes, cluster, namespace):
    most, stop, refusals = 1_000_000, threading.Event(), []
    with quota(cluster, EVENTS, f"--bytes={most}"), concurrent.futures.ThreadPoolExecutor(FLOODERS) as pool:
        flooders = [pool.submit(flood, kubernetes, namespace, stop, refusals) for _ in range(FLOODERS)]
        try:
            wait_until(lambda: len(refusals) > 100, "events are refused", 120)
            refused_before = len(refusals)
            for number in range(20):
                kubernetes.kubectl("create", "-n", namespace, "-f", "-", stdin=pod(f"pod-{number}"))
            kubernetes.kubectl("create", "deployment", "web", "-n", namespace, "--image=app", "--replicas=10")
            wait_until(lambda: len(kubernetes.get("pods", "-n", namespace)["items"]) == 30, "all pods exist", 120, 0.5)
            assert len(refusals) > refused_before + 100
        finally:
            stop.set()
        for flooder in flooders:
            flooder.result()
        used = use_of(cluster, EVENTS)["bytes"]
        print(f"{len(refusals)} events were refused, and events take {used} of {most} bytes")
        assert 0.95 * most < used < most + FLOODERS * 2 * MESSAGE_BYTES
        assert [text for text in refusals if f'the quota on prefix "{EVENTS}"' not in text] == []
        assert raftkvctl(cluster.nodes, "alarm", "list") == ""
        kubernetes.kubectl("get", "--raw", "/readyz")

        kubernetes.kubectl("delete", "--raw", f"/api/v1/namespaces/{namespace}/events")
        kubernetes.kubectl("create", "--raw", f"/api/v1/namespaces/{namespace}/events", "-f", "-", stdin=json.dumps(
            {"metadata": {"name": "after"}, "involvedObject": {"kind": "Pod", "namespace": namespace, "name": "p"}}))


def test_an_object_with_a_finalizer_can_be_deleted_from_a_full_prefix(kubernetes, cluster, namespace):
    prefix = f"/registry/pods/{namespace}/"
    for number in range(5):
        kubernetes.kubectl("create", "-n", namespace, "-f", "-", stdin=pod(f"p{number}", finalizers=["a.test/hold"]))
    size = sum(len(kv.key) + len(kv.value) for kv in cluster.leader().client.prefix(prefix.encode()).kvs)
    with quota(cluster, prefix, f"--bytes={size}"):
        assert prefix in kubernetes.run_kubectl("create", "-n", namespace, "-f", "-", stdin=pod("new")).stderr
        kubernetes.kubectl("delete", "pod", "p0", "-n", namespace, "--wait=false")
        assert use_of(cluster, prefix)["bytes"] > size
        kubernetes.kubectl("patch", "pod", "p0", "-n", namespace, "-p", '{"metadata": {"finalizers": null}}')
        kubernetes.kubectl("create", "-n", namespace, "-f", "-", stdin=pod("new"))
