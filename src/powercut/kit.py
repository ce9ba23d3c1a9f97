"""Finds the programs and the kernel that a run needs, or says what to install."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import platform
import re
import shutil
from collections.abc import Iterable

from .processes import CannotRun

HELPER = "raftkv-powercut-guest"
DROP_SYNC = "raftkv-powercut-drop-sync.so"
_PACKAGES = {"qemu-system-x86_64": "qemu-system-x86", "busybox": "busybox-static", "etcd": "etcd-server",
             "mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs", "mkfs.btrfs": "btrfs-progs"}
_UNPACK_KERNEL = """  apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: //p')
  dpkg-deb -x linux-image-*.deb kernel"""


@dataclasses.dataclass(frozen=True)
class Kernel:
    image: pathlib.Path
    modules: pathlib.Path


@dataclasses.dataclass(frozen=True)
class Kit:
    kernel: Kernel
    programs: dict[str, pathlib.Path]


def find_kernel(root: pathlib.Path) -> Kernel | None:
    """Returns the newest kernel below `root` that can be read and has its modules."""
    images = sorted(root.glob("boot/vmlinuz-*"), key=lambda path: list(map(int, re.findall(r"\d+", path.name))))
    for image in reversed(images):
        for folder in ("lib/modules", "usr/lib/modules"):
            modules = root / folder / image.name.removeprefix("vmlinuz-")
            if modules.is_dir() and os.access(image, os.R_OK):
                return Kernel(image, modules)
    return None


def find_kit(own_folder: pathlib.Path, bin_folder: pathlib.Path, kernel_root: pathlib.Path, fs: str,
             etcd: Iterable[str]) -> Kit:
    """`etcd` has the name or path of etcd, if the run needs it."""
    if platform.machine() != "x86_64":
        raise CannotRun("this test needs an x86-64 machine")
    programs = {name: bin_folder / name for name in ("raftkvd", "raftkvctl", "raftkv-dump")}
    for name, path in programs.items():
        if not os.access(path, os.X_OK):
            raise CannotRun(f"{bin_folder} has no {name}; install raftkv-server, or name another folder with --bin")
    for name in (HELPER, DROP_SYNC):
        programs[name] = own_folder / name
        if not programs[name].exists():
            raise CannotRun(f"{own_folder} has no {name}; install raftkv-powercut again")

    wanted = {name: name for name in ("qemu-system-x86_64", "busybox", f"mkfs.{fs}")} | {"etcd": each for each in etcd}
    packages = []
    for name, given in wanted.items():
        # An ordinary user's PATH lacks mkfs.
        if found := shutil.which(given, path=os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"):
            programs[name] = pathlib.Path(found).absolute()
        elif given != name:
            raise CannotRun(f"--etcd: {given} is not a program")
        else:
            packages.append(_PACKAGES[name])
    kernel = find_kernel(kernel_root)
    advice = []
    if packages:
        advice.append("Programs are missing. On Debian, install them as root:\n"
                      f"  apt-get install --no-install-recommends {' '.join(packages)}")
    if "etcd-server" in packages:
        advice.append("Only the scenario swap and --system etcd need etcd; --etcd takes one from elsewhere.")
    if kernel is None:
        advice.append(f"{kernel_root} has no readable boot/vmlinuz-VERSION with lib/modules/VERSION. Unpack a kernel, "
                      f"which needs no root, and add --kernel kernel:\n{_UNPACK_KERNEL}")
    if advice or kernel is None:
        raise CannotRun("\n".join(advice))
    return Kit(kernel, programs)
