"""Joins a guest and its disks. One rig records scenarios, and recovers the file system after each cut."""

import os
import pathlib
import shlex
import tarfile

from . import files, initramfs, write_log
from .disk import Disk, read_image
from .guest import Guest
from .judge import Failure
from .kit import HELPER, Kit
from .processes import CannotRun, must
from .write_log import FS_BYTES, SECTOR, Write

# ext4 gets the blocks of a large disk. Its journal is small, so that it wraps around and is quickly replayed.
_MKFS_FLAGS = {"ext4": ("-F", "-b", "4096", "-J", "size=4", "-E", "lazy_itable_init=0"), "xfs": ("-f",),
               "btrfs": ("-f",)}
FILE_SYSTEMS = tuple(_MKFS_FLAGS)
_TRANSFER_BYTES = 512 << 20


class Rig:
    def __init__(self, kit: Kit, fs: str, mount_options: str, folder: pathlib.Path, guest_programs: list[str],
                 memory_mib: int = 1024) -> None:
        self.kit, self.fs, self.folder = kit, fs, folder
        self._mount_options = shlex.quote(mount_options)
        self._log, self._log_read = folder / "log", SECTOR
        self._transfer = folder / "transfer"
        self._is_exporting = False
        folder.mkdir(parents=True)
        self.disk = Disk(folder / "disk")
        self._log.touch()
        with open(self._transfer, "wb") as transfer:
            transfer.truncate(_TRANSFER_BYTES)
        root = folder / "initramfs"
        programs = {name: kit.programs[name] for name in ("busybox", HELPER, *guest_programs)}
        initramfs.build(root, kit.kernel, fs, programs)
        self._guest = Guest(kit, root, self.disk.path, self._log, self._transfer, memory_mib)
        root.unlink()
        self._require("test -b /dev/vdb", "virtio disks (the modules virtio_pci and virtio_blk)", "--kernel")
        self._require(f"grep -qw {fs} /proc/filesystems", fs, "--fs or --kernel")

    def _require(self, test: str, what: str, flags: str) -> None:
        code, said = self._guest.run(f"{test} || {{ cat /insmod.log; false; }}")
        if code != 0:
            self.close()
            modules = self.kit.kernel.modules
            raise CannotRun(f"Linux {modules.name} has no driver for {what}, built in or in {modules}. Install or "
                            "unpack the package with its modules (Ubuntu: linux-modules; RHEL and Fedora: "
                            f"kernel-modules-core), or choose another {flags}\n{said}".strip())

    @property
    def shell(self) -> Guest:
        if self._is_exporting:
            self._is_exporting = False
            self._guest.must("end")
        return self._guest

    def make_file_system(self) -> list[Write]:
        """Returns what the disk then holds."""
        fresh = self.folder / "fresh"
        with open(fresh, "wb") as image:
            image.truncate(FS_BYTES)
        must(self.kit.programs[f"mkfs.{self.fs}"], "-q", *_MKFS_FLAGS[self.fs], fresh)
        writes = list(read_image(fresh))
        fresh.unlink()
        self.disk.clear()
        self.disk.write_flushed(writes)
        self.take_log()
        return writes

    def mount(self) -> None:
        self.shell.must(f"mount -t {self.fs} -o {self._mount_options} /dev/vda /mnt")

    def copy_in(self, source: pathlib.Path, target: str) -> None:
        with open(self._transfer, "r+b") as transfer:
            with tarfile.open(fileobj=transfer, mode="w") as archive:
                archive.add(source, ".")
            records = transfer.tell() // tarfile.RECORDSIZE
        # By itself, busybox's tar would read the whole disk.
        self.shell.must(f"mkdir -p {target} && dd if=/dev/vdb bs={tarfile.RECORDSIZE} count={records} 2>/dev/null | "
                        f"tar xo -C {target}")

    def read_file(self, path: str) -> bytes:
        """Returns a file of the guest. The console would be too slow for a large one."""
        size = int(self.shell.must(f"dd if={path} of=/dev/vdb bs=1M conv=fsync 2>/dev/null && stat -c %s {path}"))
        with open(self._transfer, "rb") as transfer:
            return transfer.read(size)

    def take_log(self) -> bytes:
        """Returns what was logged since the last call. The file system must not be mounted."""
        with open(self._log, "r+b") as log:
            log.seek(self._log_read)
            entries = log.read()
            # QEMU goes on at its own offset, so this only gives the space back.
            os.ftruncate(log.fileno(), 0)
        self._log_read += len(entries)
        return entries

    def recover(self, unflushed: list[Write]) -> list[files.Record]:
        """Returns the files that the kernel finds after a cut that leaves these writes. The disk stays as it was."""
        if not self._is_exporting:
            self._guest.must(f"{HELPER} export {self.fs} {self._mount_options} </dev/console")
            self._is_exporting = True
        self.disk.write_unflushed(unflushed)
        code, said = self._guest.run("next")
        if code != 0:
            self._is_exporting = False
            said += "\n" + self._guest.must("umount /mnt 2>/dev/null; dmesg | tail -n 5")
        recovery = [write for stretch in write_log.parse(self.take_log()) for write in stretch.writes]
        self.disk.take_back(unflushed + recovery)
        if code != 0:
            raise Failure(f"the file system is damaged: {said}")
        with open(self._transfer, "rb") as archive:
            return files.read_records(archive)

    def close(self) -> None:
        self._guest.close()
        self.disk.close()
