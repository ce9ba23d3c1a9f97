"""Types docs/tutorial.md into two real terminals, and compares what they show with the page."""

import contextlib
import os
import pty
import re
import select
import shlex
import subprocess
import termios

import pytest
from harness import ports
from harness.cluster import BIN_DIR, REPO
from harness.wait import wait_until

PAGE = (REPO / "docs/tutorial.md").read_text()
PAGE_PORTS = range(12379, 12379 + 9)
CTRL_C = "^C"
PROMPT = re.compile(r"<exit (\d+)>\Z")


def steps(page):
    """Yields the terminal's name, what is typed there, and the lines that the page shows for it."""
    for block in re.findall(r"(?ms)^```console\n(.*?)^```", page):
        before, *parts = re.split(r"(?m)^(\w*)\$ (.*)\n", block)
        assert not before, f"output without a command: {before}"
        for name, typed, shown in zip(parts[::3], parts[1::3], parts[2::3]):
            yield name, typed, shown.splitlines()


def fits(shown, output):
    """`...` stands for any text within a line, and on a line of its own for any number of lines."""
    return re.fullmatch("".join(r"(?:.*\n)*" if line == "..." else ".*".join(map(re.escape, line.split("..."))) + "\n"
                                for line in shown), output)


class Terminal:
    """An interactive shell. When the terminal closes, also because we were killed, its programs get SIGHUP."""

    def __init__(self, directory, environment):
        self.master, slave = pty.openpty()
        modes = termios.tcgetattr(slave)
        modes[1] &= ~termios.ONLCR
        modes[3] = modes[3] & ~termios.ECHO | termios.NOFLSH
        termios.tcsetattr(slave, termios.TCSANOW, modes)
        # Whoever runs the tests in the background has made them ignore Ctrl-C.
        self.shell = subprocess.Popen(
            ["env", "--default-signal", "setsid", "--ctty", "bash", "--norc", "--noediting", "+o", "history"],
            stdin=slave, stdout=slave, stderr=slave, cwd=directory, env={**environment, "PS1": "<exit $?>"})
        os.close(slave)
        self.typed, self.screen = "", ""
        self.wait_for_prompt()

    def close(self):
        os.close(self.master)
        self.shell.wait()

    def read(self):
        while select.select([self.master], [], [], 0)[0]:
            self.screen += os.read(self.master, 65536).decode()
        return self.screen

    def type(self, line):
        print(f"{self.typed}\n{self.read()}")  # pytest shows this after a failure
        self.typed, self.screen = line, ""
        os.write(self.master, b"\x03" if line == CTRL_C else f"{line}\n".encode())

    def wait(self, condition):
        return wait_until(condition, lambda: f"`{self.typed}` is done. It shows:\n{self.screen}", 40)

    def wait_for_prompt(self):
        """Returns the command's exit code and output."""
        prompt = self.wait(lambda: PROMPT.search(self.read()))
        return int(prompt[1]), self.screen[:prompt.start()]

    def wait_while_running(self, shown):
        self.wait(lambda: fits(shown, self.read()) or PROMPT.search(self.screen))
        assert not PROMPT.search(self.screen), f"`{self.typed}` has ended:\n{self.screen}"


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
def test_the_tutorial_shows_what_its_commands_print(terminals):
    first = ports.free_ports(len(PAGE_PORTS))
    page = re.sub(r"\d+", lambda n: str(first + PAGE_PORTS.index(int(n[0]))) if int(n[0]) in PAGE_PORTS else n[0], PAGE)
    all_steps = list(steps(page))
    assert len(all_steps) == len(re.findall(r"(?m)^\s*\w*\$ ", page)) > 0, "a command is outside the console blocks"
    for name, typed, shown in all_steps:
        terminal = terminals[name]
        terminal.type(typed)
        if typed.startswith("raftkv-local"):
            terminal.wait_while_running(shown)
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
