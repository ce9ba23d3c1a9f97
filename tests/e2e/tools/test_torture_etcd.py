"""raftkv-torture with other systems than raftkv."""

import json
import os
import pathlib
import struct
import time

import pytest
from harness.cluster import BIN_DIR
from harness.tiers import bounds_apply
from test_torture import has_shim, torture

pytestmark = [pytest.mark.skipif(not has_shim(), reason="built with sanitizers, so without the shim"),
              pytest.mark.deadline(250), pytest.mark.insecure("the tool starts its own nodes")]


def run(directory, *args):
    done = torture(directory, "--seed", 1, "--rate", 100, *args)
    if "can't mount with FUSE" in done.stderr:
        pytest.skip(done.stderr)
    assert str(directory) not in pathlib.Path("/proc/mounts").read_text()
    return done


@pytest.mark.perf
def test_a_sound_system_is_not_blamed(tmp_path):
    command = (f"{BIN_DIR}/raftkvd" " --name={name} --data-dir={data} --listen-client-urls={client_url}"
               " --advertise-client-urls={client_url} --listen-peer-urls={listen_peer_url}"
               " --initial-advertise-peer-urls={peer_url} --initial-cluster={cluster}"
               " --heartbeat-interval=50 --election-timeout=500")
    run(tmp_path, "--start", command, "--seconds", 15, "--faults", "power,cut,clock")
    report = json.loads((tmp_path / "report.json").read_text())
    assert (report["verdict"], report["problems"]) == ("OK", [])
    if bounds_apply():
        assert {fault["name"] for fault in report["faults"]} == {"power", "cut", "clock"}
        assert all("took anything back" in why for why in report["not_proven"])


def test_etcd_on_a_disk_that_lies_is_found_out(tmp_path):
    done = run(tmp_path, "--system", "etcd", "--nodes", 1, "--seconds", 12, "--faults", "power", "--lying-disk",
               "--watchers", 0, "--lease-holders", 0, "--lockers", 0)
    assert done.returncode == 1
    assert json.loads((tmp_path / "report.json").read_text())["power"]["taken_back"] > 0


@pytest.mark.perf
def test_two_systems_get_the_same_faults(tmp_path):
    done = run(tmp_path, "--system", "etcd", "--compare", "--seconds", 8, "--faults", "cut,delay",
               "--lease-holders", 0)
    etcd, raftkv = (json.loads((tmp_path / name / "report.json").read_text()) for name in ("etcd", "raftkv"))
    assert etcd["operations"]["ok"] > 0 and raftkv["problems"] == []
    if bounds_apply():
        assert [fault["what"] for fault in etcd["faults"][:2]] == [fault["what"] for fault in raftkv["faults"][:2]]
        assert etcd["operations"]["ok"] > 50 and etcd["watches"]["events"] > 0 and etcd["locks"] > 0
        assert raftkv["outcome"] == "PASS"
        assert done.returncode == etcd["exit_code"]  # which depends on the version of etcd
    assert f"{etcd['outcome']:>12}{raftkv['outcome']:>12}" in (tmp_path / "compare.html").read_text()


def test_the_clock_of_a_program_in_go_moves(make_cluster, tmp_path):
    (node,) = (cluster := make_cluster(1, etcd="/usr/bin/etcd")).nodes
    mid_2045 = 2382480000
    (tmp_path / "clock").write_bytes(struct.pack("q", mid_2045 * 10**9 - time.time_ns()))
    node.own_environment = {"LD_PRELOAD": os.fspath(BIN_DIR / "raftkv-torture-shim.so"),
                            "RAFTKV_TORTURE_CLOCK": os.fspath(tmp_path / "clock")}
    cluster.start()
    node.wait_for_log("2045-0")


@pytest.mark.parametrize("args, said", [(["--compare"], "name the other system"),
                                        (["--start", "etcd {nmae}"], "there is no {nmae}"),
                                        (["--start", "no-such-program"], "not found"),
                                        (["--system", "etcd", "--secure"], "only with raftkv")])
def test_mistakes_are_explained(tmp_path, args, said):
    done = run(tmp_path, *args)
    assert done.returncode == 2 and said in done.stderr
