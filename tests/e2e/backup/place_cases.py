"""Runs those cases of tests/backup that need a server."""

import os
import re
import subprocess

from harness.cluster import BIN_DIR


def run_cases(pattern, **variables):
    kept = {name: value for name, value in os.environ.items() if not name.startswith("GTEST_")}
    done = subprocess.run([BIN_DIR.parent / "tests/backup/backup_test", f"--gtest_filter={pattern}"], text=True,
                          env={**kept, "no_proxy": "127.0.0.1,localhost", **variables}, capture_output=True,
                          errors="replace")
    assert done.returncode == 0 and re.search(r"PASSED +\] [1-9]", done.stdout), done.stdout + done.stderr


def run_on(store, cases, **options):
    """`options` are those that StoreOptions reads in place_testing.h."""
    names = ["endpoint", "bucket"] + ([] if "token_file" in options else ["access_key", "secret_key"])
    options = {**{name: getattr(store, name) for name in names}, **options}
    run_cases(f"Store/{cases}", **{f"RAFTKV_TEST_S3_{name.upper()}": str(value) for name, value in options.items()})


def run_rule(store, case, **options):
    run_on(store, f"S3Rules.{case}/*", **options)
