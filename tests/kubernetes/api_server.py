"""Runs kube-apiserver and some of Kubernetes' controllers on loopback, and asks them with kubectl."""

import base64
import http.client
import json
import os
import secrets
import shutil
import ssl
import subprocess

from harness.cluster import REPO, spawn
from harness.ports import free_port
from harness.wait import wait_until

CONTROLLERS = ("namespace", "garbage-collector", "deployment", "replicaset", "serviceaccount")
# One kind is encrypted at rest. Secrets are not, so that tests can see that they stay hidden.
ENCRYPTED = "podtemplates"


def program(name):
    path = shutil.which(name, path=f"{REPO}/build/kubernetes/bin:{os.environ['PATH']}")
    assert path, f"{name} is not installed; tests/helm/install-tools gets it if micromamba is there"
    return path


class Kubernetes:
    def __init__(self, cluster):
        self.cluster = cluster
        self._dir = cluster.dir / "kubernetes"
        self._config = self._dir / "kubeconfig"
        self._port = free_port()
        self._token = secrets.token_hex(16)
        self._processes = []
        self._write_files()

    def start(self):
        self.start_api_server(self.cluster)
        self.start_controllers()
        return self

    def start_api_server(self, store, *flags):
        key = self._dir / "accounts.key"
        self._spawn(
            "kube-apiserver", "--etcd-servers=" + ",".join(f"http://{node.address}" for node in store.nodes),
            "--bind-address=127.0.0.1", f"--secure-port={self._port}", "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",  # which refuses a loopback address
            "--service-cluster-ip-range=10.96.0.0/24", f"--cert-dir={self._dir}",
            f"--token-auth-file={self._dir}/tokens", "--authorization-mode=RBAC",
            "--service-account-issuer=https://localhost", f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}", f"--encryption-provider-config={self._dir}/encryption",
            "--etcd-compaction-interval=0",  # tests compact when they mean to
            "--disable-admission-plugins=StorageObjectInUseProtection",  # no controller would release the claims
            *flags)
        wait_until(self._is_ready, "the API server is ready", 180, 1)

    def start_controllers(self):
        self._spawn("kube-controller-manager", f"--kubeconfig={self._config}", "--leader-elect=false",
                    "--secure-port=0", "--controllers=" + ",".join(f"{name}-controller" for name in CONTROLLERS))

    def stop_controllers(self):
        manager = self._processes.pop()
        manager.kill()
        manager.wait()

    def close(self):
        while self._processes:
            process = self._processes.pop()
            process.kill()
            process.wait()

    def run_kubectl(self, *args, stdin=None):
        return subprocess.run([program("kubectl"), f"--kubeconfig={self._config}", *map(str, args)], input=stdin,
                              env={"HOME": str(self._dir)}, capture_output=True, text=True, timeout=180)

    def kubectl(self, *args, stdin=None):
        """Runs kubectl, which must succeed, and returns its output."""
        done = self.run_kubectl(*args, stdin=stdin)
        assert done.returncode == 0, f"kubectl {args}: {done.stderr}"
        return done.stdout

    def get(self, *args):
        return json.loads(self.kubectl("get", *args, "-o", "json"))

    def connect(self):
        """Returns a connection and the headers for its requests, for tests that kubectl is too slow for."""
        context = ssl.create_default_context(cafile=self._dir / "apiserver.crt")
        return (http.client.HTTPSConnection("127.0.0.1", self._port, timeout=60, context=context),
                {"Authorization": f"Bearer {self._token}", "Content-Type": "application/json"})

    def create_namespace(self, name):
        self.kubectl("create", "namespace", name)
        wait_until(lambda: self.get("serviceaccounts", "-n", name)["items"], "pods can be created", 60, 0.5)
        return name

    def _write_files(self):
        self._dir.mkdir(mode=0o700)
        subprocess.run(["openssl", "genrsa", "-out", "accounts.key"], cwd=self._dir, check=True, capture_output=True)
        (self._dir / "tokens").write_text(f"{self._token},admin,admin,system:masters\n")
        server = {"server": f"https://127.0.0.1:{self._port}", "certificate-authority": f"{self._dir}/apiserver.crt"}
        self._config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": "test", "user": {"token": self._token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        keys = [{"name": "key1", "secret": base64.b64encode(secrets.token_bytes(32)).decode()}]
        (self._dir / "encryption").write_text(json.dumps({
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
            "resources": [{"resources": [ENCRYPTED], "providers": [{"aescbc": {"keys": keys}}]}]}))

    def _spawn(self, name, *args):
        self._processes.append(spawn([program(name), *args], self.cluster.dir / f"{name}.log", env={}))

    def _is_ready(self):
        assert self._processes[0].poll() is None, "the API server has ended; see build/kubernetes-logs"
        return self.run_kubectl("get", "--raw", "/readyz").returncode == 0
