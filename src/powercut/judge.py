"""Decides whether what a node holds after a cut fits what its clients were told."""

from __future__ import annotations

import dataclasses
import hashlib
from collections.abc import Iterable
from typing import Optional

State = dict[str, str]  # the digest of each key's value
History = list[dict[str, Optional[str]]]  # what each step of a client changes; None deletes


class Failure(Exception):
    """The system under test has broken its promise."""


def digest_of(value: bytes) -> str:
    return f"{len(value)}:{hashlib.sha256(value).hexdigest()[:16]}"


@dataclasses.dataclass
class Told:
    """What the marks up to some moment say. The numbers count the steps of each client."""

    acknowledged: dict[int, int] = dataclasses.field(default_factory=dict)
    backed_up: dict[int, int] | None = None
    is_restored: bool = False

    def hear(self, marks: Iterable[str]) -> None:
        for mark in marks:
            if mark.startswith("ack "):
                client, count = map(int, mark.split()[1:])
                self.acknowledged[client] = count
            elif mark == "backed-up":
                self.backed_up = dict(self.acknowledged)
            elif mark == "restored":
                self.is_restored = True


def _after(state: State, step: dict[str, str | None]) -> State:
    changed: dict[str, str | None] = dict(state)
    return {key: value for key, value in (changed | step).items() if value is not None}


def _difference(found: State, wanted: State) -> str:
    keys = sorted(key for key in found.keys() | wanted.keys() if found.get(key) != wanted.get(key))
    return (f"the key {keys[0][:24]} holds {found.get(keys[0], 'nothing')} and should hold "
            f"{wanted.get(keys[0], 'nothing')} (size:SHA-256); keys that differ: {len(keys)}")


def judge(who: str, found: State, histories: list[History], promised: dict[int, int],
          acknowledged: dict[int, int]) -> None:
    """Each client's keys must be as after its promised steps, or after a later one that it may have sent."""
    strangers = set(found)
    for client, history in enumerate(histories):
        own = {key: value for key, value in found.items() if key.startswith(f"{client}/")}
        strangers -= own.keys()
        states: list[State] = [{}]
        for step in history[:acknowledged.get(client, 0) + 1]:
            states.append(_after(states[-1], step))
        least = promised.get(client, 0)
        if own in states[least:]:
            continue
        difference = _difference(own, states[least])
        if own in states:
            lost = states[least::-1].index(own)
            raise Failure(f"{who} has lost {lost} of client {client}'s {least} acknowledged writes: {difference}")
        raise Failure(f"{who} holds what client {client} never had at any moment: {difference}")
    if strangers:
        raise Failure(f"{who} has the key {min(strangers)[:24]!r}, which nobody wrote")
