"""raftkv-torture: a short run must pass, and a run on a disk that lies must not."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import time

import pytest
from harness.cluster import BIN_DIR
from harness.tiers import bounds_apply, generous, unavailable
from harness.wait import wait_until

pytestmark = pytest.mark.insecure("the tool starts its own nodes")

_SEED = int(os.environ.get("RAFTKV_SEED", 7))
_SECONDS = int(os.environ.get("RAFTKV_TORTURE_SECONDS", 50))
_ALL = {"kill", "pause", "cut", "delay", "power", "clock", "disk", "wipe"}
_SICK = {"slow", "hang", "thin"}


# raftkvd, but for one thing: where its data is gone it starts a cluster anew, and serves.
_FORGETFUL = """#!/bin/bash
for flag; do
  case $flag in
    --help) exec RAFTKVD --help ;;
    --data-dir=*) data=${flag#*=} ;;
    --name=*) name=${flag#*=} ;;
    --initial-advertise-peer-urls=*) url=${flag#*=} ;;
  esac
done
started=${data%/data}.started
if [ -e "$started" ] && [ ! -e "$data" ]; then
  for flag; do
    shift
    case $flag in
      --initial-cluster=*) flag=--initial-cluster=$name=$url ;;
      --initial-cluster-state=*) flag=--initial-cluster-state=new ;;
      --backup-*) continue ;;  # the backup would tell it of its cluster
    esac
    set -- "$@" "$flag"
  done
fi
touch "$started"
exec RAFTKVD "$@"
"""


# raftkvctl, but for one thing: asked for a time, it restores the end of the backup.
_IGNORES_TIMES = """#!/bin/bash
for flag; do
  shift
  [[ $flag == --to=@* ]] || set -- "$@" "$flag"
done
exec RAFTKVCTL "$@"
"""


# Stands in for raftkvd. It answers the calls with which a run begins, and then acts as the variable THEN says.
_STAND_IN = """#!/usr/bin/python3
import concurrent.futures, os, pathlib, signal, sys, time, grpc
flags = dict(flag.split("=", 1) for flag in sys.argv[1:] if "=" in flag)
# A file, because threads share this state, and it must outlast a restart.
then, set_up = os.environ["THEN"], pathlib.Path(sys.argv[0] + ".set-up")

def answer(method, request, context):
    if "Auth/" in method and (set_up.exists() or then == "times out"):
        context.abort(grpc.StatusCode.UNAVAILABLE, "etcdserver: request timed out")
    if method.endswith("/Status") or request == b"\\n\\7torture" or "Auth/" in method:
        if method.endswith("/AuthEnable"):
            set_up.touch()
        return b""
    if then == "gives up":
        time.sleep(1)  # so that the run has stood still at least once
        print("none of the other members in --initial-cluster answers", flush=True)
        os._exit(1)
    os.kill(os.getpid(), signal.SIGKILL)

class Handler(grpc.GenericRpcHandler):
    def service(self, call):
        return grpc.unary_unary_rpc_method_handler(lambda *args: answer(call.method, *args))

server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), [Handler()])
address = flags["--listen-client-urls"].partition("://")[2]
if "--cert-file" in flags:
    pair = [open(flags[name], "rb").read() for name in ("--key-file", "--cert-file")]
    server.add_secure_port(address, grpc.ssl_server_credentials([pair]))
else:
    server.add_insecure_port(address)
