"""Chooses where to cut the power, and what is left of the writes that were not flushed."""

import itertools
import random
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from .write_log import PAGE, SECTOR, Stretch, Write

# What reaches the disk: nothing, or a random part of the requests, of their pages or of their sectors.
WAYS = ("none", "requests", "pages", "sectors")
# A sync takes up to two flushes, and the neighbour's may come before the node's.
_AROUND = range(-1, 5)
_FLUSHES_A_LYING_DISK_HOLDS = 64
# After so many cuts at each flush, a new recording finds more than further cuts.
_ROUNDS = 4
_JOURNAL_MAGIC = bytes.fromhex("c03b3998")


class Cut(NamedTuple):
    """The power fails just before the flush that ends a stretch."""

    stretch: int
    way: str
    seed: int

    def __str__(self) -> str:
        return f"{self.stretch}-{self.way}-{self.seed}"


def parse_cut(text: str) -> Cut:
    stretch, way, seed = text.split("-")
    if way not in WAYS:
        raise ValueError(way)
    return Cut(int(stretch), way, int(seed))


def ways_for(fs: str) -> tuple[str, ...]:
    """XFS and btrfs count on the disk to write a page as a whole."""
    return WAYS if fs == "ext4" else WAYS[:-1]


def survivors(writes: Sequence[Write], cut: Cut) -> list[Write]:
    """Returns what reaches the disk, in the order in which it does."""
    if cut.way == "none":
        return []
    pieces = list(writes)
    if cut.way != "requests":
        pieces = [page for write in writes for page in _split(write, PAGE)]
    if cut.way == "sectors":
        pieces = [piece for page in pieces for piece in (_split(page, SECTOR) if _may_tear(page) else [page])]
    dice = random.Random(cut.seed)
    share = dice.choice((0.3, 0.6, 0.9))
    dice.shuffle(pieces)
    return [piece for piece in pieces if dice.random() < share]


def _may_tear(page: Write) -> bool:
    """Linux won't mount an ext4 whose superblock is torn, or a commit block of its journal."""
    return page.offset >= PAGE and page.data[:len(_JOURNAL_MAGIC)] != _JOURNAL_MAGIC


def _split(write: Write, unit: int) -> Iterator[Write]:
    borders = [0, *range(unit - write.offset % unit, len(write.data), unit), len(write.data)]
    return (Write(write.offset + begin, write.data[begin:end]) for begin, end in zip(borders, borders[1:]))


def cuttable(stretches: Sequence[Stretch]) -> range:
    """What comes before the last mark "begin" only sets the stage."""
    return range(max(number for number, each in enumerate(stretches) if "begin" in each.marks), len(stretches))


def aimed(stretches: Sequence[Stretch]) -> set[int]:
    """Returns the stretches around a rename or a change of a MANIFEST."""
    allowed = cuttable(stretches)
    return {number + step for number in allowed for step in _AROUND if number + step in allowed
            if any(mark.startswith(("rename ", "manifest ")) for mark in stretches[number].marks)}


def _suspects(stretches: Sequence[Stretch]) -> list[int]:
    """Returns the last stretch, and those in which a client got two acknowledgements without a flush between them.

    A node that fails to sync causes few flushes, so random cuts would miss just these moments.
    """
    def has_two_of_a_client(stretch: Stretch) -> bool:
        clients = [mark.split()[1] for mark in stretch.marks if mark.startswith("ack ")]
        return len(set(clients)) < len(clients)

    *others, last = cuttable(stretches)
    return [last, *(number for number in others if has_two_of_a_client(stretches[number]))]


def round_size(stretches: Sequence[Stretch]) -> int:
    return len(_suspects(stretches)) + len(_round(stretches, random.Random(0)))


def _round(stretches: Sequence[Stretch], dice: random.Random) -> list[int]:
    """Returns every aimed stretch, and a random quarter of the others."""
    near = aimed(stretches)
    others = [number for number in cuttable(stretches) if number not in near]
    numbers = sorted(near) + dice.sample(others, (len(others) + 3) // 4)
    dice.shuffle(numbers)
    return numbers


def candidates(stretches: Sequence[Stretch], fs: str, seed: str) -> Iterator[Cut]:
    """Yields the suspects, and then round after round. Any part of a round is spread over the whole recording."""
    yield from (Cut(number, "none", 0) for number in _suspects(stretches))
    dice, ways = random.Random(seed), ways_for(fs)
    turns = [dice.randrange(len(ways)) for _ in stretches]
    for _ in range(_ROUNDS):
        for number in _round(stretches, dice):
            turns[number] += 1
            yield Cut(number, ways[turns[number] % len(ways)], dice.randrange(1_000_000))


def shares(total: int, weights: Sequence[int]) -> list[int]:
    """Divides `total` in proportion, after giving one to each."""
    rest, sums = total - len(weights), [0, *itertools.accumulate(weights)]
    return [1 + rest * end // sums[-1] - rest * begin // sums[-1] for begin, end in zip(sums, sums[1:])]


def ignore_flushes(stretches: Sequence[Stretch]) -> list[Stretch]:
    """Returns what a disk does that confirms every flush, but empties its cache only now and then."""
    first = cuttable(stretches).start
    joined = list(stretches[:first])
    for begin in range(first, len(stretches), _FLUSHES_A_LYING_DISK_HOLDS):
        group = stretches[begin:begin + _FLUSHES_A_LYING_DISK_HOLDS]
        joined.append(Stretch([write for each in group for write in each.writes],
                              [mark for each in group for mark in each.marks]))
    return joined
