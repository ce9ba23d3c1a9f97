"""The first or the last block of one of several tables of a level is damaged."""

import random
import shutil
import subprocess

import grpc
import pytest
from harness.client import RpcFailed
from harness.cluster import BIN_DIR, Exited
from harness.dump import dumped, rows, run_dump
from harness.tools import raftkvctl, run_raftkvctl

pytestmark = pytest.mark.raftkv_only

_SPLIT_TABLES = BIN_DIR.parent / "tests/e2e/split_tables"
_KEYS = 420


class Victim:
    """A stopped node, which can be put back with one block damaged."""

    def __init__(self, cluster, intact):
        self.node = cluster.nodes[0]
        rng = random.Random(1)
        for i in range(_KEYS):
            self.node.client.put(b"k/%04d" % i, rng.randbytes(500 if i % 20 else 900))  # the larger are kept apart
        self.contents = cluster.contents(self.node)
        self.hash = self.node.client.hash_kv()
        self.node.stop()
        lines = subprocess.check_output([_SPLIT_TABLES, self.node.db_dir], text=True).splitlines()
        self.tables = [line.split() for line in lines]
        for family in ("kv", "raft_log"):
            assert sum(table[0] == family for table in self.tables) >= 3
        self.intact = shutil.copytree(self.node.data_dir, intact)

    def each_damage(self):
        """Damages one block after the other; yields the table's family and a description."""
        for family, name, data_bytes in self.tables:
            for offset in (100, int(data_bytes) - 10):
                shutil.rmtree(self.node.data_dir)
                shutil.copytree(self.intact, self.node.data_dir)
                path = self.node.db_dir / name
                content = bytearray(path.read_bytes())
                content[offset] ^= 1
                path.write_bytes(content)
                yield family, f"{name} of {family} at {offset}"


@pytest.fixture
def victim(make_cluster, tmp_path):
    return Victim(make_cluster(1).start(), tmp_path / "intact")


def whole_or_data_loss(call, expected, where):
    """Returns whether the call failed."""
    try:
        assert call() == expected, where
        return False
    except RpcFailed as error:
        assert error.code == grpc.StatusCode.DATA_LOSS and ".sst" in str(error), where
        return True


@pytest.mark.deadline(120)
def test_a_node_answers_whole_or_with_data_loss(victim, tmp_path):
    node = victim.node
    failed_counts = 0
    for family, where in victim.each_damage():
        log_size = len(node.log_text())
        try:
            node.start().wait_ready()
        except Exited:
            assert node.process.returncode == 1 and ".sst" in node.log_text()[log_size:], where
            continue
        assert family == "kv", f"a start reads the whole log: {where}"
        client = node.client
        whole_or_data_loss(lambda: client.hash_kv(), victim.hash, where)
        assert "checksum" in raftkvctl([node], "snapshot", "save", tmp_path / "backup", code=1), where
        assert not list(tmp_path.glob("backup*"))
        doctor = run_raftkvctl([node], "doctor")
        assert doctor.returncode == 1 and b"has damaged data" in doctor.stdout, where
        assert ".sst" in raftkvctl([node], "defrag", code=1) and node.running, where
        failed_counts += whole_or_data_loss(lambda: client.prefix(b"k/", count_only=True).count, _KEYS, where)
        whole_or_data_loss(lambda: node.cluster.contents(node), victim.contents, where)
        whole_or_data_loss(lambda: client.delete(b"k/", b"k0").deleted, _KEYS, where)
        node.kill()
    assert failed_counts >= 3


@pytest.mark.deadline(180)
def test_every_dump_command_is_whole_or_fails(victim, tmp_path):
    directory, out = victim.node.data_dir, tmp_path / "out"
    shown = [("summary",), ("meta",), ("log",), ("keys", "--values"), ("keys", "--replay"), ("keys", "--history"),
             ("history", "k/0150"), ("sessions",), ("leases",), ("users",), ("members",),
             ("export", "--out", tmp_path / "export"), ("diff", victim.intact)]
    intact = {command: run_dump(command[0], directory, *command[1:], codes=[0])[1] for command in shown}
    for _, where in victim.each_damage():
        for command in shown:
            code, records = run_dump(command[0], directory, *command[1:], codes=(0, 1, 2))
            assert code != 0 or records == intact[command], f"{command}: {where}"
        run_dump("verify", directory, codes=[1])
        for command in (("replay", "--to", "last"), ("salvage",)):
            shutil.rmtree(out, ignore_errors=True)
            code, _ = run_dump(command[0], directory, *command[1:], "--out", out,
                               "--initial-cluster-token", "new", codes=(0, 1, 2))
            assert code != 0 or rows(dumped("keys", out)) == victim.contents, f"{command}: {where}"
