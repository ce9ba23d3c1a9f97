"""Finds out what a set of programs offers to other programs, by running them.

The result is a set of lines such as "flag raftkvctl get --prefix". Every line of a release must also be found in
today's programs.
"""

import concurrent.futures
import json
import re
import subprocess

import grpc
from harness import http
from harness.backups import QUICK, wait_backed_up
from harness.certificates import Authority
from harness.client import RpcFailed
from harness.cluster import Cluster
from harness.wait import wait_until

PROGRAMS = ("raftkvd", "raftkvctl", "raftkv-dump", "raftkv-check", "raftkv-bench", "raftkv-torture")

# Commands that run one after the other, with {node} serving. Their exit codes and output fields are noted. Those that
# end with "!" always print the same, and their whole output is noted.
_ONLINE = (
    "raftkvctl put a 1!", "raftkvctl put a 2 --prev-kv -w json", "raftkvctl put b 3!", "raftkvctl get a!",
    "raftkvctl get a -w json", "raftkvctl get a --from-key --keys-only!", "raftkvctl get missing!",
    "raftkvctl get a --rev 999!", "raftkvctl del b --prev-kv -w json", "raftkvctl del b!", "raftkvctl compact 2!",
    "raftkvctl get a --rev 1!", "raftkvctl put", "raftkvctl put a 1 --command-timeout nonsense",
    "raftkvctl status -w json", "raftkvctl status -w table", "raftkvctl endpoint status -w json",
    "raftkvctl health -w json", "raftkvctl health -w table", "raftkvctl member list -w json",
    "raftkvctl member list -w table", "raftkvctl member remove 1", "raftkvctl alarm list -w json",
    "raftkvctl hashkv -w json", "raftkvctl hashkv -w table", "raftkvctl defrag",
    "raftkvctl snapshot save {tmp}/backup -w json", "raftkvctl snapshot status {tmp}/backup -w json",
    "raftkvctl snapshot status {tmp}/backup -w table", "raftkvctl snapshot status {tmp}/missing",
    "raftkvctl snapshot restore {tmp}/backup --data-dir {tmp}/restored",
    "raftkvctl snapshot restore {tmp}/backup --data-dir {tmp}/restored --name again",
    "raftkvctl lease grant 600 -w json", "raftkvctl lease list -w json", "raftkvctl lease revoke 1",
    "raftkvctl user add u:p", "raftkvctl role add r", "raftkvctl user grant-role u r",
    "raftkvctl role grant-permission r read a", "raftkvctl user get u -w json", "raftkvctl role get r -w json",
    "raftkvctl user list -w json", "raftkvctl auth status -w json", "raftkvctl lock l -- false",
    "raftkv-bench put --endpoints {node} --operations 5 --warmup 0 --format json", "raftkv-bench nonsense")
# A member that knows that it is cut off refuses a write, whose outcome is then known.
_AS_MAJORITY_IS_LOST = ("raftkvctl put a 1 --command-timeout 2s",)
_WITHOUT_MAJORITY = (
    "raftkvctl get a --command-timeout 300ms",
    "raftkvctl health --command-timeout 300ms", "raftkvctl get a --consistency s!")
_OFFLINE = (
    *(f"raftkv-dump {command} {{dir}} -o jsonl" for command in (
        "summary", "meta", "log", "keys", "verify", "sessions", "members", "files", "leases", "users")),
    "raftkv-dump history {dir} a -o jsonl", "raftkv-dump diff {dir} {dir} -o jsonl",
    "raftkv-dump export {dir} --out {tmp}/export -o jsonl",
    "raftkv-dump replay {dir} --to last --out {tmp}/replayed -o jsonl",
    "raftkv-dump salvage {dir} --out {tmp}/salvaged -o jsonl", "raftkv-dump import {tmp}/backup",
    "raftkv-dump meta {tmp}/missing", "raftkvctl get a --command-timeout 300ms --dial-timeout 100ms",
    "raftkvd --name", "raftkvd --data-dir {dir} --name other", "raftkv-check {tmp}/legal",
    "raftkv-check {tmp}/illegal", "raftkv-check {tmp}/missing", "raftkv-torture --faults flood")
_WITH_BACKUP = (
    "raftkvctl backup list {tmp}/continuous -w json", "raftkvctl backup verify {tmp}/continuous -w json",
    "raftkvctl backup restore {tmp}/continuous --out {tmp}/newest",
    "raftkvctl backup restore {tmp}/continuous --to 999 --out {tmp}/future", "raftkvctl backup list {tmp}/missing")
