"""Types what install.md and bad-days.md say, on three machines in a network namespace of their own.

The test stands in for apt, scp and systemd. It runs the packaged unit's command, which may write only where the unit
allows it. The user raftkv is another name of the namespace's root.
"""

import re
import shutil
import subprocess
import textwrap

import pytest
from harness.cluster import BIN_DIR, REPO, spawn
from harness.wait import wait_until
from installation import require_namespaces

pytestmark = pytest.mark.insecure("uses the settings that are shipped")

UNIT = dict(re.findall(r"(?m)^(\w+)=(.*)", (REPO / "packaging/server/raftkv.service").read_text()))
ENVIRONMENT = {"PATH": "/opt/bin:/usr/sbin:/usr/bin"}
# Hashing a password can take seconds while other tests keep the machine busy.
PATIENT = 'raftkvctl() { command raftkvctl --command-timeout=30s "$@"; }\n'


def section(page, heading):
    return (REPO / "docs/operate" / page).read_text().split(f"# {heading}")[1].split("\n#")[0]


def blocks(page, heading):
    indented = re.findall(r"\n((?:\n+    .*)+)", section(page, heading))
    return [textwrap.dedent(block).strip() + "\n" for block in indented]


def console_command(page, heading):
    [command] = re.findall(r"(?m)^\$ ((?:.*\\\n)*.*\n)", section(page, heading))
    return command


class Machine:
    def __init__(self, folder, number, enter):
        self.root, self.number, self.enter, self.service = folder / f"n{number}", number, enter, None
        self.mounts = {path: self.root / path[1:] for path in ("/etc", "/var/lib/raftkv", "/home")}
        self.mounts["/mnt/backup"] = folder / "shared"
        for path in (*self.mounts.values(), self.root / "etc/raftkv"):
            path.mkdir(parents=True, exist_ok=True)
        (self.root / "etc/passwd").write_text("raftkv:x:0:0::/home:/bin/sh\n")
        (self.root / "etc/group").write_text("raftkv:x:0:\n")

    def own(self, text):
        """Turns what the page says for n1 into what it means for this machine."""
        first, mark, rest = text.partition("# The rest is the same")
        return first.replace("n1", f"n{self.number}").replace("10.0.0.1", f"10.0.0.{self.number}") + mark + rest

    def command(self, script, writable):
        words = [*self.enter, "bwrap", "--die-with-parent", "--unshare-pid", "--proc", "/proc", "--dev", "/dev",
                 "--tmpfs", "/tmp", "--ro-bind", BIN_DIR, "/opt/bin", "--chdir", "/home"]
        for path in ("/usr", "/bin", "/lib", "/lib64"):
            words += ["--ro-bind-try", path, path]
        for path, source in self.mounts.items():
            words += ["--bind" if path in writable else "--ro-bind", source, path]
        return [*words, "bash", "-ec", script]

    def type(self, script, check=True):
        done = subprocess.run(self.command(PATIENT + script, self.mounts), input="a password\n", env=ENVIRONMENT,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == 0 or not check, f"{script}\n{done.stdout}"
        return done.stdout

    def systemctl(self, line, program=UNIT["ExecStart"].removeprefix("/usr/bin/")):
        assert re.fullmatch(r"systemctl (enable --now|start) --no-block raftkv\n", line)
        writable = [f"/var/lib/{UNIT['StateDirectory']}", *UNIT["ReadWritePaths"].replace("-/", "/").split()]
        self.service = spawn(self.command(program, writable), self.root / "log", env=ENVIRONMENT)

    def lose_data(self):
        if self.service:
            self.service.kill()
            self.service.wait()
            wait_until(lambda: not self.type(f"ss -Hltn src 10.0.0.{self.number}"), "the node has ended")
        shutil.rmtree(self.root / "var/lib/raftkv/data", ignore_errors=True)


@pytest.fixture
def machines(tmp_path):
    require_namespaces()
    script = "ip link set lo up; for i in 1 2 3; do ip addr add 10.0.0.$i dev lo; done; echo up; exec sleep 1d"
    network = spawn(["unshare", "--map-root-user", "--net", "sh", "-ec", script], tmp_path / "log", env=ENVIRONMENT)
    wait_until(lambda: (tmp_path / "log").read_text().endswith("\nup\n"), "the network is there")
    enter = ["nsenter", "--target", str(network.pid), "--user", "--net", "--preserve-credentials"]
    made = [Machine(tmp_path, number, enter) for number in range(4)]
    yield made
    for machine in made:
        machine.lose_data()
        if machine.service:
            print((machine.root / "log").read_text()[-3000:])
    network.kill()
    network.wait()


@pytest.mark.deadline(240)
def test_the_installed_cluster_comes_back_with_one_step_on_each_machine(machines):
    laptop, *members = machines
    make_certificates, install_certificates = blocks("install.md", "2.")
    make_backup_directory, config, start = blocks("install.md", "3.")
    [secure] = blocks("install.md", "4.")
    laptop.type(make_certificates + "cp certs/backup.key /etc/raftkv\n")
    members[0].type(make_backup_directory)
    for member in members:
        shutil.copytree(laptop.root / "home/certs", member.root / "home", dirs_exist_ok=True)
        member.type(member.own(install_certificates))
        (member.root / "etc/raftkv/raftkv.toml").write_text(member.own(config))
        member.systemctl(start)
    exports = "".join(re.findall("export .*\n", secure))

    def wait_for(script, text, machine=laptop):
        wait_until(lambda: text in machine.type(exports + script, check=False), f"{script} says {text}", 60, poll_s=1)

    def put_and_back_up(value):
        wait_for("raftkvctl endpoint health && echo well", "well")
        revision = re.search(r'"revision": ?"?(\d+)', laptop.type(f"{exports}raftkvctl put k {value} -w json"))[1]
        wait_for("raftkvctl backup list /mnt/backup/raftkv --backup-key-file /etc/raftkv/backup.key",
                 f"(revision {revision})")

    def check_serves(value):
        wait_for("raftkvctl get k", value)
        assert "true" in laptop.type(f"{exports}raftkvctl --user 'root:a password' auth status")

    put_and_back_up("first")
    laptop.type(secure)
    put_and_back_up("second")
    members[0].type(console_command("bad-days.md", "Prepare for a disaster"))
    for member in members:
        member.lose_data()
    # With the settings of install.md, the members restore their backup unasked.
    for member in members:
        member.systemctl(start)
    check_serves("second")
    put_and_back_up("third")

    for member in members:
        member.lose_data()
    by_hand = console_command("bad-days.md", "Restore by hand")
    members[0].systemctl(start, re.search("raftkvd --.*", members[0].type(by_hand))[0])
    exports += "export RAFTKVCTL_ENDPOINTS=https://10.0.0.1:2379\n"
    check_serves("third")
    put_and_back_up("fourth")
