"""Types docs/operate/sites.md into a terminal, while Patroni runs PostgreSQL on that cluster."""

import contextlib
import os
import re
import shlex

import pytest
from console import Terminal, fits, steps
from harness import patroni
from harness.auth import ROOT_PASSWORD, Auth, secure
from harness.backups import QUICK
from harness.certificates import Authority
from harness.cluster import BIN_DIR, REPO, STEADY
from harness.tiers import unavailable
from harness.wait import wait_until

pytestmark = [pytest.mark.ecosystem, pytest.mark.insecure("types the manual's commands")]

PAGE = (REPO / "docs/operate/sites.md").read_text()
QUESTION = "Go on? [y/N] "


class Reader:
    """Does what the page says, on one machine. Its cluster also has TLS and logins."""

    def __init__(self, cluster, ca, folder):
        self.cluster, self.ca, self.certificate = cluster, ca, ca.issue("server")
        for node in cluster.nodes:
            node.serve_https(self.certificate)
        cluster.credentials = ca.credentials()
        secure(cluster.start())
        for name in ("n4", "n5", "n6"):
            cluster.prepare_node(name).serve_https(self.certificate)
        ctl = folder / "raftkvctl"
        words = [BIN_DIR.resolve() / "raftkvctl", "--command-timeout=30s", f"--cacert={ca.cert}",
                 f"--user=root:{ROOT_PASSWORD}"]
        ctl.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, words))} "$@"\n')
        ctl.chmod(0o755)
        environment = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.terminal = Terminal(folder, {**environment, "PATH": f"{folder}:/usr/bin:/bin", "TERM": "dumb"})
        self.sections = dict(re.findall(r"(?ms)^## (.*?)\n(.*?)(?=^## |\Z)", PAGE))

    def on_this_machine(self, typed, machine):
        def address(match):
            node = self.cluster[f"n{match[1]}"]
            return f"127.0.0.1:{node.client_port if match[2] == '2379' else node.peer_port}"

        typed = re.sub(r"10\.0\.\d\.(\d):(2379|2380)", address, typed)
        return typed.replace("/var/lib/raftkv/data", str(self.cluster[machine].data_dir)) if machine else typed

    def run(self, typed, shown):
        self.terminal.type(typed)
        if f"{QUESTION}y" in shown:
            self.terminal.wait(lambda: QUESTION in self.terminal.read() or "<exit" in self.terminal.screen)
            self.terminal.answer("y")
        code, self.output = self.terminal.wait_for_prompt()
        return code == 0 and fits(shown, self.output)

    def follow(self, heading):
        for machine, typed, shown in steps(self.sections.pop(heading)):
            typed = self.on_this_machine(typed, machine)
            if typed.endswith(("site list", "doctor")):  # These show what is true after a while.
                wait_until(lambda: self.run(typed, shown), lambda: f"`{typed}` fits:\n{self.output}", 120, 0.5)
            else:
                assert self.run(typed, shown), f"`{typed}` has printed:\n{self.output}"
            if added := re.search(r"member add (\w+)", typed):
                node = self.cluster[added[1]]
                node.own_flags.update(re.findall(r"--([\w-]+)=([^\s\\]+)", self.output))
                node.start().wait_ready(60)


@contextlib.contextmanager
def postgresql_on(reader):
    root = Auth(reader.cluster.leader().client)
    root.UserAdd(name="patroni", password="its secret")
    root.RoleAdd(name="patroni")
    root.grant("patroni", b"/service/main/", b"/service/main0")
    root.UserGrantRole(user="patroni", role="patroni")
    with contextlib.closing(patroni.Pair(reader.cluster, reader.ca, "patroni", "its secret")) as pair:
        yield pair.start()


@pytest.mark.deadline(240)
def test_the_page_shows_what_its_commands_print_and_patroni_keeps_its_primary(make_cluster, tmp_path):
    if patroni.missing():
        unavailable(patroni.missing())
    cluster = make_cluster(3, **STEADY, backup_to=tmp_path / "backup", **QUICK)
    reader = Reader(cluster, Authority(tmp_path / "ca"), tmp_path)
    with contextlib.closing(reader.terminal):
        reader.follow("Add a standby")
        west = cluster.nodes[3:]
        with postgresql_on(reader) as pair:
            primary, standby = pair.wait_paired(100)
            [lock] = west[0].client.range(b"/service/main/leader").kvs
            reader.follow("Switch the sites")
            assert cluster.leader() in west
            wait_until(lambda: sum(node.metric("raftkv_lease_renewals_total") for node in west) >= 10,
                       "Patroni renews its leases at the other site", 100)
            assert list(west[0].client.range(b"/service/main/leader").kvs) == [lock]
            assert pair.wait_paired() == (primary, standby)

        for node in west:
            node.kill()
        wait_until(lambda: all(node.status().leader == 0 for node in cluster.nodes[:3]), "the leader is missed", 30)
        reader.follow("After the loss of a site")
        for node in west:
            node.start()
        reader.follow("The lost site comes back")
        reader.follow("Prefer a leader")
        wait_until(lambda: cluster.agreed_leader() is cluster["n2"], "n2 leads", 120)
    assert not [heading for heading, text in reader.sections.items() if "```console" in text]
