"""Asks raftkvctl who does what, and makes locks to ask about."""

import json

from harness.lease import Leases
from harness.tools import run_raftkvctl
from harness.wait import wait_until


def asked(node, *arguments, missing=()):
    """Returns a command's JSON. On a busy machine a member may answer too late, so it is asked again."""
    last = []

    def attempt():
        last[:] = [done := run_raftkvctl([node], *arguments, "-w", "json", "--command-timeout=30s")]
        answer = json.loads(done.stdout or "{}")
        lacks = [each["member"] for each in answer.get("missing", [])]
        return done.returncode == bool(missing) and lacks == [each.name for each in missing] and answer

    return wait_until(attempt, lambda: f"raftkvctl {arguments} is answered: {last}", 30, 0.2)


def wait_for_event(node, text, *arguments, missing=()):
    events = []

    def find():
        events[:] = asked(node, "events", *arguments, missing=missing)["events"]
        return next((event for event in reversed(events) if text in event["text"]), None)

    return wait_until(find, lambda: f"an event says {text!r}: {events}", 30, 0.3)


def claim(client, name, identity=b""):
    """Joins a lock's queue as etcd's recipes do. Returns the lease."""
    lease = Leases(client).grant(600).ID
    client.put(b"%s/%x" % (name, lease), identity, lease=lease)
    return lease
