"""Nodes that were built with sanitizers: they are slow, and their reports must fail the test."""

import os
import re

SANITIZED = bool(os.environ.get("RAFTKV_SANITIZE"))

_SLOWDOWN = 6 if SANITIZED else 1
_REPORT = re.compile(r"\w+Sanitizer\b|runtime error:")
_REPORT_CHARACTERS = 30_000


def patient(limit):
    """Stretches a time limit that only keeps a test from hanging."""
    return limit * _SLOWDOWN


def with_report_files(environment, directory, name):
    """Returns an environment in which reports go to files. A node's stderr goes through a pipe inside
    the process, so a node that dies may lose the end of it."""
    option = f"log_path={directory / name}.sanitizer"
    return {**environment, **{
        variable: ":".join(filter(None, (environment.get(variable), option)))
        for variable in ("ASAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS")}}


def reports_in(directory):
    """Returns the reports in a cluster's directory. Logs count too, because GCC's UBSan ignores
    log_path when it runs together with AddressSanitizer."""
    reports = []
    for path in sorted([*directory.glob("*.sanitizer.*"), *directory.glob("*.log")]):
        text = path.read_text(errors="replace") if path.is_file() else ""
        if found := _REPORT.search(text):
            begin = text.rfind("\n", 0, found.start()) + 1
            reports.append(f"{path.name}:\n{text[begin:begin + _REPORT_CHARACTERS]}")
    return reports
