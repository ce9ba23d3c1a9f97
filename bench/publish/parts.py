"""The benchmarks that make up the page, and their sizes. Together they take half an hour on two slow cores."""

import dataclasses
from collections.abc import Callable
from typing import Any

from aging.run import ROWS_OF_THE_MAIN_STORE

Flags = dict[str, Any]  # by name, without the dashes


@dataclasses.dataclass(frozen=True)
class Part:
    script: str
    seconds: int  # about how long it takes
    flags: Flags
    quick: Flags  # what --quick changes
    # Whether its results are whole although it has exited with 1. The page then says what went wrong.
    has_finished: Callable[[Any], bool] = lambda _: False


def _compare(seconds: int, stages: list[str], works: str, rounds: int = 3) -> Part:
    return Part("compare", seconds,
                {"stages": stages, "only": works.split(), "rounds": rounds, "seconds": 1.5, "warmup": 0.4,
                 "keys": 20_000},
                {"rounds": 1, "seconds": 0.3, "warmup": 0.1, "keys": 1000},
                # It times the disk before the first round, and after each.
                lambda data: len(data["machine"]["fdatasync_us"]) > data["length"]["rounds"])


_SITUATIONS = ("leader-killed,leader-frozen,leader-cut,rolling-restart,hang-syncs,crawl-syncs,crawl-everywhere,"
               "follower-hangs,thin-value,thin-forwarded,long-entries")

PARTS = {
    "three-nodes": _compare(205, ["three nodes"], "put-1 put-64 put-1000 get-64 get-serializable-64 range-64 "
                            "gateway-put-64 gateway-get-64 light-load put-4KiB-64 put-64KiB-64"),
    # 64 clients on one node are in "growth".
    "one-node": _compare(50, ["one node"], "put-1 put-1000"),
    "watches": _compare(100, ["watches and leases"], "watch-1 watch-100 watch-1000 watched-puts grant-64 renew-64"),
    "idle-watches": _compare(15, ["idle streams"], "idle-streams", rounds=1),
    "growth": Part("growth", 150, {"keys": [30_000, 300_000], "etcd-keys": [30_000, 300_000], "seconds": 3, "tries": 2},
                   {"keys": [1000], "etcd-keys": [1000], "seconds": 0.3, "tries": 1}),
    "kubernetes": Part("kubernetes", 150, {"scale": 0.1}, {"scale": 0.001}),
    "shapes": Part("shapes", 540, {"age": 1, "rounds": 5}, {"age": 0.01, "rounds": 1}),
    "shapes-older": Part("shapes", 300, {"age": 10, "rounds": 5, "without-etcd": [], "only": ROWS_OF_THE_MAIN_STORE},
                         {"age": 0.02, "rounds": 1, "only": ["get", "lock", "compact", "delete-many"]}),
    "cores": Part("cores", 90, {"rounds": 3, "seconds": 1.5, "keys": 10_000, "clients": 256},
                  {"rounds": 1, "seconds": 0.2, "keys": 200}),
    "etcd-files": Part("etcd-files", 75, {"keys": 50_000, "rate": 1000}, {"keys": 1000}),
    "backup-puts": Part("backup", 65, {"stages": "puts", "keys": [10_000, 100_000], "rounds": 10, "seconds": 1},
                        {"keys": [1000], "rounds": 2, "seconds": 0.3}),
    "backup-restore": Part("backup", 85, {"stages": "restore", "hours": 3}, {"hours": 1}),
    "backup-space": Part("backup", 20, {"stages": "space", "scales": [0.003, 0.03]}, {"scales": [0.001]}),
    # It exits with 1 if raftkv misses a target, and writes its results only at the end.
    "availability": Part("availability", 215, {"situations": _SITUATIONS, "keys": 10_000},
                         {"situations": "leader-killed,hang-syncs", "keys": 1000}, lambda _: True),
}
