"""Patroni keeps two PostgreSQL servers available, with raftkv in etcd's place.

It speaks etcd's JSON gateway.
"""

import contextlib
import threading

import pytest
from harness import patroni
from harness.auth import Auth, secure
from harness.certificates import Authority
from harness.tiers import unavailable
from harness.wait import wait_until

if patroni.missing():
    unavailable(patroni.missing())
import psycopg2  # noqa: E402 (comes with Patroni)

pytestmark = [pytest.mark.ecosystem, pytest.mark.insecure("sets up TLS by itself")]

# The leader's lease ends ttl seconds after its last renewal.
TAKE_OVER_S = patroni.TIMES["ttl"] + 15


class Writer(threading.Thread):
    """Inserts one row after the other, into whichever server takes them."""

    def __init__(self, dsn):
        super().__init__(name="writer")
        self.dsn = dsn
        self.confirmed = []  # (number, port of the server)
        self._end = threading.Event()

    def run(self):
        number = 0
        while not self._end.is_set():
            try:
                with contextlib.closing(psycopg2.connect(self.dsn)) as connection:
                    connection.autocommit = True
                    cursor = connection.cursor()
                    while not self._end.is_set():
                        number += 1  # nobody knows about a row whose insert has failed
                        cursor.execute("INSERT INTO rows VALUES (%s)", (number,))
                        self.confirmed.append((number, connection.info.port))
            except psycopg2.Error:
                self._end.wait(0.05)

    def wait_for(self, server, timeout_s):
        """Waits until a server has confirmed a row from now on."""
        begin = len(self.confirmed)
        wait_until(lambda: any(port == server.port for _, port in self.confirmed[begin:]),
                   f"{server} takes rows", timeout_s)

    def end(self):
        self._end.set()
        self.join()


@pytest.fixture
def pair(make_cluster, tmp_path):
    """Two servers that Patroni has just started, on three nodes with TLS, as a user who may use its
    own keys only."""
    ca = Authority(tmp_path / "ca")
    certificate = ca.issue("server")
    cluster = make_cluster(3, heartbeat_ms=50, election_ms=500)
    for node in cluster.nodes:
        node.serve_https(certificate)
    cluster.credentials = ca.credentials()
    secure(cluster.start())
    root = Auth(cluster.leader().client)
    root.UserAdd(name="patroni", password="its secret")
    root.RoleAdd(name="patroni")
    root.grant("patroni", b"/service/main/", b"/service/main0")
    root.UserGrantRole(user="patroni", role="patroni")
    made = patroni.Pair(cluster, ca, "patroni", "its secret")
    try:
        yield made.start()
    finally:
        made.close()


@pytest.mark.deadline(170)
def test_no_confirmed_row_is_lost(pair):
    first, second = pair.wait_paired()
    with contextlib.closing(psycopg2.connect(pair.dsn)) as connection, connection:
        connection.cursor().execute("CREATE TABLE rows (number integer)")
    writer = Writer(pair.dsn)
    writer.start()
    try:
        writer.wait_for(first, 15)
        first.kill()
        writer.wait_for(second, TAKE_OVER_S)

        first.start()
        assert pair.wait_paired() == (second, first)
        writer.wait_for(second, 15)
        pair.cluster.leader().kill()
        second.kill()
        writer.wait_for(first, TAKE_OVER_S)
    finally:
        writer.end()
    with contextlib.closing(psycopg2.connect(pair.dsn)) as connection:
        cursor = connection.cursor()
        cursor.execute("SELECT number FROM rows")
        lost = {number for number, _ in writer.confirmed} - {number for number, in cursor}
    assert not lost, f"{len(lost)} of {len(writer.confirmed)} confirmed rows are lost"
