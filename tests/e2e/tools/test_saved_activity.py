"""The plots and slow requests from before a crash: on the restarted member, and in its directory."""

import base64
import shutil
import time

import pytest
from harness import auth, gateway
from harness.dump import dumped, fingerprint, raftkv_dump, run_dump
from harness.slow_disk import SlowDisk
from harness.tools import asked, run_raftkvctl, wait_for_event
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(180)]

ALL_ARE_SLOW = {"warning_unary_request_duration": "1ns"}
AS_ROOT = f"--user=root:{auth.ROOT_PASSWORD}"


def puts(requests):
    return [each for each in requests if each.get("method") == "Put"]


def keys(requests):
    return [each["key_text"] for each in puts(requests)]


def wait_until_saved(node, key):
    def is_saved():
        return key in keys(run_dump("slow", node.data_dir, codes=(0, 1, 2))[1])

    wait_until(is_saved, f"the put of {key} is saved", 60, 0.2)


def wait_for_sample(node):
    """Waits until a sample is saved that was begun after this call."""
    now_ms = time.time() * 1000
    wait_until(lambda: any(each["time_ms"] // 10_000 > now_ms // 10_000 for each in samples(node)),
               "the next sample is saved", 60, 0.5)


def samples(node):
    return [each for each in run_dump("plots", node.data_dir, codes=(0, 2))[1] if each["type"] == "sample"]


def test_plots_survive_a_crash_and_the_loss_of_the_database(make_cluster):
    node = make_cluster(1).start().nodes[0]
    wait_until(lambda: samples(node), "the first sample is saved", 60, 0.2)
    for _ in range(50):
        node.client.put(b"k", b"v")
    wait_for_sample(node)
    starts, terms = [node.metric("process_start_time_seconds")], [node.status().raftTerm]
    node.kill()
    before = samples(node)
    assert sum(now["requests_per_second"] * (now["time_ms"] - last["time_ms"]) / 1000
               for last, now in zip(before, before[1:])) == pytest.approx(50)
    for figure in ("request_p99_ms", "sync_p99_ms", "cpu_percent", "memory_bytes", "disk_bytes"):
        assert any(each[figure] for each in before), figure

    node.start().wait_ready()
    starts.append(node.metric("process_start_time_seconds"))
    terms.append(node.status().raftTerm)
    wait_until(lambda: len(samples(node)) > len(before), "the new run has a sample", 60, 0.2)
    [trend] = gateway.get(node, "/v3/raftkv/recent", {"subject": "TRENDS"})["trends"]
    [earlier] = trend["earlier_runs"]
    assert [int(each["time_ms"]) for each in earlier["reports"]] == [each["time_ms"] for each in before]
    assert int(trend["reports"][0]["time_ms"]) > before[-1]["time_ms"]
    node.stop()

    shutil.rmtree(node.db_dir)
    files = fingerprint(node.data_dir)
    stored = dumped("plots", node.data_dir)
    assert [each["time_ms"] / 1000 for each in stored["start"]] == pytest.approx(starts, abs=0.002)
    assert [each["term"] for each in stored["election"]] == terms
    assert stored["sample"][len(before)]["requests_per_second"] is None
    text = raftkv_dump("plots", node.data_dir, "--since=1h")
    assert text.startswith("TIME") and text.count(" started\n") == 2 and f"was elected in term {terms[1]}" in text
    assert raftkv_dump("plots", node.data_dir, "--until=1h") == "0 rows\n"
    assert fingerprint(node.data_dir) == files
    (node.data_dir / "raftkv.plots").unlink()
    assert "newer than 0.4" in raftkv_dump("plots", node.data_dir, code=2)


def test_slow_requests_survive_a_crash_with_their_permissions_and_without_secrets(make_cluster):
    cluster = make_cluster(1, bcrypt_cost=4, **ALL_ARE_SLOW).start()
    [node] = cluster.nodes
    user = node.client.with_metadata(*auth.secure(cluster))
    for key in (b"a/\x1b[2J\n", b"w"):  # u may write w, but not read it
        user.put(key, b"confidential")
    node.client.put(b"hidden", b"confidential")
    wait_until_saved(node, "hidden")
    before = puts(asked(node, "slow", AS_ROOT)["slow"])
    node.kill()

    for live, stored in zip(before, puts(dumped("slow", node.data_dir)["slow"]), strict=True):
        assert {**stored, "member": node.name} == {**live, "type": "slow", "directory": str(node.data_dir)}
    assert "Put a/\\x1b[2J\\n\n    from u@127.0.0.1:" in raftkv_dump("slow", node.data_dir)
    file = node.data_dir / "raftkv.slow"
    content = b"".join(base64.b64decode(line.split()[-1]) for line in file.read_bytes().split(b"\n")[:-1])
    assert b"Authenticate" in content and file.stat().st_mode & 0o077 == 0
    assert [secret for secret in {*auth.secrets, "confidential"} if secret.encode() in content] == []

    node.start().wait_ready()
    assert puts(asked(node, "slow", AS_ROOT)["slow"]) == before
    assert keys(asked(node, "slow", f"--user=u:{auth.PASSWORD}")["slow"]) == [r"a/\x1b[2J\n", ""]
    assert b"remembers only" not in run_raftkvctl([node], "slow", AS_ROOT).stderr


def test_a_damaged_or_torn_line_costs_only_its_request(make_cluster):
    node = make_cluster(1, **ALL_ARE_SLOW).start().nodes[0]
    for key in (b"first", b"damaged", b"last"):
        node.client.put(key, b"")
    node.stop()
    file = node.data_dir / "raftkv.slow"
    lines = [line.swapcase() if b"damaged" in base64.b64decode(line.split()[-1]) else line
             for line in file.read_bytes().splitlines()]
    file.write_bytes(b"\n".join([*lines, lines[0][:40]]))
    assert keys(run_dump("slow", node.data_dir, codes=[1])[1]) == ["first", "last"]
    node.start().wait_ready().client.put(b"new", b"")
    wait_for_event(node, "a part of raftkv.slow is lost damaged_lines=1")
    node.stop()
    assert keys(dumped("slow", node.data_dir)["slow"]) == ["first", "last", "new"]


def test_no_request_waits_for_a_file_that_hangs(make_cluster):
    cluster = make_cluster(1, **ALL_ARE_SLOW)
    [node] = cluster.nodes
    disk = SlowDisk(node)
    cluster.before_close.append(disk.heal)
    disk.hang("writes", suffix="raftkv.slow")
    cluster.start()
    node.client.put(b"first", b"")
    wait_until(lambda: disk.delayed_calls, "the write hangs", 60)
    node.client.put(b"second", b"")
    assert keys(asked(node, "slow")["slow"]) == ["first", "second"]
    assert gateway.get(node, "/v3/raftkv/recent", {"subject": "TRENDS"})["trends"][0]["elections"]
    disk.heal()
    wait_until_saved(node, "second")
