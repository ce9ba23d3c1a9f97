"""GET /v1/watch through the curl program, its events read as a browser reads them."""

import base64
import dataclasses
import json
import os
import select
import subprocess
import time


@dataclasses.dataclass
class Event:
    id: int  # the last one that came, with this event or before
    name: str
    data: dict

    @property
    def changes(self):
        """(type, key, value) of each change of the revision; value is None where there is none."""
        return [(change["type"], base64.b64decode(change["key"]),
                 base64.b64decode(change["value"]) if "value" in change else None)
                for change in self.data["events"]]


class EventStream:
    """One connection. `last_id` is where the next one goes on."""

    def __init__(self, node, query="", last_id=None, token=None):
        command = ["curl", "--silent", "--show-error", "--no-buffer", "--fail", f"{node.http_url}/v1/watch?{query}"]
        if last_id is not None:
            command += ["--header", f"Last-Event-ID: {last_id}"]
        if token is not None:
            command += ["--header", f"Authorization: Bearer {token}"]
        self.last_id = last_id
        self._input = b""
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE)
        try:
            self._wait_begun()
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self._process.kill()
        self._process.wait()
        self._process.stdout.close()

    def _wait_begun(self):
        """What is written from now on comes."""
        assert self._block(time.monotonic() + 10), "the watch was refused"

    def _block(self, deadline):
        """(id, name, data) of what comes up to the next empty line; None when the stream has
        ended."""
        while b"\n\n" not in self._input:
            ready, _, _ = select.select([self._process.stdout], [], [],
                                        max(0, deadline - time.monotonic()))
            assert ready, f"no event came in time; the last one was {self.last_id}"
            data = os.read(self._process.stdout.fileno(), 1 << 20)
            if not data:
                return None
            self._input += data
        block, _, self._input = self._input.partition(b"\n\n")
        fields = dict(line.split(": ", 1) for line in block.decode().split("\n") if ": " in line)
        if "id" in fields:
            self.last_id = int(fields["id"])
        return self.last_id, fields.get("event", "message"), fields.get("data")

    def next(self, timeout_s=10.0):
        """The next event; None when the stream has ended."""
        deadline = time.monotonic() + timeout_s
        while block := self._block(deadline):
            last_id, name, data = block
            if data is not None:
                return Event(last_id, name, json.loads(data))
        return None

    def wait_position(self, revision, timeout_s):
        """Waits until the stream says that it has come so far, with no event on the way."""
        deadline = time.monotonic() + timeout_s
        while self.last_id < revision:
            block = self._block(deadline)
            assert block is not None and block[2] is None, block

    def exit_code(self):
        """Of curl, once the stream has ended."""
        return self._process.wait(timeout=10)
