"""Finds the programs and the kernel that a run needs, or says what to install."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import platform
import shutil
from collections.abc import Iterable

from .distributions import find_distribution
from .kernel import Kernel, advice_for_unreadable, find_kernel
from .processes import CannotRun

HELPER = "raftkv-powercut-guest"
DROP_SYNC = "raftkv-powercut-drop-sync.so"
QEMU = "qemu-system-x86_64"


@dataclasses.dataclass(frozen=True)
class Kit:
    kernel: Kernel
    programs: dict[str, pathlib.Path]


def _find_program(name: str) -> str | None:
    # An ordinary user's PATH lacks mkfs. RHEL's QEMU is /usr/libexec/qemu-kvm.
    path = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin:/usr/libexec"
    return shutil.which(name, path=path) or (shutil.which("qemu-kvm", path=path) if name == QEMU else None)


def find_kit(own_folder: pathlib.Path, bin_folder: pathlib.Path, kernel_root: pathlib.Path, fs: str,
             etcd: Iterable[str]) -> Kit:
    """`etcd` has the name or path of etcd, if the run needs it."""
    if platform.machine() != "x86_64":
        raise CannotRun("this test needs an x86-64 machine")
    # ldd finds a program's own libraries only from where it really is, not from a link such as /usr/bin/raftkvd.
    programs = {name: (bin_folder / name).resolve() for name in ("raftkvd", "raftkvctl", "raftkv-dump")}
    for name, path in programs.items():
        if not os.access(path, os.X_OK):
            raise CannotRun(f"{bin_folder} has no {name}; install raftkv-server, or name another folder with --bin")
    for name in (HELPER, DROP_SYNC):
        programs[name] = own_folder / name
        if not programs[name].exists():
            raise CannotRun(f"{own_folder} has no {name}; install raftkv-powercut again")

    wanted = {name: name for name in (QEMU, "busybox", f"mkfs.{fs}")} | {"etcd": each for each in etcd}
    missing = []
    for name, given in wanted.items():
        if found := _find_program(given):
            programs[name] = pathlib.Path(found).absolute()
        elif given != name:
            raise CannotRun(f"--etcd: {given} is not a program")
        else:
            missing.append(name)
    kernel, distribution = find_kernel(kernel_root), find_distribution()
    advice = [distribution.advice_to_install(missing)] if missing else []
    if "etcd" in missing:
        advice.append("Only the scenario swap and --system etcd need etcd; --etcd takes one from elsewhere.")
    if kernel is None:
        advice.append(advice_for_unreadable(kernel_root) or f"{kernel_root} has no lib/modules/VERSION with a vmlinuz "
                      "in it or a boot/vmlinuz-VERSION.")
        advice.append("\n  ".join(["Unpack a kernel if you have none that you can read. That needs no root. Then add "
                                   "--kernel kernel:", *distribution.unpack_kernel]))
    if advice or kernel is None:
        raise CannotRun("\n".join(advice))
    return Kit(kernel, programs)
