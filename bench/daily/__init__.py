"""The parts of bench/day. Begin with run.py, which says what happens when. The load generator is in bench/mix."""

from typing import Any

import nodes  # noqa: F401 (puts tests/e2e/harness on the module path)

Json = dict[str, Any]
