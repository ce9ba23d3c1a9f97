"""The tools show no part as the whole, harm no input, give away no names, and name the true cause of a failure."""

import base64
import json
import os
import re
import shutil
import subprocess

import grpc
import pytest
from harness import auth
from harness.backups import QUICK, wait_backed_up
from harness.client import Client, error_of, op_put
from harness.cluster import BIN_DIR, Cluster
from harness.disk import small_file_system
from harness.dump import fingerprint, raftkv_dump, run_dump
from harness.lease import Leases, claim
from harness.tiers import unavailable
from harness.tools import asked, raftkvctl, run_raftkvctl, wait_for_event
from harness.wait import wait_until
from kubernetes_values import field, stored

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(180)]


def run(program, *arguments, **environment):
    """Returns the exit code, and all that was printed."""
    done = subprocess.run([BIN_DIR / program, *map(str, arguments)], env=os.environ | environment, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120, check=False)
    return done.returncode, done.stdout


def put_all(node, keys, value=b"v", batch=100, **fields):
    for at in range(0, len(keys), batch):
        response = node.client.txn(success=[op_put(key, value, **fields) for key in keys[at:at + batch]], timeout_s=60)
    return response.header.revision


@pytest.fixture
def single(make_cluster):
    return make_cluster(1, bcrypt_cost=4).start().nodes[0]


@pytest.fixture(scope="module")
def originals(tmp_path_factory):
    folder = tmp_path_factory.mktemp("originals")
    with Cluster(1, backup_to=folder / "backup", **QUICK) as cluster:
        node = cluster.start().nodes[0]
        for number in range(8):
            node.client.put(b"k%d" % number, os.urandom(300_000), timeout_s=60)
        wait_backed_up(node)
        raftkvctl([node], "snapshot", "save", folder / "snapshot")
        node.stop()
        shutil.copytree(node.data_dir, folder / "member")
    return folder


@pytest.fixture
def files(originals, tmp_path):
    """A folder with a stopped member, its snapshot and its continuous backup."""
    return shutil.copytree(originals, tmp_path / "files")


def test_diff_compares_the_newest_states(single, tmp_path):
    def save(name):
        raftkvctl([single], "snapshot", "save", tmp_path / name)
        return tmp_path / name

    keys = [b"k%d" % number for number in range(30)]
    put_all(single, keys)
    full = save("full")
    revision = single.client.delete(b"k", b"l").header.revision
    deleted = save("deleted")
    single.client.compact(revision)
    compacted = save("compacted")
    for arguments, side in (([full, compacted], "only_a"), ([compacted, full], "only_b"),
                            ([full, deleted, "--newest"], "only_a")):
        end = run_dump("diff", *arguments, codes=[1])[1][-1]
        assert end["differences"] == end["newest"][side] == 30
    assert "30 problem(s)" in raftkv_dump("diff", full, compacted, "--limit=2", code=1)
    assert "30 of 30 keys differ" in raftkv_dump("diff", full, deleted).splitlines()[-1]
    put_all(single, keys)
    assert "older revisions were not compared" in raftkv_dump("diff", full, save("again"))


@pytest.mark.parametrize("namespaces", [100, 500])
def test_the_traffic_of_a_prefix_includes_all_below_it(single, namespaces):
    single.client.prefix(b"/registry/pods/")
    put_all(single, [b"/registry/pods/ns%d/p%d" % (n % namespaces, n) for n in range(1000)])
    text = raftkvctl([single], "usage", "--top=5").partition("Traffic since")[2]
    rows = re.findall(r"^ *(\d+) +\S+ \w+ +(\d+) +\S+ \w+ +(.*)", text, re.MULTILINE)
    assert rows[:3] == [("1", "1000", prefix) for prefix in ("all keys", "/registry/", "/registry/pods/")]
    assert len(rows) == 9 and sum(int(writes) for _, writes, _ in rows[3:]) == 1000
    assert sum(row["writes"] for row in asked(single, "usage")["traffic"]) == 1000


