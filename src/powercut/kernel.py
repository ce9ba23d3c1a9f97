"""Finds a kernel where the distributions keep it, and reads its modules."""

from __future__ import annotations

import dataclasses
import gzip
import lzma
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import zlib
from collections.abc import Iterable, Iterator

from .processes import CannotRun

_MODULE_NAME = re.compile(r"([\w-]+)\.ko(\.(xz|gz|zst))?")


@dataclasses.dataclass(frozen=True)
class Kernel:
    image: pathlib.Path
    modules: pathlib.Path


def _kernels(root: pathlib.Path) -> Iterator[Kernel]:
    """Yields the newest first. Fedora, RHEL and Arch keep the image beside the modules."""
    folders = [*root.glob("lib/modules/*"), *root.glob("usr/lib/modules/*")]
    for modules in sorted(folders, key=lambda path: list(map(int, re.findall(r"\d+", path.name))), reverse=True):
        for image in (root / f"boot/vmlinuz-{modules.name}", modules / "vmlinuz"):
            # Path.is_file would raise an error where only root may enter /boot.
            if os.path.isfile(image):
                yield Kernel(image, modules)


def find_kernel(root: pathlib.Path) -> Kernel | None:
    """Returns the newest kernel below `root` that can be read and has its modules."""
    return next((kernel for kernel in _kernels(root) if os.access(kernel.image, os.R_OK)), None)


def advice_for_unreadable(root: pathlib.Path) -> str:
    """Says how to use a kernel that only root may read, as on Ubuntu. Returns "" if there is no kernel at all."""
    if not (kernel := next(_kernels(root), None)):
        return ""
    return (f"You may not read {kernel.image}. Copy it, and add --kernel kernel:\n"
            f"  mkdir -p kernel/boot kernel/lib && ln -s {shlex.quote(str(kernel.modules.parent))} kernel/lib/\n"
            f"  sudo cat {shlex.quote(str(kernel.image))} >kernel/boot/vmlinuz-{kernel.modules.name}")


def _read_module(path: pathlib.Path) -> bytes:
    try:
        if path.suffix == ".xz":
            return lzma.decompress(path.read_bytes())
        if path.suffix == ".gz":
            return gzip.decompress(path.read_bytes())
        if path.suffix == ".zst":
            if not shutil.which("zstd"):
                raise CannotRun(f"can't unpack {path}; install the package zstd")
            return subprocess.run(["zstd", "-d"], input=path.read_bytes(), capture_output=True, check=True).stdout
    except (lzma.LZMAError, gzip.BadGzipFile, zlib.error, EOFError, subprocess.CalledProcessError) as error:
        raise CannotRun(f"{path} is damaged; install or unpack the kernel again") from error
    return path.read_bytes()


def read_modules(kernel: Kernel, wanted: Iterable[str]) -> dict[str, bytes]:
    """Returns them by name, in an order in which they load. An unpacked package has no modules.dep to ask."""
    paths = {found[1].replace("-", "_"): path for path in kernel.modules.rglob("*.ko*")
             if (found := _MODULE_NAME.fullmatch(path.name))}
    ordered = {}

    def add(name: str) -> None:
        # What has no file was added before, or may be built in: the booted kernel will show.
        if path := paths.pop(name.replace("-", "_"), None):
            module = _read_module(path)
            for needed in b",".join(re.findall(rb"\0depends=([\w,-]*)", module)).decode().split(","):
                add(needed)
            ordered[name] = module

    for name in wanted:
        add(name)
    return ordered
