"""raftkvctl's watch, lease, lock and elect against real nodes, some of which fail.

With RAFTKV_E2E_ETCD the nodes are etcd's, whose answers these commands were made for.
"""

import json
import os
import signal
import subprocess
import threading

from harness.cluster import BIN_DIR
from harness.wait import wait_until


class Ctl:
    """A raftkvctl that runs, and what it has printed so far."""

    def __init__(self, nodes, *args):
        endpoints = ",".join(node.address for node in nodes)
        self.process = subprocess.Popen([BIN_DIR / "raftkvctl", f"--endpoints={endpoints}", *args],
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.out, self.err = [], []
        self.threads = [threading.Thread(target=into.extend, args=(stream,)) for into, stream in (
            (self.out, self.process.stdout), (self.err, self.process.stderr))]
        for thread in self.threads:
            thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.end()

    def prints(self, *lines):
        expected = [line + "\n" for line in lines]
        wait_until(lambda: self.out[:len(expected)] == expected,
                   lambda: f"{self.process.args} prints {expected}: {self.out}, {self.err}")

    def says(self, text):
        wait_until(lambda: text in "".join(self.err), lambda: f"it says {text!r}: {self.err}")

    def end(self, signal_number=None):
        """The exit code, after it ended by itself or by a signal."""
        if signal_number is not None:
            self.process.send_signal(signal_number)
        code = self.process.wait(timeout=20)
        for thread in self.threads:
            thread.join()
        return code


def run(nodes, *args):
    with Ctl(nodes, *args) as ctl:
        return ctl.end(), "".join(ctl.out)


def test_watch_prints_changes(cluster):
    client = cluster.leader().client
    first = client.put(b"w/a", b"1").header.revision
    client.put(b"w/a", b"2")
    client.delete(b"w/a")
    with Ctl(cluster.nodes, "watch", "--prefix", "w/", "--prev-kv", f"--rev={first}") as watch:
        watch.prints("PUT", "w/a", "1", "PUT", "w/a", "1", "w/a", "2",
                     "DELETE", "w/a", "2", "w/a", "")
    with Ctl(cluster.nodes, "watch", "w/a", "w/b", f"--rev={first}", "-w", "json") as watch:
        wait_until(lambda: watch.out, "it prints a line")
        event = json.loads(watch.out[0])["Events"][0]
        assert event["kv"]["mod_revision"] == first


def test_watch_runs_a_command(cluster):
    client = cluster.leader().client
    first = client.put(b"run", b"x y").header.revision
    client.put(b"run", b"2")
    cluster.wait_converged()  # a node that lags would send the two events one by one
    script = ('echo $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY "$ETCD_WATCH_VALUE"; '
              f"test $ETCD_WATCH_REVISION = {first}")
    code, out = run(cluster.nodes, "watch", f"--rev={first}", "run", "--", "sh", "-c", script)
    assert (code, out.splitlines()[-2:]) == (1, ['"PUT" "run" "x y"', '"PUT" "run" "2"'])


def test_watch_survives_its_node(make_cluster):
    cluster = make_cluster(3).start()
    leader = cluster.leader()
    first, second = cluster.others(leader)
    start = leader.client.put(b"k", b"0").header.revision
    with Ctl([first, second], "watch", "k", f"--rev={start}") as watch:
        watch.prints("PUT", "k", "0")
        first.kill()
        leader.client.put(b"k", b"1")
        watch.says(f"goes on at {second.client_url} from revision {start + 1}")
        leader.client.put(b"k", b"2")
        watch.prints("PUT", "k", "0", "PUT", "k", "1", "PUT", "k", "2")


def test_leases(cluster):
    code, out = run(cluster.nodes, "lease", "grant", "60")
    lease = out.split()[1]
    assert (code, out) == (0, f"lease {lease} granted with TTL(60s)\n")
    assert run(cluster.nodes, "put", "leased", "v", "--lease", lease) == (0, "OK\n")
    assert lease in run(cluster.nodes, "lease", "list")[1]
    assert run(cluster.nodes, "lease", "timetolive", lease, "--keys")[1].endswith(
        "attached keys([leased])\n")
    with Ctl(cluster.nodes, "lease", "keep-alive", lease) as renewing:
        renewing.prints(f"lease {lease} keepalived with TTL(60)")
    assert run(cluster.nodes, "lease", "revoke", lease) == (0, f"lease {lease} revoked\n")
    assert run(cluster.nodes, "get", "leased") == (0, "")
    assert run(cluster.nodes, "lease", "revoke", lease)[0] == 1
    assert run(cluster.nodes, "lease", "keep-alive", "--once", lease)[0] == 1
    assert run(cluster.nodes, "lease", "timetolive", lease)[1] == f"lease {lease} already expired\n"


def test_lock_has_one_owner_at_a_time(cluster):
    with Ctl(cluster.nodes, "lock", "name") as first:
        wait_until(lambda: first.out, "the lock is owned")
        script = "echo $ETCD_LOCK_KEY; exit 5"
        with Ctl(cluster.nodes, "lock", "name", "--", "sh", "-c", script) as second:
            client = cluster.leader().client
            wait_until(lambda: client.prefix(b"name/").count == 2, "the second waits")
            assert not second.out
            assert first.end(signal.SIGINT) == 0
            assert second.end() == 5
            assert second.out[0].startswith("name/")
        assert client.prefix(b"name/").count == 0


def test_a_waiter_that_is_interrupted_leaves_no_key(cluster):
    client = cluster.leader().client
    with Ctl(cluster.nodes, "lock", "left") as first, Ctl(cluster.nodes, "lock", "left") as second:
        wait_until(lambda: client.prefix(b"left/").count == 2, "one owns it, one waits")
        wait_until(lambda: first.out or second.out, "one owns it")
        waiter = second if first.out else first
        assert waiter.end(signal.SIGTERM) == 1
        assert client.prefix(b"left/").count == 1


def test_a_lock_is_lost_without_the_cluster(make_cluster, tmp_path):
    """The command's own child must end too."""
    (node,) = make_cluster(1).start().nodes
    with Ctl([node], "lock", "--ttl=2", "name", "--", "sh", "-c",
             f"sleep 30 >&- 2>&- & echo $! > {tmp_path}/pid; wait") as lock:
        pid_file = tmp_path / "pid"
        wait_until(lambda: pid_file.exists() and pid_file.read_text(), "it runs")
        node.kill()
        assert lock.end() == 1
        assert "lost: the lease ran out" in "".join(lock.err)
        child = f"/proc/{int(pid_file.read_text())}"
        wait_until(lambda: not os.path.exists(child), "the child has ended before its time", 10)


def test_a_lost_lock_is_noticed_while_a_renewal_hangs(make_cluster):
    """Each renewal tries for 3 s, and the last one begins just before the lease ends."""
    (node,) = make_cluster(1).start().nodes
    with Ctl([node], "lock", "--ttl=10", "name", "--", "sh", "-c",
             "trap 'echo ended; exit' TERM; echo runs; sleep 30 & wait") as lock:
        lock.prints("runs")
        node.kill()
        wait_until(lambda: "ended\n" in lock.out, "the command is ended within the TTL", 11.5)


def test_elections(cluster):
    with Ctl(cluster.nodes, "elect", "--listen", "office") as listener:
        with Ctl(cluster.nodes, "elect", "office", "a") as first:
            wait_until(lambda: first.out and listener.out, "a leads, and the listener has seen it")
            with Ctl(cluster.nodes, "elect", "office", "b") as second:
                client = cluster.leader().client
                wait_until(lambda: client.prefix(b"office/").count == 2, "b waits")
                assert first.end(signal.SIGINT) == 0
                wait_until(lambda: second.out, "b leads")
                listener.prints(first.out[0].strip(), "a", second.out[0].strip(), "b")
                assert second.end(signal.SIGINT) == 0
