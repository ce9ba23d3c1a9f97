"""The parts of bench/shapes. Begin with rows.py, which lists the requests, and stores.py, which ages the stores."""

import nodes  # noqa: F401 (puts tests/e2e/harness on the module path)
