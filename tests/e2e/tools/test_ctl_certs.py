"""From nothing to a cluster with TLS, with what `raftkvctl certs` makes and says."""

import re
import shlex
import subprocess

import pytest
from harness.cluster import BIN_DIR
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("sets up TLS by itself")]


def raftkvctl(*words):
    return subprocess.run([BIN_DIR / "raftkvctl", *words], capture_output=True, text=True,
                          timeout=30, check=False)


@pytest.mark.journey
def test_a_cluster_with_certificates_made_by_one_command(make_cluster, tmp_path):
    directory = tmp_path / "certs"
    made = raftkvctl("certs", "create", "--out", directory,
                     *(f"--member={name}=127.0.0.1" for name in ("n1", "n2", "n3")),
                     "--client=root", "--client=guest")
    assert made.returncode == 0, made.stderr
    serving, trying = made.stdout.replace("\\\n", " ").split("Then try")

    # The flags that it prints for n1.
    flags = {name: value or "true"
             for name, value in re.findall(r"--([a-z-]+)(?:=(\S+))?", serving)}
    assert flags["peer-cert-file"] == f"{directory}/n1.crt"
    cluster = make_cluster(3)
    for node in cluster.nodes:
        client, peer = f"https://{node.address}", f"https://127.0.0.1:{node.peer_port}"
        node.own_flags.update({name: value.replace("/n1.", f"/{node.name}.")
                               for name, value in flags.items()})
        node.own_flags.update({"listen-client-urls": client, "advertise-client-urls": client,
                               "listen-peer-urls": peer, "initial-advertise-peer-urls": peer})
    cluster.extra_flags["initial-cluster"] = ",".join(
        f"{node.name}=https://127.0.0.1:{node.peer_port}" for node in cluster.nodes)
    cluster.start()

    # And its line to try.
    words = shlex.split(trying[trying.index("raftkvctl") + len("raftkvctl"):])
    words[words.index("--endpoints") + 1] = "https://" + cluster.nodes[0].address

    def lists_all_urls():
        members = raftkvctl(*words)
        assert members.returncode == 0, members.stderr
        return members.stdout.count("https://") == 6

    # A member may be ready before it has published its client URL.
    wait_until(lists_all_urls, lambda: f"six URLs are listed: {raftkvctl(*words).stdout}")
    tls = words[2:-2]
    assert raftkvctl("status", "--cluster", *words[:2], *tls).returncode == 0

    def answer(name, timeout="5s"):
        """What the client called `name` is told by each member."""
        own = [word.replace("client-root", f"client-{name}") for word in tls]
        return [raftkvctl("get", "k", f"--command-timeout={timeout}", "--endpoints", node.address, *own)
                for node in cluster.nodes]

    assert all(done.returncode == 0 for done in answer("guest"))
    revoked = raftkvctl("certs", "revoke", "guest", "--dir", directory)
    assert revoked.returncode == 0, revoked.stderr
    wait_until(lambda: all(done.returncode == 1 and "it refuses this client's certificate" in
                           done.stderr for done in answer("guest", "1s")), "all members refuse it")
    assert all(done.returncode == 0 for done in answer("root"))

    assert "/client-worker.crt --key" in raftkvctl("certs", "create", "--dir", directory, "--client=worker").stdout
    first, second = (f"https://{node.address}" for node in cluster.nodes[:2])
    refused = raftkvctl("migrate", "--from", first, "--to", second, "--once")
    assert refused.returncode == 1 and re.search("--(from|to)-cacert names", refused.stderr), refused.stderr
