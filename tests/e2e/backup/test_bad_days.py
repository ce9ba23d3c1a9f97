"""Runs the commands of docs/operate/bad-days.md, and tries what that page promises about them."""

import random
import re
import shlex
import shutil
import time

import pytest
from backup.copies import put_copies_back, take_copies, wait_serves, write
from harness import auth, start_record
from harness.backups import QUICK, moment, values, wait_backed_up
from harness.certificates import Authority
from harness.cluster import REPO, STEADY
from harness.etcd_files import ETCD_PROGRAM, use_raftkv
from harness.tools import member_by_url, members, raftkvctl, run_raftkvctl
from harness.wait import wait_until
from harness.waiting import HAS_BACKUP, LOST_DATA, OLD_DATA, SPLIT, recover, start_waiting, wait_withholds

PAGE = (REPO / "docs/operate/bad-days.md").read_text().replace("\\\n", "")


def section(heading):
    return re.split(r"\n##+ ", PAGE.split(f"## {heading}\n")[1])[0]


def answer_in(heading):
    """Returns what the page answers to the question under a heading, or "" if there is none."""
    return "".join(re.findall(r"^(?:Go on|Which one)\? \[.*\] (\S+)$", section(heading), re.MULTILINE))


def type_page(heading, nodes, meaning, *flags):
    """Runs the raftkvctl commands under a heading, with some of their words replaced, and answers as the page does."""
    commands = re.findall(r"^\$ raftkvctl (.*)$", section(heading), re.MULTILINE)
    assert commands
    return "".join(raftkvctl(nodes, *(meaning.get(word, word) for word in shlex.split(command)), *flags,
                             stdin=f"{answer_in(heading)}\n".encode(), timeout_s=150)
                   for command in commands)


def fill(cluster, count=20):
    for i in range(count):
        cluster.leader().client.put(b"config/%d" % i, b"%d" % i * 100)
    cluster.wait_converged()
    return values(cluster.leader())


def wait_votes_again(cluster, node, old_id):
    def votes():
        member = member_by_url(cluster.others(node), node.peer_url)
        return member and member["ID"] != old_id and not member.get("isLearner")
    wait_until(votes, f"{node} votes under a new id", 40, poll_s=0.1)
    node.drop_client()
    node.wait_ready()


def wait_votes(node):
    wait_until(lambda: node.ready() and node.http_get("/readyz")[0] == 200, f"{node} votes", 40)
    node.drop_client()


def empty(node):
    node.kill()
    shutil.rmtree(node.data_dir)
    return node


def refusal(node, **flags):
    before = len(node.log_text())
    assert node.start(**flags).process.wait(30) == 1
    return node.log_text()[before:]


def start_without_majority(node):
    starts = node.log_text().count("serving client")
    node.start()
    wait_until(lambda: node.log_text().count("serving client") > starts, f"{node} serves")


def damage_tables(node):
    for table in node.db_dir.glob("*.sst"):
        table.write_bytes(bytes(100) + table.read_bytes()[100:])


@pytest.mark.journey
def test_deleted_keys_and_then_the_loss_of_everything(make_cluster, tmp_path):
    place, key = tmp_path / "backup", tmp_path / "backup.key"
    key.write_text("5a" * 32)
    cluster = make_cluster(1, backup_to=place, backup_key_file=key, heal="true", **QUICK).start()
    node = cluster.nodes[0]
    wait_backed_up(node)
    state = fill(cluster)
    meaning = {"/mnt/backup/raftkv": place, "10s ago": moment(), "/var/lib/raftkv/data": tmp_path / "restored",
               "https://10.0.0.1:2380": node.peer_url, "/etc/raftkv/backup.key": key}
    node.client.compact(node.client.delete(b"config/", b"config0").header.revision)
    wait_backed_up(node)
    type_page("Prepare for a disaster", [node], meaning)
    type_page("Keys were deleted or overwritten", [node], meaning, "--backup-key-file", key)
    assert values(node) == state
    wait_backed_up(node)
    node.kill()
    shutil.rmtree(node.data_dir)
    type_page("Restore by hand", [], meaning)
    assert values(node.start(data_dir=tmp_path / "restored").wait_ready()) == state
    again = ["backup", "restore", place, "--data-dir", tmp_path / "restored", "--initial-cluster-token", "restored-2",
             "--backup-key-file", key]
    assert run_raftkvctl([], *again).returncode != 0
    assert b"is kept" in run_raftkvctl([], *again, "--keep-existing").stderr
    assert values(node) == state


