"""Serves a disk over the NBD protocol and logs its writes, for a QEMU that lacks the driver blklogwrites."""

import contextlib
import os
import pathlib
import socket
import struct

from . import write_log

_FIXED_NEWSTYLE = 1
_OPTION_EXPORT_NAME = 1
_OPTION_REPLY_MAGIC = 0x3e889045565a9
_UNSUPPORTED = 0x80000001
# Without the flags for FUA, trimming and zeroing, only plain writes and flushes change the disk.
_HAS_FLAGS, _SEND_FLUSH = 1, 4
_READ, _WRITE, _FLUSH = 0, 1, 3
_REPLY_MAGIC = 0x67446698


def _receive(connection: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        if not (more := connection.recv(size - len(data), socket.MSG_WAITALL)):
            raise ConnectionResetError
        data += more
    return data


def _negotiate(connection: socket.socket, disk_bytes: int) -> None:
    connection.sendall(b"NBDMAGICIHAVEOPT" + struct.pack(">H", _FIXED_NEWSTYLE))
    _receive(connection, 4)  # the client's flags
    while True:
        option, size = struct.unpack(">8xII", _receive(connection, 16))
        _receive(connection, size)
        if option == _OPTION_EXPORT_NAME:
            break
        connection.sendall(struct.pack(">QIII", _OPTION_REPLY_MAGIC, option, _UNSUPPORTED, 0))
    connection.sendall(struct.pack(">QH124x", disk_bytes, _HAS_FLAGS | _SEND_FLUSH))


def serve(connection: socket.socket, disk_path: pathlib.Path, log_path: pathlib.Path) -> None:
    """Returns when QEMU has gone. Each request is in the log before the guest hears that it is done."""
    with connection, open(disk_path, "r+b") as disk, open(log_path, "r+b") as log, contextlib.suppress(ConnectionError):
        log.seek(write_log.SECTOR)  # blklogwrites has a header there
        _negotiate(connection, disk_path.stat().st_size)
        while True:
            kind, cookie, offset, size = struct.unpack(">6xHQQI", _receive(connection, 28))
            reply = struct.pack(">IIQ", _REPLY_MAGIC, 0, cookie)
            if kind == _READ:
                reply += os.pread(disk.fileno(), size, offset)
            elif kind == _WRITE:
                data = _receive(connection, size)
                os.pwrite(disk.fileno(), data, offset)
                log.writelines(write_log.encode([write_log.Write(offset, data)]))
            elif kind == _FLUSH:
                log.write(write_log.FLUSH_ENTRY)
            else:
                return
            log.flush()
            connection.sendall(reply)
