"""Real nodes as processes on loopback, with their data in a temporary directory.

Processes are ended by their own id, and die with this process whatever happens to it (setpriv's
--pdeathsig). Start nodes from the main thread only: that signal is sent when the *thread* that
started the process ends.
"""

import contextlib
import functools
import http.client
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

from harness import production
from harness.client import Client, RpcFailed, prefix_end
from harness.links import Network
from harness.ports import free_port
from harness.sanitizers import SANITIZED, patient, reports_in, with_report_files
from harness.tiers import generous
from harness.wait import wait_until

REPO = pathlib.Path(__file__).resolve().parents[3]
BIN_DIR = pathlib.Path(os.environ.get("RAFTKV_BIN_DIR", REPO / "build/release/bin"))
ETCD = os.environ.get("RAFTKV_E2E_ETCD")

# Clusters that exist now, so that a failure can be reported with their logs.
live_clusters = []

# Timeouts for Cluster. With its default ones a leader outlasts the usual delays of a busy machine.
# For tests that assert that the leader stays, and clusters that many tests share:
STEADY = {"heartbeat_ms": 100, "election_ms": 1000}
# For tests that take an election at any time, and want many:
RESTLESS = {"heartbeat_ms": 20, "election_ms": 200}

_STOP_TIMEOUT_S = generous(20.0)
_LOG_TAIL_BYTES = 6000


class Exited(AssertionError):
    """A node ended when it should run."""


def spawn(command, log_path, **kwargs):
    """Starts a process that dies with us, its output appended to `log_path`."""
    with open(log_path, "ab") as log:
        log.write(("--- " + " ".join(map(str, command)) + "\n").encode())
        log.flush()
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", *map(str, command)],
            stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, **kwargs)


def _get(connection, path):
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read()
    except (OSError, http.client.HTTPException) as error:
        connection.close()  # The next request connects again.
        return None, repr(error).encode()


