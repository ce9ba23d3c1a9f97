"""Kubernetes' API server keeps its objects in three nodes, whose leader is killed again and again.

Debian has no package of it. conda-forge has:

    micromamba create -y -p /tmp/kubernetes -c conda-forge kubernetes-server
    PATH=$PATH:/tmp/kubernetes/bin scripts/soak test_kubernetes.py
"""

import concurrent.futures
import contextlib
import itertools
import json
import re
import shutil
import ssl
import threading
import urllib.error
import urllib.request

import pytest
from harness.certificates import Authority
from harness.cluster import spawn
from harness.etcd_files import ETCD_PROGRAM, etcdctl, restore_with_etcdctl, stop_etcd, use_raftkv
from harness.ports import free_port
from harness.wait import wait_until

pytestmark = [pytest.mark.deadline(300), pytest.mark.skipif(
    not shutil.which("kube-apiserver"), reason="no kube-apiserver: see the top of test_kubernetes.py"),
              pytest.mark.insecure("measures set-ups of its own")]

MAPS = "/api/v1/namespaces/default/configmaps"
EVENTS = "/api/v1/namespaces/default/events"
OK, CREATED, NOT_FOUND, CONFLICT, GONE = 200, 201, 404, 409, 410


class ApiServer:
    """A kube-apiserver that reaches the cluster as kubeadm sets it up: with a client certificate."""

    def __init__(self, cluster, ca, certificate, *flags):
        self.cluster = cluster
        self._port = free_port()
        self._tls = ssl.create_default_context(cafile=ca.cert)
        self._tls.load_cert_chain(certificate.cert, certificate.key)
        self.process = spawn([
            "kube-apiserver", "--bind-address=127.0.0.1", f"--secure-port={self._port}",
            "--advertise-address=192.0.2.1", "--service-cluster-ip-range=10.0.0.0/24",
            "--etcd-servers=" + ",".join(f"https://{node.address}" for node in cluster.nodes),
            f"--etcd-cafile={ca.cert}", f"--etcd-certfile={certificate.cert}",
            f"--etcd-keyfile={certificate.key}", f"--client-ca-file={ca.cert}",
            f"--tls-cert-file={certificate.cert}", f"--tls-private-key-file={certificate.key}",
            "--service-account-issuer=https://localhost", f"--service-account-key-file={certificate.cert}",
            f"--service-account-signing-key-file={certificate.key}", *flags], cluster.dir / "apiserver.log")

    def open(self, method, path, body=None):
        request = urllib.request.Request(
            f"https://127.0.0.1:{self._port}{path}", body and json.dumps(body).encode(),
            {"Content-Type": "application/json"}, method=method)
        try:
            return urllib.request.urlopen(request, context=self._tls, timeout=70)
        except urllib.error.HTTPError as answer:
            return answer

    def call(self, method, path, body=None):
        """Returns the answer's status and object."""
        with self.open(method, path, body) as answer:
            return answer.status, json.load(answer)

    def create(self, name):
        return self.call("POST", MAPS, {"metadata": {"name": name}})

    def ready(self):
        assert self.process.poll() is None, "kube-apiserver has ended"
        with contextlib.suppress(OSError), self.open("GET", "/readyz") as answer:
            return answer.status == OK and self.call("GET", "/api/v1/namespaces/default")[0] == OK
        return False


@pytest.fixture
def start(make_cluster, tmp_path):
    """start(*flags) returns an API server that is ready. With `etcd`, its store is that program."""
    ca = Authority(tmp_path)
    certificate = ca.issue("everybody")
    with contextlib.ExitStack() as stack:
        def run(*flags, etcd=None):
            cluster = make_cluster(3, heartbeat_ms=100, election_ms=1000, etcd=etcd)
            cluster.credentials = ca.credentials(certificate)
            for node in cluster.nodes:
                node.serve_https(certificate, trusted_ca_file=ca.cert, client_cert_auth="true")
            server = ApiServer(cluster.start(), ca, certificate, *flags)
            stack.enter_context(server.process)
            stack.callback(server.process.kill)
            wait_until(server.ready, "the API server is ready", 90, 0.2)
            return server

        yield run


def names(listing):
    return [item["metadata"]["name"] for item in listing["items"]]


def watch(api, version):
    """Never lists again. A store without a leader may end the watch, which then goes on where it was."""
    seen = []
    while True:
        with api.open("GET", f"{MAPS}?watch=1&resourceVersion={version}") as lines:
            for event in map(json.loads, lines):
                if event["type"] == "ERROR":
                    assert "no leader" in event["object"]["message"]
                    break
                version = event["object"]["metadata"]["resourceVersion"]
                seen.append(event["object"]["metadata"]["name"])
                if seen[-1] == "last":
                    return seen


