"""Types docs/tutorial.md into two real terminals, and compares what they show with the page."""

import contextlib
import os
import re
import shlex

import pytest
from console import CTRL_C, Terminal, fits, steps
from harness import ports
from harness.cluster import BIN_DIR, REPO

pytestmark = pytest.mark.insecure("types the manual's commands")

PAGE = (REPO / "docs/tutorial.md").read_text()
PAGE_PORTS = range(12379, 12379 + 9)


@pytest.fixture
def terminals(tmp_path):
    """The page's two terminals, with the programs laid out as `make install` does it."""
    programs, work = tmp_path / "bin", tmp_path / "work"
    programs.mkdir()
    work.mkdir()
    for name in ("raftkvd", "raftkv-dump"):
        (programs / name).symlink_to(BIN_DIR.resolve() / name)
    # A busy machine needs more than the default timeouts.
    ctl = f'#!/bin/sh\nexec {shlex.quote(str(BIN_DIR.resolve()))}/raftkvctl --command-timeout=60s "$@"\n'
    for name, text in (("raftkvctl", ctl), ("raftkv-local", (REPO / "scripts/run-cluster").read_text())):
        (programs / name).write_text(text)
        (programs / name).chmod(0o755)
    environment = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
    environment.update(PATH=f"{programs}:/usr/bin:/bin", TERM="dumb", TMPDIR=str(tmp_path), RAFTKV_READY_SECONDS="120")
    with contextlib.ExitStack() as stack:
        yield {name: stack.enter_context(contextlib.closing(Terminal(work, environment))) for name in ("cluster", "")}
    for log in sorted(work.glob("raftkv-data/*.log")):
        print(f"--- {log.name}\n{log.read_text()[-3000:]}")


@pytest.mark.deadline(120)
@pytest.mark.parametrize("types_suggestion", [False, True], ids=["only-the-page", "with-the-suggested-put"])
def test_the_tutorial_shows_what_its_commands_print(terminals, types_suggestion):
    first = ports.free_ports(len(PAGE_PORTS))
    page = re.sub(r"\d+", lambda n: str(first + PAGE_PORTS.index(int(n[0]))) if int(n[0]) in PAGE_PORTS else n[0], PAGE)
    all_steps = list(steps(page))
    assert len(all_steps) == len(re.findall(r"(?m)^\s*\w*\$ ", page)) > 0, "a command is outside the console blocks"
    for name, typed, shown in all_steps:
        terminal = terminals[name]
        terminal.type(typed)
        if typed.startswith("raftkv-local"):
            terminal.wait_while_running(shown)
            if types_suggestion:  # Each such write shifts all later revisions.
                terminals[""].type(re.search(r"(?m)^try: +(.*)", terminal.screen)[1])
                assert terminals[""].wait_for_prompt() == (0, "OK\n")
        elif shown[-1:] == [CTRL_C]:
            terminal.wait_while_running(shown[:-1])
            terminal.type(CTRL_C)
            terminal.wait_for_prompt()
        else:
            code, output = terminal.wait_for_prompt()
            assert fits(shown, output), f"`{typed}` has printed:\n{output}"
            # raftkv-local ends with 1 if one of its nodes was killed.
            assert code == 0 or typed == CTRL_C, f"`{typed}` has ended with {code}:\n{output}"
    terminals["cluster"].type(CTRL_C)
    assert terminals["cluster"].wait_for_prompt()[0] == 0
