"""--backup-to, and raftkvctl backup list, verify and restore."""

import concurrent.futures
import shutil
import signal
import socket
import time

import pytest
from harness.backups import QUICK, backup_findings, moment, restored, series_in, values, verified, wait_backed_up
from harness.clock import set_clock
from harness.slow_disk import SlowDisk
from harness.tiers import assert_below
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until
from harness.waiting import begin_empty


def test_another_member_goes_on_without_a_gap(make_cluster, tmp_path):
    place = tmp_path / "backup"
    # Members delete nearly all of their log, unless the backup needs it.
    cluster = make_cluster(3, backup_to=place, snapshot_catchup_entries=0, replay_entries_max=5, **QUICK).start()
    wait_backed_up(cluster.leader())
    states = []
    for turn in range(3):
        leader = cluster.leader()
        for i in range(20):
            revision = leader.client.put(b"k/%d" % i, b"%d" % turn).header.revision
        leader.client.delete(b"k/%d" % turn)
        states.append((revision, values(leader), moment()))
        leader.client.put(b"last", b"%d" % turn)
        leader.kill()
        cluster.leader_other_than(leader)
        leader.start().wait_ready()
    wait_backed_up(cluster.follower())
    [series] = verified(place, cluster.leader())
    assert len(series["spans"]) == 1 and not series["faults"]
    assert "equal those of the running cluster" in series["checks"][-1]
    revision, state, when = states[1]
    assert restored(place, "--to", when) == state
    assert restored(place, "--to", revision) == {**state, b"k/1": b"1"}
    assert restored(place) == values(cluster.leader())
    for to, message, code in (("1h ago", "does not hold", 1), ("01/02/2027", "no time", 2)):
        assert message in raftkvctl([], "backup", "restore", place, "--to", to, "--out", tmp_path / "f", code=code)


def test_a_missing_key_is_not_called_missing_data(make_cluster, tmp_path):
    place, key = tmp_path / "backup", tmp_path / "key"
    key.write_text("ab" * 32)
    wait_backed_up(make_cluster(1, backup_to=place, backup_key_file=key, **QUICK).start().nodes[0])
    for arguments in (["list", place], ["restore", place, "--to", "1s ago", "--out", tmp_path / "f"]):
        done = run_raftkvctl([], "backup", *arguments)
        said = (done.stdout + done.stderr).decode()
        assert done.returncode == 1 and "give its key with --backup-key-file" in said
        assert "does not hold" not in said and "Nothing can be restored" not in said


@pytest.mark.parametrize("harm", ["missing", "cut", "altered", "missing at the end"])
def test_a_bad_file_is_named_with_the_last_good_moment(make_cluster, tmp_path, harm):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, **QUICK).start().nodes[0]
    for value in (b"1", b"2", b"3"):
        wait_backed_up(node)
        node.client.put(b"k", value)
    node.stop()  # which backs up the last write
    bad = sorted(place.glob("*/changes/*"))[-1 if harm == "missing at the end" else -2]
    good_revision, good_value = (3, b"2") if harm == "missing at the end" else (2, b"1")
    content = bad.read_bytes()
    bad.unlink()
    if harm in ("cut", "altered"):
        bad.write_bytes(content[:-1] if harm == "cut" else content[:20] + bytes([content[20] ^ 1]) + content[21:])
    done = run_raftkvctl([], "backup", "restore", place, "--data-dir", tmp_path / "new", "--initial-cluster-token", "x")
    assert done.returncode == 1 and bad.name in done.stderr.decode() and not (tmp_path / "new").exists()
    assert f"--to {good_revision}" in done.stderr.decode()
    [series] = series_in(place, command="verify")
    assert bad.name in series["faults"][0] and series["spans"][-1]["to_revision"] == good_revision
    assert restored(place, "--to", good_revision) == {b"k": good_value}


