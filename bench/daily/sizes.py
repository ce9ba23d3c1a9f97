"""Turns the scale into numbers of objects, and fits their values to the disk."""

from k8s import Failure

FULL_VALUE_BYTES = 8000
SMALLEST_VALUE_BYTES = 64
_OVERHEAD_BYTES = 150  # for an object's key and index entries
# Each of three members may hold its data twice during a merge, and the backup holds it too. Compression leaves room
# for the backup. etcd does not compress, and leaves its pages partly empty.
_COPIES = 6
_COPIES_WITH_ETCD = 8


def shapes(scale: float, value_bytes: int) -> dict[str, tuple[int, int]]:
    """Returns the number of objects to load and their mean size, by the resource's name in the keys."""
    nodes = round(5_000 * scale)
    return {"pods": (round(150_000 * scale), value_bytes), "minions": (nodes, value_bytes),
            "leases": (nodes, min(500, value_bytes)), "events": (0, min(600, value_bytes))}


def needed_bytes(scale: float, value_bytes: int, with_etcd: bool) -> float:
    data = sum(count * (size + _OVERHEAD_BYTES) for count, size in shapes(scale, value_bytes).values())
    logs_and_history = 1e9 + 8e9 * min(scale, 1)
    return data * (_COPIES_WITH_ETCD if with_etcd else _COPIES) + logs_and_history


def fitting_value_bytes(scale: float, free_bytes: int, with_etcd: bool) -> int:
    # Coarse steps give repeated runs the same size, although the free space varies a little.
    for size in (*range(FULL_VALUE_BYTES, 0, -100), SMALLEST_VALUE_BYTES):
        if (needed := needed_bytes(scale, size, with_etcd)) <= free_bytes:
            return size
    raise Failure(f"the disk has {free_bytes / 1e9:.1f} GB free, and the run needs {needed / 1e9:.1f} GB with the "
                  "smallest values; use another --dir or a smaller --scale")
