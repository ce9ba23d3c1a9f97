"""What the chart makes of its values, without a cluster."""

import shutil
import subprocess

import pytest
import yaml
from control_plane import CHART
from harness.cluster import BIN_DIR, REPO


def helm(*args):
    return subprocess.run(["helm", *map(str, args)], capture_output=True, text=True)


def render(*args, chart=CHART):
    done = helm("template", "kv", chart, *args)
    assert done.returncode == 0, done.stderr
    return {each["kind"]: each for each in yaml.safe_load_all(done.stdout) if each}


@pytest.mark.parametrize("values, words", [
    ("replicas=2", "1, 3, 5, 7"),
    ("replicaCount=3", "replicaCount"),
    ("storage.size=10GB", "size"),
    ("antiAffinity=hard", "preferred"),
    ("tls.peerSecretName=a", "need tls.secretName"),
    ("tls.secretName=a,tls.rootSecretName=b,tls.requireClientCertificates=false", "rootLoginSecretName"),
    ("backup.s3.url=bucket", "s3://"),
    ("backup.s3.url=s3://b/p", "needs backup.s3.credentialsSecretName"),
    ("backup.s3.url=s3://b/p,backup.claimName=c", "set one of them"),
    ("backup.s3.region=r", "no backup in S3"),
    ("backup.keySecretName=k", "there would be no backup"),
    ("restore.enabled=true,replicas=1", "needs the backup's place"),
    ("restore.enabled=true,backup.claimName=c", "set replicas=1"),
    ("restore.ifEmpty=true", "needs the backup's place"),
    ("restore.ifEmpty=true,restore.enabled=true,backup.claimName=c", "two ways"),
    ("restore.snapshot.claimName=c", "set replicas=1"),
    ("restore.snapshot.claimName=c,replicas=1,restore.ifEmpty=true,backup.claimName=c", "two ways"),
    ("userId=0", "platform"),
    ("fullnameOverride=My_Store", "fullnameOverride"),
    ("service.type=External", "LoadBalancer"),
    (r"podLabels.app\.kubernetes\.io/name=x", "finds its pods"),
    ("flags.initial-cluster-state=new", "the chart sets this flag itself"),
    ("flags.force-new-cluster=true", "raftkvctl recover"),
    ("flags.--log-level=debug", "without the dashes"),
])
def test_bad_values_are_refused(values, words):
    done = helm("template", "kv", CHART, "--set", values)
    assert done.returncode != 0 and words in done.stderr, done.stderr


@pytest.mark.parametrize("retention, warns", [(None, True), (0, True), ("0s", True), ("12h", False), (1000, False)])
def test_the_notes_warn_if_nothing_compacts(retention, warns):
    values = [] if retention is None else [f"--set=flags.auto-compaction-retention={retention}"]
    done = helm("install", "kv", CHART, "--dry-run=client", *values)
    assert done.returncode == 0, done.stderr
    assert ("Nothing compacts the history" in done.stdout) == warns