_REQUESTS = (
    ("POST", "/v1/kv/k"), ("POST", "/v1/kv/k?again"), ("PUT", "/v1/kv/k"), ("PUT", "/v1/kv/k2?upsert=true"),
    ("PUT", "/v1/kv/missing"), ("GET", "/v1/kv/k"), ("HEAD", "/v1/kv/k"), ("GET", "/v1/kv/k?revision=999"),
    ("GET", "/v1/kv/k?consistency=serializable"), ("GET", "/v1/kv?prefix=k&limit=1"),
    ("GET", "/v1/kv?keys_only=true&after=k"), ("DELETE", "/v1/kv/k"), ("GET", "/v1/kv/missing"), ("GET", "/healthz"),
    ("GET", "/readyz"), ("GET", "/version"), ("GET", "/metrics"))
# Routes that the first releases lack.
_LATER_ROUTES = ("/", "/health", "/livez", "/livez/serializable_read", "/readyz/linearizable_read",
                 "/readyz/data_corruption", "/readyz/serializable_read", "/readyz/non_learner", "/v1/watch?nonsense")
# Labels whose values differ from run to run, or are a matter of tuning.
_OPEN_LABELS = {"le", "peer", "To", "From", "server_id", "version", "server_version", "cluster_version", "level"}


def _run(bin_dir, words, endpoint="127.0.0.1:1"):
    return subprocess.run([bin_dir / words[0], *words[1:]], env={"RAFTKVCTL_ENDPOINTS": endpoint, "PATH": "/usr/bin"},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)


def from_help(bin_dir, path):
    """Yields the subcommands, flags, defaults and variables that --help names, for a command and all below it."""
    name, heading = " ".join(path), ""
    for line in _run(bin_dir, [*path, "--help"]).stdout.splitlines():
        if re.fullmatch(r"\w[^:]*:", line):
            heading = line
        term = re.match(r"  (\S.*?)(  |$)", line)
        if term and heading == "Subcommands:":
            names = re.match(r"[\w-]+(, [\w-]+)*", term[1])[0].split(", ")
            yield from (f"command {name} {each}" for each in names)
            yield from from_help(bin_dir, [*path, names[0]])
        elif term and term[1].startswith("-"):
            flags = re.findall(r"(?:^|,)(-[\w-]+)", term[1].split()[0])
            yield from (f"flag {name} {flag}" for flag in flags)
            if default := re.match(r"\S+ [A-Z]+[^=]*=(\S+)", term[1]):
                yield from (f"default {name} {flag}={default[1]}" for flag in flags)
            yield from (f"variable {name} {variable}" for variable in re.findall(r"\(Env:(\w+)\)", line))


def server_settings(bin_dir, flags, keys, tmp):
    """Returns which of these flags and config keys raftkvd takes. It has some that --help does not show."""
    def complaint(kind, name):
        config = tmp / f"{name}.toml"
        if kind == "key":
            config.write_text(f"{name} = 1\n")
        setting = f"--config-file={config}" if kind == "key" else f"--{name}=1"
        # The other flag keeps the node from starting.
        done = _run(bin_dir, ["raftkvd", setting, "--initial-cluster=nonsense"])
        assert done.returncode in (0, 2), done
        return done.stderr.replace(name, "NAME")

    unknown = {kind: complaint(kind, "no-such-setting") for kind in ("flag", "key")}
    asked = [("flag", flag.removeprefix("--")) for flag in flags] + [("key", key) for key in keys]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        complaints = list(pool.map(lambda each: complaint(*each), asked))
    return {f"flag raftkvd --{name}" if kind == "flag" else f"key {name}"
            for (kind, name), said in zip(asked, complaints) if said != unknown[kind]}


def _fields(value, path=""):
    """Yields the path and type of everything in a JSON value."""
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from _fields(inner, f"{path}.{name}")
    elif isinstance(value, list):
        for inner in value:
            yield from _fields(inner, f"{path}[]")
    elif value is not None:
        yield f"{path} {'string' if isinstance(value, str) else 'boolean' if isinstance(value, bool) else 'number'}"


def _from_output(label, text):
    for line in text.splitlines():
        if line.startswith(("{", "[{")):
            record = json.loads(line)
            kind = record.get("type", "") if isinstance(record, dict) else ""
            yield from (f"field {label}: {kind}{field}" for field in _fields(record))
    if header := re.search(r"^\|(.*)\|$", text, re.M):
        yield from (f"column {label}: {column.strip()}" for column in header[1].split("|"))


def _from_commands(bin_dir, commands, node, known, **places):
    for command in commands:
        label = command.removesuffix("!")
        words = label.format(node=node.address, dir=node.data_dir, **places).split()
        if words[0] in ("raftkvctl", "raftkv-dump") and f"command {words[0]} {words[1]}" not in known:
            continue
        done = _run(bin_dir, words, node.address)
        yield f"exit {label}: {done.returncode}"
        yield from [f"output {label}: {done.stdout!r}"] if label != command else _from_output(label, done.stdout)