class Node:
    """One member: where it lives and, while it runs, its process."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        self.name = name
        self.client_port = free_port()
        self.peer_port = free_port()
        self.http_port = free_port()
        self.data_dir = cluster.dir / name
        self.log_path = cluster.dir / f"{name}.log"
        self.process = None
        self.paused = False
        # How this node sees the peers: itself directly, the others perhaps through a proxy.
        self.peer_view = {}
        self.own_flags = {}  # by name, beside those of the cluster
        self.own_environment = {}
        self.binary = None  # of another version than the cluster's
        self.open_files = None  # (soft limit, hard limit), or those of this process
        self._client = None

    def __repr__(self):
        return self.name

    @property
    def address(self):
        return f"127.0.0.1:{self.client_port}"

    @property
    def client(self):
        """A shared client; made anew after each start so that no backoff of the last life stays."""
        if self._client is None:
            self._client = self.connect()
        self._client.metadata = self.cluster.metadata
        return self._client

    def connect(self, *args, **kwargs) -> Client:
        """Returns a client with a connection of its own. The arguments are those of Client, after the address."""
        return Client(self.address, *args, credentials=self.cluster.credentials, **kwargs)

    def open_http(self, port: int | None = None, timeout_s: float | None = patient(10.0),
                  source: str = "") -> http.client.HTTPConnection:
        """Returns a connection to the HTTP port, or to another port of this node."""
        where = {"host": "127.0.0.1", "port": port or self.http_port, "timeout": timeout_s,
                 "source_address": (source, 0)}
        if self.cluster.is_secure:
            return http.client.HTTPSConnection(context=production.files().http, **where)
        return http.client.HTTPConnection(**where)

    def open_socket(self, port: int, timeout_s: float | None = patient(10.0), http2: bool = False) -> socket.socket:
        """Returns a connection on which a test writes HTTP by hand."""
        connection = socket.create_connection(("127.0.0.1", port), timeout_s)
        if not self.cluster.is_secure:
            return connection
        context = production.files().http2 if http2 else production.files().http
        return context.wrap_socket(connection, server_hostname="127.0.0.1", suppress_ragged_eofs=False)

    def drop_client(self):
        if self._client is not None:
            self._client.close()
            self._client = None

    @property
    def running(self):
        return self.process is not None and self.process.poll() is None

    @property
    def client_url(self) -> str:
        return self.cluster.url(self.client_port)

    @property
    def http_url(self) -> str:
        return self.cluster.url(self.http_port)

    @property
    def peer_url(self):
        return self.cluster.url(self.peer_port)

    @property
    def db_dir(self):
        return self.data_dir / "db"

    def flags(self):
        """The flags this node is started with, by name."""
        c = self.cluster
        flags = {
            "name": self.name,
            "data-dir": self.data_dir,
            "listen-client-urls": self.client_url,
            "advertise-client-urls": self.client_url,
            "listen-peer-urls": self.peer_url,
            "initial-advertise-peer-urls": self.peer_url,
            "listen-http-urls": self.http_url,
            "advertise-http-urls": self.http_url,
            "initial-cluster": ",".join(f"{name}={c.url(port)}" for name, port in self.peer_view.items()),
            "initial-cluster-token": "e2e",
            "initial-cluster-state": "new",
            "heartbeat-interval": c.heartbeat_ms,
            "election-timeout": c.election_ms,
        }
        if c.is_secure:
            flags.update(production.node_flags())
        flags.update(c.extra_flags)
        flags.update(self.own_flags)
        if c.etcd:
            for ours in ("listen-http-urls", "advertise-http-urls", "memtable-bytes"):
                flags.pop(ours, None)
            flags["listen-metrics-urls"] = f"http://127.0.0.1:{self.http_port}"
            flags["log-level"] = "warn"
            flags["enable-v2"] = "false"
        return flags

    def command(self, **override):
        """The command line. Keywords replace or (None) remove flags; '_' stands for '-'."""
        flags = self.flags()
        for key, value in override.items():
            key = key.replace("_", "-")
            if value is None:
                flags.pop(key, None)
            else:
                flags[key] = value
        return [self.binary or self.cluster.binary, *(f"--{k}={v}" for k, v in flags.items())]

    def serve_https(self, certificate, **flags):
        """Has clients use TLS from the next start on; the port in --listen-http-urls stays plain."""
        assert not self.cluster.is_secure, "a test that sets up TLS by itself needs the marker insecure"
        url = f"https://127.0.0.1:{self.client_port}"
        self.own_flags.update({
            "listen-client-urls": url, "advertise-client-urls": url,
            "cert-file": certificate.cert, "key-file": certificate.key,
            **{name.replace("_", "-"): value for name, value in flags.items()}})

    def start(self, **override):
        assert not self.running, f"{self.name} runs already"
        self.drop_client()
        command = self.command(**override)
        if self.open_files:
            command = ["prlimit", "--nofile=%d:%d" % self.open_files, "--", *command]
        environment = with_report_files({**os.environ, **self.own_environment}, self.cluster.dir, self.name)
        self.process = spawn(command, self.log_path, env=environment)
        self.paused = False
        return self

    def signal(self, number):
        self.process.send_signal(number)

    def kill(self):
        """SIGKILL, and waits until the process is gone."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        self.drop_client()

    def stop(self, timeout_s=_STOP_TIMEOUT_S):
        """SIGTERM; returns the exit code and the seconds it took."""
        begin = time.monotonic()
        self.signal(signal.SIGTERM)
        try:
            code = self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise AssertionError(
                f"{self.name} did not end within {timeout_s} s of SIGTERM") from None
        finally:
            self.drop_client()
        return code, time.monotonic() - begin

    def pause(self):
        self.signal(signal.SIGSTOP)
        self.paused = True
        # On a busy machine, some threads run on for a while after the signal was sent.
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        self.signal(signal.SIGCONT)
        self.paused = False

    def http_get(self, path, timeout_s=patient(5.0)):
        """(status, body) of a GET; (None, reason) when nobody answers."""
        with contextlib.closing(self.open_http(timeout_s=timeout_s)) as connection:
            return _get(connection, path)

    def ready(self, get=None):
        if not self.running:
            raise Exited(f"{self.name} ended with code {self.process and self.process.poll()}"
                         f" while starting:\n{self.log_tail(2000)}")
        return (get or self.http_get)("/health" if self.cluster.etcd else "/readyz?exclude=non_learner")[0] == 200

    def wait_ready(self, timeout_s=20.0):
        # One connection for all attempts, because a TLS handshake costs more than they do.
        with contextlib.closing(self.open_http(timeout_s=patient(5.0))) as connection:
            wait_until(lambda: self.ready(functools.partial(_get, connection)),
                       lambda: f"{self.name} is ready; /readyz says {self.http_get('/readyz')}", timeout_s)
        if self.cluster.needs_logins:
            self.cluster.needs_logins = False
            production.turn_on_logins(self.client)
        return self

    def status(self, timeout_s=patient(5.0)):
        return self.cluster.note_leader(self.client.status(timeout_s))

    def metric(self, name):
        """The value of an unlabelled series in /metrics, or None."""
        for line in self.http_get("/metrics")[1].decode().splitlines():
            if line.startswith(name + " "):
                return float(line.split()[1])
        return None

    def memory(self, kind="VmRSS"):
        """Returns the bytes that the process holds now, or with "VmHWM" the most that it ever held."""
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text(encoding="ascii")
        return 1024 * int(status.partition(f"{kind}:")[2].split()[0])

    def wait_for_log(self, text):
        """A thread of its own writes the log, so a line may come later than what it is about."""
        wait_until(lambda: text in self.log_text(), f"{self.name} has logged {text!r}", 10)

    def log_text(self):
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def log_tail(self, size=_LOG_TAIL_BYTES):
        return self.log_text()[-size:]


