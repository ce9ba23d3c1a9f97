"""What a release has stored opens whole today, and what it has offered is still offered."""

import json
import subprocess
import sys
import time

import pytest
from harness import golden, interface, releases
from harness.auth import ROOT_PASSWORD, log_in_root
from harness.backups import QUICK, series_in, wait_backed_up
from harness.client import error_of
from harness.cluster import BIN_DIR
from harness.dump import fingerprint, raftkv_dump
from harness.tools import raftkvctl, restore

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("early releases lack TLS and logins")]

_WITH_CONTINUOUS_BACKUP = releases.commits()[3:]  # The feature came with the fourth release.
_WITH_TIMES = releases.commits()[3:]
_WITH_HISTORY_IDS = releases.commits()[4:]
_WITH_LINEAGE = releases.commits()[5:]


@pytest.fixture(params=releases.commits())
def release(request):
    """The folder with a release's golden files."""
    return releases.DATA_DIR / request.param


def assert_serves(node, served):
    """Returns a client that may do everything."""
    client = log_in_root(node.client) if served["rights"] else node.client
    assert golden.describe_keys(client) == served["keys"]
    assert golden.describe_leases(client) == served["leases"]
    if served["rights"]:
        assert golden.describe_rights(node.client) == served["rights"]
    if served.get("rules"):
        assert golden.describe_rules(client) == served["rules"]
        assert "quota exceeded" in error_of(client.put, b"full/k", b"v")[1]
        assert golden.describe_placement(client) == served["placement"]
    retried = client.put(b"once", b"v", session=golden.SESSION)
    assert retried.header.revision == served["session_revision"]
    return client


def restored_node(make_cluster, backup, *flags):
    (node,) = make_cluster(1, initial_cluster_token="restored").nodes
    raftkvctl([], "backup", "restore", backup, "--name", node.name, "--data-dir", node.data_dir,
              "--initial-cluster-token", "restored", "--initial-advertise-peer-urls", node.peer_url, *flags)
    return node.start().wait_ready()


@pytest.mark.journey
def test_its_directory_opens(release, make_cluster, tmp_path):
    served = golden.served_by(release)
    (node,) = make_cluster(1).nodes
    golden.unpack_directory(release, node.data_dir)
    raftkv_dump("verify", "--deep", node.data_dir)
    raftkv_dump("export", node.data_dir, "--out", tmp_path / "export")
    # The first line has the index in the log, and the last one a digest that includes it.
    then, now = (path.read_text().splitlines()[1:-1] for path in (release / "export.jsonl", tmp_path / "export"))
    assert now == then
    for start in (1, 2):  # the second reads what today's program has written
        client = assert_serves(node.start().wait_ready(), served)
        assert golden.describe_keys(client, served["compacted"]) == served["keys_when_compacted"]
        assert "compacted" in error_of(client.range, b"a", revision=served["compacted"] - 1)[1]
        client.put(b"new", b"v")
        assert client.delete(b"new").header.revision == served["revision"] + 2 * start
        assert node.stop()[0] == 0


def lasting_records(snapshot):
    """Leaves out what every start writes anew: the applied record, the members' attributes and the calendar."""
    return {key: record for key, record in golden.records_of(snapshot).items() if key[:1] not in b"am" and key != b"t"}


def assert_has_the_records_of(release, node, tmp_path):
    """The release's own program has made its backup, from the directory that it has recorded."""
    login = [f"--user=root:{ROOT_PASSWORD}"] if golden.served_by(release)["rights"] else []
    raftkvctl([node], *login, "snapshot", "save", tmp_path / "now.db")
    then = lasting_records(release / "backup.db")
    assert {key[:1] for key in then} >= {b"d", b"r", b"s"}
    now = lasting_records(tmp_path / "now.db")
    if release.name not in _WITH_TIMES:  # Replaying their logs gives those revisions a time.
        now = {key: record for key, record in now.items() if key[:1] != b"t"}
    assert now == then


