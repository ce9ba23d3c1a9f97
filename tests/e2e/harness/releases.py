"""The released versions: their commits, their programs, and what tests/testdata/releases keeps of them."""

import os
import pathlib
import subprocess

import pytest
from harness.cluster import REPO
from harness.tiers import unavailable

DATA_DIR = REPO / "tests/testdata/releases"


class NoSuchCommit(Exception):
    """This clone lacks the commit of a release."""


def entries_of(path):
    """Returns a file's lines, without empty ones and comments."""
    return [line for line in path.read_text(encoding="utf-8").splitlines() if line and not line.startswith("#")]


def commits():
    """Returns the commits of all releases, oldest first."""
    return [line.split()[0] for line in entries_of(DATA_DIR / "commits.txt")]


LAST = commits()[-1]


def build(commit, *programs):
    """Returns the directory with a release's programs. The first call compiles them, which takes minutes."""
    done = subprocess.run([REPO / "scripts/build-previous", commit, *programs], capture_output=True, text=True,
                          check=False)
    if "no commit" in done.stderr:
        raise NoSuchCommit(done.stderr.strip())
    assert done.returncode == 0, done.stderr
    return pathlib.Path(done.stdout.strip())


def program(commit, name):
    """Returns the path of a release's program for a test. Only `make test-upgrades` compiles earlier releases."""
    if commit != LAST and not os.environ.get("RAFTKV_ALL_RELEASES"):
        pytest.skip(f"make test-upgrades runs this, and compiles {commit}")
    try:
        return build(commit, name) / name
    except NoSuchCommit as error:
        return unavailable(str(error))