def test_usage_names_the_largest_of_many_small_parts(single):
    put_all(single, [b"/registry/pods/ns%d/p" % n for n in range(500)] + [b"/registry/pods/ns321/q"])
    live = raftkvctl([single], "usage", "--top=5").partition("Traffic since")[0]
    single.stop()
    for text in (live, raftkv_dump("usage", single.data_dir, "--top=5")):
        named = re.findall(r"/ns(\d+)/", text)
        assert len(named) == 5 and named[0] == "321"


def test_a_crowd_of_locks_hides_no_other(single):
    scheduler = b"/registry/leases/kube-system/kube-scheduler"
    put_all(single, [b"/registry/leases/kube-node-lease/node%d" % n for n in range(450)] + [scheduler],
            stored(b"coordination.k8s.io/v1", b"Lease", field(2, field(1, b"host"), field(2, 15))))
    Leases(single.client).grant(600, 0xabc)
    for form in (b"client-%d", b"sessions/%d/alive", b"jobs/%d/abc"):
        put_all(single, [form % n for n in range(300)], lease=0xabc)
    put_all(single, [b"leader", b"zone/leader"], lease=0xabc)
    claim(single.client, b"jobs/289")
    done = run_raftkvctl([single], "locks", "-w", "json", "--command-timeout=30s")
    answer = json.loads(done.stdout)
    waiting = {lock["name_text"]: lock["waiting"] for lock in answer["locks"]}
    assert {scheduler.decode(), "leader", "zone/leader"} < waiting.keys() and waiting["jobs/289"] == 1
    assert (done.returncode, answer["more"], len(answer["locks"])) == (1, True, 301)


def test_import_reads_the_variables_of_raftkvctl(single, files):
    importing = ["raftkv-dump", "import", files / "export"]
    # Otherwise the rest of this test would write to whatever listens at the default address.
    assert "Env:RAFTKVCTL_ENDPOINTS" in run(*importing, "--help")[1]
    root, _ = auth.enable(single.client)
    raftkv_dump("export", files / "snapshot", "--out", files / "export")
    assert run(*importing, RAFTKVCTL_ENDPOINTS=single.address, RAFTKVCTL_USER=f"root:{auth.ROOT_PASSWORD}")[0] == 0
    assert root.range(b"\0", b"\0", count_only=True).count == 8


@pytest.mark.parametrize("variable", ["RAFTKVCTL_ENDPOINTS", "ETCDCTL_ENDPOINTS"])
def test_a_load_never_goes_to_the_endpoints_of_the_environment(variable):
    refused = ["raftkv-bench", "load", "--rate=1"]  # it ends before it connects
    assert f"{variable} is ignored" in run(*refused, **{variable: "127.0.0.1:1"})[1]
    assert "ignored" not in run(*refused, "--endpoints=127.0.0.1:2", **{variable: "127.0.0.1:1"})[1]


# Each of these ends before it connects.
@pytest.mark.parametrize("command", ["raftkvctl get k --cacert=/no/file", "raftkv-dump import /no/file"])
def test_tools_say_that_they_ignore_the_variables_of_etcdctl(command):
    def is_noted(*flags, **environment):
        said = run(*command.split(), *flags, ETCDCTL_ENDPOINTS="127.0.0.1:1", ETCDCTL_USER="u:hunter2", **environment)
        assert "hunter2" not in said[1]
        return "ETCDCTL_ENDPOINTS is ignored" in said[1]

    assert is_noted() and is_noted(RAFTKVCTL_ENDPOINTS="127.0.0.1:2")
    assert not is_noted("--endpoints=127.0.0.1:2") and not is_noted(RAFTKVCTL_ENDPOINTS="127.0.0.1:1")


