"""Debian's kernel and QEMU, arranged as other distributions have theirs."""

import os
import shutil
import subprocess

import pytest
from places import KERNEL
from powercut.kernel import find_kernel, read_modules
from tool import powercut


def kernel_like_arch(root, *wanted):
    """Its image is beside the modules, which are packed with zstd."""
    kernel = find_kernel(KERNEL)
    folder = root / "usr/lib/modules" / kernel.modules.name
    folder.mkdir(parents=True)
    shutil.copy(kernel.image, folder / "vmlinuz")
    for name, module in read_modules(kernel, wanted).items():
        subprocess.run(["zstd", "-qo", folder / f"{name}.ko.zst"], input=module, check=True)
    return root


def test_with_zstd_modules_and_a_qemu_without_blklogwrites(tmp_path, monkeypatch):
    qemu = tmp_path / "qemu-system-x86_64"
    qemu.write_text('#!/bin/sh\ncase "$*" in\n*format=help) echo "Supported formats: file nbd raw";;\n'
                    f'*driver=blklogwrites*) exit 1;;\n*) exec {shutil.which(qemu.name)} "$@";;\nesac\n')
    qemu.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    flags = ("--kernel", kernel_like_arch(tmp_path, "virtio_pci", "virtio_blk", "crc32c_generic", "xfs"), "--fs", "xfs",
             "--scenarios", "first-start", "--cuts", 8, "--dir", tmp_path)
    code, said = powercut(*flags)
    assert code == 0 and "8 cuts, 0 failed" in said
    code, said = powercut(*flags, "--lying-disk")
    assert code == 1 and "FAIL: first-start, cut" in said


@pytest.mark.parametrize("modules, missing", [((), "virtio disks"), (("virtio_pci", "virtio_blk"), "btrfs")])
def test_a_missing_driver_is_named(tmp_path, modules, missing):
    code, said = powercut("--kernel", kernel_like_arch(tmp_path, *modules), "--fs", "btrfs", "--scenarios", "puts")
    assert code == 2 and f"has no driver for {missing}" in said
