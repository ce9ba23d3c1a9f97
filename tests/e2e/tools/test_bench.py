"""raftkv-bench as scripts use it: each operation and format, against one real node; the ceiling;
and bench/compare and bench/kubernetes from the first process to the tables they write."""

import csv
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time

import pytest
from harness import production
from harness.certificates import Authority
from harness.client import prefix_end
from harness.cluster import BIN_DIR, REPO, Cluster, spawn
from harness.ports import free_port
from harness.tiers import generous, unavailable
from harness.wait import wait_until

KEYS = 2000
OPERATIONS = ("put", "get", "get-serializable", "range", "txn", "mixed", "delete")


@pytest.fixture(scope="module")
def node(request):
    cluster = Cluster(1, heartbeat_ms=50, election_ms=500)
    request.addfinalizer(cluster.close)
    return cluster.start().nodes[0]


def run(address, operation, *flags, code=0):
    """raftkv-bench's output, which must end with `code`."""
    done = subprocess.run(
        [BIN_DIR / "raftkv-bench", operation, f"--endpoints={address}", f"--keys={KEYS}",
         "--warmup=0", *production.client_flags(), *flags], capture_output=True, text=True, timeout=50, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def total(node, operation, *flags):
    """Its last line, as JSON."""
    return json.loads(run(node.address, operation, "--format=json", *flags).stdout.splitlines()[-1])


def load(node, *flags):
    return total(node, "load", "--clients=4", *flags)


def revision(node):
    return node.client.range(b"x").header.revision


def count(node):
    return node.client.range(b"0", range_end=prefix_end(b"0")).count


@pytest.mark.journey
def test_load_puts_every_key_once(node):
    before = revision(node)
    result = load(node, "--batch=30")
    assert result["ops"] == -(-KEYS // 30)
    assert revision(node) == before + result["ops"]
    assert count(node) == KEYS
    assert node.client.get(b"000007cf") == b"v" * 256


@pytest.mark.parametrize("operation", OPERATIONS)
def test_each_operation_does_its_work(node, operation):
    load(node)
    before = revision(node)
    result = total(node, operation, "--clients=8", "--connections=2", "--operations=400",
                   "--random-values", "--distribution=sequential", "--range-keys=16")
    assert (result["ops"], result["failures"]) == (400, 0)
    assert sum(bucket[2] for bucket in result["histogram_us"]) == 400
    assert 0 < result["min_us"] <= result["p50_us"] <= result["p99_us"] <= result["max_us"]
    written = revision(node) - before
    if operation == "mixed":
        assert 10 <= written <= 90  # a tenth of 400: five standard deviations and more
        assert result["found"] == 400 - written
    else:
        assert written == (400 if operation in ("put", "txn", "delete") else 0)
        assert result["found"] == (0 if operation == "put" else 400)
    assert count(node) == (KEYS - 400 if operation == "delete" else KEYS)
    if operation in ("put", "txn"):
        assert node.client.get(b"00000000") != b"v" * 256


def test_txn_compares_values(node):
    load(node)
    same = total(node, "txn", "--compare=value", "--operations=50")
    other = total(node, "txn", "--compare=value", "--operations=50", "--value-bytes=9")
    assert (same["found"], other["found"]) == (50, 0)


def test_mixed_takes_a_percentage(node):
    before = revision(node)
    total(node, "mixed", "--put-percent=100", "--operations=50")
    assert revision(node) == before + 50
    total(node, "mixed", "--put-percent=0", "--operations=50")
    assert revision(node) == before + 50


@pytest.mark.insecure("sets up TLS by itself")
def test_load_over_tls(make_cluster, tmp_path):
    ca, stranger = Authority(tmp_path / "ca"), Authority(tmp_path / "stranger")
    node = make_cluster(1).nodes[0]
    node.serve_https(ca.issue("server"), trusted_ca_file=ca.cert, client_cert_auth="true")
    node.start().wait_ready()
    own = ca.issue("client")
    flags = ["--operations=50", "--clients=8", "--connections=2", f"--cert={own.cert}", f"--key={own.key}"]
    run(node.address, "put", f"--cacert={ca.cert}", *flags)
    refused = run(node.address, "put", f"--cacert={stranger.cert}", "--format=json", *flags, code=1)
    assert json.loads(refused.stdout)["failures_by_code"] == {"UNAVAILABLE": 50}
    assert "unknown authority" in refused.stderr


def test_text_and_csv(node):
    line = run(node.address, "put", "--operations=50", f"--cpu-of={os.getpid()}").stdout
    fields = dict(re.findall(r"(\S+)=(\S+)", line))
    assert (fields["ops"], fields["failures"], fields["clients"]) == ("50", "0", "1")
    for name in ("seconds", "ops/s", "p50_us", "p90_us", "p99_us", "p999_us", "max_us", "gap_us",
                 "generator_cpu_us_per_op", "generator_cpu_percent", "others_cpu_us_per_op"):
        assert float(fields[name]) >= 0
    out = run(node.address, "get", "--seconds=1", "--interval=0.2", "--format=csv").stdout
    *intervals, last = csv.DictReader(out.splitlines())
    assert last["stretch"] == "total"
    # Five, unless this machine stood still: then fewer, or more while the last answer was awaited.
    assert 1 <= len(intervals) <= round(float(last["seconds"]) / 0.2)
    assert sum(int(row["ops"]) for row in intervals) <= int(last["ops"])
    assert int(last["ops"]) > 0


def test_an_open_loop_keeps_its_rate(node):
    result = total(node, "put", "--rate=300", "--spacing=fixed", "--seconds=2", "--connections=4")
    assert (result["ops"], result["unstarted"]) == (600, 0)
    poisson = total(node, "put", "--rate=300", "--seconds=2", "--connections=4")
    assert abs(poisson["ops"] - 600) < 125  # five standard deviations
    assert poisson["ops"] != 600 or poisson["seconds"] > 1


@pytest.fixture
def etcd_installed():
    if not shutil.which("etcd"):
        unavailable("etcd is not installed: run scripts/install-deps --e2e")


def wait_for_load(node, before):
    wait_until(lambda: revision(node) >= before + 20, "the load has begun", poll_s=0.01)


def stall(node, seconds):
    """Pauses the node for so long, once the load has begun."""
    before = revision(node)
    def work():
        wait_for_load(node, before)
        node.pause()
        time.sleep(seconds)
        node.resume()
    thread = threading.Thread(target=work)
    thread.start()
    return thread


def test_a_stall_shows_in_an_open_loop(node):
    """What fell due while the node stood still waited that long: half of all, of two seconds."""
    thread = stall(node, 1)
    result = total(node, "put", "--rate=200", "--seconds=2", "--connections=4")
    thread.join()
    assert result["max_us"] > 800_000
    assert result["p90_us"] > 400_000
    assert result["unstarted"] == 0
    assert result["gap_us"] > 800_000


def test_a_generator_that_stood_still_counts_from_when_requests_were_due(node):
    before = revision(node)
    process = subprocess.Popen(
        [BIN_DIR / "raftkv-bench", "put", f"--endpoints={node.address}", "--rate=200", *production.client_flags(),
         "--seconds=2", "--warmup=0", "--format=json"], stdout=subprocess.PIPE, text=True)
    wait_for_load(node, before)
    process.send_signal(signal.SIGSTOP)
    time.sleep(0.7)
    process.send_signal(signal.SIGCONT)
    out, _ = process.communicate(timeout=40)
    assert process.returncode == 0
    assert json.loads(out)["max_us"] > 500_000
    assert json.loads(out)["p90_us"] > 200_000


def test_what_nobody_was_free_to_send_is_counted(node):
    thread = stall(node, 1)
    result = total(node, "put", "--rate=200", "--spacing=fixed", "--seconds=2", "--clients-max=50")
    thread.join()
    assert 100 <= result["unstarted"] < 400
    assert result["ops"] + result["unstarted"] == 400


def test_failures_are_counted_by_code():
    address = f"127.0.0.1:{free_port()}"
    done = run(address, "put", "--operations=3", "--format=json", code=1)
    result = json.loads(done.stdout)
    assert (result["ops"], result["failures_by_code"]) == (0, {"UNAVAILABLE": 3})
    assert "3 requests failed ( UNAVAILABLE=3 ), the first with: " in done.stderr
    run(address, "put", "--operations=3", "--failures-ok")


@pytest.mark.insecure("starts its own servers")
def test_ceiling_answers_what_is_in_its_file(tmp_path):
    port = free_port()
    process = spawn([BIN_DIR / "ceiling", f"--listen=127.0.0.1:{port}",
                     f"--file={tmp_path / 'file'}"], tmp_path / "log")

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    try:
        wait_until(listens, "it listens")
        run(f"127.0.0.1:{port}", "put", "--operations=1000", "--clients=64", "--value-bytes=100")
    finally:
        process.terminate()
        assert process.wait(10) == 0
    # Key and value, each behind a tag and a length.
    assert (tmp_path / "file").stat().st_size == 1000 * (2 + 8 + 2 + 100)


def script(name, *arguments, timeout_s=100):
    done = subprocess.run([sys.executable, REPO / "bench" / name, f"--bin={BIN_DIR}",
                           *map(str, arguments)], capture_output=True, text=True,
                          timeout=timeout_s, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def compare(*arguments, timeout_s=100):
    return script("compare", *arguments, timeout_s=timeout_s)


@pytest.mark.deadline(150)
@pytest.mark.usefixtures("etcd_installed")
@pytest.mark.insecure("starts its own servers")
def test_compare_measures_and_reports(tmp_path):
    raw, dir_ = tmp_path / "raw.json", tmp_path / "docs"
    dir_.mkdir()
    out = compare("--quick", "--rounds=1", "--seconds=1", "--keys=1000", "--stages", "one node",
                  "same load", "--only", "put-1", "put-64", "cost-64", "--json", raw, timeout_s=400)
    runs = json.loads(raw.read_text())["runs"]
    assert [(run["system"], run["work"]) for run in runs] == [
        # Of three nodes: what the same load is half of.
        ("raftkv", "put-64"), ("etcd", "put-64"), ("raftkv", "cost-64"), ("etcd", "cost-64"),
        *((system, work) for system in ("raftkv", "etcd", "ceiling") for work in ("put-1", "put-64"))]
    for run_ in runs:
        result = run_["result"]
        assert result["failures"] == 0 and result["ops"] > 0
        assert 0 < result["busiest_cpu_us_per_op"] <= result["others_cpu_us_per_op"] + 0.001
    half = round(min(run_["result"]["ops_per_s"] for run_ in runs[:2]) / 2)
    assert [run_["result"]["rate"] for run_ in runs[2:4]] == [half, half]
    assert "| put, 64 clients |" in out
    compare("--report", raw, "--docs", dir_)
    text = (dir_ / "benchmarks.md").read_text()
    assert "one node, puts, 64 clients, relative to a bare gRPC server" in text
    assert "## CPU at the same load" in text
    for name in re.findall(r"\((benchmarks-\S+\.svg)\)", text):
        assert (dir_ / name).read_text().startswith("<svg")


@pytest.mark.deadline(150)
@pytest.mark.insecure("starts its own servers")
def test_compare_measures_the_gateway(tmp_path):
    raw = tmp_path / "raw.json"
    out = compare("--quick", "--rounds=1", "--seconds=1", "--keys=1000", "--only", "gateway-put-64",
                  "gateway-get-64", "--json", raw)
    results = [run["result"] for run in json.loads(raw.read_text())["runs"]]
    assert len(results) == 4
    assert all(result["ops"] > 0 and result["failures"] == 0 for result in results)
    assert "| JSON gateway: put, 64 clients |" in out


@pytest.mark.usefixtures("etcd_installed")
@pytest.mark.deadline(150)
@pytest.mark.insecure("starts its own servers")
def test_growth_measures_and_reports(tmp_path):
    raw = tmp_path / "raw.json"
    script("growth", "--keys", 1000, "--etcd-keys", 1000, "--seconds=1", "--tries=1",
           "--json", raw, timeout_s=400)
    for run_ in json.loads(raw.read_text())["runs"]:
        written = run_["put"]["written_per_byte"]
        # The disk has at least what was put, where it is known which disk that is.
        assert written.get("disk", 2) > 1
        assert ("log" in written) == (run_["system"] == "raftkv")
        assert run_["get"]["ops_per_s"] > 0 and len(run_["starts_s"]) == 1
    script("growth", "--report", raw, "--docs", tmp_path)
    assert "| raftkv, 1,000 |" in (tmp_path / "growth-benchmarks.md").read_text()


@pytest.mark.deadline(200)
@pytest.mark.insecure("starts its own servers")
def test_shapes_measures_every_row_in_every_state(tmp_path):
    out = script("shapes", "--age=0.01", "--rounds=1", "--without-etcd", "--dir", tmp_path, timeout_s=190)
    rows = {cells[0]: cells[1:] for cells in (line[2:-2].split(" | ") for line in out.splitlines()[2:])}
    assert len(rows) == 52 and all(any(cells) for cells in rows.values()), out
    assert all(float(cell.strip("*")) > 0 for cell in rows["Lock and Unlock"][:5]), out
    assert not list(tmp_path.iterdir())


@pytest.mark.deadline(200)
@pytest.mark.insecure("starts its own servers")
def test_overload_measures_every_row_and_removes_its_data(tmp_path):
    out = script("overload", "--scale=0.001", "--systems=raftkv", "--dir", tmp_path, timeout_s=190)
    rows = {title: float(figure.replace(",", ""))
            for title, figure in re.findall(r"^\| ([\w-]+: .+) \| ([\d,.]+) \|$", out, re.MULTILINE)}
    assert len(rows) == 100 and not list(tmp_path.iterdir()), out
    for title in ("delete: CPU of the leader, s", "expiry: peak memory, MiB", "burst: slowest renewal, s"):
        assert rows[title] > 0, out
    for row, achieved in {"large-writes": "puts per second", "small-writes": "puts per second",
                          "mass-expiry": "grants per second", "slow-readers": "MB read per second",
                          "leaked-connections": "connections held at the end", "filling": "MB stored"}.items():
        assert rows[f"{row}: careless {achieved}"] > 0, out
        assert 0 < rows[f"{row}: quiet median, ms"] <= rows[f"{row}: quiet p99, ms"], out
    assert 0 < rows["nobody: quiet median, ms"] <= rows["nobody: quiet p99, ms"], out
    assert rows["leaked-connections: careless connections held at the end"] < 3 * 1024, out


@pytest.mark.insecure("starts its own servers")
def test_cores_measures_threads_and_locks():
    out = subprocess.run([sys.executable, REPO / "bench/cores", "--only=get", "--rounds=1", "--seconds=0.3",
                          "--keys=100"], capture_output=True, text=True, timeout=generous(60), check=True).stdout
    title, one_loop, single_thread, lock = out.splitlines()[2][2:].split(" | ")[:4]
    assert title == "get" and "client-loop" not in single_thread and float(lock) >= 0, out
    assert float(one_loop.split(", ")[0].replace(",", "")) > 0, out


@pytest.mark.usefixtures("etcd_installed")
@pytest.mark.insecure("starts its own servers")
def test_kubernetes_measures_every_row_and_removes_its_data(tmp_path):
    out = script("kubernetes", "--scale=0.001", "--dir", tmp_path)
    assert "150 pods, 1,000 events and 5 node keys" in out
    header, *rows = [line[1:-1].split("|") for line in out.splitlines() if line.startswith("| ")]
    assert header[1].strip() == "raftkv" and len(rows) == 19
    for title, *cells in rows:
        if "RangeStream" in title:  # Only some versions offer it.
            assert all(re.fullmatch(r" (not offered|[\d,.]+ (ms|MiB)) ", cell) for cell in cells[:2]), out
            continue
        raftkv, etcd, ratio = (float(cell.split()[0].replace(",", "")) for cell in cells)
        assert raftkv > 0 and ratio == pytest.approx(raftkv / etcd, rel=0.02), out
    assert not list(tmp_path.iterdir())


@pytest.mark.deadline(150)
@pytest.mark.insecure("starts its own servers")
def test_day_goes_through_every_phase_and_removes_its_data(tmp_path):
    out = script("day", "--scale=0.002", "--alone", "--only=day", "--seconds=3", "--dir", tmp_path,
                 "--out", tmp_path / "out")
    assert "300 pods" in out and "| lost writes or events | none |" in out, out
    run_ = json.loads((tmp_path / "out/day.json").read_text())["runs"]["raftkv"]
    assert list(run_["phases"]) == ["quiet", "API server restarts", "leader killed", "member replaced"]
    assert run_["day"]["writes"]["count"] > 0 and run_["day"]["events"]["count"] > 0 and run_["compactions"]
    assert {"latency.svg", "memory.svg", "disk.svg", "n4.log"} <= set(os.listdir(tmp_path / "out/raftkv"))
    assert os.listdir(tmp_path) == ["out"]


@pytest.mark.insecure("starts its own servers")
def test_large_measures_every_part_and_removes_its_data(tmp_path):
    out = script("large", "--keys=1000", "--only", "transfers", "writes", "restart", "--dir", tmp_path)
    figures = dict(line[2:-2].split(" | ") for line in out.splitlines() if line[:2] == "| " and line != "| | |")
    assert "1,000 values of 3,000 bytes" in out and len(figures) >= 15, out
    assert all(re.match(r"\d", figure) for figure in figures.values()), out
    assert not list(tmp_path.iterdir())


def test_large_refuses_a_size_that_does_not_fit(tmp_path):
    done = subprocess.run([REPO / "bench/large", "--keys=4000000000", "--value-bytes=1000000", "--bin", BIN_DIR,
                           "--dir", tmp_path], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1 and "GB free, and the run needs" in done.stderr, done.stderr
    assert not list(tmp_path.iterdir())


def raw_results(rates, p99_us=(100, 200), cpu_us=(50, 150)):
    """A round of made-up results: {(stage, work): (raftkv's rate, etcd's)}."""
    runs = []
    for (stage, work), both in rates.items():
        for system, rate, p99, cpu in zip(("raftkv", "etcd"), both, p99_us, cpu_us):
            runs.append({"stage": stage, "round": 1, "system": system, "work": work, "title": work,
                         "result": {"ops": 10, "ops_per_s": rate, "p50_us": 1, "p99_us": p99,
                                    "max_us": 300, "gap_us": 201_000, "others_cpu_us_per_op": cpu,
                                    "busiest_cpu_us_per_op": cpu / 2, "rate": 500,
                                    "rss_peak_mib": 1.0, "generator_cpu_us_per_op": 1,
                                    "generator_cpu_percent": 1}})
    return {"quick": False, "length": {"rounds": 1, "seconds": 5, "keys": 1000}, "runs": runs,
            "machine": {"date": "", "cpus": 2, "cpu": "", "memory_gib": 1, "kernel": "", "disk": "",
                        "fdatasync_us": [[160, 300]], "raftkv": "", "etcd": ""}}


def test_the_report_says_which_targets_are_met(tmp_path):
    raw, growth = tmp_path / "raw.json", tmp_path / "growth.json"
    raw.write_text(json.dumps(raw_results({
        ("three nodes", "put-1"): (2000, 1000), ("three nodes", "put-64"): (2520, 1000),
        ("same load", "cost-64"): (500, 500), ("sustained", "sustained"): (2200, 1000)})))
    growth.write_text(json.dumps({"runs": [
        {"system": "raftkv", "keys": 10_000_000, "put": {"written_per_byte": {"disk": 18}}}]}))
    compare("--report", raw, "--growth", growth, "--docs", tmp_path)
    text = (tmp_path / "benchmarks.md").read_text()
    rows = [line for line in text.splitlines() if "|" in line]

    def verdict(start):
        return next(row for row in rows if row.startswith(f"| {start}")).split("|")[-2].strip()

    assert verdict("puts, 1 client, against etcd") == "met by 25%"
    assert verdict("puts, 64 clients") == "**missed** by 10%"
    assert verdict("puts, 1,000 clients") == "not measured"
    assert verdict("CPU of all nodes a put at the same load, 64 clients") == "met"
    assert verdict("p99 of puts, 64 clients, relative to etcd's") == "**missed** by 43%"
    assert verdict("sustained puts, 1,000 clients") == "met"
    assert verdict("bytes written to disk per byte put, 10 million keys") == "**missed** by 20%"
    assert verdict("longest time without an answer during sustained puts") == "**missed** by 0%"
    assert "| 50 | 150 | 3.00 | 25 | 75 | 3.00 |" in text
