"""The place in S3, against SeaweedFS and against a mock with faults. The client's side is in tests/backup."""

import collections
import hashlib
import http.server
import re
import ssl
import subprocess
import threading
import urllib.parse

import pytest
from harness.backups import QUICK, moment, restored, verified, wait_backed_up
from harness.seaweed import Seaweed
from harness.tools import raftkvctl
from place_cases import run_cases, run_on

pytestmark = pytest.mark.ecosystem

OBJECT = (bytes(range(251)) * 1200)[:300_000]
Request = collections.namedtuple("Request", "method bucket key query headers connection")


@pytest.fixture(scope="module")
def store():
    with Seaweed() as started:
        yield started


@pytest.mark.parametrize("cases", ["PlaceContract.*/s3", "PlaceContract.*/encrypted_s3", "RealS3.*"])
def test_contract(store, cases):
    run_on(store, cases)
    keys = store.keys()
    assert keys and all(re.match(r"raftkv-place-\w+/größe 1=1&50%\?#\+?/\w", key) for key in keys)
    assert store.unfinished() == []


def test_a_cluster_backs_up_to_a_bucket_and_is_restored_from_it(store, make_cluster):
    place = store.place("a cluster")
    cluster = make_cluster(3, backup_to=place, **QUICK)
    for node in cluster.nodes:
        node.own_environment.update(store.environment)
    first = cluster.start().leader()
    wait_backed_up(first)
    first.client.put(b"k", b"1")
    when = moment()
    first.kill()
    second = cluster.leader_other_than(first)
    second.client.put(b"k", b"2")
    wait_backed_up(second)
    [series] = verified(place, second, *store.flags)
    assert len(series["spans"]) == 1 and not series["faults"]
    assert restored(place, "--to", when, *store.flags) == {b"k": b"1"}
    second.client.compact(second.client.delete(b"k").header.revision)
    assert f"as the backup in {place}" in raftkvctl([second], "undo", "k", "--at", when, "--yes", *store.flags)
    assert second.client.get(b"k") == b"1"


def test_the_harness_reaches_objects_and_the_store_listens_on_loopback_only(store):
    store.put("own/a b", b"\0bytes")
    assert (store.keys("own/"), store.get("own/a b")) == (["own/a b"], b"\0bytes")
    store.delete("own/a b")
    assert store.keys("own/") == []
    sockets = subprocess.run(["ss", "-Hltunp"], capture_output=True, text=True, check=True).stdout.splitlines()
    assert ({line.split()[4] for line in sockets if f"pid={store.process.pid}," in line}
            == {f"127.0.0.1:{port}" for port in store.ports.values()})


