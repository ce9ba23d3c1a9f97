"""A strict S3 and STS on loopback, in memory, with the rules that protected buckets and other vendors add."""

import base64
import bisect
import collections
import contextlib
import datetime
import hashlib
import hmac
import http.server
import re
import secrets
import socket
import threading
import time
import urllib.parse
from xml.etree import ElementTree
from xml.sax.saxutils import escape

# `key` is empty for the bucket. A request to STS has the method "STS", and its form as `query`.
Request = collections.namedtuple("Request", "method key query access_key headers connection")
Stored = collections.namedtuple("Stored", "body etag time headers")
Multipart = collections.namedtuple("Multipart", "key headers parts")
Session = collections.namedtuple("Session", "secret_key token end")

SSE = "x-amz-server-side-encryption"
KMS_KEY = f"{SSE}-aws-kms-key-id"
_PAGE = 1000
_PROTECTED = {400: "InvalidRequest", 403: "AccessDenied", 409: "ObjectLockedByBucketPolicy", 412: "PreconditionFailed"}


class _Refusal(Exception):
    """Has an HTTP status, S3's code, and a message."""


def _require(condition, status, code, message=""):
    if not condition:
        raise _Refusal(status, code, message)


def _xml(root, *children, **texts):
    fields = "".join(f"<{name}>{escape(str(text))}</{name}>" for name, text in texts.items())
    return f"<{root}>{fields}{''.join(children)}</{root}>"


