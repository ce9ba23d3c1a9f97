"""Reads and changes the file start-record of a data directory: the message StartRecord of proto/start.proto."""

import pathlib

FILE = "start-record"
_VERSION = b"\1"
_VARINT, _BYTES = 0, 2  # protobuf's wire types
_NAMES = {1: "name", 2: "removal", 5: "is_sound", 7: "is_contradicted", 8: "member_note", 13: "restore"}


def crc32c(data: bytes) -> int:
    """CRC-32C (Castagnoli), as the format documents it."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def _sealed(body: bytes) -> bytes:
    return body + crc32c(FILE.encode() + body).to_bytes(4, "little")


def _take_varint(stream) -> int:
    byte = next(stream)
    return byte if byte < 0x80 else byte & 0x7F | _take_varint(stream) << 7


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _fields(data_dir: pathlib.Path) -> list[tuple[int, int | bytes]]:
    content = (data_dir / FILE).read_bytes()
    assert content.startswith(_VERSION) and content == _sealed(content[:-4]), content
    fields, stream = [], iter(content[1:-4])
    while stream.__length_hint__():
        number, kind = divmod(_take_varint(stream), 8)
        assert kind in (_VARINT, _BYTES), content
        value = _take_varint(stream)
        fields.append((number, value if kind == _VARINT else bytes(next(stream) for _ in range(value))))
    return fields


def read(data_dir: pathlib.Path) -> dict[str, int | bytes]:
    """Returns those of the fields in _NAMES that are set. A directory without a record has none."""
    fields = _fields(data_dir) if (data_dir / FILE).exists() else []
    return {_NAMES[number]: value for number, value in fields if number in _NAMES}


def change(data_dir: pathlib.Path, **changes: int | bytes | None) -> None:
    """Sets fields in the record of a stopped node, or with None clears them."""
    numbers = {name: number for number, name in _NAMES.items()}
    fields = _fields(data_dir) if (data_dir / FILE).exists() else []
    fields = [(number, value) for number, value in fields if _NAMES.get(number) not in changes]
    fields += [(numbers[name], value) for name, value in changes.items() if value is not None]
    message = b"".join(_varint(number << 3 | _BYTES) + _varint(len(value)) + value if isinstance(value, bytes)
                       else _varint(number << 3 | _VARINT) + _varint(value) for number, value in fields)
    (data_dir / FILE).write_bytes(_sealed(_VERSION + message))
