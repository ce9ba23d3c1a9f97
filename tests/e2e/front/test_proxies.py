"""Debian's HAProxy and nginx in front of a node, with TLS on both sides."""

import contextlib
import json
import ssl
import subprocess

import pytest
import websocket
from harness.certificates import Authority
from harness.cluster import Cluster, spawn
from harness.gateway import b64
from harness.ports import free_port, is_free
from harness.wait import wait_until

pytestmark = [pytest.mark.ecosystem, pytest.mark.insecure("sets up TLS by itself")]

HAPROXY = """
defaults
  mode http
  timeout connect 20s
  timeout client 60s
  timeout server 60s
frontend clients
  bind 127.0.0.1:{port} ssl crt {both} alpn h2,http/1.1
  default_backend kv
backend kv
  option httpchk GET /readyz
  server n1 {node} ssl crt {both} ca-file {ca} verifyhost kv.service.example {options}
"""

NGINX = """
daemon off;
master_process off;
pid {dir}/nginx.pid;
events {{}}
http {{
  access_log off;
  client_body_temp_path {dir}; proxy_temp_path {dir};
  fastcgi_temp_path {dir}; scgi_temp_path {dir}; uwsgi_temp_path {dir};
  server {{
    listen 127.0.0.1:{port} ssl http2;
    ssl_certificate {both}; ssl_certificate_key {both};
    location /etcdserverpb. {{
      grpc_pass grpcs://{node};
      grpc_ssl_certificate {both}; grpc_ssl_certificate_key {both};
      grpc_ssl_verify on; grpc_ssl_trusted_certificate {ca}; grpc_ssl_name kv.service.example;
    }}
    location / {{
      proxy_pass https://{node};
      proxy_set_header Host kv.service.example;
      proxy_ssl_certificate {both}; proxy_ssl_certificate_key {both};
      proxy_ssl_verify on; proxy_ssl_trusted_certificate {ca}; proxy_ssl_name kv.service.example;
      {options}
    }}
  }}
}}
"""

UPGRADE = 'proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection "upgrade";'
# The program, its options, and whether it passes WebSockets on. They need HTTP/1.1 towards the node.
SETUPS = {
    "HAProxy, both protocols": ("haproxy", "alpn h2,http/1.1 check", True),
    "HAProxy, HTTP/2 alone": ("haproxy", "alpn h2", False),
    "HAProxy, HTTP/2 unannounced": ("haproxy", "proto h2", False),
    "nginx, HTTP/1.0": ("nginx", "", False),
    "nginx, HTTP/1.1": ("nginx", UPGRADE, True),
}


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("ca"))


@pytest.fixture(scope="module")
def node(ca):
    with Cluster(1) as cluster:
        cluster.nodes[0].serve_https(ca.issue("node", names="DNS:kv.service.example"), trusted_ca_file=ca.cert)
        yield cluster.start().nodes[0]


@contextlib.contextmanager
def running(process):
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def start_proxy(program, options, node, ca, directory):
    certificate, both, port = ca.issue("proxy"), directory / "both.pem", free_port()
    both.write_bytes(certificate.cert.read_bytes() + certificate.key.read_bytes())
    config, log = directory / "config", node.cluster.dir / "proxy.log"
    config.write_text((HAPROXY if program == "haproxy" else NGINX).format(
        port=port, both=both, ca=ca.cert, node=node.address, options=options, dir=directory))
    flags = ["-db", "-f", config] if program == "haproxy" else ["-e", "stderr", "-p", directory, "-c", config]
    return spawn([f"/usr/sbin/{program}", *flags], log), port


@pytest.mark.parametrize("setup", SETUPS)
def test_all_kinds_of_requests_pass(setup, node, ca, tmp_path, prefix):
    program, options, passes_websockets = SETUPS[setup]
    proxy, port = start_proxy(program, options, node, ca, tmp_path)
    url = f"https://127.0.0.1:{port}"
    curl = ["curl", "-sSN", "--fail", "--max-time", "60", "--noproxy", "*", "--cacert", ca.cert]
    etcdctl = ["etcdctl", f"--endpoints={url}", f"--cacert={ca.cert}", "--command-timeout=30s"]
    watch = json.dumps({"create_request": {"key": b64(prefix)}})
    with running(proxy), contextlib.ExitStack() as stack:
        wait_until(lambda: not is_free(port), f"{program} listens")

        def follow(*command):
            return stack.enter_context(running(subprocess.Popen(command, stdout=subprocess.PIPE))).stdout

        watches = [follow(*curl, version, f"{url}/v3/watch", "-d", watch) for version in ("--http1.1", "--http2")]
        for lines in watches:
            assert json.loads(lines.readline())["result"]["created"]
        events = follow(*curl, f"{url}/v1/watch?key={prefix.decode()}")
        assert events.readline().startswith(b"id: ")
        subprocess.run([*etcdctl, "put", prefix, "v"], check=True)
        for lines in watches:
            assert json.loads(lines.readline())["result"]["events"][0]["kv"]["value"] == b64(b"v")
        assert any(b64(b"v").encode() in line for line in events)
        assert follow(*etcdctl, "watch", "--rev=1", prefix).readline() == b"PUT\n"
        answer = subprocess.check_output([*curl, f"{url}/v3/kv/range", "-d", json.dumps({"key": b64(prefix)})])
        assert json.loads(answer)["count"] == "1"
        assert b"etcd_server_has_leader 1" in subprocess.check_output([*curl, f"{url}/metrics"])
        if passes_websockets:
            connection = stack.enter_context(contextlib.closing(websocket.create_connection(
                f"wss://127.0.0.1:{port}/v3/watch", timeout=30, suppress_origin=True, http_no_proxy=["127.0.0.1"],
                sslopt={"context": ssl.create_default_context(cafile=ca.cert)})))
            connection.send(watch)
            assert json.loads(connection.recv())["result"]["created"]
