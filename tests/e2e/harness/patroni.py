"""Patroni with two PostgreSQL servers: processes on loopback, with data in a temporary directory.

PostgreSQL refuses to run as root. Under root, it and Patroni run as Debian's user `postgres`.
"""

import contextlib
import http.client
import importlib.util
import json
import os
import pathlib
import pwd
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from harness.cluster import REPO, spawn
from harness.ports import free_port
from harness.wait import wait_until

POSTGRESQL_BIN = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"),
                     default=pathlib.Path("/usr/lib/postgresql/bin"))

# Patroni's least. The lease of a leader that died ends after `ttl` seconds.
TIMES = {"ttl": 20, "loop_wait": 1, "retry_timeout": 3}


def missing():
    """What is not installed, as a reason to skip; or None."""
    for program in (POSTGRESQL_BIN / "postgres", "patroni"):
        if shutil.which(program) is None:
            return f"no {program}: run scripts/install-deps --ecosystem"
    if importlib.util.find_spec("idna") is None:
        return "no python3-idna, without which Patroni knows no TLS: run scripts/install-deps --ecosystem"
    return None


def _processes_in(directory):
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (entry / "cwd").readlink().is_relative_to(directory):
                yield int(entry.name)
        except OSError:
            pass  # it has ended, or is somebody else's


def kill_all_in(directory):
    """Ends all processes that work in a directory, as PostgreSQL's do in that of their data. Patroni
    starts them as a daemon, so they are nobody's children."""
    def gone():
        processes = list(_processes_in(directory))
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        return not processes

    wait_until(gone, f"the processes in {directory} have ended")


class Server:
    """One PostgreSQL server and the Patroni that runs it."""

    def __init__(self, directory, name, cluster, login):
        self.name = name
        self.port = free_port()
        self.api_port = free_port()
        self.data_dir = directory / name
        self.log_path = cluster.dir / f"{name}.log"  # shown when a test fails
        self._config_path = directory / f"{name}.json"  # YAML that is JSON
        config = self._config(directory, cluster)
        config["etcd3"].update(login)
        self._config_path.write_text(json.dumps(config))
        self.password = config["postgresql"]["authentication"]["superuser"]["password"]
        self.process = None

    def __repr__(self):
        return self.name

    def _config(self, directory, cluster):
        """What docs/use/patroni.md tells people to write, with other addresses and directories."""
        import yaml  # comes with Patroni

        text = (REPO / "docs/use/patroni.md").read_text()
        config = yaml.safe_load(re.search(r"```yaml\n(.*?)```", text, re.DOTALL)[1])
        address, api = f"127.0.0.1:{self.port}", f"127.0.0.1:{self.api_port}"
        config["name"] = self.name
        config["restapi"] = {"listen": api, "connect_address": api}
        config["etcd3"]["hosts"] = [node.address for node in cluster.nodes]
        config["bootstrap"]["dcs"].update(TIMES)
        config["postgresql"].update({
            "listen": address,
            "connect_address": address,
            "bin_dir": str(POSTGRESQL_BIN),
            "data_dir": str(self.data_dir),
            "pgpass": str(directory / f"{self.name}.pgpass"),
            "parameters": {"unix_socket_directories": str(directory), "shared_buffers": "16MB"},
            "pg_hba": [rule.replace("10.0.0.0/24", "127.0.0.1/32")
                       for rule in config["postgresql"]["pg_hba"]],
        })
        return config

    def start(self):
        command = ["patroni", self._config_path]
        if os.getuid() == 0:
            command = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups",
                       "--pdeathsig=KILL", "--", *command]
        self.process = spawn(command, self.log_path, cwd=self._config_path.parent)

    def kill(self):
        """SIGKILL to Patroni, then to its PostgreSQL: nobody tidies up."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        kill_all_in(self.data_dir)

    def is_a(self, role):
        """Whether Patroni says that its server has this role: "leader", "replica", "sync"."""
        connection = http.client.HTTPConnection("127.0.0.1", self.api_port, timeout=2)
        try:
            connection.request("GET", f"/{role}")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()


class Pair:
    """Two servers, of which Patroni makes one the leader and the other its synchronous standby.

    They trust the authority `ca`, and are the user `name`."""

    def __init__(self, cluster, ca, name, password):
        self.cluster = cluster
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="raftkv-patroni-"))
        # The other directory may be closed to Debian's user.
        login = {"protocol": "https", "cacert": shutil.copy(ca.cert, self.dir), "username": name,
                 "password": password}
        self.servers = [Server(self.dir, f"pg{i}", cluster, login) for i in (1, 2)]
        if os.getuid() == 0:
            user = pwd.getpwnam("postgres")
            os.chown(self.dir, user.pw_uid, user.pw_gid)
        # Cleans up when its input ends, which it does whatever happens to us.
        self._cleaner = subprocess.Popen(
            [sys.executable, "-m", "harness.patroni", self.dir], stdin=subprocess.PIPE,
            cwd=REPO / "tests/e2e", start_new_session=True)

    def start(self):
        for server in self.servers:
            server.start()
        return self

    def close(self):
        for server in self.servers:
            server.kill()
        self._cleaner.communicate()

    def wait_paired(self, timeout_s=50):
        """Returns the leader and the standby, once each commit waits for both."""
        def roles():
            for leader, standby in (self.servers, self.servers[::-1]):
                if leader.is_a("leader") and standby.is_a("sync"):
                    return leader, standby
            return None
        return wait_until(roles, "there are a leader and a synchronous standby", timeout_s, 0.1)

    @property
    def dsn(self):
        """How a client finds whichever server takes writes."""
        ports = ",".join(str(server.port) for server in self.servers)
        hosts = ",".join("127.0.0.1" for _ in self.servers)
        return (f"host={hosts} port={ports} user=postgres password={self.servers[0].password} "
                "dbname=postgres target_session_attrs=read-write connect_timeout=2")


if __name__ == "__main__":
    sys.stdin.read()
    kill_all_in(sys.argv[1])
    shutil.rmtree(sys.argv[1])
