"""raftkv-powercut: cuts the power under a real kernel. docs/reference/raftkv-powercut.md describes it."""

import sys

if sys.version_info < (3, 9):
    sys.stderr.write("raftkv-powercut: it needs Python 3.9 or later; install that, and run: python3.9 %s\n"
                     % sys.argv[0])
    sys.exit(2)
