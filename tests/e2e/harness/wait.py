"""Waiting for something to become true, instead of sleeping and hoping."""

import time

from harness.tiers import generous


class WaitTimeout(AssertionError):
    """The condition did not become true in time."""


def wait_until(condition, what, timeout_s=15.0, poll_s=None):
    """Calls `condition` until it returns something true, and returns that.

    `what` completes the sentence "timed out waiting until ...". It may be a function, called only
    on failure, to say what was last seen. Without `poll_s`, the pauses between calls grow from 10
    to 100 ms, so that a long wait leaves the processor to others.
    """
    timeout_s = generous(timeout_s)
    begin = time.monotonic()
    while True:
        result = condition()
        if result:
            return result
        waited_s = time.monotonic() - begin
        if waited_s >= timeout_s:
            text = what() if callable(what) else what
            raise WaitTimeout(f"timed out after {timeout_s:g} s waiting until {text}")
        time.sleep(min(max(waited_s / 10, 0.01), 0.1) if poll_s is None else poll_s)
