"""What differs between the tiers of the suite: which bounds are judged, and what a missing tool means."""

import os
import pathlib

from harness.sanitizers import SANITIZED, patient

# Only `make test-perf` has the machine to itself.
JUDGES_BOUNDS = os.environ.get("RAFTKV_PERF") == "1" and not SANITIZED
BUSY_FACTOR = 3
BOUNDS_FILE = pathlib.Path(__file__).resolve().parents[3] / "build/results/bounds.tsv"

test_has_perf_marker = False  # set by conftest.py


def bounds_apply():
    """Returns whether to assert what holds only on an idle machine. A bound on time needs assert_below instead."""
    assert test_has_perf_marker, "mark this test with @pytest.mark.perf, or its bound is never judged"
    return JUDGES_BOUNDS


class LooseBoundExceeded(AssertionError):
    """conftest.py repeats a test after this failure if it has the marker best_of_five."""


def assert_below(measured: float, bound: float, what: str, *, loose: float) -> None:
    """Checks time or background work: against `bound` in `make test-perf`, and against `loose` everywhere else.

    `loose` must hold on a slow and busy machine. Where possible, it lies below what the regression would measure."""
    assert bound <= loose < float("inf"), f"{what}: the loose bound must be finite, and at least {bound:,}"
    is_tight = bounds_apply()
    limit = bound if is_tight else patient(loose)
    test = os.environ.get("PYTEST_CURRENT_TEST", "").removesuffix(" (call)")
    form = "tight" if is_tight else "sanitized" if SANITIZED else "loose"
    BOUNDS_FILE.parent.mkdir(parents=True, exist_ok=True)
    with BOUNDS_FILE.open("a", encoding="utf-8") as file:
        # Each line is one write, because suites run side by side.
        file.write(f"{measured / limit:.0%}\t{measured:g}\t{bound:g}\t{patient(loose):g}\t{form}\t{what}\t{test}\n")
    if not measured < limit:
        failure = AssertionError if is_tight else LooseBoundExceeded
        raise failure(f"{what}: {measured:,}, and the {form} bound is {limit:,}")


def assert_memory_below(growth: float, bound: float, *, loose: float) -> None:
    """As assert_below, but not under sanitizers, which need memory of their own."""
    if not SANITIZED:
        assert_below(growth, bound, "growth of memory in bytes", loose=loose)


def generous(timeout_s):
    """Stretches a timeout that was chosen for an idle machine, except in `make test-perf`."""
    return timeout_s if JUDGES_BOUNDS else max(patient(timeout_s), BUSY_FACTOR * timeout_s)


def unavailable(reason):
    """Skips a test or module whose tool is missing. In CI it fails, so that a green run has tested everything."""
    import pytest  # The benchmarks use the harness without pytest.
    if os.environ.get("CI", "") not in ("", "0", "false"):
        pytest.fail(f"CI may not skip this: {reason}", pytrace=False)
    pytest.skip(reason, allow_module_level=True)
