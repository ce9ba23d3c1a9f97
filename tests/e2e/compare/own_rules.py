"""The quotas and the rate limit that some set-ups have. They refuse nothing."""

from compare.calls import Fields

GENEROUS = 1 << 40
KEYS_MAX = 1_000_000
PREFIXES = (b"", b"a/")
ADDRESS = "127.0.0.1"


def quota(prefix: bytes) -> Fields:
    return {"quota": {"prefix": prefix, "max_bytes": GENEROUS, "max_keys": KEYS_MAX}}


def rate_limit(bytes_per_second: int = 1 << 30) -> Fields:
    return {"client_limit": {"kind": "ADDRESS", "name": ADDRESS, "requests_per_second": 1_000_000,
                             "bytes_per_second": bytes_per_second}}
