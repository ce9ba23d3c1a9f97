"""File systems that a test can fill, and the files that a node keeps there."""

import os
import subprocess


def free_bytes(path):
    info = os.statvfs(path)
    return info.f_bavail * info.f_frsize


def small_file_system(path, mib=512, inodes=None):
    """A file system of its own where that is allowed, so that nothing else fills or frees it."""
    path.mkdir()
    options = f"size={mib}m" + (f",nr_inodes={inodes}" if inodes else "")
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", path], capture_output=True, check=False)
    return done.returncode == 0


def logged_bytes(wal):
    """Returns the size of a WAL file, without the zeros that are written ahead of the log."""
    block, header = 32768, 7  # src/store/files/wal_format.h
    data, end = wal.read_bytes().rstrip(b"\0"), 0
    # The last chunk may end with zeros of its own.
    while end < len(data):
        room = block - end % block
        end += room if room < header else header + int.from_bytes(data[end + 4:end + 6], "little")
    return end
