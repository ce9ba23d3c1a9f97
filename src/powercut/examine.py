"""Starts the nodes on the host, on a copy of the files that a cut has left, and reads what they hold."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re
import time

from . import load
from .judge import Failure, State
from .kit import Kit
from .nodes import HostNodes, Node, state_of
from .processes import run
from .recording import Recording
from .scenarios import BACKUP_FILE, BACKUP_FOLDER

_PROBE_KEY = "probe"


@dataclasses.dataclass
class Findings:
    nodes: dict[str, State]
    backup: State | None


class Examination:
    def __init__(self, kit: Kit, recording: Recording, data: pathlib.Path) -> None:
        self._kit, self._data = kit, data
        self._setup, self._nodes = recording.setup, recording.nodes
        self._directory = data / self._nodes[-1].name

    def _passes(self, what: str, program: str, *arguments: object) -> None:
        code, said = run(self._kit.programs[program], *arguments)
        if code != 0:
            lines = [line for line in said.splitlines() if not line.startswith("ok: ")]
            raise Failure("\n".join([f"{what} fails with code {code}:", *lines[:8]]))

    def _verify(self) -> None:
        self._passes("raftkv-dump verify", "raftkv-dump", "verify", self._directory)

    def _should_be_whole(self) -> bool:
        """Without a database there is nothing to verify yet, and that of a member to be healed is damaged."""
        if self._setup.scenario == "heal" and not any(self._directory.glob("set-aside.*/db")):
            return False
        return (self._directory / "db").exists() or (self._directory / "raftkv/db").exists()

    def _read_backup(self) -> State:
        file, keys = self._data / "restored.snap", self._data / "restored.json"
        self._passes("restoring the backup", "raftkvctl", "backup", "restore", self._data / BACKUP_FOLDER,
                     "--out", file, "--scratch-dir", self._data)
        self._passes("reading the restored backup", "raftkv-dump", "export", file, "--format", "etcdctl",
                     "--out", keys, "--scratch-dir", self._data)
        return state_of(json.loads(keys.read_text()))

    def _check_that_backup_goes_on(self, host: HostNodes, node: Node) -> None:
        now = time.time()

        def has_caught_up(metrics: bytes) -> bool:
            found = re.search(rb"^raftkv_backup_restorable_timestamp_seconds (\S+)", metrics, re.M)
            return found is not None and float(found[1]) > now

        host.wait_for(node, "go on with its backup", "/metrics", accepts=has_caught_up)
        self._passes("raftkvctl backup verify", "raftkvctl", "backup", "verify", self._data / BACKUP_FOLDER,
                     "--endpoints", node.url, "--scratch-dir", self._data)

    def _read_nodes(self, host: HostNodes) -> dict[str, State]:
        """A node that has applied a new write has applied all before it."""
        key, states = load.encode(_PROBE_KEY.encode()), {}
        host.call(self._nodes[0], "take a write", "/v3/kv/put", key=key)
        for node in self._nodes:
            host.wait_for(node, "catch up", "/v3/kv/range", json.dumps({"key": key, "serializable": True}),
                          accepts=lambda answer: b'"kvs"' in answer)
            states[node.name] = host.read_state(node)
            states[node.name].pop(_PROBE_KEY, None)
        return states

    def run(self, is_backed_up: bool, is_restored: bool) -> Findings:
        """Raises Failure if a node does not come back. The arguments say what had been reported as done."""
        scenario, subject = self._setup.scenario, self._nodes[-1]
        # A start tidies up, so the files are verified before it where that is possible.
        is_whole = self._setup.system == "raftkv" and self._should_be_whole()
        if is_whole:
            self._verify()
        elif scenario == "restore-file" and not is_restored:
            self._passes("repeating the restore", "raftkvctl", "snapshot", "restore", self._data / BACKUP_FILE,
                         *subject.identity(self._data))
        backup = self._read_backup() if is_backed_up else None
        with HostNodes(self._kit, self._data) as host:
            for node in self._nodes:
                host.start(node)
            if scenario == "heal":
                host.wait_for(subject, "become a voter again", "/readyz")
            states = self._read_nodes(host)
            if scenario == "backup":
                self._check_that_backup_goes_on(host, subject)
        if self._setup.system == "raftkv" and not is_whole:
            self._verify()
        return Findings(states, backup)
