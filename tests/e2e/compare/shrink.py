"""Shrinks a sequence that shows a mismatch to a few calls."""

import dataclasses
import itertools
import time
from collections.abc import Callable, Iterator
from typing import Any

from compare.calls import Call
from compare.steps import Burst, LoggedIn, Step

Numbered = list[tuple[int, Step]]  # steps, with their places in the whole sequence

# Steps can't do without these, and an old etcd crashes without `perm`.
_NEEDED = ("name", "lease", "create_request", "perm")


def _shorter(items: list[Any]) -> Iterator[list[Any]]:
    """Leaves out each half, then each quarter, and so on. Parts at the end go first."""
    size = (len(items) + 1) // 2
    while size:
        for begin in reversed(range(0, len(items), size)):
            yield items[:begin] + items[begin + size:]
        size //= 2


def _simpler_values(value: Any) -> Iterator[Any]:
    if isinstance(value, dict):
        for name in value:
            if name not in _NEEDED:
                yield {other: each for other, each in value.items() if other != name}
        for name in value:
            for simpler in _simpler_values(value[name]):
                yield value | {name: simpler}
    elif isinstance(value, list):
        yield from _shorter(value)
        for number, item in enumerate(value):
            for simpler in _simpler_values(item):
                yield [*value[:number], simpler, *value[number + 1:]]
    elif isinstance(value, Call) and len(value.requests) == 1:
        for simpler in _simpler_values(value.fields):
            yield value._replace(requests=(simpler,))
    elif isinstance(value, Burst):
        for parts in _shorter(list(value.parts)):
            yield dataclasses.replace(value, parts=tuple(parts))
    elif isinstance(value, LoggedIn):
        for parts in _simpler_values(list(value.parts)):
            yield dataclasses.replace(value, parts=tuple(parts))


def shrink(steps: Numbered, fails: Callable[[list[Step]], bool], seconds: float) -> Numbered:
    """Returns the fewest and simplest steps that still fail, of those that it finds in this time."""
    deadline = time.monotonic() + seconds

    def still_fails(candidate: Numbered) -> bool:
        return time.monotonic() < deadline and fails([step for _, step in candidate])

    size = len(steps)
    while size > 1:
        size = (size + 1) // 2
        for begin in reversed(range(0, len(steps), size)):
            if still_fails(candidate := steps[:begin] + steps[begin + size:]):
                steps = candidate
    for place, (number, _) in enumerate(steps):
        tried = 0  # What has not helped before a change is not tried again after it.
        while simpler := next(itertools.islice(_simpler_values(steps[place][1]), tried, None), None):
            if still_fails(candidate := [*steps[:place], (number, simpler), *steps[place + 1:]]):
                steps = candidate
            elif time.monotonic() > deadline:
                break
            else:
                tried += 1
    return steps