class Cluster:
    """Nodes n1..nN that know each other. Use as a context manager, or call close()."""

    def __init__(self, size=3, heartbeat_ms=50, election_ms=500, proxied=False, etcd=ETCD,
                 binary=None, **extra_flags):
        self.etcd = etcd  # the program to run in place of raftkvd, or None
        self.binary = etcd or binary or BIN_DIR / "raftkvd"
        if not os.access(self.binary, os.X_OK):
            raise RuntimeError(f"{self.binary} is missing; build it or set RAFTKV_BIN_DIR")
        self.heartbeat_ms = heartbeat_ms
        self.election_ms = election_ms
        self.extra_flags = {k.replace("_", "-"): v for k, v in extra_flags.items()}
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="raftkv-e2e-"))
        self.nodes = [Node(self, f"n{i + 1}") for i in range(size)]
        self.network = Network() if proxied else None
        self.leader_of_term = {}
        self.before_close = []  # functions that close() calls first
        self.is_secure = production.is_default and not etcd
        self.needs_logins = self.is_secure  # They are turned on when the first node is seen to be ready.
        # What the nodes' own clients need: to trust a certificate, and to be root (harness.auth).
        self.credentials = production.files().grpc if self.is_secure else None
        self.metadata = ()
        for node in self.nodes:
            for peer in self.nodes:
                if proxied and peer is not node:
                    port = self.network.add(node.name, peer.name, peer.peer_port)
                else:
                    port = peer.peer_port
                node.peer_view[peer.name] = port
        live_clusters.append(self)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def __getitem__(self, name):
        return next(node for node in self.nodes if node.name == name)

    def url(self, port: int) -> str:
        return f"{'https' if self.is_secure else 'http'}://127.0.0.1:{port}"

    def close(self, keep_data=False):
        """Ends every process and removes the data. Safe to call twice.

        Fails if a sanitizer has reported anything."""
        while self.before_close:
            self.before_close.pop()()
        try:
            problems = self._stop_for_sanitizers() if SANITIZED and not self.etcd else []
        finally:
            self.kill()
        if self in live_clusters and not self.etcd:
            problems += reports_in(self.dir)
        if self.network:
            self.network.close()
            self.network = None
        if self in live_clusters:
            live_clusters.remove(self)
        if not keep_data:
            shutil.rmtree(self.dir, ignore_errors=True)
        if problems:
            # pytest shows only the first error of a teardown, but all of its output.
            print(*problems, sep="\n", file=sys.stderr)
            raise AssertionError("\n".join(problems))

    def _stop_for_sanitizers(self):
        """Stops the nodes that run, so that stopping and leaks are checked. Returns what went wrong."""
        running = [node for node in self.nodes if node.running]
        for node in running:
            node.resume()
            node.signal(signal.SIGTERM)
        problems = []
        for node in running:
            try:
                code = node.process.wait(_STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                problems.append(f"{node} did not end on SIGTERM:\n{node.log_tail()}")
                continue
            if code not in (0, -signal.SIGTERM):  # one that has only just started has no handler yet
                problems.append(f"{node} ended with code {code} on SIGTERM:\n{node.log_tail()}")
        return problems

    # Growing and shrinking (not through proxies).

    def prepare_node(self, name):
        """A node that is not a member yet, and is not started: add it, then start() it."""
        node = Node(self, name)
        node.peer_view = {n.name: n.peer_port for n in [*self.nodes, node]}
        node.own_flags["initial-cluster-state"] = "existing"
        self.nodes.append(node)
        return node

    def forget_node(self, node):
        """Ends a node that is not a member any more, and takes it off the list."""
        node.kill()
        self.nodes.remove(node)

    # Whole-cluster steps.

    def start(self):
        for node in self.nodes:
            node.start()
        return self.wait_ready()

    def wait_ready(self, timeout_s=20.0):
        for node in self.nodes:
            if node.running and not node.paused:
                node.wait_ready(timeout_s)
        return self

    def stop(self):
        """SIGTERM to all at once; every one must exit 0."""
        running = [node for node in self.nodes if node.running]
        for node in running:
            node.signal(signal.SIGTERM)
        for node in running:
            try:
                code = node.process.wait(_STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                raise AssertionError(f"{node.name} did not end on SIGTERM") from None
            assert code == 0, f"{node.name} ended with code {code} on SIGTERM"
            node.drop_client()

    def kill(self):
        for node in self.nodes:
            node.kill()

    def follower(self):
        return self.others(self.leader())[0]

    def others(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    # Leadership.

    def note_leader(self, status):
        """Remembers which node leads which term; two leaders in one term is the worst of bugs."""
        if status.leader and not ETCD:  # (etcd reads its term and its leader one after the other)
            known = self.leader_of_term.setdefault(status.raftTerm, status.leader)
            assert known == status.leader, (
                f"two leaders in term {status.raftTerm}: {known:x} and {status.leader:x}")
        return status

    def agreed_leader(self, nodes=None):
        """The leader that all of `nodes` name in the same term and that claims it itself; or None
        when they don't agree now."""
        statuses = {}
        for node in nodes or [n for n in self.nodes if n.running and not n.paused]:
            try:
                statuses[node] = node.status()
            except RpcFailed:
                return None
        if len({(s.leader, s.raftTerm) for s in statuses.values()}) != 1:
            return None
        for node, status in statuses.items():
            if status.leader and status.leader == status.header.member_id:
                return node
        return None

    def leader(self, nodes=None, timeout_s=15.0):
        """Waits until `nodes` (default: all that run) agree on a leader among them."""
        return wait_until(lambda: self.agreed_leader(nodes),
                          lambda: f"{nodes or 'the running nodes'} agree on a leader; "
                          f"{self.describe()}", timeout_s)

    def leader_other_than(self, old, timeout_s=15.0):
        nodes = [n for n in self.nodes if n is not old and n.running and not n.paused]
        return self.leader(nodes, timeout_s)

    def describe(self):
        words = []
        for node in self.nodes:
            if not node.running:
                words.append(f"{node.name}: down")
                continue
            try:
                s = node.status(timeout_s=1.0)
                words.append(f"{node.name}: id={s.header.member_id:x} leader={s.leader:x} "
                             f"term={s.raftTerm} commit={s.raftIndex} rev={s.header.revision}")
            except RpcFailed as error:
                words.append(f"{node.name}: {error}")
        return "; ".join(words)

    # State.

    def wait_converged(self, nodes=None, timeout_s=20.0):
        """Waits until every node's own state has reached the newest revision; returns that.

        The reads are serializable: each shows what this node itself has applied."""
        nodes = nodes or [n for n in self.nodes if n.running]

        def newest():
            for node in nodes:
                try:
                    return node.client.range(b"\0", timeout_s=3.0).header.revision
                except RpcFailed:
                    continue
            return None

        revision = wait_until(newest, lambda: f"a linearizable read succeeds; {self.describe()}",
                              timeout_s)

        def caught_up(node):
            try:
                return node.client.range(b"\0", serializable=True).header.revision >= revision
            except RpcFailed:
                return False

        for node in nodes:
            wait_until(lambda node=node: caught_up(node),
                       lambda node=node: f"{node} reaches revision {revision}; {self.describe()}",
                       timeout_s)
        return revision

    def contents(self, node, prefix=b"", revision=0):
        """Every key of one node's own state, as a list of comparable tuples."""
        result, key, end = [], prefix or b"\0", prefix_end(prefix)
        while True:
            response = node.client.range(
                key, end, serializable=True, revision=revision, limit=5000)
            revision = revision or response.header.revision  # all pages at one revision
            result += [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version)
                       for kv in response.kvs]
            if not response.more:
                return result
            key = response.kvs[-1].key + b"\0"

    def assert_same_contents(self, nodes=None, prefix=b""):
        """After converging: all nodes hold the same keys, values, revisions and versions."""
        nodes = nodes or [n for n in self.nodes if n.running]
        revision = self.wait_converged(nodes)
        first = self.contents(nodes[0], prefix, revision)
        for node in nodes[1:]:
            other = self.contents(node, prefix, revision)
            if other != first:
                only = sorted(set(first) ^ set(other))[:6]
                raise AssertionError(
                    f"{nodes[0]} and {node} differ at revision {revision}, e.g. {only}")
        return first
