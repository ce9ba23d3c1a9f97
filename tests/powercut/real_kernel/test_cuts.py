"""raftkv-powercut passes on each file system, and fails where it must."""

import os
import re
import shlex
import subprocess

import pytest
from tool import powercut, run

CUTS = int(os.environ.get("RAFTKV_CUTS") or 100)


@pytest.mark.parametrize("fs, scenarios, cuts", [("ext4", "all", CUTS), ("xfs", "recovery", 20),
                                                 ("btrfs", "first-start", 20)])
def test_every_acknowledged_write_survives(fs, scenarios, cuts):
    code, said = powercut("--fs", fs, "--scenarios", scenarios, "--cuts", cuts, "--jobs", min(os.cpu_count(), 4))
    assert code == 0 and f"{cuts} cuts, 0 failed" in said


def test_it_fails_if_the_disk_ignores_flushes(tmp_path):
    code, said = powercut("--scenarios", "first-start", "--cuts", 20, "--lying-disk", "--dir", tmp_path)
    assert code == 1 and "FAIL: first-start, cut" in said


def test_it_fails_without_the_sync_of_the_log_and_the_replay_fails_in_the_same_way(tmp_path):
    code, said = powercut("--scenarios", "first-start", "--cuts", 20, "--drop-sync", "*.log", "--dir", tmp_path)
    assert code == 1
    image, = tmp_path.glob("*/cut-*/disk.img")
    image.rename(first_image := tmp_path / "first.img")
    code, again = run(*shlex.split(re.search("replay: (.*)", said)[1]))
    complaint = re.compile(r"FAIL: first-start, cut .*\n.*")
    assert code == 1 and complaint.search(again)[0] == complaint.search(said)[0]
    subprocess.run(["cmp", first_image, image], check=True)
