"""What clients of the other members see when the leader dies, freezes, is cut off or restarts."""

import concurrent.futures
import time

import pytest
from harness import auth
from harness.background import Background
from harness.certificates import Authority
from harness.client import RpcFailed
from harness.cluster import STEADY
from harness.lease import Leases
from harness.tiers import assert_below
from harness.tools import run_raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only


class Callers(Background):
    """Puts, reads and renews through each of `nodes`, without retries. No call may fail or apply twice."""

    def __init__(self, nodes):
        lease = Leases(nodes[0].client).grant(60).ID
        self._nodes, self._prefix = nodes, b"%d/" % lease
        self._calls = {
            "put": lambda node: node.client.put(self._prefix + node.name.encode(), b"v", timeout_s=30),
            "get": lambda node: node.client.get(b"k", timeout_s=30),
            "renew": lambda node: Leases(node.client).keep_alive(lease)}
        self._seconds = {(node, kind): [] for node in nodes for kind in self._calls}
        self._errors = []
        super().__init__(*((self._run, *caller) for caller in self._seconds))

    def _run(self, node, kind):
        while not self._stop.wait(0.01):
            begin = time.monotonic()
            try:
                self._calls[kind](node)
            except RpcFailed as error:
                self._errors.append((node, kind, error))
            self._seconds[node, kind].append(time.monotonic() - begin)

    def wait_for_more(self):
        goals = [(seconds, len(seconds) + 3) for seconds in self._seconds.values()]
        wait_until(lambda: all(len(seconds) >= goal for seconds, goal in goals), "all callers go on", 30)

    def check(self):
        """Returns the seconds of the slowest call."""
        assert not self._errors
        for node in self._nodes:
            stored = node.client.range(self._prefix + node.name.encode()).kvs[0]
            assert stored.version == len(self._seconds[node, "put"])
        return max(map(max, self._seconds.values()))


def slowest_call_during(fault, nodes):
    with Callers(nodes) as callers:
        callers.wait_for_more()
        fault()
        callers.wait_for_more()
    return callers.check()


def use_tls_and_names(cluster, directory):
    ca = Authority(directory)
    for node in cluster.nodes:
        certificate = ca.issue(node.name)
        node.own_flags.update({
            "peer-cert-file": certificate.cert, "peer-key-file": certificate.key, "peer-trusted-ca-file": ca.cert,
            "listen-peer-urls": f"https://127.0.0.1:{node.peer_port}",
            "initial-advertise-peer-urls": f"https://localhost:{node.peer_port}",
            "initial-cluster": ",".join(f"{name}=https://localhost:{port}" for name, port in node.peer_view.items())})


@pytest.mark.perf
@pytest.mark.parametrize("size, way", [(5, "direct"), (3, "tls"), (3, "proxy")])
@pytest.mark.best_of_five
def test_a_killed_leader_is_replaced_at_once(make_cluster, size, way):
    cluster = make_cluster(size, proxied=way == "proxy", **STEADY)
    if way == "tls":
        use_tls_and_names(cluster, cluster.dir / "ca")
    leader = cluster.start().leader()
    seconds = slowest_call_during(leader.kill, cluster.others(leader))
    # An election by timeout begins after 0.9 s at the earliest.
    assert_below(seconds, 0.2, "seconds of the slowest call", loose=0.85)
    cluster.leader().wait_for_log("the leader is gone")


@pytest.mark.perf
@pytest.mark.parametrize("fault", ["freeze", "stall", "reset"])
@pytest.mark.best_of_five
def test_calls_outlast_a_leader_that_lives_on(make_cluster, fault):
    cluster = make_cluster(3, proxied=True).start()
    leader = cluster.leader()
    with Callers(cluster.others(leader)) as callers:
        callers.wait_for_more()
        if fault == "freeze":
            leader.pause()
        else:
            cluster.network.isolate([leader.name], fault)
        begin = time.monotonic()
        cluster.leader_other_than(leader)
        election_s = time.monotonic() - begin
        callers.wait_for_more()
        leader.resume()
        cluster.network.heal()
        cluster.wait_converged()
    assert_below(callers.check(), election_s + 0.2, "seconds of the slowest call", loose=election_s + 2)


def test_resets_do_not_depose_a_live_leader(make_cluster):
    cluster = make_cluster(3, proxied=True, heartbeat_ms=100, election_ms=2000).start()
    term = cluster.leader().status().raftTerm
    for _ in range(3):
        cluster.network.reset_connections()
        for node in cluster.nodes:
            node.client.get(b"k", timeout_s=30)
    assert cluster.leader().status().raftTerm == term


def test_a_rolling_restart_shows_no_errors(make_cluster):
    cluster = make_cluster(3, **STEADY).start()
    for _ in range(3):
        leader = cluster.leader()
        slowest_call_during(lambda: (leader.stop(), leader.start().wait_ready()), cluster.others(leader))


def test_commands_say_that_the_majority_is_missing(three):
    three.leader().client.put(b"k", b"secret")
    auth.secure(three)
    survivor = three.follower()
    for node in three.others(survivor):
        node.kill()
    wait_until(lambda: not survivor.status().leader, "the survivor misses the leader")

    def run(command):
        return run_raftkvctl([survivor], "--user", f"root:{auth.ROOT_PASSWORD}", "--command-timeout=2s",
                             *command.split())

    commands = ["doctor", "get k", "get k --consistency=s", "put k v", "member heal n1", "user list"]
    with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
        for done in pool.map(run, commands):
            said = " ".join((done.stdout + done.stderr).decode().split())
            assert done.returncode == 1, done
            assert "the majority is missing" in said and "raftkvctl recover" in said and "secret" not in said, done
