"""What etcd starts with, raftkvd starts with."""

import json
import os
import re
import subprocess
import sys

import pytest
from harness import gateway
from harness.cluster import BIN_DIR, spawn
from harness.ports import free_port
from harness.tools import members, raftkvctl, restore
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("has the same settings as an etcd")]

# Ignoring these would start a cluster of its own, or leave a port open that is believed to be closed.
REFUSED_WHEN_ON = {"--client-cert-auth", "--peer-client-cert-auth"}


def flags_of_etcd():
    """Returns {flag: its default} from etcd's help."""
    text = subprocess.run(["etcd", "--help"], capture_output=True, text=True, check=False)
    found = re.findall(r"^ +(--[\w-]+)(?: (\S+))?$", text.stdout + text.stderr, re.MULTILINE)
    defaults = {flag: value.strip("'").replace("math.MaxUint32", "4294967295") for flag, value in found}
    if defaults.get("--enable-grpc-gateway") == "":  # etcd 3.5 does not show this default
        defaults["--enable-grpc-gateway"] = "true"
    assert len(defaults) >= 80
    return defaults


def test_every_flag_in_etcds_help_is_taken(make_cluster):
    (node,) = make_cluster(1).nodes
    defaults = flags_of_etcd()
    # The node's own flags come last, and so replace etcd's default ports.
    every = [f"{flag}={value}" for flag, value in defaults.items()]
    own = node.command()
    node.process = spawn([own[0], *every, *own[1:]], node.log_path)
    node.wait_ready().client.put(b"k", b"v")
    for flag in (flag for flag, value in defaults.items() if value in ("true", "false")):
        opposite = f"{flag}={'false' if defaults[flag] == 'true' else 'true'}"
        # With this directory, a node ends with 1 once it has taken its flags.
        done = subprocess.run([own[0], opposite, "--data-dir=/dev/null/none"], capture_output=True, text=True,
                              timeout=20, check=False)
        assert done.returncode == (2 if flag in REFUSED_WHEN_ON else 1), (opposite, done.stderr)
        assert flag in done.stderr or done.returncode == 1


def test_empty_values_neither_hide_the_environment_nor_turn_protection_off():
    def run(*flags):
        return subprocess.run([BIN_DIR / "raftkvd", "--data-dir=/dev/null/none", *flags], capture_output=True,
                              text=True, timeout=20, env={"ETCD_NAME": "from-environment"}, check=False)

    assert "name=from-environment" in run("--config-file=", "--initial-cluster=default=http://localhost:2380").stderr
    refused = run("--client-cert-auth=")
    assert refused.returncode == 2 and "--client-cert-auth= has no value" in refused.stderr


def test_an_installers_yaml_file_in_the_data_directory(make_cluster):
    (node,) = make_cluster(1).nodes
    node.data_dir.mkdir()
    config = node.data_dir / "config"
    config.write_text(f"""name: n1
data-dir: {node.data_dir}
listen-client-urls: http://{node.address}
listen-client-http-urls: http://127.0.0.1:{node.http_port}
listen-peer-urls: {node.peer_url}
client-transport-security:
  cert-file:
  auto-tls: false
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
auto-compaction-retention: 1h0m0s
log-outputs:
- {node.data_dir}/etcd.log
""", newline="\r\n")
    node.process = spawn([BIN_DIR / "raftkvd", "--config-file", config], node.log_path)
    node.wait_ready().client.put(b"k", b"v")
    assert node.http_get("/v1/kv/k") == (200, b"v")
    assert node.stop()[0] == 0
    assert (node.data_dir / "etcd.log").read_text().endswith("stopped\n") and "stopped" not in node.log_text()


def test_log_files_are_rotated(make_cluster, tmp_path):
    log = tmp_path / "logs" / "kv.log"
    log.parent.mkdir()
    log.write_text("earlier\n" * (1 << 17))
    (node,) = make_cluster(1, log_outputs=f"stdout,{log}", enable_log_rotation="true",
                           log_rotation_config_json='{"maxsize": 1, "maxbackups": 2, "compress": true}').start().nodes
    assert node.stop()[0] == 0
    assert (log.parent / "kv.1.log").read_text().startswith("earlier\n")
    assert "'compress' in --log-rotation-config-json has no effect" in log.read_text()
    assert node.log_text().endswith(log.read_text())
    node.start(log_outputs=tmp_path)
    assert node.process.wait(20) == 2 and "--log-outputs: " in node.log_tail(300)


def test_self_signed_certificates_for_clients_and_peers(make_cluster):
    cluster = make_cluster(3, auto_tls="true", peer_auto_tls="true")
    for node in cluster.nodes:
        client_url, peer_url = f"https://{node.address}", f"https://127.0.0.1:{node.peer_port}"
        node.own_flags.update({"listen-client-urls": client_url, "advertise-client-urls": client_url,
                               "listen-peer-urls": peer_url, "initial-advertise-peer-urls": peer_url})
    cluster.extra_flags["initial-cluster"] = ",".join(f"{n}={n.own_flags['listen-peer-urls']}" for n in cluster.nodes)
    node = cluster.start().nodes[0]
    certificate = node.data_dir / "fixtures/client/cert.pem"
    first = certificate.read_bytes()
    node.stop()
    node.start().wait_ready()
    assert certificate.read_bytes() == first and (certificate.parent / "key.pem").stat().st_mode & 0o77 == 0
    for program in ("etcdctl", BIN_DIR / "raftkvctl"):
        subprocess.run([program, f"--endpoints=https://{node.address}", f"--cacert={certificate}", "put", "k", "v"],
                       check=True)


