"""Runs three members of raftkv or etcd with mutual TLS, and kills and replaces them."""

import pathlib
import shutil
import subprocess
from collections.abc import Callable
from typing import Any

import nodes as lab
from harness.certificates import Authority
from harness.client import RpcFailed
from harness.cluster import Cluster, Node
from harness.ports import free_port
from harness.wait import wait_until
from k8s import Failure

_ETCD_QUOTA_BYTES = 64 << 30
_CHANGE_TIMEOUT_S = 60
_CATCH_UP_TIMEOUT_S = 900


def client_url(node: Node) -> str:
    return f"https://{node.address}"


def _peer_url(node: Node) -> str:
    return f"https://127.0.0.1:{node.peer_port}"


class Members:
    def __init__(self, cluster: Cluster, logs: pathlib.Path) -> None:
        self.cluster = cluster
        self.authority = Authority(cluster.dir / "tls")
        self.certificate = self.authority.issue("both")
        self.backup_dir = cluster.dir / "backup"
        self._logs = logs
        self._up: set[Node] = set()
        cluster.credentials = self.authority.credentials(self.certificate)

    def start_all(self) -> None:
        for node in self.cluster.nodes:
            self.start(node)
        self.cluster.wait_ready()

    def start(self, node: Node) -> None:
        node.log_path = self._logs / f"{node.name}.log"
        if node.process is None:
            node.log_path.unlink(missing_ok=True)  # of an earlier run
        node.serve_https(
            self.certificate, trusted_ca_file=self.authority.cert, client_cert_auth="true",
            peer_cert_file=self.certificate.cert, peer_key_file=self.certificate.key,
            peer_trusted_ca_file=self.authority.cert, peer_client_cert_auth="true",
            listen_peer_urls=_peer_url(node), initial_advertise_peer_urls=_peer_url(node),
            initial_cluster=",".join(f"{peer.name}={_peer_url(peer)}" for peer in self.cluster.nodes))
        if self.cluster.etcd:
            # If HTTP shares the port, etcd serves gRPC over TLS in a slower way, which it advises against.
            usage = subprocess.run([self.cluster.etcd, "--help"], capture_output=True, check=False)
            has_own_port = b"--listen-client-http-urls" in usage.stdout + usage.stderr
            node.start(quota_backend_bytes=_ETCD_QUOTA_BYTES,
                       listen_client_http_urls=f"https://127.0.0.1:{free_port()}" if has_own_port else None,
                       enable_v2=None)  # Newer versions lack that flag.
        else:
            node.start(backup_to=self.backup_dir)
        self._up.add(node)

    def kill(self, node: Node) -> None:
        self._up.discard(node)
        node.kill()

    def check(self) -> None:
        for node in self._up:
            if not node.running:
                raise Failure(f"{node} has ended with code {node.process.returncode}; see {node.log_path}")

    def leader_first(self) -> list[Node]:
        leader = self.cluster.leader(timeout_s=_CHANGE_TIMEOUT_S)
        return [leader, *self.cluster.others(leader)]

    def wait_caught_up(self, node: Node) -> None:
        self._insist(lambda: node.client.range(b"/"), f"{node} serves a linearizable read", _CATCH_UP_TIMEOUT_S)

    def remove(self, node: Node) -> None:
        self._up.discard(node)  # It exits by itself.
        self._change(node, "removed", lambda entry: entry is None, lambda client, entry: client.member_remove(entry.ID))
        self.cluster.forget_node(node)
        shutil.rmtree(node.data_dir)

    def add_learner(self, name: str) -> Node:
        node = self.cluster.prepare_node(name)
        self._change(node, "added", lambda entry: entry is not None,
                     lambda client, _: client.member_add(_peer_url(node), learner=True))
        self.start(node)
        return node

    def promote(self, node: Node) -> None:
        """Both systems refuse this until the learner has caught up."""
        self._change(node, "promoted", lambda entry: entry is not None and not entry.isLearner,
                     lambda client, entry: client.invoke("Cluster/MemberPromote", ID=entry.ID), _CATCH_UP_TIMEOUT_S)

    def backup_age_s(self) -> float | None:
        return None if self.cluster.etcd else lab.metrics(self.leader_first()[0]).get("raftkv_backup_age_seconds")

    def _change(self, node: Node, what: str, is_done: Callable[[Any], bool], request: Callable[[Any, Any], object],
                timeout_s: float = _CHANGE_TIMEOUT_S) -> None:
        """Goes by the node's entry in the others' member lists, because a failed request may have taken effect."""
        first, second = self.cluster.others(node)

        def entry_at(other: Node) -> Any:
            listed = other.client.invoke("Cluster/MemberList").members
            return next((entry for entry in listed if _peer_url(node) in entry.peerURLs), None)

        def step() -> bool:
            if not is_done(entry := entry_at(first)):
                request(first.client, entry)
            return is_done(entry_at(first)) and is_done(entry_at(second))

        self._insist(step, f"{node} is {what}", timeout_s)

    def _insist(self, step: Callable[[], object], what: str, timeout_s: float) -> None:
        errors = ["none"]

        def succeeds() -> object:
            self.check()
            try:
                return step()
            except RpcFailed as error:
                errors.append(str(error))
                return False

        wait_until(succeeds, lambda: f"{what}; the last error: {errors[-1]}", timeout_s, poll_s=0.5)
