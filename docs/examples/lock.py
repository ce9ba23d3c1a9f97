#!/usr/bin/python3
"""Adds 1 to a balance, again and again, under a lock. `buggy` has no fencing; see docs/use/crash-testing.md.

usage: lock.py buggy|fixed|check
"""

import sys
import time

from gateway import call, encode, get, put


def deposit(fixed: bool) -> None:
    lease = call("lease/grant", TTL=2)["ID"]
    lock = call("lock/lock", name=encode("lock"), lease=lease)["key"]
    balance, _ = get("balance", "0")
    # The lease may expire at any moment, so only the store can tell whether the lock is still ours.
    still_locked = {"key": lock, "target": "CREATE", "result": "GREATER", "create_revision": 0}
    if not put("balance", str(int(balance) + 1), only_if=[still_locked] if fixed else []):
        print("the lock was lost, so nothing was written")
    call("lease/revoke", ID=lease)


if __name__ == "__main__":
    if sys.argv[1:] not in (["buggy"], ["fixed"], ["check"]):
        sys.exit(__doc__)
    if sys.argv[1] == "check":
        total, deposits = get("balance", "0")
        print(f"{deposits} deposits, and a balance of {total}")
        sys.exit(0 if int(total) == deposits > 0 else 1)
    while True:
        try:
            deposit(fixed=sys.argv[1] == "fixed")
        except ConnectionError as error:
            print(error)
        time.sleep(0.2)
