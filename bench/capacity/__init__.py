"""The parts of bench/large. Begin with writes.py and transfers.py, which say what is measured."""

import nodes  # noqa: F401 (puts tests/e2e/harness on the module path)
