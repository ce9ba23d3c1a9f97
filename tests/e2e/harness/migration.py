"""A running `raftkvctl migrate`."""

import os
import signal
import tempfile

from harness.cluster import BIN_DIR, spawn
from harness.etcd_files import ETCD_PROGRAM
from harness.tiers import generous
from harness.wait import wait_until

OLD_ETCD = os.environ.get("RAFTKV_OLD_ETCD", ETCD_PROGRAM)
FOLLOWING = "following the source"
WAY_BACK = "keeping the source current"


def revision_of(client):
    return client.range(b"\0", count_only=True).header.revision


class Migration:
    """Takes two clusters, and ends with the target."""

    def __init__(self, source, target, *flags):
        self.source, self.target, self.flags = source, target, flags
        self.process = None
        target.before_close.append(self.kill)

    def start(self, *flags):
        with tempfile.NamedTemporaryFile(prefix="migrate-", suffix=".log", dir=self.target.dir, delete=False) as log:
            self._log, self._seen = self.target.dir / log.name, 0
        source, target = (",".join(node.address for node in side.nodes) for side in (self.source, self.target))
        self.process = spawn([BIN_DIR / "raftkvctl", "migrate", "--from", source, "--to", target,
                              "--command-timeout=30s", *self.flags, *flags], self._log)
        return self

    def output(self):
        return self._log.read_text()

    def expect(self, text, timeout_s=30, poll_s=None):
        """Waits until the text is printed, after the one that was expected last."""
        wait_until(lambda: self.process.poll() is not None or text in self.output()[self._seen:],
                   lambda: f"it prints {text!r}:\n{self.output()}", timeout_s, poll_s)
        assert text in self.output()[self._seen:], self.output()
        self._seen = self.output().index(text, self._seen) + len(text)
        return self

    def ctrl_c(self):
        self.process.send_signal(signal.SIGINT)
        return self

    def ends_with(self, code):
        assert self.process.wait(generous(30)) == code, self.output()
        return self.output()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        return self
