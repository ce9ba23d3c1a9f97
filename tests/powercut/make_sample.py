#!/usr/bin/python3
"""Makes src/powercut/format-1.tar.xz, the directory on which the scenario "migration" starts.

usage: tests/powercut/make_sample.py OLD_RAFTKVD     (scripts/build-previous 6c7ff7c builds one)
"""

import json
import pathlib
import random
import sys
import tarfile
import tempfile

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src"
sys.dont_write_bytecode = True
sys.path.insert(0, str(SOURCES))
from powercut import load  # noqa: E402
from powercut.kit import Kit  # noqa: E402
from powercut.nodes import HostNodes, Node  # noqa: E402


def without_owner(entry):
    entry.uname = entry.gname = ""
    return None if entry.name.endswith("/LOG") else entry


def main(raftkvd):
    # All values are cut from the same random bytes, so that the archive is small although the tables are not.
    noise = random.Random(1).randbytes(20_000)
    steps = [{key: value and noise[number:number + len(value)] for key, value in step.items()}
             for number, step in enumerate(load.make_steps(0, 200, "sample"))]
    node = Node("raftkvd", "127.0.0.1", 1, 1, ["--memtable-bytes=262144"])
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        with HostNodes(Kit(None, {"raftkvd": raftkvd}), folder) as host:
            host.start(node)
            for step in steps:
                host.wait_for(node, "take a write", *load.request_of(step))
            host.stop(node)
        (folder / "history.json").write_text(json.dumps(load.history_of(steps)))
        with tarfile.open(SOURCES / "powercut/format-1.tar.xz", "w:xz") as archive:
            for entry in (node.name, "history.json"):
                archive.add(folder / entry, entry, filter=without_owner)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