def test_objects_and_their_events_survive_the_loss_of_leaders(start):
    # Without the cache, each list and watch is answered by the nodes.
    api = start("--watch-cache=false")
    version = api.call("GET", MAPS)[1]["metadata"]["resourceVersion"]
    confirmed, end = [], threading.Event()

    def write(writer):
        for number in itertools.takewhile(lambda _: not end.is_set(), itertools.count()):
            if api.create(name := f"m{writer}-{number}")[0] == CREATED:
                confirmed.append(name)

    def wait_for_writes():
        goal = len(confirmed) + 200
        wait_until(lambda: len(confirmed) > goal, "writes go on", 60)

    pool = concurrent.futures.ThreadPoolExecutor(5)  # its tasks end with the server at the latest
    watcher, writers = pool.submit(watch, api, version), pool.map(write, range(4))
    for _ in range(5):
        wait_for_writes()
        leader = api.cluster.leader()
        leader.kill()
        wait_for_writes()
        leader.start()
        leader.wait_ready()
    end.set()
    list(writers)
    assert api.create("last")[0] == CREATED

    listed, token = [], ""
    while token is not None:
        page = api.call("GET", f"{MAPS}?limit=100&continue={token}")[1]
        listed += names(page)
        token = page["metadata"].get("continue")
    assert not set(confirmed) - set(listed)
    assert sorted(watcher.result(30)) == listed


def go_back_to_etcd(cluster, backup):
    """Follows docs/operate/migration.md: no client may write between the backup and the stop."""
    cluster.stop()
    hidden = [f"http://127.0.0.1:{free_port()}" for _ in cluster.nodes]
    for node, url in zip(cluster.nodes, hidden):
        node.start(listen_client_urls=url, client_cert_auth=None, trusted_ca_file=None, cert_file=None, key_file=None)
    cluster.wait_ready()
    etcdctl("--endpoints", hidden[0], "snapshot", "save", backup)
    cluster.stop()
    cluster.binary = ETCD_PROGRAM
    for node in cluster.nodes:
        shutil.rmtree(node.data_dir)
        restore_with_etcdctl(node, backup)
    cluster.start()


@pytest.mark.parametrize("cache", ["true", "false"])
def test_an_open_watch_misses_nothing_from_etcd_to_raftkv_and_back(start, tmp_path, cache):
    api = start(f"--watch-cache={cache}", etcd=ETCD_PROGRAM)
    cluster = api.cluster
    version = api.call("GET", MAPS)[1]["metadata"]["resourceVersion"]
    confirmed, end = [], threading.Event()

    def write():
        for number in itertools.takewhile(lambda _: not end.is_set(), itertools.count()):
            with contextlib.suppress(TimeoutError):
                if api.create(name := f"m{number}")[0] == CREATED:
                    confirmed.append(name)

    def wait_for_writes():
        goal = len(confirmed) + 100
        wait_until(lambda: len(confirmed) > goal, "writes go on", 90)

    pool = concurrent.futures.ThreadPoolExecutor(2)
    watcher, writer = pool.submit(watch, api, version), pool.submit(write)
    try:
        wait_for_writes()
        stop_etcd(*cluster.nodes)
        use_raftkv(cluster)
        cluster.start()
        wait_for_writes()
        go_back_to_etcd(cluster, tmp_path / "backup.db")
        wait_for_writes()
    finally:
        end.set()
    writer.result()
    assert api.create("last")[0] == CREATED
    listed = names(api.call("GET", MAPS)[1])
    assert not set(confirmed) - set(listed)
    assert sorted(watcher.result(30)) == listed


def test_lists_from_the_cache_are_up_to_date(start):
    """The cache asks for the progress of its watch before it answers."""
    api = start()
    for number in range(30):
        assert api.create(f"m{number}")[0] == CREATED
        api.cluster.leader().client.put(b"elsewhere", b"")
        assert len(names(api.call("GET", MAPS)[1])) == number + 1
    with api.open("GET", "/metrics") as answer:
        (from_cache,) = re.findall(r'consistent_read_total{fallback="false".*"configmaps",success="true"} (\d+)',
                                   answer.read().decode())
    assert int(from_cache) >= 30


def test_conflicts_expiry_and_compaction(start):
    api = start("--watch-cache=false", "--event-ttl=3s", "--etcd-compaction-interval=2s")
    _, first = api.create("a")
    assert api.create("a")[0] == CONFLICT
    assert api.call("PUT", f"{MAPS}/a", {**first, "data": {"by": "one"}})[0] == OK
    assert api.call("PUT", f"{MAPS}/a", {**first, "data": {"by": "another"}})[0] == CONFLICT
    assert api.call("DELETE", f"{MAPS}/a")[0] == OK

    assert api.call("POST", EVENTS, {"metadata": {"name": "e"}})[0] == CREATED
    wait_until(lambda: api.call("GET", f"{EVENTS}/e")[0] == NOT_FOUND, "the event has expired", 20, 0.2)
    old = f"{MAPS}?resourceVersionMatch=Exact&resourceVersion={first['metadata']['resourceVersion']}"
    wait_until(lambda: api.call("GET", old)[0] == GONE, "the old version is compacted", 20, 0.2)