def test_members_with_two_peer_urls_of_which_the_first_is_dead(make_cluster):
    cluster = make_cluster(3)
    urls = {node: [f"http://127.0.0.1:{free_port()}", node.peer_url] for node in cluster.nodes}
    for node in cluster.nodes:
        node.own_flags["initial-advertise-peer-urls"] = ", ".join(urls[node])
    cluster.extra_flags["initial-cluster"] = ", ".join(f"{node}={url}" for node in urls for url in urls[node])
    cluster.start().follower().client.put(b"k", b"v")
    assert sorted(member["peerURLs"] for member in members(cluster.nodes)) == sorted(urls.values())


def test_a_request_of_32_mib_is_stored_and_restored(make_cluster, tmp_path):
    cluster = make_cluster(2, max_request_bytes="32MiB", heartbeat_ms=200, election_ms=4000)
    cluster.nodes[0].own_flags["election-timeout"] = 3000
    value = os.urandom((32 << 20) - 100)
    cluster.start().follower().client.put(b"k", value, timeout_s=60)
    raftkvctl(cluster.nodes, "snapshot", "save", tmp_path / "backup")
    cluster.kill()
    (node,) = make_cluster(1).nodes
    restore(node, tmp_path / "backup")
    assert node.start().wait_ready().client.get(b"k", timeout_s=60) == value


def test_the_gateway_can_be_switched_off(make_cluster):
    (node,) = make_cluster(1, enable_grpc_gateway="false").start().nodes
    assert gateway.ask(node, "/v3/kv/range", {"key": "YQ=="}).status == 404
    assert gateway.ask(node, "/health", method="GET").status == 200


# Runs in a network and with mounts of its own, where it may be the name server.
_DISCOVER = r"""
import json, pathlib, subprocess, sys, time
raftkvd, raftkvctl = sys.argv[1:]
pathlib.Path("resolv.conf").write_text("nameserver 127.0.0.1\n")
subprocess.run("ip link set lo up && mount --bind resolv.conf /etc/resolv.conf", shell=True, check=True)

def start(*command):
    return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], stdout=sys.stderr)

def start_node(n):
    return start(raftkvd, f"--name=infra{n}", "--discovery-srv=kv.test", "--discovery-srv-name=blue",
                 "--heartbeat-interval=50", "--election-timeout=500",
                 f"--listen-peer-urls=http://127.0.0.{n}:2380", f"--listen-client-urls=http://127.0.0.{n}:2379")

def ask(n, *words):
    return subprocess.check_output([raftkvctl, f"--endpoints=127.0.0.{n}:2379", "--command-timeout=30s", *words])

dns = start("/usr/sbin/dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/test/",
            *(f"--srv-host=_etcd-server-blue._tcp.kv.test,n{n}.kv.test,2380" for n in (1, 2, 3)),
            *(f"--host-record=n{n}.kv.test,127.0.0.{n}" for n in (1, 2, 3)))
while subprocess.run(["getent", "hosts", "n1.kv.test"], stdout=sys.stderr).returncode != 0:
    assert dns.poll() is None
    time.sleep(0.02)
nodes = [start_node(n) for n in (1, 2, 3)]
ask(1, "put", "k", "v")
nodes[2].kill()
nodes[2].wait()
start_node(3)
print(json.dumps([ask(3, "get", "k").decode(), json.loads(ask(3, "member", "list", "-w", "json"))["members"]]))
"""


_HOSTS_FILE = r"""
import pathlib, socket, subprocess, sys
raftkvd, raftkvctl = sys.argv[1:]
pathlib.Path("resolv.conf").write_text("nameserver 127.0.0.1\n")
pathlib.Path("hosts").write_text("127.0.0.1 n1\n127.0.0.2 n2\n")
subprocess.run("ip link set lo up && mount --bind resolv.conf /etc/resolv.conf && mount --bind hosts /etc/hosts",
               shell=True, check=True)
silent = socket.socket(type=socket.SOCK_DGRAM)
silent.bind(("127.0.0.1", 53))
for n in (1, 2):
    subprocess.Popen(["setpriv", "--pdeathsig", "KILL", raftkvd, f"--name=n{n}", "--heartbeat-interval=50",
                      "--election-timeout=500", "--initial-cluster=n1=http://n1:2380,n2=http://n2:2380",
                      f"--initial-advertise-peer-urls=http://n{n}:2380", f"--listen-peer-urls=http://127.0.0.{n}:2380",
                      f"--listen-client-urls=http://127.0.0.{n}:2379"], stdout=sys.stderr)
subprocess.run([raftkvctl, "--endpoints=n2:2379", "--command-timeout=20s", "put", "k", "v"], check=True)
"""


def output_in_own_network(script, directory):
    unshare = ["unshare", "--map-root-user", "--net", "--mount"]
    if subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("this user may not make a network namespace")
    return subprocess.check_output(
        [*unshare, sys.executable, "-c", script, BIN_DIR / "raftkvd", BIN_DIR / "raftkvctl"], cwd=directory,
        timeout=120)


def test_names_in_the_hosts_file_work_while_dns_is_down(tmp_path):
    assert output_in_own_network(_HOSTS_FILE, tmp_path) == b"OK\n"


def test_members_find_each_other_in_dns(tmp_path):
    value, found = json.loads(output_in_own_network(_DISCOVER, tmp_path))
    assert value == "k\nv\n"
    assert sorted(member["peerURLs"] for member in found) == [[f"http://n{n}.kv.test:2380"] for n in (1, 2, 3)]


def test_a_refused_host_name_is_logged(node):
    assert gateway.ask(node, "/metrics", method="GET", headers={"Host": "kv.example"}).status == 421
    wait_until(lambda: "'kv.example' is not a name of this node" in node.log_text(), "it is logged")
