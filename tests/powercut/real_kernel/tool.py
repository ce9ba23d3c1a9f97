"""Runs raftkv-powercut as a user does."""

import os
import random
import shlex
import subprocess

from places import BIN_DIR, KERNEL

SEED = int(os.environ.get("RAFTKV_SEED", random.randrange(1, 1_000_000)))


def run(*command):
    """Returns the exit code and the output, which it also shows as it comes."""
    print("\n" + shlex.join(map(str, command)))
    with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as tool:
        lines = [print(line, end="", flush=True) or line for line in tool.stdout]
    return tool.returncode, "".join(lines)


def powercut(*flags):
    return run(BIN_DIR / "raftkv-powercut", "--kernel", KERNEL, "--seed", SEED, *flags)