def _from_reply(label, reply):
    yield f"route {label}: {reply.status}"
    yield from (f"header {label}: {name}" for name in reply.headers if name.startswith("x-raftkv-"))
    if reply.body and reply.headers.get("content-type", "").startswith("application/json"):
        yield from _from_output(label, reply.body.decode())
        if isinstance(reply.json().get("error"), dict):
            yield f"error {label}: {reply.error_code}"


def _from_routes(node, gateway_paths, methods):
    for method, path in _REQUESTS:
        body = b"v" if method in ("PUT", "POST") else None
        yield from _from_reply(f"{method} {path}", http.call(node, method, path.removesuffix("?again"), body))
    for path in _LATER_ROUTES:
        if (reply := http.call(node, "GET", path)).status != 404:
            yield from _from_reply(f"GET {path}", reply)
    # The bodies are malformed, so that no call changes anything.
    yield from (f"gateway {path}" for path in gateway_paths if http.call(node, "POST", path, b"{").status != 404)
    for path in methods:
        try:
            node.client.raw(path, b"\xff", timeout_s=1)
        except RpcFailed as error:
            if error.code == grpc.StatusCode.UNIMPLEMENTED:
                continue
        yield f"method {path}"


def _from_metrics(node):
    text = node.http_get("/metrics", timeout_s=10)[1].decode()
    yield from (f"metric {name} {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
    for name, labels in re.findall(r"^(\w+)\{(.*)\} ", text, re.M):
        for label, value in re.findall(r'(\w+)="([^"]*)"', labels):
            is_open = label in _OPEN_LABELS or label.startswith("grpc_")
            yield f"label {name} {label}" + ("" if is_open else f"={value}")


def _from_secured_node(bin_dir, tmp):
    """Returns the metrics of a node with certificates and an audit log, which has more of them."""
    own = Authority(tmp / "ca").issue("node")
    with Cluster(1, cert_file=own.cert, key_file=own.key, peer_cert_file=own.cert, peer_key_file=own.key,
                 audit_log=tmp / "audit") as cluster:
        cluster.binary = bin_dir / "raftkvd"
        return set(_from_metrics(cluster.start().nodes[0]))


def _from_node_with_backup(bin_dir, known, tmp):
    with Cluster(1, backup_to=tmp / "continuous", **QUICK) as cluster:
        cluster.binary = bin_dir / "raftkvd"
        (node,) = cluster.start().nodes
        wait_backed_up(node)
        node.client.put(b"a", b"1")
        wait_backed_up(node)
        return {*_from_metrics(node), *_from_commands(bin_dir, _WITH_BACKUP, node, known, tmp=tmp)}


def _write_histories(tmp):
    put = {"client": "w", "op": "put", "key": "x", "value": "1", "invoke": 1, "return": 2, "outcome": "ok"}
    for name, result in (("legal", "1"), ("illegal", "2")):
        get = {"client": "r", "op": "get", "key": "x", "result": result, "invoke": 3, "return": 4, "outcome": "ok"}
        (tmp / name).write_text(f"{json.dumps(put)}\n{json.dumps(get)}\n")


def from_cluster(bin_dir, known, gateway_paths, methods, tmp):
    """Returns the routes, metrics, output fields and exit codes. `known` has the lines of from_help."""
    _write_histories(tmp)
    with Cluster(3, heartbeat_ms=100, election_ms=1000) as cluster:
        cluster.binary = bin_dir / "raftkvd"
        node = cluster.start().leader()
        lines = {*_from_commands(bin_dir, _ONLINE, node, known, tmp=tmp), *_from_routes(node, gateway_paths, methods)}
        for each in cluster.nodes:
            lines.update(_from_metrics(each))
        for other in cluster.others(node):
            other.kill()
        lines.update(_from_commands(bin_dir, _AS_MAJORITY_IS_LOST, node, known, tmp=tmp))
        wait_until(lambda: node.status().leader == 0, "there is no leader")
        lines.update(_from_reply("GET /readyz without a majority", http.call(node, "GET", "/readyz")))
        lines.update(_from_commands(bin_dir, _WITHOUT_MAJORITY, node, known, tmp=tmp))
        lines.add(f"exit raftkvd after SIGTERM: {node.stop()[0]}")
        lines.update(_from_commands(bin_dir, _OFFLINE, node, known, tmp=tmp))
    if "flag raftkvd --backup-to" in known:
        lines |= _from_node_with_backup(bin_dir, known, tmp)
    return lines | _from_secured_node(bin_dir, tmp) if "flag raftkvd --audit-log" in known else lines
