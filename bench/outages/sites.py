"""A standby at a second site: what it costs, and how long a switch and a takeover take.

etcd has no such commands, so it runs only the first situation, with learners in the standby's place.
"""

import itertools
import statistics
import time

import nodes as lab
from harness import sites
from harness.client import attempt
from harness.cluster import Node
from harness.tools import raftkvctl
from outages.packets import PacketNetwork
from outages.trial import Trial

ROUND_TRIP_S = 0.05
STANDBYS = ("n4", "n5", "n6")


def add_standbys(trial: Trial, network: PacketNetwork, in_memory: bool = False) -> list[Node]:
    """Adds the second site to a running cluster, and returns its members."""
    cluster = trial.cluster
    east = list(cluster.nodes)
    if not cluster.etcd:
        raftkvctl(east, "site", "set", "east", *(node.name for node in east))
    for name in STANDBYS[:1] if cluster.etcd else STANDBYS:  # etcd allows one learner
        node = cluster.prepare_node(name)
        network.attach(node)
        if in_memory:
            trial.keep_in_memory(node.data_dir)
        for other in east:
            for ends in ((name, other.name), (other.name, name)):
                network.wires[ends].shape(None, ROUND_TRIP_S)
        if cluster.etcd:
            lab.wait_until(lambda: attempt(east[0].client.member_add, network.url(node), learner=True), "it is added")
        else:
            raftkvctl(east, "member", "add", name, "--site", "west", "--peer-urls", network.url(node))
        trial.launch(node)
        lab.wait_until(lambda: attempt(node.status), f"{node} runs", 60)
    cluster.wait_converged(timeout_s=300)
    west = cluster.others(*east)
    if not cluster.etcd:
        sites.wait_for_roles(east, west, "east", "west")
    return west


def start_at_two_sites(trial: Trial) -> tuple[PacketNetwork, list[Node], list[Node]]:
    network = trial.network()
    trial.start()
    return network, list(trial.cluster.nodes), add_standbys(trial, network)


def cost_of_standby(trial: Trial) -> None:
    """Measures before, with and after the standby, so that a drift of the machine's speed cancels out."""
    network = trial.network()
    trial.start()
    trial.wait_for_others()
    leader = trial.cluster.leader()

    def median_puts_ms(rounds: int) -> list[float]:
        medians = []
        for _ in range(rounds):
            with lab.Bench([leader], "put", rate=50, keys=trial.keys, value_bytes=256, seconds=3, clients=1) as bench:
                medians.append(float(bench.finish()["p50_us"]) / 1000)
        return medians

    alone = median_puts_ms(3)
    west = add_standbys(trial, network, in_memory=True)  # A real standby has a disk of its own.
    beside = median_puts_ms(6)
    for node in west:
        leader.client.member_remove(node.status().header.member_id)
        node.kill()
    alone += median_puts_ms(3)
    trial.figures.update(put_alone=statistics.median(alone), put_with_standby=statistics.median(beside),
                         standby_cost=statistics.median(beside) / statistics.median(alone))


def switch_sites(trial: Trial) -> None:
    if trial.cluster.etcd:
        return trial.wait_for_others()
    _, east, _ = start_at_two_sites(trial)
    with trial.load(rate=25):
        for site in ("west", "east"):
            time.sleep(2)
            raftkvctl(east, "site", "switch", site, "--yes")
        time.sleep(3)
    # Each client by itself: those of the other site must not hide its pause.
    trial.figures["pause"] = max(
        after - before for clients in trial.clients.values()
        for before, after in itertools.pairwise(sorted(put.end for put in clients.puts if not put.failed)))
    trial.figures["watches_ended"] = sum(clients.watch_ended_at is not None for clients in trial.clients.values())


def lose_site(trial: Trial) -> None:
    if trial.cluster.etcd:
        return trial.wait_for_others()
    trial.cluster.extra_flags["backup-to"] = trial.cluster.dir / "backup"
    network, east, west = start_at_two_sites(trial)
    trial.wait_for_others()
    # The lost machines answer nothing, not even with a refusal.
    for node in east:
        network.isolate(node.name)
        node.pause()
    time.sleep(5)
    # The worse case: the command is given to a member that must ask another one.
    chosen = raftkvctl([], "site", "take-over", west[0].data_dir, "--dry-run").split()[0]
    asked = next(node for node in west if node.name != chosen)
    begin = time.monotonic()
    raftkvctl([], "site", "take-over", asked.data_dir, "--yes")
    raftkvctl(west, "put", "after", "the takeover", "--command-timeout=30s")
    trial.figures["takeover"] = time.monotonic() - begin
    sites.wait_for_roles(west, [], "west", "east")
    trial.figures["site_whole"] = time.monotonic() - begin
