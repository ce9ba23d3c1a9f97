"""Calls of programs that use etcd, from files, with the answers that etcd gives.

A line "> PATH REQUEST" is a call, the next one ("< STATUS ANSWER") its answer. Revisions count from the
first call on, and $lease is the lease that was granted last. RAFTKV_REPLAY_RECORD=1 writes what comes
into the files; with RAFTKV_E2E_ETCD=/usr/bin/etcd as well, that is etcd's word.
"""

import base64
import json
import os
import pathlib

import pytest
from harness.gateway import ask, b64

_FILES = sorted((pathlib.Path(__file__).parents[1] / "replay").glob("*.txt"))
_BYTES = ("key", "value", "range_end")
_REVISIONS = ("revision", "create_revision", "mod_revision")
_OWN = ("cluster_id", "member_id", "raft_term")  # differ from run to run


class Replay:
    def __init__(self, node):
        self._node = node
        self._first = int(self._ask("/v3/kv/range", {"key": b64(b"x")})[1]["header"]["revision"])
        self._lease = None

    def _ask(self, path, request):
        reply = ask(self._node, path, request)
        return reply.status, reply.json()

    def answer(self, path, request):
        status, answer = self._ask(path, self._to_wire(request))
        if path == "/v3/lease/grant":
            self._lease = answer["ID"]
        return f"{status} {json.dumps(self._as_text(answer), sort_keys=True)}"

    def _to_wire(self, part, name=None):
        if isinstance(part, dict):
            return {key: self._to_wire(value, key) for key, value in part.items()}
        if isinstance(part, list):
            return [self._to_wire(each) for each in part]
        if part == "$lease":
            return self._lease
        return b64(part.encode()) if name in _BYTES else part

    def _as_text(self, part, name=None):
        if isinstance(part, dict):
            return {key: self._as_text(value, key) for key, value in part.items()
                    if key not in _OWN}
        if isinstance(part, list):
            return [self._as_text(each) for each in part]
        if name in _REVISIONS:
            return f"+{int(part) - self._first}"
        if name in _BYTES:
            return base64.b64decode(part).decode()
        return "$lease" if part == self._lease else part


@pytest.mark.parametrize("path", _FILES, ids=lambda path: path.stem)
def test_answers_are_those_of_etcd(make_cluster, path):
    node = make_cluster(1).start().nodes[0]
    replay = Replay(node)
    lines = []
    for line in path.read_text().splitlines():
        if line.startswith("< "):
            continue
        lines.append(line)
        if line.startswith("> "):
            method, request = line[2:].split(" ", 1)
            lines.append("< " + replay.answer(method, json.loads(request)))
    text = "\n".join(lines) + "\n"
    if os.environ.get("RAFTKV_REPLAY_RECORD"):
        path.write_text(text)
    assert text == path.read_text()
