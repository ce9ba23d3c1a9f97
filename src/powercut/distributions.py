"""Knows how each family of Linux distributions installs programs and unpacks a kernel."""

import dataclasses
import pathlib
import re

_USUAL_PACKAGES = {"qemu-system-x86_64": "qemu-system-x86", "mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs",
                   "mkfs.btrfs": "btrfs-progs"}


@dataclasses.dataclass(frozen=True)
class Distribution:
    name: str
    install: str
    packages: dict[str, str]  # by program, where they are not the usual ones
    unpack_kernel: tuple[str, ...]

    def advice_to_install(self, programs: list[str]) -> str:
        packages = [(_USUAL_PACKAGES | self.packages).get(program, program) for program in programs]
        return f"Programs are missing. On {self.name}, install them as root:\n  {self.install} {' '.join(packages)}"


_DEBIAN = Distribution(
    "Debian", "apt-get install --no-install-recommends", {"busybox": "busybox-static", "etcd": "etcd-server"},
    ("apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: //p')",
     "dpkg-deb -x linux-image-*.deb kernel"))
_FEDORA = Distribution(
    "Fedora", "dnf install", {"qemu-system-x86_64": "qemu-kvm"},
    ("dnf download kernel-core kernel-modules-core",
     "mkdir kernel; for each in kernel-*.rpm; do rpm2cpio $each | cpio -id -D kernel; done"))
_BY_ID = {
    "debian": _DEBIAN,
    "ubuntu": dataclasses.replace(_DEBIAN, name="Ubuntu", unpack_kernel=(
        "version=$(apt-cache depends linux-image-virtual | sed -n 's/.*Depends: linux-image-//p')",
        "apt-get download linux-image-$version linux-modules-$version",
        "for each in linux-*.deb; do dpkg-deb -x $each kernel; done")),
    "fedora": _FEDORA,
    "rhel": dataclasses.replace(_FEDORA, name="RHEL, with EPEL enabled"),
    "arch": Distribution("Arch", "pacman -S", {},
                         ("mkdir kernel; curl -L $(pacman -Sddp linux) | tar -x --zstd -C kernel",))}


def find_distribution(os_release: pathlib.Path = pathlib.Path("/etc/os-release")) -> Distribution:
    """Returns this machine's, or else one that it is like, or else Debian."""
    text = os_release.read_text(errors="replace") if os_release.exists() else ""
    fields = dict(re.findall(r"^(\w+)=(.*)", text, re.M))
    names = re.findall(r"\w+", f"{fields.get('ID', '')} {fields.get('ID_LIKE', '')}")
    return next((_BY_ID[name] for name in names if name in _BY_ID), _DEBIAN)
