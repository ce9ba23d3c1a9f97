"""Runs the whole test: records the scenarios, and then checks their cuts."""

from __future__ import annotations

import argparse
import contextlib
import functools
import hashlib
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable
from concurrent import futures
from typing import TypeVar

from . import cuts, report
from .checker import Checker
from .judge import Failure
from .kit import DROP_SYNC, find_kit
from .options import PROGRAM, parse_options
from .processes import CannotRun, stop_all
from .recording import Recording, Setup, read_recording
from .rig import Rig
from .scenarios import SCENARIOS
from .settings import Settings, gather
from .stage import Stage
from .trial import try_settings

_PROGRESS_SECONDS = 10
Item = TypeVar("Item")
Result = TypeVar("Result")


class Run:
    def __init__(self, options: argparse.Namespace, settings: Settings, scratch: pathlib.Path,
                 pool: futures.Executor) -> None:
        self.checkers: list[Checker] = []
        self._options, self._settings, self._scratch, self._pool = options, settings, scratch, pool
        self._rigs: dict[int, Rig] = {}
        self._planned = 0
        needs_etcd = options.system == "etcd" or "swap" in options.scenarios
        own_folder = pathlib.Path(sys.argv[0]).resolve().parent
        self._kit = find_kit(own_folder, options.bin or own_folder, options.kernel, options.fs,
                             [options.etcd] if needs_etcd else [])
        self._server = "etcd" if options.system == "etcd" else "raftkvd"

    def _rig(self) -> Rig:
        """Each thread keeps its guest, because a boot takes as long as dozens of cuts."""
        thread, options = threading.get_ident(), self._options
        if thread not in self._rigs:
            programs = ["etcd"] if options.system == "etcd" else ["raftkvd", "raftkvctl", DROP_SYNC]
            rig = Rig(self._kit, options.fs, options.mount_options, self._scratch / str(thread), programs)
            self._rigs[thread] = rig
            report.say("booted " + ("with KVM" if rig.shell.uses_kvm else "under emulation; /dev/kvm would be faster"))
        return self._rigs[thread]

    def _each(self, work: Callable[[Item], Result], items: Iterable[Item]) -> list[Result]:
        tasks = [self._pool.submit(work, item) for item in items]
        while True:
            done, pending = futures.wait(tasks, _PROGRESS_SECONDS, futures.FIRST_EXCEPTION)
            for task in done:
                task.result()
            if not pending:
                return [task.result() for task in tasks]
            if self._planned:
                report.say_progress(self.checkers, self._planned)

    def _record(self, scenario: str, seed: int) -> Recording:
        options = self._options
        program = hashlib.sha256(self._kit.programs[self._server].read_bytes()).hexdigest()
        setup = Setup(scenario, options.system, program, self._kit.kernel.modules.name, options.fs,
                      options.mount_options, options.drop_sync, seed)
        # A recording of another setup may hold a failure, so it must not be replaced.
        texts = sorted(each.text for each in self._settings.passed)
        variant = hashlib.sha256("".join(map(repr, [setup, *texts])).encode()).hexdigest()[:8]
        folder = options.dir / f"{options.fs}-{scenario}-{seed}-{variant}"
        if recording := read_recording(folder):
            report.say(f"using the recording {folder.name}")
            return recording
        stage = Stage(self._rig(), setup, self._settings.passed)
        report.say(f"recording {scenario}")
        try:
            SCENARIOS[scenario](stage)
        except Failure as failure:
            raise CannotRun(f"the scenario {scenario} fails before any cut: {failure}") from failure
        return stage.finish(folder)

    def _add_checker(self, recording: Recording) -> Checker:
        self.checkers.append(Checker(recording, self._options.lying_disk, self._options.keep_going,
                                     functools.partial(report.say_failure, sys.argv[0], self._options)))
        return self.checkers[-1]

    def _record_and_check(self, seed: int, count: int | None) -> None:
        self._planned = 0
        recordings = self._each(lambda name: self._record(name, seed), self._options.scenarios[:count])
        before = sum(checker.checked for checker in self.checkers)
        checkers = [self._add_checker(recording) for recording in recordings]
        sizes = [cuts.round_size(checker.stretches) for checker in checkers]
        shares = cuts.shares(count, sizes) if count else None
        self._planned = before + (count or sum(sizes))
        self._each(lambda number: checkers[number].check_some(self._rig(), shares[number] if shares else None),
                   range(len(checkers)))

    def test(self) -> None:
        """Makes new recordings, with the next seed, for as long as --cuts is not reached."""
        seed, wanted = self._options.seed, self._options.cuts
        report.say(f"{self._options.system} on {self._options.fs}, seed {seed}")
        try_settings(self._kit, self._server, self._settings, self._scratch)
        for line in report.settings_lines(self._settings, []):
            report.say(line)
        self._record_and_check(seed, wanted)
        while wanted and not any(checker.failures for checker in self.checkers):
            if (missing := wanted - sum(checker.checked for checker in self.checkers)) == 0:
                return
            seed += 1
            self._record_and_check(seed, missing)

    def replay(self, recording: Recording) -> None:
        checker, cut = self._add_checker(recording), self._options.cut
        if cut.stretch not in (allowed := cuts.cuttable(checker.stretches)):
            raise CannotRun(f"--cut: this recording has cuts from {allowed[0]} to {allowed[-1]}")
        checker.check(self._rig(), [cut])

    def close(self) -> None:
        for rig in self._rigs.values():
            rig.close()


def _scratch_place() -> str | None:
    """Prefers memory, where the syncs of the nodes on the host take no time."""
    with contextlib.suppress(OSError):
        if shutil.disk_usage("/dev/shm").free > 4 << 30:
            return "/dev/shm"
    return None


def _run(options: argparse.Namespace) -> tuple[list[Checker], Settings]:
    recording = None
    if options.replay:
        if not (recording := read_recording(options.replay)):
            raise CannotRun(f"--replay: {options.replay} holds no recording")
        setup = recording.setup
        options.system, options.fs, options.mount_options = setup.system, setup.fs, setup.mount_options
        options.scenarios = []
        settings = Settings(list(dict.fromkeys(each for node in recording.nodes for each in node.settings)))
    else:
        settings = gather(options.system, options.node_flag, options.node_env, os.environ)
    with tempfile.TemporaryDirectory(prefix=f"{PROGRAM}-", dir=_scratch_place()) as scratch:
        pool = futures.ThreadPoolExecutor(options.jobs)
        run = Run(options, settings, pathlib.Path(scratch), pool)
        try:
            if recording:
                run.replay(recording)
            else:
                options.dir.mkdir(parents=True, exist_ok=True)
                run.test()
        finally:
            stop_all()
            pool.shutdown(cancel_futures=True)
            run.close()
    return run.checkers, settings


def main(version: str) -> int:
    options = parse_options(version)
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    is_temporary = options.dir is None
    try:
        options.dir = options.dir or pathlib.Path(tempfile.mkdtemp(prefix=f"{PROGRAM}-"))
        checkers, settings = _run(options)
    except (CannotRun, OSError) as error:
        print(f"{PROGRAM}: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print(f"{PROGRAM}: interrupted", file=sys.stderr)
        return 130
    finally:
        if is_temporary and options.dir and not any(options.dir.glob("*/cut-*")):
            shutil.rmtree(options.dir)
    print(report.result(checkers, settings))
    return 1 if any(checker.failures for checker in checkers) else 0
