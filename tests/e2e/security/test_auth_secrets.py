"""No password, token or hash gets into logs or output; and many clients can log in at once."""

import base64
import hashlib
import hmac
import json
import re
import resource
import subprocess
import threading

import pytest
from harness.auth import Auth, begin, outcome, secure, token_of
from harness.background import Background
from harness.client import grpc
from harness.cluster import BIN_DIR
from harness.gateway import ask, b64
from harness.http import call as rest
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("sets up TLS and logins by itself")]


# --- Secrets --------------------------------------------------------------------------------------


def forms(secret):
    """Returns how bytes may appear in a text: as they are, in hexadecimal, and in base64, where the
    digits depend on the position."""
    whole = [base64.b64encode(b"\0" * skip + secret)[4:-4] for skip in range(3)]
    return [secret, secret.hex().encode(), secret.hex().upper().encode(),
            *whole, *(text.translate(bytes.maketrans(b"+/", b"-_")) for text in whole)]


_HASH = re.compile(rb"\$2[aby]\$\d\d\$[./A-Za-z0-9]{53}")  # bcrypt's


def signing_key(files, token):
    """The key with which the cluster signs tokens: whatever 32 bytes in its files do it."""
    signed = base64.urlsafe_b64decode(token + "=" * (-len(token) % 4))
    content, signature = signed[:-32], signed[-32:]
    for data in files:
        for length in re.finditer(b"\x20", data):  # comes before each string of 32 bytes
            key = data[length.end():length.end() + 32]
            if hmac.digest(key, content, hashlib.sha256) == signature:
                return key
    raise AssertionError("no key signs this token")


def use_secrets(cluster):
    """Logs in, changes passwords, and makes calls that fail. Returns passwords and tokens."""
    passwords = [f"marked-password-{number}" for number in range(8)]
    tokens = []
    for number, node in enumerate(cluster.nodes):
        root, user = Auth(node.client), f"user{number}"
        root.UserAdd(name=user, password=passwords[0])
        root.UserGrantRole(user=user, role="r")
        tokens.append(token_of(node.client, user, passwords[0]))
        root.UserChangePassword(name=user, password=passwords[1])
        outcome(token_of, node.client, user, passwords[2])
        outcome(token_of, node.client, "nobody", passwords[3])
        outcome(root.UserAdd, name=user, password=passwords[4])
        ask(node, "/v3/auth/authenticate", {"name": user, "password": passwords[5]})
        ask(node, "/v3/auth/user/add", {"name": "x", "password": passwords[6]})
        malformed = json.dumps({"name": user, "password": passwords[7]})[:-1]
        ask(node, "/v3/auth/authenticate", malformed)
        tokens.append(token_of(node.client, user, passwords[1]))
        for token in (*tokens, tokens[-1][:-1], "marked-token"):
            client = node.client.with_metadata(("token", token))
            for key in (b"aa", b"d"):
                outcome(client.put, key, b"")
                outcome(client.get, key)
                ask(node, "/v3/kv/range", {"key": b64(key)}, headers={"Authorization": token})
                rest(node, "GET", f"/v1/kv/{key.decode()}",
                     headers={"Authorization": f"Bearer {token}"})
            with WatchStream(client) as stream:
                stream.create(b"d")
    return passwords, [*tokens, tokens[-1][:-1], "marked-token"]


_NEED_MORE_THAN_A_DIRECTORY = {"history", "export", "import", "replay", "salvage", "diff"}


def dump(node):
    """Returns everything that raftkv-dump shows of a stopped node."""
    usage = subprocess.run([BIN_DIR / "raftkv-dump", "--help"], capture_output=True, check=True)
    listed = re.findall(r"^  (\w+) ", usage.stdout.decode().partition("Subcommands:")[2], re.M)
    commands = [name for name in listed if name not in _NEED_MORE_THAN_A_DIRECTORY]
    assert "log" in commands
    commands += ["log --values", "log --raw", "keys --values --history", "keys --values --replay",
                 "history aa --values", "verify --deep"]
    output = b""
    for command in commands:
        name, *flags = command.split()
        for form in ("text", "jsonl"):
            done = subprocess.run(
                [BIN_DIR / "raftkv-dump", name, node.data_dir, *flags, "-o", form],
                capture_output=True, timeout=60, check=False)
            assert done.returncode in (0, 1) and done.stdout, (command, done.stderr)
            output += done.stdout + done.stderr
    return output


