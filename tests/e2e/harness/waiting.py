"""Nodes that serve no keys until an operator has chosen, because their data may be old, missing or split."""

from harness.auth import outcome
from harness.tools import raftkvctl
from harness.wait import wait_until

# From the reasons that clients get (src/start/wait.cc).
LOST_DATA = "data is gone"
HAS_BACKUP = "its cluster has a backup"
OLD_DATA = "older than its backup"
SPLIT = "another history"


def recover(node, *flags, **options):
    return raftkvctl([node], "recover", *flags, timeout_s=150, **options)


def wait_withholds(node, reason):
    """Waits until the node refuses all reads and writes of keys with this reason, and is not ready."""
    def gives_reason():
        assert node.running, node.log_tail()
        node.drop_client()  # so that no backoff from a closed port delays the call
        return reason in outcome(node.client.get, b"k")

    wait_until(gives_reason, lambda: f"{node} says {reason!r}:\n{node.log_tail()}", 30, 0.2)
    said = outcome(node.client.range, b"k", serializable=True)
    assert said.startswith("14 ") and reason in said, said
    assert outcome(node.client.put, b"k", b"refused").startswith("14 ")
    assert node.http_get("/readyz")[0] == 503


def start_waiting(node, reason, *words, **flags):
    """Starts a node that must neither end nor open a database. It gives clients the reason, and logs the words."""
    begin, has_database = len(node.log_text()), node.db_dir.exists()
    node.start(**flags)

    def has_logged():
        assert node.running, node.log_tail()
        return any(all(word in line for word in ("start decision: wait: ", *words))
                   for line in node.log_text()[begin:].splitlines())

    wait_until(has_logged, lambda: f"{node} waits, and logs {words}:\n{node.log_tail()}", 30)
    wait_withholds(node, reason)
    assert node.db_dir.exists() == has_database
    return node


def begin_empty(node, **flags):
    """Founds a cluster of one beside a backup that could be its own."""
    recover(start_waiting(node, HAS_BACKUP, "not a first start", **flags), "--choose", "begin-empty")
    node.drop_client()
    return node.wait_ready()
