"""The parts of bench/kubernetes. Begin with rows.py, which says what is measured."""

import nodes  # noqa: F401 (puts tests/e2e/harness on the module path)


class Failure(Exception):
    """The benchmark cannot give true figures, for example because a list lacks keys."""
