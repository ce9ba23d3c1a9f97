"""One cluster in one situation: its set-up, its load, and the figures that result."""

import contextlib
import functools
import itertools
import math
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import nodes as lab
from harness.certificates import Authority
from harness.client import attempt
from harness.cluster import Node
from outages.clients import Call, Clients
from outages.packets import FAR, NEAR, PacketNetwork

Figures = dict[str, Any]

VALUE_BYTES = 1000
NORMAL_S = 0.25  # a call that takes longer has noticed the fault


class Trial:
    """`wait_for_others` returns once the trials that run beside this one are set up too."""

    def __init__(self, etcd: str | None, keys: int, peer_tls: bool, wait_for_others: Callable[[], None]) -> None:
        self.cluster = lab.cluster(3, etcd=etcd)
        self.keys = keys
        self.figures: Figures = {}
        self.wait_for_others = wait_for_others
        self.clients: dict[Node, Clients] = {}
        self._peer_tls = peer_tls
        self._sick: dict[Node, tuple[float, float]] = {}

    def network(self, mtu: int = 1500) -> PacketNetwork:
        if self._peer_tls:
            authority = Authority(self.cluster.dir / "ca")
            own = authority.issue("peer", names=f"IP:{NEAR},IP:{FAR}")
            self.cluster.extra_flags.update(
                {"peer-cert-file": own.cert, "peer-key-file": own.key, "peer-trusted-ca-file": authority.cert})
        return PacketNetwork(self.cluster, mtu, "https" if self._peer_tls else "http")

    @staticmethod
    def launch(node: Node) -> Node:
        return node.start(enable_v2=None)  # etcd 3.6 has no such flag

    def start(self, fill: bool = True) -> None:
        for node in self.cluster.nodes:
            self.launch(node)
        self.cluster.wait_ready()
        if fill:
            lab.load([self.cluster.leader()], self.keys, VALUE_BYTES, clients=2)
            self.cluster.wait_converged()

    def keep_in_memory(self, folder: pathlib.Path) -> None:
        folder.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", folder], check=True)
        self.cluster.before_close.append(functools.partial(subprocess.run, ["umount", "--lazy", folder]))

    def keep_log_short(self) -> None:
        """Call it before start(). Then a member that add_learner() adds needs a snapshot."""
        self.cluster.extra_flags.update({"snapshot-count": 1000} if self.cluster.etcd else
                                        {"snapshot-catchup-entries": 1000, "replay-entries-max": 5000})

    def add_learner(self, node: Node, url: str) -> None:
        leader = self.cluster.leader()
        # etcd keeps 5,000 entries behind its last snapshot.
        with lab.Bench([leader], "load", keys=7000, batch=1, value_bytes=1, clients=64) as bench:
            bench.finish()
        lab.wait_until(lambda: self.cluster.etcd or leader.metric("raftkv_raft_first_index") > 1000, "the log is cut")
        lab.wait_until(lambda: attempt(leader.client.member_add, url, learner=True), f"{node} is added")

    def mark_sick(self, node: Node, begin: float = 0, end: float = math.inf) -> Node:
        self._sick[node] = (begin, end)
        return node

    @contextlib.contextmanager
    def load(self, rate: float = 10) -> Iterator[None]:
        """Runs clients at each member, and notes what they see from the beginning of the with."""
        self.wait_for_others()
        running = [node for node in self.cluster.nodes if node.running]
        self.clients = {node: Clients(node.address, self.keys, rate, i / 3) for i, node in enumerate(running)}
        time.sleep(2)
        begin = time.monotonic()
        yield
        end = time.monotonic()
        for clients in self.clients.values():
            clients.stop()
        for clients in self.clients.values():
            clients.wait()
        self.figures["load_late"] = max(clients.late_s for clients in self.clients.values())
        sick = [self.clients[node] for node in running if self._sick.get(node) == (0, math.inf)]
        self._note_sound(begin, end)
        for clients in sick:
            self._note_sick(begin, clients)

    def sound_calls(self, kind: str, since: float) -> list[Call]:
        calls = []
        for node, clients in self.clients.items():
            begin, end = self._sick.get(node, (0, 0))
            calls += [call for call in getattr(clients, kind)
                      if call.end >= since and (call.end < begin or call.begin > end)]
        return calls

    def _note_sound(self, begin: float, end: float) -> None:
        puts, gets, renewals = (self.sound_calls(kind, begin) for kind in ("puts", "gets", "renewals"))
        answers = sorted([begin, end, *(put.end for put in puts if not put.failed and put.end < end)])
        abnormal_until = max((call.end for call in puts + gets + renewals if call.failed or call.seconds > NORMAL_S),
                             default=begin)
        self.figures.update(
            pause=max(after - before for before, after in itertools.pairwise(answers)),
            slowest_put=max(put.seconds for put in puts), errors=sum(call.failed for call in puts + gets),
            lost_leases=len(self.sound_calls("lost_leases", begin)),
            normal_after=abnormal_until - begin if abnormal_until < end - 1 else math.inf)

    def _note_sick(self, begin: float, clients: Clients) -> None:
        calls = [call for call in clients.puts + clients.gets if call.end >= begin]
        refusals = [call.end for call in calls if call.failed and call.seconds < NORMAL_S]
        self.figures.update(
            watch_ends=(clients.watch_ended_at or math.inf) - begin, refuses=min(refusals, default=math.inf) - begin,
            sick_slowest=max(call.seconds for call in calls), sick_errors=sum(call.failed for call in calls),
            sick_renewal=max(call.seconds for call in clients.renewals), sick_lost_leases=len(clients.lost_leases))