def _iso(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"


class S3Mock:
    """`with S3Mock(object_lock=True) as store:` has one empty bucket. Modes and contents may change while it runs."""

    bucket = "backups"
    access_key, secret_key = "raftkv-test", "only/for+tests-0123456789"
    second_access_key, second_secret_key = "raftkv-second", "also/for+tests-9876543210"
    role_arn = "arn:aws:iam::123456789012:role/backup"

    # The modes.
    region = "us-east-1"
    delay = 0.0                # seconds for each request
    hang = False               # requests wait for as long as this is set
    object_lock = False        # puts and parts need a checksum; as in S3, a delete only hides the locked version
    no_overwrite = False       # True: a policy demands If-None-Match. 403, 409 or 412: the answer to an overwrite
    no_delete = False          # True, or the status: 400, 403 or 409
    conditions = "honored"     # or "ignored" or "refused": what becomes of If-None-Match
    batch_delete = True        # whether DeleteObjects exists
    max_versions = None        # of one key, delete markers included
    equal_parts = False
    require_sse = None         # "AES256" (or True), or "aws:kms"
    kms_key_id = None          # the only key that exists
    virtual_host_only = False
    lose_answers = False       # a request that makes an object takes effect, but its connection breaks
    roots = {}                 # other names for the root elements of answers
    absent = None              # the code of a 404 for an empty listing or a missing key; "" sends no body
    listing_lag = 0.0          # seconds until a listing shows that an object was made or removed
    web_token = "a.web.token"  # the only one that STS accepts
    session_s = 3600
    tls = None                 # an ssl.SSLContext, from the start

    def __init__(self, **modes):
        self.objects = {}
        self.requests = []
        self.archived = set()   # keys
        self.kms_disabled = set()  # keys
        self.locked = set()     # keys that can't be deleted
        self.read_only = set()  # access keys
        self.versions = collections.Counter()
        self.uploads = {}
        self.sessions = {}      # by access key
        for name, value in modes.items():
            assert hasattr(self, name), f"S3Mock has no mode {name}"
            setattr(self, name, value)
        self._stored = {}
        self._changes = []      # each has its time, the key, and what was stored before
        self._lock = threading.Lock()
        self._closed = threading.Event()

    def __enter__(self):
        self._server = _Server(("127.0.0.1", 0), _Handler)
        if self.tls:
            self._server.socket = self.tls.wrap_socket(self._server.socket, server_side=True)
        self._server.store, self._server.connections = self, set()
        self.port = self._server.server_port
        threading.Thread(target=self._server.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *error):
        self._closed.set()
        self._server.shutdown()
        self._server.server_close()
        for connection in list(self._server.connections):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    @property
    def endpoint(self):
        # curl takes every name below localhost for loopback, without asking a name server.
        scheme = "https" if self.tls else "http"
        return f"{scheme}://{'localhost' if self.virtual_host_only else '127.0.0.1'}:{self.port}"

    def place(self, prefix):
        return f"s3://{self.bucket}/{prefix}"

    @property
    def flags(self):
        """For raftkvd and raftkvctl."""
        return [f"--backup-s3-endpoint={self.endpoint}", f"--backup-s3-region={self.region}",
                f"--backup-s3-access-key={self.access_key}", f"--backup-s3-secret-key={self.secret_key}"]

    @property
    def environment(self):
        """Does what `flags` does. The empty values hide the user's own."""
        return {"AWS_ENDPOINT_URL_S3": self.endpoint, "AWS_ENDPOINT_URL_STS": self.endpoint, "AWS_REGION": self.region,
                "AWS_ACCESS_KEY_ID": self.access_key, "AWS_SECRET_ACCESS_KEY": self.secret_key,
                "AWS_SESSION_TOKEN": "", "AWS_SHARED_CREDENTIALS_FILE": "", "no_proxy": "127.0.0.1,localhost"}

    @property
    def second_environment(self):
        return {**self.environment, "AWS_ACCESS_KEY_ID": self.second_access_key,
                "AWS_SECRET_ACCESS_KEY": self.second_secret_key}

    def pod_environment(self, token_file):
        """Writes the token, and returns the variables of a pod that has a web identity and no keys."""
        token_file.write_text(self.web_token)
        return {**self.environment, "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "",
                "AWS_WEB_IDENTITY_TOKEN_FILE": str(token_file), "AWS_ROLE_ARN": self.role_arn}

    def keys(self, prefix=""):
        return sorted(key for key in list(self.objects) if key.startswith(prefix))

    def unfinished(self):
        return [upload.key for upload in list(self.uploads.values())]

    def stored(self, key):
        """Describes an object, also one that a test has put into `objects`. Returns None if there is none."""
        body = self.objects.get(key)
        if body is None:
            return None
        if key not in self._stored or self._stored[key].body is not body:
            self._stored[key] = Stored(body, self._etag(body, {}), time.time(), {})
        return self._stored[key]

    def answer(self, method, target, headers, body, connection):
        """Returns the status, the headers and the body."""
        path, _, query = target.partition("?")
        path, query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        host_bucket, in_host, _ = headers.get("host", "").partition(".localhost")
        bucket, _, key = (host_bucket + path if in_host else path[1:]).partition("/")
        if method == "POST" and not bucket:
            method, query = "STS", dict(urllib.parse.parse_qsl(body.decode()))
        access_key = headers.get("authorization", "").partition("Credential=")[2].partition("/")[0]
        request = Request(method, key, query, access_key, headers, connection)
        self.requests.append(request)
        self._closed.wait(self.delay)
        while self.hang:
            if self._closed.wait(0.02):
                raise ConnectionAbortedError
        try:
            if method == "STS":
                return 200, {}, self._assume_role(query)
            _require(in_host or not self.virtual_host_only, 403, "SecondLevelDomainForbidden")
            self._check_signature(request, path)
            self._check_body(request, body)
            _require(bucket == self.bucket, 404, "NoSuchBucket")
            _require(method in ("GET", "HEAD") or access_key not in self.read_only, 403, "AccessDenied")
            with self._lock:
                status, headers, body = (self._on_object(request, body) if key
                                         else (200, {}, self._on_bucket(request, body)))
            for usual, other in self.roots.items():
                body = body.replace(f"{usual}>", f"{other}>") if isinstance(body, str) else body
            return status, headers, body
        except _Refusal as refusal:
            status, code, message = refusal.args
            if status == 404 and self.absent == "":
                return status, {}, ""
            error = _xml("Error", Code=code, Message=message)
            return status, {}, _xml("ErrorResponse", error) if method == "STS" else error

    def _assume_role(self, form):
        _require((form.get("Action"), form.get("Version")) == ("AssumeRoleWithWebIdentity", "2011-06-15"),
                 400, "InvalidAction")
        _require(re.fullmatch(r"[\w+=,.@-]{2,64}", form.get("RoleSessionName", "")), 400, "ValidationError")
        _require(form.get("WebIdentityToken") == self.web_token, 400, "InvalidIdentityToken")
        _require(form.get("RoleArn") == self.role_arn, 403, "AccessDenied")
        name = f"session-{secrets.token_hex(6)}"
        session = Session(secrets.token_hex(), f"{secrets.token_hex()}+/=", time.time() + self.session_s)
        self.sessions[name] = session
        credentials = _xml("Credentials", AccessKeyId=name, SecretAccessKey=session.secret_key,
                           SessionToken=session.token, Expiration=_iso(session.end))
        return _xml("AssumeRoleWithWebIdentityResponse", _xml("AssumeRoleWithWebIdentityResult", credentials))

    def _secret_of(self, request):
        keys = {self.access_key: self.secret_key, self.second_access_key: self.second_secret_key}
        session = self.sessions.get(request.access_key, Session(keys.get(request.access_key), None, float("inf")))
        _require(session.secret_key, 403, "InvalidAccessKeyId")
        _require(request.headers.get("x-amz-security-token") == session.token, 400, "InvalidToken")
        _require(time.time() < session.end, 400, "ExpiredToken")
        return session.secret_key

    def _check_signature(self, request, path):
        headers, quote = request.headers, urllib.parse.quote
        date = headers.get("x-amz-date", "")
        scope = f"{date[:8]}/{self.region}/s3/aws4_request"
        given = re.fullmatch(rf"AWS4-HMAC-SHA256 Credential=[^/ ]+/{scope}, ?SignedHeaders=(\S+), ?Signature=(\w+)",
                             headers.get("authorization", ""))
        _require(given, 400, "AuthorizationHeaderMalformed")
        names = sorted(given[1].split(";"))
        _require(all(name in names for name in headers if name.startswith(("x-amz-", "host", "content-md5"))),
                 403, "AccessDenied", "a header is not signed")
        canonical = "\n".join([
            request.method, quote(path),
            "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted(request.query.items())),
            *(f"{name}:{' '.join(headers.get(name, '').split())}" for name in names), "", ";".join(names),
            headers.get("x-amz-content-sha256", "")])
        text = f"AWS4-HMAC-SHA256\n{date}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
        signature = f"AWS4{self._secret_of(request)}".encode()
        for part in [*scope.split("/"), text]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        _require(signature.hex() == given[2], 403, "SignatureDoesNotMatch")

    def _check_body(self, request, body):
        _require(request.headers.get("x-amz-content-sha256") == hashlib.sha256(body).hexdigest(),
                 400, "XAmzContentSHA256Mismatch")
        if md5 := request.headers.get("content-md5"):
            _require(base64.b64decode(md5) == hashlib.md5(body).digest(), 400, "BadDigest")
        elif "delete" in request.query or (self.object_lock and request.method == "PUT"):
            raise _Refusal(400, "InvalidRequest", "this request needs Content-MD5")

    def _on_bucket(self, request, body):
        if request.method == "POST" and "delete" in request.query and self.batch_delete:
            return self._delete_many(ElementTree.fromstring(body))
        if request.method == "HEAD":
            return ""
        _require(request.method == "GET", 501, "NotImplemented")
        prefix = request.query.get("prefix", "")
        if "uploads" in request.query:
            found = [_xml("Upload", Key=upload.key, UploadId=name)
                     for name, upload in self.uploads.items() if upload.key.startswith(prefix)]
            _require(found or self.absent is None, 404, self.absent)
            return _xml("ListMultipartUploadsResult", *found, IsTruncated="false")
        _require(request.query.get("list-type") == "2", 501, "NotImplemented")
        return self._list(prefix, request.query)

    def _note_change(self, key):
        if self.listing_lag:
            self._changes.append((time.monotonic(), key, self.stored(key)))

    def _list(self, prefix, query):
        self._changes = [each for each in self._changes if each[0] > time.monotonic() - self.listing_lag]
        earlier = {key: stored for _, key, stored in reversed(self._changes)}
        keys = sorted(key for key in {*self.objects, *earlier} if earlier.get(key, True))
        entries, highest = [], chr(0x10ffff)
        after = bytes.fromhex(query.get("continuation-token", "").removeprefix("+/=")).decode()
        after = after or query.get("start-after", "")
        at = max(bisect.bisect_left(keys, prefix), bisect.bisect_right(keys, after))
        end = bisect.bisect_right(keys, prefix + highest)
        _require(bisect.bisect_left(keys, prefix) < end or self.absent is None, 404, self.absent)
        while at < end and len(entries) < min(int(query.get("max-keys", _PAGE)), _PAGE):
            after = key = keys[at]
            if "delimiter" in query and (length := key.find(query["delimiter"], len(prefix)) + 1):
                entries.append(_xml("CommonPrefixes", Prefix=key[:length]))
                after = key[:length] + highest
            elif stored := earlier.get(key) or self.stored(key):
                entries.append(_xml("Contents", Key=key, Size=len(stored.body), LastModified=_iso(stored.time),
                                    StorageClass="GLACIER" if key in self.archived else "STANDARD"))
            at = bisect.bisect_right(keys, after, at)
        more = {"NextContinuationToken": "+/=" + after.encode().hex()} if at < end else {}
        return _xml("ListBucketResult", *entries, IsTruncated="true" if more else "false", **more)

    def _on_object(self, request, body):
        method, key, query = request[:3]
        if "uploads" in query:
            name = f"{secrets.token_hex(8)}+/="
            self.uploads[name] = Multipart(key, self._object_headers(request), {})
            return 200, {}, _xml("InitiateMultipartUploadResult", UploadId=name)
        if method == "PUT" and not query:
            return 200, self._create(request, body, self._object_headers(request)), b""
        _require(SSE not in request.headers, 400, "InvalidArgument", f"this request takes no {SSE}")
        if "uploadId" in query:
            return self._on_upload(request, body)
        _require(not query and method != "POST", 501, "NotImplemented")
        if method == "DELETE":
            self._delete(key)
            return 204, {}, b""
        return self._read(request)

    def _on_upload(self, request, body):
        upload = self.uploads.get(request.query["uploadId"])
        _require(upload and upload.key == request.key, 404, "NoSuchUpload")
        if request.method == "DELETE":
            del self.uploads[request.query["uploadId"]]
            return 204, {}, b""
        if request.method == "PUT":
            _require("if-none-match" not in request.headers, 501, "NotImplemented")
            number, etag = int(request.query["partNumber"]), self._etag(body, upload.headers)
            _require(1 <= number <= 10_000, 400, "InvalidArgument")
            upload.parts[number, etag] = body
            return 200, {"etag": etag}, b""
        named = [(int(part.findtext("{*}PartNumber")), part.findtext("{*}ETag"))
                 for part in ElementTree.fromstring(body)]
        _require(named and named == sorted(upload.parts.keys() & named), 400, "InvalidPart")
        sizes = [len(upload.parts[name]) for name in named]
        _require(all(size >= 5 << 20 for size in sizes[:-1]), 400, "EntityTooSmall")
        _require(not self.equal_parts or set(sizes[:-1]) <= {max(sizes)}, 400, "InvalidPart", "the parts differ")
        headers = self._create(request, b"".join(upload.parts[name] for name in named), upload.headers)
        return 200, headers, _xml("CompleteMultipartUploadResult", ETag=headers["etag"])

    def _object_headers(self, request):
        kind, kms_key = request.headers.get(SSE), request.headers.get(KMS_KEY)
        _require(kind in ("aws:kms", "aws:kms:dsse") or (kind in (None, "AES256") and not kms_key),
                 400, "InvalidArgument")
        _require(not self.require_sse or kind == {True: "AES256"}.get(self.require_sse, self.require_sse),
                 403, "AccessDenied")
        _require(kms_key == self.kms_key_id, 400, "KMS.NotFoundException")
        return {name: value for name, value in request.headers.items() if name.startswith((SSE, "x-amz-meta-"))}

    @staticmethod
    def _etag(body, headers):
        return f'"{secrets.token_hex(16) if "kms" in headers.get(SSE, "") else hashlib.md5(body).hexdigest()}"'

    def _create(self, request, body, headers):
        key, has_condition = request.key, request.headers.get("if-none-match") == "*"
        _require(not has_condition or self.conditions != "refused", 501, "NotImplemented")
        _require(has_condition or self.no_overwrite is not True, 403, "AccessDenied")
        if key in self.objects:
            _require(self.no_overwrite not in _PROTECTED, self.no_overwrite, _PROTECTED.get(self.no_overwrite))
            _require(not has_condition or self.conditions == "ignored", 412, "PreconditionFailed")
        self._add_version(key)
        self._note_change(key)
        self._stored[key] = Stored(body, self._etag(body, headers), time.time(), headers)
        self.objects[key] = body
        self.archived.discard(key)
        self.uploads.pop(request.query.get("uploadId"), None)
        if self.lose_answers:
            raise ConnectionAbortedError
        return {"etag": self._stored[key].etag}

    def _add_version(self, key):
        _require(not self.max_versions or self.versions[key] < self.max_versions, 400, "MaxVersionsExceeded")
        self.versions[key] += 1

    def _read(self, request):
        stored = self.stored(request.key)
        _require(stored, 404, self.absent or "NoSuchKey")
        _require(request.method == "HEAD" or request.key not in self.archived, 403, "InvalidObjectState")
        _require(request.key not in self.kms_disabled, 400, "KMS.DisabledException")
        _require(request.headers.get("if-match", stored.etag) == stored.etag, 412, "PreconditionFailed")
        headers, size = {"etag": stored.etag, **stored.headers}, len(stored.body)
        if "range" not in request.headers:
            return 200, headers, stored.body
        start = int(re.fullmatch(r"bytes=(\d+)-", request.headers["range"])[1])
        _require(start < size, 416, "InvalidRange")
        return 206, {**headers, "content-range": f"bytes {start}-{size - 1}/{size}"}, stored.body[start:]

    def _delete(self, key):
        status = self.no_delete if self.no_delete in _PROTECTED else 403
        _require(not self.no_delete and key not in self.locked, status, _PROTECTED[status])
        self._add_version(key)
        self._note_change(key)
        self.objects.pop(key, None)
        self._stored.pop(key, None)

    def _delete_many(self, document):
        keys, results = [key.text for key in document.findall("{*}Object/{*}Key")], []
        _require(1 <= len(keys) <= _PAGE, 400, "MalformedXML")
        for key in keys:
            try:
                self._delete(key)
                results.append(_xml("Deleted", Key=key))
            except _Refusal as refusal:
                results.append(_xml("Error", Key=key, Code=refusal.args[1]))
        return _xml("DeleteResult", *results)


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *arguments):
        pass

    def handle(self):
        self.server.connections.add(self.connection)
        with contextlib.suppress(ConnectionError):
            super().handle()
        self.server.connections.discard(self.connection)

    def serve(self):
        headers = {name.lower(): ",".join(self.headers.get_all(name)) for name in self.headers}
        body = self.rfile.read(int(headers.get("content-length", 0)))
        status, headers, body = self.server.store.answer(self.command, self.path, headers, body, self.client_address)
        body = body.encode() if isinstance(body, str) else body
        self.send_response(status)
        for name, value in {"content-length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if body and self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve
