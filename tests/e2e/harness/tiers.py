"""What differs between the tiers of the suite: whether bounds are judged, and what a missing tool means."""

import os

from harness.sanitizers import SANITIZED, patient

# Only `make test-perf` has the machine to itself.
JUDGES_BOUNDS = os.environ.get("RAFTKV_PERF") == "1" and not SANITIZED
BUSY_FACTOR = 3

test_has_perf_marker = False  # set by conftest.py


def bounds_apply():
    """Returns whether to assert what holds only on an idle machine."""
    assert test_has_perf_marker, "mark this test with @pytest.mark.perf, or its bound is never judged"
    return JUDGES_BOUNDS


def assert_below(measured, bound, what):
    """A bound on time, memory or background work. Only `make test-perf` judges it."""
    if bounds_apply():
        assert measured < bound, f"{what}: {measured:,}, and the bound is {bound:,}"


def generous(timeout_s):
    """Stretches a timeout that was chosen for an idle machine, except in `make test-perf`."""
    return timeout_s if JUDGES_BOUNDS else max(patient(timeout_s), BUSY_FACTOR * timeout_s)


def unavailable(reason):
    """Skips a test or module whose tool is missing. In CI it fails, so that a green run has tested everything."""
    import pytest  # The benchmarks use the harness without pytest.
    if os.environ.get("CI", "") not in ("", "0", "false"):
        pytest.fail(f"CI may not skip this: {reason}", pytrace=False)
    pytest.skip(reason, allow_module_level=True)
