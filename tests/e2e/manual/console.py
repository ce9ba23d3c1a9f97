"""The console blocks of a manual page, and a real terminal to type them into."""

import os
import pty
import re
import select
import subprocess
import termios

from harness.wait import wait_until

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

    def answer(self, line):
        """Types a line for the running command, and shows it as a terminal with echo would."""
        self.screen = f"{self.read()}{line}\n"
        os.write(self.master, f"{line}\n".encode())

    def wait(self, condition):
        return wait_until(condition, lambda: f"`{self.typed}` is done. It shows:\n{self.screen}", 40)

    def wait_for_prompt(self):
        """Returns the command's exit code and output."""
        prompt = self.wait(lambda: PROMPT.search(self.read()))
        return int(prompt[1]), self.screen[:prompt.start()]

    def wait_while_running(self, shown):
        self.wait(lambda: fits(shown, self.read()) or PROMPT.search(self.screen))
        assert not PROMPT.search(self.screen), f"`{self.typed}` has ended:\n{self.screen}"
