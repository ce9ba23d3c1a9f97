"""The parts of bench/overload. Begin with rows.py and sharing.py, which say what is measured."""

import nodes  # noqa: F401 (puts tests/e2e/harness on the module path)