server.start()
server.wait_for_termination()
"""


def torture(directory, *args, timeout_s=240, preload="64KiB"):
    if preload is not None:
        args += ("--preload-bytes", preload)
    done = subprocess.run(
        [BIN_DIR / "raftkv-torture", "--dir", directory, *map(str, args)],
        capture_output=True, text=True, timeout=timeout_s, check=False)
    print(done.stdout, done.stderr)
    return done


def assert_nothing_wrong(done):
    """A busy machine may keep a run from proving enough (exit code 3), but never makes it fail."""
    assert done.returncode in ((0,) if bounds_apply() else (0, 3)), done.stdout[-3000:] + done.stderr
    assert "checker: OK" in done.stdout and "PROBLEM" not in done.stdout, done.stdout[-3000:]
    assert not re.search(r"^E\d{4} ", done.stderr, re.M), done.stderr  # gRPC's own log


def has_shim():
    return (BIN_DIR / "raftkv-torture-shim.so").exists()


@pytest.mark.perf
def test_slow_and_hanging_disks_and_thin_links(tmp_path):
    done = torture(tmp_path / "run", "--seed", _SEED, "--seconds", 10, "--rate", 100, "--no-backup",
                   "--faults", ",".join(_SICK))
    assert_nothing_wrong(done)
    faults = json.loads((tmp_path / "run/report.json").read_text())["faults"]
    assert done.returncode == 3 or {fault["name"] for fault in faults} == _SICK
    assert any("calls that waited" in fault["what"] for fault in faults)


@pytest.mark.deadline(_SECONDS + 210)
@pytest.mark.perf
def test_a_run_with_every_fault_passes(tmp_path):
    done = torture(tmp_path / "run", "--seed", _SEED, "--seconds", _SECONDS,
                   timeout_s=_SECONDS + 200)
    assert_nothing_wrong(done)
    report = json.loads((tmp_path / "run/report.json").read_text())
    assert report["verdict"] == "OK" and report["problems"] == []
    assert report["operations"]["ok"] > 0 and report["faults"]
    if bounds_apply():
        assert report["operations"]["ok"] > 20 * _SECONDS
        assert len(report["faults"]) >= _SECONDS // 8
    # What this machine can't do is left out, and said; everything else must have come.
    left_out = {line.split(":")[0] for line in report["left_out"]}
    assert left_out <= ({"disk"} if has_shim() else {"disk", "power", "clock"})
    assert set(report["enabled"]) == (_ALL | _SICK if _SECONDS >= 120 else _ALL) - left_out
    if done.returncode == 0:
        assert "PASS" in done.stdout
        assert {fault["name"] for fault in report["faults"]} == set(report["enabled"])
        assert report["power"]["taken_back"] > 0 or "power" in left_out
        assert report["backup"]["revisions"] > 0 and report["backup"]["times"] > 0
    page = (tmp_path / "run/report.html").read_text()
    assert "<svg" in page and not re.search(r"(src|href)=", page)
    # The file says what was judged: another look at it comes to the same.
    check = subprocess.run([BIN_DIR / "raftkv-check", tmp_path / "run/history.jsonl"],
                           capture_output=True, text=True, timeout=200, check=False)
    assert check.returncode == 0, check.stdout


@pytest.mark.deadline(180)
@pytest.mark.perf
def test_a_run_with_tls_users_and_four_event_loops_passes(tmp_path):
    done = torture(tmp_path / "run", "--seed", _SEED, "--seconds", 30, "--secure", "--faults", "kill,pause,cut,wipe",
                   "--node-flag=--processors=8", timeout_s=170)
    assert_nothing_wrong(done)
    changes = re.search(r"users, roles and passwords changed (\d+) time", done.stdout)
    assert done.returncode == 3 or int(changes[1]) > 0, done.stdout[-3000:]


@pytest.mark.deadline(150)
@pytest.mark.quiet  # it needs that processor for itself
def test_the_links_of_five_nodes_fit_on_one_processor(tmp_path):
    # A power cut or a kill of all has every node call every other at once, again and again.
    cpu = min(os.sched_getaffinity(0))
    done = subprocess.run(  # with fewer descriptors than it takes, unless it asks for more
        ["prlimit", "--nofile=200:", "taskset", "-c", str(cpu), BIN_DIR / "raftkv-torture", "--dir", tmp_path / "run",
         "--nodes", "5", "--clients", "30", "--rate", "300", "--seconds", "8", "--seed", "4242",
         "--faults", "kill,cut", "--preload-bytes", "0"],
        capture_output=True, text=True, timeout=140, check=False)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr


@pytest.mark.deadline(120)
def test_what_the_program_holds_up_itself_is_not_held_against_the_nodes(tmp_path):
    with subprocess.Popen(
            [BIN_DIR / "raftkv-torture", "--dir", tmp_path / "run", "--seed", "1", "--preload-bytes", "0",
             "--seconds", "4", "--faults", "delay"], stdout=subprocess.PIPE, text=True) as run:
        while run.poll() is None:  # its nodes go on: only the links and the clients stand still
            run.send_signal(signal.SIGSTOP)
            time.sleep(0.15)
            run.send_signal(signal.SIGCONT)
            time.sleep(0.15)
        said = run.stdout.read()
    assert run.returncode == 3, said
    assert re.search(r"NOT PROVEN: .*late for \d+% of the time.* take fewer --nodes", said), said


@pytest.mark.parametrize("then, flags, said", [
    ("is killed", [], "no operation succeeded"),
    ("is killed", ["--secure"], "users could not be changed"),
    ("times out", ["--secure"], "too slow for this run.* can't turn authentication on"),
    ("gives up", [], "too slow for this run.* ended by itself")])
def test_what_the_machine_keeps_from_being_done_is_not_held_against_the_nodes(then, flags, said, tmp_path):
    program = tmp_path / "stand-in"
    program.write_text(_STAND_IN)
    program.chmod(0o755)
    with open(tmp_path / "out", "w") as out, subprocess.Popen(
            [BIN_DIR / "raftkv-torture", "--dir", tmp_path / "run", "--nodes", "1", "--faults", "none", "--raftkvd",
             program, "--preload-bytes", "0", *flags], env={**os.environ, "THEN": then}, stdout=out, stderr=out) as run:
        while then != "is killed" and run.poll() is None:  # as on a machine that is too slow
            run.send_signal(signal.SIGSTOP)
            time.sleep(0.15)
            run.send_signal(signal.SIGCONT)
            time.sleep(0.02)
    output = (tmp_path / "out").read_text()
    assert run.returncode == 3 and "PROBLEM" not in output, output
    assert re.search(f"NOT PROVEN: .*{said}", output, re.S), output


def test_a_comparison_is_not_proven_if_the_machine_kills_a_node(tmp_path):
    done = torture(tmp_path / "run", "--nodes", 1, "--faults", "none", "--compare", "--start", "sh -c 'kill -KILL $$'")
    assert done.returncode == 3 and "nothing to compare" in done.stderr


@pytest.mark.skipif(not has_shim(), reason="built with sanitizers, so without the shim")
@pytest.mark.deadline(200)
@pytest.mark.perf
def test_a_disk_that_lies_is_found_out(tmp_path):
    done = torture(tmp_path / "run", "--seed", 1, "--seconds", 30, "--faults", "power",
                   "--lying-disk", "--check-time-s", 30, timeout_s=generous(190))
    if done.returncode == 3 and not bounds_apply():
        # On a busy machine, nodes that stand still prove nothing. The run still must not pass.
        assert "NOT PROVEN" in done.stdout + done.stderr
        return
    assert done.returncode == 1, done.stdout[-3000:] + done.stderr
    assert "FAIL; again: raftkv-torture --seed 1" in done.stdout
    # Where enough of a fence or a log is left, the nodes find out themselves what is gone, and stand
    # still rather than answer; it depends on what the cut left. Watches may notice first.
    noticed = re.search(r"^PROBLEM: .*(does not serve|ended|watch|event|histor)", done.stdout, re.M)
    illegal = "checker: ILLEGAL" in done.stdout
    assert illegal or noticed, done.stdout[-3000:]
    assert illegal == (tmp_path / "run/report.violation.html").exists()


@pytest.mark.deadline(120)
def test_a_member_that_starts_without_its_data_is_found_out(tmp_path):
    program = tmp_path / "forgetful"
    program.write_text(_FORGETFUL.replace("RAFTKVD", str(BIN_DIR / "raftkvd")))
    program.chmod(0o755)
    done = torture(tmp_path / "run", "--seed", 1, "--seconds", 10, "--faults", "wipe",
                   "--raftkvd", program, timeout_s=110)
    assert done.returncode == 1, done.stdout[-3000:] + done.stderr
    assert re.search(r"^PROBLEM: n\d started without its data", done.stdout, re.M)


@pytest.mark.deadline(120)
def test_a_restore_to_the_wrong_moment_is_found_out(tmp_path):
    (tmp_path / "raftkvd").symlink_to(BIN_DIR / "raftkvd")
    program = tmp_path / "raftkvctl"
    program.write_text(_IGNORES_TIMES.replace("RAFTKVCTL", str(BIN_DIR / "raftkvctl")))
    program.chmod(0o755)
    done = torture(tmp_path / "run", "--seed", 1, "--seconds", 3, "--nodes", 1, "--faults", "none", "--restores", 20,
                   "--lease-holders", 0, "--lockers", 0, "--raftkvd", tmp_path / "raftkvd", timeout_s=110)
    assert done.returncode == 1, done.stdout[-3000:] + done.stderr
    assert re.search(r"^PROBLEM: the restore .* to @.* must have none after", done.stdout, re.M)


@pytest.mark.perf
@pytest.mark.journey
def test_a_cluster_that_is_there(tmp_path, make_cluster):
    cluster = make_cluster(3).start()
    endpoints = ",".join(node.address for node in cluster.nodes)
    for _ in range(2):  # the second finds the keys of the first
        done = torture(tmp_path / "run", "--seed", 1, "--seconds", 3, "--endpoints", endpoints, preload=None)
        assert_nothing_wrong(done)
    assert not cluster.nodes[0].client.prefix(b"torture-data/").kvs  # nobody asked for it
    assert all(node.running for node in cluster.nodes)


@contextlib.contextmanager
def running_until_the_block_ends(directory, *args):
    """Yields the process once its data is preloaded. The block decides how long the faults last, not the clock."""
    out = directory.with_suffix(".out")
    with open(out, "w") as file, subprocess.Popen(
            [BIN_DIR / "raftkv-torture", "--dir", directory, "--seed", "1", "--rate", "200", "--clients", "4",
             "--watchers", "0", "--lease-holders", "0", "--lockers", "0", *args], stdout=file, stderr=file) as run:
        try:
            wait_until(lambda: "preloaded" in out.read_text(), "the preload", timeout_s=60)
            yield run
        finally:
            run.send_signal(signal.SIGINT)
            run.wait()
            print(out.read_text())


@pytest.mark.deadline(150)
def test_the_report_counts_writes_and_what_the_stores_did(tmp_path):
    directory = tmp_path / "run"

    def logged(files, pattern):
        count = 0
        with contextlib.suppress(FileNotFoundError):  # a wipe took it
            for file in directory.glob(files):
                count += len(re.findall(pattern, file.read_text(errors="replace")))
        return count

    snapshot = ("n?.log", "installing a snapshot")
    merge = ("n?/data/db/LOG", r"\[kv[.\d]*\] compacted to.* OK")

    # The log is flushed and cut after a few entries, so that little data has all of it.
    with running_until_the_block_ends(
            directory, "--faults", "wipe", "--no-backup", "--preload-bytes", "1MiB", "--value-bytes", "4KiB",
            "--node-flag=--replay-entries-max=5", "--node-flag=--snapshot-catchup-entries=5"):
        before = {event: logged(*event) for event in (merge, snapshot)}
        for event in before:
            wait_until(lambda: logged(*event) > before[event], f"a log has more of {event}", timeout_s=60, poll_s=0.2)
    report = json.loads((directory / "report.json").read_text())
    store, preloaded = report["store"], report["preloaded"]
    assert report["problems"] == [] and all(count > 0 for count in store.values()), store
    assert 0 <= logged(*snapshot) - store["snapshots"] <= before[snapshot]
    assert (preloaded["keys"], preloaded["bytes"], preloaded["read_back"]) == (256, 1 << 20, True)
    writes = 256 + preloaded["rewrites"]
    for op in map(json.loads, (directory / "history.jsonl").read_text().splitlines()):
        if op["outcome"] == "ok" and op.get("succeeded", True):
            writes += len(op["then"]) if op["op"] == "txn" else op["op"] in ("put", "cas") or op.get("deleted", 0)
    text = (directory / "report.txt").read_text()
    assert text.startswith(f"{writes} acknowledged writes, 0 lost\n")
    assert f"{store['flushes']} flushes, {store['merges']} merge" in text


@pytest.mark.deadline(120)
def test_a_lost_and_a_damaged_large_value_are_reported(tmp_path, make_cluster):
    (node,) = make_cluster(1).start().nodes
    with running_until_the_block_ends(
            tmp_path / "run", "--endpoints", node.address, "--preload-bytes", "1MiB", "--value-bytes", "64KiB") as run:
        lost, damaged, *_ = node.client.prefix(b"torture-data/").kvs
        node.client.delete(lost.key)
        node.client.put(damaged.key, damaged.value[:60000] + b"!" + damaged.value[60001:])
    text = (tmp_path / "run/report.txt").read_text()
    assert run.returncode == 1 and re.match(r"\d+ acknowledged writes, at least 2 lost\n", text)
    assert re.search(f"PROBLEM: .*{lost.key.decode()} .* it is missing", text)
    assert re.search(f"PROBLEM: .*{damaged.key.decode()} .* damaged from byte 60000 on", text)
    assert "--preload-bytes 1048576 --value-bytes 65536-65536" in text  # to repeat the run
    # The files of a cluster that is there can't be seen.
    assert set(json.loads((tmp_path / "run/report.json").read_text())["store"].values()) == {None}
    assert "flush" not in text


def test_what_can_not_be_done_is_said(tmp_path):
    for args, said in ((["--faults", "flood"], "no fault 'flood'"),
                       (["--clients", "50", "--keys", "2"], "--keys"),
                       (["--faults", "kill", "--lying-disk"], "--lying-disk"),
                       (["--endpoints", "127.0.0.1:1", "--faults", "kill"], "--faults"),
                       (["--nodes", "1", "--faults", "cut"], "one node has no links"),
                       (["--restores", "0"], "use --no-backup"),
                       (["--restores", "3", "--no-backup"], "--restores"),
                       (["--restores", "3", "--raftkvd", "/bin/true"], "has no --backup-to"),
                       (["--preload-bytes", "much"], "a size such as"),
                       (["--preload-bytes", "1GiB", "--value-bytes", "16"], "ten million keys"),
                       (["--preload-bytes", "9TiB", "--value-bytes", "1MiB"], "has room to preload"),
                       (["--value-bytes", "2MiB"], "from 16 to 1MiB"),
                       (["--value-bytes", "200-100"], "from 16 to 1MiB"),
                       (["--endpoints", "127.0.0.1:1", "--value-bytes", "100"], "give --preload-bytes"),
                       (["--raftkvd", "/nowhere"], "/nowhere")):
        done = torture(tmp_path / "run", *args, preload=None)
        assert done.returncode == 2 and said in done.stderr
    done = torture("/proc/nowhere", "--seconds", 1)  # nothing can be made there
    assert done.returncode == 2 and "/proc/nowhere" in done.stderr and "--dir" in done.stderr


def test_a_disk_without_room_is_said_before_the_nodes_meet_it(tmp_path):
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100m", "tmpfs", tmp_path],
                             capture_output=True, check=False).returncode == 0
    if not mounted:
        unavailable("this user may not mount a tmpfs")
    try:
        done = torture(tmp_path / "run", "--seconds", 1, "--faults", "none")
    finally:
        subprocess.run(["umount", tmp_path], check=False)
    assert done.returncode == 2 and "make room" in done.stderr, done.stdout + done.stderr


def test_a_named_fault_that_can_not_be_had_is_an_error(tmp_path):
    # Without the shim beside it, and without the right to mount.
    program = shutil.copy(BIN_DIR / "raftkv-torture", tmp_path)
    drop = ["setpriv", "--bounding-set=-sys_admin", "--inh-caps=-sys_admin"] if os.geteuid() == 0 else []
    for fault, said in (("power", "no raftkv-torture-shim.so"), ("disk", "may not mount")):
        done = subprocess.run(
            [*drop, program, "--faults", f"kill,{fault}", "--seconds", "1", "--dir",
             tmp_path / fault, "--raftkvd", BIN_DIR / "raftkvd"],
            capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 2 and said in done.stderr, done.stdout + done.stderr


@pytest.mark.deadline(120)
def test_a_run_that_is_interrupted_proves_nothing(tmp_path):
    with subprocess.Popen(
            [BIN_DIR / "raftkv-torture", "--dir", tmp_path / "run", "--seed", "1", "--preload-bytes", "0",
             "--seconds", "60", "--faults", "none", "--nodes", "1", "--rate", "50"],
            stdout=subprocess.PIPE, text=True) as run:
        said = ""
        while "operations" not in said:
            said = run.stdout.readline()
        run.send_signal(signal.SIGINT)
        said = run.stdout.read()
    assert run.returncode == 3 and "NOT PROVEN: the run was interrupted" in said, said
