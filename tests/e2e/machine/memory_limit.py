"""Helps to test a node under a memory limit."""

import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import STEADY
from harness.sanitizers import SANITIZED

LIMIT = 256 << 20
TOO_MANY = "etcdserver: too many requests"
RANDOM = random.Random(1).randbytes(1_500_000)
MARKS = [pytest.mark.raftkv_only, pytest.mark.deadline(240),
         pytest.mark.skipif(SANITIZED, reason="sanitizers need memory of their own")]


def limited_node(make_cluster, processors=2, limit=LIMIT, **flags):
    """Returns a node, not started yet, with the threads and jemalloc arenas of a machine of this size."""
    node = make_cluster(1, memory_limit_bytes=limit, processors=processors, **STEADY, **flags).nodes[0]
    node.own_environment["MALLOC_CONF"] = f"narenas:{processors // 2}"
    return node


def assert_peak_below(node, limit=LIMIT):
    # The kernel can drop the pages of programs and libraries.
    most = node.memory("VmHWM") - node.memory("RssFile")
    print(f"{node} has held {most >> 20} MiB")
    assert most < limit


def refusals(node, use):
    return node.metric(f'raftkv_memory_refusals_total{{by="{use}"}}')


def at_once(count, work):
    """Returns the results of work(0), work(1) and so on, each of which has a thread."""
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(work, range(count)))


def field(number, contents=b""):
    """Encodes a protobuf field that holds bytes or a message."""
    head, size = bytearray([number << 3 | 2]), len(contents)
    while size >= 128:
        head.append(size & 127 | 128)
        size >>= 7
    return bytes(head) + bytes([size]) + contents