@pytest.mark.journey
def test_its_directory_is_equal_record_by_record_after_the_migration(release, make_cluster, tmp_path):
    (node,) = make_cluster(1).nodes
    golden.unpack_directory(release, node.data_dir)

    def listed():
        """Returns the lines of each listing but the first, which has the position in the log."""
        commands = (["keys", "--history", "--values"], ["leases", "--keys"], ["users"], ["sessions"])
        return [raftkv_dump(*command, node.data_dir, "--replay", "--through", "last").splitlines()[1:]
                for command in commands]

    files = fingerprint(node.data_dir)
    before = listed()
    assert fingerprint(node.data_dir) == files
    for _ in range(2):
        assert_has_the_records_of(release, node.start().wait_ready(), tmp_path)
        assert node.stop()[0] == 0
        assert listed() == before
    assert golden.meta_of(BIN_DIR, node.data_dir)["format_version"] == 2
    raftkv_dump("verify", "--deep", node.data_dir)
    assert node.log_text().count("migrating to format 2") <= 1


@pytest.mark.journey
def test_its_backup_is_restored(release, make_cluster):
    served = golden.served_by(release)
    status = json.loads(raftkvctl([], "snapshot", "status", release / "backup.db", "-w", "json"))
    assert (status["revision"], status["totalKey"]) == (served["revision"], len(served["keys"]))
    (node,) = make_cluster(1).nodes
    restore(node, release / "backup.db")
    client = assert_serves(node.start().wait_ready(), served)
    assert client.put(b"new", b"v").header.revision > served["revision"] + 1_000_000_000


@pytest.mark.parametrize("kind", ["plain", "encrypted"])
@pytest.mark.parametrize("release", _WITH_CONTINUOUS_BACKUP, indirect=True)
@pytest.mark.journey
def test_its_continuous_backup_is_restored(release, kind, make_cluster, tmp_path):
    served, backup = golden.served_by(release), tmp_path / "backup"
    key_flags = golden.unpack_continuous_backup(release, kind, backup)
    [series] = series_in(backup, *key_flags, command="verify")
    assert not series["faults"] and series["spans"][-1]["to_revision"] == served["revision"]
    assert_serves(restored_node(make_cluster, backup, *key_flags), served)
    midway = served["midway"]
    points = [midway["revision"]]
    # raftkvctl refuses a future time, and this machine's clock may be behind the one that wrote the backup.
    if float(midway["times"][kind].removeprefix("@")) < time.time():
        points.append(midway["times"][kind])
    for point in points:
        node = restored_node(make_cluster, backup, *key_flags, "--to", point)
        assert golden.describe_keys(log_in_root(node.client)) == midway["keys"]


@pytest.mark.parametrize("release", _WITH_CONTINUOUS_BACKUP, indirect=True)
@pytest.mark.journey
def test_its_continuous_backup_goes_on_after_an_upgrade(release, make_cluster, tmp_path):
    midway, backup = golden.served_by(release)["midway"], tmp_path / "backup"
    (node,) = make_cluster(1, backup_to=backup, backup_retention="876000h", **QUICK).nodes
    golden.unpack_directory(release, node.data_dir)
    golden.unpack_continuous_backup(release, "plain", backup)
    # At another peer URL, the node would count as a clone, and begin a series of its own.
    [url] = golden.meta_of(BIN_DIR, node.data_dir)["membership"]["members"][0]["peer_urls"]
    node.start(initial_advertise_peer_urls=url, initial_cluster=f"{node.name}={url}")
    client = log_in_root(node.wait_ready().client)
    client.put(b"new", b"v")
    wait_backed_up(node)
    assert len(series_in(backup)) == 1
    for flags, keys in (((), golden.describe_keys(client)), (("--to", midway["revision"]), midway["keys"])):
        assert golden.describe_keys(log_in_root(restored_node(make_cluster, backup, *flags).client)) == keys


@pytest.mark.parametrize("release", _WITH_HISTORY_IDS, indirect=True)
def test_its_directory_and_its_continuous_backup_keep_their_history_id(release, make_cluster, tmp_path):
    recorded, backup = golden.served_by(release)["history"], tmp_path / "backup"
    (node,) = make_cluster(1, backup_to=backup, backup_retention="876000h", **QUICK).nodes
    golden.unpack_directory(release, node.data_dir)
    golden.unpack_continuous_backup(release, "plain", backup)

    def ids():
        return {each["history"]["id"] for each in (golden.meta_of(BIN_DIR, node.data_dir), *series_in(backup))}

    assert recorded and ids() == {recorded}
    wait_backed_up(node.start().wait_ready())
    assert node.stop()[0] == 0
    assert ids() == {recorded}


