"""gRPC's HTTP/2 specification, checked on the bytes: client libraries hide many differences."""

import gzip
import zlib

import pytest
from harness import hpack, raw_grpc
from harness.cluster import Cluster
from harness.wait import wait_until

pytestmark = pytest.mark.raftkv_only

PUT = "/etcdserverpb.KV/Put"
WATCH = "/etcdserverpb.Watch/Watch"
A_PUT = b"\x0a\x01k\x12\x01v"
A_WATCH = b"\x0a\x03\x0a\x01w"


@pytest.fixture(scope="module")
def node():
    with Cluster(1) as cluster:
        yield cluster.start().nodes[0]


def framed(message, flag=0):
    return bytes([flag]) + len(message).to_bytes(4, "big") + message


def call(node, path, body, method="POST", **fields):
    """Returns the header fields and trailers of the answer as they were sent. In `fields`, _ stands for -."""
    metadata = {name.replace("_", "-"): value.encode() for name, value in {":method": method, **fields}.items()}
    with raw_grpc.RawGrpc(node) as client:
        client.send(raw_grpc.begin(1, path.encode(), **metadata)
                    + raw_grpc.frame(raw_grpc.DATA, body, 1, raw_grpc.END_STREAM))
        wait_until(lambda: client.ended, "the call is answered", 10)
        return dict(hpack.decode(client.header_blocks))


def test_an_error_text_is_sent_as_it_is(node):
    answer = call(node, "/etcdserverpb.Auth/RoleDelete", framed(b"\x0a\x04none"))
    assert (answer["grpc-status"], answer["grpc-message"]) == ("9", "etcdserver: role name not found")


def test_a_long_error_text_fits_into_the_trailers_that_clients_accept(node):
    answer = call(node, "/" + "%" * 30_000, framed(b""))
    assert answer["grpc-status"] == "12" and len(answer["grpc-message"]) < 7000


@pytest.mark.parametrize("flag", [0, 1])
def test_an_unknown_encoding_is_unimplemented(node, flag):
    answer = call(node, PUT, framed(A_PUT, flag), grpc_encoding="snappy")
    assert (answer["grpc-status"], answer.get("grpc-accept-encoding")) == ("12", "identity,deflate,gzip")


@pytest.mark.parametrize("encoding, compress", [("gzip", gzip.compress), ("deflate", zlib.compress)])
def test_a_client_that_compresses_is_told_the_encodings(node, encoding, compress):
    for body in (framed(compress(A_PUT), 1), framed(A_PUT)):
        answer = call(node, PUT, body, grpc_encoding=encoding)
        assert (answer["grpc-status"], answer.get("grpc-accept-encoding")) == ("0", "identity,deflate,gzip")


@pytest.mark.parametrize("flag, fields", [
    (1, {}), (1, {"grpc_encoding": "identity"}), (1, {"grpc_encoding": "deflate"}), (2, {"grpc_encoding": "gzip"})])
def test_a_message_must_be_compressed_as_the_headers_say(node, flag, fields):
    assert call(node, PUT, framed(gzip.compress(A_PUT), flag), **fields)["grpc-status"] == "13"


@pytest.mark.parametrize("content_type, status", [
    ("application/grpc+proto", "200"), ("application/grpc;charset=utf-8", "200"), ("application/json", "415"),
    ("application/grpc-web", "415"), ("", "415")])
def test_what_is_not_grpc_gets_415(node, content_type, status):
    answer = call(node, PUT, framed(A_PUT), content_type=content_type)
    assert (answer[":status"], answer["grpc-status"] == "0") == (status, status == "200")


@pytest.mark.parametrize("method", ["GET", "PUT"])
def test_only_post_makes_a_call(node, method):
    answer = call(node, PUT, framed(b"\x0a\x05other"), method)
    assert (answer[":status"], answer.get("allow")) == ("405", "POST")
    assert node.client.get(b"other") is None


@pytest.mark.parametrize("timeout", ["5", "5s", "-1S", "S"])
def test_a_malformed_timeout_is_refused(node, timeout):
    answer = call(node, PUT, framed(A_PUT), grpc_timeout=timeout)
    assert answer["grpc-status"] == "13" and "grpc-timeout" in answer["grpc-message"]


@pytest.mark.parametrize("path, request_", [
    (WATCH, A_WATCH), ("/v3electionpb.Election/Observe", b"\x0a\x01e"), ("/grpc.health.v1.Health/Watch", b"")])
def test_a_stream_ends_with_deadline_exceeded(node, path, request_):
    assert call(node, path, framed(request_), grpc_timeout="50m")["grpc-status"] == "4"


@pytest.mark.parametrize("path", [
    PUT, WATCH, "/etcdserverpb.Maintenance/Snapshot", "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"])
def test_bytes_that_are_no_message_are_an_internal_error(node, path):
    assert call(node, path, framed(b"\x0a\x7f"))["grpc-status"] == "13"


@pytest.mark.parametrize("last_stream", [0, 1, 2147483647])
def test_a_clients_goaway_is_no_error_and_its_calls_are_answered(make_cluster, last_stream):
    (node,) = make_cluster(1).start().nodes
    goaway = raw_grpc.frame(7, last_stream.to_bytes(4, "big") + bytes(4) + b"client transport shutdown", 0)
    with raw_grpc.RawGrpc(node) as client:
        client.send(raw_grpc.begin(1, PUT.encode()) + goaway
                    + raw_grpc.frame(raw_grpc.DATA, framed(A_PUT), 1, raw_grpc.END_STREAM))
        wait_until(client.closed.is_set, "the connection ends after its last call")
        assert client.ended == {1}
    assert node.client.get(b"k") == b"v"
    assert "PROTOCOL_ERROR" not in node.log_text()
