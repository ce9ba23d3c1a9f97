"""What the command lines do for people: help, suggestions, members' names, progress, and backups through a pipe."""

import contextlib
import json
import os
import pty
import random
import re
import socket
import subprocess

import pytest
from harness import auth, interface
from harness.backups import QUICK, wait_backed_up
from harness.breaking_proxy import BreakingProxy
from harness.cluster import BIN_DIR
from harness.tools import members, raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

CLEAR_LINE = "\r\x1b[K"
KEYS = 12


def run(line, **kwargs):
    program, *words = line.split()
    return subprocess.run([BIN_DIR / program, *words], capture_output=True, text=True, check=False, **kwargs)


def ctl(address, *args):
    return [BIN_DIR / "raftkvctl", f"--endpoints={address}", *args]


class Terminal(contextlib.AbstractContextManager):
    """Runs a command whose standard error, and by default its output too, is a terminal."""

    def __init__(self, command, stdout=None):
        self._reader, terminal = pty.openpty()
        self.process = subprocess.Popen(command, stdout=stdout or terminal, stderr=terminal,
                                        env={**os.environ, "TERM": "xterm"})
        os.close(terminal)
        self.shown = ""

    def read(self, until=r"(?!)"):
        with contextlib.suppress(OSError):  # the end of a terminal is an error
            while not re.search(until, self.shown):
                self.shown += os.read(self._reader, 4096).decode(errors="replace")
        return self.shown

    def __exit__(self, *_):
        with self.process:
            self.process.kill()
        os.close(self._reader)


@pytest.fixture
def filled(make_cluster):
    """One node, whose backup is larger than all buffers on its way."""
    node = make_cluster(1).start().nodes[0]
    for i in range(KEYS):
        node.client.put(b"%d" % i, random.Random(i).randbytes(1 << 20))
    return node


def keys_in(backup, tmp_path):
    (tmp_path / "piped").write_bytes(backup)
    return json.loads(raftkvctl([], "snapshot", "status", tmp_path / "piped", "-w", "json"))["totalKey"]


def test_version_needs_no_server():
    flag = run("raftkvctl --version").stdout
    assert run("raftkvctl version --cacert /nowhere").stdout == flag
    assert json.loads(run("raftkvctl version -w json").stdout) == {"version": flag.split()[1]}


@pytest.mark.parametrize("line, code, said", [
    ("raftkvctl memebr list", 2, "raftkvctl: 'memebr' is not a subcommand; did you mean 'member'?"),
    ("raftkvctl snapshto status x", 2, "did you mean 'snapshot'?"),
    ("raftkvctl -w json member remvoe n1", 2, "raftkvctl member: 'remvoe' is not a subcommand; did you mean 'remove'?"),
    ("raftkvctl delete k", 2, "did you mean 'del' or 'user delete' or 'role delete'?"),
    ("raftkvctl save x", 2, "did you mean 'snapshot save'?"),
    ("raftkvctl alarm xyz", 2, "'xyz' is not a subcommand; there are list, disarm"),
    ("raftkvctl alarm", 2, "raftkvctl alarm: a subcommand is required: list, disarm"),
    ("raftkvctl get k --prefx", 2, "raftkvctl get: --prefx is not a flag; did you mean --prefix?"),
    ("raftkvctl member list --pasword=secret", 2, "--pasword is not a flag; did you mean --password?"),
    ("raftkvctl --prefix get k", 2, "--prefix must come after 'get'"),
    ("raftkvctl member remove a b", 2, "'b' is one argument too many"),
    ("raftkvctl member remove", 2, "member is required"),
    ("raftkv-dump verfiy dir", 2, "did you mean 'verify'?"),
    ("raftkv-dump version", 2, "did you mean --version?"),
    ("raftkv-check --htlm x", 2, "did you mean --html?"),
    ("raftkv-torture --secnds 1", 2, "did you mean --seconds?"),
    ("raftkv-bench put --client 1", 109, "did you mean --clients?"),
    ("raftkvd --dat-dir x", 2, "the nearest is --data-dir")])
