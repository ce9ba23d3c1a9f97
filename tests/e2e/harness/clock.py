"""Sets the wall clocks of nodes."""

from harness.cluster import BIN_DIR

SHIM = BIN_DIR / "raftkv-torture-shim.so"


def set_clock(node, seconds):
    """How far the node's wall clock is ahead of ours, from now on."""
    path = node.cluster.dir / f"{node.name}.clock"
    with open(path, "r+b" if path.exists() else "wb") as clock:
        clock.write((seconds * 10**9).to_bytes(8, "little", signed=True))
    node.own_environment.update(LD_PRELOAD=str(SHIM), RAFTKV_TORTURE_CLOCK=str(path))
