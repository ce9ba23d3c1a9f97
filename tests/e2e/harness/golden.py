"""Golden files: has a release's programs write a directory, backups and an export, and describes a node's data."""

import io
import json
import random
import subprocess
import tarfile

from harness.auth import OK, ROOT_PASSWORD, Auth, enable, log_in, log_in_root, outcome
from harness.backups import QUICK, moment, wait_backed_up
from harness.client import attempt, op_delete, op_put
from harness.cluster import Cluster
from harness.lease import Leases
from harness.services import Service

SESSION = ("golden", 1)
_LEASE_TTL_S = 1_000_000
_BLOB_BYTES = 5000


def describe_keys(client, revision=0):
    """Returns all keys in a form that JSON can hold. Bytes are read as Latin-1."""
    return [{"key": kv.key.decode("latin-1"), "value": kv.value.decode("latin-1"), "lease": kv.lease,
             "create_revision": kv.create_revision, "mod_revision": kv.mod_revision, "version": kv.version}
            for kv in client.range(b"\0", b"\0", revision=revision).kvs]


def describe_leases(client):
    leases = Leases(client)
    answers = [leases.time_to_live(lease, keys=True) for lease in sorted(leases.ids())]
    return [{"id": each.ID, "ttl": each.grantedTTL, "keys": sorted(key.decode() for key in each.keys)}
            for each in answers]


def describe_rights(client):
    """Returns what root sees of the users, and what comes of the calls of a user and of a stranger."""
    root, user = Auth(log_in_root(client)), log_in(client)
    return {"users": {name: list(root.UserGet(name=name).roles) for name in root.UserList().users},
            "permissions": [[each.permType, each.key.decode(), each.range_end.decode()]
                            for each in root.RoleGet(role="r").perm],
            "user reads a": outcome(user.get, b"a"),
            "user reads z": outcome(user.get, b"z"),
            "stranger reads a": outcome(client.get, b"a")}


def describe_rules(client):
    quotas = [each.quota for each in Service(client, "raftkvpb.Rules").Quotas().quotas]
    limits = Service(client, "raftkvpb.Activity").Limits().limits
    return {"quotas": [[each.prefix.decode(), each.max_keys, each.max_bytes, each.warn_only] for each in quotas],
            "limits": [[each.kind, each.name, each.requests_per_second, each.bytes_per_second] for each in limits]}


def describe_placement(client):
    (member,) = Service(client, "etcdserverpb.Cluster").MemberList().members
    return {"site": member.site, "leader_priority": member.leader_priority}


def _set_rule(client, **rule):
    Service(client, "raftkvpb.Rules").Change(rule=rule)


def _set_first_rules_and_place(node):
    _set_rule(node.client, quota={"prefix": b"full/", "max_keys": 0})
    _set_rule(node.client, client_limit={"kind": "ADDRESS", "name": "192.0.2.7", "bytes_per_second": 1000})
    for words in (["site", "set", "east", node.name], ["prefer-leader", node.name]):
        subprocess.run([node.cluster.binary.with_name("raftkvctl"), f"--endpoints={node.address}", *words],
                       check=True, stdout=subprocess.DEVNULL)


