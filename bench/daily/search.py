"""Finds the highest rate that a cluster sustains."""

from collections.abc import Callable

from daily import Json

WRITE_P99_MS = 100
EVENT_P99_MS = 1000  # A rate at which the watches fall behind could not last.
_FIRST_RATE = 1000
_LOWEST_RATE = 30
_PRECISION = 1.1


def holds(step: Json) -> bool:
    return step["writes"]["p99_ms"] < WRITE_P99_MS and step["events"]["p99_ms"] < EVENT_P99_MS


def highest_rate(measure: Callable[[int], Json]) -> int:
    """Doubles the rate until it fails, and then bisects. Returns 0 if no rate holds."""
    good, bad, rate = 0, 0, _FIRST_RATE
    while rate >= _LOWEST_RATE and not 0 < bad <= good * _PRECISION:
        step = measure(rate)
        # One hiccup of the machine must not halve the result. A slow median is no hiccup.
        if not holds(step) and step["writes"]["p50_ms"] < WRITE_P99_MS:
            step = measure(rate)
        if holds(step):
            good = rate
        else:
            bad = rate
        rate = round((good * bad) ** 0.5) if good and bad else 2 * good or bad // 2
    return good
