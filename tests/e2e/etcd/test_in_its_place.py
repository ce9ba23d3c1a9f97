"""What clients, scripts and dashboards that were made for etcd expect of a node."""

import json
import os
import re
import subprocess

import pytest
from harness.certificates import Authority
from harness.client import Client, error_of, grpc
from harness.cluster import BIN_DIR
from harness.tools import raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("has the same settings as an etcd")]


def as_go_client(node, version):
    return node.client.with_metadata(("client-api-version", version))


def series(node, name):
    return [float(value) for value in re.findall(rf"^{name}\b\S* (\S+)$", node.http_get("/metrics")[1].decode(), re.M)]


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, **options)


@pytest.mark.parametrize("own", ["3.5", "3.6", "3.7", "3.8", "unknown"])
def test_every_client_is_told_the_same_version(node, own):
    assert as_go_client(node, own).invoke("Maintenance/Status").version == "3.6.0"


def test_a_flag_sets_the_version_for_all(make_cluster):
    node = make_cluster(1).nodes[0]
    for wrong in ("3.6", "v3.6.0", "3.9.0", "3.6.x", "3.6.01", "3.6."):
        assert "write it like 3.6.0" in run(*node.command(etcd_version=wrong)).stderr
    node.start(etcd_version="3.6.5").wait_ready()
    status = as_go_client(node, "3.8").invoke("Maintenance/Status")
    assert (status.version, status.storageVersion) == ("3.6.5", "3.6.0")
    assert json.loads(node.http_get("/version")[1])["etcdserver"] == "3.6.5"
    assert b'etcd_server_version{server_version="3.6.5"} 1' in node.http_get("/metrics")[1]


def test_a_learner_refuses_every_client_as_etcd_does_and_raftkvctl_moves_on(make_cluster):
    cluster = make_cluster(1).start()
    learner = cluster.prepare_node("n2")
    cluster.nodes[0].client.member_add(learner.peer_url, learner=True)
    learner.start().wait_for_log("ready to serve client requests")
    assert "n2" in [member.name for member in learner.client.invoke("Cluster/MemberList").members]
    for version in ("3.5", "3.6", "3.7"):
        for method in ("KV/Put", "KV/Range"):
            assert error_of(as_go_client(learner, version).invoke, method, key=b"k") == (
                grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: rpc not supported for learner")
    status, body = learner.http_get("/v1/kv/k")
    assert (status, json.loads(body)["error"]["code"]) == (503, "unavailable")
    endpoints = f"--endpoints={learner.address},{cluster.nodes[0].address}"
    assert run(BIN_DIR / "raftkvctl", endpoints, "put", "k", "v").stdout == "OK\n"
    assert run(BIN_DIR / "raftkvctl", endpoints, "get", "k").stdout == "k\nv\n"


def test_a_new_voter_says_that_it_is_ready_only_when_it_serves(make_cluster):
    cluster = make_cluster(1, heartbeat_ms=100, election_ms=1000).start()
    for name in ("n2", "n3"):
        node = cluster.prepare_node(name)
        cluster.nodes[0].client.member_add(node.peer_url)
        node.start().wait_for_log("ready to serve client requests")
        until_ready = node.log_text().partition("ready to serve client requests")[0]
        assert "learners=" not in until_ready.rpartition("configuration in force")[2]
        node.client.put(b"k", b"v")


@pytest.mark.parametrize("schemes", [("http", "https"), ("https", "http")])
def test_one_port_serves_with_and_without_tls(make_cluster, tmp_path, schemes):
    ca, node = Authority(tmp_path / "ca"), make_cluster(1).nodes[0]
    node.serve_https(ca.issue("server"), listen_client_urls=",".join(f"{each}://{node.address}" for each in schemes),
                     trusted_ca_file=ca.cert, client_cert_auth="true")
    node.start().wait_for_log("ready to serve client requests")
    node.client.put(b"k", b"v")
    with Client(node.address, credentials=ca.credentials(ca.issue("client"))) as secure:
        assert secure.invoke("KV/Range", key=b"k").kvs[0].value == b"v"


def test_the_series_of_etcds_dashboards(three):
    leader, follower = three.leader(), three.follower()
    leader.client.put(b"large", b"v" * 500_000)
    for _ in range(2):
        leader.client.invoke("KV/Range", key=b"large")
        leader.client.put(b"gone", b"")
    leader.client.invoke("KV/DeleteRange", key=b"gone")
    three.wait_converged()
    assert 500_000 < leader.metric("etcd_network_client_grpc_received_bytes_total") < 600_000
    assert 1_000_000 < leader.metric("etcd_network_client_grpc_sent_bytes_total") < 1_200_000
    assert sum(sum(series(node, "etcd_network_peer_sent_bytes_total")) for node in three.nodes) > 1_000_000
    assert sum(series(follower, "etcd_network_peer_received_bytes_total")) > 500_000
    assert [follower.metric(f"etcd_{name}_total") for name in ("mvcc_put", "mvcc_delete", "debugging_mvcc_keys")] == [
        3, 1, 1]
    assert follower.metric("etcd_server_slow_apply_total") <= follower.metric("raftkv_apply_duration_seconds_count")

    follower.stop()
    follower.start().wait_ready()
    wait_until(lambda: follower.metric("etcd_debugging_mvcc_keys_total") == 1, "the keys are counted again")


def test_a_command_may_begin_with_a_programs_name():
    def entry_point(*words):
        return run(BIN_DIR / "raftkvd", *words, env={**os.environ, "PATH": str(BIN_DIR)})

    assert entry_point("/usr/local/bin/etcd", "--version").stdout.startswith("etcd Version: 3.6.0\nraftkvd ")
    assert entry_point("raftkvctl", "version").stdout == run(BIN_DIR / "raftkvctl", "version").stdout
    for word, said in (("etcdutl", "can't run etcdutl"), ("sh", "is not a flag"), ("gateway", "keep etcd's")):
        refused = entry_point(word)
        assert refused.returncode == 2 and said in refused.stderr


def test_the_commands_of_hooks_do_nothing_where_they_are_not_needed(node, tmp_path):
    change = ["member", "set", "other=http://127.0.0.1:1", "--only-if-exists", tmp_path / "file"]
    raftkvctl([node], *change, "--cacert=comes-later.crt")
    raftkvctl([node], "snapshot", "save", tmp_path / "file")
    raftkvctl([node], *change, code=1)
    restore = ["snapshot", "restore", tmp_path / "file", "--data-dir", tmp_path / "data"]
    raftkvctl([], *restore, "--keep-existing")
    raftkvctl([], *restore, code=1)
    (tmp_path / "file").unlink()
    raftkvctl([], *restore, "--keep-existing")
