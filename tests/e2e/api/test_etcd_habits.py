"""raftkvd in etcd's place: started with its flags and variables, probed, monitored, and called by the
pages of a web site."""

import socket
import subprocess

import pytest
from harness.certificates import Authority
from harness.client import RpcFailed
from harness.gateway import ask, b64, get
from harness.http import call
from harness.ports import free_port
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only


def without_own_flags(node):
    """What etcd does not have either; the probes of the harness then go to the metrics port."""
    return {"listen_http_urls": None, "advertise_http_urls": None,
            "listen_metrics_urls": f"http://127.0.0.1:{node.http_port}"}


# --- Flags and variables --------------------------------------------------------------------------


@pytest.mark.insecure("has only the flags of etcd's tutorial")
def test_the_tutorials_cluster_starts(make_cluster):
    """Three members on one machine, as etcd's own Procfile starts them."""
    cluster = make_cluster(3)
    for node in cluster.nodes:
        node.start(**without_own_flags(node), heartbeat_interval=None, election_timeout=None,
                   enable_pprof="true", logger="zap", log_outputs="stderr")
    cluster.wait_ready()
    cluster.nodes[0].client.put(b"k", b"v")
    assert cluster.nodes[2].client.get(b"k") == b"v"
    cluster.nodes[0].wait_for_log("--enable-pprof has no effect")


def test_the_environment_sets_flags(make_cluster):
    """As in containers and in Debian's /etc/default/etcd."""
    node = make_cluster(1).nodes[0]
    flags = {**node.flags(), "data-dir": "/nonexistent/as/a/flag/wins"}
    node.own_environment = {"ETCD_" + name.upper().replace("-", "_"): str(value)
                            for name, value in flags.items()}
    node.start(**{name: None for name in flags if name != "data-dir"}).wait_ready()
    node.client.put(b"k", b"v")
    assert node.data_dir.is_dir()


@pytest.mark.insecure("sets up TLS by itself")
def test_the_manifest_of_kubernetes_starts(make_cluster, tmp_path):
    """kubeadm's: clients need certificates, and the kubelet probes a plain port without any."""
    ca = Authority(tmp_path / "ca")
    server, me = ca.issue("server"), ca.issue("me")
    node = make_cluster(1).nodes[0]
    node.serve_https(server, trusted_ca_file=ca.cert, client_cert_auth="true")
    secure_port = free_port()
    flags = without_own_flags(node)
    flags["listen_metrics_urls"] += f",https://127.0.0.1:{secure_port}"
    node.start(**flags, snapshot_count=10000, experimental_initial_corrupt_check="true",
               feature_gates="InitialCorruptCheck=true",
               experimental_watch_progress_notify_interval="5s")
    node.wait_ready()
    for port in (secure_port, node.client_port):
        url = f"https://127.0.0.1:{port}/readyz"
        command = ["curl", "-sS", "--max-time", "10", "--cacert", ca.cert, url]
        stranger = subprocess.run(command, capture_output=True, check=False)
        assert stranger.returncode != 0 and stranger.stdout == b"", stranger
        own = ["--cert", me.cert, "--key", me.key]
        assert subprocess.run(command + own, capture_output=True, check=True).stdout == b"ok\n"


def test_systemd_hears_when_it_serves(make_cluster, tmp_path):
    """Debian's unit for etcd has Type=notify: systemd ends what does not say so in time."""
    node = make_cluster(1).nodes[0]
    path = str(tmp_path / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path)
        systemd.settimeout(10)
        node.own_environment = {"NOTIFY_SOCKET": path}
        node.start()
        assert systemd.recv(100) == b"READY=1"
        assert node.http_get("/healthz")[0] == 200


@pytest.mark.parametrize("flags, part", (
    ({"proxy": "on"}, "any member"), ({"cors": "ui.example"}, "https://")))
def test_what_would_mislead_is_refused(make_cluster, flags, part):
    node = make_cluster(1).nodes[0].start(**flags)
    assert node.process.wait(timeout=10) == 2
    node.wait_for_log(part)


