"""A member's disk that a test can slow down or hang while the member runs.

raftkvd gets a preloaded library. etcd bypasses the C library, so its data goes on a FUSE file system,
where reads that the page cache answers are never slow.
"""

import os
import struct
import subprocess

from harness.cluster import BIN_DIR, spawn
from harness.wait import wait_until

# The file is a DiskDelays (src/torture/faults/disk_delays.h). "names" are opens, renames and deletions.
KINDS = ("syncs", "writes", "reads", "names")
_COUNT_AT, _SUFFIX_AT, _FILE_BYTES = 32, 40, 64
_HANG_S = 24 * 3600


class SlowDisk:
    """Make it before the node starts. It is as fast as ever until slow() or hang()."""

    def __init__(self, node):
        self._path = node.cluster.dir / f"{node.name}.delays"
        self._path.write_bytes(bytes(_FILE_BYTES))
        if node.cluster.etcd:
            self._mount(node)
            return
        environment = {**os.environ, **node.own_environment}
        node.own_environment.update(
            LD_PRELOAD=f"{BIN_DIR}/raftkv-torture-slow-disk.so {environment.get('LD_PRELOAD', '')}",
            ASAN_OPTIONS=f"verify_asan_link_order=0:{environment.get('ASAN_OPTIONS', '')}",
            RAFTKV_TORTURE_DATA=str(node.data_dir.resolve()), RAFTKV_TORTURE_DELAYS=str(self._path))

    def slow(self, seconds, *kinds, suffix=""):
        """Adds `seconds` to each call of `kinds` (default: all) on files that end in `suffix`, and to no other."""
        assert set(kinds) <= set(KINDS), kinds
        delays = [round(seconds * 1e6) if kind in (kinds or KINDS) else 0 for kind in KINDS]
        with open(self._path, "r+b") as file:
            os.pwrite(file.fileno(), struct.pack("23sx", suffix.encode()), _SUFFIX_AT)
            os.pwrite(file.fileno(), struct.pack("4q", *delays), 0)

    def hang(self, *kinds, suffix=""):
        self.slow(_HANG_S, *kinds, suffix=suffix)

    def heal(self):
        """Calls that are waiting go on too."""
        self.slow(0)

    @property
    def delayed_calls(self):
        """How many calls have been held up so far, including those that still wait."""
        return struct.unpack_from("q", self._path.read_bytes(), _COUNT_AT)[0]

    def _mount(self, node):
        real, log = node.data_dir.with_suffix(".real"), node.data_dir.with_suffix(".fuse.log")
        for directory in (real, node.data_dir):
            directory.mkdir(mode=0o700)
        process = spawn([BIN_DIR / "raftkv-torture-disk", real, node.data_dir], log,
                        env={**os.environ, "RAFTKV_TORTURE_DELAYS": str(self._path)})

        def unmount():
            self.heal()  # A process can't die while it waits for FUSE.
            node.kill()
            while process.poll() is None:
                process.terminate()
                try:
                    process.wait(1)
                except subprocess.TimeoutExpired:
                    continue  # libfuse can overlook a signal

        node.cluster.before_close.append(unmount)
        wait_until(lambda: node.data_dir.is_mount() or process.poll() is not None, "FUSE is mounted")
        assert process.poll() is None, f"can't mount with FUSE: {log.read_text()}"
