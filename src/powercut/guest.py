"""Runs a virtual machine in QEMU, with one processor, two disks and no network device."""

import os
import pathlib
import re
import select
import socket
import subprocess
import threading
import time

from . import nbd
from .kit import QEMU, Kit
from .processes import CannotRun, run, spawn

# Most of these only save time under emulation. Code at a random address would be translated at each start.
_KERNEL_FLAGS = ("console=ttyS0 loglevel=1 panic=-1 mitigations=off nokaslr init_on_alloc=0 cryptomgr.notests "
                 "norandmaps no_timer_check tsc=reliable")


def _option(path: pathlib.Path) -> str:
    return str(path).replace(",", ",,")


class Guest:
    """Each write and flush of `disk` is appended to `log`. Files come and go through `transfer`."""

    def __init__(self, kit: Kit, initramfs: pathlib.Path, disk: pathlib.Path, log: pathlib.Path,
                 transfer: pathlib.Path, memory_mib: int) -> None:
        self.uses_kvm = os.access("/dev/kvm", os.R_OK | os.W_OK)
        self._disk, self._log = disk, log
        # RHEL's QEMU has only a few block drivers.
        self._qemu_can_log = "blklogwrites" in run(kit.programs[QEMU], "-drive", "format=help")[1]
        command = [
            kit.programs[QEMU], "-smp", 1, "-m", memory_mib, "-nodefaults", "-no-user-config",
            "-nic", "none", "-display", "none", "-serial", "stdio", "-no-reboot",
            "-kernel", kit.kernel.image, "-initrd", initramfs, "-append", _KERNEL_FLAGS,
            # Merged requests could reach the log in another order than the guest has sent them.
            "-device", "virtio-blk-pci,drive=logged,write-cache=on,discard=off,write-zeroes=off,request-merging=off,"
            "ioeventfd=off",
            "-drive", f"file={_option(transfer)},format=raw,if=none,id=transfer,cache=unsafe",
            "-device", "virtio-blk-pci,drive=transfer"]
        if self.uses_kvm:
            try:
                # Within another virtual machine, KVM may open and then hang.
                self._boot(*command, "-accel", "kvm", "-cpu", "host", seconds=20)
                return
            except CannotRun:
                self.uses_kvm = False
        # Emulating a newer processor's vector instructions is slower than doing without.
        self._boot(*command, "-accel", "tcg", "-cpu", "Westmere")

    def _boot(self, *command: object, seconds: float = 600) -> None:
        console = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        if self._qemu_can_log:
            drive = ("driver=blklogwrites,node-name=logged,log-sector-size=512,"
                     f"file.driver=file,file.filename={_option(self._disk)},file.cache.no-flush=on,"
                     f"log.driver=file,log.filename={_option(self._log)},log.cache.no-flush=on")
            self._process = spawn(*command, "-blockdev", drive, **console)
        else:
            server, client = socket.socketpair()
            threading.Thread(target=nbd.serve, args=(server, self._disk, self._log), daemon=True).start()
            with client:
                drive = f"driver=nbd,node-name=logged,server.type=fd,server.str={client.fileno()}"
                self._process = spawn(*command, "-blockdev", drive, pass_fds=[client.fileno()], **console)
        self._answer(seconds)

    def _answer(self, seconds: float) -> tuple[int, str]:
        assert self._process.stdout
        console, text, end = self._process.stdout.fileno(), b"", time.monotonic() + seconds
        while not (found := re.search(rb"@@ (\d+)\r?\n", text)):
            is_ready = select.select([console], [], [], max(0, end - time.monotonic()))[0]
            if not (more := os.read(console, 65536) if is_ready else b""):
                self.close()
                raise CannotRun("the virtual machine does not answer: " + text[-1000:].decode(errors="replace"))
            text += more
        return int(found[1]), text[:found.start()].decode(errors="replace").replace("\r", "").strip()

    def run(self, line: str, seconds: float = 900) -> tuple[int, str]:
        """Returns the exit code and the output of one line of shell."""
        assert self._process.stdin
        try:
            self._process.stdin.write(line.encode() + b"\n")
        except BrokenPipeError as error:
            raise CannotRun("the virtual machine has ended") from error
        return self._answer(seconds)

    def must(self, line: str) -> str:
        code, said = self.run(line)
        if code != 0:
            raise CannotRun(f"this failed in the virtual machine: {line}\n{said[-2000:]}")
        return said

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
