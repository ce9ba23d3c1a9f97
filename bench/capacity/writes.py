"""Measures a large store under load: its speed, what it writes, its size, its memory and its restart."""

import dataclasses
import time
from collections.abc import Iterator

import nodes as lab
from k8s.rows import ROWS, Run

from capacity.store import CLIENTS, USUAL_KEYS, Result, Setup, Store

Row = tuple[str, str]  # a title and its figure

_SMALL_KEYS = 10_000
_ROUND_S = 20  # between two compactions
_MERGES = 5
_GARBAGE_SHARE = 0.4  # of the keys. With so many overwritten, a node has begun to collect garbage.


def load(store: Store) -> Iterator[Row]:
    begin = time.monotonic()
    store.load(store.setup.keys)
    yield "time to load", f"{time.monotonic() - begin:,.0f} s"
    yield "most memory during the load", f"{store.peak_mib():,.0f} MiB"
    store.wait_until_idle()
    yield "on disk after the load, over keys and values", f"{store.disk_bytes() / store.setup.live_bytes:.2f}"


def _compact(store: Store) -> None:
    store.server.client.compact(store.server.revision())


def _put_and_compact(store: Store) -> Result:
    result = store.put_for(store.setup.seconds(_ROUND_S), *CLIENTS)
    _compact(store)
    return result


def _total(rounds: list[Result], field: str) -> float:
    return sum(result[field] for result in rounds)


def _rate(rounds: list[Result]) -> float:
    return _total(rounds, "ops") / _total(rounds, "seconds")


def _speed(rounds: list[Result]) -> str:
    cpu_s = sum(sum(result["others_cpu_seconds"]) for result in rounds)
    return f"{_rate(rounds):,.0f}; {1e6 * cpu_s / _total(rounds, 'ops'):.0f} us"


def _put_among_few_keys(setup: Setup) -> list[Result]:
    setup.progress(f"putting among {_SMALL_KEYS:,} keys, on another node")
    with Store(dataclasses.replace(setup, keys=_SMALL_KEYS)) as small:
        rounds = []
        for _ in range(2):
            rounds.append(small.put_for(setup.seconds(_ROUND_S / 2), *CLIENTS))
            _compact(small)
    return rounds


def overwrite(store: Store) -> Iterator[Row]:
    setup = store.setup
    small_rounds = _put_among_few_keys(setup)
    setup.progress("making garbage")
    store.load(round(_GARBAGE_SHARE * setup.keys))
    _compact(store)
    store.wait_until_idle()

    before, device_before = lab.metrics(store.node), store.device_written_bytes()
    rounds: list[Result] = []
    merges = 0.0
    while merges < _MERGES or _total(rounds, "ops") < _GARBAGE_SHARE * setup.keys:
        rounds.append(_put_and_compact(store))
        now = lab.metrics(store.node)
        merged = 'raftkv_rocksdb_last_level_bytes_total{family="kv"}'
        merges = (now[merged] - before[merged]) / max(1, before['raftkv_rocksdb_bytes{family="kv",what="sst"}'])
        setup.progress(f"  {_total(rounds, 'ops'):,.0f} puts; the last level was rewritten {merges:.1f} times; "
                       f"{store.disk_bytes() / 1e9:.1f} GB on disk")
        if setup.keys < _SMALL_KEYS:
            break  # So few keys would seldom be merged.
    store.wait_until_idle()
    after, device = lab.metrics(store.node), store.device_written_bytes()
    small_rounds += _put_among_few_keys(setup)  # again, because a machine's speed drifts during a long run

    put_bytes = _total(rounds, "ops") * setup.put_bytes
    yield f"puts a second among {_SMALL_KEYS:,} keys; CPU for each", _speed(small_rounds)
    yield "puts a second among all keys; CPU for each", _speed(rounds)
    yield "the second rate over the first", f"{_rate(rounds) / _rate(small_rounds):.2f}"
    earlier = lab.written_bytes(before)
    causes = {cause: count - earlier[cause] for cause, count in lab.written_bytes(after).items()}
    yield (f"bytes written for each byte put: {', '.join(causes)}",
           " + ".join(f"{count / put_bytes:.2f}" for count in causes.values()))
    if device is not None and device_before is not None:
        yield "the same, as the disk counts them", f"{(device - device_before) / put_bytes:.2f}"
    yield "on disk after the last compaction, over keys and values", f"{store.disk_bytes() / setup.live_bytes:.2f}"
    yield "most memory until then", f"{store.peak_mib():,.0f} MiB"


def restart(store: Store) -> Iterator[Row]:
    seconds = []
    for writing_s in (3, 4, 5):  # Each ends at another point between two flushes.
        with store.running("put", *CLIENTS, "--seconds=3600"):
            time.sleep(store.setup.seconds(writing_s))
            store.kill(store.node)
        begin = time.monotonic()
        store.start(store.node)
        store.wait_ready(store.node, poll_s=0.002)
        seconds.append(time.monotonic() - begin)
    store.disconnect()
    yield "ready after `kill -9`, the slowest of three", f"{max(seconds):.2f} s"


def kubernetes(store: Store) -> Iterator[Row]:
    # One answer with all pods is as large as they are, whatever else the store holds.
    names = [name for name in ROWS if name != "at-once"]
    scale = min(1, max(0.001, store.setup.keys / USUAL_KEYS))
    for figure in Run(store.server, scale, store.setup.progress).measure(names):
        yield figure.title, f"{figure.value:,.1f} {figure.unit}"
    yield "most memory during these reads", f"{store.peak_mib():,.0f} MiB"
