"""Suites that run side by side must not be given the same port."""

import pathlib
import subprocess
import sys

from harness import ports

_OTHER_SUITE = """
import sys
from harness import ports
ports._LOWEST = int(sys.argv[1])
ports._highest = lambda: ports._LOWEST
print(ports.free_port())
"""


def test_a_port_on_which_nothing_listens_yet_is_not_given_to_another_process():
    port = ports.free_port()
    other = subprocess.run([sys.executable, "-c", _OTHER_SUITE, str(port)], cwd=pathlib.Path(__file__).parents[1],
                           capture_output=True, text=True)
    assert "no free port" in other.stderr, other.stdout
