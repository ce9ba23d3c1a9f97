"""What goes wrong in each situation, and the targets that raftkv has for it."""

import concurrent.futures
import dataclasses
import os
import subprocess
import time
from collections.abc import Callable
from functools import partial

import nodes as lab
from harness import auth
from harness.client import attempt
from harness.cluster import Node, spawn
from harness.slow_disk import KINDS, SlowDisk
from harness.tools import run_raftkvctl
from outages import sites
from outages.trial import Figures, Trial

MB = 1_000_000
CRAWL_S = 0.7

# A target has a name, and judges raftkv's figures, given etcd's.
Targets = dict[str, Callable[[Figures, Figures], bool]]


@dataclasses.dataclass
class Situation:
    title: str
    run: Callable[[Trial], None]
    targets: Targets
    alone: bool = False  # it keeps the machine busy, or measures milliseconds


def lose_leader(how: str, trial: Trial) -> None:
    network = trial.network() if how == "cut" else None
    trial.start()
    with trial.load(rate=50 if how == "kill" else 10):
        leader = trial.mark_sick(trial.cluster.leader())
        if network:
            network.isolate(leader.name)
        elif how == "kill":
            leader.kill()
        else:
            leader.pause()
        time.sleep(6)


def note_diagnosis(trial: Trial, sick: Node) -> None:
    if not trial.cluster.etcd:
        doctor = run_raftkvctl(trial.cluster.others(sick), "doctor")
        findings = [line for line in doctor.stdout.decode().splitlines() if not line.startswith(("ok", "unknown"))]
        trial.figures["doctor_names_it"] = doctor.returncode != 0 and any(sick.name in line for line in findings)


def spoil_disk(who: str, kinds: tuple[str, ...], hangs: bool, trial: Trial) -> None:
    cluster = trial.cluster
    disks = {node: SlowDisk(node) for node in cluster.nodes}
    trial.start()
    if "reads" in kinds:  # Move the data to tables, and empty the members' caches.
        for node in cluster.nodes:
            node.client.invoke("Maintenance/Defragment", 60)
        cluster.kill()
        trial.start(fill=False)
    with trial.load():
        term = cluster.leader().status().raftTerm
        sick = cluster.nodes if who == "all" else [trial.mark_sick(getattr(cluster, who)())]
        for node in sick:
            if hangs:
                disks[node].hang(*kinds)
            else:
                disks[node].slow(CRAWL_S, *kinds)
        # A light load opens no files.
        opener = auth.begin(sick[0].client.channel, "Maintenance/Defragment") if kinds == ("names",) else None
        time.sleep(10 if hangs else 14)
    if opener:
        opener.cancel()
    trial.figures["delayed_calls"] = disks[sick[0]].delayed_calls
    if who == "all":
        trial.figures["elections"] = cluster.leader().status().raftTerm - term
    elif who == "follower":
        note_diagnosis(trial, sick[0])


def block_outgoing(trial: Trial) -> None:
    network = trial.network()
    trial.start()
    with trial.load():
        sick = trial.mark_sick(trial.cluster.follower())
        network.block_outgoing(sick.name)
        time.sleep(10)
    note_diagnosis(trial, sick)


def restart_in_turn(trial: Trial) -> None:
    trial.start()
    with trial.load():
        leader = trial.cluster.leader()
        for node in [leader, *trial.cluster.others(leader)]:
            begin = time.monotonic()
            node.stop()
            trial.launch(node).wait_ready()
            time.sleep(0.5)  # for its clients to connect again
            trial.mark_sick(node, begin, time.monotonic())
            time.sleep(2)


def count_keys(node: Node, prefix: bytes) -> int:
    answer = attempt(node.client.prefix, prefix, 1, serializable=True, count_only=True)
    return answer.count if answer else 0