class Faults(http.server.BaseHTTPRequestHandler):
    """Answers as S3 would, with the fault that the bucket's name stands for."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *arguments):
        pass

    def answer(self, status, body=b"", headers=None, cut_at=None):
        body = body.encode() if isinstance(body, str) else body
        self.send_response(status)
        for name, value in {"Content-Length": len(body), "ETag": '"v1"', **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body[:cut_at])
        self.close_connection = cut_at is not None

    def refuse(self, status, code, message="", headers=None):
        self.answer(status, f"\n<Error><Code>{code}</Code><Message>{message}</Message></Error>", headers)

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urllib.parse.urlsplit(self.path)
        bucket, _, key = url.path[1:].partition("/")
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        request = Request(self.command, bucket, key, query, self.headers, self.client_address)
        tries = sum(earlier[:4] == request[:4] for earlier in self.server.requests)
        self.server.requests.append(request)
        is_completion = self.command == "POST" and "uploadId" in query
        if self.headers["x-amz-content-sha256"] != hashlib.sha256(body).hexdigest():
            self.refuse(400, "InvalidDigest")
        elif bucket == "down" or (bucket, tries) == ("flaky", 0):
            self.refuse(500, "InternalError")
        elif (bucket, tries) == ("flaky", 1):
            self.refuse(503, "SlowDown")
        elif (bucket, tries) == ("flaky", 2):
            self.close_connection = True
        elif is_completion and (bucket == "incomplete" or tries == 3):
            self.refuse(200, "InternalError")
        elif is_completion and tries == 4:
            self.answer(200, "  <CompleteMultipartUploadResult><Ke")
        elif bucket == "stall":
            self.rfile.read()
        elif bucket == "moved":
            self.refuse(301, "PermanentRedirect", headers={"x-amz-bucket-region": "eu-west-1", "Location": "/good"})
        elif bucket == "skewed":
            self.refuse(403, "RequestTimeTooSkewed")
        elif bucket == "denied":
            self.refuse(403, "AccessDenied", "the secret is hush")
        elif bucket == "website":
            self.answer(404, "<html>Not found</html>")
        elif bucket.startswith("cut"):
            self.serve_cut(bucket, tries)
        elif self.command == "GET" and not key:
            self.serve_page(bucket, query)
        elif self.command == "POST":
            root = ("Complete" if is_completion else "Initiate") + "MultipartUploadResult"
            self.answer(200, f"<{root}><UploadId>a+b/c=</UploadId></{root}>")
        else:
            self.answer(200, OBJECT if self.command == "GET" else b"")

    def serve_cut(self, bucket, tries):
        if tries == 0:
            self.answer(200, OBJECT, cut_at=100_000)
        elif bucket == "cut-without-ranges":
            self.answer(200, OBJECT)
        elif bucket == "cut-and-replaced":
            self.refuse(412, "PreconditionFailed")
        else:
            start = int(self.headers["Range"].removeprefix("bytes=").rstrip("-"))
            headers = {"Content-Range": f"bytes {start}-{len(OBJECT) - 1}/{len(OBJECT)}",
                       "ETag": '"v1"' if bucket == "cut" else '"v2"'}
            self.answer(206, OBJECT[start:], headers, cut_at=100_000)

    def serve_page(self, bucket, query):
        markers = [query.get(name) for name in ["continuation-token", "key-marker", "upload-id-marker"]]
        is_last = bucket == "pages" and markers in (["t+/=", None, None], [None, "k", "u"])
        name = "second" if is_last else "first"
        root = "ListMultipartUploadsResult" if "uploads" in query else "ListBucketResult"
        self.answer(200, f"""<{root}><IsTruncated>{str(not is_last).lower()}</IsTruncated>
            <NextContinuationToken>t+/=</NextContinuationToken><NextKeyMarker>k</NextKeyMarker>
            <NextUploadIdMarker>u</NextUploadIdMarker><CommonPrefixes><Prefix>{name}/</Prefix></CommonPrefixes>
            <Upload><Key>{name}</Key><UploadId>1</UploadId></Upload></{root}>""")

    do_GET = do_PUT = do_POST = do_DELETE = serve


def against_mock(case, tls=None, **variables):
    """Runs one case of S3Faults, and returns the requests that it made."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Faults) as server:
        server.requests = []
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        try:
            endpoint = f"http{'s' if tls else ''}://127.0.0.1:{server.server_port}"
            run_cases(f"Mock/S3Faults.{case}/*", RAFTKV_TEST_S3_MOCK=endpoint, **variables)
        finally:
            server.shutdown()
        return server.requests


def test_each_kind_of_request_outlasts_errors_and_broken_connections():
    requests = against_mock("Flaky")
    assert sum(request.method == "POST" and "uploadId" in request.query for request in requests) == 6
    for request in requests:
        assert request.headers["x-amz-security-token"] == "token"
        assert "x-amz-security-token" in request.headers["Authorization"]


def test_retries_slow_down_and_end_and_share_a_connection():
    requests = against_mock("Down")
    assert 2 <= len(requests) <= 11
    assert len({request.connection for request in requests}) == 1


def test_an_error_after_the_status_200_fails_and_aborts_the_upload():
    last = against_mock("Incomplete")[-1]
    assert (last.method, last.query) == ("DELETE", {"uploadId": "a+b/c="})


def test_a_cut_download_goes_on_in_the_same_version():
    assert [(request.headers["Range"], request.headers["If-Match"])
            for request in against_mock("Cut") if request.bucket == "cut"] == [
        (None, None), ("bytes=100000-", '"v1"'), ("bytes=200000-", '"v1"')]


def test_a_stall_times_out():
    assert len(against_mock("Stall")) == 2


def test_cancel_ends_a_stall_and_a_pause():
    assert {request.bucket for request in against_mock("Cancel")} == {"stall", "down"}


def test_refusals_say_what_to_do_and_are_neither_repeated_nor_followed():
    assert [request.bucket for request in against_mock("Refusals")] == ["moved", "skewed", "denied", "website"]


def test_folders_and_unfinished_uploads_come_in_pages():
    assert [request.key for request in against_mock("Pages") if request.method == "DELETE"] == ["first", "second"]


def test_a_private_authority_is_trusted_only_when_given(tmp_path):
    certificate, key = tmp_path / "certificate", tmp_path / "key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=mock", "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate,
                    "-keyout", key], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    assert len(against_mock("Tls", tls, RAFTKV_TEST_S3_MOCK_CA=str(certificate))) == 1