def test_retention_keeps_what_restores_need_and_a_damaged_copy_is_passed_over(make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, backup_full_every="500ms", backup_retention="3s", **QUICK).start().nodes[0]
    wait_backed_up(node)
    first = sorted(place.glob("*/full/*.snap"))[0]
    wait_until(lambda: node.client.put(b"k", b"%f" % time.time()) and not first.exists(), "the first copy is deleted",
               30, poll_s=0.1)
    state = values(node)
    wait_backed_up(node)
    deleted_by = time.time()
    node.stop()
    [series] = series_in(place, command="verify")
    [span] = series["spans"]
    assert not series["faults"] and span["from_ms"] / 1000 <= deleted_by - 3 and series["full_copies"] > 1
    newest = sorted(place.glob("*/full/*.snap"))[-1]
    newest.write_bytes(newest.read_bytes()[:100])
    assert newest.name in series_in(place, command="verify")[0]["faults"][0]
    assert restored(place) == state


def test_a_place_that_goes_away_holds_up_nothing_and_is_reported(make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, snapshot_catchup_entries=0, replay_entries_max=5, backup_log_bytes="200KiB",
                        backup_lag="1500ms").start().nodes[0]
    wait_backed_up(node)
    assert "can be restored from" in backup_findings(node)[0]["fact"]
    place.rename(tmp_path / "away")
    for i in range(20):
        node.client.put(b"short/%d" % i, b"v")
    wait_until(lambda: backup_findings(node)[0]["level"] == "problem", "doctor reports the backup")
    assert node.metric("raftkv_backup_age_seconds") > 1.5 and node.metric("raftkv_backup_failures_total") > 0
    (tmp_path / "away").rename(place)
    wait_backed_up(node)
    assert len(series_in(place)) == 1

    # Past the limit, the log is cut as if there were no backup.
    place.rename(tmp_path / "away")
    kept_from = node.client.status().raftIndex
    wait_until(lambda: node.client.put(b"long", bytes(50_000))
               and node.metric("raftkv_raft_first_index") > kept_from + 2,
               "the log is cut", poll_s=0.05)
    (tmp_path / "away").rename(place)
    wait_backed_up(node)
    assert [series["faults"] for series in verified(place, node)] == [[], []]
    assert restored(place) == values(node)

    node.pause()  # or it would write new files into a folder that is being removed
    for series in place.iterdir():
        shutil.rmtree(series)
    node.resume()
    wait_until(lambda: list(place.glob("*/full/*.snap")), "an emptied place gets a new copy")


@pytest.mark.perf
@pytest.mark.best_of_five
def test_a_place_that_never_answers_holds_up_neither_writes_nor_the_log_nor_a_stop(make_cluster):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        node = make_cluster(1, backup_to="s3://bucket/p", backup_s3_access_key="a", backup_s3_secret_key="b",
                            backup_s3_endpoint=f"http://127.0.0.1:{silent.getsockname()[1]}", backup_log_bytes="200KiB",
                            snapshot_catchup_entries=0, replay_entries_max=5, **QUICK).nodes[0]
        node.own_environment["no_proxy"] = "127.0.0.1"
        node.start().wait_ready()
        wait_until(lambda: node.client.put(b"k", bytes(50_000)) and node.metric("raftkv_raft_first_index") > 10
                   and node.metric("raftkv_backup_age_seconds") > 0.6, "the log is cut, and the age grows", poll_s=0.05)
        assert backup_findings(node)[0]["level"] != "ok"
        code, seconds = node.stop()
        assert code == 0
        assert_below(seconds, 5, "seconds to stop", loose=7)  # A stop that ignores the silence waits for 7 s.


def test_a_stop_finishes_the_backup_while_a_merge_hangs(make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, backup_lag="10m").nodes[0]
    disk = SlowDisk(node)
    node.start().wait_ready()
    for number in range(50):
        node.client.put(b"old/%d" % number, bytes(1000))
    raftkvctl([node], "backup", "now")
    node.client.invoke("Maintenance/Defragment")
    # A stop does wait for flushes and their reads. After this one, only a merge reads the table of the keys from disk.
    wait_until(lambda: node.metric("raftkv_log_flushes_total"), "the log is flushed")
    [table] = [path for path in node.db_dir.glob("*.sst") if b"raft_" not in path.read_bytes()]
    disk.hang("reads", suffix=table.name)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        try:
            threads.submit(node.client.invoke, "Maintenance/Defragment")
            wait_until(lambda: disk.delayed_calls, "the merge hangs")
            node.client.put(b"new", b"v")
            node.signal(signal.SIGTERM)
            wait_until(lambda: b"new" in restored(place), "the backup has the last write")
        finally:
            disk.heal()
    assert node.process.wait(30) == 0


