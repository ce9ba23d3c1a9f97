"""Requests that take far more memory than their bytes keep a node within its limit, also on many processors."""

import threading

import grpc
import pytest
from harness import auth, gateway
from harness.client import RpcFailed, op_put
from memory_limit import MARKS, RANDOM, TOO_MANY, assert_peak_below, at_once, field, limited_node

pytestmark = MARKS

READ = field(2, field(1, field(1, b"k")))  # a transaction's operation
TOO_LONG = "etcdserver: too many operations in txn request"


def nested(txn, *widths):
    for width in widths:
        txn = field(2, field(4, txn)) * width
    return txn


def outcomes(node, method, request, clients=16, **options):
    together = threading.Barrier(clients)

    def send(_):
        with node.connect() as client:
            together.wait()
            try:
                client.channel.unary_unary(f"/etcdserverpb.{method}")(request, 200, wait_for_ready=True, **options)
            except grpc.RpcError as error:
                return error.details()
            return "OK"

    return set(at_once(clients, send))


@pytest.mark.insecure("needs a client without a login")
def test_strangers_get_the_usual_errors_for_huge_transactions(make_cluster):
    node = limited_node(make_cluster, 16).start().wait_ready()
    auth.enable(node.client)
    assert outcomes(node, "KV/Txn", READ * 200_000) == {TOO_LONG}
    assert outcomes(node, "KV/Txn", nested(READ * 200_000, 1), 4, compression=grpc.Compression.Gzip) == {TOO_LONG}
    assert outcomes(node, "KV/Txn", nested(field(1) * 30, 30, 30, 30), 4) == {"etcdserver: key is not provided"}
    assert outcomes(node, "KV/Txn", READ * 200_000 + b"\x12", 4) == {"raftkv: the request is not a valid message"}
    assert_peak_below(node)


@pytest.mark.parametrize("last", [b"", pytest.param(field(2, field(2, field(1, b"put"))), marks=pytest.mark.quiet)],
                         ids=["reads", "writes"])
def test_the_largest_permitted_transaction_is_served_for_some_of_many_clients(make_cluster, last):
    node = limited_node(make_cluster, 64).start().wait_ready()
    told = outcomes(node, "KV/Txn", nested(READ * 60, 30, 12, 10) + last)
    assert_peak_below(node)
    assert told - {TOO_MANY} == {"OK"}


def test_empty_and_unknown_fields_count_in_any_method(make_cluster):
    node = limited_node(make_cluster, 16).start().wait_ready()
    for method, request in [("Cluster/MemberAdd", field(1) * 700_000), ("Cluster/MemberUpdate", field(2) * 700_000),
                            ("KV/Range", field(15) * 700_000), ("Lease/LeaseKeepAlive", field(15) * 500_000)]:
        (alone,) = outcomes(node, method, request[:20], 1)
        assert outcomes(node, method, request) - {TOO_MANY} == {alone}
    assert_peak_below(node)


def test_json_that_is_much_smaller_than_its_parsed_form(make_cluster):
    limit = 96 << 20
    node = limited_node(make_cluster, limit=limit).start().wait_ready()
    empties = ",".join(["{}"] * 700_000)

    def errors(body):
        return set(at_once(2, lambda _: gateway.ask(node, "/v3/kv/txn", body, timeout_s=200).json()["error"]))

    assert errors('{"compare":[%s]}' % empties) == {TOO_LONG}
    assert errors('{"Compare":[%s]}' % empties) <= {TOO_LONG, TOO_MANY}
    gateway.get(node, "/v3/lease/keepalive", '{"unknown":[%s]}' % empties, timeout_s=200)
    assert_peak_below(node, limit)


@pytest.mark.parametrize("processors", [pytest.param(16, marks=pytest.mark.quiet), 64])
def test_many_connections_read_pages_and_put_large_values(make_cluster, processors):
    node = limited_node(make_cluster, processors).start().wait_ready()
    for first in range(0, 5000, 100):
        node.client.txn(success=[op_put(b"pods/%04d" % n, RANDOM[n:n + 6000]) for n in range(first, first + 100)])

    def work(number):
        done = 0
        with node.connect(200) as client:
            for _ in range(8):
                try:
                    assert len(client.range(b"pods/%04d" % (number * 70), range_end=b"pods0", limit=150).kvs) == 150
                    client.put(b"large/%d" % number, RANDOM[:1_000_000])
                    done += 1
                except RpcFailed as error:
                    assert error.text == TOO_MANY
        return done

    assert sum(at_once(64, work)) >= 8
    assert_peak_below(node)
