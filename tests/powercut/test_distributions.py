"""raftkv-powercut works with the kernel and the QEMU of each distribution, or says what to do."""

import gzip
import lzma
import os
import shutil
import socket
import struct
import subprocess

import pytest
from powercut import nbd, write_log
from powercut.distributions import find_distribution
from powercut.kernel import Kernel, advice_for_unreadable, find_kernel, read_modules
from powercut.processes import CannotRun

NEEDS_ZSTD = pytest.mark.skipif(not shutil.which("zstd"), reason="needs zstd")
PACKED = [".ko.xz", ".ko.gz", pytest.param(".ko.zst", marks=NEEDS_ZSTD)]
PACK = {".ko": bytes, ".ko.xz": lzma.compress, ".ko.gz": gzip.compress,
        ".ko.zst": lambda data: subprocess.check_output(["zstd"], input=data)}


def make(root, *names):
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name)


@pytest.mark.parametrize("image, other", [
    ("boot/vmlinuz-6.8.0-31-generic", "lib/modules/6.8.0-31-generic/modules.builtin"),
    ("lib/modules/5.14.0-427.el9.x86_64/vmlinuz", "lib/modules/5.14.0-70.el9.x86_64/vmlinuz"),
    ("usr/lib/modules/6.9.7-arch1-1/vmlinuz", "boot/vmlinuz-linux")])
def test_the_kernel_is_found(tmp_path, image, other):
    make(tmp_path, image, other)
    assert find_kernel(tmp_path).image == tmp_path / image


def test_the_advice_for_an_unreadable_kernel_works(tmp_path, monkeypatch):
    root = tmp_path / "a root"
    make(root, "boot/vmlinuz-6.8", "lib/modules/6.8/xfs.ko")
    # A file's mode would not stop a test that runs as root.
    monkeypatch.setattr(os, "access", lambda path, _: root not in path.parents)
    assert find_kernel(root) is None
    commands = advice_for_unreadable(root).partition("\n")[2].replace("sudo ", "")
    subprocess.run(["sh", "-ec", commands], cwd=tmp_path, check=True)
    copy = find_kernel(tmp_path / "kernel")
    assert copy.image.read_text() == "boot/vmlinuz-6.8" and list(read_modules(copy, ["xfs"])) == ["xfs"]


@pytest.mark.parametrize("ending", [".ko", *PACKED])
def test_modules_are_unpacked_after_those_that_they_need(tmp_path, ending):
    modules = {"lib-crc": b"\0depends=\0", "xfs": b"\0depends=built_in,lib-crc\0"}
    for name, module in modules.items():
        (tmp_path / (name + ending)).write_bytes(PACK[ending](module))
    assert list(read_modules(Kernel(None, tmp_path), ["virtio_blk", "xfs"]).items()) == list(modules.items())


@pytest.mark.parametrize("ending", PACKED)
def test_a_damaged_module_is_named(tmp_path, ending):
    (tmp_path / f"xfs{ending}").write_bytes(PACK[ending](b"a module")[:-6])
    with pytest.raises(CannotRun, match=f"xfs{ending} is damaged"):
        read_modules(Kernel(None, tmp_path), ["xfs"])


def test_a_missing_zstd_is_named(tmp_path, monkeypatch):
    make(tmp_path, "xfs.ko.zst")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(CannotRun, match="install the package zstd"):
        read_modules(Kernel(None, tmp_path), ["xfs"])


@pytest.mark.parametrize("release, name, command", [
    ("ID_LIKE=debian\nID=ubuntu", "Ubuntu", "qemu-system-x86 busybox-static"),
    ('ID="rocky"\nID_LIKE="rhel centos fedora"', "RHEL", "dnf install qemu-kvm busybox"),
    ("ID=arch", "Arch", "pacman -S qemu-system-x86 busybox"), ("", "Debian", "apt-get")])
def test_the_advice_fits_the_distribution(tmp_path, release, name, command):
    (tmp_path / "os-release").write_text(release)
    advice = find_distribution(tmp_path / "os-release").advice_to_install(["qemu-system-x86_64", "busybox"])
    assert name in advice and command in advice


def test_a_disk_over_nbd_logs_as_qemu_does(tmp_path):
    def request(kind, offset=0, size=0):
        return struct.pack(">IHHQQI", 0x25609513, 0, kind, 7, offset, size)

    disk, log, data = tmp_path / "disk", tmp_path / "log", b"a" * 512
    disk.write_bytes(bytes(1024))
    log.touch()
    client, server = socket.socketpair()
    with client, client.makefile("rb") as replies:
        options = b"".join(b"IHAVEOPT" + struct.pack(">II", option, 0) for option in (8, 1))
        client.sendall(b"\0\0\0\1" + options + request(1, 512, 512) + data + request(3) + request(0, 0, 1024))
        client.shutdown(socket.SHUT_WR)
        nbd.serve(server, disk, log)
        assert replies.read().endswith(3 * struct.pack(">IIQ", 0x67446698, 0, 7) + bytes(512) + data)
    assert [each.writes for each in write_log.parse(log.read_bytes()[512:])] == [[(512, data)], []]
