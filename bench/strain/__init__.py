"""The parts of bench/overload. Begin with rows.py, which says what is measured."""

import nodes  # noqa: F401 (puts tests/e2e/harness on the module path)
