"""Releases that live through what clusters do, while a client writes."""

import contextlib
import json
import secrets
import ssl
import threading

import pytest
from control_plane import LOGS
from harness.cluster import spawn
from harness.seaweed import Seaweed
from harness.tools import raftkvctl
from pod_network import GATEWAY
from release import NAME, Writer

BACKUP = f"/backup/{NAME}"


def first_start(release):
    release.add_certificates()
    release.tls.load_cert_chain(release.dir / "client-root.crt", release.dir / "client-root.key")
    release.add_secret("backup-key", {"key": secrets.token_hex(32)})
    release.api.must("POST", f"{release.core}/persistentvolumeclaims", {
        "metadata": {"name": "backups"},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})
    release.upgrade(tls={"secretName": "members"}, backup={"claimName": "backups", "keySecretName": "backup-key"},
                    flags={"backup-lag": "2s", "bcrypt-cost": 4})
    pod = release.pods()[0].pod
    rule, = pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert release.kubelet.selected(release.namespace, rule["labelSelector"]["matchLabels"]) == release.pods()
    with pytest.raises(ssl.SSLError):
        release.tls, own = ssl.create_default_context(cafile=release.dir / "ca.crt"), release.tls
        release.read_all(release.pods()[0])
    release.tls = own


def scale_up_and_down(release):
    lives, ids = release.lives(), release.member_ids()
    release.upgrade(replicas=5)
    assert release.lives()[:3] == lives and release.member_ids().items() > ids.items()
    # One of five is no majority, so the others must leave before their pods end.
    release.upgrade(replicas=1)
    assert release.lives() == lives[:1]


def scale_up_over_an_old_volume(release):
    release.api.must("DELETE", f"{release.core}/persistentvolumeclaims/data-{NAME}-2")
    release.upgrade(replicas=3)
    assert ["the old data is now in" in pod.log() for pod in release.pods()] == [False, True, False]


def lose_a_volume(release):
    ids = release.member_ids()
    release.delete_pods(0, with_volumes=True)
    release.wait_for_voters(3)
    assert {name for name, _ in release.member_ids().items() - ids.items()} == {f"{NAME}-0"}


def upgrade_the_image(release):
    ids, old = release.member_ids(), release.pods()
    counts, done = set(), threading.Event()

    def count_ready():
        while not done.wait(0.05):
            counts.add(sum(pod.ready for pod in release.pods()))

    threading.Thread(target=count_ready, daemon=True).start()
    release.upgrade(image={"tag": "next"})
    done.set()
    assert min(counts) == 2
    assert [pod.container["image"] for pod in release.pods()] == ["raftkv:next"] * 3
    assert not {pod.address for pod in old} & {pod.address for pod in release.pods()}
    assert release.member_ids() == ids


