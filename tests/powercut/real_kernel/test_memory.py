"""A node finds the limit of a real cgroup by itself, and lives within it.

The load is that of tests/e2e/machine/test_small_memory.py, made by the tools that can run in the guest.
"""

import pytest
from confined import BENCH, CTL, LIMIT, NODE, booted, events, load_on_host, metric, new_cgroup, start, wait_until

KEYS = 10_000
LISTS = f"{BENCH} range --keys {KEYS} --range-keys {KEYS} --clients 6 --connections 6 --operations 6"


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    data = tmp_path_factory.mktemp("data")
    load_on_host(data, KEYS, 6000, "--random-values")
    with booted(tmp_path_factory.mktemp("memory")) as made:
        made.copy_in(data, "/mnt/data")
        yield made


@pytest.fixture
def shell(rig):
    with new_cgroup(rig.shell):
        yield rig.shell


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
