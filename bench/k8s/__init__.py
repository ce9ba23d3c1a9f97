"""The parts of bench/kubernetes. Begin with rows.py, which says what is measured."""

import shutil

import nodes  # noqa: F401 (puts tests/e2e/harness on the module path)


class Failure(Exception):
    """The benchmark cannot give true figures, for example because a list lacks keys."""


def find_program(name: str, flag: str) -> str:
    if path := shutil.which(name):
        return path
    raise Failure(f"cannot find the program {name}; run `make bench`, or use {flag}")
