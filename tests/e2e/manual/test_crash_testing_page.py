"""Runs the commands of docs/use/crash-testing.md, and compares their output with the page."""

import json
import os
import re
import subprocess

import pytest
from console import fits, steps
from harness.cluster import BIN_DIR, REPO
from torture_verdicts import assert_passed

pytestmark = pytest.mark.insecure("types the manual's commands")

STEPS = list(steps((REPO / "docs/use/crash-testing.md").read_text()))


def without_numbers(line):
    """Times and counts on the timeline differ from run to run."""
    return re.sub(r" *\d[\d.]*", " N", line) if re.match(r" *[\d.]+ s  ", line) else line


@pytest.mark.deadline(120)
@pytest.mark.parametrize("step", STEPS, ids=["counter-buggy", "counter-fixed", "lock-buggy", "lock-fixed"])
def test_the_page_shows_what_its_commands_print(step, tmp_path):
    _, typed, shown = step
    done = subprocess.run(
        ["sh", "-c", f"exec {typed}"], cwd=REPO / "docs/examples", capture_output=True, text=True, check=False,
        env={**os.environ, "PATH": f"{BIN_DIR.resolve()}:/usr/bin:/bin", "TMPDIR": str(tmp_path),
             "PYTHONDONTWRITEBYTECODE": "1"})
    print(done.stdout, done.stderr)
    [path] = tmp_path.glob("*/report.json")
    report = json.loads(path.read_text())
    assert done.returncode == report["exit_code"]
    if "PASS" in shown:
        assert_passed(report)
        shown = ["NOT PROVEN: ..." if line == "PASS" and report["not_proven"] else line for line in shown]
    else:
        assert (done.returncode, report["failed"]) == (1, "application")
    output = "".join(without_numbers(line) + "\n" for line in done.stdout.splitlines())
    assert fits(list(map(without_numbers, shown)), output)
