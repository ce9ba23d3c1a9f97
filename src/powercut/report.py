"""Prints the progress, the failures and the result."""

from __future__ import annotations

import argparse
import pathlib
import shlex
import textwrap
import threading
import time

from .checker import Checker
from .cuts import Cut
from .judge import Failure
from .recording import Recording
from .settings import Settings

_lock = threading.Lock()
_began = time.monotonic()


def say(text: str) -> None:
    minutes, seconds = divmod(int(time.monotonic() - _began), 60)
    with _lock:
        print(f"[{minutes:2}:{seconds:02}] {text}", flush=True)


def say_progress(checkers: list[Checker], planned: int) -> None:
    say(f"{sum(each.checked for each in checkers)} of up to {planned} cuts checked, "
        f"{sum(each.failures for each in checkers)} failed")


def say_failure(program: str, options: argparse.Namespace, checker: Checker, cut: Cut, failure: Failure,
                kept: pathlib.Path | None) -> None:
    replay = [program, "--replay", checker.recording.folder, "--cut", cut, "--kernel", options.kernel]
    replay += ["--bin", options.bin] if options.bin else []
    replay += ["--etcd", options.etcd] if options.etcd != "etcd" else []
    replay += ["--lying-disk"] if options.lying_disk else []
    lines = [str(failure), *([f"the disk image, its files and the logs: {kept}"] if kept else []),
             "replay: " + shlex.join(map(str, replay))]
    say(f"FAIL: {checker.recording.setup.scenario}, cut {cut}:\n" + textwrap.indent("\n".join(lines), " " * 8))


def settings_lines(settings: Settings, recordings: list[Recording]) -> list[str]:
    """Names what the nodes get of the user's settings, and what they don't get and why."""
    lines = []
    for setting in settings.passed:
        without = [each.setup.scenario for each in recordings if setting not in each.nodes[-1].settings]
        clash = f"overridden by the scenario {', '.join(dict.fromkeys(without))}"
        if without and len(without) == len(recordings):
            lines.append(f"NOT TESTED: {setting.key} ({clash})")
        else:
            lines.append(f"setting: {' '.join(setting.text.split())}" + (f" ({clash})" if without else ""))
    return lines + [f"NOT TESTED: {', '.join(keys)} ({reason})" for reason, keys in settings.left_out.items()]


def result(checkers: list[Checker], settings: Settings) -> str:
    lines = ["", f"{'scenario':12} {'cuts':>6} {'failed':>6} {'starts':>6} {'aimed flushes':>14}  met"]
    for each in checkers:
        aimed = f"{len(each.covered & each.aimed)} of {len(each.aimed)}"
        met = ", ".join(f"{what}: {count}" for what, count in each.recording.met.items())
        lines.append(f"{each.recording.setup.scenario:12} {each.checked:6} {each.failures:6} {each.starts:6} "
                     f"{aimed:>14}  {met}")
    if named := settings_lines(settings, [each.recording for each in checkers]):
        lines += ["", *named]
    setup = checkers[0].recording.setup
    failures, checked = sum(each.failures for each in checkers), sum(each.checked for each in checkers)
    return "\n".join([*lines, "", f"{'FAIL' if failures else 'PASS'}: {setup.system} on {setup.fs} "
                      f"({setup.mount_options}), Linux {setup.kernel}, seed {setup.seed}: "
                      f"{checked} cut{'s' * (checked != 1)}, {failures} failed"])