@pytest.mark.deadline(150)
def test_no_secret_is_written_down(make_cluster):
    cluster = make_cluster(3, bcrypt_cost=4, log_level="trace", audit_level="all")
    for node in cluster.nodes:
        node.own_flags["audit-log"] = cluster.dir / f"{node.name}.audit"
    cluster.start()
    secure(cluster)
    passwords, tokens = use_secrets(cluster)
    tokens.append(cluster.metadata[0][1])
    pids = ",".join(str(node.process.pid) for node in cluster.nodes)
    shown = {"ps": subprocess.run(["ps", "ww", "-p", pids], capture_output=True, check=True).stdout}
    for node in cluster.nodes:
        shown[f"metrics of {node}"] = node.http_get("/metrics")[1]
        # A thread of its own writes the audit log, and the kill would lose what it has yet to write.
        wait_until(lambda: any(all(word in line for word in (b'"user0"', b"KV/Put", b"permission_denied"))
                               for line in (cluster.dir / f"{node.name}.audit").read_bytes().splitlines()),
                   f"{node} has noted the refused put")
    # What a killed node leaves is not compressed yet.
    cluster.kill()
    kept = {path: path.read_bytes() for node in cluster.nodes
            for path in node.data_dir.rglob("*") if path.is_file()}
    cluster.start()
    cluster.stop()
    for node in cluster.nodes:
        shown[f"log of {node}"] = node.log_path.read_bytes()
        shown[f"audit log of {node}"] = (cluster.dir / f"{node.name}.audit").read_bytes()
        entries = [json.loads(line) for line in shown[f"audit log of {node}"].splitlines()]
        refused = {(entry["user"], entry["call"], entry["keys"]) for entry in entries
                   if entry["result"] == "permission_denied"}
        assert ("user0", "/etcdserverpb.KV/Put", "d") in refused
    shown["dump"] = dump(cluster.nodes[0])

    secrets = [word.encode() for word in (*passwords, *tokens)]
    found = {(word, where) for where, text in shown.items()
             for word in secrets if any(form in text for form in forms(word))}
    found |= {(word, path) for path, data in kept.items() for word in secrets if word in data}
    # These belong into the data directory, and nowhere else.
    inner = {word for data in kept.values() for word in _HASH.findall(data)}
    assert len(inner) > len(cluster.nodes), inner
    inner.add(signing_key(kept.values(), tokens[-1]))
    found |= {(word, where) for where, text in shown.items()
              for word in inner if any(form in text for form in forms(word))}
    assert not found


def test_a_node_with_users_writes_no_core_file(make_cluster):
    """The kernel writes no core below one page, and pipes none to a program at a limit of 1."""
    cluster = make_cluster(1, bcrypt_cost=4).start()
    (node,) = cluster.nodes

    def core_limit():
        return resource.prlimit(node.process.pid, resource.RLIMIT_CORE)[0]

    hard = resource.getrlimit(resource.RLIMIT_CORE)[1]
    if hard == 0:
        pytest.skip("this machine allows no core files")
    resource.prlimit(node.process.pid, resource.RLIMIT_CORE, (hard, hard))
    secure(cluster)
    wait_until(lambda: core_limit() == 1, "it forbids core files")
    cluster.kill()
    cluster.start()
    wait_until(lambda: core_limit() == 1, "it forbids core files once it has replayed the log")


# --- Many logins ----------------------------------------------------------------------------------

CLIENTS = 500


@pytest.mark.deadline(150)
def test_all_log_in_at_once(make_cluster):
    """As after a restart of an application. Other clients keep writing without delay."""
    cluster = make_cluster(3, heartbeat_ms=100, election_ms=3000, bcrypt_cost=4).start()
    secure(cluster)
    leader = cluster.leader()
    users = [{"name": f"user{number}", "password": f"password{number}"}
             for number in range(CLIENTS)]
    added = [begin(leader.client.channel, "Auth/UserAdd", cluster.metadata, **user)
             for user in users]
    assert all(call.result() for call in added)
    term = leader.status().raftTerm
    results, all_are_in = [], threading.Event()

    def write(node):
        while not all_are_in.is_set():
            results.append(outcome(node.client.put, b"aa", b"", timeout_s=60))

    # A connection each.
    channels = [grpc.insecure_channel(cluster.nodes[number % 3].address,
                                      options=[("grpc.use_local_subchannel_pool", 1)])
                for number in range(CLIENTS)]
    with Background(*((write, node) for node in cluster.nodes)):
        try:
            logins = [begin(channel, "Auth/Authenticate", **user)
                      for channel, user in zip(channels, users)]
            for channel, user, call in zip(channels, users, logins):
                # With many connects at once, Debian 13's gRPC client fails a few in 10,000 like this, whatever the
                # server. Any other failure counts.
                if call.code() == grpc.StatusCode.UNAVAILABLE and call.details().endswith(": Invalid argument"):
                    call = begin(channel, "Auth/Authenticate", wait_for_ready=True, **user)
                assert call.result().token
        finally:
            all_are_in.set()
    for channel in channels:
        channel.close()
    assert set(results) == {"OK"}
    assert leader.status().raftTerm == term
