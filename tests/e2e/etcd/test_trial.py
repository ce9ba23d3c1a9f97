"""`raftkvctl migrate --trial` beside a real etcd."""

import random
import signal

import pytest
from harness.auth import ROOT_PASSWORD, Auth, add_users, outcome
from harness.background import Background
from harness.backups import QUICK, restored, values, wait_backed_up
from harness.client import op_put, op_range
from harness.dump import run_dump
from harness.etcd_files import History, answers, assert_answers, rows_of, stop_etcd
from harness.lease import Leases
from harness.migration import FOLLOWING, OLD_ETCD, Migration, revision_of
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120),
              pytest.mark.insecure("has the same settings as an etcd")]


@pytest.fixture
def etcd(make_cluster):
    return make_cluster(1, etcd=OLD_ETCD).start().nodes[0]


def test_a_read_only_copy_follows_compactions_and_outlasts_restarts(etcd, make_cluster, tmp_path):
    ours = make_cluster(1, backup_to=tmp_path / "backup", **QUICK).start().nodes[0]
    history = History(random.Random(3))
    history.write(etcd.client, 40)
    etcd.client.put(b"leased", b"v", lease=Leases(etcd.client).grant(900).ID)
    tool = Migration(etcd.cluster, ours.cluster, "--trial", "--read-only").start().expect(FOLLOWING)
    assert "read-only copy" in outcome(ours.client.put, b"stray", b"v")
    ours.stop()
    run_dump("verify", ours.data_dir, "--deep", codes=[0])
    history.write(etcd.client, 40)
    history.compact(etcd.client)
    tool.expect("warning: the target may lack the writes after")
    ours.start().wait_ready()
    wait_until(lambda: "compacted" in outcome(rows_of, ours.client, history.compacted - 1), "the copy is compacted")

    tool.process.terminate()
    tool.ends_with(128 + signal.SIGTERM)
    assert "read-only copy" in outcome(ours.client.txn, success=[op_put(b"stray", b"v")])
    assert "read-only copy" in outcome(Leases(ours.client).grant, 60)
    assert ours.client.txn(success=[op_range(b"leased")]).responses[0].response_range.count == 1
    tool.start().expect(FOLLOWING).ctrl_c().ends_with(0)
    assert_answers(ours.client, answers(etcd.client, history.compacted), history.compacted)
    ours.client.put(b"after", b"v")
    wait_backed_up(ours)
    assert restored(tmp_path / "backup") == values(ours)
    ours.stop()
    run_dump("verify", ours.data_dir, "--deep", codes=[0])


class Straggler(Background):
    def __init__(self, client):
        super().__init__(*[(self._run, client)] * 3)

    def _run(self, client):
        while not self._stop.is_set():
            client.put(b"k", b"v")


def test_there_is_no_switch_while_a_client_writes(etcd, make_cluster):
    ours = make_cluster(1).start().nodes[0]
    tool = Migration(etcd.cluster, ours.cluster, "--trial").start().expect(FOLLOWING)
    with Straggler(etcd.client):
        wait_until(lambda: ours.client.get(b"k"), "the client writes")
        tool.ctrl_c().expect("not switching: the source is still changing").expect(FOLLOWING)
    tool.ctrl_c().ends_with(0)
    assert rows_of(ours.client) == rows_of(etcd.client)


def test_damage_to_a_key_that_nobody_changes_is_found(etcd, make_cluster):
    etcd.client.put(b"old", b"a value at rest")
    tool = Migration(etcd.cluster, make_cluster(1).start(), "--trial").start().expect(FOLLOWING)
    stop_etcd(etcd)
    database = etcd.data_dir / "member/snap/db"
    database.write_bytes(database.read_bytes().replace(b"a value at rest", b"a value at rust"))
    etcd.start()
    assert 'the clusters differ at key "old"' in tool.ends_with(3)


@pytest.mark.parametrize("program", [OLD_ETCD, None], ids=["etcd", "raftkv"])
def test_an_open_target_does_not_take_over_from_a_source_that_got_logins(make_cluster, monkeypatch, program):
    old = make_cluster(1, etcd=program, bcrypt_cost=4, initial_cluster_token="old").start()
    add_users(old.nodes[0].client)
    monkeypatch.setenv("RAFTKVCTL_FROM_USER", f"root:{ROOT_PASSWORD}")
    tool = Migration(old, make_cluster(1).start(), "--trial").start().expect(FOLLOWING)
    Auth(old.nodes[0].client).AuthEnable()
    assert "target would show the data" in tool.ctrl_c().ends_with(3)


def test_what_can_not_be_a_trial_is_refused(etcd, make_cluster):
    ours = make_cluster(1).start()
    tool = Migration(etcd.cluster, ours)
    for flags in (["--trial", "--once"], ["--reseeded"], ["--max-lag=1s"], ["--trial", "--max-lag=soon"]):
        tool.start(*flags).ends_with(2)
    assert "after the switch" in tool.start("--way-back", "--reseeded").ends_with(1)
    assert "need equal revisions" in Migration(ours, etcd.cluster).start("--trial").ends_with(1)
    ours.nodes[0].client.put(b"k", b"of another application")
    assert "no way back to this source" in tool.start("--way-back").ends_with(1)
    assert revision_of(etcd.client) == 1 and not Leases(etcd.client).ids()
