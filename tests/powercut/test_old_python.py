"""raftkv-powercut needs no more than Python 3.9, which RHEL 9 has."""

import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


@pytest.mark.skipif(not shutil.which("mypy"), reason="needs mypy, as make lint does")
def test_it_uses_nothing_that_python_3_9_lacks():
    """mypy knows which version brought each piece of syntax and each function of the standard library."""
    checked = subprocess.run(["mypy", "--python-version=3.9", f"--cache-dir={os.devnull}", "src/powercut"], cwd=ROOT,
                             capture_output=True, text=True)
    assert checked.returncode == 0, checked.stdout + checked.stderr