@pytest.mark.journey
def test_a_member_is_healed_by_one_command_or_by_itself(make_cluster):
    cluster = make_cluster(3).start()
    state, node = fill(cluster), cluster["n2"]

    def heals(harm, remedy):
        old_id = node.status().header.member_id
        node.stop()
        harm()
        if node.data_dir.exists():
            said = refusal(node)
            assert "--heal" in said and "raftkvctl recover" in said
        else:
            assert start_waiting(node, LOST_DATA, "--heal", "raftkvctl recover").stop()[0] == 0
        remedy()
        wait_votes_again(cluster, node, old_id)
        assert values(node) == state and len(members(cluster.nodes)) == 3

    def by_command():
        type_page("A member is damaged or has lost its data", cluster.others(node), {})
        node.start()

    heals(lambda: damage_tables(node), by_command)
    assert len(list(node.data_dir.glob("set-aside.*/db"))) == 1
    heals(lambda: shutil.rmtree(node.data_dir), lambda: node.start(heal="true"))
    heals(lambda: (node.db_dir / "CURRENT").unlink(), lambda: node.start(heal="true"))

    # A move that fails half-way is finished by the next start.
    old_id = node.status().header.member_id
    node.stop()
    damage_tables(node)
    obstacle = node.data_dir / "set-aside.unfinished/fence"
    obstacle.mkdir(parents=True)
    assert "not all set aside" in refusal(node, heal="true")
    obstacle.rmdir()
    wait_votes_again(cluster, node.start(), old_id)
    assert len(list(node.data_dir.glob("set-aside.2*/fence"))) == 2 and not obstacle.parent.exists()

    def alarm(action):
        cluster["n1"].client.invoke("Maintenance/Alarm", action=action, memberID=old_id, alarm=2)

    # An alarm that has ended is no reason to heal.
    old_id = node.status().header.member_id
    alarm(1)
    time.sleep(0.7)  # a node looks twice a second
    node.stop()
    alarm(2)
    assert node.start(heal="true").wait_ready().status().header.member_id == old_id

    # A running member heals too, here because its data is said to differ, but only once the others can spare it.
    cluster["n3"].kill()
    cluster.leader()
    starts = node.log_text().count("can't go on")
    alarm(1)
    time.sleep(1)
    assert node.log_text().count("can't go on") == starts
    cluster["n3"].start()
    wait_votes_again(cluster, node, old_id)
    cluster["n1"].client.put(b"writes", b"work again")

    # A member that was removed on purpose stays out.
    raftkvctl(cluster.others(node), "member", "remove", f"{node.status().header.member_id:x}", "--yes")
    assert node.process.wait(60) == 1 and "on purpose" in node.log_text()


@pytest.mark.asan
def test_a_damaged_member_heals_without_any_command(make_cluster) -> None:
    cluster = make_cluster(3, heal="true", **STEADY).start()
    state, node = fill(cluster, 2), cluster.follower()
    old_id = node.status().header.member_id
    node.stop()
    (node.db_dir / "CURRENT").unlink()
    wait_votes(node.start())
    assert values(node) == state and node.status().header.member_id != old_id
    assert len(list(node.data_dir.glob("set-aside.*/db"))) == 1