@pytest.mark.parametrize("flags", (
    {"auto_compaction_retention": "1s"},
    {"auto_compaction_mode": "periodic", "auto_compaction_retention": "500ms"}))
def test_history_is_compacted_whoever_leads(make_cluster, flags):
    cluster = make_cluster(3, **flags).start()

    def is_compacted(node, revision):
        try:
            node.client.range(b"k", revision=revision)
        except RpcFailed as error:
            return "required revision has been compacted" in str(error)
        return False

    for _ in range(2):
        leader = cluster.leader()
        old = leader.client.put(b"k", b"1").header.revision
        leader.client.put(b"k", b"2")
        for node in cluster.nodes:
            if node.running:
                wait_until(lambda node=node, old=old: is_compacted(node, old), "it is compacted")
                assert node.client.get(b"k") == b"2"
        leader.kill()


# --- Probes and monitors --------------------------------------------------------------------------


@pytest.mark.insecure("has only the flags of etcd's tutorial")
def test_the_metrics_port_serves_nothing_else(make_cluster):
    node = make_cluster(1).nodes[0]
    node.start(**without_own_flags(node)).wait_ready()
    for path in ("/metrics", "/health", "/livez", "/readyz", "/readyz/linearizable_read"):
        assert call(node, "GET", path).status == 200, path
        assert ask(node, path, method="GET").status == 200, f"{path} is at the client URL too"
    node.client.put(b"secret", b"the secret")
    for method, path in (("GET", "/version"), ("GET", "/v1/kv/secret"), ("GET", "/v1/kv"),
                         ("GET", "/v1/watch?from=1"), ("POST", "/v3/kv/range"),
                         ("POST", "/v3/watch"), ("PUT", "/v1/kv/new?upsert=true"),
                         ("GET", "/metrics/../v1/kv"), ("GET", "/readyz/../v1/kv/secret"),
                         ("GET", "//v1/kv/secret"), ("GET", "/livez%2f..%2fv1/kv/secret")):
        reply = call(node, method, path, "{}" if method == "POST" else None)
        assert reply.status == 404 and b"the secret" not in reply.body, (path, reply)
    assert [kv.key for kv in node.client.range(b"\0", b"\0").kvs] == [b"secret"]


def test_a_taken_metrics_port_is_named(make_cluster):
    node = make_cluster(1).nodes[0]
    node.start(listen_metrics_urls=f"http://127.0.0.1:{node.peer_port}")
    assert node.process.wait(timeout=10) == 1
    node.wait_for_log("--listen-metrics-urls")


READY = ("data_corruption", "serializable_read", "linearizable_read", "non_learner")


def test_probes_say_which_check_failed(make_cluster):
    cluster = make_cluster(2).start()
    node = cluster.nodes[0]
    all_well = "".join(f"[+]{name} ok\n" for name in READY) + "ok\n"
    # A probe fails while either node is held up for an election timeout.
    for path, body in (("/readyz", b"ok\n"), ("/readyz?verbose", all_well.encode())):
        wait_until(lambda: node.http_get(path) == (200, body),
                   lambda: f"{path} says {body}; it says {node.http_get(path)}")
    assert node.http_get("/livez?verbose") == (200, b"[+]serializable_read ok\nok\n")
    assert node.http_get("/readyz/nothing")[0] == 404

    cluster.nodes[1].kill()
    wait_until(lambda: node.status().leader == 0, "there is no leader")
    status, body = node.http_get("/readyz?verbose")
    assert status == 503
    assert [line for line in body.decode().splitlines() if line.startswith("[-]")] == [
        "[-]linearizable_read failed: etcdserver: no leader"]
    at_client_port = ask(node, "/readyz", method="GET")
    assert (at_client_port.status, at_client_port.body) == (503, body)
    assert node.http_get("/readyz") == (503, body)
    assert node.http_get("/readyz/linearizable_read")[0] == 503
    assert node.http_get("/readyz/serializable_read")[0] == 200
    assert node.http_get("/readyz?exclude=non_learner&exclude=linearizable_read")[0] == 200
    assert node.http_get("/livez") == (200, b"ok\n")
    status, body = node.http_get("/health")
    assert status == 503 and b"RAFT NO LEADER" in body
    assert node.http_get("/health?serializable=true")[0] == 200
    version = ask(node, "/version", method="GET").json()
    assert all(part.isdigit() for part in version["etcdcluster"].split("."))