@pytest.mark.parametrize("command", [
    "raftkv-dump export snapshot --out snapshot", "raftkv-dump export snapshot --out member/../link.svg",
    "raftkv-dump export member --out member/db/CURRENT", "raftkv-dump export backup --out {full}",
    "raftkv-dump export member --from-snapshot snapshot --out snapshot",
    "raftkv-dump usage snapshot --picture link.svg", "raftkvctl backup restore backup --out {full}",
    "raftkvctl backup restore backup --key-file key --out key", "raftkv-check illegal --html illegal"])
def test_no_tool_overwrites_its_input(files, monkeypatch, command):
    monkeypatch.chdir(files)
    (files / "link.svg").symlink_to("snapshot")
    (files / "key").write_text("ab" * 32)
    (files / "illegal").write_text("".join(
        json.dumps({"client": "c", "key": "x", "outcome": "ok", "invoke": at, "return": at + 1, **call}) + "\n"
        for at, call in ((1, {"op": "put", "value": "1"}), (3, {"op": "get", "result": "2"}))))
    before = fingerprint(files)
    code, said = run(*command.format(full=next(files.glob("backup/*/full/*"))).split())
    assert fingerprint(files) == before
    assert code == 2 and "would overwrite the input" in said


def test_an_earlier_output_beside_the_input_is_replaced(files):
    for form in ("jsonl", "etcdctl", "jsonl"):
        raftkv_dump("export", files / "member", "--out", files / "member/keys", "--format", form)
        raftkv_dump("usage", files / "member", "--picture", files / "member/usage.svg")
        raftkvctl([], "backup", "restore", files / "backup", "--out", files / "backup/newest")


def test_a_bundle_names_keys_only_if_asked(make_cluster, tmp_path):
    node = make_cluster(1, warning_unary_request_duration="1ns").start().nodes[0]
    Leases(node.client).grant(600, 7)
    for key in (b"sessions/hush", b'sessions/hush/"hush', b"hush", b"hush@example.org/a", b"a/" + b"hush" * 99):
        node.client.put(key, b"v", lease=7)
    node.client.range(b"sessions/hush1", b"sessions/hush2")
    claim(node.client, b"jobs/hush")
    wait_until(lambda: "hush" in node.log_text() or not node.client.put(b"hush", b"v", lease=7),
               "the log, which takes only a few slow requests at a time, has a key", 60, 0.5)

    def parts_with_names(*flags):
        run_raftkvctl([node], "doctor", "--bundle", tmp_path / "bundle", "--command-timeout=30s", *flags)
        texts = {name: json.dumps(part) for name, part in json.loads((tmp_path / "bundle").read_text()).items()}
        return {name for name, text in texts.items() if "hush" in text or any(
            b"hush" in base64.b64decode(word) for word in re.findall(r'"([^"]*)", "\w+_text"', text))}

    assert parts_with_names() == set()
    bundle = json.loads((tmp_path / "bundle").read_text())
    [session] = (lock["name_text"] for lock in bundle["locks"]["locks"]
                 if re.fullmatch(r"sessions/#\w+", lock["name_text"]))
    assert session in [slow["key_text"] for slow in bundle["slow"]]
    assert parts_with_names("--key-names") == {"slow", "traffic", "log", "space", "locks"}
    for letter in b"abcdefghijklmnop":
        node.client.put(b"tenant-%c/session" % letter, b"v", lease=7)
    parts_with_names()
    assert len(set(re.findall(r"tenant-\w", (tmp_path / "bundle").read_text()))) <= 8