@pytest.mark.insecure("sets up TLS by itself")
def test_members_with_tls_and_logins_heal(make_cluster, tmp_path):
    ca = Authority(tmp_path / "ca")
    certificate = ca.issue("member")
    cluster = make_cluster(3, heal="true", peer_cert_file=certificate.cert, peer_key_file=certificate.key,
                           peer_trusted_ca_file=ca.cert, peer_client_cert_auth="true")
    urls = {node: node.peer_url.replace("http", "https") for node in cluster.nodes}
    cluster.extra_flags["initial-cluster"] = ",".join(f"{node}={url}" for node, url in urls.items())
    for node, url in urls.items():
        node.own_flags.update({"listen-peer-urls": url, "initial-advertise-peer-urls": url})
        node.serve_https(certificate)
    cluster.credentials = ca.credentials()
    cluster.start().leader().client.put(b"k", b"v")
    auth.secure(cluster)
    node = cluster.leader()
    wait_votes(empty(node).start())
    assert node.client.get(b"k") == b"v" and auth.outcome(node.client.with_metadata().get, b"k") == auth.NOBODY

    raftkvctl(cluster.others(node), "--cacert", ca.cert, "--user", f"root:{auth.ROOT_PASSWORD}",
              "member", "heal", node, "--yes")
    wait_until(lambda: list(node.data_dir.glob("set-aside.2*")), "the member has set its data aside", 40)
    wait_votes(node)

    # A block in the middle of the keys is read neither by a start nor by a write of another key.
    rng = random.Random(1)
    for i in range(200):
        node.client.put(b"large/%03d" % i, rng.randbytes(500))
    state = values(node)
    assert "is_sound" not in start_record.read(node.data_dir)  # after a crash now, the next start would read all data
    node.stop()
    [table] = [name for name in node.db_dir.glob("*.sst") if name.stat().st_size > 100_000
               and b"raft_log" not in name.read_bytes()]
    content = bytearray(table.read_bytes())
    content[len(content) // 2] ^= 1
    table.write_bytes(content)
    assert start_record.read(node.data_dir)["is_sound"]
    node.start()

    def has_healed():
        assert node.running
        auth.outcome(values, node)
        return len(list(node.data_dir.glob("set-aside.2*"))) == 2
    wait_until(has_healed, "a failed read has made it heal", 40, poll_s=0.1)
    wait_votes(node)
    assert values(node) == state


@pytest.mark.insecure("has the same settings as an etcd")
def test_a_cluster_of_etcd_is_recovered_and_emptied_members_come_back(make_cluster):
    cluster = make_cluster(3, etcd=ETCD_PROGRAM, **STEADY).start()
    state, (survivor, second, third) = fill(cluster, 2), cluster.nodes
    cluster.kill()
    use_raftkv(cluster)
    cluster.etcd = None
    assert values(survivor.start(force_new_cluster="true").wait_ready()) == state
    # The cluster's id is not the one that their flags lead to.
    for node in (second, third):
        wait_votes(empty(node).start(heal="true"))
    start_waiting(empty(third), LOST_DATA, "run raftkvctl recover")
    raftkvctl([survivor, second], "member", "heal", "n3", "--yes")
    wait_votes(third)
    assert values(third) == state


def test_a_single_damaged_node_is_left_as_it_is(make_cluster):
    cluster = make_cluster(1).start()
    node = cluster.nodes[0]
    fill(cluster)
    node.stop()
    damage_tables(node)
    assert "restore a backup" in refusal(node, heal="true") and not list(node.data_dir.glob("set-aside.*"))


def test_a_running_survivor_recovers_without_a_login_and_the_others_come_back(make_cluster):
    cluster = make_cluster(3).start()
    state = fill(cluster)
    auth.secure(cluster)
    survivor, (old, emptied) = cluster["n1"], cluster.others(cluster["n1"])
    assert "has a majority" in raftkvctl([], "recover", survivor.data_dir, code=1)
    seen = survivor.client.put(b"last", b"write").header.revision
    old.kill()
    emptied.kill()
    assert "may be missing" in type_page("A majority is lost", [survivor], {})
    survivor.drop_client()
    survivor.wait_ready()
    cluster.metadata = auth.log_in_root(survivor.client).metadata
    assert values(survivor) == {**state, b"last": b"write"}
    assert survivor.client.put(b"k", b"v").header.revision > seen + 1000

    # A member that was left out needs no --heal.
    wait_votes(old.start())
    assert "recovered from a lost majority" in old.log_text() and list(old.data_dir.glob("set-aside.*/db"))
    old.stop()
    shutil.rmtree(emptied.data_dir)
    for node in (old, emptied):
        node.start(heal="true")
    wait_until(lambda: all(node.http_get("/readyz")[0] == 200 for node in cluster.nodes), "all are ready to vote", 40)

    # Having been left out once does not let a member undo its later removal.
    as_root = ["--user", f"root:{auth.ROOT_PASSWORD}"]
    raftkvctl([survivor], *as_root, "member", "remove", f"{old.status().header.member_id:x}", "--yes")
    assert old.process.wait(40) == 1 and "on purpose" in old.log_text()
    raftkvctl([survivor], *as_root, "member", "add", old.name, "--peer-urls", old.peer_url)
    wait_votes(old.start(heal="true"))
    survivor.client.put(b"k", b"after the last promotion")
    survivor.kill()
    assert wait_until(lambda: auth.outcome(emptied.client.put, b"k", b"w") == "OK", "the others go on alone", 30)


def test_the_loss_of_everything_needs_one_command(make_cluster, tmp_path):
    cluster = make_cluster(3, backup_to=tmp_path / "backup", **QUICK).start()
    write(cluster, b"kept")
    cluster.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.data_dir)
    for node in [each.start() for each in cluster.nodes]:
        wait_withholds(node, HAS_BACKUP)
    type_page("Everything is lost", [cluster["n1"]], {})
    wait_serves(cluster.nodes, b"kept")


def test_a_rollback_needs_one_command(make_cluster, tmp_path):
    cluster = make_cluster(3, backup_to=tmp_path / "backup", **QUICK).start()
    write(cluster, b"old", count=1)
    take_copies(*cluster.nodes)
    write(cluster, b"new")
    cluster.kill()
    put_copies_back(*cluster.nodes)
    for node in [each.start() for each in cluster.nodes]:
        wait_withholds(node, OLD_DATA)
    heading = "The backup is newer than the members"
    type_page(heading, [cluster["n1"]], {})
    wait_serves(cluster.nodes, b"old" if answer_in(heading) == "keep-old" else b"new")


def test_a_split_needs_one_command(make_cluster):
    cluster = make_cluster(3, proxied=True).start()
    n1, n2, n3 = cluster.nodes
    write(cluster, b"before", count=1)
    n2.pause(), n3.pause()
    wait_until(lambda: n1.metric("etcd_server_has_leader") == 0, "n1 is alone")
    recover(n1, "--yes")
    n1.client.put(b"k", b"alone")
    n1.pause(), n2.resume(), n3.resume()
    cluster.leader_of_term.clear()
    write(cluster, b"together", [n2, n3], count=1)
    n1.resume()
    for node in cluster.nodes:
        wait_withholds(node, SPLIT)
    heading = "Nodes hold different histories"
    type_page(heading, [n1], {})
    wait_serves(cluster.nodes, b"alone" if answer_in(heading) == "keep-n1" else b"together")


@pytest.mark.parametrize("running", [True, False])
@pytest.mark.journey
def test_the_best_survivor_is_taken(make_cluster, running):
    cluster = make_cluster(5).start()
    fill(cluster, 2)
    behind, best = cluster.others(cluster.leader())[:2]
    behind.kill()
    best.client.put(b"newest", b"write")
    cluster.kill()
    if running:
        start_without_majority(best)
        assert f"the survivor {best.name}" in refusal(behind, force_new_cluster="true")
        start_without_majority(behind)
    assert f"{best.name} keeps every write" in raftkvctl([], "recover", behind.data_dir, best.data_dir)
    if not running:
        best.start()
    best.drop_client()
    assert values(best.wait_ready())[b"newest"] == b"write"


def test_force_new_cluster_acts_once_and_a_second_cluster_is_noticed(make_cluster):
    cluster = make_cluster(3).start()
    state, survivor = fill(cluster), cluster["n1"]
    cluster.kill()
    # At another address, the old members can't find it.
    moved = cluster.prepare_node("n1")
    survivor.peer_port, survivor.peer_view = moved.peer_port, {"n1": moved.peer_port}
    cluster.nodes = [node for node in cluster.nodes if node is not moved]
    assert values(survivor.start(force_new_cluster="true").wait_ready()) == state
    survivor.client.member_add("http://127.0.0.1:1")
    survivor.stop()
    survivor.start(force_new_cluster="true").wait_ready().wait_for_log("has no effect")
    assert len(survivor.client.members().members) == 2

    for node in cluster.others(survivor):
        node.start()
    wait_until(lambda: survivor.metric("raftkv_former_members_running") == 2, "the old members are noticed", 30)
    assert "members of the cluster that it was recovered from" in run_raftkvctl([survivor], "doctor").stdout.decode()
