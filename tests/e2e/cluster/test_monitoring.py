"""Watches real nodes with Prometheus, `raftkvctl top`, `raftkvctl doctor` and systemd's watchdog."""

import json
import os
import re
import socket
import subprocess
import urllib.parse
import urllib.request

import pytest
from harness.auth import PASSWORD, outcome, secure
from harness.certificates import Authority
from harness.clock import SHIM, set_clock
from harness.cluster import REPO, STEADY, spawn
from harness.ports import free_port
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("sets up TLS by itself")]

CONFIG = REPO / "config/monitoring"


def test_calls_are_counted_under_etcds_names(make_cluster):
    node = make_cluster(1).start().nodes[0]
    node.client.get(b"k")
    node.http_get("/v1/kv/k")
    outcome(node.client.get, b"k", revision=99)
    method = 'grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
    assert node.metric("grpc_server_started_total{" + method) == 3
    assert node.metric('grpc_server_handled_total{grpc_code="OK",' + method) == 2
    assert node.metric('grpc_server_handled_total{grpc_code="OutOfRange",' + method) == 1
    assert node.metric("grpc_server_handling_seconds_count{" + method) == 3
    assert node.metric("etcd_server_has_leader") == 1
    metrics = node.http_get("/metrics")[1].decode()
    for name in re.findall(r'"(etcd_\w+)"', (REPO / "src/server/metrics/etcd_names.cc").read_text()):
        assert f"# TYPE {name} " in metrics


def test_only_the_leader_reports_its_followers(three):
    def followers_of(node):
        return node.http_get("/metrics")[1].count(b"\nraftkv_raft_peer_match_index{")

    old = three.leader()
    assert followers_of(old) >= 2
    old.client.invoke("Maintenance/MoveLeader", targetID=three.follower().status().header.member_id)
    wait_until(lambda: followers_of(old) == 0, "the old leader reports no followers", 5)


def test_the_sizes_of_a_state_go_when_a_snapshot_has_replaced_it(make_cluster):
    cluster = make_cluster(3, snapshot_catchup_entries=10, replay_entries_max=50, snapshot_rate_bytes=1 << 20).start()
    late = cluster.follower()
    late.stop()
    leader = cluster.leader(cluster.others(late))
    for i in range(300):
        leader.client.put(b"k%d" % i, os.urandom(10_000))
    wait_until(lambda: leader.metric("raftkv_raft_first_index") > 100, "the log is cut")

    def families():
        text = late.http_get("/metrics")[1].decode()
        return set(re.findall(r'^raftkv_rocksdb_bytes\{family="(kv[^"]*)"', text, re.M))

    late.start()  # The snapshot takes seconds, so the first scrapes see the old state.
    wait_until(lambda: families() - {"kv"}, "the snapshot is installed", 30)
    assert "kv" not in families()


@pytest.mark.ecosystem
def test_alerts_fire_when_they_should():
    subprocess.run(["promtool", "check", "rules", CONFIG / "alerts.yml"], check=True)
    subprocess.run(["promtool", "test", "rules", REPO / "tests/testdata/alerts_test.yml"], check=True)


def check_what_etcds_alerts_read(node, peer, has_data):
    """The cluster is new and idle, and only its link from `node` to `peer` is slow."""
    def becomes_true(query):
        wait_until(lambda: has_data(query), query, 40, poll_s=0.2)

    size, quota = "etcd_mvcc_db_total_size_in_bytes", "etcd_server_quota_backend_bytes"
    [peer_id] = (each.ID for each in node.client.invoke("Cluster/MemberList").members if each.name == peer.name)
    to_peer = f'{{To="{peer_id:x}"}}'
    failures = "etcd_network_peer_sent_failures_total" + to_peer
    round_trips = "etcd_network_peer_round_trip_time_seconds_bucket" + to_peer
    becomes_true(f"histogram_quantile(0.99, rate({round_trips}[5m])) > 0.15")
    becomes_true(f"{size} / {quota} < 0.5 and predict_linear({size}[4h], 60) < {quota}")
    becomes_true(f"etcd_mvcc_db_total_size_in_use_in_bytes / {size} > 0.5")
    for _ in range(3):
        node.client.put(b"k", b"v")
    becomes_true("histogram_quantile(0.5, rate(etcd_disk_backend_commit_duration_seconds_bucket[5m])) < 0.1")
    becomes_true(f"increase({failures}[2s]) == 0")
    peer.kill()
    becomes_true(f"increase({failures}[2s]) > 0")


