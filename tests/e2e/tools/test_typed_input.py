"""What people type or save means what they meant, and what they have stored can't act on a terminal."""

import contextlib
import os
import pty
import subprocess

import pytest
from harness import auth, gateway
from harness.cluster import BIN_DIR
from harness.ports import free_port
from harness.tools import raftkvctl

pytestmark = pytest.mark.raftkv_only

NAME = "n\x1b[2J1"


@pytest.fixture
def alone(make_cluster):
    (node,) = make_cluster(1, bcrypt_cost=4).nodes
    node.own_flags.update({"name": NAME, "initial-cluster": f"{NAME}={node.peer_url}"})
    return node.start().wait_ready()


def on_terminal(*command):
    reader, terminal = pty.openpty()
    with subprocess.Popen(command, stdout=terminal, stderr=terminal):
        os.close(terminal)
        shown = b""
        with contextlib.suppress(OSError):  # the end of a terminal is an error
            while True:
                shown += os.read(reader, 4096)
    os.close(reader)
    return shown.decode()


@pytest.mark.journey
def test_arguments_that_mean_something_to_the_parser_stay_as_they_are(alone):
    for text in ("", "[[]]", "[[11]]", "[[1,2]]", "[1,2]", "{}", "%%"):
        raftkvctl([alone], "put", "put" + text, text, stdin=b"not this")
        raftkvctl([alone], "txn", stdin=f'\nput "txn{text}" "{text}"\n\n\n'.encode())
        for command in ("put", "txn"):
            assert alone.client.range((command + text).encode()).kvs[0].value == text.encode()


@pytest.mark.insecure("turns logins on by itself")
def test_lists_durations_and_passwords(alone):
    subprocess.run([BIN_DIR / "raftkvctl", f"--endpoints=127.0.0.1:{free_port()}, {alone.address}",
                    "--command-timeout=1m30s", "put", "k", "v"], check=True)
    assert "TTL(300s)" in raftkvctl([alone], "lease", "grant", "5m")
    raftkvctl([alone], "txn", stdin='\ufeffvalue("k") = "v"\r\n\r\nput k w\r\n'.encode("utf-16-le"))
    assert alone.client.get(b"k") == b"w"
    raftkvctl([alone], "user", "add", "root", stdin=b"\xef\xbb\xbfsecret\r\n")
    raftkvctl([alone], "user", "grant-role", "root", "root")
    raftkvctl([alone], "auth", "enable")
    assert auth.token_of(alone.client, "root", "secret")


def test_files_as_windows_saves_them(alone, make_cluster, tmp_path):
    gateway.get(alone, "/v3/kv/put", b'\xef\xbb\xbf{"key": "aw==",\r\n"value": "dg0K"}\r\n')
    alone.stop()
    export = tmp_path / "export"
    subprocess.run([BIN_DIR / "raftkv-dump", "export", alone.data_dir, "--out", export], check=True)
    text = export.read_text().replace("\n", "\r\n") + "\r\n"
    (target,) = make_cluster(1).start().nodes
    command = [BIN_DIR / "raftkv-dump", "import", export, "--endpoints", target.address]
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        export.write_bytes(text.encode(encoding))
        subprocess.run(command, check=True)
        assert target.client.get(b"k") == b"v\r\n"
        target.client.delete(b"k")
    export.write_bytes(text.replace('"k"', '"c"').encode())
    assert subprocess.run(command, check=False).returncode != 0


def test_control_characters_are_shown_on_terminals_in_tables_and_in_the_log(alone):
    value = "z\u00fcrich\x1b]0;title\x07\rover\nnext"
    alone.client.put(b"k", value.encode())
    assert raftkvctl([alone], "get", "k", "--print-value-only") == value + "\n"
    ctl = [BIN_DIR / "raftkvctl", f"--endpoints={alone.address}"]
    assert on_terminal(*ctl, "get", "k") == "k\r\nz\u00fcrich\\x1b]0;title\\x07\\rover\r\nnext\r\n"
    for output in ("simple", "table"):
        assert "n\\x1b[2J1" in raftkvctl([alone], "member", "list", "-w", output)
    alone.stop()
    assert "\x1b" not in on_terminal(BIN_DIR / "raftkv-dump", "summary", alone.data_dir)
    log = alone.log_text().partition("\n")[2]  # the first line is the test's own
    assert "name=n\\x1b[2J1" in log and "\x1b" not in log
