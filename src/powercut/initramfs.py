"""Builds the guest's root: busybox, the host's programs with their libraries, and the kernel's modules."""

import gzip
import lzma
import pathlib
import re
import stat
from collections.abc import Iterable
from typing import BinaryIO

from .kit import Kernel
from .processes import CannotRun, run

# It runs each line from the console, and answers with "@@" and the exit code.
_INIT = b"""#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin RAFTKV_POWERCUT_GUEST=1
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev; mount -t cgroup2 cgroup /sys/fs/cgroup
for module in /modules/*; do insmod $module 2>/dev/null; done
# XFS then writes back its metadata within a short scenario too, and has less of its log to replay.
sysctl -qew fs.xfs.xfssyncd_centisecs=100
ip link set lo up; stty -echo; echo "@@ 0"
while read -r line; do eval "$line" </dev/null; echo "@@ $?"; done
"""


def _read_module(path: pathlib.Path) -> bytes:
    if path.suffix == ".xz":
        return lzma.decompress(path.read_bytes())
    if path.suffix == ".gz":
        return gzip.decompress(path.read_bytes())
    if path.suffix != ".ko":
        raise CannotRun(f"can't unpack {path}; use one of Debian's kernels with --kernel")
    return path.read_bytes()


def _modules(kernel: Kernel, wanted: Iterable[str]) -> list[bytes]:
    """Returns them in an order in which they load. An unpacked package has no modules.dep to ask."""
    paths = {path.name.partition(".")[0].replace("-", "_"): path for path in kernel.modules.rglob("*.ko*")}
    ordered = []

    def add(name: str) -> None:
        # What has no file is built in, or was added before.
        if path := paths.pop(name.replace("-", "_"), None):
            module = _read_module(path)
            for needed in b",".join(re.findall(rb"\0depends=([\w,-]*)", module)).decode().split(","):
                add(needed)
            ordered.append(module)

    for name in wanted:
        add(name)
    return ordered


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
        # The guest has no ld.so.cache, so a library must be where the loader always looks.
        is_loader = "/ld-linux" in library
        files[library[1:] if is_loader else "lib/" + library.rpartition("/")[2]] = pathlib.Path(library)
    folders = {"proc", "sys", "dev", "mnt", "tmp", "modules"}
    folders |= {str(parent) for name in files for parent in list(pathlib.Path(name).parents)[:-1]}
    with open(target, "wb") as archive:
        for folder in sorted(folders):
            _add(archive, folder, stat.S_IFDIR | 0o755)
        _add(archive, "init", stat.S_IFREG | 0o755, _INIT)
        for name, path in files.items():
            _add(archive, name, stat.S_IFREG | 0o755, path.read_bytes())
        wanted = ("virtio_pci", "virtio_blk", "crc32c_generic", fs, *modules)
        for number, module in enumerate(_modules(kernel, wanted)):
            _add(archive, f"modules/{number:03}.ko", stat.S_IFREG | 0o644, module)
        _add(archive, "TRAILER!!!", 0)