@pytest.mark.ecosystem
def test_prometheus_has_data_for_every_panel_and_alert(make_cluster, tmp_path):
    cluster = make_cluster(2, **STEADY, proxied=True, backup_to=tmp_path / "backup")
    (node, peer), ca = cluster.nodes, Authority(tmp_path / "ca")
    cluster.network.links[node.name, peer.name].delay_s = 0.11
    peer.start()
    certificate = ca.issue("n1")
    node.cluster.credentials = ca.credentials()
    node.serve_https(certificate, peer_cert_file=certificate.cert, peer_key_file=certificate.key,
                     peer_trusted_ca_file=ca.cert)
    node.start().wait_ready()
    outcome(node.client.get, b"k", revision=99)
    raftkvctl([peer], "quota", "set", "/app/", "--bytes=1MB", "--keys=9", "--command-timeout=30s")
    # Only a leader has the metrics of standbys. Its changes also record the URLs at which it calls the others.
    if node.metric("raftkv_raft_is_leader") == 0:
        raftkvctl([peer], "move-leader", node.name, "--command-timeout=30s")
    for words in (["site", "set", "east", node.name, peer.name],
                  ["member", "add", "n3", "--site=west", f"--peer-urls=http://127.0.0.1:{free_port()}"]):
        raftkvctl([peer], *words, "--command-timeout=30s")
    (tmp_path / "config").write_text(json.dumps({"scrape_configs": [{
        "job_name": "raftkv", "scrape_interval": "500ms",
        "static_configs": [{"targets": [f"127.0.0.1:{node.http_port}"]}]}]}))
    address = f"127.0.0.1:{free_port()}"

    def has_data(query):
        query = query.replace("$job", "raftkv").replace("$__rate_interval", "1m")
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                    f"http://{address}/api/v1/query?query={urllib.parse.quote(query)}") as answer:
                return json.load(answer)["data"]["result"]
        except OSError:
            return False

    panels = json.loads((CONFIG / "dashboard.json").read_text())["panels"]
    queries = [target["expr"] for panel in panels for target in panel["targets"]]
    queries += re.findall(r"\b(?:raftkv|grpc_server|process)_\w+", (CONFIG / "alerts.yml").read_text())
    with spawn(["prometheus", f"--config.file={tmp_path}/config", f"--web.listen-address={address}",
                f"--storage.tsdb.path={tmp_path}/data"], node.cluster.dir / "prometheus.log") as process:
        try:
            for query in queries:
                wait_until(lambda: has_data(query), f"there is data for {query}", 40, poll_s=0.2)
            check_what_etcds_alerts_read(node, peer, has_data)
        finally:
            process.kill()


def doctor(node, *flags):
    """Returns the exit code, and the facts that are not ok."""
    done = run_raftkvctl([node], "doctor", "-w", "json", *flags)
    assert done.stdout, done.stderr
    return done.returncode, "\n".join(
        each["fact"] for each in json.loads(done.stdout) if each["level"] != "ok")


def test_doctor_and_top_follow_failures(three):
    n1, n2, n3 = three.nodes
    wait_until(lambda: doctor(n1)[0] == 0, lambda: doctor(n1))
    n3.pause()
    three.leader([n1, n2])
    code, facts = doctor(n1)
    assert code == 1 and "n3: no report" in facts and "2 of 3 voters" in facts
    assert "not checked: n3 did not answer; as far as the others know, the clocks agree" in facts
    n2.kill()
    wait_until(lambda: "there is no leader" in doctor(n1)[1], lambda: doctor(n1))
    screen = raftkvctl([n1], "top", "-n", 1, "--interval", "100ms")
    assert screen.count("no answer") == 2 and "NO LEADER" in screen
    assert "duration" in raftkvctl([n1], "top", "--interval", "soon", code=2)


@pytest.mark.skipif(not SHIM.exists(), reason="built with sanitizers, so without the shim")
def test_doctor_examines_other_machines_with_tls_and_a_login(make_cluster, tmp_path):
    cluster, ca = make_cluster(3, **STEADY, bcrypt_cost=4), Authority(tmp_path / "ca")
    n1, n2, n3 = cluster.nodes
    own = ca.issue("client")
    cluster.credentials = ca.credentials(own)
    for node in cluster.nodes:
        node.serve_https(ca.issue(node.name), trusted_ca_file=ca.cert)
    set_clock(n2, 20)
    n3.open_files = (1024, 1024)
    secure(cluster.start())
    flags = ("--user", f"u:{PASSWORD}", "--cacert", ca.cert, "--cert", own.cert, "--key", own.key)
    expected = re.compile(r"clock of n2 is (19|20)\.\d s ahead.*n3 uses \d+ of 1024 .*"
                          r"n3's client port expires in 2.0 days", re.S)
    wait_until(lambda: expected.search(doctor(n1, *flags)[1]), lambda: doctor(n1, *flags))


def test_a_member_without_client_tls_is_asked_at_its_peer_url(make_cluster, tmp_path):
    cluster, ca = make_cluster(2, **STEADY, bcrypt_cost=4), Authority(tmp_path / "ca")
    secure(cluster.start())
    node = cluster.nodes[0]
    node.stop()
    node.serve_https(ca.issue(node.name))
    node.start().wait_ready()
    flags = ("--user", f"u:{PASSWORD}", "--cacert", ca.cert)
    wait_until(lambda: "2 of 2 voters answer" in doctor(node, *flags)[1], lambda: doctor(node, *flags))


def test_systemds_watchdog_hears_from_the_node(make_cluster, tmp_path):
    node = make_cluster(1).nodes[0]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        systemd.settimeout(20)
        node.own_environment = {"NOTIFY_SOCKET": str(tmp_path / "notify"), "WATCHDOG_USEC": "300000"}
        node.start()
        assert [systemd.recv(100) for _ in range(3)] == [b"READY=1", b"WATCHDOG=1", b"WATCHDOG=1"]