@pytest.mark.parametrize("max_txn_ops", [128, 5])
def test_undo_reads_only_the_values_of_matching_keys(make_cluster, max_txn_ops):
    node = make_cluster(1, max_txn_ops=max_txn_ops).start().nodes[0]
    put_all(node, [b"/registry/kind%d/other/x" % n for n in range(40)], bytes(100_000), batch=5)
    shop = [b"/registry/kind%d/shop/x" % n for n in range(40)] + [b"/registry/kind2/shop/%d" % n for n in range(50)]
    revision = put_all(node, shop, b"old", batch=5)
    node.client.delete(b"/registry/kind2/shop/", b"/registry/kind2/shop0")
    put_all(node, [shop[0], shop[9], b"/registry/kind5/shop/new", b"/registry/kind5/other/x"], b"new")
    plan = asked(node, "undo", "--pattern=/registry/**/shop/*", f"--rev={revision}", "--dry-run")["planned"]
    assert (plan["put_back"], plan["changed_back"], plan["deleted"]) == (51, 2, 1)
    assert sum(client["answer_bytes"] for client in asked(node, "clients")["clients"]) < 100_000


def test_a_full_tmpdir_is_named_and_the_remedy_works(files, monkeypatch):
    monkeypatch.chdir(files)
    small = files / "small"
    if not small_file_system(small, 1):
        unavailable("a file system of the test's own can't be mounted here")
    try:
        for command in ("raftkv-dump keys member --replay", "raftkv-dump export snapshot --out export",
                        "raftkv-dump history snapshot k1", "raftkv-dump diff snapshot member",
                        "raftkv-dump summary backup", "raftkvctl backup restore backup --out restored"):
            code, said = run(*command.split(), TMPDIR=small)
            assert code != 0 and all(words in said for words in ("No space left", str(small), "--scratch-dir")), said
            assert run(*command.split(), "--scratch-dir=.", TMPDIR=small)[0] == 0
        (small / "ballast").write_bytes(bytes(1 << 20))
        said = run("raftkv-dump", "verify", "member", "--deep", TMPDIR=small)[1]
        assert "No space left" in said and "salvage" not in said
    finally:
        subprocess.run(["umount", small], check=True)


@pytest.mark.parametrize("lost", ["CURRENT", "*.sst", "*.blob"])
def test_a_damaged_sole_member_is_told_to_keep_its_files(single, lost):
    single.client.put(b"k", os.urandom(100_000))
    single.stop()
    file = max(single.db_dir.glob(lost))
    file.unlink()
    for command in (["raftkv-dump", "verify", single.data_dir], ["raftkv-dump", "keys", single.data_dir],
                    single.command()):
        code, said = run(*command)
        assert code == 1 and file.name in said, said
        assert "backup" in said and "raftkv-dump salvage" in said, said
        assert not re.search(r"remove|\.ldb|raftkvctl recover", said), said


@pytest.mark.insecure("TLS would refuse a client at that port earlier")
def test_a_client_at_the_peer_port_is_told_so(single):
    for command in ("raftkvctl get k", "raftkvctl put k v --user=u:p", "raftkvctl doctor", "raftkvctl watch k",
                    "raftkvctl status", "raftkvctl locks", "raftkv-bench get --operations=1 --warmup=0"):
        code, said = run(*command.split(), "--endpoints", single.peer_url)
        assert code == 1 and "this is the peer port" in said, said
    with Client(f"127.0.0.1:{single.peer_port}") as member:
        assert error_of(member.raw, "/raftkv.peer.v1.Peer/OfANewerVersion", b"")[0] == grpc.StatusCode.UNIMPLEMENTED


@pytest.mark.deadline(240)
def test_only_a_deletion_is_reported_as_one(make_cluster):
    node = make_cluster(1, memtable_bytes=8 << 20).start().nodes[0]
    put_all(node, [b"k%d" % n for n in range(160)], os.urandom(1 << 20), batch=1)
    assert "deleted" not in wait_for_event(node, "disk_bytes=")["text"]
    node.client.compact(node.client.delete(b"k", b"l", timeout_s=60).header.revision, timeout_s=60)
    # The member rests ten times as long as its last rewrite took.
    wait_until(lambda: "freed the space of deleted data" in str(asked(node, "events")), "it frees the space", 180, 0.5)
