"""Golden files: has a release's programs write a directory, a backup and an export, and describes a node's data."""

import json
import random
import subprocess
import tarfile

from harness.auth import OK, ROOT_PASSWORD, Auth, enable, log_in, log_in_root, outcome
from harness.client import attempt, op_delete, op_put
from harness.cluster import Cluster
from harness.lease import Leases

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


def _fill(node):
    """Leaves one part of the data in tables and the other in the log only. Returns what the node serves."""
    rng = random.Random(1)
    has_leases = attempt(Leases(node.client).grant, _LEASE_TTL_S, 1) is not None
    compacted = _write_some(node.client, b"flushed", rng) - 3
    node.client.compact(compacted, physical=True)
    if has_leases:
        node.client.put(b"leased flushed", b"v", lease=1)
    has_users = outcome(Auth(node.client).UserList) == OK
    if has_users:
        enable(node.client)
    assert node.stop()[0] == 0
    node.start().wait_ready()
    client = log_in_root(node.client) if has_users else node.client
    if has_leases:
        Leases(client).grant(_LEASE_TTL_S, 2)
        client.put(b"leased logged", b"v", lease=2)
    if has_users:
        Auth(client).UserAdd(name="logged", password="unused")
    session_revision = client.put(b"once", b"v", session=SESSION).header.revision
    revision = _write_some(client, b"logged", rng)
    return {"revision": revision, "keys": describe_keys(client), "session_revision": session_revision,
            "compacted": compacted, "keys_when_compacted": describe_keys(client, compacted),
            "leases": describe_leases(client) if has_leases else [],
            "rights": describe_rights(node.client) if has_users else None}


def _anonymous(member):
    """Leaves out RocksDB's diary, which has the paths of this machine, and the owner of the files."""
    if member.name.rpartition("/")[2].startswith("LOG"):
        return None
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def write(bin_dir, out):
    """Has the programs in `bin_dir` write the golden files into `out`."""
    # A small WAL, because its files are filled with zeros in advance.
    with Cluster(1, wal_bytes_max=1 << 20, memtable_bytes=1 << 20) as cluster:
        cluster.binary = bin_dir / "raftkvd"
        (node,) = cluster.start().nodes
        served = _fill(node)
        node.kill()
        with tarfile.open(out / "directory.tar.xz", "w:xz") as archive:
            archive.add(node.data_dir, ".", filter=_anonymous)
        subprocess.run([bin_dir / "raftkv-dump", "export", node.data_dir, "--out", out / "export.jsonl"], check=True)
        # This comes last, because a backup flushes the log to tables.
        node.start().wait_ready()
        login = [f"--user=root:{ROOT_PASSWORD}"] if served["rights"] else []
        subprocess.run([bin_dir / "raftkvctl", f"--endpoints={node.address}", *login, "snapshot", "save",
                        out / "backup.db"], check=True)
    (out / "served.json").write_text(json.dumps(served, indent=1) + "\n", encoding="ascii")


def served_by(folder):
    """Returns what the node served before it was killed."""
    return json.loads((folder / "served.json").read_text(encoding="ascii"))


def unpack_directory(folder, data_dir):
    data_dir.mkdir()
    subprocess.run(["tar", "--extract", "--no-same-owner", "--touch", "--file", folder / "directory.tar.xz",
                    "--directory", data_dir], check=True)
