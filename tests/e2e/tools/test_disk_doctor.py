"""raftkvctl doctor --disk."""

import json
import subprocess

import pytest
from harness.cluster import BIN_DIR
from harness.tools import raftkvctl, run_raftkvctl


def findings(directory, *args):
    done = run_raftkvctl([], "doctor", "--disk", directory, "-w", "json", *args)
    found = {finding["check"]: finding for finding in json.loads(done.stdout)}
    assert done.returncode == any(finding["level"] == "problem" for finding in found.values())
    return found


def write_until_killed(directory, writes):
    """Returns the last number that was confirmed, and the file."""
    with subprocess.Popen([BIN_DIR / "raftkvctl", "doctor", "--disk", directory, "--pull-the-plug"],
                          stdout=subprocess.PIPE) as writer:
        lines = [writer.stdout.readline() for _ in range(writes)]
        writer.kill()
        lines += writer.stdout
    return int(lines[-1].split()[1]), directory / "raftkv-pull-the-plug"


def test_it_measures_and_leaves_nothing(tmp_path):
    found = findings(tmp_path)
    assert " ms" in found["disk sync"]["fact"] and "puts a second" in found["throughput"]["advice"]
    assert found["durability"]["level"] == "unknown", "nobody has cut the power"
    assert not list(tmp_path.iterdir())


@pytest.mark.deadline(300)
def test_an_honest_disk_passes_also_after_blocks_were_replaced(tmp_path):
    confirmed, path = write_until_killed(tmp_path, 16500)
    assert "earlier trial" in raftkvctl([], "doctor", "--disk", tmp_path, "--pull-the-plug", code=1)
    assert "has lost" in findings(tmp_path, "--confirmed", confirmed + 2)["durability"]["fact"]
    assert findings(tmp_path, "--confirmed", confirmed - 100)["durability"]["level"] == "ok"
    assert not path.exists()


def test_one_lost_sector_is_found(tmp_path):
    confirmed, path = write_until_killed(tmp_path, 50)
    data = bytearray(path.read_bytes())
    block = next(at for at in range(0, len(data), 4096) if data[at:at + 8] == (7).to_bytes(8, "little"))
    data[block + 512:block + 1024] = bytes(512)
    path.write_bytes(data)
    assert "lost at least 1 " in findings(tmp_path, "--confirmed", confirmed)["durability"]["fact"]
    path.unlink()
    assert findings(tmp_path, "--confirmed", confirmed)["durability"]["level"] == "problem"


def test_mistakes_are_explained(tmp_path):
    assert "does not exist" in raftkvctl([], "doctor", "--disk", tmp_path / "none", code=2)
    assert "--disk" in raftkvctl([], "doctor", "--pull-the-plug", code=2)
    assert "can't write" in raftkvctl([], "doctor", "--disk", "/proc", code=1)
