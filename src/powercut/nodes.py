"""Describes a scenario's nodes, and runs them on the host."""

from __future__ import annotations

import base64
import dataclasses
import http.client
import json
import pathlib
import random
import socket
import subprocess
import time
from collections.abc import Callable
from typing import Any

from .judge import Failure, State, digest_of
from .kit import Kit
from .processes import CannotRun, spawn
from .settings import Setting, flag

_PATIENCE_SECONDS = 90


def random_address() -> str:
    """Runs that go on at the same time must not meet on the host, whatever their seeds are."""
    return "127." + ".".join(str(random.SystemRandom().randrange(1, 255)) for _ in range(3))


@dataclasses.dataclass(frozen=True)
class Launch:
    arguments: list[str]
    variables: dict[str, str]
    config: str  # the text of the config file


@dataclasses.dataclass(frozen=True)
class Node:
    """A node has the same address in the guest and on the host, because its directory stores it."""

    program: str
    address: str
    number: int
    founders: int  # the members of --initial-cluster
    flags: list[str]  # {data} stands for the folder that has all nodes' directories
    settings: list[Setting] = dataclasses.field(default_factory=list)  # the user's

    @property
    def name(self) -> str:
        return f"n{self.number}"

    @property
    def port(self) -> int:
        return 23790 + self.number

    @property
    def url(self) -> str:
        return f"http://{self.address}:{self.port}"

    def peer_url(self, number: int) -> str:
        return f"http://{self.address}:{23800 + number}"

    def identity(self, data: object) -> list[str]:
        """Returns the flags that a restore takes too."""
        cluster = ",".join(f"n{number}={self.peer_url(number)}" for number in range(1, self.founders + 1))
        return [f"--name={self.name}", f"--data-dir={data}/{self.name}", f"--initial-cluster={cluster}",
                f"--initial-advertise-peer-urls={self.peer_url(self.number)}"]

    def arguments(self, data: object, heartbeat_ms: int) -> list[str]:
        ours = ["--free-space-reserve-bytes=0"] if self.program == "raftkvd" else []
        return [*self.identity(data), f"--listen-peer-urls={self.peer_url(self.number)}",
                f"--listen-client-urls={self.url}", f"--advertise-client-urls={self.url}",
                f"--heartbeat-interval={heartbeat_ms}", f"--election-timeout={10 * heartbeat_ms}", *ours,
                *(each.replace("{data}", str(data)) for each in self.flags)]

    def launch(self, data: object, heartbeat_ms: int, config_path: object) -> Launch:
        """Adds the user's settings, each in the form in which it was given. The caller writes the config file."""
        arguments = self.arguments(data, heartbeat_ms) + [each.text for each in self.settings if each.form == "flag"]
        config = [each.text for each in self.settings if each.is_in_file]
        if config and self.program == "etcd":
            # With a config file, etcd ignores its flags, and 3.4 has the gateway off.
            config += [f"{each.name}: {each.value if each.value.isdigit() else json.dumps(each.value)}"
                       for each in map(flag, arguments)] + ["enable-grpc-gateway: true"]
            arguments = []
        return Launch([f"--config-file={config_path}", *arguments] if config else arguments,
                      {each.key: each.value for each in self.settings if each.form == "variable"},
                      "".join(line + "\n" for line in config))


class HostNodes:
    """Runs nodes on the directories in `data`, and writes their logs there. It kills them in the end."""

    def __init__(self, kit: Kit, data: pathlib.Path) -> None:
        self._kit, self._data = kit, data
        self._running: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> "HostNodes":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._running.values():
            process.kill()
            process.wait()

    def start(self, node: Node) -> None:
        # Otherwise another program could get the test's writes.
        try:
            socket.create_server((node.address, node.port)).close()
        except OSError as error:
            raise CannotRun(f"can't listen at {node.url}: {error.strerror}") from error
        config_path = self._data / f"{node.name}.conf"
        launch = node.launch(self._data, 20, config_path)
        if launch.config:
            config_path.write_bytes(launch.config.encode())
        with open(self._data / f"{node.name}.log", "ab") as log:
            self._running[node.name] = spawn(self._kit.programs[node.program], *launch.arguments, env=launch.variables,
                                             stdout=log)

    def stop(self, node: Node) -> None:
        process = self._running.pop(node.name)
        process.terminate()
        process.wait()

    def _last_words(self, name: str) -> str:
        return "\n".join((self._data / f"{name}.log").read_text(errors="replace").splitlines()[-3:])

    def wait_for(self, node: Node, what: str, path: str, body: str | None = None,
                 accepts: Callable[[bytes], bool] = lambda _: True, seconds: int = _PATIENCE_SECONDS) -> bytes:
        """Repeats a request until it succeeds, and returns the answer."""
        end, pause, answer = time.monotonic() + seconds, 0.01, b""
        while time.monotonic() < end:
            for name, process in self._running.items():
                if process.poll() is not None:
                    raise Failure(f"{name} has ended with code {process.returncode}:\n{self._last_words(name)}")
            connection = http.client.HTTPConnection(node.address, node.port, timeout=30)
            try:
                connection.request("GET" if body is None else "POST", path, body)
                response = connection.getresponse()
                answer = response.read()
                if response.status == 200 and accepts(answer):
                    return answer
            except (OSError, http.client.HTTPException) as error:
                answer = str(error).encode()
            finally:
                connection.close()
            time.sleep(pause)
            pause = min(pause * 1.2, 0.2)
        raise Failure(f"{node.name} did not {what} within {seconds} s: {answer[:200]!r}\n"
                      + self._last_words(node.name))

    def call(self, node: Node, what: str, path: str, **fields: object) -> Any:
        return json.loads(self.wait_for(node, what, path, json.dumps(fields)))

    def read_state(self, node: Node) -> State:
        """Returns what this node itself holds."""
        answer = self.call(node, "list its keys", "/v3/kv/range", key="AA==", range_end="AA==", serializable=True)
        return state_of(answer)


def state_of(answer: Any) -> State:
    """Takes the JSON of a range."""
    return {base64.b64decode(pair["key"]).decode(errors="replace"): digest_of(base64.b64decode(pair.get("value", "")))
            for pair in answer.get("kvs", [])}
