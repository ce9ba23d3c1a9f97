"""Requests that are made to end a node. Each must get an answer, and the node must start again."""

import collections
import contextlib
import os
import random

import grpc
import pytest
from harness import random_requests, raw_grpc
from harness.auth import OK, outcome
from harness.client import op_range, op_txn
from harness.gateway import ask, b64
from harness.messages import api_paths, message, messages_of
from harness.raw_http import RawConnection

pytestmark = pytest.mark.raftkv_only

_REFLECTION = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
_SEED = int(os.environ.get("RAFTKV_SEED", 1))
_ROUNDS = int(os.environ.get("RAFTKV_ROUNDS", 60))


@pytest.fixture
def node(make_cluster):
    """A single node, which must be able to replay its log after the test."""
    (node,) = make_cluster(1, bcrypt_cost=4).start().nodes
    yield node
    node.client.put(b"alive", b"1")
    node.kill()
    node.start().wait_ready()
    assert node.client.get(b"alive") == b"1"


def test_a_deeply_nested_transaction_is_refused(node):
    """The answer is nested deeper than the request, and a session parses it for a repetition."""
    op = op_range(b"k")
    for _ in range(49):
        op = op_txn(success=[op])
    client = node.client.with_metadata(("raftkv-client", "c"), ("raftkv-sequence", "1"))
    for _ in range(2):
        assert "nested at most 25" in outcome(client.txn, (), [op])


@pytest.mark.parametrize("levels, status", [(25, 200), (26, 400), (32, 400)])
def test_the_answer_to_a_nested_transaction_has_a_json_form(node, levels, status):
    node.client.put(b"k", b"v")
    txn = {"success": [{"request_range": {"key": b64(b"k")}}]}
    for _ in range(levels):
        txn = {"success": [{"request_txn": txn}]}
    assert ask(node, "/v3/kv/txn", txn).status == status


def test_unknown_fields_that_a_command_would_nest_too_deeply_are_refused(node):
    def add_role(levels):
        groups = b"\x7b" * levels + b"\x7c" * levels
        return outcome(node.client.raw, "/etcdserverpb.Auth/RoleAdd", b"\x0a\x01r" + groups)

    assert add_role(100) == "3 raftkv: the request is malformed or nested too deeply"
    assert add_role(1) == OK


@pytest.mark.parametrize("path", ["/v3/watch", "/v3/lock/lock", "/v3/kv/range"])
def test_json_that_is_hard_to_parse_is_refused(node, path):
    for body in ('{"key": 1e999}', "[" * 500_000 + "]" * 500_000,
                 '{"a":' * 100_000 + "1" + "}" * 100_000):
        assert ask(node, path, body).status == 400


def test_a_body_with_very_many_requests_is_refused(node):
    assert "at most 1000 requests" in ask(node, "/v3/watch", "{}" * 700_000).json()["error"]


def test_a_stream_with_an_empty_chunked_body_is_answered(node):
    with RawConnection(node) as connection:
        connection.send(b"POST /v3/lease/keepalive HTTP/1.1\r\nHost: localhost\r\n"
                        b"Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n")
        assert connection.socket.recv(12) == b"HTTP/1.1 200"


def test_clients_of_streams_leave_at_once(node):
    """Their answers are still being made. Only `make asan` shows a use of freed memory reliably."""
    for body in 300 * (b"x", b'{"create_request": {"key": "YQ=="}}'):
        with RawConnection(node) as connection:
            connection.send(b"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\n"
                            b"Content-Length: %d\r\n\r\n%s" % (len(body), body))


def test_lists_in_lists_are_refused_before_they_take_time(node):
    """Protobuf takes them for one list, and goes through all levels for each element."""
    body = '{"success":' + "[" * 350_000 + "{}," * 250_000 + "{}" + "]" * 350_000 + "}"
    assert "can't be a list" in ask(node, "/v3/kv/txn", body).json()["error"]
    assert "nested too deeply" in ask(node, "/v3/kv/range", body).json()["error"]


def test_the_answer_to_head_has_no_body(node):
    with RawConnection(node) as connection:
        connection.send(b"HEAD /v3/kv/range HTTP/1.1\r\nHost: localhost\r\n"
                        b"Connection: close\r\n\r\n")
        answer = connection.socket.makefile("rb").read()
        assert answer.startswith(b"HTTP/1.1 405") and answer.endswith(b"\r\n\r\n")


def test_reflection_does_not_search_for_an_endless_name(node):
    """Protobuf would look up the part before each dot, on the thread that also runs Raft."""
    request = message("grpc.reflection.v1alpha.ServerReflectionRequest")
    answer = node.client.raw(_REFLECTION,
                             request(file_containing_symbol="." * 1_000_000).SerializeToString())
    assert b"not found" in answer


def test_clients_of_reflection_leave_while_an_answer_waits(node):
    """Only `make asan` shows a use of freed memory reliably."""
    list_services = raw_grpc.prefix(3) + b"\x3a\x01*"
    with raw_grpc.RawGrpc(node) as client:
        client.send(raw_grpc.frame(raw_grpc.SETTINGS, b"\0\4" + bytes(4), 0))  # a window of 0
        for stream in range(1, 400, 2):
            client.send(raw_grpc.begin(stream, _REFLECTION.encode())
                        + raw_grpc.frame(raw_grpc.DATA, 2 * list_services, stream))
            client.ping()
            client.send(raw_grpc.frame(raw_grpc.RESET, (8).to_bytes(4, "big"), stream))
        client.ping()


@pytest.mark.deadline(60 + _ROUNDS)
def test_random_requests_with_extreme_values(node):
    print(f"replay: RAFTKV_SEED={_SEED} RAFTKV_ROUNDS={_ROUNDS} "
          "/usr/bin/python3 -m pytest tests/e2e/api/test_hostile_requests.py -k random")
    rng = random.Random(_SEED)
    methods = {path: messages_of(path)[0] for path in api_paths()}
    # After these the node would refuse most other requests.
    del methods["/etcdserverpb.Auth/AuthEnable"], methods["/etcdserverpb.Maintenance/Alarm"]
    streams = collections.deque()
    answered = set()
    for number in range(_ROUNDS):
        for path in rng.sample(sorted(methods), len(methods)):
            request = random_requests.fill(methods[path](), rng).SerializeToString()
            session = (("raftkv-client", "c"), ("raftkv-sequence", str(number + 1)))
            # On the wire every call is a stream. Those that wait stay open during later ones.
            call = node.client.channel.unary_stream(path)(
                request, metadata=session if rng.random() < 0.2 else ())
            if path.endswith(("/Watch", "/Lock", "/Campaign", "/Observe")):
                streams.append(call)
                if len(streams) > 20:
                    streams.popleft().cancel()
                continue
            with contextlib.suppress(grpc.RpcError):
                if list(call):
                    answered.add(path)
            assert node.running, f"it ended in round {number}, at {path}"
    for call in streams:
        call.cancel()
    assert len(answered) > len(methods) / 2, "most requests were refused, which shows little"
