"""Runs a part and keeps its results, together with what they were measured on.

A record has the "origin" (programs, etcd and machine), the "commit", the part's "flags" and "exit_code", and either
the "data" that it has written as JSON or the "table" that it has printed.
"""

import contextlib
import datetime
import hashlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from typing import Any

import nodes as lab
import systems

from publish.parts import PARTS, Flags, Part

Record = dict[str, Any]

# CMake's targets, and their files as seen from the folder of the programs.
PROGRAMS = {
    **{name: name for name in ("raftkvd", "raftkvctl", "raftkv-bench", "raftkv-watch-bench", "ceiling",
                               "raftkv-torture-disk")},
    "raftkv_torture_slow_disk": "raftkv-torture-slow-disk.so", "time_locks": "../bench/libtime_locks.so",
}
_WITH_JSON = ("compare", "growth", "kubernetes", "shapes")  # These also take --bin.
_WITHOUT_ETCD = ("cores", "backup")


class Failure(Exception):
    """Its text is for the user."""


def version_of(*command: str) -> str:
    output = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    if found := re.search(r"\d+\.\d+\S*", output):
        return found[0]
    raise Failure(f"`{' '.join(command)}` has printed no version")


def origin(programs: pathlib.Path, etcd: str) -> dict[str, Any]:
    """Returns what all parts of a page must have in common."""
    hashes = hashlib.sha256()
    for name in PROGRAMS.values():
        if not (programs / name).exists():
            raise Failure(f"{programs / name} is missing; run: scripts/build fast {' '.join(PROGRAMS)}")
        hashes.update((programs / name).read_bytes())
    disk = subprocess.check_output(["findmnt", "-n", "-o", "FSTYPE", "-T", tempfile.gettempdir()], text=True)
    machine = {name: value for name, value in lab.machine().items() if name != "date"}
    return {"programs": hashes.hexdigest(), "build": programs.parent.name, "etcd": version_of(etcd, "--version"),
            "etcdctl": version_of("etcdctl", "version"), "machine": machine | {"disk": disk.split()[-1]}}


def load(folder: pathlib.Path) -> dict[str, Record]:
    records = {name: json.loads(path.read_text()) for name in PARTS if (path := folder / f"{name}.json").exists()}
    for name, record in records.items():
        check_same(records, record["origin"], record["commit"], f"the part {name}")
    return records


def check_same(records: dict[str, Record], other: dict[str, Any], commit: str, who: str) -> None:
    for name, record in records.items():
        ours, theirs = other | {"commit": commit}, record["origin"] | {"commit": record["commit"]}
        if differing := [key for key in ours if ours[key] != theirs.get(key)]:
            raise Failure(f"{who} and the kept part {name} differ in: {', '.join(differing)}. A page can't mix them; "
                          "--fresh measures everything again")


def cells_of(lines: Iterable[str]) -> list[list[str]]:
    """Returns the rows of the one Markdown table among the lines, beginning with its head."""
    return [[cell.strip() for cell in line[1:-1].split("|")] for line in lines if line.startswith("| ")]


def arguments(flags: Flags) -> list[str]:
    return [str(word) for name, value in flags.items()
            for word in (f"--{name}", *(value if isinstance(value, list) else [value]))]


def _run(command: list[str], environment: dict[str, str], log: pathlib.Path, timeout_s: float) -> int:
    with log.open("w") as file, subprocess.Popen(command, env=os.environ | environment, stdin=subprocess.DEVNULL,
                                                 stdout=file, stderr=file, start_new_session=True) as process:
        try:
            return process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise Failure(f"it has not ended in {timeout_s:.0f} s, which --patience can change; see {log}") from None
        finally:
            # A server that stayed would slow the next part.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def measure(part: Part, flags: Flags, programs: pathlib.Path, etcd: str, log: pathlib.Path,
            patience: float) -> Record:
    begin = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="raftkv-page-") as scratch:
        sync_us = systems.fdatasync_us(scratch)
        file = pathlib.Path(scratch, f"{part.script}.json")
        places: Flags = {} if part.script in _WITHOUT_ETCD else {"etcd": etcd}
        if part.script in _WITH_JSON:
            places |= {"bin": programs, "json": file}
        elif part.script == "availability":
            places["out"] = log.with_suffix("")
            file = places["out"] / file.name
            file.unlink(missing_ok=True)
        command = [sys.executable, "-u", os.fspath(lab.REPO / "bench" / part.script), *arguments(flags | places)]
        code = _run(command, {"RAFTKV_BIN_DIR": os.fspath(programs), "TMPDIR": scratch}, log, patience * part.seconds)
        data = json.loads(file.read_text() or "null") if file.exists() else None
    if code != 0 and not (code == 1 and data and part.has_finished(data)):
        raise Failure(f"bench/{part.script} has exited with {code}; see {log}")
    return {"date": datetime.date.today().isoformat(), "seconds": round(time.monotonic() - begin), "sync_us": sync_us,
            "exit_code": code, "flags": flags, "data": data,
            "table": [] if data else cells_of(log.read_text().splitlines())}
