"""Keeps the image of a disk, and changes it from one cut to the next without copying it."""

import errno
import os
import pathlib
from collections.abc import Iterable, Iterator

from .write_log import DISK_BYTES, PAGE, Write

_EMPTY_PAGE = bytes(PAGE)


def read_image(path: pathlib.Path) -> Iterator[Write]:
    """Yields the pages that are not all zeros."""
    with open(path, "rb", buffering=0) as image:
        end = 0
        while True:
            try:
                begin = os.lseek(image.fileno(), end, os.SEEK_DATA) // PAGE * PAGE
            except OSError as error:
                if error.errno == errno.ENXIO:
                    return
                raise
            end = os.lseek(image.fileno(), begin, os.SEEK_HOLE)
            for offset in range(begin, end, PAGE):
                if (page := os.pread(image.fileno(), PAGE, offset)) != _EMPTY_PAGE:
                    yield Write(offset, page)


class Disk:
    """The file at `path` holds the flushed writes, and on top of them those of one cut."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self._file = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
        self.clear()

    def clear(self) -> None:
        os.ftruncate(self._file, 0)
        os.ftruncate(self._file, DISK_BYTES)
        self._flushed: dict[int, bytes] = {}
        self._fingerprint = 0

    def _pages_after(self, writes: Iterable[Write]) -> dict[int, bytes]:
        pages: dict[int, bytearray] = {}
        for offset, data in writes:
            for page in range(offset - offset % PAGE, offset + len(data), PAGE):
                if page not in pages:
                    pages[page] = bytearray(self._flushed.get(page, _EMPTY_PAGE))
                begin, end = max(page, offset), min(page + PAGE, offset + len(data))
                pages[page][begin - page:end - page] = data[begin - offset:end - offset]
        return {page: bytes(data) for page, data in pages.items()}

    def _fingerprint_with(self, pages: dict[int, bytes]) -> int:
        fingerprint = self._fingerprint
        for page, data in pages.items():
            fingerprint ^= hash((page, self._flushed.get(page, _EMPTY_PAGE))) ^ hash((page, data))
        return fingerprint

    def fingerprint(self, unflushed: Iterable[Write]) -> int:
        """Is the same for equal images, however they came about."""
        return self._fingerprint_with(self._pages_after(unflushed))

    def write_flushed(self, writes: list[Write]) -> None:
        pages = self._pages_after(writes)
        self._fingerprint = self._fingerprint_with(pages)
        self._flushed |= pages
        self.write_unflushed(writes)

    def write_unflushed(self, writes: Iterable[Write]) -> None:
        for offset, data in writes:
            os.pwrite(self._file, data, offset)

    def take_back(self, writes: Iterable[Write]) -> None:
        """Puts back what was flushed where these writes went."""
        for offset, data in writes:
            first = offset - offset % PAGE
            pages = (self._flushed.get(page, _EMPTY_PAGE) for page in range(first, offset + len(data), PAGE))
            os.pwrite(self._file, b"".join(pages), first)

    def save(self, target: pathlib.Path, unflushed: Iterable[Write]) -> None:
        with open(target, "wb") as image:
            image.truncate(DISK_BYTES)
            for page, data in (self._flushed | self._pages_after(unflushed)).items():
                if data != _EMPTY_PAGE:
                    os.pwrite(image.fileno(), data, page)

    def close(self) -> None:
        os.close(self._file)
