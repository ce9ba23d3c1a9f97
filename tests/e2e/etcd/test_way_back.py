"""`raftkvctl migrate --way-back` keeps a real etcd current after the switch. RAFTKV_SEED varies the writes."""

import os
import random
import shutil
import time

import pytest
from harness.auth import DENIED, PASSWORD, ROOT_PASSWORD, Auth, enable, log_in, log_in_root, outcome
from harness.certificates import Authority
from harness.client import Client, attempt, op_delete, op_put
from harness.etcd_files import (History, answers, assert_answers, etcdctl, events_after, restore_with_etcdctl, rows_of,
                                stop_etcd)
from harness.lease import Leases
from harness.migration import FOLLOWING, OLD_ETCD, WAY_BACK, Migration, revision_of
from harness.tools import raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(180),
              pytest.mark.insecure("has the same settings as an etcd")]


@pytest.fixture
def etcd(make_cluster):
    return make_cluster(1, etcd=OLD_ETCD).start().nodes[0]


@pytest.fixture
def ours(make_cluster):
    return make_cluster(1).start().nodes[0]


def switch(etcd, ours, *flags):
    return Migration(etcd.cluster, ours.cluster, "--way-back", *flags).start().expect(FOLLOWING).ctrl_c().expect(
        WAY_BACK)


def wait_current(etcd, ours):
    wait_until(lambda: revision_of(etcd.client) == revision_of(ours.client), "etcd is current", 30)


def test_a_client_can_not_tell_that_it_was_away_although_the_tool_and_etcd_are_killed(etcd, ours):
    seed = int(os.environ.get("RAFTKV_SEED", 1))
    print(f"to repeat: RAFTKV_SEED={seed}")
    history = History(random.Random(seed))
    history.write(etcd.client, 40)
    tool = switch(etcd, ours)
    for _ in range(2):
        history.write(ours.client, history.rng.randint(10, 50))
        tool.kill()
        history.write(ours.client, 20)
        tool.start().expect("comparing the clusters")
    tool.expect(WAY_BACK)
    history.compact(ours.client)
    history.write(ours.client, 30)
    etcd.kill()
    history.write(ours.client, 30)
    tool.expect("warning: the source may lack the writes after")
    etcd.start().wait_ready()
    wait_current(etcd, ours)
    tool.ctrl_c().ends_with(0)
    assert_answers(etcd.client, answers(ours.client, history.compacted), history.compacted)

    # etcd serves the clients again, so a service that restarts the command must not touch it.
    ours.client.put(b"late", b"v")
    assert "it has ended" in tool.start().ends_with(1)
    assert etcd.client.get(b"late") is None


def test_revisions_beyond_etcds_limits_stay_whole(etcd, make_cluster):
    ours = make_cluster(1, max_txn_ops=2000).start().nodes[0]
    tool = switch(etcd, ours)
    lease = Leases(ours.client).grant(900).ID
    for first in range(0, 3600, 1200):
        ours.client.txn(success=[op_put(b"%04d" % i + b"k" * 1000, b"", lease=lease * (i % 2))
                                 for i in range(first, first + 1200)])
    Leases(ours.client).revoke(lease)
    ours.client.txn(success=[op_delete(b"0010", b"1000"), op_put(b"1001", b""), op_delete(b"1010", b"3590")])
    ours.client.txn(success=[op_delete(b"1", b"\0"), op_put(b"1001", b"twice in one revision")])
    ours.client.txn(success=[op_put(b"0005", b"and the other way round"), op_delete(b"0003", b"\0")])
    tool.ctrl_c().ends_with(0)
    copied, made = (events_after(node.client, 1, 8) for node in (etcd, ours))
    assert [event[:2] for event in copied] == [event[:2] for event in made]
    # prev_kv differs only for the key that was put and then deleted (docs/use/differences-from-etcd.md).
    put, deletion = (event for event in made if event[1][0] == b"0005")
    assert [event for event, copy in zip(made, copied) if event != copy] == [deletion]
    assert deletion[2] == put[1]
    assert revision_of(etcd.client) == 8 and not Leases(etcd.client).ids()


