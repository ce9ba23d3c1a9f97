"""TLS between members: from the first start, after a change-over, and against impostors."""

import random
import socket
import time

import grpc
import pytest
from harness.background import Background
from harness.certificates import Authority
from harness.client import RpcFailed, attempt
from harness.cluster import ETCD
from harness.tiers import assert_below
from harness.wait import wait_until
from harness.workload import Workload

pytestmark = [pytest.mark.skipif(bool(ETCD), reason="etcd refuses plain connections at once"),
              pytest.mark.insecure("sets up TLS and logins by itself")]


@pytest.fixture
def ca(tmp_path):
    return Authority(tmp_path / "ca")


def certificate_flags(ca, certificate):
    return {"peer-cert-file": certificate.cert, "peer-key-file": certificate.key,
            "peer-trusted-ca-file": ca.cert, "peer-client-cert-auth": "true"}


def https_url(node, host="127.0.0.1"):
    return f"https://{host}:{node.peer_port}"


def use_https(node):
    node.own_flags["listen-peer-urls"] = https_url(node)
    node.own_flags["initial-advertise-peer-urls"] = https_url(node)


def takes_plain(node):
    """Whether somebody who speaks HTTP/2 without TLS gets an answer at the peer port."""
    with socket.create_connection(("127.0.0.1", node.peer_port), timeout=10) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
        try:
            return bool(connection.recv(1))
        except ConnectionResetError:
            return False


def start_with_tls(cluster, ca):
    for node in cluster.nodes:
        node.own_flags.update(certificate_flags(ca, ca.issue(node.name)))
        use_https(node)
    cluster.extra_flags["initial-cluster"] = ",".join(
        f"{node.name}={https_url(node)}" for node in cluster.nodes)
    return cluster.start()


def test_members_use_tls_from_the_first_start(make_cluster, ca):
    cluster = start_with_tls(make_cluster(3, snapshot_catchup_entries=10, memtable_bytes=64 << 10,
                                          replay_entries_max=50, heartbeat_ms=50, election_ms=500), ca)
    assert not any(takes_plain(node) for node in cluster.nodes)
    # A snapshot goes the same way.
    late = cluster.nodes[2]
    late.stop()
    leader = cluster.leader(cluster.others(late))
    for i in range(300):
        leader.client.put(b"k%d" % (i % 50), b"%d" % i)
    wait_until(lambda: leader.metric("raftkv_raft_first_index") > 100, "the log is cut")
    late.start().wait_ready()
    assert late.client.get(b"k49") == b"299"
    assert late.metric("raftkv_snapshots_installed_total") == 1
    # So does a member that joins.
    joining = cluster.prepare_node("n4")
    joining.own_flags.update(certificate_flags(ca, ca.issue("n4")))
    use_https(joining)
    cluster.extra_flags["initial-cluster"] += f",n4={https_url(joining)}"
    leader.client.member_add(https_url(joining))
    joining.start().wait_ready()
    # It is a learner until it has caught up.
    wait_until(lambda: attempt(joining.client.get, b"k49") == b"299", "the new member serves reads")


class LongestPause(Background):
    """Measures the longest time for which no write succeeded."""

    def __init__(self, cluster):
        super().__init__((self._write,))
        self.seconds = 0.0
        self._cluster = cluster

    def _write(self):
        last = time.monotonic()
        while not self._stop.is_set():
            for node in self._cluster.nodes:
                try:
                    node.client.put(b"pulse", b"", timeout_s=0.5)
                except (RpcFailed, ValueError):  # a client that is closed with its node
                    continue
                now = time.monotonic()
                self.seconds = max(self.seconds, now - last)
                last = now
            self._stop.wait(0.01)


@pytest.mark.deadline(240)
@pytest.mark.perf
def test_a_running_cluster_changes_over_member_by_member(make_cluster, ca):
    rng = random.Random(53)
    cluster = make_cluster(3).start()
    ids = {node: node.status().header.member_id for node in cluster.nodes}

    def restart_each(change):
        for node in rng.sample(cluster.nodes, 3):
            assert node.stop()[0] == 0
            change(node)
            node.start().wait_ready()
            workload.wait_acked(50)

    with Workload(cluster, 53) as workload, LongestPause(cluster) as pause:
        workload.wait_acked(100)
        # Each takes both kinds of connections then.
        restart_each(lambda node: node.own_flags.update(certificate_flags(ca, ca.issue(node.name))))
        assert all(takes_plain(node) for node in cluster.nodes)
        for node in cluster.nodes:
            cluster.leader().client.member_update(ids[node], https_url(node))
            workload.wait_acked(50)
        restart_each(use_https)
    workload.check_cluster(cluster, rng)
    assert not any(takes_plain(node) for node in cluster.nodes)
    # An election takes 0.5 to 1 s here.
    assert_below(pause.seconds, 5, "seconds without a write", loose=20)


@pytest.mark.asan
def test_a_member_with_anothers_certificate_is_refused(make_cluster, ca):
    cluster = make_cluster(3)
    start_with_tls(cluster, ca)
    impostor = cluster.nodes[2]
    others = cluster.others(impostor)
    impostor.stop()
    # What it serves with is right; what it shows to others is for another host.
    other = ca.issue("other", names="DNS:other.example")
    impostor.own_flags.update({"peer-client-cert-file": other.cert,
                               "peer-client-key-file": other.key})
    impostor.start()
    wait_until(lambda: any("the certificate of 'other' is not valid for the host" in n.log_text()
                           for n in others), "the leader refuses it and says why")
    assert cluster.leader(others).client.put(b"a", b"1")


def open_stream(node, ca, certificate, cluster_id, member_id):
    """Begins the stream of a leader that `node` does not know; returns why it is refused, or None."""
    with grpc.secure_channel(f"127.0.0.1:{node.peer_port}", ca.credentials(certificate)) as channel:
        stream = channel.stream_stream("/raftkv.peer.v1.Peer/Stream")(
            iter([]), timeout=10,
            metadata=[("raftkv-peer-version", "1"), ("raftkv-cluster", str(cluster_id)),
                      ("raftkv-from", "4711"), ("raftkv-to", str(member_id))])
        try:
            next(stream)  # a node says at once that it takes the stream
        except grpc.RpcError as error:
            return error.details()
        return None


def test_a_clients_certificate_makes_nobody_a_member(make_cluster, ca):
    """Even if both are signed by one authority, as those that raftkvctl certs makes."""
    cluster = start_with_tls(make_cluster(1), ca)
    node = cluster.nodes[0]
    header = node.status().header
    member = ca.issue("n9")
    client = ca.issue("root", names="")
    assert open_stream(node, ca, member, header.cluster_id, header.member_id) is None
    assert "is a client's" in open_stream(node, ca, client, header.cluster_id, header.member_id)
