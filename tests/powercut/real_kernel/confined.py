"""Runs a node in a cgroup of the guest, on data that was written on the host, where that is much faster."""

import contextlib
import pathlib
import re
import shlex
import shutil

from places import BIN_DIR, KERNEL
from powercut.kit import find_kit
from powercut.nodes import HostNodes, Node
from powercut.processes import must
from powercut.rig import Rig

LIMIT = 256 << 20
GROUP = "/sys/fs/cgroup/node"
NODE = Node("raftkvd", "127.0.0.1", 1, 1, [])
ADDRESS = f"{NODE.address}:{NODE.port}"
BENCH = f"raftkv-bench --endpoints {ADDRESS} --warmup 0 --timeout 600 --random-values --format csv"
CTL = f"raftkvctl --endpoints {NODE.url} --command-timeout 600s --dial-timeout 600s"


def _kit():
    kit = find_kit(BIN_DIR, BIN_DIR, KERNEL, "ext4", [])
    kit.programs.update({"raftkv-bench": BIN_DIR / "raftkv-bench", "curl": pathlib.Path(shutil.which("curl"))})
    return kit


@contextlib.contextmanager
def on_host(data, node=NODE):
    """Runs the node with its directory in `data`, and kills it in the end."""
    with HostNodes(_kit(), data) as host:
        host.start(node)
        host.wait_for(node, "start", "/readyz")
        yield host


def load_on_host(data, keys, value_bytes, *flags):
    with on_host(data) as host:
        must(BIN_DIR / "raftkv-bench", "load", "--endpoints", ADDRESS, "--timeout", 600, "--keys", keys,
             "--value-bytes", value_bytes, *flags)
        host.stop(NODE)


@contextlib.contextmanager
def booted(folder):
    programs = ["raftkvd", "raftkvctl", "raftkv-bench", "curl"]
    with contextlib.closing(Rig(_kit(), "ext4", "defaults", folder / "rig", programs, memory_mib=2048)) as rig:
        rig.make_file_system()
        rig.mount()
        rig.shell.must("echo +memory >/sys/fs/cgroup/cgroup.subtree_control")
        yield rig


@contextlib.contextmanager
def new_cgroup(shell):
    # Pages that another group has cached would not count.
    shell.must(f"sync; echo 3 >/proc/sys/vm/drop_caches; mkdir {GROUP}; echo {LIMIT} >{GROUP}/memory.max; "
               f"echo 0 >{GROUP}/memory.swap.max")
    try:
        yield shell
    finally:
        print(shell.run(f"tail -n 5 /tmp/node.log; grep oom_kill {GROUP}/memory.events")[1])
        shell.must(f"kill -9 $node; wait $node; rmdir {GROUP}")


def wait_until(shell, condition):
    shell.must(f"(for _ in $(seq 300); do {condition} && exit; kill -0 $node || exit; sleep 1; done; false)")


def start(shell, *flags):
    line = shlex.join(["raftkvd", *NODE.arguments("/mnt/data", 1000), *flags])
    shell.must(f"(echo 0 >{GROUP}/cgroup.procs; exec {line}) >/tmp/node.log 2>&1 & node=$!")
    wait_until(shell, f"wget -qO/dev/null {NODE.url}/health 2>/dev/null")


def events(shell):
    return {name: int(count) for name, count in re.findall(r"(\w+) (\d+)", shell.must(f"cat {GROUP}/memory.events"))}


def metric(shell, name):
    return float(shell.must(f"wget -qO- {NODE.url}/metrics | sed -n 's/^{name} //p'"))
