"""Members ask each other at their peer URLs, whatever protects their client URLs."""

import json

import grpc
import pytest
from harness.auth import PASSWORD, ROOT_PASSWORD, secure
from harness.backups import QUICK
from harness.certificates import Authority
from harness.cluster import ETCD, STEADY
from harness.messages import message
from harness.ports import free_port
from harness.sites import PATIENT
from harness.tools import id_text, member_id, raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.skipif(bool(ETCD), reason="tests raftkv's own calls"),
              pytest.mark.insecure("sets up TLS and logins by itself")]


def protect(cluster, folder, set_up):
    """Gives the client port TLS, and returns raftkvctl's flags. No member could call another there."""
    servers, clients = Authority(folder / "servers"), Authority(folder / "clients")
    signer = clients if set_up == "separate CA for clients" else servers
    own = None if set_up.startswith("private CA") else signer.issue("operator")
    flags = {"trusted_ca_file": signer.cert, "client_cert_auth": "true"} if own else {}
    if set_up == "allowed CN":
        flags["client_cert_allowed_cn"] = "operator"
    for node in cluster.nodes:
        node.serve_https(servers.issue(node.name), **flags)
    if set_up.endswith("peer TLS"):
        peers = Authority(folder / "peers")
        for node in cluster.nodes:
            url, certificate = f"https://127.0.0.1:{node.peer_port}", peers.issue(node.name)
            node.own_flags.update({
                "listen-peer-urls": url, "initial-advertise-peer-urls": url, "peer-cert-file": certificate.cert,
                "peer-key-file": certificate.key, "peer-trusted-ca-file": peers.cert, "peer-client-cert-auth": "true",
                "initial-cluster": ",".join(f"{each}=https://127.0.0.1:{each.peer_port}" for each in cluster.nodes)})
    cluster.credentials = servers.credentials(own)
    return [f"--cacert={servers.cert}", *([f"--cert={own.cert}", f"--key={own.key}"] if own else []), PATIENT]


@pytest.mark.deadline(90)
@pytest.mark.parametrize("set_up", ["private CA", "separate CA for clients", "allowed CN", "private CA, peer TLS"])
def test_every_command_that_asks_other_members(make_cluster, tmp_path, set_up):
    cluster = make_cluster(3, **STEADY, backup_to=tmp_path / "backup", **QUICK)
    flags = protect(cluster, tmp_path, set_up)
    cluster.start()
    if set_up.startswith("private CA"):
        secure(cluster)
        flags.append(f"--user=root:{ROOT_PASSWORD}")
    follower = cluster.follower()

    def ctl(*words, code=0):
        return raftkvctl([follower], *flags, *words, code=code)

    def is_whole(*words):
        done = run_raftkvctl([follower], *flags, *words, "-w", "json")
        return done.returncode == 0 and not any(word in done.stdout for word in (b"no re", b'"missing":[{'))

    # On a busy machine a member may respond too late, so these are repeated.
    for words in (["site", "list"], ["upgrade", "status"], ["slow"], ["clients"], ["events"],
                  ["disconnect", "--address", "192.0.2.1"]):
        wait_until(lambda: is_whole(*words), lambda: f"all members respond to {words}: {ctl(*words)}", 30, 0.3)
    wait_until(lambda: b"all members answer" in run_raftkvctl([follower], "doctor", *flags).stdout,
               "doctor hears all members", 30, 0.3)

    ctl("backup", "now")
    url = f"http://127.0.0.1:{free_port()}"
    response = json.loads(ctl("member", "add", "n4", "--learner", "--peer-urls", url, "-w", "json"))
    added = id_text(response["member"]["ID"])
    ctl("member", "update", added, "--peer-urls", f"http://127.0.0.1:{free_port()}")
    assert "in sync with leader" in ctl("member", "promote", added, code=1)
    ctl("member", "remove", ctl("member", "heal", added).split("replaced by member ")[1].split()[0])
    ctl("site", "set", "east", "n1", "n2", "n3")
    ctl("site", "switch", "east")
    ctl("prefer-leader", "--none")
    if set_up.startswith("private CA"):
        flags[-1] = f"--user=u:{PASSWORD}"
        assert "permission denied" in ctl("site", "switch", "east", code=1)


def relay(caller, target, method, request, token=""):
    """Calls the peer port as a member would. Returns the code and the error in the response."""
    Request, Response = message("raftkv.peer.v1.RelayRequest"), message("raftkv.peer.v1.RelayResponse")
    metadata = [("raftkv-peer-version", "1"), ("raftkv-cluster", str(target.status().header.cluster_id)),
                ("raftkv-from", str(caller.status().header.member_id)),
                ("raftkv-to", str(target.status().header.member_id))]
    with grpc.insecure_channel(f"127.0.0.1:{target.peer_port}", [("grpc.enable_http_proxy", 0)]) as channel:
        call = channel.unary_unary("/raftkv.peer.v1.Peer/Relay", Request.SerializeToString, Response.FromString)
        response = call(Request(method=method, request=request.SerializeToString(), token=token), 30, metadata)
    return response.code, response.error.decode()


def test_a_peer_port_without_tls_is_no_way_around_the_logins(make_cluster):
    cluster = make_cluster(3, **STEADY).start()
    target, caller = cluster.leader(), cluster.follower()
    report = ("/raftkvpb.Monitor/Report", message("raftkvpb.ReportRequest")())
    removal = ("/etcdserverpb.Cluster/MemberRemove",
               message("etcdserverpb.MemberRemoveRequest")(ID=caller.status().header.member_id))
    read = ("/etcdserverpb.KV/Range", message("etcdserverpb.RangeRequest")(key=b"k"))
    assert relay(caller, target, *report) == (0, "")
    assert relay(caller, target, *read) == (12, "members don't relay this call")
    secure(cluster)
    [(_, roots_token)] = cluster.metadata
    for call in (report, removal):
        assert relay(caller, target, *call) == (3, "etcdserver: user name is empty")
        # A member signs each call by itself, so the two kinds of token can't stand in for each other.
        assert relay(caller, target, *call, roots_token) == (16, "etcdserver: invalid auth token")
    assert len(target.client.members().members) == 3


def test_members_keep_their_connections_for_questions(make_cluster):
    cluster = make_cluster(3, proxied=True, **STEADY).start()
    node = cluster.nodes[0]

    def opened_by_twenty_overviews():
        links = [link for (source, _), link in cluster.network.links.items() if source == node.name]
        before = sum(link.connections for link in links)
        for _ in range(20):
            assert "no response" not in raftkvctl([node], "site", "list")
        return sum(link.connections for link in links) - before

    def attempt():
        try:
            return opened_by_twenty_overviews() == 0
        except AssertionError:  # A call that times out on a busy machine rightly gives its connection up.
            return False

    wait_until(attempt, "overviews open no connection", 40)
    cluster.nodes[1].stop()
    cluster.nodes[1].start().wait_ready()
    wait_until(attempt, "that is so again after a restart", 40)


def test_the_metrics_of_a_removed_member_go(three):
    leader, removed = three.leader(), three.follower()
    series = f'"{id_text(member_id([leader], removed))}"'.encode()
    wait_until(lambda: b"From=" + series in leader.http_get("/metrics")[1], "the member is counted")
    raftkvctl([leader], "member", "remove", removed.name, PATIENT, "--yes")
    wait_until(lambda: series not in leader.http_get("/metrics")[1], "no series has its id")
