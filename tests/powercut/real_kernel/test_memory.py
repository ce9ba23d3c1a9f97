"""A node finds the limit of a real cgroup by itself, and lives within it.

The load is that of tests/e2e/machine/test_small_memory.py, made by the tools that can run in the guest.
"""

import re
import shlex

import pytest
from places import BIN_DIR, KERNEL
from powercut.kit import find_kit
from powercut.nodes import HostNodes, Node
from powercut.processes import must
from powercut.rig import Rig

LIMIT = 256 << 20
GROUP = "/sys/fs/cgroup/node"
KEYS = 10_000
NODE = Node("raftkvd", "127.0.0.1", 1, 1, [])
BENCH = f"raftkv-bench --endpoints {NODE.address}:{NODE.port} --warmup 0 --timeout 600 --random-values --format csv"
CTL = f"raftkvctl --endpoints {NODE.url} --command-timeout 600s --dial-timeout 600s"
LISTS = f"{BENCH} range --keys {KEYS} --range-keys {KEYS} --clients 6 --connections 6 --operations 6"


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    folder = tmp_path_factory.mktemp("memory")
    kit = find_kit(BIN_DIR, BIN_DIR, KERNEL, "ext4", [])
    kit.programs["raftkv-bench"] = BIN_DIR / "raftkv-bench"
    (folder / "data").mkdir()
    with HostNodes(kit, folder / "data") as host:
        host.start(NODE)
        host.wait_for(NODE, "start", "/readyz")
        must(BIN_DIR / "raftkv-bench", *BENCH.split()[1:], "load", "--keys", KEYS, "--value-bytes", 6000)
        host.stop(NODE)
    made = Rig(kit, "ext4", "defaults", folder / "rig", ["raftkvd", "raftkvctl", "raftkv-bench"], memory_mib=2048)
    try:
        made.make_file_system()
        made.mount()
        made.copy_in(folder / "data", "/mnt/data")
        made.shell.must("echo +memory >/sys/fs/cgroup/cgroup.subtree_control")
        yield made
    finally:
        made.close()


@pytest.fixture
def shell(rig):
    # Pages that another group has cached would not count.
    rig.shell.must(f"sync; echo 3 >/proc/sys/vm/drop_caches; mkdir {GROUP}; echo {LIMIT} >{GROUP}/memory.max; "
                   f"echo 0 >{GROUP}/memory.swap.max")
    yield rig.shell
    print(rig.shell.run("tail -n 5 /tmp/node.log")[1])
    rig.shell.must(f"kill -9 $node; wait $node; rmdir {GROUP}")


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


def test_the_lists_get_a_node_killed_that_is_told_of_more_memory(shell):
    start(shell, f"--memory-limit-bytes={64 * LIMIT}")
    shell.run(LISTS)
    assert events(shell)["oom_kill"] > 0


def test_lists_slow_watchers_large_puts_and_backups_do_not_get_the_node_killed(shell):
    start(shell, "--backup-to=/mnt/backup")
    assert metric(shell, "raftkv_memory_limit_bytes") == LIMIT

    # A watcher stops reading once the pipe to sleep is full.
    shell.must(f"for _ in $(seq 20); do wget -qO- '{NODE.url}/v1/watch?from=1' | sleep 3600 & done; "
               f"for _ in 1 2; do {CTL} watch '' --prefix --prev-kv --rev 1 | sleep 3600 & done")
    wait_until(shell, f"wget -qO- {NODE.url}/metrics | grep -q '^raftkv_watches 22'")
    works = {"lists": f"{LISTS} --failures-ok",
             "puts": f"{BENCH} put --keys 4 --value-bytes 1048576 --clients 30 --operations 30 --failures-ok",
             "backup": f"{CTL} snapshot save /tmp/snapshot"}
    shell.must(" ".join(f"{line} >/tmp/{name} 2>&1 & {name}=$!;" for name, line in works.items()) + " true")
    results = {name: shell.run(f"wait ${name}; code=$?; tail -n 2 /tmp/{name}; (exit $code)") for name in works}
    print(results, events(shell))

    assert events(shell)["oom_kill"] == 0 and events(shell)["max"] > 0
    assert {code for code, _ in results.values()} == {0}
    assert metric(shell, "raftkv_watches_behind") > 0
    # Lists and puts may have been refused while they competed, but not now.
    shell.must(f"{BENCH} range --keys {KEYS} --range-keys {KEYS} --clients 1 --operations 1")
    shell.must(f"{BENCH} put --keys 4 --value-bytes 1048576 --clients 1 --operations 2")
    assert events(shell)["oom_kill"] == 0
