"""Says where the programs and the kernel are. Variables can name other places than those of `make test-power`."""

import os
import pathlib

_BUILD = pathlib.Path(__file__).resolve().parents[3] / "build"
BIN_DIR = pathlib.Path(os.environ.get("RAFTKV_BIN_DIR", _BUILD / "release/bin"))
KERNEL = pathlib.Path(os.environ.get("RAFTKV_KERNEL", _BUILD / "kernel"))