def test_a_mistake_gets_advice(line, code, said):
    done = run(line)
    assert (done.returncode, done.stdout) == (code, "")
    assert said in done.stderr and "secret" not in done.stderr


@pytest.mark.parametrize("program", interface.PROGRAMS)
def test_help_has_no_noise_and_fits_a_window(program):
    text = run(f"{program} --help").stdout
    assert "Options:" in text
    assert not re.search(r"\b(U?INT|FLOAT|ENUM|REQUIRED)\b|TEXT:| in \[", text)
    assert max(len(line) for line in text.splitlines() if line.startswith(" ")) <= 100


def test_help_has_topics_and_leaves_nothing_out():
    def topic_of(program, term):
        return re.findall(r"^ (\w.*):$", run(f"{program} --help").stdout.partition(f"\n  {term} ")[0], re.M)[-1]

    assert topic_of("raftkvd", "--peer-key-file") == "TLS between members"
    assert topic_of("raftkvd", "--snapshot-format") == "Backups"
    assert topic_of("raftkv-dump", "verify") == "Checks"
    assert topic_of("raftkvctl", "watch") == "Keys"
    assert topic_of("raftkvctl", "version") == "Other"
    text = " ".join(run("raftkvd --help").stdout.split())
    assert "--heartbeat-interval NUMBER=100 Milliseconds between a leader's heartbeats. From 1 to 60000" in text


def test_members_go_by_name_or_by_either_form_of_their_id(three):
    leader = three.leader()
    first, second = three.others(leader)
    ids = {member["name"]: member["ID"] for member in members(three.nodes)}
    assert raftkvctl([leader], "move-leader", first.name).endswith(f" to {ids[first.name]:x}\n")
    for word in (second.name, ids[second.name], f"{ids[second.name]:x}"):
        done = raftkvctl([first], "member", "update", word, "--peer-urls", second.peer_url)
        assert done.startswith(f"Member {ids[second.name]:x} updated")
    for command in ("remove", "promote", "heal"):
        assert f"{first.name} ({ids[first.name]:x})" in raftkvctl([first], "member", command, "nobody", code=2)
    assert "not found" in raftkvctl([first], "member", "remove", "1", code=1)
    assert "learner" in raftkvctl([first], "member", "promote", second.name, code=1)
    assert "peer URLs of the old one" in raftkvctl(
        [first], "member", "replace", second.name, "new", "--peer-urls", second.peer_url, code=1)
    # Right after a change of the leader, a removal may be refused as unsafe.
    wait_until(lambda: run_raftkvctl([first], "member", "remove", second.name, "--yes").returncode == 0,
               "it is removed")
    assert {member["name"] for member in members([first])} == {leader.name, first.name}
    assert "write 694d81417acd4b07" in raftkvctl([first], "lease", "revoke", 0x694d81417acd4b07, code=2)


@pytest.mark.insecure("needs a client without a login")
def test_without_a_login_members_are_started_and_their_names_are_said_to_be_hidden(make_cluster):
    node = make_cluster(1, bcrypt_cost=4).start().nodes[0]
    auth.enable(node.client)
    done = run_raftkvctl([node], "member", "list")
    assert b", started, " in done.stdout and b"add --user" in done.stderr
    assert "add --user" in raftkvctl([node], "member", "remove", node.name, code=2)


def test_a_snapshots_status_has_labels_only_for_people(make_cluster, tmp_path):
    node = make_cluster(1).start().nodes[0]
    node.client.put(b"k", b"v")
    raftkvctl([node], "snapshot", "save", tmp_path / "backup")
    plain = raftkvctl([], "snapshot", "status", tmp_path / "backup").strip()
    with Terminal(ctl(node.address, "snapshot", "status", tmp_path / "backup")) as terminal:
        labelled = re.findall(r"(\w+): +([^\r]+)\r\n", terminal.read().rpartition(CLEAR_LINE)[2])
    assert labelled == list(zip(("hash", "revision", "keys", "size", "records", "cluster"), plain.split(", ")))
    with Terminal(ctl(node.address, "snapshot", "status", tmp_path / "backup", "-w", "simple")) as terminal:
        assert plain in terminal.read()


