"""Debian's build beside one with other libraries or for another processor: make test-conda and make test-arm64."""

import itertools
import random
import shlex
import shutil
import subprocess

import pytest
from harness.backups import QUICK, restored, values, wait_backed_up
from harness.cluster import BIN_DIR, REPO
from harness.dump import kill_all_mid_load
from harness.tools import raftkvctl
from harness.wait import wait_until
from harness.workload import Workload

pytestmark = [pytest.mark.deadline(300), pytest.mark.insecure("runs other builds, also under emulation")]

SMALL = {"memtable_bytes": 65536, "heartbeat_ms": 200, "election_ms": 2000}


@pytest.fixture(params=["conda", "arm64"])
def other(request, tmp_path):
    """The folder of the other build's programs."""
    built = REPO / "build" / request.param / "bin"
    if not (built / "raftkvd").exists():
        pytest.skip(f"make test-{request.param} builds it")
    assert built.resolve() != BIN_DIR.resolve()
    if request.param == "conda":
        return built
    for program in built.iterdir():
        command = shlex.join(map(str, ["qemu-aarch64", "-L", REPO / "build/arm64-root", program]))
        (tmp_path / program.name).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        (tmp_path / program.name).chmod(0o755)
    return tmp_path


def output(*command, code=0):
    done = subprocess.run(command, capture_output=True, check=False)
    assert done.returncode == code, done
    return done.stdout


def write_some(node, expected, rng):
    """Writes values that compress, small ones for tables and large ones for blob files."""
    for size in [10, 100, 1000, 1000, 40_000] * 40:
        key = b"key/%d" % rng.randrange(300)
        expected[key] = rng.randbytes(size // 2) * 2
        node.client.put(key, expected[key], timeout_s=60)
    gone = rng.choice(sorted(expected))
    node.client.delete(gone, timeout_s=60)
    del expected[gone]


def test_a_directory_goes_back_and_forth(make_cluster, other):
    rng = random.Random(1)
    for builds in itertools.permutations([BIN_DIR, other]):
        node, = make_cluster(1, **SMALL).nodes
        expected = {}
        for end, build in itertools.product([node.kill, node.stop], builds):
            node.binary = build / "raftkvd"
            assert values(node.start().wait_ready(60)) == expected
            write_some(node, expected, rng)
            node.client.compact(node.status().header.revision, physical=True, timeout_s=60)
            output(build / "raftkvctl", "--endpoints", node.address, "--command-timeout=60s", "defrag")
            write_some(node, expected, rng)
            end()
            assert {".sst", ".blob", ".log"} <= {file.suffix for file in node.db_dir.iterdir()}
            for reader in builds:
                output(reader / "raftkv-dump", "verify", node.data_dir, "--deep")
                output(reader / "raftkv-dump", "files", node.data_dir, "--verify")
            for command in (["wal"], ["keys", "--replay", "--values"]):
                assert len({output(reader / "raftkv-dump", *command, node.data_dir) for reader in builds}) == 1
        node.binary = builds[0] / "raftkvd"
        assert values(node.start().wait_ready(60)) == expected


def test_a_crash_under_load_loses_nothing(make_cluster, other):
    cluster = make_cluster(1, **SMALL)
    node, = cluster.nodes
    node.binary = other / "raftkvd"
    node.start().wait_ready(60)
    workload = kill_all_mid_load(cluster, 2, calls=1000)
    node.start().wait_ready(60)
    workload.sessions.clear()  # their last writes got no answer
    workload.check_cluster(cluster, random.Random(2))


def test_each_build_leads_and_heals_the_other(make_cluster, other, tmp_path):
    rng, place = random.Random(3), tmp_path / "backup"
    cluster = make_cluster(3, heal="true", snapshot_catchup_entries=10, backup_to=place, **QUICK, **SMALL)
    cluster.nodes[0].binary = other / "raftkvd"
    cluster.start()
    for number, (leader, lost) in enumerate(itertools.permutations(cluster.nodes[:2])):
        raftkvctl(cluster.nodes, "move-leader", leader.name)
        with Workload(cluster, number, prefix=b"load%d" % number) as workload:
            workload.wait_acked(300, 60)
        workload.check_cluster(cluster, rng)
        write_some(leader, {}, rng)
        wait_backed_up(leader)
        lost.kill()
        shutil.rmtree(lost.data_dir)
        lost.log_path.unlink()
        lost.start().wait_ready(90)
        wait_until(lambda: lost.http_get("/readyz")[0] == 200, f"{lost} votes again", 60)
        assert "installing a snapshot" in lost.log_text()
        cluster.assert_same_contents()
    wait_backed_up(cluster.leader())
    output(other / "raftkvctl", "backup", "verify", place)
    assert restored(place) == values(cluster.leader())
