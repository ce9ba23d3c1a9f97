"""Finds the highest rate that a cluster sustains."""

from collections.abc import Callable

from daily import Json

WRITE_P99_MS = 100
EVENT_P99_MS = 1000  # A rate at which the watches fall behind could not last.
_FIRST_RATE = 500
_LOWEST_RATE = 30
_PRECISION = 1.1
_STEP_DOWN = 0.85


def holds(step: Json) -> bool:
    return step["writes"]["p99_ms"] < WRITE_P99_MS and step["events"]["p99_ms"] < EVENT_P99_MS


def highest_rate(short_step: Callable[[int], Json], long_step: Callable[[int], Json]) -> int:
    """Returns 0 if no rate holds. A server can put off work until a short step is over, so a long one decides."""
    short_step(_FIRST_RATE)  # The caches are cold.
    rate = _bisect(short_step)
    while rate >= _LOWEST_RATE:
        if holds(long_step(rate)):
            return rate
        rate = round(rate * _STEP_DOWN)
    return 0


def _bisect(measure: Callable[[int], Json]) -> int:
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