def test_a_cluster_made_anew_with_the_same_flags_does_not_continue_the_old_backup(make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, **QUICK).nodes[0]
    moments = {}
    for key in (b"old", b"new"):
        shutil.rmtree(node.data_dir, ignore_errors=True)
        wait_backed_up(node.start().wait_ready() if key == b"old" else begin_empty(node))
        node.client.put(key, b"v")
        moments[key] = moment()
        node.stop()
    assert len(series_in(place)) == 2
    assert restored(place, "--to", moments[b"old"]) == {b"old": b"v"}
    assert "--series" in raftkvctl([], "backup", "restore", place, "--to", 2, "--out", tmp_path / "f", code=2)


def test_an_encrypted_backup_needs_its_key(make_cluster, tmp_path):
    place, key, other = tmp_path / "backup", tmp_path / "key", tmp_path / "other"
    key.write_text("ab" * 32 + "\n")
    other.write_text("cd" * 32)
    node = make_cluster(1, backup_to=place, backup_key_file=key, **QUICK).start().nodes[0]
    node.client.put(b"secret", b"plain text")
    wait_backed_up(node)
    node.stop()
    assert not any(b"plain text" in path.read_bytes() for path in place.rglob("*") if path.is_file())
    for flags in ([], ["--key-file", other]):
        assert "key" in raftkvctl([], "backup", "restore", place, "--out", tmp_path / "f", *flags, code=1)
    assert restored(place, "--backup-key-file", key) == {b"secret": b"plain text"}


def value_at(node, when):
    return raftkvctl([node], "get", "k", "--print-value-only", "--at", when).strip()


@pytest.mark.insecure("no certificate is valid by that clock")
def test_a_leader_with_a_wrong_clock_gives_revisions_the_right_time(make_cluster, tmp_path):
    cluster = make_cluster(3, backup_to=tmp_path / "backup", **QUICK)
    wrong = cluster.nodes[0]
    set_clock(wrong, 365 * 86400)
    cluster.start()
    if cluster.leader() is not wrong:
        raftkvctl(cluster.nodes, "move-leader", f"{wrong.status().header.member_id:x}")
    wait_until(lambda: 0 < wrong.metric("raftkv_backup_restorable_timestamp_seconds") < time.time() + 1,
               "the backup has the right time")
    wrong.client.put(b"k", b"before")
    when = moment()
    wrong.client.put(b"k", b"after")
    assert [value_at(node, when) for node in cluster.nodes] == ["before"] * 3
    wait_backed_up(wrong)
    assert restored(tmp_path / "backup", "--to", when) == {b"k": b"before"}


@pytest.mark.parametrize("days", [365, -365])
def test_a_wrong_clock_of_a_single_node_has_no_lasting_effect(make_cluster, days):
    node = make_cluster(1).nodes[0]
    set_clock(node, 0)
    node.start().wait_ready()
    moments = {}
    for value, ahead in (("right", 0), ("wrong", days * 86400), ("mended", 0)):
        applied = node.client.status().raftIndex
        set_clock(node, ahead)
        if moments:
            wait_until(lambda: node.client.status().raftIndex > applied, "the node has noted the new time")
        node.client.put(b"k", value.encode())
        moments[value] = moment()
    assert value_at(node, moments.pop("mended")) == "mended"
    # The time of the write between these moments is an estimate, so each has to be confirmed.
    for value, when in moments.items():
        refusal = raftkvctl([node], "get", "k", "--at", when, code=1)
        assert value_at(node, refusal.split("give --at ")[1].strip()) == value
