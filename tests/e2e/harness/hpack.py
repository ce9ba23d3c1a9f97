"""Decodes the header fields of HTTP/2 (RFC 7541) with libnghttp2, and changes nothing in their values."""

import ctypes

_IS_LAST, _HAS_FIELD = 1, 2


class _Field(ctypes.Structure):
    _fields_ = [("name", ctypes.c_void_p), ("value", ctypes.c_void_p), ("name_size", ctypes.c_size_t),
                ("value_size", ctypes.c_size_t), ("flags", ctypes.c_uint8)]


def decode(blocks):
    """Returns the (name, value) pairs in all header blocks of one connection."""
    library = ctypes.CDLL("libnghttp2.so.14")
    library.nghttp2_hd_inflate_hd2.restype = ctypes.c_ssize_t
    inflater, field, flags = ctypes.c_void_p(), _Field(), ctypes.c_int()
    assert library.nghttp2_hd_inflate_new(ctypes.byref(inflater)) == 0
    fields = []
    for block in blocks:
        flags.value = 0
        while not flags.value & _IS_LAST:
            used = library.nghttp2_hd_inflate_hd2(
                inflater, ctypes.byref(field), ctypes.byref(flags), block, ctypes.c_size_t(len(block)), 1)
            assert used >= 0, "the header block is damaged"
            if flags.value & _HAS_FIELD:
                fields.append((ctypes.string_at(field.name, field.name_size).decode(),
                               ctypes.string_at(field.value, field.value_size).decode()))
            block = block[used:]
        library.nghttp2_hd_inflate_end_headers(inflater)
    library.nghttp2_hd_inflate_del(inflater)
    return fields
