"""Builds the guest's root: busybox, the host's programs with their libraries, and the kernel's modules."""

import pathlib
import re
import stat
from collections.abc import Iterable
from typing import BinaryIO

from .kernel import Kernel, read_modules
from .processes import run

# It runs each line from the console, and answers with "@@" and the exit code.
_INIT = b"""#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin RAFTKV_POWERCUT_GUEST=1
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev; mount -t cgroup2 cgroup /sys/fs/cgroup
for module in $(find /modules -type f | sort); do insmod $module; done >/insmod.log 2>&1
# XFS then writes back its metadata within a short scenario too, and has less of its log to replay.
sysctl -qew fs.xfs.xfssyncd_centisecs=100
ip link set lo up; stty -echo; echo "@@ 0"
while read -r line; do eval "$line" </dev/null; echo "@@ $?"; done
"""
# The guest has no ld.so.cache, and each distribution's loader looks in other folders. These are links to /lib.
_LIBRARY_FOLDERS = ("lib64", "usr/lib", "usr/lib64")


def _add(archive: BinaryIO, path: str, mode: int, content: bytes = b"") -> None:
    """Appends an entry in cpio's format "newc"."""
    name = path.encode() + b"\0"
    fields = (0, mode, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name), 0)
    for part in (b"070701" + b"".join(b"%08x" % field for field in fields) + name, content):
        archive.write(part)
        archive.write(bytes(-len(part) % 4))


def build(target: pathlib.Path, kernel: Kernel, fs: str, programs: dict[str, pathlib.Path],
          modules: Iterable[str] = ()) -> None:
    files = {f"bin/{name}": path for name, path in programs.items()}
    # ldd fails for a static program, and still lists the others' libraries.
    for library in re.findall(r"(/\S+) \(0x", run("ldd", *programs.values())[1]):
        folder, _, name = library[1:].rpartition("/")
        keeps_its_path = name.startswith("ld-linux") and folder not in _LIBRARY_FOLDERS
        files[f"{folder if keeps_its_path else 'lib'}/{name}"] = pathlib.Path(library)
    folders = {"proc", "sys", "dev", "mnt", "tmp", "modules", "lib", "usr"}
    folders |= {str(parent) for name in files for parent in list(pathlib.Path(name).parents)[:-1]}
    with open(target, "wb") as archive:
        for folder in sorted(folders):
            _add(archive, folder, stat.S_IFDIR | 0o755)
        for folder in sorted(set(_LIBRARY_FOLDERS) - folders):
            _add(archive, folder, stat.S_IFLNK | 0o777, b"/lib")
        _add(archive, "init", stat.S_IFREG | 0o755, _INIT)
        for name, path in files.items():
            _add(archive, name, stat.S_IFREG | 0o755, path.read_bytes())
        wanted = ("virtio_pci", "virtio_blk", "crc32c_generic", fs, *modules)
        for number, (name, module) in enumerate(read_modules(kernel, wanted).items()):
            _add(archive, f"modules/{number:03}-{name}.ko", stat.S_IFREG | 0o644, module)
        _add(archive, "TRAILER!!!", 0)
