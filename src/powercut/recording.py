"""Stores what a scenario has done to its disk, so that any cut of it can be checked again."""

from __future__ import annotations

import dataclasses
import json
import mmap
import pathlib

from . import write_log
from .judge import History
from .nodes import Node
from .processes import CannotRun
from .settings import Setting

LOG_NAME = "writes.log"
_NOTES_NAME = "recording.json"


@dataclasses.dataclass(frozen=True)
class Setup:
    """A recording is used again only if all of this is the same, and the user's settings too."""

    scenario: str
    system: str
    program_sha256: str
    kernel: str
    fs: str
    mount_options: str
    drop_sync: str
    seed: int


@dataclasses.dataclass(frozen=True)
class Recording:
    folder: pathlib.Path
    setup: Setup
    nodes: list[Node]  # the last is the one that the scenario is about
    histories: list[History]
    met: dict[str, int]

    def save(self) -> None:
        notes = {name: value for name, value in dataclasses.asdict(self).items() if name != "folder"}
        (self.folder / _NOTES_NAME).write_text(json.dumps(notes))

    def stretches(self) -> list[write_log.Stretch]:
        try:
            with open(self.folder / LOG_NAME, "rb") as log:
                return write_log.parse(memoryview(mmap.mmap(log.fileno(), 0, prot=mmap.PROT_READ)))
        except (OSError, ValueError) as error:
            raise CannotRun(f"the recording in {self.folder} is damaged ({error}); remove it") from error


def read_recording(folder: pathlib.Path) -> Recording | None:
    """Returns None if there is no finished recording."""
    try:
        notes = json.loads((folder / _NOTES_NAME).read_text())
        for node in notes["nodes"]:
            node["settings"] = [Setting(**each) for each in node.get("settings", [])]
        return Recording(folder, Setup(**notes["setup"]), [Node(**node) for node in notes["nodes"]],
                         notes["histories"], notes["met"])
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return None
