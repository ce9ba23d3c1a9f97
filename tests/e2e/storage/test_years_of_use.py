"""History is compacted across restarts, and doctor says what will fill the disk."""

import json
import os
import re
import time

import pytest
from harness import auth
from harness.clock import SHIM, set_clock
from harness.tools import raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only


def single_node(make_cluster, **flags):
    cluster = make_cluster(1, **flags)
    cluster.start()
    return cluster.nodes[0]


def restart(node):
    node.kill()
    node.start()
    node.wait_ready()


def compacted(node):
    return node.metric("raftkv_compact_revision")


def findings(node, *flags):
    """Returns doctor's findings by check. It must exit with 0."""
    return {each["check"]: each for each in json.loads(raftkvctl([node], "doctor", "-w", "json", *flags))}


def test_a_node_that_restarts_more_often_than_the_retention_compacts_but_never_early(make_cluster):
    node = single_node(make_cluster, auto_compaction_retention="3s")
    node.client.put(b"k", b"old")
    before = time.monotonic()
    revision = node.client.put(b"k", b"new").header.revision

    def run_briefly_without_writes():
        restart(node)
        time.sleep(1)
        return compacted(node) == revision

    wait_until(run_briefly_without_writes, "the history is compacted", 10)
    assert time.monotonic() - before >= 3


def test_a_number_of_revisions_is_kept_from_the_start_on(make_cluster):
    node = single_node(make_cluster, auto_compaction_mode="revision", auto_compaction_retention=5)
    for _ in range(20):
        revision = node.client.put(b"k", b"v").header.revision
    restart(node)
    wait_until(lambda: compacted(node) == revision - 5, "the history is compacted", 5)


@pytest.mark.skipif(not SHIM.exists(), reason="built with sanitizers, so without the shim")
@pytest.mark.insecure("no certificate is valid by that clock")
def test_a_clock_that_is_a_year_ahead_after_a_restart_costs_no_history(make_cluster):
    node = single_node(make_cluster, auto_compaction_retention="1h")
    first = node.client.put(b"k", b"old").header.revision
    node.client.put(b"k", b"new")
    set_clock(node, 365 * 24 * 3600)
    for _ in range(2):  # The second start finds a calendar that has followed the clock.
        restart(node)
        applied = node.status().raftIndex
        wait_until(lambda: node.status().raftIndex >= applied + 2, "the leader has saved its clock")
    assert node.client.range(b"k", revision=first).kvs[0].value == b"old"


def test_doctor_says_when_the_disk_will_be_full_and_why(make_cluster, tmp_path):
    node = single_node(make_cluster)
    begin = time.monotonic()
    node.client.compact(node.client.put(b"/app/secret-name", b"").header.revision)
    assert findings(node)["forecast"]["fact"].startswith("not checked") or time.monotonic() - begin >= 10

    def write_and_ask():
        for _ in range(10):
            node.client.put(b"/app/secret-name", os.urandom(100_000))
            node.client.put(b"/quiet/key", b"v")
        return "unknown" not in findings(node)["forecast"]

    wait_until(write_and_ask, "there is a forecast", 30, poll_s=0.5)
    restart(node)
    said = wait_until(lambda: "unknown" not in (now := findings(node))["forecast"] and now, "it is known again")
    assert re.fullmatch(r"at the rate of the last \d+ s, the disk of n1 will be full in about .*, mostly in old "
                        r'versions; 100% of that is under the prefix "/app/secret-name"', said["forecast"]["fact"])
    assert said["forecast"]["level"] == said["history"]["level"] == "warning"
    assert "--auto-compaction-retention" in said["history"]["advice"]

    def bundle_with_forecast():
        (tmp_path / "bundle").unlink(missing_ok=True)
        raftkvctl([node], "doctor", "--bundle", tmp_path / "bundle")
        return "will be full" in (text := (tmp_path / "bundle").read_text()) and text

    # While a busy member lags in applying, doctor makes no forecast.
    assert "secret-name" not in wait_until(bundle_with_forecast, "the bundle has the forecast")
    auth.secure(node.cluster)
    as_user = ("--user", f"u:{auth.PASSWORD}")
    for_user = wait_until(lambda: "unknown" not in (now := findings(node, *as_user)["forecast"]) and now["fact"],
                          "a user gets the forecast")
    assert "will be full" in for_user and "secret-name" not in for_user
