"""Sends random calls to many set-ups of raftkv and to etcd, until answers differ. `make compare` runs this."""

import argparse
import itertools
import random
import shutil
import signal
import sys
import time

from compare import run, setups

_REPORT_S = 30


def main() -> int:
    parser = argparse.ArgumentParser(prog="python3 -m compare", description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="the first seed (default: a new one)")
    parser.add_argument("--calls", type=int, default=1_000_000, help="go on with further seeds up to so many calls")
    parser.add_argument("--steps", type=lambda text: set(map(int, text.split(","))), default=(),
                        help="play only the steps with these numbers, such as 3,17")
    parser.add_argument("--etcd", default="etcd", help="etcd's server, or 'none'")
    options = parser.parse_args()
    etcd = shutil.which(options.etcd)
    if not etcd and options.etcd != "none":
        parser.error(f"there is no program {options.etcd}; name etcd's server, or 'none'")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with setups.running(etcd) as targets:
        print(f"from seed {options.seed}: {len(setups.SET_UPS)} set-ups of raftkv, and",
              targets[-1].describe(0) if etcd else "no etcd", flush=True)
        tally, reported = run.Tally(), time.monotonic()
        try:
            run.check_that_all_methods_are_known(targets[0])
            for seed in itertools.count(options.seed):
                run.check_seed(targets, seed, tally, options.steps)
                if tally.calls >= options.calls or options.steps:
                    break
                if time.monotonic() - reported > _REPORT_S:
                    print(f"up to seed {seed}: {tally}", flush=True)
                    reported = time.monotonic()
        except run.Differs as mismatch:
            print(mismatch)
            return 1
        except KeyboardInterrupt:
            print(f"interrupted: {tally}")
            return 130
        print(tally)
    return 0


if __name__ == "__main__":
    sys.exit(main())
