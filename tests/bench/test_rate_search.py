"""How bench/day finds the highest rate. The server is made up; nothing is measured."""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))

from daily import search  # noqa: E402


def server(limit, cold_steps=0):
    rates = []

    def step(rate):
        rates.append(rate)
        ms = 5000 if rate > limit or len(rates) <= cold_steps else 5
        return {"writes": {"p50_ms": ms, "p99_ms": ms}, "events": {"p99_ms": ms}}
    return step


def test_a_cold_first_step_does_not_count():
    assert 2700 < search.highest_rate(server(3000, cold_steps=1), server(3000)) <= 3000


def test_only_a_rate_that_lasts_counts():
    assert 850 <= search.highest_rate(server(3000), server(1000)) <= 1000
    assert search.highest_rate(server(3000), server(0)) == 0
