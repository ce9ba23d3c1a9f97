"""What does this crashed node hold? What is this value, and what changed? Can I have that namespace back?"""

import json
import pathlib

import pytest
import yaml
from harness.backups import moment, wait_backed_up
from harness.dump import raftkv_dump
from harness.tools import raftkvctl
from harness.wait import wait_until

WIDGET = "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: one}\nspec: {size: 1.5, parts: [[1], []]}"


@pytest.fixture
def shop(kubernetes, namespace):
    """A namespace with objects of many kinds."""
    kubernetes.kubectl("apply", "-n", namespace, "-f", pathlib.Path(__file__).with_name("objects.yaml"))
    wait_until(lambda: kubernetes.run_kubectl("apply", "-n", namespace, "-f-", stdin=WIDGET).returncode == 0,
               "widgets are served", 60, 0.5)
    wait_until(lambda: len(kubernetes.get("pods", "-n", namespace)["items"]) == 2, "there are pods", 60, 0.5)
    return namespace


def all_objects(kubernetes, *flags):
    """Returns what `kubectl get -o yaml` shows, by uid."""
    names = set(kubernetes.kubectl("api-resources", "--verbs=list,create", "-o", "name").split())
    names.remove("events.events.k8s.io")  # another view of the same events
    text = kubernetes.kubectl("get", ",".join(names), "--all-namespaces", "-o", "yaml", *flags)
    return {each["metadata"]["uid"]: each for each in yaml.load(text, yaml.CSafeLoader)["items"]}


@pytest.mark.parametrize("form", ["simple", "json"])
def test_decoded_objects_equal_what_kubectl_shows(kubernetes, cluster, shop, form):
    theirs = all_objects(kubernetes, f"--show-managed-fields={form == 'json'}")
    text = raftkvctl(cluster.nodes, "get", "--prefix", "/registry/", "--decode", "--show-secrets",
                     "--print-value-only", "-w", form)
    ours = ([kv["decoded"]["value"] for kv in json.loads(text)["kvs"]] if form == "json"
            else yaml.load_all(text, yaml.CSafeLoader))
    compared, different = [], []
    for decoded in ours:
        shown = theirs.get(decoded.get("metadata", {}).get("uid"))
        # A controller may have written since, and the API server converts what it stores in an older version.
        if (shown and shown["metadata"]["resourceVersion"] == decoded["metadata"]["resourceVersion"]
                and shown["apiVersion"] == decoded["apiVersion"]):
            if decoded["kind"] == "PersistentVolumeClaim":
                decoded["status"].setdefault("phase", "Pending")  # not stored: the API server adds it when it reads
            if decoded != shown:
                different.append(f"{decoded}\n{shown}")
            compared.append(shown["kind"])
    assert not different, "\n\n".join(different)
    print(f"{len(compared)} of {len(theirs)} objects compared, of {len(set(compared))} kinds")
    assert {each["kind"] for each in theirs.values()} - set(compared) <= {
        "PodTemplate", "CustomResourceDefinition", "APIService"}
    assert len(set(compared)) >= 35


def test_what_is_this_value_and_what_changed(kubernetes, cluster, shop):
    secret = raftkvctl(cluster.nodes, "get", f"/registry/secrets/{shop}/login", "--decode")
    assert "password: (hidden)" in secret and "opensesame" not in secret
    encrypted = raftkvctl(cluster.nodes, "get", f"/registry/podtemplates/{shop}/web", "--decode")
    assert "encrypted by Kubernetes" in encrypted and "provider: aescbc v1" in encrypted

    then = moment()
    kubernetes.kubectl("set", "image", "deployment/web", "web=web:2", "-n", shop)
    wait_backed_up(cluster.leader())
    assert '~ spec.template.spec.containers[name=web].image: "web:1" -> "web:2"' in raftkv_dump(
        "changes", cluster.dir / "backup", "--prefix", f"/registry/deployments/{shop}/", "--since", then, "--decode")


def test_what_does_this_crashed_node_hold(cluster, shop):
    node = cluster.follower()
    revision = cluster.wait_converged()
    node.kill()
    try:
        summary = json.loads(raftkv_dump("summary", node.data_dir, "-w", "json"))
        usage = json.loads(raftkv_dump("usage", node.data_dir, "--replay", "-w", "json"))
    finally:
        node.start().wait_ready()
    cluster.wait_converged()
    certain = summary["restart"]
    whole = certain.get("whole_log", certain)
    assert whole["revision"] >= revision
    for foreseen in (whole, certain):
        served = cluster.contents(node, revision=foreseen["revision"])
        assert foreseen["live_keys"] == len(served)
    assert usage["live_bytes"] == sum(len(key) + len(value) for key, value, *_ in served)


@pytest.mark.parametrize("source, stops_controllers", [("history", False), ("backup", True)])
def test_can_i_have_that_namespace_back(kubernetes, cluster, shop, source, stops_controllers):
    def contents():
        # A garbage collector that goes on running remembers deleted owners, and may delete what they own again.
        return {uid: (each["kind"], each.get("spec"), each.get("data")) for uid, each in all_objects(kubernetes).items()
                if each["metadata"].get("namespace") == shop and each["kind"] != "Event"
                and (stops_controllers or "ownerReferences" not in each["metadata"])}

    # More than one transaction takes.
    maps = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"map-{i}"}} for i in range(130)]
    kubernetes.kubectl("create", "-n", shop, "-f-", stdin=yaml.dump_all(maps))
    neighbour = kubernetes.create_namespace(shop + "-other")
    before, then = contents(), moment()
    kubernetes.kubectl("delete", "namespace", shop, neighbour)
    assert not contents()
    if source == "backup":
        raftkvctl(cluster.nodes, "compact", "now")
        wait_backed_up(cluster.leader())

    if stops_controllers:
        kubernetes.stop_controllers()
    done = raftkvctl(cluster.nodes, "undo", f"/registry/namespaces/{shop}", "--pattern", f"/registry/**/{shop}/*",
                     "--deleted-only", "--at", then, "--yes", "-w", "json")
    if stops_controllers:
        kubernetes.start_controllers()
    assert json.loads(done)["source"] == source
    assert kubernetes.get("namespace", shop)["status"]["phase"] == "Active"
    assert kubernetes.run_kubectl("get", "namespace", neighbour).returncode != 0
    kubernetes.kubectl("create", "deployment", "later", "--image=web:1", "-n", shop)
    wait_until(lambda: kubernetes.get("pods", "-l", "app=later", "-n", shop)["items"], "the controllers work", 60, 0.5)
    after = contents()
    assert {uid: after.get(uid) for uid in before} == before