def test_the_chart_has_the_version_of_the_programs():
    version = subprocess.run([BIN_DIR / "raftkvd", "--version"], capture_output=True, text=True).stdout.split()[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (version, version)


def test_the_packaged_chart_has_the_projects_alerts(tmp_path):
    assert helm("lint", "--strict", CHART).returncode == 0
    assert helm("package", CHART, "--destination", tmp_path).returncode == 0
    objects = render("--set", "prometheus.rules=true,prometheus.podMonitor=true", chart=next(tmp_path.glob("*.tgz")))
    assert objects["PrometheusRule"]["spec"] == yaml.safe_load((REPO / "config/monitoring/alerts.yml").read_text())
    pod, monitor = objects["StatefulSet"]["spec"]["template"], objects["PodMonitor"]["spec"]
    assert monitor["selector"]["matchLabels"] == pod["metadata"]["labels"]
    assert monitor["podMetricsEndpoints"][0]["port"] in [port["name"] for port in pod["spec"]["containers"][0]["ports"]]


def test_a_restore_gets_its_choices_and_the_flags_of_the_bucket():
    def pod(values):
        bucket = "backup.s3.url=s3://b/p,serviceAccountName=kv,flags.backup-s3-address-style=path,"
        return render("--set", bucket + values)["StatefulSet"]["spec"]["template"]["spec"]

    together = pod("restore.ifEmpty=true,restore.to=6300000000000,restore.history=0e12")
    assert together["serviceAccountName"] == "kv" and "initContainers" not in together
    assert [each for each in together["containers"][0]["args"] if each.startswith("--restore")] == [
        "--restore-history=0e12", "--restore-if-empty=true", "--restore-to=6300000000000"]
    alone = pod("restore.enabled=true,replicas=1")["initContainers"][0]["args"]
    assert "--backup-s3-address-style=path" in alone and not [each for each in alone if each.startswith("--to")]


def test_a_web_identity_and_an_old_key_are_mounted_where_the_flags_say():
    values = ("backup.s3.url=s3://b/p,backup.s3.webIdentity.audience=sts,backup.s3.webIdentity.roleArn=arn:r,"
              "backup.oldKeySecretName=old,restore.enabled=true,replicas=1")
    pod = render("--set", values)["StatefulSet"]["spec"]["template"]["spec"]
    token, key = pod["volumes"]
    assert token["projected"]["sources"] == [{"serviceAccountToken": {"path": "token", "audience": "sts"}}]
    assert key["secret"]["secretName"] == "old"
    for container in (*pod["initContainers"], *pod["containers"]):
        at = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
        assert {f"--backup-s3-web-identity-token-file={at[token['name']]}/token", "--backup-s3-role-arn=arn:r",
                f"--backup-old-key-file={at[key['name']]}/key"} <= set(container["args"])


def test_two_clusters_under_a_parent_chart_keep_apart(tmp_path):
    shutil.copytree(CHART, tmp_path / "charts/raftkv")
    (tmp_path / "Chart.yaml").write_text(yaml.safe_dump({
        "apiVersion": "v2", "name": "app", "version": "1.0.0", "dependencies": [
            {"name": "raftkv", "version": "*", "alias": alias, "condition": f"{alias}.enabled"} for alias in "ab"]}))
    a = render("--set", "a.enabled=true,b.enabled=false,a.nameOverride=store", chart=tmp_path)
    b = render("--set", "a.enabled=false,b.enabled=true,b.fullnameOverride=etcd,b.prometheus.podMonitor=true",
               chart=tmp_path)
    assert [each["StatefulSet"]["metadata"]["name"] for each in (a, b)] == ["kv-store", "etcd"]
    assert a["Service"]["spec"]["selector"] != b["Service"]["spec"]["selector"]
    assert "raftkv" in b["PodMonitor"]["metadata"]["name"]


def test_labels_and_annotations_reach_the_hook():
    objects = render("--set", "podLabels.team=a,hook.annotations.wave=b,hook.podAnnotations.mesh=c")
    job = objects["Job"]
    for each in (job, objects["StatefulSet"]):
        assert each["spec"]["template"]["metadata"]["labels"]["team"] == "a"
    assert {"wave", "helm.sh/hook"} <= job["metadata"]["annotations"].keys()
    assert job["spec"]["template"]["metadata"]["annotations"] == {"mesh": "c"}
    assert "Job" not in render("--set", "hook.enabled=false")


def test_the_reused_values_of_an_earlier_chart_give_the_same_objects():
    added = ("hook", "nameOverride", "fullnameOverride", "service", "userId", "podLabels", "restore.snapshot")
    assert render("--set", ",".join(f"{name}=null" for name in added)) == render()


def test_large_numbers_reach_raftkvd_as_they_are(tmp_path):
    (tmp_path / "values.yaml").write_text("flags: {block-cache-bytes: 4000000000}")
    pod = render("--values", tmp_path / "values.yaml")["StatefulSet"]["spec"]["template"]["spec"]
    assert "--block-cache-bytes=4000000000" in pod["containers"][0]["args"]
