"""A real S3 store on loopback: SeaweedFS, which checks the signature of every request."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import urllib.parse
from xml.etree import ElementTree

from harness.cluster import REPO
from harness.ports import free_port
from harness.tiers import unavailable
from harness.wait import wait_until

WEED = shutil.which("weed", path=f"{REPO}/build/seaweedfs/bin:{os.environ.get('PATH', '')}")


class S3Error(AssertionError):
    """The store did not do what it was asked."""


class Seaweed:
    """`with Seaweed() as store:` has one empty bucket. It skips the test if SeaweedFS is not installed."""

    bucket = "backups"
    access_key = "raftkv-test"
    secret_key = "only/for+tests-0123456789"

    def __init__(self) -> None:
        if WEED is None:
            unavailable("SeaweedFS is not installed; scripts/install-deps --ecosystem gets it if micromamba is there")
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="raftkv-seaweed-"))
        self.ports = {f"{part}.port{kind}": free_port()
                      for part in ["master", "volume", "filer", "s3"] for kind in ["", ".grpc"]}
        self.port = self.ports["s3.port"]
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "Seaweed":
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *error: object) -> None:
        self.close()

    def start(self) -> "Seaweed":
        # An identity that is an administrator would create a missing bucket with its first write.
        (self.dir / "s3.json").write_text(json.dumps({"identities": [
            {"name": name, "actions": actions, "credentials": [{"accessKey": name, "secretKey": self.secret_key}]}
            for name, actions in [("owner", ["Admin"]), (self.access_key, ["Read", "Write", "List"])]]}))
        # By default it makes several volumes for a bucket, and one is enough.
        environment = {"HOME": str(self.dir), "WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"}
        with open(self.dir / "weed.log", "ab") as log:
            self.process = subprocess.Popen(
                [str(WEED), "-logtostderr", "server", f"-dir={self.dir}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                 "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=1024",
                 "-volume.max=32", "-volume.minFreeSpace=0", "-filer", f"-filer.localSocket={self.dir}/filer.sock",
                 "-s3", f"-s3.config={self.dir}/s3.json", f"-s3.localSocket={self.dir}/s3.sock", "-s3.iam=false",
                 "-s3.port.iceberg=0", *(f"-{flag}={port}" for flag, port in self.ports.items())],
                cwd=self.dir, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(self._takes_writes, lambda: f"SeaweedFS takes writes:\n{self._log_tail()}", 60)
        return self

    def close(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            # It has no flag for these sockets, and can't remove them when it is killed.
            for port in self.ports.values():
                for path in pathlib.Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                    path.unlink(missing_ok=True)
        shutil.rmtree(self.dir, ignore_errors=True)

    def place(self, prefix: str) -> str:
        return f"s3://{self.bucket}/{prefix}"

    @property
    def flags(self) -> list[str]:
        """For raftkvd and raftkvctl."""
        return [f"--backup-s3-endpoint={self.endpoint}", f"--backup-s3-access-key={self.access_key}",
                f"--backup-s3-secret-key={self.secret_key}"]

    @property
    def environment(self) -> dict[str, str]:
        """Does what `flags` does. The empty values hide the user's own."""
        return {"AWS_ENDPOINT_URL_S3": self.endpoint, "AWS_ACCESS_KEY_ID": self.access_key,
                "AWS_SECRET_ACCESS_KEY": self.secret_key, "AWS_SESSION_TOKEN": "",
                "AWS_SHARED_CREDENTIALS_FILE": "", "no_proxy": "127.0.0.1"}

    def keys(self, prefix: str = "") -> list[str]:
        """Lists the objects whose keys begin with `prefix`."""
        found, query = [], {"list-type": "2", "prefix": prefix}
        while True:
            page = ElementTree.fromstring(self._request("GET", "", query))
            found += [key.text or "" for key in page.findall("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return sorted(found)
            query["continuation-token"] = page.findtext("{*}NextContinuationToken", "")

    def unfinished(self) -> list[str]:
        """Lists the keys of multipart uploads that were neither completed nor aborted."""
        page = ElementTree.fromstring(self._request("GET", "", {"uploads": ""}))
        return [key.text or "" for key in page.findall("{*}Upload/{*}Key")]

    def get(self, key: str) -> bytes:
        return self._request("GET", key)

    def put(self, key: str, data: bytes) -> None:
        self._request("PUT", key, data=data)

    def delete(self, key: str) -> None:
        self._request("DELETE", key)

    def _request(self, method: str, key: str, query: dict[str, str] | None = None, data: bytes | None = None) -> bytes:
        url = f"{self.endpoint}/{self.bucket}" + (f"/{urllib.parse.quote(key)}" if key else "")
        if query:
            url += "?" + urllib.parse.urlencode(sorted(query.items()), quote_via=urllib.parse.quote)
        body = [] if data is None else ["-H", "Content-Type: application/octet-stream", "--data-binary", "@-"]
        done = subprocess.run(
            ["curl", "-q", "-sS", "--fail-with-body", "--noproxy", "*", "--max-time", "30", "-X", method, *body,
             "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"owner:{self.secret_key}",
             "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", url], input=data or b"", capture_output=True)
        if done.returncode != 0:
            raise S3Error(f"{method} {url}: {done.stderr!r} {done.stdout!r}")
        return done.stdout

    def _log_tail(self) -> str:
        return (self.dir / "weed.log").read_text(errors="replace")[-3000:]

    def _takes_writes(self) -> bool:
        assert self.process and self.process.poll() is None, f"SeaweedFS has ended:\n{self._log_tail()}"
        try:
            if not self._has_bucket():
                self._request("PUT", "")
            # Version 4.18 takes one write, and then holds all others until it has run for 15 s.
            for _ in range(2):
                self.put("ready", b"x" * 4096)
            self.delete("ready")
        except S3Error:
            return False
        return True

    def _has_bucket(self) -> bool:
        try:
            self.keys()
        except S3Error:
            return False
        return True
