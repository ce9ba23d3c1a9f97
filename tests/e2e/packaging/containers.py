"""Runs an image as a container engine would, with namespaces that need no root.

A container has the image's files as its read-only root, the image's user, variables and working directory, its own
network and process ids, and no capabilities. Its user stands for the one who runs the test, so the owners of files
count for nothing here.
"""

import json
import os
import pathlib
import pwd
import shutil
import subprocess
import tarfile
from signal import SIGHUP

import pytest
from harness.cluster import REPO, spawn
from harness.tiers import unavailable
from harness.wait import wait_until
from installation import ENVIRONMENT, PRESET, run


def build_image(directory, image_format):
    """Returns the archive."""
    if not shutil.which("buildah"):
        unavailable("buildah is not installed")
    if os.getuid() != 0 and pwd.getpwuid(os.getuid()).pw_name + ":" not in run("cat", "/etc/subuid", code=None):
        pytest.skip("buildah needs root, or a line for this user in /etc/subuid")
    run(REPO / "scripts/build-image", PRESET, image_format, directory)
    return next(directory.glob("*.tar"))


class Image:
    """An archive for `docker load`, unpacked into `root`."""

    def __init__(self, archive, root):
        self.root = root
        self.files = {}
        with tarfile.open(archive) as outer:
            manifest, = json.load(outer.extractfile("manifest.json"))
            self.tags = manifest["RepoTags"]
            self.config = json.load(outer.extractfile(manifest["Config"]))["config"]
            for name in manifest["Layers"]:
                with tarfile.open(fileobj=outer.extractfile(name)) as layer:
                    layer.extraction_filter = lambda member, _: member
                    layer.extractall(root)
                    self.files.update({member.name: member for member in layer})


class Network:
    """A bridge in a namespace of its own, with no way out. Its hosts find each other in DNS, as Docker's do."""

    def __init__(self, image, directory):
        self.image = image
        self.directory = directory
        self.processes = []
        self.addresses = {}
        self.given = 0
        self.enter = self.namespace("unshare", "--map-root-user", "--net")
        run(*self.enter, "sh", "-ec", "ip link add hub address 02:00:00:00:00:01 up type bridge; "
            "ip address add 10.0.0.254/24 dev hub")
        (image.root / "etc/resolv.conf").write_text("nameserver 10.0.0.254\n")
        (directory / "names").touch()
        self.dns = self.start([*self.enter, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv",
                               "--no-hosts", "--local=//", f"--addn-hosts={directory}/names"], "dns.log")
        self.wait_for_dns()

    def wait_for_dns(self):
        log = self.directory / "dns.log"
        wait_until(lambda: log.read_text().count("dnsmasq: read ") > self.given, log.read_text)

    def start(self, command, log, **kwargs):
        self.processes.append(spawn(command, self.directory / log, env=ENVIRONMENT, **kwargs))
        return self.processes[-1]

    def namespace(self, *unshare):
        """Returns the command that runs others in the new namespace."""
        pid = self.start([*unshare, "sleep", "infinity"], "network.log").pid
        wait_until(lambda: pathlib.Path(f"/proc/{pid}/comm").read_text() == "sleep\n", "the namespace is there")
        return ["nsenter", "--preserve-credentials", "--user", "--net", "--target", str(pid)]

    def new_address(self, name):
        self.given += 1
        self.addresses[name] = f"10.0.0.{self.given}"
        (self.directory / "names").write_text("".join(f"{ip} {host}\n" for host, ip in self.addresses.items()))
        self.dns.send_signal(SIGHUP)
        self.wait_for_dns()
        return self.addresses[name]

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()


class Container:
    def __init__(self, network, name, environment=None, command=()):
        self.network = network
        self.name = name
        self.config = network.image.config
        self.command = list(command)
        self.environment = {**dict(each.split("=", 1) for each in self.config["Env"]), **(environment or {})}
        self.volume = network.directory / name
        self.volume.mkdir()
        self.enter = network.namespace(*network.enter, "unshare", "--net")
        run(*network.enter, "ip", "link", "add", name, "up", "master", "hub", "type", "veth",
            "peer", "eth0", "netns", self.enter[-1])
        self.take_new_address()

    def take_new_address(self):
        run(*self.enter, "sh", "-ec", "ip link set lo up; ip link set eth0 up; ip address flush eth0; "
            f"ip address add {self.network.new_address(self.name)}/24 dev eth0")

    def sandbox(self):
        user, group = self.config["User"].split(":")
        volume, = self.config["Volumes"]
        return [*self.enter, "bwrap", "--die-with-parent", "--unshare-user", "--uid", user, "--gid", group,
                "--cap-drop", "ALL", "--unshare-pid", "--as-pid-1", "--ro-bind", self.network.image.root, "/",
                "--proc", "/proc", "--dev", "/dev", "--bind", self.volume, volume, "--chdir", self.config["WorkingDir"],
                "--clearenv", *(word for pair in self.environment.items() for word in ("--setenv", *pair))]

    def start(self):
        info = self.network.directory / f"{self.name}.json"
        with open(info, "w") as file:
            self.process = self.network.start(
                [*self.sandbox(), "--info-fd", file.fileno(), *self.config["Entrypoint"], *self.command],
                f"{self.name}.log", pass_fds=[file.fileno()])
        wait_until(lambda: "}" in info.read_text(), self.log)
        self.pid = json.loads(info.read_text())["child-pid"]
        return self

    def stop(self, signal):
        """Returns the exit code."""
        os.kill(self.pid, signal)
        return self.process.wait(30)

    def log(self):
        return (self.network.directory / f"{self.name}.log").read_text()

    def exec(self, *command, code=0):
        return run(*self.sandbox(), *command, code=code)

    def ctl(self, *arguments):
        return self.exec("raftkvctl", "--command-timeout=30s", *arguments)

    def is_healthy(self):
        kind, *command = self.config["Healthcheck"]["Test"]
        assert kind == "CMD"  # the other kind needs a shell
        return subprocess.run([*self.sandbox(), *command], capture_output=True, check=False).returncode == 0

    def wait_healthy(self):
        wait_until(self.is_healthy, self.log, 60, poll_s=0.3)
        return self
