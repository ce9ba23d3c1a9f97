"""The container image, and the Compose file."""

import json
import os
import re
import signal

import pytest
import yaml
from containers import Container, Image, Network, build_image
from harness.cluster import REPO
from harness.wait import wait_until
from installation import needs_build, require_namespaces

pytestmark = [pytest.mark.ecosystem, needs_build, pytest.mark.deadline(120),
              pytest.mark.insecure("uses the settings that are shipped")]
SERVICES = yaml.safe_load((REPO / "compose.yaml").read_text())["services"]


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    return Image(build_image(tmp_path_factory.mktemp("image"), "docker"), tmp_path_factory.mktemp("root"))


@pytest.fixture
def network(image, tmp_path):
    require_namespaces()
    network = Network(image, tmp_path)
    yield network
    network.close()


def leads(node):
    status = json.loads(node.ctl("status", "-w", "json"))[0]["Status"]
    return status.get("leader") == status["header"]["member_id"]


def test_what_the_image_holds(image):
    assert image.config["User"] == "65532:65532"
    assert not image.config.get("Cmd"), "arguments would override the user's variables"
    assert {name for name in image.files if "bin/" in name} == {
        "usr/bin/raftkvd", "usr/bin/raftkvctl", "usr/bin/raftkv-dump", "usr/bin/etcdctl",
        "usr/local/bin/etcd", "usr/local/bin/etcdctl"}
    assert {name: (file.uid, file.gid) for name, file in image.files.items() if file.uid or file.gid} == {
        name: (65532, 65532) for name in (
            "var/lib/raftkv", "var/lib/etcd", "var/etcd", "etcd-data", "etcd", "data", "bitnami", "bitnami/etcd")}
    for name, file in image.files.items():
        needed = 0o005 if file.isdir() or "bin/" in name else 0o004
        assert file.mode & needed == needed and not file.mode & 0o6000, name
    assert image.files["tmp"].mode & 0o1777 == 0o1777
    assert (image.root / "etc/ssl/certs/ca-certificates.crt").read_text().count("BEGIN CERTIFICATE") > 50
    licences = "".join(file.read_text() for file in (image.root / "usr/share/doc/raftkv").iterdir())
    assert {"cli11", "curl", "dygraphs", "etcd", "glibc", "grpc", "openssl", "protobuf", "rocksdb", "tzdata"} <= set(
        re.findall(r"^(\S+) \(= ", licences, re.M))
    sbom = json.loads((image.root / "usr/share/doc/raftkv/sbom.cdx.json").read_text())
    assert set(re.findall(r"^(\S+) \(= (\S+)\): ", licences, re.M)) < {
        (library["name"], library["version"]) for library in sbom["components"]}


def test_the_compose_file_fits_the_image(image):
    for name, service in SERVICES.items():
        names = [tag.rpartition("/library/")[2] for tag in image.tags]
        assert names == [service["image"]], "give compose.yaml the new version"
        assert service["volumes"] == [f"{name}:{volume}" for volume in image.config["Volumes"]]
        assert all(port.split(":")[-1] + "/tcp" in image.config["ExposedPorts"] for port in service["ports"])


def test_three_nodes_keep_the_writes_of_one_that_is_killed(network):
    nodes = [Container(network, name, service["environment"], service.get("command", []))
             for name, service in SERVICES.items()]
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_healthy()
    victim = wait_until(lambda: next(filter(leads, nodes), None), "a node leads")
    survivor = next(node for node in nodes if node is not victim)
    victim.ctl("put", "before", "1")

    assert victim.stop(signal.SIGKILL) == 128 + signal.SIGKILL
    assert survivor.ctl("get", "before") == "before\n1\n"
    survivor.ctl("put", "during", "2")
    assert not victim.is_healthy()

    victim.take_new_address()  # as a container may
    victim.start().wait_healthy()
    assert survivor.ctl(f"--endpoints={victim.name}:2379", "get", "", "--prefix") == "before\n1\nduring\n2\n"
    # Process 1 gets only the signals that it asks for.
    assert [node.stop(signal.SIGTERM) for node in nodes] == [0, 0, 0]
    assert "during" in victim.exec("raftkv-dump", "keys", "/var/lib/raftkv/data")


def test_a_node_without_settings_serves_other_containers(network):
    node = Container(network, "kv").start().wait_healthy()
    client = Container(network, "client", {"RAFTKVCTL_ENDPOINTS": "kv:2379", "TZ": "Asia/Kolkata"})
    client.ctl("put", "k", "v")
    assert os.listdir(node.volume) == ["data"]
    # Only the file of the local zone knows this name.
    assert client.ctl("get", "k", "--at", "2020-01-01 12:00 IST") == ""
    node.exec("raftkvctl", "get", "k", "--at", "2020-01-01 12:00 IST", code=2)

    client.ctl("user", "add", "root:secret")
    client.ctl("user", "add", "health:public")
    client.ctl("auth", "enable")
    node.environment["RAFTKVCTL_USER"] = "health:public"  # a user without roles will do
    node.wait_healthy()


def test_the_commands_of_etcds_image_work(network):
    node = Container(network, "kv", command=["/usr/local/bin/etcd", "--name", "old"]).start().wait_healthy()
    node.exec("etcdctl", "endpoint", "health", "--command-timeout=30s")
    assert ", old, " in node.exec(*node.config["Entrypoint"], "etcdctl", "member", "list", "--command-timeout=30s")
    assert node.exec("etcd", "--version").startswith("etcd Version: 3.")


@pytest.mark.parametrize("environment, command, directory", [
    ({}, ["--data-dir=/var/lib/raftkv/own", "--listen-client-urls=http://127.0.0.1:4001"], "own"),
    ({"ETCD_DATA_DIR": "own", "ETCD_LISTEN_CLIENT_URLS": "http://127.0.0.1:4001"}, [], "own"),
    ({"ETCD_CONFIG_FILE": "etcd.yml"}, [], "default.raftkv")], ids=["flags", "variables", "file"])
def test_the_users_settings_win_over_the_images(network, environment, command, directory):
    node = Container(network, "kv", {**environment, "RAFTKVCTL_ENDPOINTS": "127.0.0.1:4001"}, command)
    (node.volume / "etcd.yml").write_text("listen-client-urls: http://127.0.0.1:4001\n")
    node.start().wait_healthy()
    assert set(os.listdir(node.volume)) == {directory, "etcd.yml"}
    assert json.loads(node.ctl("member", "list", "-w", "json"))["members"][0]["clientURLs"] == ["http://127.0.0.1:4001"]