def drain_with_a_member_down(release):
    def evict(number):
        return release.api.call("POST", f"{release.core}/pods/{NAME}-{number}/eviction", {
            "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"{NAME}-{number}"}})[0]

    release.kubelet.held.add(f"{NAME}-0")
    release.wait(lambda: evict(0) == 201, "the budget allows an eviction")
    assert evict(1) == 429
    # The one member that would stay is the one that is down.
    release.wait(lambda: not release.pods()[0].ready, "the pod has ended")
    assert release.try_upgrade(replicas=1, scalingTimeoutSeconds=1).returncode != 0
    assert "nothing was changed" in release.hook_log()
    assert release.api.must("GET", release.stateful_set)["spec"]["replicas"] == 3
    release.kubelet.held.clear()
    release.wait_for_voters(3)


def scale_with_authentication(release):
    before = int(release.helm("list", "--no-headers").split()[2])
    release.ctl("user", "add", "root:secret")
    release.ctl("auth", "enable")
    release.login = ["--user=root:secret"]
    assert release.try_upgrade(replicas=5).returncode != 0
    assert "root" in release.hook_log()
    release.add_secret(f"{NAME}-root", {"username": "root", "password": "secret"})
    release.upgrade(replicas=5)
    release.helm("rollback", "kv", before, "--wait")
    release.values["replicas"] = 3
    release.wait_for_voters(3)
    release.api.must("DELETE", f"{release.core}/secrets/{NAME}-root")
    release.upgrade(tls={"secretName": "members", "rootSecretName": "root"})
    lose_a_volume(release)


def test_life_with_tls_and_backup(release):
    first_start(release)
    with Writer(release) as writer:
        for step in (scale_up_and_down, scale_up_over_an_old_volume, lose_a_volume, drain_with_a_member_down,
                     upgrade_the_image, scale_with_authentication):
            print(step.__name__)
            step(release)
            writer.wait_for_more()
    writer.check()
    print(f"{len(writer.acknowledged)} writes were acknowledged")
    assert "would change the members' addresses" in release.try_upgrade(tls={}).stderr
    release.ctl("backup", "verify", BACKUP, "--key-file=/etc/raftkv/backup-key/key")
    assert [pod.restarts for pod in release.kubelet.pods if pod.namespace == release.namespace and pod.restarts] == []


def test_bad_days_with_the_defaults(release):
    release.upgrade(replicas=1)
    with Writer(release) as writer:
        release.add_secret(f"{NAME}-root", {"username": "root", "password": "before authentication is on"})
        release.upgrade(replicas=3)
        ids = release.member_ids()

        print("kubectl scale changes no member")
        release.scale_by_hand(4)
        release.wait(lambda: "does not name this node" in release.pods()[3].log(), "the fourth pod refuses to start")
        release.scale_by_hand(0)
        release.scale_by_hand(3)
        release.wait_for_voters(3)
        assert release.member_ids() == ids
        writer.wait_for_more()

    print("two volumes are lost while the third pod is down")
    writer.check()  # so the survivor has every write
    release.kubelet.held.update(pod.name for pod in release.pods())
    release.delete_pods(0)
    release.delete_pods(1, 2, with_volumes=True)
    release.kubelet.held.intersection_update({f"{NAME}-0"})
    for pod in release.pods()[1:]:
        release.wait(lambda pod=pod: f"waiting for {NAME}-0" in pod.log(), f"{pod.name} waits for the third")
    release.kubelet.held.clear()
    release.wait(lambda: "serving client=" in release.pods()[0].log(), "the survivor runs")
    for pod in release.pods()[1:]:
        release.wait(lambda pod=pod: "waiting for a majority" in pod.log(), f"{pod.name} has found the survivor")
        assert "bootstrapped" not in pod.log() and not pod.ready
    release.ctl("recover", "/var/lib/raftkv/data", pod=0)
    release.wait_for_voters(3)
    writer.check()

    print("Helm takes the number of replicas back from kubectl")
    release.upgrade(replicas=1)
    writer.check()


def test_all_volumes_are_lost(release):
    release.add_certificates()
    release.api.must("POST", f"{release.core}/persistentvolumeclaims", {
        "metadata": {"name": "backups"},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})
    release.upgrade(replicas=1, backup={"claimName": "backups"}, restore={"ifEmpty": True}, flags={"backup-lag": "1s"},
                    tls={"secretName": "members", "requireClientCertificates": False})
    release.upgrade(replicas=3)
    with Writer(release) as writer:
        writer.wait_for_more()
    revision = json.loads(release.ctl("put", "last", "v", "-w", "json"))["header"]["revision"]
    release.wait(lambda: f"(revision {revision})" in release.ctl("backup", "list", BACKUP), "all is backed up")
    release.kubelet.held.update(pod.name for pod in release.pods())
    release.delete_pods(0, 1, 2, with_volumes=True)
    release.kubelet.held.clear()
    release.wait_for_voters(3)
    writer.check()
    assert all("decision: restore" in pod.log() and not pod.restarts for pod in release.pods())


@contextlib.contextmanager
def s3_behind_tls(release):
    """Yields the chart's values for SeaweedFS, which listens on loopback, behind a proxy that the pods reach."""
    certs = release.dir / "s3"
    raftkvctl([], "certs", "create", "--dir", certs, "--member", f"s3={GATEWAY}")
    (certs / "both.pem").write_text((certs / "s3.crt").read_text() + (certs / "s3.key").read_text())
    with Seaweed() as store:
        (certs / "haproxy.cfg").write_text(
            "global\n maxconn 100\nlisten s3\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n"
            f" bind {GATEWAY}:443 ssl crt {certs}/both.pem\n server s3 127.0.0.1:{store.port}\n")
        release.add_secret("s3", {"AWS_ACCESS_KEY_ID": store.access_key, "AWS_SECRET_ACCESS_KEY": store.secret_key})
        release.add_secret("s3-ca", {"ca.crt": (certs / "ca.crt").read_text()})
        proxy = spawn(["haproxy", "-f", certs / "haproxy.cfg"], LOGS / "haproxy.log")
        try:
            yield {"url": store.place("kv"), "endpoint": f"https://{GATEWAY}", "region": "us-east-1",
                   "credentialsSecretName": "s3", "caSecretName": "s3-ca"}
        finally:
            proxy.kill()
            proxy.wait()


def test_restore_from_s3(release):
    release.add_certificates()
    release.add_secret("backup-key", {"key": secrets.token_hex(32)})
    with s3_behind_tls(release) as s3:
        release.upgrade(replicas=1, antiAffinity="preferred", backup={"s3": s3, "keySecretName": "backup-key"},
                        tls={"secretName": "members", "requireClientCertificates": False})
        with Writer(release) as writer:
            release.wait(lambda: "full copy" in release.pods()[0].log(), "the backup has begun")
            writer.wait_for_more()
        # A member that stops writes what the backup lacks.
        release.scale_by_hand(0)
        release.helm("uninstall", "kv")
        release.api.must("DELETE", f"{release.core}/persistentvolumeclaims")

        release.upgrade(restore={"enabled": True})
        writer.check()
        release.delete_pods(0)  # the new pod must not stumble over what was restored
        release.wait_for_voters(1)
        release.upgrade(restore={"enabled": False}, replicas=3)
        writer.check()
        # The hook asks the first pod, which must then verify the leader without --trusted-ca-file.
        release.ctl("move-leader", f"{release.member_ids()[NAME + '-1']:x}")
        release.upgrade(replicas=1)
        writer.check()