def test_it_waits_and_warns_while_etcd_refuses_a_write(etcd, ours):
    stop_etcd(etcd)
    etcd.start(max_request_bytes=100_000).wait_ready()
    tool = switch(etcd, ours, "--max-lag=1s", "--report-interval=1s")
    ours.client.put(b"large", bytes(200_000))
    tool.expect("warning: the source is not keeping up: it is 1 revisions")
    wait_until(lambda: "--max-request-bytes" in tool.output(), "it says why")
    tool.ctrl_c().expect("finishing").expect("trying again").expect("trying again")
    stop_etcd(etcd)
    etcd.start().wait_ready()
    tool.expect("not switching: a call has failed").expect(WAY_BACK).expect("equal at revision 2").ctrl_c().ends_with(0)
    assert rows_of(etcd.client) == rows_of(ours.client)


def test_leases_are_copied_before_the_end_of_a_backlog(etcd, ours):
    stop_etcd(etcd)
    etcd.start(max_request_bytes=10_000).wait_ready()
    tool = switch(etcd, ours).kill()
    for _ in range(200):
        ours.client.put(b"small", b"")
    ours.client.put(b"never fits", bytes(20_000))
    lease = Leases(ours.client).grant(900).ID
    tool.start().expect("--max-request-bytes")
    assert lease in Leases(etcd.client).ids()


def test_the_largest_values_go_there_and_back_over_mutual_tls(make_cluster, tmp_path):
    old, new = make_cluster(1, etcd=OLD_ETCD), make_cluster(1)
    flags, clients = [], []
    for side, cluster in (("from", old), ("to", new)):
        (node,), authority = cluster.nodes, Authority(tmp_path / side, side)
        own = authority.issue("client")
        node.serve_https(authority.issue("server"), trusted_ca_file=authority.cert, client_cert_auth="true")
        node.start()
        flags += [f"--{side}-cacert={authority.cert}", f"--{side}-cert={own.cert}", f"--{side}-key={own.key}"]
        clients.append(Client(node.address, timeout_s=30, credentials=authority.credentials(own)))
    rng = random.Random(1)
    with clients[0] as etcd, clients[1] as ours:
        wait_until(lambda: attempt(revision_of, etcd) and attempt(revision_of, ours), "both serve", 30)
        tool = Migration(old, new, "--read-only", "--way-back", *flags).start()
        for client, invitation in ((etcd, FOLLOWING), (ours, WAY_BACK)):
            tool.expect(invitation)
            for number in range(4):
                client.put(b"%d" % number, rng.randbytes((1536 << 10) - 200), lease=Leases(client).grant(900).ID)
            tool.ctrl_c()
        tool.ends_with(0)
        assert revision_of(etcd) == 9
        assert_answers(etcd, answers(ours))


def test_a_stray_write_with_the_expected_key_and_revision_is_found(etcd, ours):
    stop_etcd(etcd)
    etcd.start(max_request_bytes=100_000).wait_ready()
    tool = switch(etcd, ours)
    ours.client.put(b"hot", bytes(200_000))
    ours.client.put(b"hot", b"hides the difference")
    tool.expect("--max-request-bytes")
    etcd.client.put(b"hot", b"stray")
    stop_etcd(etcd)
    etcd.start()
    assert 'differ at key "hot" in revision 2, because another client wrote' in tool.ends_with(3)


