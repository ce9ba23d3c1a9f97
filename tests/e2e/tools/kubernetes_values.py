"""Values as Kubernetes stores them, for tests without an API server."""


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, *parts):
    """A field of protobuf: one number, or bytes."""
    if parts and isinstance(parts[0], int):
        return varint(number << 3) + varint(parts[0])
    body = b"".join(parts)
    return varint(number << 3 | 2) + varint(len(body)) + body


def pair(number, first, second):
    return field(number, field(1, first), field(2, second))


def stored(api_version, kind, *fields):
    return b"k8s\0" + pair(1, api_version, kind) + field(2, *fields)


def deployment(replicas=1, **images):
    metadata = field(1, field(1, b"web"), field(2, b""), field(5, b"u1"), field(8, field(1, 1_800_000_000)))
    containers = [pair(2, name.encode(), image.encode()) for name, image in images.items()]
    return stored(b"apps/v1", b"Deployment", metadata, field(2, field(1, replicas), field(3, field(2, *containers))))


def secret(password):
    metadata = field(1, field(1, b"login"), pair(12, b"copy", password))
    return stored(b"v1", b"Secret", metadata, pair(2, b"password", password), field(3, b"Opaque"))
