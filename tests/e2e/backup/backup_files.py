"""Rewrites the files of a continuous backup by docs/reference/backup-format.md, to get an old one without waiting."""

import ctypes
import hashlib
import io
import shutil

_zstd = ctypes.CDLL("libzstd.so.1")
_zstd.ZSTD_getFrameContentSize.restype = _zstd.ZSTD_decompress.restype = ctypes.c_uint64


def body_of_changes(file):
    stored = file[9:-32]
    if file[8] == 1:
        return stored
    size = _zstd.ZSTD_getFrameContentSize(stored, ctypes.c_size_t(len(stored)))
    body = ctypes.create_string_buffer(size)
    assert _zstd.ZSTD_decompress(body, ctypes.c_size_t(size), stored, ctypes.c_size_t(len(stored))) == size
    return body.raw


def _read_varint(stream):
    byte = stream.read(1)[0]
    return byte if byte < 128 else byte - 128 + 128 * _read_varint(stream)


def _varint(number):
    return bytes([number]) if number < 128 else bytes([number % 128 + 128]) + _varint(number // 128)


def replace_marks_by_latest(series):
    """Takes the history's id out of a series in a directory, as if 0.3.0 had written it."""
    body = min((series / "marks").iterdir()).read_bytes()[9:]
    stream = io.BytesIO(body)
    for has_bytes in (True, False, False, True, False, False):
        stream.seek(_read_varint(stream) * has_bytes, io.SEEK_CUR)
    file = b"RAFTKVLT\1" + body[:stream.tell()]
    (series / "latest").write_bytes(file + hashlib.sha256(file).digest())
    shutil.rmtree(series / "marks")


def split_changes(objects, files):
    """Spreads the changes of the one series in `objects` over so many files, as so many rounds of 0.3.0 would.

    All entries must be commands, so the cluster must have had only one term.
    """
    entries = {}
    for key in sorted(key for key in objects if "/changes/" in key):
        body = body_of_changes(objects.pop(key))
        stream = io.BytesIO(body)
        stream.seek(_read_varint(stream), io.SEEK_CUR)
        calendar = body[:stream.tell()]
        index = _read_varint(stream)
        while (begin := stream.tell()) < len(body):
            _read_varint(stream)
            stream.read(1)
            stream.seek(_read_varint(stream), io.SEEK_CUR)
            entries[index] = body[begin:stream.tell()]
            index += 1
    base = min(entries)
    for number in range(files):
        first, end = (base + len(entries) * each // files for each in (number, number + 1))
        file = b"RAFTKVCH\1" + calendar + _varint(first) + b"".join(entries[each] for each in range(first, end))
        objects[f"{key.rpartition('/')[0]}/{end - 1:020}-{first:020}"] = file + hashlib.sha256(file).digest()