@pytest.mark.parametrize("release", _WITH_LINEAGE, indirect=True)
def test_its_directory_keeps_its_lineage(release, make_cluster):
    recorded = golden.served_by(release)["lineage"]
    (node,) = make_cluster(1).nodes
    golden.unpack_directory(release, node.data_dir)
    assert recorded and golden.meta_of(BIN_DIR, node.data_dir)["lineage"] == recorded
    assert node.start().wait_ready().stop()[0] == 0
    *earlier, newest = golden.meta_of(BIN_DIR, node.data_dir)["lineage"]
    assert earlier == recorded and newest["term"] > recorded[-1]["term"]


@pytest.mark.journey
def test_its_export_is_imported(release, make_cluster):
    (node,) = make_cluster(1).start().nodes
    raftkv_dump("import", release / "export.jsonl", "--endpoints", node.address)
    then, now = ([(each["key"], each["value"]) for each in keys]
                 for keys in (golden.served_by(release)["keys"], golden.describe_keys(node.client)))
    assert now == then


@pytest.mark.deadline(180)
@pytest.mark.journey
def test_every_released_interface_is_still_offered(tmp_path):
    released = {line for commit in releases.commits()
                for line in releases.entries_of(releases.DATA_DIR / commit / "interface.txt")}
    changed = set(releases.entries_of(releases.DATA_DIR / "changed.txt"))
    assert changed <= released

    def named(prefix, lines=released):
        return [line.removeprefix(prefix) for line in lines if line.startswith(prefix)]

    today = {line for program in interface.PROGRAMS for line in interface.from_help(BIN_DIR, [program])}
    today |= interface.server_settings(BIN_DIR, named("flag raftkvd ", released - today), named("key "), tmp_path)
    today |= interface.from_cluster(BIN_DIR, today, named("gateway "), named("method "), tmp_path)
    gone = sorted(released - changed - today)
    assert not gone, "released, but not offered any more:\n" + "\n".join(gone)


# Starts raftkvd with the given flags, and prints what comes of a put at each port and whom the members list names.
_TRY_PORTS = """
import fcntl, json, socket, struct, subprocess, sys, time, urllib.request
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
fcntl.ioctl(socket.socket(), SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", IFF_UP))
node = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *sys.argv[1:]])

def ask(port, path, body=None):
    try:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return opener.open(f"http://127.0.0.1:{port}{path}", body, 10).read().decode()
    except OSError:
        return None

while node.poll() is None and not ask(2379, "/readyz"):
    time.sleep(0.02)
while node.poll() is None and "clientURLs" not in (ask(2379, "/v3/cluster/member/list", b"{}") or ""):
    time.sleep(0.02)
print(json.dumps({"2379": ask(2379, "/readyz"), "2381": ask(2381, "/readyz"),
                  "members": ask(2379, "/v3/cluster/member/list", b"{}")}))
node.kill()
node.wait()
"""


def try_ports(directory, *flags):
    """Runs a node in a network of its own, where the default ports are nobody else's."""
    unshare = ["unshare", "--map-root-user", "--net"]
    if subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("this user may not make a network namespace")
    done = subprocess.run([*unshare, sys.executable, "-c", _TRY_PORTS, BIN_DIR / "raftkvd", *flags],
                          cwd=directory, stdout=subprocess.PIPE, timeout=40, check=True)
    return json.loads(done.stdout)


def test_no_port_for_http_is_opened_unasked(tmp_path):
    found = try_ports(tmp_path)
    assert (found["2379"], found["2381"]) == ("ok\n", None)


def test_a_node_starts_that_listens_at_every_address_and_advertises_none(tmp_path):
    found = try_ports(tmp_path, *(f"--listen-{kind}-urls=http://0.0.0.0:{port}"
                                  for kind, port in (("client", 2379), ("peer", 2380), ("http", 2381))))
    assert found["2381"] == "ok\n"
    (member,) = json.loads(found["members"])["members"]
    assert member["clientURLs"] + member["peerURLs"] == ["http://127.0.0.1:2379", "http://127.0.0.1:2380"]


def test_a_backup_is_restored_for_a_node_that_listens_at_every_address(tmp_path):
    flag = "--initial-advertise-peer-urls=http://0.0.0.0:2380"
    backup = releases.DATA_DIR / releases.commits()[0] / "backup.db"
    raftkvctl([], "snapshot", "restore", backup, "--data-dir", tmp_path / "default.raftkv", flag)
    assert try_ports(tmp_path, flag)["2379"] == "ok\n"
