"""Gives scenarios their means: nodes and clients on the host to prepare, and in the guest to be recorded."""

from __future__ import annotations

import os
import pathlib
import random
import shlex
import shutil

from . import cuts, load, write_log
from .files import GUEST_FOLDER
from .judge import History
from .kit import DROP_SYNC, HELPER
from .nodes import HostNodes, Node, random_address
from .processes import CannotRun
from .recording import LOG_NAME, Recording, Setup
from .rig import Rig
from .settings import Setting, flag

_CLIENTS = 3
_HEARTBEAT_MS = 500  # nodes are slow under emulation


class Stage:
    def __init__(self, rig: Rig, setup: Setup, settings: list[Setting]) -> None:
        self.kit, self.setup = rig.kit, setup
        self.histories: list[History] = []
        self.prepared = rig.folder / "prepared"  # becomes the guest's folder of data
        self._rig, self._settings = rig, settings
        self._seed = f"{setup.seed}/{setup.scenario}"
        self._address = random_address()
        self._nodes: dict[str, Node] = {}
        self._running: set[str] = set()
        self._met: dict[str, int] = {}
        self._early_marks: list[str] = []
        self._entries: list[bytes | memoryview] = []
        shutil.rmtree(self.prepared, ignore_errors=True)
        self.prepared.mkdir()

    def node(self, *flags: str, number: int = 1, founders: int = 1, program: str = "") -> Node:
        """It gets the user's settings, except for `flags`. Another `program` gets none."""
        taken = {flag(each).name for each in flags}
        settings = [] if program else [each for each in self._settings if each.name not in taken]
        return Node(program or {"raftkv": "raftkvd", "etcd": "etcd"}[self.setup.system], self._address, number,
                    founders, list(flags), settings)

    def on_host(self) -> HostNodes:
        return HostNodes(self.kit, self.prepared)

    def add_old_writes(self, history: History) -> None:
        self._early_marks.append(f"ack {len(self.histories)} {len(history)}")
        self.histories.append(history)

    def write_on_host(self, host: HostNodes, node: Node, count: int) -> None:
        steps = load.make_steps(len(self.histories), count, self._seed)
        for step in steps:
            host.wait_for(node, "take a write", *load.request_of(step))
        self.add_old_writes(load.history_of(steps))

    def enter_guest(self) -> None:
        """Makes a file system with what was prepared."""
        for path in [*self.prepared.glob("*.log"), *self.prepared.glob("*.conf")]:
            path.unlink()
        self._entries = [*write_log.encode(self._rig.make_file_system(), self._early_marks), write_log.FLUSH_ENTRY]
        self._rig.mount()
        self._rig.copy_in(self.prepared, GUEST_FOLDER)
        self.run("rm -rf /tmp/*; sync")

    def run(self, line: str) -> str:
        try:
            return self._rig.shell.must(line)
        except CannotRun as error:
            raise CannotRun(f"{error}\n{self._rig.shell.run('tail -n 8 /tmp/*.log')[1]}") from error

    def mark(self, text: str) -> None:
        self.run(f"{HELPER} mark {text}")

    def begin(self, folder: str = "") -> None:
        """Cuts fall after this. They aim at the renames and MANIFESTs below `folder`."""
        self.mark("begin")
        self._watch(folder)

    def _watch(self, folder: str) -> None:
        self.run(f"{HELPER} watch {GUEST_FOLDER}/{folder} & watcher=$!")
        self.wait_until("grep -qs ^inotify /proc/$watcher/fdinfo/*")

    def command(self, *words: str) -> str:
        """Returns the line of shell for one of the programs under test."""
        drop = f"LD_PRELOAD=/bin/{DROP_SYNC} RAFTKV_POWERCUT_DROP_SYNC={shlex.quote(self.setup.drop_sync)} "
        return (drop if self.setup.drop_sync else "") + shlex.join(words)

    def start(self, node: Node) -> None:
        self._nodes[node.name] = node
        self._running.add(node.name)
        launch = node.launch(GUEST_FOLDER, _HEARTBEAT_MS, f"/tmp/{node.name}/config")
        variables = shlex.join(f"{key}={value}" for key, value in launch.variables.items())
        line = f"exec env {variables} {self.command(node.program, *launch.arguments)}"
        # The console would cut a long line off, and act on control characters.
        folder = self._rig.folder / "launch"
        folder.mkdir(exist_ok=True)
        (folder / "start").write_bytes(os.fsencode(line))
        (folder / "config").write_bytes(launch.config.encode())
        self._rig.copy_in(folder, f"/tmp/{node.name}")
        self.run(f"sh /tmp/{node.name}/start >>/tmp/{node.name}.log 2>&1 & {node.name}=$!")

    def stop(self, node: Node) -> None:
        self._running.remove(node.name)
        self.run(f"kill ${node.name}; wait ${node.name}")

    def wait_until(self, condition: str) -> None:
        """Gives up after five minutes, or when a node has ended."""
        nodes = "".join(f" ${name}" for name in self._running)
        self.run(f"(for _ in $(seq 600); do {condition} && exit; kill -0 $${nodes} || exit; sleep 0.5; done; false)")

    def wait_ready(self, node: Node) -> None:
        self.wait_until(f"wget -qO/dev/null {node.url}/health 2>/dev/null")

    def post(self, node: Node, path: str, body: str = "{}") -> None:
        self.run(f"wget -qO/dev/null --post-data {shlex.quote(body)} {node.url}{path}")

    def write(self, node: Node, count: int, last_value_bytes: int = 0) -> None:
        """Has new clients make `count` steps each, side by side."""
        folder = self._rig.folder / "requests"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        clients = range(len(self.histories), len(self.histories) + _CLIENTS)
        for client in clients:
            steps = load.make_steps(client, count, self._seed)
            if last_value_bytes and client == clients[0]:
                steps.append({f"{client}/largest": random.Random(self._seed).randbytes(last_value_bytes)})
            self.histories.append(load.history_of(steps))
            (folder / str(client)).write_text("".join("ack {} {}\n{}\n{}\n".format(client, done, *load.request_of(step))
                                                      for done, step in enumerate(steps, 1)))
        self._rig.copy_in(folder, "/tmp/requests")
        self.wait_until(f"netstat -ltn 2>/dev/null | grep -q :{node.port}")
        self.run(" ".join(f"{HELPER} send {node.address} {node.port} /tmp/requests/{client} & client{client}=$!;"
                          for client in clients) + " && ".join(f"wait $client{client}" for client in clients))

    def require(self, what: str, count_in_guest: str) -> None:
        """Notes how often the scenario has met something. It is worthless if that is never."""
        said = self._rig.shell.run(count_in_guest)[1]
        if not said.isdigit() or int(said) == 0:
            raise CannotRun(f"the scenario {self.setup.scenario} has met no {what}, so it proves nothing\n"
                            + self.run("tail -n 8 /tmp/*.log"))
        self._met[what] = int(said)

    def _leave_guest(self) -> bytes:
        """Returns what was logged up to this call."""
        self.mark("end")
        processes = " ".join(f"${name}" for name in (*self._running, "watcher"))
        self._running.clear()
        self.run(f"{{ kill -9 {processes}; wait; }} 2>/dev/null")
        self.wait_until("umount /mnt 2>/dev/null")
        entries = self._rig.take_log()
        return entries[:entries.rindex(b"".join(write_log.encode([], ["end"])))]

    def cut_and_recover(self) -> None:
        """Cuts the power in the last third of what has happened. Further cuts fall into the recovery from that."""
        stretches = write_log.parse(b"".join([*self._entries, self._leave_guest()]))
        dice, allowed = random.Random(self._seed), cuts.cuttable(stretches)
        late = allowed[len(allowed) * 2 // 3:]
        cut = cuts.Cut(dice.choice(sorted(cuts.aimed(stretches).intersection(late)) or late), "pages", self.setup.seed)
        writes = [write for stretch in stretches[:cut.stretch] for write in stretch.writes]
        writes += cuts.survivors(stretches[cut.stretch].writes, cut)
        marks = [mark for stretch in stretches[:cut.stretch + 1] for mark in stretch.marks]
        self._entries = [*write_log.encode(writes, marks), write_log.FLUSH_ENTRY]
        self._rig.disk.clear()
        self._rig.disk.write_flushed(writes)
        self.run("rm /tmp/*.log; dmesg -c >/dev/null")
        self.mark("begin")
        self._rig.mount()
        self._watch("")

    def finish(self, folder: pathlib.Path) -> Recording:
        if self.setup.drop_sync and self._rig.shell.run("test -e /tmp/dropped-a-sync")[0] != 0:
            raise CannotRun(f"--drop-sync: the scenario {self.setup.scenario} syncs nothing that is called "
                            f"{self.setup.drop_sync}")
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        with open(folder / LOG_NAME, "wb") as log:
            log.writelines([*self._entries, self._leave_guest()])
        recording = Recording(folder, self.setup, list(self._nodes.values()), self.histories, self._met)
        recording.save()
        return recording
