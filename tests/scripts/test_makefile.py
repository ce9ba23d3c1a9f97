"""What make says before it runs any script."""

import os
import pathlib
import re
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


@pytest.fixture
def make(tmp_path):
    """Runs make where there is nothing but the Makefile."""
    (tmp_path / "Makefile").symlink_to(ROOT / "Makefile")

    def run(*goals, system="Linux"):
        (tmp_path / "uname").write_text(f"#!/bin/sh\necho {system}\n")
        (tmp_path / "uname").chmod(0o755)
        return subprocess.run(["make", *goals], cwd=tmp_path, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"},
                              capture_output=True, text=True)

    return run


def test_help_leads_with_five_targets_and_lists_all_others_in_groups(make):
    groups = [re.findall(r"^  (\S+) +\S", group, re.MULTILINE) for group in make().stdout.split("\n\n")]
    assert groups[0] == ["run", "test", "build", "install", "package"]
    targets = set(re.findall(r"^([a-z][\w-]*):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    assert sorted(name for group in groups for name in group) == sorted(targets - {"tiers"})


@pytest.mark.parametrize("goal", ["run", "test", "install"])
def test_on_macos_the_only_message_names_the_way_that_works(make, goal):
    done = make(goal, system="Darwin")
    message, = (done.stdout + done.stderr).splitlines()
    assert done.returncode != 0 and "only on Linux" in message and "Debian 12 or 13" in message
    heading, page = re.search(r'see "(.*)" in (\S+\.md)', message).groups()
    assert f"# {heading}\n" in (ROOT / page).read_text()
    assert make("help", system="Darwin").returncode == 0
