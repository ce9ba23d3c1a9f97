"""Makes requests for every method of the API, with values at the edges of their types."""

from google.protobuf.descriptor import FieldDescriptor

# Small values come up more often, so that requests meet the keys, leases and roles of earlier ones.
_SMALL = (0, 1, 2, 3, 5)
_SIGNED = (*_SMALL, *_SMALL, -1, -2, 2**31, 2**32, 9_000_000_000, 2**53, 2**63 - 2, 2**63 - 1, -2**63)
_UNSIGNED = (*_SMALL, 2**32, 2**63, 2**64 - 1)
_BYTES = (b"a", b"a", b"b", b"a/1", b"z", b"", b"\0", b"\0\0", b"\xff", b"a\0\xff", b"\xff" * 70_000)
_TEXTS = ("u", "u", "r", "root", "", "\0", "%s{}\n", "é" * 35_000, "http://127.0.0.1:1", "http://")
_VALUES = {
    FieldDescriptor.TYPE_BOOL: (True, False),
    FieldDescriptor.TYPE_BYTES: _BYTES,
    FieldDescriptor.TYPE_STRING: _TEXTS,
    FieldDescriptor.TYPE_INT64: _SIGNED,
    FieldDescriptor.TYPE_UINT64: _UNSIGNED,
    FieldDescriptor.TYPE_UINT32: (*_SMALL, 2**32 - 1),
    FieldDescriptor.TYPE_ENUM: (0, 0, 1, 1, 2, 3, 4, 9, -1),
}


def fill(request, rng, depth=0):
    """Sets about half of the fields, and returns the request."""
    for field in request.DESCRIPTOR.fields:
        if depth > 5 or rng.random() < (0.1 if field.name in ("key", "name") else 0.5):
            continue
        is_list = field.label == FieldDescriptor.LABEL_REPEATED
        for _ in range(rng.randint(1, 2) if is_list else 1):
            if field.message_type is not None:
                part = getattr(request, field.name)
                fill(part.add() if is_list else part, rng, depth + 1).SetInParent()
            elif is_list:
                getattr(request, field.name).append(rng.choice(_VALUES[field.type]))
            else:
                setattr(request, field.name, rng.choice(_VALUES[field.type]))
    return request
