#!/usr/bin/python3
"""Counts the orders 1, 2, 3 and so on. `buggy` retries blindly; see docs/use/crash-testing.md.

usage: counter.py buggy|fixed|check
"""

import sys
import time

from gateway import encode, get, put


def read() -> tuple[int, int, int]:
    """Returns the total, the last order that was counted, and the key's version."""
    while True:
        try:
            value, version = get("counter", "0 0")
        except ConnectionError:
            continue
        total, last_order = map(int, value.split())
        return total, last_order, version


def count(order: int, fixed: bool) -> None:
    while True:
        total, last_order, version = read()
        if fixed and last_order >= order:  # An attempt that seemed to fail was applied.
            return
        unchanged = {"key": encode("counter"), "target": "VERSION", "version": version}
        try:
            if put("counter", f"{total + 1} {order}", only_if=[unchanged]):
                return
        except ConnectionError as error:
            print(f"order {order}: {error}; trying again")


if __name__ == "__main__":
    if sys.argv[1:] not in (["buggy"], ["fixed"], ["check"]):
        sys.exit(__doc__)
    counted, orders, _ = read()
    if sys.argv[1] == "check":
        print(f"{orders} orders, counted as {counted}")
        sys.exit(0 if counted == orders > 0 else 1)
    while True:
        orders += 1
        count(orders, fixed=sys.argv[1] == "fixed")
        time.sleep(0.1)
