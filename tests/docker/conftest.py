"""Debian 13's Docker in raftkv-powercut's virtual machine, which has no network device: `make test-docker`."""

import contextlib
import os
import pathlib
import shutil
import subprocess

import pytest
from powercut import initramfs
from powercut.guest import Guest
from powercut.kernel import find_kernel
from powercut.kit import Kit

REPO = pathlib.Path(__file__).resolve().parents[2]
MODULES = ("overlay bridge br_netfilter veth iptable_filter iptable_nat iptable_raw xt_addrtype xt_conntrack "
           "xt_MASQUERADE xt_nat xt_tcpudp nf_conntrack_netlink xfrm_user").split()
# Containers can't be made from the initial root, so the guest moves to a disk, and answers from there.
INIT = """#!/busybox sh
export PATH=/usr/sbin:/usr/bin:/tools HOME=/root
/busybox mkdir -p /tools /proc /sys /dev /run /tmp /root; /busybox --install -s /tools; ln -s /run /var/run
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev; mount -t cgroup2 cgroup /sys/fs/cgroup
ln -s iptables-legacy /usr/sbin/iptables; touch /etc/resolv.conf
echo "@@ 0"
while read -r line; do eval "$line" </dev/null >/tmp/said 2>&1; code=$?; cat /tmp/said; echo "@@ $code"; done
"""


def make_disk(disk, root):
    for folder in ("bin", "sbin", "lib", "lib64"):
        (root / "usr" / folder).mkdir(parents=True)
        (root / folder).symlink_to(f"usr/{folder}")
    subprocess.run([REPO / "scripts/private-apt", "--suite", "trixie", "--with-depends", "unpack", root,
                    "docker.io", "docker-cli", "docker-compose", "iptables", "busybox-static"], check=True)
    shutil.copy(root / "usr/bin/busybox", root)
    (root / "init").write_text(INIT)
    (root / "init").chmod(0o755)
    image = os.environ.get("IMAGE") or max((REPO / "build/image").glob("raftkv-*[0-9].tar"), key=os.path.getmtime)
    shutil.copy(image, root / "image.tar")
    for file in (REPO / "compose.yaml", *pathlib.Path(__file__).parent.glob("*.yaml")):
        shutil.copy(file, root)
    subprocess.run(["/sbin/mkfs.ext4", "-q", "-d", root, disk, "8G"], check=True)


@pytest.fixture(scope="session")
def guest(tmp_path_factory):
    """Its shell has the image's name in $IMAGE."""
    folder = tmp_path_factory.mktemp("docker")
    make_disk(folder / "disk", folder / "root")
    kit = Kit(find_kernel(REPO / "build/kernel"), {"qemu-system-x86_64": shutil.which("qemu-system-x86_64")})
    initramfs.build(folder / "initramfs", kit.kernel, "ext4", {"busybox": folder / "root/busybox"}, MODULES)
    for unused in ("logged", "log"):
        (folder / unused).write_bytes(bytes(4096))
    files = (folder / name for name in ("initramfs", "logged", "log", "disk"))
    with contextlib.closing(Guest(kit, *files, memory_mib=2048)) as machine:
        machine.must("mount -t ext4 /dev/vdb /mnt && exec switch_root /mnt /init </dev/console")
        # dockerd would give its own containerd too little time to start.
        for daemon, ready in (("containerd", "successfully booted"), ("dockerd --ip6tables=false", "API listen on")):
            log = f"/tmp/{daemon.split()[0]}.log"
            machine.must(f"{daemon} >{log} 2>&1 & until grep -qs '{ready}' {log} || ! kill -0 $!; do sleep 1; done; "
                         f"cat {log}; kill -0 $!")
        machine.must("export IMAGE=" + machine.must("docker load -q -i /image.tar").split()[-1])
        print("\n" + machine.must("docker --version"), "with KVM" if machine.uses_kvm else "under emulation")
        yield machine
    shutil.rmtree(folder)
