"""The set-up that docs/operate/install.md describes, which a test's clusters have unless it has the marker `insecure`.

Clients and members use TLS with certificates, logins are on, and a node has as little memory as in a container.
Clients are root by their certificate. Programs that a test starts find it through their environment.
"""

import atexit
import functools
import pathlib
import shutil
import ssl
import tempfile

import etcd3
from harness.auth import ROOT_PASSWORD, Auth
from harness.certificates import Authority
from harness.client import Client
from harness.sanitizers import SANITIZED

MEMORY_LIMIT_BYTES = 8 << 30 if SANITIZED else 512 << 20  # Sanitizers need memory of their own.
# What a socket from Node.open_socket raises if the node breaks the connection off, and does not close it in order.
BROKEN_OFF = (ConnectionError, ssl.SSLError)

# conftest.py sets this for each test. The benchmarks use the harness without it, and choose their own set-up.
is_default = False


class Files:
    """The certificates of the members and of root, and what each kind of client makes of them."""

    def __init__(self) -> None:
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="raftkv-e2e-certificates-"))
        atexit.register(shutil.rmtree, self.dir, ignore_errors=True)
        self.authority = Authority(self.dir)
        self.member = self.authority.issue("member")
        self.root = self.authority.issue("root", names="")
        self.grpc = self.authority.credentials(self.root)
        self.http, self.http2 = self._context("http/1.1"), self._context("h2")
        # By the names of the flags that raftkvctl, etcdctl, raftkv-bench and curl share.
        self.of_client = {"cacert": self.authority.cert, "cert": self.root.cert, "key": self.root.key}
        (self.dir / ".curlrc").write_text("".join(f'{name} = "{path}"\n' for name, path in self.of_client.items()))

    def _context(self, protocol: str) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.authority.cert)
        context.load_cert_chain(self.root.cert, self.root.key)
        context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        context.set_alpn_protocols([protocol])
        return context


files = functools.cache(Files)


def node_flags() -> dict[str, object]:
    own, authority = files().member, files().authority.cert
    return {"cert-file": own.cert, "key-file": own.key, "trusted-ca-file": authority, "client-cert-auth": "true",
            "peer-cert-file": own.cert, "peer-key-file": own.key, "peer-trusted-ca-file": authority,
            "memory-limit-bytes": MEMORY_LIMIT_BYTES,
            "bcrypt-cost": 4}  # At the default cost, root's password would take longer than starting a node.


def client_environment() -> dict[str, str]:
    return {"CURL_HOME": str(files().dir),
            **{f"{program}_{name.upper()}": str(path)
               for program in ("RAFTKVCTL", "ETCDCTL") for name, path in files().of_client.items()}}


def client_flags() -> list[str]:
    """For a program that reads no variables."""
    return [f"--{name}={path}" for name, path in files().of_client.items()] if is_default else []


def python_etcd3(port: int) -> etcd3.Etcd3Client:
    paths = map(str, files().of_client.values()) if is_default else ()
    return etcd3.client("127.0.0.1", port, timeout=10, **dict(zip(("ca_cert", "cert_cert", "cert_key"), paths)))


def turn_on_logins(client: Client) -> None:
    """A cluster that was restored, or has taken over a directory, may have them already."""
    auth = Auth(client)
    if not auth.AuthStatus().enabled:
        auth.UserAdd(name="root", password=ROOT_PASSWORD)
        auth.UserGrantRole(user="root", role="root")
        auth.AuthEnable()
