"""What docs/use/crash-testing.md promises about any program. test_crash_testing_page.py runs its examples."""

import json
import os
import signal
import subprocess
import sys

import pytest
from harness.cluster import BIN_DIR
from harness.wait import wait_until
from torture_verdicts import assert_passed, doubts

pytestmark = [pytest.mark.deadline(120), pytest.mark.insecure("types the manual's commands")]

# Writes, renews a lease and watches on one gRPC connection, and prints what the faults do to it.
_GRPC_CLIENT = """
import os, threading, time, grpc
from etcd3 import etcdrpc as rpc
first = grpc.insecure_channel(os.environ["RAFTKV_ENDPOINTS"])
[member] = rpc.ClusterStub(first).MemberList(rpc.MemberListRequest()).members
channel = grpc.insecure_channel(member.clientURLs[0].removeprefix("http://"))
kv, leases = rpc.KVStub(channel), rpc.LeaseStub(channel)

def watch(revision=0):
    while True:
        request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k", start_revision=revision))
        try:
            for response in rpc.WatchStub(channel).Watch(iter([request]), wait_for_ready=True):
                if response.compact_revision:
                    print("compacted")
                    revision = 0
                    break
                revision = revision or response.header.revision + 1
                for event in response.events:
                    revision = event.kv.mod_revision + 1
        except grpc.RpcError:
            pass

threading.Thread(target=watch).start()
lease = acknowledged = 0
while True:
    try:
        lease = lease or leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=2)).ID
        if next(leases.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]))).TTL <= 0:
            print("expired")
            lease = 0
        before = kv.Put(rpc.PutRequest(key=b"k", prev_kv=True)).prev_kv.version
        if before > acknowledged:
            print("applied without a response")
        acknowledged = before + 1
    except grpc.RpcError:
        pass
    time.sleep(0.1)
"""


def start(tmp_path, *args):
    return subprocess.Popen(
        [BIN_DIR / "raftkv-torture", "--dir", tmp_path / "run", "--nodes", "1", "--lease-holders", "0",
         "--lockers", "0", *map(str, args)], env={**os.environ, "CTL": f"{BIN_DIR}/raftkvctl --command-timeout=60s"})


def run(tmp_path, *args):
    code = start(tmp_path, *args).wait()
    report = json.loads((tmp_path / "run/report.json").read_text())
    assert code == report["exit_code"]
    return report


def printed(report):
    return [line["text"] for line in report["program"]["timeline"] if line["source"] == "program"]


def test_a_grpc_client_that_discovers_the_members_feels_the_faults(tmp_path):
    report = run(tmp_path, "--faults", "lost-response,pause-program,stale-watch", "--rounds", 1, "--check", "true",
                 "--", sys.executable, "-c", _GRPC_CLIENT)
    assert_passed(report)
    assert {"applied without a response", "expired", "compacted"} <= set(printed(report))


def test_a_kill_between_two_writes_fails_the_next_start(tmp_path):
    script = """test ! -e "$RAFTKV_STATE_DIR/half" || exit 7
                while :; do touch "$RAFTKV_STATE_DIR/half"; $CTL put a b; rm "$RAFTKV_STATE_DIR/half"; sleep .3; done"""
    report = run(tmp_path, "--faults", "kill-program", "--", "sh", "-c", script)
    assert (report["failed"], report["program"]["failure"]) == ("application", "program exited with code 7")


def test_a_suite_that_writes_late_and_fails_late_is_not_cut_short(tmp_path):
    script = """$CTL get a; sleep 1
                etcdctl --dial-timeout=60s --command-timeout=60s put a b || { sleep 6; exit 1; }"""
    report = run(tmp_path, "--faults", "program", "--rounds", 1, "--repeat", "--", "sh", "-c", script)
    assert (report["failed"], report["program"]["failure"]) == ("application", "program exited with code 1")