def carry(cargo: str, megabytes: int, mbit_per_s: float | None, round_trip_s: float, trial: Trial) -> None:
    """Measures how fast values of 1 MB cross the link to one member, or from it."""
    cluster, value = trial.cluster, os.urandom(MB)
    if not mbit_per_s:  # One disk for all members would be slower than the link.
        trial.keep_in_memory(cluster.dir)
    # With small packets, the program that delays them would limit the faster links. With packets of 32,000 bytes,
    # Linux 7.3 may never grow the receive window beyond two of them.
    network = trial.network(mtu=max(1500, int(1000 * mbit_per_s)) if mbit_per_s else 16000)
    pool = concurrent.futures.ThreadPoolExecutor(24)

    def put_all(node: Node) -> list[concurrent.futures.Future]:
        return [pool.submit(attempt, node.client.put, b"cargo/%d" % i, value, 60) for i in range(megabytes)]

    if cargo == "snapshot":
        trial.keep_log_short()
    else:  # from the start, because TCP remembers a shorter round trip for a while
        network.shape("n3", round_trip_s=round_trip_s)
    trial.start(fill=False)
    far = cluster["n3"]
    if cluster.leader() is far:
        far.client.invoke("Maintenance/MoveLeader", targetID=cluster["n1"].status().header.member_id)
        time.sleep(1)  # Meanwhile etcd reports the new leader with the old term.
    leader = cluster.leader()
    if cargo == "snapshot":
        concurrent.futures.wait(put_all(leader))
        far = cluster.prepare_node("n4")
        network.attach(far)
        trial.add_learner(far, network.url(far))
    network.shape(trial.mark_sick(far).name, mbit_per_s, round_trip_s)
    # TCP sometimes ends its slow start early, and a low rate here would flatter both systems.
    sample = int(mbit_per_s * MB / 4) if mbit_per_s else megabytes * MB
    tcp_rate = max(network.tcp_rate(far.name, sample, control) for control in (None, b"reno"))
    with trial.load(rate=5):
        if cargo == "snapshot":
            trial.launch(far)
            lab.wait_until(lambda: network.wires[leader.name, far.name].bytes > 50_000, "it begins", poll_s=0.01)
        begin = time.monotonic()
        if cargo != "snapshot":
            put_all(far if cargo == "forwarded" else leader)
        arrived = 0
        while arrived < megabytes and time.monotonic() < begin + 10 + 1.5 * megabytes * MB / tcp_rate:
            time.sleep(megabytes * MB / tcp_rate / 100)
            arrived = max(arrived, count_keys(leader if cargo == "forwarded" else far, b"cargo/"))
        rate = arrived * MB / (time.monotonic() - begin)
        network.shape(far.name)
    if rate > 1.5 * tcp_rate:
        raise RuntimeError(f"plain TCP carried only {tcp_rate / MB:.2f} MB/s, which is no measure of this link")
    trial.figures.update(tcp_rate=tcp_rate / MB, rate=rate / MB, of_tcp=rate / tcp_rate)


def join_under_writes(trial: Trial) -> None:
    trial.keep_log_short()
    trial.keys *= 10  # so that many writes pile up during the snapshot
    trial.start()
    leader, new = trial.cluster.leader(), trial.cluster.prepare_node("n4")
    trial.keep_in_memory(new.data_dir)  # A real member would not fill the queue of the others' disk.
    trial.add_learner(new, new.peer_url)
    with lab.Bench([leader], "put", rate=3000, keys=trial.keys, value_bytes=1000, seconds=3600, failures_ok=True):
        with trial.load(rate=25):
            trial.launch(new)
            lab.wait_until(lambda: count_keys(new, b"00000000"), "the snapshot is installed", 300)
            installed = time.monotonic() - 0.3  # it is noticed a little late
            time.sleep(2)
    trial.figures["after_snapshot"] = max(put.seconds for put in trial.sound_calls("puts", installed))


def log_in_without_majority(trial: Trial) -> None:
    trial.start()
    auth.secure(trial.cluster)
    trial.wait_for_others()
    left = trial.cluster.follower()
    for node in trial.cluster.others(left):
        node.kill()
    time.sleep(4)
    begin = time.monotonic()
    attempt(auth.log_in_root, left.client.with_metadata())
    trial.figures["login_ends"] = time.monotonic() - begin
    if not trial.cluster.etcd:
        runs = [run_raftkvctl([left], f"--user=root:{auth.ROOT_PASSWORD}", *command)
                for command in (["doctor"], ["get", "k"])]
        trial.figures["names_majority"] = all(b"majority" in run.stdout + run.stderr for run in runs)


def add_users_beside_busy_programs(trial: Trial) -> None:
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})  # children inherit it
    trial.start(fill=False)
    trial.wait_for_others()
    client = trial.cluster.leader().client
    busy: list[subprocess.Popen] = [spawn(["sh", "-c", "while :; do :; done"], os.devnull) for _ in range(8)]
    begin = time.monotonic()
    for name in "ab":
        client.invoke("Auth/UserAdd", 120, name=name, password=auth.PASSWORD)
    trial.figures["two_users"] = time.monotonic() - begin
    for process in busy:
        process.kill()


UNHARMED: Targets = {"no errors": lambda ours, _: ours["errors"] == 0,
                     "no lost lease": lambda ours, _: ours["lost_leases"] == 0}
SETTLED: Targets = {"slowest put within the pause + 0.2 s": lambda ours, _: ours["slowest_put"] <= ours["pause"] + 0.2}
# A member that still serves all its clients need not send them away.
SENT_AWAY: Targets = {"sick member serves, or sends clients away within 3 s": lambda ours, _: (
    max(ours["watch_ends"], ours["refuses"]) <= 3 or (ours["sick_errors"] == 0 and ours["sick_slowest"] <= 3))}
