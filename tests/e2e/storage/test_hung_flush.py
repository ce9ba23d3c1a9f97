"""What a member applies takes effect at once, also while a flush of its applied state hangs."""

import fcntl
import pathlib
import resource

import pytest
from harness.client import RpcFailed, attempt
from harness.cluster import BIN_DIR
from harness.tools import member_id, raftkvctl
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

_HANG_SYNC = BIN_DIR.parent / "tests/e2e/libhang_sync.so"
_ACTIVATE, _DEACTIVATE, _NOSPACE, _CORRUPT = 1, 2, 1, 2


@pytest.fixture
def hung(make_cluster, tmp_path):
    """A member of a cluster of three, in the middle of a flush that does not end."""
    if not _HANG_SYNC.exists():
        pytest.skip("a build with sanitizers can't preload a library")
    cluster = make_cluster(3, heartbeat_ms=50, election_ms=500)
    node, lock = cluster.nodes[0], tmp_path / "lock"
    lock.touch()
    node.own_flags["replay-entries-max"] = 50
    node.own_environment = {"LD_PRELOAD": str(_HANG_SYNC), "HANG_SYNC": str(lock), "HANG_SYNC_SUFFIX": ".sst"}
    cluster.start()
    with open(lock, "rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        for i in range(60):
            cluster.nodes[1].client.put(b"k%d" % i, b"v")
        descriptors = pathlib.Path(f"/proc/{node.process.pid}/fd")
        wait_until(lambda: lock in [path.resolve() for path in descriptors.iterdir()], "the flush hangs")
        yield node


def change_alarm(node, action, alarm):
    """Changes the node's alarm through another member, and waits until the node has applied that."""
    other = node.cluster.others(node)[0]
    # The node would lower a NOSPACE alarm of its own at once.
    concerned = member_id([other], node) if alarm == _CORRUPT else 1
    other.client.invoke("Maintenance/Alarm", action=action, memberID=concerned, alarm=alarm)
    index = other.metric("raftkv_applied_index")
    wait_until(lambda: node.metric("raftkv_applied_index") >= index, "the alarm is applied")


def test_alarms_take_effect(hung):
    change_alarm(hung, _ACTIVATE, _CORRUPT)
    for refused in (lambda: hung.client.get(b"k1", serializable=True), lambda: hung.client.put(b"k", b"v")):
        with pytest.raises(RpcFailed, match="corrupt cluster"):
            refused()
    change_alarm(hung, _DEACTIVATE, _CORRUPT)
    assert hung.client.get(b"k1") == b"v"
    change_alarm(hung, _ACTIVATE, _NOSPACE)
    with pytest.raises(RpcFailed, match="database space exceeded"):
        hung.client.put(b"k", b"v")


@pytest.mark.insecure("turns logins on by itself")
def test_core_files_are_forbidden_once_authentication_is_on(hung):
    pid = hung.process.pid
    if resource.prlimit(pid, resource.RLIMIT_CORE)[1] == 0:
        pytest.skip("no process may write core files here")
    resource.prlimit(pid, resource.RLIMIT_CORE, (0, resource.prlimit(pid, resource.RLIMIT_CORE)[1]))
    raftkvctl([hung], "user", "add", "root:secret")
    attempt(hung.client.invoke, "Auth/RoleAdd", name="root")
    raftkvctl([hung], "user", "grant-role", "root", "root")
    hung.client.invoke("Auth/AuthEnable")
    assert resource.prlimit(pid, resource.RLIMIT_CORE)[0] == 1