def test_a_backup_goes_to_standard_output(filled, tmp_path):
    for form in ("raftkv", "etcd"):
        done = subprocess.run(ctl(filled.address, "snapshot", "save", "-", "--format", form, "-w", "json"),
                              cwd=tmp_path, capture_output=True, check=True)
        assert keys_in(done.stdout, tmp_path) == KEYS
        assert re.fullmatch(rb"Snapshot of \d+ MB written to standard output\n", done.stderr)
    assert not (tmp_path / "-").exists()

    with Terminal(ctl(filled.address, "snapshot", "save", "-")) as terminal:
        assert "which is a terminal" in terminal.read() and terminal.process.wait() == 2

    with subprocess.Popen(ctl(filled.address, "snapshot", "save", "-"), stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as save:
        save.stdout.read(1)
        save.stdout.close()
        assert b"Broken pipe" in save.stderr.read() and save.wait() == 1


def test_a_continuous_backup_is_restored_to_standard_output(make_cluster, tmp_path):
    node = make_cluster(1, backup_to=tmp_path / "place", **QUICK).start().nodes[0]
    node.client.put(b"k", b"v")
    wait_backed_up(node)
    node.stop()
    assert keys_in(run_raftkvctl([], "backup", "restore", tmp_path / "place", "--out", "-").stdout, tmp_path) == 1


def test_a_piped_backup_goes_on_after_a_break_or_fails_but_never_begins_again(filled, tmp_path):
    with BreakingProxy(filled.client_port, after_bytes=8 << 20, on_break=lambda: None) as proxy:
        done = subprocess.run(ctl(f"127.0.0.1:{proxy.port}", "snapshot", "save", "-"), capture_output=True, check=True)
        assert b"trying to go on" in done.stderr and keys_in(done.stdout, tmp_path) == KEYS
    # etcd's format can't go on, and the second endpoint could only begin again.
    with BreakingProxy(filled.client_port, after_bytes=8 << 20, on_break=lambda: None) as proxy:
        done = subprocess.run(ctl(f"127.0.0.1:{proxy.port},{filled.address}", "snapshot", "save", "-", "--format=etcd"),
                              capture_output=True, check=False)
    assert done.returncode == 1 and b"discard what was written" in done.stderr
    assert 0 < len(done.stdout) < 9 << 20


def test_progress_shows_on_a_terminal_and_is_gone_at_the_end(filled, tmp_path):
    # It takes as long as its output is left unread.
    with Terminal(ctl(filled.address, "snapshot", "save", "-"), stdout=subprocess.PIPE) as terminal:
        assert re.search(r"fetching the snapshot: [\d.]+ [kM]?B, \d+ s", terminal.read(until=r"[kM]B, \d+ s"))
        assert keys_in(terminal.process.stdout.read(), tmp_path) == KEYS
        assert terminal.read().rpartition(CLEAR_LINE)[2].startswith("Snapshot of")
    subprocess.run([BIN_DIR / "raftkv-dump", "export", tmp_path / "piped", "--out", tmp_path / "export"], check=True)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        with Terminal(ctl(address, "defrag", "--dial-timeout=30s")) as terminal:
            assert f"{CLEAR_LINE}defragmenting https://{address}, " in terminal.read(until=r"defragmenting .*, \d+ s")
        # raftkv-dump works in a child process.
        with Terminal([BIN_DIR / "raftkv-dump", "import", tmp_path / "export", "--endpoints", address]) as terminal:
            assert f" of {KEYS} keys (" in terminal.read(until=r"importing: .*, \d+ s")
