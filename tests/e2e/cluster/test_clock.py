"""Nodes whose wall clocks are wrong: sessions live as long as they should all the same."""

import pytest
from harness.client import RpcFailed
from harness.clock import SHIM, set_clock
from harness.wait import wait_until

_YEAR_S = 365 * 24 * 3600

pytestmark = [
    pytest.mark.raftkv_only,
    pytest.mark.skipif(not SHIM.exists(), reason="built with sanitizers, so without the shim"),
]


def write(node, client_id):
    """The revision of the client's first write, which is sent once more if it was sent before."""
    return node.client.put(b"k", b"v", session=(client_id, 1)).header.revision


def test_a_clock_that_jumps_forgets_no_session_and_keeps_none(make_cluster):
    cluster = make_cluster(3, max_sessions=2, session_ttl=3000)
    for node in cluster.nodes:
        set_clock(node, 0)
    cluster.start()
    leader = cluster.leader()
    wait_until(lambda: leader.metric("raftkv_sessions_max") == 2, "the limits are in force")
    first = write(leader, "a")
    set_clock(leader, _YEAR_S)
    write(leader, "b")
    assert write(leader, "a") == first, "the write was applied again"
    with pytest.raises(RpcFailed, match="too many sessions"):
        write(leader, "c")
    set_clock(leader, 0)

    def admitted():
        try:
            return write(leader, "d")
        except RpcFailed as error:
            assert "too many sessions" in error.text, error
            return None

    wait_until(admitted, "idle sessions are forgotten", 15, poll_s=0.2)