def test_a_node_that_ends_by_itself_is_the_stores_failure(tmp_path):
    node = tmp_path / "node"
    node.write_text(f'#!/bin/sh\necho $$ > "$0.pid"\nexec {BIN_DIR}/raftkvd "$@"\n')
    node.chmod(0o755)
    report = run(tmp_path, "--faults", "none", "--raftkvd", node, "--check", "false", "--",
                 "sh", "-c", '$CTL put a b; kill "$(cat "$0.pid")"; sleep 600', node)
    assert (report["exit_code"], report["failed"]) == (1, "store")


def test_a_suite_that_compacts_is_repeated_and_does_not_confuse_the_checks(tmp_path):
    script = r"""$CTL compaction "$($CTL put a b -w json | sed -E 's/.*"revision": ?"?([0-9]+).*/\1/')" || exit 1
                 echo >> "$RAFTKV_STATE_DIR/runs"; sleep .3; test "$(wc -l < "$RAFTKV_STATE_DIR/runs")" -lt 4"""
    report = run(tmp_path, "--faults", "none", "--watchers", 4, "--repeat", "--", "sh", "-c", script)
    assert (report["failed"], report["problems"], report["program"]["successes"]) == ("application", [], 3)


@pytest.mark.parametrize("flags, script, doubt", [
    (["--faults", "none"], "$CTL put a b", None),
    (["--faults", "stale-watch"], "$CTL put a b", "stale-watch had no effect, because the program watched nothing"),
    (["--faults", "none", "--check", "./missing"], "$CTL put a b", "could not run --check"),
    (["--faults", "none"], "$CTL del --prefix t", "covers the keys of the store's checks")])
def test_a_program_that_exits_ends_the_run(flags, script, doubt, tmp_path):
    report = run(tmp_path, *flags, "--", "sh", "-c", script)
    if doubt is None:
        assert_passed(report)
    else:
        [why] = doubts(report)
        assert report["exit_code"] == 3 and doubt in why


def test_a_program_that_only_prints_proves_nothing_and_breaks_no_report(tmp_path):
    report = run(tmp_path, "--faults", "program", "--check", "true", "--",
                 "sh", "-c", r'cat; seq 20000; printf "<script>\377\033[2J %s" "$0" >&2', "[a,b]")
    assert report["exit_code"] == 3 and "never called the store" in doubts(report)[0]
    assert printed(report)[-1] == r"<script>\xff\x1b[2J [a,b]" and len(printed(report)) < 1000
    page = (tmp_path / "run/report.html").read_text()
    assert "&lt;script" in page and "<script" not in page
    assert (tmp_path / "run/program.log").read_bytes().count(b"\n") == 20001


@pytest.mark.parametrize("number, code", [(signal.SIGINT, 3), (signal.SIGKILL, -signal.SIGKILL)])
def test_not_even_a_daemon_outlives_the_run(number, code, tmp_path):
    file = tmp_path / "run/program/pids"
    script = '(setsid sleep 600 & echo $$ $! > "$RAFTKV_STATE_DIR/pids"); exec sleep 600'
    with start(tmp_path, "--faults", "none", "--", "sh", "-c", script) as torture:
        try:
            pids = wait_until(lambda: file.exists() and file.read_text().split(), "the program runs", 60)
        finally:
            torture.send_signal(number)
    assert torture.returncode == code
    wait_until(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in pids), "its processes are gone")


def test_what_can_not_be_done_is_refused(tmp_path, capfd):
    for args, said in ((["--"], "name the program"),
                       (["--check", "true"], "--check: name the program"),
                       (["--faults", "lost-response"], "name the program"),
                       (["--", "no such program"], "in PATH"),
                       (["--", tmp_path], "not an executable file"),
                       (["--copies", "0", "--", "true"], "--copies"),
                       (["--secure", "--", "true"], "--secure: not with a COMMAND"),
                       (["--endpoints", "127.0.0.1:1", "--", "true"], "--endpoints: not with a COMMAND")):
        assert start(tmp_path, *args).wait() == 2 and said in capfd.readouterr().err