def test_leases_end_at_etcd_only_when_they_end_at_raftkv(etcd, ours):
    tool = Migration(etcd.cluster, ours.cluster, "--way-back").start().expect(FOLLOWING)
    held = Leases(etcd.client).grant(15).ID
    etcd.client.put(b"held", b"v", lease=held)
    tool.ctrl_c().expect(WAY_BACK)
    leases = Leases(ours.client)
    ours.client.put(b"dropped", b"v", lease=leases.grant(17).ID)
    for ttl in (100, 200):
        assert leases.keep_alive(held)
        outcome(leases.revoke, 7)
        ours.client.put(b"reused", b"v", lease=leases.grant(ttl, 7).ID)
        wait_current(etcd, ours)
    second = Migration(etcd.cluster, ours.cluster, "--way-back").start()
    while ours.client.get(b"dropped") or second.process.poll() is None:
        assert leases.keep_alive(held)
        time.sleep(0.5)
    assert "only one may run" in second.ends_with(1)
    tool.ctrl_c().ends_with(0)
    assert_answers(etcd.client, answers(ours.client))
    assert etcd.client.get(b"held") == b"v"


def test_an_etcd_that_differs_is_left_alone_until_it_is_reseeded(etcd, ours, tmp_path):
    etcd.client.put(b"k", b"1")
    tool = switch(etcd, ours)
    etcd.client.put(b"stray", b"v")
    said = tool.ends_with(3)
    assert 'differ at key "stray"' in said and "don't go back" in said
    assert "it has ended" in tool.start().ends_with(1)
    for value in (b"2", b"3"):
        ours.client.put(b"k", value)
    assert 'differ at key "k"' in tool.start("--reseeded").ends_with(3)
    ours.client.compact(4)
    assert "no longer has" in tool.start("--reseeded").ends_with(3)
    assert revision_of(etcd.client) == 3

    stop_etcd(etcd)
    shutil.rmtree(etcd.data_dir)
    etcdctl("snapshot", "save", tmp_path / "seed.db", node=ours)
    ours.client.put(b"k", b"4")
    restore_with_etcdctl(etcd, tmp_path / "seed.db")
    etcd.start().wait_ready()
    assert "add --reseeded" in tool.start().ends_with(1)
    tool.start("--reseeded").expect(WAY_BACK).ctrl_c().ends_with(0)
    assert_answers(etcd.client, answers(ours.client, 4), 4)


@pytest.mark.parametrize("program", [OLD_ETCD, None], ids=["etcd", "raftkv"])
def test_permissions_that_were_withdrawn_stay_withdrawn(make_cluster, monkeypatch, program):
    old = make_cluster(1, etcd=program, bcrypt_cost=4, initial_cluster_token="old").start().nodes[0]
    ours = make_cluster(1, bcrypt_cost=4).start().nodes[0]
    takes_hashes = not old.status().version.startswith("3.4.")
    raftkvctl([ours], "user", "add", f"root:{ROOT_PASSWORD}")
    raftkvctl([ours], "auth", "enable")
    for side in ("FROM", "TO"):
        monkeypatch.setenv(f"RAFTKVCTL_{side}_USER", f"root:{ROOT_PASSWORD}")
    assert "source would show the data" in Migration(old.cluster, ours.cluster).start("--way-back").ends_with(1)
    root, _ = enable(old.client)
    for name in ("gone", "changed", "demoted"):
        Auth(root).UserAdd(name=name, password=PASSWORD)
    Auth(root).UserGrantRole(user="demoted", role="root")
    tool = switch(old, ours)
    auth = Auth(log_in_root(ours.client))
    auth.UserDelete(name="gone")
    auth.UserChangePassword(name="changed", password="new")
    auth.UserAdd(name="added", password="new")
    auth.UserRevokeRole(name="demoted", role="root")
    auth.RoleRevokePermission(role="r", key=b"a", range_end=b"b")
    said = tool.ctrl_c().ends_with(0)

    assert_answers(log_in_root(old.client), answers(auth.client))
    for name in ("u", "demoted"):
        assert outcome(log_in(old.client, name).put, b"a1", b"") == DENIED
    for name in ("gone", "changed", "added"):
        for password in (PASSWORD, ""):
            assert "authentication failed" in outcome(log_in, old.client, name, password)
    for name in ("changed", "added"):
        assert (outcome(log_in, old.client, name, "new") == "OK") == takes_hashes
        assert (f'"{name}" has a random password' in said) != takes_hashes
