"""Checks the cuts of one recording, and keeps the evidence of those that fail."""

from __future__ import annotations

import itertools
import pathlib
import shutil
from collections.abc import Callable, Iterable

from . import cuts, files
from .cuts import Cut
from .examine import Examination, Findings
from .judge import Failure, Told, judge
from .processes import CannotRun, stopping
from .recording import Recording
from .rig import Rig
from .write_log import Write

_KEPT_IMAGES_MAX = 5


class Checker:
    def __init__(self, recording: Recording, lying_disk: bool, keep_going: bool,
                 on_failure: Callable[["Checker", Cut, Failure, pathlib.Path | None], None]) -> None:
        self.recording = recording
        self.stretches = cuts.ignore_flushes(recording.stretches()) if lying_disk else recording.stretches()
        self.aimed = cuts.aimed(self.stretches)
        self.covered: set[int] = set()
        self.failures = 0
        self._keep_going, self._on_failure = keep_going, on_failure
        # An image is recovered once, and so are the nodes started once on equal files. But what they held is judged
        # for each cut, because more may have been acknowledged by then.
        self._by_image: dict[tuple[int, bool, bool], Findings | Failure] = {}
        self._by_files: dict[tuple[bytes, bool, bool], Findings | Failure] = {}
        self._images: set[int] = set()

    @property
    def checked(self) -> int:
        """Counts the cuts that left different images."""
        return len(self._images)

    @property
    def starts(self) -> int:
        return len(self._by_files)

    @property
    def has_given_up(self) -> bool:
        return self.failures > 0 and not self._keep_going

    def check_some(self, rig: Rig, count: int | None) -> None:
        """Checks `count` different images, if the recording gives so many. Without a count, checks one round."""
        setup = self.recording.setup
        candidates = cuts.candidates(self.stretches, setup.fs, f"{setup.seed}/{setup.scenario}")
        if count is None:
            self.check(rig, itertools.islice(candidates, cuts.round_size(self.stretches)))
            return
        while not self.has_given_up and (batch := list(itertools.islice(candidates, count - self.checked))):
            self.check(rig, batch)

    def check(self, rig: Rig, wanted: Iterable[Cut]) -> None:
        rig.disk.clear()
        told, flushed, heard = Told(), 0, 0
        for cut in sorted(wanted):
            rig.disk.write_flushed([write for each in self.stretches[flushed:cut.stretch] for write in each.writes])
            told.hear(mark for each in self.stretches[heard:cut.stretch + 1] for mark in each.marks)
            flushed, heard = cut.stretch, cut.stretch + 1
            unflushed = cuts.survivors(self.stretches[cut.stretch].writes, cut)
            shutil.rmtree(rig.folder / "found", ignore_errors=True)
            try:
                self._judge(self._find(rig, unflushed, told), told)
            except Failure as failure:
                if stopping.is_set():
                    raise CannotRun("interrupted") from failure
                self.failures += 1
                kept = self._keep(rig, cut, unflushed) if self.failures <= _KEPT_IMAGES_MAX else None
                self._on_failure(self, cut, failure, kept)
            self.covered.add(cut.stretch)
            if self.has_given_up:
                return

    def _find(self, rig: Rig, unflushed: list[Write], told: Told) -> Findings | Failure:
        image = (rig.disk.fingerprint(unflushed), told.backed_up is not None, told.is_restored)
        self._images.add(image[0])
        if image not in self._by_image:
            records = rig.recover(unflushed)
            key = (files.digest(records), *image[1:])
            if key not in self._by_files:
                files.write_out(records, rig.folder / "found")
                try:
                    self._by_files[key] = Examination(rig.kit, self.recording, rig.folder / "found").run(*image[1:])
                except Failure as failure:
                    self._by_files[key] = failure
            self._by_image[image] = self._by_files[key]
        return self._by_image[image]

    def _judge(self, found: Findings | Failure, told: Told) -> None:
        if isinstance(found, Failure):
            raise found
        for name, state in found.nodes.items():
            judge(name, state, self.recording.histories, told.acknowledged, told.acknowledged)
        if found.backup is not None and told.backed_up is not None:
            judge("the backup", found.backup, self.recording.histories, told.backed_up, told.acknowledged)

    def _keep(self, rig: Rig, cut: Cut, unflushed: list[Write]) -> pathlib.Path:
        folder = self.recording.folder / f"cut-{cut}"
        folder.mkdir(exist_ok=True)
        rig.disk.save(folder / "disk.img", unflushed)
        for log in (rig.folder / "found").glob("*.log"):
            shutil.copy(log, folder)
        try:
            files.write_out(rig.recover(unflushed), folder / "files")
        except Failure:
            pass  # it can't be mounted, as has been reported
        return folder
