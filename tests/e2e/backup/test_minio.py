"""Object Lock, versions, encryption, the bucket in the host's name, and web identity, as MinIO has them."""

import base64
import contextlib
import functools
import hashlib
import http.server
import json
import os
import shutil
import subprocess
import threading
import time

import pytest
from harness.cluster import REPO
from harness.ports import free_port
from harness.tiers import unavailable
from harness.wait import wait_until
from place_cases import run_on, run_rule

pytestmark = pytest.mark.ecosystem

MINIO = shutil.which("minio", path=f"{REPO}/build/minio/bin:{os.environ.get('PATH', '')}")
RETENTION = ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
             "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")


def url_safe(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def openssl(*arguments, stdin=b""):
    return subprocess.run(["openssl", *arguments], input=stdin, capture_output=True, check=True).stdout


@contextlib.contextmanager
def token_issuer(folder):
    """Writes `folder`/token, and serves the key that signed it. Yields the URL of its OpenID configuration."""
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=folder)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        url, key = f"http://127.0.0.1:{server.server_port}", folder / "key"
        openssl("genrsa", "-out", key, "2048")
        modulus = bytes.fromhex(openssl("rsa", "-in", key, "-noout", "-modulus").decode().partition("=")[2])
        head = {"alg": "RS256", "kid": "1"}
        (folder / "keys").write_text(json.dumps({"keys": [dict(head, kty="RSA", e="AQAB", n=url_safe(modulus))]}))
        (folder / "openid").write_text(json.dumps({"issuer": url, "jwks_uri": f"{url}/keys"}))
        claims = {"iss": url, "sub": "pod", "aud": "raftkv", "exp": int(time.time()) + 3600, "policy": "readwrite"}
        text = ".".join(url_safe(json.dumps(part).encode()) for part in (head, claims))
        (folder / "token").write_text(f"{text}.{url_safe(openssl('sha256', '-sign', key, stdin=text.encode()))}")
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"{url}/openid"
        finally:
            server.shutdown()


class Minio:
    access_key, secret_key = "raftkv-test", "only/for+tests-0123456789"

    def __init__(self):
        self.port = free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.bucket = None

    def ask(self, path, *arguments, check=True):
        return subprocess.run(
            ["curl", "-q", "-sf", "--noproxy", "*", "--max-time", "30", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
             f"{self.access_key}:{self.secret_key}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *arguments,
             f"{self.endpoint}/{path}"], capture_output=True, text=True, check=check).stdout

    def use_locked_bucket(self, name):
        self.bucket = name
        self.ask(name, "-X", "PUT", "-H", "x-amz-bucket-object-lock-enabled: true")
        md5 = base64.b64encode(hashlib.md5(RETENTION.encode()).digest()).decode()
        self.ask(f"{name}?object-lock=", "-X", "PUT", "-H", f"content-md5: {md5}", "-H", "content-type: text/xml",
                 "--data-binary", RETENTION)
        return self


@contextlib.contextmanager
def running_minio(folder, **settings):
    if MINIO is None:
        unavailable("MinIO is not installed; scripts/install-deps --ecosystem gets it if micromamba is there")
    store = Minio()
    environment = {"HOME": str(folder), "MINIO_ROOT_USER": store.access_key, "MINIO_ROOT_PASSWORD": store.secret_key,
                   "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on",
                   **settings}
    with subprocess.Popen([MINIO, "server", "--quiet", "--address", f"127.0.0.1:{store.port}", folder / "data"],
                          env=environment, stdin=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: store.ask("", check=False), "MinIO lists its buckets", 60, poll_s=0.2)
            yield store
        finally:
            process.kill()
    shutil.rmtree(folder / "data")


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    issuer = tmp_path_factory.mktemp("issuer")
    with token_issuer(issuer) as url, running_minio(
            tmp_path_factory.mktemp("minio"), MINIO_DOMAIN="s3.localhost",
            MINIO_KMS_SECRET_KEY="backup:" + base64.b64encode(bytes(32)).decode(),
            MINIO_IDENTITY_OPENID_CONFIG_URL=url, MINIO_IDENTITY_OPENID_CLIENT_ID="raftkv") as store:
        store.token_file = issuer / "token"
        yield store


def test_the_contract_holds_under_object_lock(minio):
    # MinIO lists no unfinished uploads by prefix. It removes them by itself.
    run_on(minio.use_locked_bucket("contract"), "PlaceContract.*/encrypted_s3:-*Unfinished*")
    assert "<DeleteMarker>" in minio.ask("contract?versions=")


@pytest.mark.parametrize("kind, options", [("AES256", {}), ("aws:kms", {"kms_key_id": "backup"})])
def test_files_are_locked_and_encrypted_with_the_bucket_in_the_host(minio, kind, options):
    run_rule(minio.use_locked_bucket(kind[:3].lower()), "Writes", endpoint=f"http://s3.localhost:{minio.port}",
             address_style="virtual", sse=kind, **options)
    for name in ("1", "large"):
        headers = minio.ask(f"{minio.bucket}/p/{name}", "--head").lower()
        assert f"server-side-encryption: {kind.lower()}" in headers and "lock-mode: compliance" in headers


def test_a_web_identity_writes(minio):
    run_rule(minio.use_locked_bucket("pod"), "Writes", token_file=minio.token_file)
    assert minio.ask("pod/p/2") == "2"


def test_a_limit_on_versions_refuses_only_overwrites(tmp_path):
    with running_minio(tmp_path, MINIO_API_OBJECT_MAX_VERSIONS="1") as store:
        run_rule(store.use_locked_bucket("limited"), "CannotReplace")