def _write_some(client, part, rng):
    """Writes keys of every shape. Returns the last revision."""
    for i in range(30):
        client.put(b"many/%02d" % (i % 20), b"%s %d" % (part, i))
    client.put(b"\xff\x00binary " + part, b"\x80\n\x00")
    client.put("wörter ".encode() + part, "Grüße\n".encode())
    client.put(b"empty " + part, b"")
    client.put(b"large " + part, rng.randbytes(_BLOB_BYTES // 2).hex().encode())
    client.delete(b"many/03", b"many/06")
    return client.txn(success=[op_put(b"txn " + part, b"1"), op_delete(b"many/10")]).header.revision


def _fill(node, **backup_flags):
    """Leaves one part of the data in tables and the other in the log only. Returns what the node serves.

    The continuous backup gets the first part as a full copy, and the second as changes."""
    rng = random.Random(1)
    has_leases = attempt(Leases(node.client).grant, _LEASE_TTL_S, 1) is not None
    compacted = _write_some(node.client, b"flushed", rng) - 3
    node.client.compact(compacted, physical=True)
    if has_leases:
        node.client.put(b"leased flushed", b"v", lease=1)
    # Quotas, limits on clients and sites came with the same release.
    has_rules = outcome(Service(node.client, "raftkvpb.Rules").Quotas) == OK
    if has_rules:
        _set_first_rules_and_place(node)
    has_users = outcome(Auth(node.client).UserList) == OK
    if has_users:
        enable(node.client)
    assert node.stop()[0] == 0
    node.start(**backup_flags).wait_ready()
    wait_backed_up(node)
    client = log_in_root(node.client) if has_users else node.client
    if has_leases:
        Leases(client).grant(_LEASE_TTL_S, 2)
        client.put(b"leased logged", b"v", lease=2)
    if has_users:
        Auth(client).UserAdd(name="logged", password="unused")
    if has_rules:
        _set_rule(client, quota={"prefix": b"many/", "max_keys": 1000, "max_bytes": 100_000, "warn_only": True})
        _set_rule(client, client_limit={"kind": "USER", "name": "logged", "requests_per_second": 5})
    session_revision = client.put(b"once", b"v", session=SESSION).header.revision
    midway = {"time": moment(), "revision": session_revision, "keys": describe_keys(client)}
    revision = _write_some(client, b"logged", rng)
    wait_backed_up(node)
    return {"revision": revision, "keys": describe_keys(client), "session_revision": session_revision,
            "compacted": compacted, "keys_when_compacted": describe_keys(client, compacted),
            "leases": describe_leases(client) if has_leases else [],
            "rights": describe_rights(node.client) if has_users else None, "midway": midway,
            "rules": describe_rules(client) if has_rules else None,
            "placement": describe_placement(client) if has_rules else None}


def meta_of(bin_dir, data_dir):
    """Returns what raftkv-dump says of a stopped node's directory."""
    return json.loads(subprocess.check_output([bin_dir / "raftkv-dump", "meta", data_dir, "-o", "json"]))


def _anonymous(member):
    """Leaves out RocksDB's diary, which has the paths of this machine, and the owner of the files."""
    if member.name.rpartition("/")[2].startswith("LOG"):
        return None
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def _pack(folder, path):
    with tarfile.open(path, "w:xz") as archive:
        archive.add(folder, ".", filter=_anonymous)


def _write_encrypted_backup(bin_dir, out):
    """A node has only one continuous backup, so a second node gets the same writes. Returns what it serves."""
    (out / "backup-key.txt").write_text(bytes(range(32)).hex() + "\n", encoding="ascii")
    with Cluster(1) as cluster:
        cluster.binary = bin_dir / "raftkvd"
        (node,) = cluster.start().nodes
        served = _fill(node, backup_to=cluster.dir / "backup", backup_key_file=out / "backup-key.txt", **QUICK)
        node.kill()
        _pack(cluster.dir / "backup", out / "continuous-encrypted.tar.xz")
    return served


def write(bin_dir, out):
    """Has the programs in `bin_dir` write the golden files into `out`."""
    # A small WAL, because its files are filled with zeros in advance.
    with Cluster(1, wal_bytes_max=1 << 20, memtable_bytes=1 << 20) as cluster:
        cluster.binary = bin_dir / "raftkvd"
        (node,) = cluster.start().nodes
        served = _fill(node, backup_to=cluster.dir / "backup", **QUICK)
        node.kill()
        _pack(node.data_dir, out / "directory.tar.xz")
        _pack(cluster.dir / "backup", out / "continuous-plain.tar.xz")
        subprocess.run([bin_dir / "raftkv-dump", "export", node.data_dir, "--out", out / "export.jsonl"], check=True)
        meta = meta_of(bin_dir, node.data_dir)
        # This comes last, because a backup flushes the log to tables.
        node.start().wait_ready()
        login = [f"--user=root:{ROOT_PASSWORD}"] if served["rights"] else []
        subprocess.run([bin_dir / "raftkvctl", f"--endpoints={node.address}", *login, "snapshot", "save",
                        out / "backup.db"], check=True)
    encrypted = _write_encrypted_backup(bin_dir, out)
    times = {"plain": served["midway"].pop("time"), "encrypted": encrypted["midway"].pop("time")}
    assert encrypted == served
    served["midway"]["times"] = times
    served["history"] = meta["history"]["id"]
    served["lineage"] = meta.get("lineage")
    (out / "served.json").write_text(json.dumps(served, indent=1) + "\n", encoding="ascii")


def served_by(folder):
    """Returns what the node served before it was killed."""
    return json.loads((folder / "served.json").read_text(encoding="ascii"))


def _read_bytes(stream):
    """Reads a varint, and as many bytes."""
    size = shift = 0
    while (byte := stream.read(1)[0]) >= 128:
        size, shift = size | (byte - 128) << shift, shift + 7
    return stream.read(size | byte << shift)


def records_of(snapshot):
    """Returns the stored bytes of all records in a snapshot file, by their keys. It uses none of raftkv's code."""
    records, file = {}, io.BytesIO(snapshot.read_bytes())
    assert file.read(8) == b"RAFTKVSN"
    while chunk := file.read(int.from_bytes(file.read(4), "little")):
        body = io.BytesIO(chunk[13:] if chunk[12] == 2 else b"")
        while body.tell() < len(body.getvalue()):
            key = _read_bytes(body)
            records[key] = _read_bytes(body)
    return records


def _unpack(archive, target):
    target.mkdir()
    subprocess.run(["tar", "--extract", "--no-same-owner", "--touch", "--file", archive, "--directory", target],
                   check=True)


def unpack_directory(folder, data_dir):
    _unpack(folder / "directory.tar.xz", data_dir)


def unpack_continuous_backup(folder, kind, target):
    """`kind` is "plain" or "encrypted". Returns the flags that raftkvctl needs to read the backup."""
    _unpack(folder / f"continuous-{kind}.tar.xz", target)
    return ["--key-file", folder / "backup-key.txt"] if kind == "encrypted" else []
