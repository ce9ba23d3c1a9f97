"""Real etcd beside raftkv: its sample files, random histories, and all that a client can ask of either."""

import base64
import json
import shutil
import signal
import subprocess

from harness.auth import Auth, outcome
from harness.client import op_delete, op_put
from harness.cluster import BIN_DIR, REPO
from harness.lease import Leases
from harness.watch import WatchStream

SAMPLES = REPO / "tests/testdata/etcd"
ETCD_PROGRAM = shutil.which("etcd") or "etcd"


def etcdctl(*args, node=None):
    """Runs Debian's etcdctl, which must succeed, and returns its output."""
    endpoints = [f"--endpoints={node.address}"] if node else []
    done = subprocess.run(["etcdctl", *endpoints, *map(str, args)], capture_output=True, text=True, timeout=120,
                          check=False)
    assert done.returncode == 0, f"etcdctl {args}: {done.stderr}"
    return done.stdout


def restore_with_etcdctl(node, path):
    """Makes etcd's directory for a node."""
    flags = node.flags()
    etcdctl("snapshot", "restore", path, *(f"--{name}={flags[name]}" for name in (
        "name", "data-dir", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls")))


def unpack_sample(name, node):
    """Gives a node the directory etcd-3.6.NAME.tar.xz."""
    node.data_dir.mkdir()
    subprocess.run(["tar", "xJf", SAMPLES / f"etcd-3.6.{name}.tar.xz", "--strip-components=1", "--no-same-owner",
                    "--exclude=*.tmp", "-C", node.data_dir], check=True)


def sample_rows(name):
    """Returns what etcdctl has printed into a sample file, in the form of rows_of."""
    return [(base64.b64decode(kv["key"]), base64.b64decode(kv.get("value", "")), kv["create_revision"],
             kv["mod_revision"], kv["version"], kv.get("lease", 0))
            for kv in json.loads((SAMPLES / name).read_text())["kvs"]]


def row_of(kv):
    return kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease


def rows_of(client, revision=0):
    return [row_of(kv) for kv in client.range(b"\0", b"\0", revision=revision).kvs]


def stop_etcd(*nodes):
    """etcd ends by the signal once it has stopped."""
    for node in nodes:
        assert node.stop()[0] == -signal.SIGTERM


def use_raftkv(cluster):
    """From their next start on, the nodes run raftkvd with the flags that etcd had."""
    cluster.binary = BIN_DIR / "raftkvd"


class History:
    """Makes random writes: puts, deletes, transactions, leases and compactions."""

    def __init__(self, rng):
        self.rng = rng
        self.keys = [b"\0", b"a\0b", b"\xff\xff", "ключ".encode(), *(b"k/%d" % i for i in range(12))]
        self.leases = []
        self.compacted = 1

    def write(self, client, count):
        for _ in range(count):
            self.rng.choices([self._put, self._delete, self._txn, self._grant, self._revoke],
                             [10, 2, 4, 1, 0.5])[0](client)

    def compact(self, client):
        newest = client.range(b"\0").header.revision
        if newest > self.compacted:
            self.compacted = self.rng.randint(self.compacted + 1, newest)
            client.compact(self.compacted, physical=self.rng.random() < 0.5)

    def _value(self):
        return self.rng.randbytes(self.rng.choice([0, 5, 5, 100, 600, 2100, 9000]))

    def _lease(self):
        return self.rng.choice([0, 0, *self.leases[-2:]])

    def _put(self, client):
        client.put(self.rng.choice(self.keys), self._value(), lease=self._lease())

    def _delete(self, client):
        client.delete(self.rng.choice(self.keys), self.rng.choice([b"", b"", b"k/3"]))

    def _txn(self, client):
        first, second, third = self.rng.sample(self.keys, 3)
        client.txn(success=[op_put(first, self._value(), lease=self._lease()), op_delete(second),
                            op_put(third, self._value())])

    def _grant(self, client):
        lease_id = self.rng.choice([1, -1]) * self.rng.randint(1, 2**63 - 1)
        self.leases.append(Leases(client).grant(self.rng.randint(900, 9000), lease_id).ID)

    def _revoke(self, client):
        if self.leases:
            Leases(client).revoke(self.leases.pop(self.rng.randrange(len(self.leases))))


def events_after(client, revision, newest):
    if revision == newest:
        return []
    with WatchStream(client, client.metadata) as stream:
        stream.create(b"\0", b"\0", start_revision=revision + 1, prev_kv=True)
        responses = stream.until(lambda response: response.events[-1].kv.mod_revision == newest)
    return [(event.type, row_of(event.kv), row_of(event.prev_kv)) for r in responses for event in r.events]


def answers(client, compacted=1):
    """Returns every read at every revision, all events, and the leases, users and roles."""
    newest = client.range(b"\0").header.revision
    leases, auth = Leases(client), Auth(client)
    lives = {lease: leases.time_to_live(lease, keys=True) for lease in leases.ids()}
    return {
        "revision": newest,
        "too old": outcome(rows_of, client, compacted - 1),
        **{f"at {revision}": rows_of(client, revision) for revision in range(compacted, newest + 1)},
        "events": events_after(client, compacted, newest),
        "leases": {lease: (life.grantedTTL, sorted(life.keys)) for lease, life in lives.items()},
        "users": {name: list(auth.UserGet(name=name).roles) for name in auth.UserList().users},
        "roles": {name: sorted((p.key, p.range_end, p.permType) for p in auth.RoleGet(role=name).perm)
                  for name in auth.RoleList().roles},
    }


def assert_answers(client, expected, compacted=1, why=""):
    found = answers(client, compacted)
    for name, value in expected.items():
        assert found.get(name) == value, f"{name} differs. {why}"
