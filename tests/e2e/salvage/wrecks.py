"""Stores whose contents are known, ways to damage them, and a judge of what salvage makes of them."""

import base64
import contextlib
import shutil
import tempfile
from pathlib import Path

from etcd3 import etcdrpc as rpc
from harness.client import attempt, op_delete, op_put
from harness.dump import dumped, fingerprint, raftkv_dump, rows, run_dump
from harness.etcd_files import rows_of
from harness.lease import Leases
from harness.wait import wait_until

# With these, the log is cut soon after a flush, so it can't make up for a damaged table.
SHORT_LOG = {"snapshot_catchup_entries": 1, "replay_entries_max": 100}
NO_FLUSH = {"snapshot_catchup_entries": 1, "replay_entries_max": 40_000, "replay_ms_max": 600_000}
VALUE_BYTES_MIN = 60


def key_of(number):
    return b"k/%06d" % number


def unchanged(key, revision):
    return rpc.Compare(key=key, target="MOD", result="EQUAL", mod_revision=revision)


class Writer:
    """Makes random writes, many of which depend on what is there."""

    def __init__(self, rng, keys, sizes=(*[VALUE_BYTES_MIN] * 8, *[100] * 10, 600, 2500)):
        self.rng, self.keys, self.sizes = rng, keys, sizes
        self.leases, self.sequences = [], {}

    def value(self):
        return self.rng.randbytes(self.rng.choice(self.sizes))

    def fill(self, client, batch=10):
        for first in range(0, self.keys, batch):
            client.txn(success=[op_put(key_of(first + i), self.value()) for i in range(batch)])

    def write(self, client, count):
        kinds = {self._put: 8, self._swap: 8, self._move: 2, self._delete: 2, self._relabel: 1, self._lease: 1}
        for kind in self.rng.choices(list(kinds), list(kinds.values()), k=count):
            kind(client, self.rng.randrange(self.rng.choice([20, self.keys, self.keys])))

    def _put(self, client, number):
        name = f"client{self.rng.randrange(5)}"
        self.sequences[name] = self.sequences.get(name, 0) + 1
        client.put(key_of(number), self.value(), lease=self.rng.choice([0, 0, 0, *self.leases[-1:]]),
                   session=(name, self.sequences[name]))

    def _swap(self, client, number):
        key = key_of(number)
        seen = sum(kv.mod_revision for kv in client.range(key).kvs)
        client.txn([unchanged(key, seen if self.rng.random() < 0.8 else max(seen - 1, 0))], [op_put(key, self.value())])

    def _move(self, client, number):
        key, other = key_of(number), key_of(number + self.keys)
        compare = self.rng.choice([
            rpc.Compare(key=key, target="VALUE", result="EQUAL", value=self.rng.choice([client.get(key) or b"", b"x"])),
            rpc.Compare(key=key, target="VERSION", result="GREATER", version=1)])
        client.txn([compare], [op_delete(key), op_put(other, self.value())], [op_put(other, self.value())])

    def _delete(self, client, number):
        client.delete(key_of(number), self.rng.choice([b"", key_of(number + 3)]))

    def _relabel(self, client, number):
        attempt(client.put, key_of(number), b"", ignore_value=True)

    def _lease(self, client, _):
        self.leases.append(Leases(client).grant(9000).ID)
        if len(self.leases) > 4:
            Leases(client).revoke(self.leases.pop(self.rng.randrange(4)))


def truth_of(client):
    return {row[0]: row for row in rows_of(client)}


def wait_for_cut(node):
    """Waits until the node has removed the beginning of its log."""
    def is_cut():
        _, records = run_dump("log", node.data_dir, "--live", "--limit", "0", codes=(0, 1, 2))
        return records and records[-1].get("first", 0) > 50
    wait_until(is_cut, f"{node} has cut its log", 60, poll_s=0.2)