def test_a_learner_is_live_but_not_ready(make_cluster):
    cluster = make_cluster(1).start()
    learner = cluster.prepare_node("n2")
    cluster.nodes[0].client.member_add(learner.peer_url, learner=True)
    learner.start().wait_ready()
    assert learner.http_get("/livez")[0] == 200
    status, body = learner.http_get("/readyz")
    assert status == 503 and b"[-]non_learner failed: " in body


def test_health_names_the_alarm(make_cluster):
    node = make_cluster(1, free_space_reserve_bytes=0).start().nodes[0]
    member = get(node, "/v3/maintenance/status")["header"]["member_id"]
    get(node, "/v3/maintenance/alarm",
        {"action": "ACTIVATE", "memberID": member, "alarm": "NOSPACE"})
    reply = ask(node, "/health", method="GET")
    assert reply.status == 503
    assert reply.json() == {"health": "false", "reason": "ALARM NOSPACE"}
    assert node.http_get("/health?exclude=NOSPACE")[0] == 200
    assert node.http_get("/health?exclude=CORRUPT")[0] == 503


# --- Pages of web sites ---------------------------------------------------------------------------

SITE = "https://ui.example:8443"


def allowed_origin(reply):
    return reply.headers.get("access-control-allow-origin")


@pytest.mark.insecure("host names are checked only without TLS")
def test_only_invited_sites_may_use_a_node(make_cluster):
    node = make_cluster(1, cors=SITE).start().nodes[0]
    key = {"key": b64(b"k"), "value": b64(b"v")}
    asked = ask(node, "/v3/kv/put", method="OPTIONS", headers={
        "Origin": SITE, "Access-Control-Request-Method": "POST", "Sec-Fetch-Site": "cross-site"})
    assert (asked.status, asked.body, allowed_origin(asked)) == (200, b"", SITE)
    assert "POST" in asked.headers["access-control-allow-methods"]
    assert "content-type" in asked.headers["access-control-allow-headers"]
    invited = {"Origin": SITE, "Sec-Fetch-Site": "cross-site"}
    for reply, status in (
            (ask(node, "/v3/kv/put", key, headers=invited), 200),
            (ask(node, "/v3/kv/range", {}, headers=invited), 400),
            (call(node, "GET", "/v1/kv/k", headers=invited), 200),
            (call(node, "GET", "/v1/kv/k", headers={**invited, "Content-Encoding": "gzip"}), 415)):
        assert (reply.status, allowed_origin(reply)) == (status, SITE), reply

    # The first piece of a stream, and nothing else of it.
    connection = node.open_http(timeout_s=10)
    connection.request("GET", "/v1/watch?key=k&from=1", headers=invited)
    answer = connection.getresponse()
    assert answer.getheader("Access-Control-Allow-Origin") == SITE
    while b"data:" not in (line := answer.readline()):
        assert b"Access-Control" not in line
    connection.close()

    for other in ("https://evil.example", "https://ui.example", "http://ui.example:8443", "null",
                  SITE + ".evil.example"):
        for method in ("POST", "OPTIONS"):
            reply = ask(node, "/v3/kv/put", key, headers={"Origin": other}, method=method)
            assert (reply.status, allowed_origin(reply)) == (403, None), other
    # An invited page is no reason to be asked by another name.
    assert ask(node, "/v3/kv/put", key,
               headers={**invited, "Host": "elsewhere.example"}).status == 421


def test_no_site_is_invited_by_default(make_cluster):
    node = make_cluster(1).start().nodes[0]
    reply = ask(node, "/v3/kv/range", {"key": b64(b"k")}, headers={"Origin": SITE})
    assert (reply.status, allowed_origin(reply)) == (403, None)
    reply = ask(node, "/v3/kv/range", {"key": b64(b"k")})
    assert reply.status == 200 and allowed_origin(reply) is None
