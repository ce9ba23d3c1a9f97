"""Reads and writes logs of a disk's writes, in the format of Linux's dm-log-writes, which QEMU uses."""

from __future__ import annotations

import dataclasses
import struct
from collections.abc import Iterable, Iterator
from typing import NamedTuple

SECTOR = 512
PAGE = 4096
FS_BYTES = 512 << 20  # a node migrates only with 256 MiB free
DISK_BYTES = FS_BYTES + (1 << 20)
MARK_OFFSET = DISK_BYTES - SECTOR

# An entry has a sector with these fields, and then its data: first sector, number of sectors, flags.
_ENTRY = struct.Struct("<3Q")
_FLUSH = 1
FLUSH_ENTRY = _ENTRY.pack(0, 0, _FLUSH).ljust(SECTOR, b"\0")


class Write(NamedTuple):
    offset: int
    data: bytes | memoryview


@dataclasses.dataclass
class Stretch:
    """What happened between two flushes. Until the second one, any of the writes may be lost."""

    writes: list[Write] = dataclasses.field(default_factory=list)
    marks: list[str] = dataclasses.field(default_factory=list)


def parse(entries: bytes | memoryview) -> list[Stretch]:
    """Takes a log without its first sector, which is a header."""
    view, at, stretches = memoryview(entries), 0, [Stretch()]
    while at < len(view):
        if at + SECTOR > len(view):
            raise ValueError("the log of writes is cut off")
        sector, sectors, flags = _ENTRY.unpack_from(view, at)
        data = view[at + SECTOR:at + SECTOR * (1 + sectors)]
        if flags not in (0, _FLUSH) or len(data) != sectors * SECTOR or (sector + sectors) * SECTOR > DISK_BYTES:
            raise ValueError(f"the log of writes is damaged at byte {at}")
        at += SECTOR + len(data)
        if flags == _FLUSH:
            stretches.append(Stretch())
        elif sector * SECTOR == MARK_OFFSET:
            stretches[-1].marks.append(bytes(data).rstrip(b"\0").decode(errors="replace"))
        else:
            stretches[-1].writes.append(Write(sector * SECTOR, data))
    return stretches


def encode(writes: Iterable[Write], marks: Iterable[str] = ()) -> Iterator[bytes | memoryview]:
    for offset, data in (*writes, *(Write(MARK_OFFSET, mark.encode().ljust(SECTOR, b"\0")) for mark in marks)):
        yield _ENTRY.pack(offset // SECTOR, len(data) // SECTOR, 0).ljust(SECTOR, b"\0")
        yield data