def tables_of(directory, family):
    """Returns the paths of the tables, the largest first."""
    names = [r["name"] for r in run_dump("files", directory)[1]
             if r.get("name", "").endswith(".sst") and (r["family"] or "").partition(".")[0] == family]
    return sorted((directory / "db" / name for name in names), key=lambda path: -path.stat().st_size)


def overwrite(path, offset, data):
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(data[:path.stat().st_size - offset])


@contextlib.contextmanager
def put_back(path):
    """Undoes any damage to the file."""
    size, content = path.stat().st_size, path.read_bytes().rstrip(b"\0")
    yield content
    with path.open("wb") as file:
        file.write(content)
        file.truncate(size)


DAMAGES = ("bit", "sector", "page", "noise", "start", "end", "cut", "removed")


@contextlib.contextmanager
def damaged(path, how, rng):
    """Damages the file for a while. Yields how many bytes that has hit, and words that say which."""
    with put_back(path) as content:
        size = max(len(content), 1)
        length = {"bit": 1, "sector": 512}.get(how, 4096)
        offset = {"start": 0, "removed": 0, "end": max(size - 600, 0)}.get(how, rng.randrange(size) // length * length)
        if how == "removed":
            path.unlink()
        elif how == "cut":
            path.write_bytes(content[:offset])
        elif how == "bit":
            overwrite(path, offset, bytes(byte ^ 1 << rng.randrange(8) for byte in content[offset:offset + 1]))
        else:
            overwrite(path, offset, rng.randbytes(length) if how == "noise" else bytes(length))
        yield size - offset if how in ("cut", "removed") else length, f"{how} at {offset} of {size} in {path.name}"


class Outcome:
    """Salvages, and checks that the result is a sound store in which every key is right or reported."""

    def __init__(self, truth, source, *flags, why=""):
        before = fingerprint(source / "db")
        scratch = Path(tempfile.mkdtemp(prefix="salvaged-"))
        try:
            self.code, self.records = run_dump("salvage", source, "--out", scratch, "--no-bump-revision", *flags)
            self.problems = [record for record in self.records if record["type"] == "problem"]
            self.said = f"{why}: {self.records[:8]} ... {self.records[-4:]}"
            assert self.records[-1]["type"] == "salvaged" and self.code == bool(self.problems), self.said
            raftkv_dump("verify", "--deep", scratch)
            keys = dumped("keys", scratch)
        except AssertionError as error:
            raise AssertionError(f"{why}: {error}") from None
        finally:
            shutil.rmtree(scratch)
        assert fingerprint(source / "db") == before
        self.found = {row[0]: (*row, record.get("lease", 0)) for row, record in zip(rows(keys), keys["key"])}
        assert self.records[-1]["keys"] == len(self.found)
        self.named = self.keys_with("value", "key")
        differing = {key for key in {*truth, *self.found} if truth.get(key) != self.found.get(key)}
        self.wrong = {key for key in differing if truth.get(key, ())[1::4] != self.found.get(key, ())[1::4]}
        unsaid = sorted(key for key in differing - self.named if not self._is_explained(key))
        assert not unsaid, f"{[(k, truth.get(k, ())[2:], self.found.get(k, ())[2:]) for k in unsaid[:5]]} {self.said}"

    def losses(self, *kinds):
        return [problem for problem in self.problems if problem["loss"] in kinds]

    def keys_with(self, *kinds):
        return {base64.b64decode(problem["key"]) for problem in self.losses(*kinds) if "key" in problem}

    def _is_explained(self, key):
        revision = self.found[key][3] if key in self.found else 0
        ranges = [loss for loss in self.losses("changes") if base64.b64decode(loss["keys_from"]) <= key and (
            "keys_to" not in loss or key <= base64.b64decode(loss["keys_to"]))]
        if key in self.wrong:
            return any(revision <= loss.get("right_after_revision", revision) for loss in ranges)
        # Only its revisions or its version number differ.
        return ranges or key in self.keys_with("counters") or any(
            revision >= loss["revisions_from"] for loss in self.losses("revisions"))
