"""File systems that a test can fill."""

import os
import subprocess


def free_bytes(path):
    info = os.statvfs(path)
    return info.f_bavail * info.f_frsize


def small_file_system(path, mib=512):
    """A file system of its own where that is allowed, so that nothing else fills or frees it."""
    path.mkdir()
    done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m", "tmpfs", path],
                          capture_output=True, check=False)
    return done.returncode == 0
