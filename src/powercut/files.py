"""Holds the files that the guest has found on a disk. guest/helper.cc writes what this reads."""

import dataclasses
import hashlib
import os
import pathlib
import shutil
from typing import BinaryIO

GUEST_FOLDER = "/mnt/data"


@dataclasses.dataclass(frozen=True)
class Record:
    kind: bytes  # d: a folder; f: a file, with its size in `number`; p: a piece of it, with its offset there
    path: str
    number: int
    data: bytes


def read_records(archive: BinaryIO) -> list[Record]:
    records: list[Record] = []
    while True:
        kind, number, size, name = archive.readline().removesuffix(b"\n").split(b" ", 3)
        if kind == b"e":
            return sorted(records, key=lambda record: (record.path, record.kind, record.number))
        path = pathlib.PurePath(os.fsdecode(name)).relative_to(GUEST_FOLDER)
        if ".." in path.parts:
            raise ValueError(f"{path} is outside the folder")
        records.append(Record(kind, str(path), int(number), archive.read(int(size))))


def digest(records: list[Record]) -> bytes:
    """Leaves out RocksDB's messages for people, which nothing reads."""
    summary = hashlib.sha256()
    for record in records:
        if not record.path.endswith("/LOG"):
            summary.update(repr((record.kind, record.path, record.number, len(record.data))).encode())
            summary.update(record.data)
    return summary.digest()


def write_out(records: list[Record], folder: pathlib.Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for record in records:
        if record.kind == b"d":
            (folder / record.path).mkdir(mode=0o700)
            continue
        with open(folder / record.path, "wb" if record.kind == b"f" else "r+b", buffering=0) as file:
            if record.kind == b"f":
                file.truncate(record.number)
            else:
                os.pwrite(file.fileno(), record.data, record.number)
