"""Uses an installation as people would, where the checkout can't be seen."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import urllib.request

import pytest
from harness import ports
from harness.cluster import BIN_DIR, REPO, spawn
from harness.wait import wait_until

PRESET = BIN_DIR.resolve().parent.name
# Without what an outer make has set, such as its own PREFIX. ccache tells locales apart.
ENVIRONMENT = {name: value for name, value in os.environ.items() if re.fullmatch("HOME|LANG|LC_.*", name)}
TOOLCHAIN = [os.path.dirname(path) for path in map(shutil.which, ("c++", "cmake")) if path]
ENVIRONMENT["PATH"] = ":".join([*TOOLCHAIN, "/usr/sbin:/usr/bin:/sbin:/bin"])

needs_build = pytest.mark.skipif(BIN_DIR.resolve() != REPO / "build" / PRESET / "bin",
                                 reason="RAFTKV_BIN_DIR is not in a build of this checkout")


def run(*command, code=0, **kwargs):
    """Returns all that the command printed. It must end with `code`."""
    kwargs.setdefault("env", ENVIRONMENT)
    done = subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False, **kwargs)
    assert code is None or done.returncode == code, f"{command}: {done.returncode}\n{done.stdout[-4000:]}"
    return done.stdout


def require_namespaces():
    probe = "unshare --map-root-user --net bwrap --unshare-user --unshare-pid --ro-bind / / --proc /proc true"
    if said := run("sh", "-c", probe, code=None):
        pytest.skip(f"bwrap can't make namespaces here: {said}")


def files_in(folder):
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_symlink() or not path.is_dir()}


class Installation:
    """`sandbox` is the command that runs others. They see `prefix`, and work in the folder `work` of this process."""

    def __init__(self, sandbox, prefix, work):
        self.sandbox = sandbox
        self.bin = prefix / "bin"
        self.work = work
        self.runs = 0

    def run(self, program, *arguments, code=0):
        return run(*self.sandbox, self.bin / program, *arguments, code=code)

    def type(self, line):
        return [*self.sandbox, "bash", "-c", f"PATH={shlex.quote(str(self.bin))}:$PATH; exec {line}"]

    @contextlib.contextmanager
    def local_cluster(self, line):
        """Yields a function that returns what raftkv-local has printed."""
        self.runs += 1
        log = self.work / f"local-{self.runs}.log"
        process = spawn(self.type(line), log, env=ENVIRONMENT)
        wait_until(lambda: "Ctrl-C stops" in log.read_text() or process.poll() is not None, log.read_text, 90)
        assert process.poll() is None, log.read_text()
        node = re.search(r"ready, pid (\d+)", log.read_text())[1]
        script = int(re.search(r"PPid:\s*(\d+)", pathlib.Path(f"/proc/{node}/status").read_text())[1])
        try:
            yield log.read_text
        finally:
            os.kill(script, signal.SIGTERM)
            process.wait(90)

    def check_cluster_page_and_dump(self):
        port = ports.free_ports(10)
        behind_proxy = f"env http_proxy=http://127.0.0.1:{port + 9}"  # where nothing listens
        with self.local_cluster(f"{behind_proxy} raftkv-local --port {port}") as said:
            assert "export no_proxy=127.0.0.1" in said()
            assert run(*self.type(f"{behind_proxy} " + re.search(r"try: +(.*)", said())[1])) == "OK\n"
            for path, content in (("/", b"<title>raftkv"), ("/v1/kv/greeting", b"hello")):
                browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                assert content in browser.open(f"http://127.0.0.1:{port + 6}{path}", timeout=30).read()

            os.kill(int(re.search(r"n2 ready, pid (\d+)", said())[1]), signal.SIGKILL)
            again = wait_until(lambda: re.search(r"start it again with: (.*)\n", said()), said)[1]
            with self.local_cluster(again):
                assert self.run("raftkvctl", f"--endpoints=127.0.0.1:{port + 3}", "--command-timeout=30s",
                                "get", "greeting") == "greeting\nhello\n"
        assert "keeps the ports" in self.run("raftkv-local", "--port", port + 1, code=1)
        assert "greeting" in self.run("raftkv-dump", "keys", "raftkv-data/n2", "--replay")

    def check_powercut(self):
        # It looks for the kernel last, when it has found its own parts and the programs.
        said = self.run("raftkv-powercut", "--kernel", ".", code=2)
        assert "Unpack a kernel" in said or "needs an x86-64 machine" in said
        assert "only raftkv-powercut runs" in self.run("../lib/raftkv/raftkv-powercut-guest", code=1)

    def check_torture(self):
        said = self.run("raftkv-torture", "--dir", "torture", "--seed", 1, "--seconds", 3, "--rate", 50, "--clients", 3,
                        "--no-backup", "--preload-bytes", 0, "--faults", "power,cut", code=None)
        # A busy machine may keep a run from proving anything.
        assert re.search("PASS|NOT PROVEN", said), said
        assert set(json.loads((self.work / "torture/report.json").read_text())["enabled"]) == {"power", "cut"}
        logs = [log.read_text(errors="replace") for log in (self.work / "torture").rglob("*.log")]
        assert logs and not [log for log in logs if "cannot be preloaded" in log]
        assert "only raftkv-torture runs" in self.run("../lib/raftkv/raftkv-torture-disk", code=2)