NAMED: Targets = {"doctor names the member": lambda ours, _: ours["doctor_names_it"]}
AFTER_HANG: Targets = {"normal within 3 s": lambda ours, _: ours["normal_after"] <= 3} | UNHARMED | SENT_AWAY
AFTER_CRAWL: Targets = {"normal within 10 s": lambda ours, _: ours["normal_after"] <= 10} | UNHARMED
RATE: Targets = {"70% of TCP's rate": lambda ours, _: ours["of_tcp"] >= 0.7} | UNHARMED
RENEWED: Targets = {"renewals within 2 s": lambda ours, _: ours["sick_renewal"] <= 2 and not ours["sick_lost_leases"]}

SITUATIONS = {
    "leader-killed": Situation("kill -9 of the leader", partial(lose_leader, "kill"), UNHARMED | {
        "a fifth of etcd's pause": lambda ours, etcd: ours["pause"] <= etcd["pause"] / 5}),
    "leader-frozen": Situation("the leader freezes", partial(lose_leader, "freeze"), UNHARMED | SETTLED),
    "leader-cut": Situation("the leader is cut off", partial(lose_leader, "cut"), UNHARMED | SETTLED | SENT_AWAY),
    "rolling-restart": Situation("a rolling restart", restart_in_turn, UNHARMED),
    **{f"hang-{kind}": Situation(f"the leader's {'opens' if kind == 'names' else kind} hang",
                                 partial(spoil_disk, "leader", (kind,), True), AFTER_HANG) for kind in KINDS},
    **{f"crawl-{kind}": Situation(f"the leader's {kind} take {CRAWL_S} s",
                                  partial(spoil_disk, "leader", (kind,), False), AFTER_CRAWL) for kind in KINDS[:3]},
    "crawl-everywhere": Situation(f"all members' syncs take {CRAWL_S} s", partial(spoil_disk, "all", ("syncs",), False),
                                  UNHARMED | {"no election": lambda ours, _: ours["elections"] == 0}),
    "follower-hangs": Situation("a follower's syncs hang", partial(spoil_disk, "follower", ("syncs",), True),
                                AFTER_HANG | NAMED),
    "follower-firewall": Situation("a follower can't call the others", block_outgoing, AFTER_HANG | NAMED),
    "no-majority": Situation("a login without a majority", log_in_without_majority, {
        "doctor and get name the cause": lambda ours, _: ours["names_majority"]}),
    "thin-value": Situation("0.5 Mbit/s: an entry of 1 MB", partial(carry, "entries", 1, 0.5, 0), RATE | RENEWED),
    "thin-entries": Situation("8 Mbit/s: 24 MB of entries", partial(carry, "entries", 24, 8, 0), RATE | RENEWED),
    "thin-forwarded": Situation("8 Mbit/s: 5 MB forwarded", partial(carry, "forwarded", 5, 8, 0), RATE | RENEWED),
    "thin-snapshot": Situation("4 Mbit/s: a snapshot of 10 MB", partial(carry, "snapshot", 10, 4, 0), RATE),
    "long-entries": Situation("80 ms: 100 MB of entries", partial(carry, "entries", 100, None, 0.08),
                              RATE | RENEWED, alone=True),
    "long-forwarded": Situation("80 ms: 100 MB forwarded", partial(carry, "forwarded", 100, None, 0.08),
                                RATE | RENEWED, alone=True),
    "long-snapshot": Situation("80 ms: a snapshot of 100 MB", partial(carry, "snapshot", 100, None, 0.08),
                               RATE, alone=True),
    "new-member": Situation("a member joins under writes", join_under_writes, UNHARMED | {
        "no put over 50 ms after the snapshot": lambda ours, _: ours["after_snapshot"] <= 0.05}, alone=True),
    "site-standby": Situation("a standby, 50 ms away", sites.cost_of_standby, {
        "adds at most 10% to a put": lambda ours, _: ours["standby_cost"] <= 1.1}, alone=True),
    "site-switch": Situation("a switch of sites, and back", sites.switch_sites, UNHARMED | {
        "writes pause for under 1 s": lambda ours, _: ours["pause"] < 1,
        "watches go on": lambda ours, _: ours["watches_ended"] == 0}, alone=True),
    "site-lost": Situation("the active site is lost", sites.lose_site, {
        "writes within 5 s of the command": lambda ours, _: ours["takeover"] <= 5}, alone=True),
    "busy-processor": Situation("eight busy programs on the processor", add_users_beside_busy_programs, {
        "within twice etcd's time": lambda ours, etcd: ours["two_users"] <= 2 * etcd["two_users"]}, alone=True),
}
