"""Users and rights, through etcdctl and python-etcd3.

With RAFTKV_E2E_ETCD these tests run against etcd.
"""

import subprocess

import etcd3
import grpc
import pytest
from harness.auth import PASSWORD, enable
from harness.certificates import Authority
from harness.client import Client

pytestmark = pytest.mark.insecure("sets up TLS and logins by itself")


class Etcdctl:
    """Runs etcdctl as one user."""

    def __init__(self, node, user=None):
        self.command = ["etcdctl", f"--endpoints={node.address}", "--command-timeout=10s",
                        *([f"--user={user}"] if user else [])]

    def start(self, *words):
        return subprocess.Popen([*self.command, *words], stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True)

    def __call__(self, *words):
        """Returns what it prints, with the error if it fails."""
        process = self.start(*words)
        try:
            return process.communicate(timeout=20)[0]
        finally:
            process.kill()
            process.wait()


@pytest.fixture
def node(make_cluster):
    return make_cluster(1, bcrypt_cost=4).start().nodes[0]


def reads(process, expected):
    lines = [process.stdout.readline() for _ in expected]
    assert lines == [line + "\n" for line in expected]


@pytest.mark.journey
def test_etcdctl(node):
    """Turns authentication on, and gives an application rights to its own keys."""
    anybody, root, app = (Etcdctl(node, user) for user in (None, "root:secret", "app:its secret"))
    assert "User root created" in anybody("user", "add", "root:secret")
    assert "Authentication Enabled" in anybody("auth", "enable")
    assert "user name is empty" in anybody("put", "app/a", "1")
    assert "User app created" in root("user", "add", "app:its secret")
    assert "Role app created" in root("role", "add", "app")
    assert "Role app updated" in root("role", "grant-permission", "app", "--prefix=true",
                                      "readwrite", "app/")
    assert "Role app is granted to user app" in root("user", "grant-role", "app", "app")
    assert "[app/, app0) (prefix app/)" in root("user", "get", "app", "--detail")
    assert root("user", "list") == "app\nroot\n"
    assert "permission denied" in app("user", "list")
    assert "authentication failed" in Etcdctl(node, "app:wrong")("get", "app/a")

    assert app("put", "app/a", "1") == "OK\n"
    assert app("get", "app/", "--prefix") == "app/a\n1\n"
    assert "permission denied" in app("get", "", "--prefix")
    assert "permission denied" in app("put", "other", "1")
    watch = app.start("watch", "app/", "--prefix", "--rev=1")
    election = app.start("elect", "app/election", "me")
    try:
        key = election.stdout.readline().strip()
        assert key.startswith("app/election/") and election.stdout.readline() == "me\n"
        reads(watch, ["PUT", "app/a", "1", "PUT", key, "me"])
        assert app("lock", "app/lock", "echo", "held") == "held\n"
    finally:
        for process in (watch, election):
            process.kill()
            process.wait()
    lease = app("lease", "grant", "60").split()[1]
    assert app("put", "app/b", "2", f"--lease={lease}") == "OK\n"
    assert "keepalived with TTL(60)" in app("lease", "keep-alive", "--once", lease)
    assert "app/b" in app("lease", "timetolive", lease, "--keys")
    assert "revoked" in app("lease", "revoke", lease)

    assert "Password updated" in subprocess.run(
        [*root.command, "user", "passwd", "app", "--interactive=false"], input="new\n", text=True,
        capture_output=True, check=True).stdout
    assert "authentication failed" in app("get", "app/a")
    assert Etcdctl(node, "app:new")("get", "app/a") == "app/a\n1\n"
    assert "Authentication Disabled" in root("auth", "disable")
    assert anybody("get", "app/a") == "app/a\n1\n"
    for user in ("app", "root"):
        anybody("user", "delete", user)


@pytest.mark.filterwarnings(  # its watcher may call once more after close()
    "ignore:(?s).*Channel closed:pytest.PytestUnhandledThreadExceptionWarning")
def test_python_etcd3(make_cluster, tmp_path):
    """Uses TLS, because this client sends tokens over TLS only."""
    ca = Authority(tmp_path / "ca")
    (node,) = make_cluster(1, bcrypt_cost=4).nodes
    node.serve_https(ca.issue("server"))
    node.start().wait_ready()
    with Client(node.address, credentials=ca.credentials()) as anybody:
        enable(anybody)
    client = etcd3.client(port=node.client_port, ca_cert=ca.cert, user="u", password=PASSWORD)
    client.put("aa", "1")
    assert client.get("aa")[0] == b"1"
    with pytest.raises(grpc.RpcError, match="permission denied"):
        client.put("d", "1")
    events, cancel = client.watch("aa")
    client.put("aa", "2")
    assert next(events).value == b"2"
    cancel()
    lease = client.lease(60)
    client.put("ab", "1", lease=lease)
    assert lease.refresh()[0].TTL == 60
    lease.revoke()
    assert client.get("ab")[0] is None
    client.close()
