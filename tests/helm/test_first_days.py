"""Installations by other tools, from etcd's snapshot, and with a mistake."""

import shutil

import yaml
from control_plane import CHART
from harness.cluster import REPO
from release import NAME, Writer


def run_rendered_hook(release, name, values):
    """Runs the hook as Argo CD does before each sync. Returns its log."""
    job = yaml.safe_load(release.helm("template", "kv", CHART, "-s", "templates/scale-hook.yaml", "--set", values))
    job["metadata"]["name"] = name
    jobs = f"/apis/batch/v1/namespaces/{release.namespace}/jobs"
    release.api.must("POST", jobs, job)

    def outcome():
        # Other conditions come earlier, before the job has counted its pods.
        conditions = release.api.must("GET", f"{jobs}/{name}")["status"].get("conditions", [])
        return {condition["type"] for condition in conditions} & {"Complete", "Failed"}

    assert release.wait(outcome, "the hook ends") == {"Complete"}, release.hook_log()
    return release.hook_log()


def test_a_rendered_hook_and_assigned_ids(release):
    assert "Nothing was done" in run_rendered_hook(release, "first", "userId=platform,tls.secretName=comes-later")
    release.upgrade(replicas=1, userId="platform", service={"type": "NodePort", "annotations": {"a": "b"}})
    assert not {"runAsUser", "runAsGroup", "fsGroup"} & release.pods()[0].pod["spec"]["securityContext"].keys()
    service = release.api.must("GET", f"{release.core}/services/{NAME}")
    assert (service["spec"]["type"], service["metadata"]["annotations"]["a"]) == ("NodePort", "b")
    assert f"Added {NAME}-2" in run_rendered_hook(release, "second", "userId=platform")


def test_a_start_from_etcds_snapshot(release):
    claim = release.api.must("POST", f"{release.core}/persistentvolumeclaims", {
        "metadata": {"name": "old"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    volume = release.kubelet.dir / "claims" / claim["metadata"]["uid"]
    volume.mkdir(parents=True)
    shutil.copyfile(next((REPO / "tests/testdata").rglob("etcd-3.6.snapshot")), volume / "snapshot.db")
    release.login = ["--user=root:root-secret"]
    release.add_secret(f"{NAME}-root", {"username": "root", "password": "root-secret"})
    release.upgrade(replicas=1, restore={"snapshot": {"claimName": "old"}})
    release.ctl("put", "later", "1")
    release.delete_pods(0)
    release.wait_for_voters(1)
    release.upgrade(replicas=3, restore={})
    assert release.ctl("get", "later", pod=2) == "later\n1\n"
    assert "a new release" in release.try_upgrade(replicas=1, restore={"snapshot": {"claimName": "old"}}).stderr
    assert "cost the majority" in release.try_upgrade(replicas=1, restore={}, hook={"enabled": False}).stderr


def set_domain(release, domain):
    notes = release.helm("upgrade", "--install", "kv", CHART, f"--set=clusterDomain={domain}")
    release.wait(lambda: any(domain in str(pod.container) for pod in release.pods()[2:]), "the last pod has it")
    return notes


def test_a_wrong_domain_is_corrected(release):
    set_domain(release, "wrong.test")
    release.wait(lambda: all("wrong.test does not resolve" in pod.log() for pod in release.pods()), "the pods say why")
    assert "with replicas unchanged" in release.try_upgrade(replicas=1).stderr
    assert f"delete pod {NAME}-0 {NAME}-1 {NAME}-2" in set_domain(release, "cluster.local")
    release.delete_pods(0, 1, 2)
    release.wait_for_voters(3)
    with Writer(release) as writer:
        assert "would change the members' addresses" in release.try_upgrade(clusterDomain="wrong.test").stderr

    # The chart can't tell a cluster that is down from one that has never run. The mistake must cost no data.
    release.kubelet.held.update(f"{NAME}-{i}" for i in range(3))
    release.delete_pods(0, 1, 2)
    release.wait(lambda: not release.api.must("GET", release.stateful_set)["status"].get("readyReplicas"), "it is down")
    set_domain(release, "wrong.test")
    release.delete_pods(0, 1, 2)
    release.kubelet.held.clear()
    release.wait(lambda: all("starting raftkvd" in pod.log() for pod in release.pods()), "the pods start")
    release.helm("rollback", "kv", "--no-hooks")
    release.wait(lambda: [pod.ready and "wrong.test" not in str(pod.container) for pod in release.pods()] == [True] * 3,
                 "the pods are back")
    writer.check()


def test_a_single_members_domain_is_corrected(release):
    assert release.try_upgrade(replicas=1, clusterDomain="wrong.test").returncode == 0
    release.login = ["--endpoints=127.0.0.1:2379"]
    release.ctl("put", "k", "v")
    assert release.try_upgrade(clusterDomain="cluster.local").returncode != 0
    assert "raftkvctl member update" in release.hook_log()
    release.ctl("member", "update", f"{release.member_ids()[NAME + '-0']:x}",
                f"--peer-urls=http://{NAME}-0.{NAME}-members.{release.namespace}.svc.cluster.local:2380")
    release.upgrade(clusterDomain="cluster.local")
    release.login = []
    assert release.ctl("get", "k") == "k\nv\n"
