"""The requests that are measured on the store of stores.py. Each fails unless its answer is right."""

import base64
import contextlib
import dataclasses
import itertools
import json
from collections.abc import Callable, Iterator
from typing import Any

from harness.watch import WatchStream
from k8s import lists
from k8s.data import Span
from k8s.server import TIMEOUT_S

from aging.caller import PASSWORD, Caller, expect
from aging.stores import CANDIDATE_LEASE, COUNTED, HOT, LEASE, OTHER_LEASES, QUEUE, VALUE, numbered

_KEY = b"%08x" % 500
_SEQUENCE = itertools.count(1)


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    request: Callable[[Any], object]  # takes what `prepare` gives
    target: float = 1  # over etcd's
    needs_root: bool = False
    is_ours: bool = False  # etcd has no such request
    prepare: Callable[[Caller], contextlib.AbstractContextManager[Any]] = contextlib.nullcontext


def _bounds(span: Span) -> dict[str, bytes]:
    return {"key": span.begin, "range_end": span.end}


def _range(span: Span, keys: int, **fields: object) -> Callable[[Caller], None]:
    return lambda call: expect("keys", len(call("Range", **_bounds(span), **fields).kvs), keys)


def _put_and_delete(call: Caller, end: bytes = b"") -> None:
    call("Put", key=b"lock/", value=VALUE)
    expect("deleted", call("DeleteRange", key=b"lock/", range_end=end).deleted, 1)


def _compare_and_put(call: Caller, span: Span) -> None:
    answer = call("Txn", compare=[{**_bounds(span), "result": "GREATER", "target": "MOD", "mod_revision": 0}],
                  success=[{"request_put": {"key": _KEY, "value": VALUE}}])
    expect("succeeded", answer.succeeded, True)


def _put_and_count(call: Caller) -> None:
    answer = call("Txn", success=[{"request_put": {"key": b"counted/00000", "value": VALUE}},
                                  {"request_range": {**_bounds(COUNTED), "count_only": True}}])
    expect("count", answer.responses[1].response_range.count, COUNTED.keys)


def _short_lease(call: Caller) -> None:
    lease = call("LeaseGrant", TTL=60).ID
    call("Put", key=b"lock/", lease=lease)
    call("LeaseRevoke", ID=lease)


def _renew(call: Caller) -> None:
    expect("renewals", sum(one.TTL > 0 for one in call.stream("LeaseKeepAlive", [{"ID": LEASE}] * 10)), 10)


def _watch_a_put(call: Caller) -> None:
    with WatchStream(call.client) as watch:
        watch.create(HOT.begin, HOT.end, prev_kv=True)
        call("Put", key=_KEY, value=VALUE)
        expect("previous key", watch.next(TIMEOUT_S).events[0].prev_kv.key, _KEY)


@contextlib.contextmanager
def _observers(call: Caller) -> Iterator[Callable[[], None]]:
    leader = call("Campaign", name=b"election", lease=CANDIDATE_LEASE).leader
    streams = [call.stream("Observe", [{"name": b"election"}], timeout_s=10) for _ in range(100)]
    for stream in streams:
        next(stream)

    def proclaim() -> None:
        values = [b"%d" % next(_SEQUENCE) for _ in range(20)]
        for value in values:
            call("Proclaim", leader=leader, value=value)
        for stream in streams:
            for value in values:
                expect("an observer's value", next(stream).kv.value, value)

    yield proclaim
    for stream in streams:
        stream.cancel()


def _gateway(call: Caller) -> None:
    body = json.dumps({name: base64.b64encode(key).decode() for name, key in _bounds(QUEUE).items()})
    expect("keys", len(json.loads(call.http("/v3/kv/range", body))["kvs"]), QUEUE.keys)


PRESENT = {
    "get": Row("get", _range(Span(_KEY, b"", 1), 1)),
    "get-deleted": Row("get a deleted key", _range(Span(b"lock/1", b"", 0), 0)),
    "list-10": Row("list 10 keys", _range(numbered(10), 10), target=0.5),
    "list-100": Row("list 100 keys among deleted ones", _range(QUEUE, 100), target=0.5),
    "list-1000": Row("list 1,000 keys", _range(HOT, 1000)),
    "keys-only": Row("list 1,000 keys with `keys_only`", _range(HOT, 1000, keys_only=True)),
    "limit": Row("the first 10 of 1,000 keys", _range(HOT, 10, limit=10), target=0.5),
    "count": Row("count 1,000 keys", lambda call: lists.count(call.client, HOT)),
    "sort": Row("the newest of 1,000 keys", _range(HOT, 1, limit=1, sort_order="DESCEND", sort_target="MOD")),
    "pages": Row("1,000 keys in pages of 100", lambda call: lists.in_pages(call.client, HOT, 100)),
    "stream": Row("1,000 keys by RangeStream", lambda call: expect("keys", sum(
        len(one.range_response.kvs) for one in call.stream("RangeStream", [_bounds(HOT)])), HOT.keys), is_ours=True),
    "read-txn": Row("a transaction that lists 100 keys",
                    lambda call: call("Txn", success=[{"request_range": _bounds(QUEUE)}])),
    "gateway": Row("list 100 keys by the JSON gateway", _gateway),
    "rest": Row("list 100 keys by REST", lambda call: call.http("/v1/kv?prefix=queue/"), is_ours=True),
    "put": Row("put with `prev_kv`", lambda call: call("Put", key=_KEY, value=VALUE, prev_kv=True)),
    "put-lease": Row("put with a lease", lambda call: call("Put", key=b"session/0", value=VALUE, lease=LEASE)),
    "session": Row("put in a new session", lambda call: call.client.put(
        _KEY, VALUE, session=(str(next(_SEQUENCE)), 1)), is_ours=True),
    "delete": Row("put and delete", _put_and_delete),
    "delete-prefix": Row("put, and delete its prefix", lambda call: _put_and_delete(call, b"lock0")),
    "compare": Row("compare and put", lambda call: _compare_and_put(call, Span(_KEY, b"", 1))),
    "compare-range": Row("compare 100 keys and put", lambda call: _compare_and_put(call, QUEUE)),
    "put-count": Row("a transaction that puts and counts 10,000 keys", _put_and_count),
    "watch": Row("a new watch, and its first event", _watch_a_put),
    "lease": Row("grant a lease, put and revoke", _short_lease),
    "renew": Row("renew a lease ten times", _renew),
    "lease-keys": Row("list a lease's keys",
                      lambda call: expect("keys", len(call("LeaseTimeToLive", ID=LEASE, keys=True).keys), 10)),
    "leases": Row("list the leases", lambda call: expect("leases", len(call("LeaseLeases").leases), 2 + OTHER_LEASES)),
    "lock": Row("Lock and Unlock",
                lambda call: call("Unlock", key=call("Lock", name=b"lock", lease=LEASE).key), target=0.5),
    "campaign": Row("Campaign and Resign",
                    lambda call: call("Resign", leader=call("Campaign", name=b"lock", lease=LEASE).leader), target=0.5),
    "leader": Row("the leader among 500 candidates", lambda call: call("Leader", name=b"election")),
    "observe": Row("20 proclamations to 100 observers", lambda proclaim: proclaim(), prepare=_observers),
    "members": Row("list the members", lambda call: call("MemberList"), needs_root=True),
    "status": Row("Status", lambda call: call("Status"), needs_root=True),
    "alarms": Row("list the alarms", lambda call: call("Alarm"), needs_root=True),
    "roles": Row("list the roles", lambda call: expect("roles", len(call("RoleList").roles), 2), needs_root=True),
    "role": Row("add and delete a role",
                lambda call: (call("RoleAdd", name="new"), call("RoleDelete", role="new")), needs_root=True),
    "login": Row("log in again", lambda call: call("Authenticate", name="user", password=PASSWORD), needs_root=True),
}

# These read all that is stored, so they cost more as the history grows.
WHOLE = {
    "hash": Row("HashKV", lambda call: call("HashKV"), needs_root=True),
    "snapshot": Row("`etcdctl snapshot save`", lambda call: sum(len(one.blob) for one in call.stream("Snapshot", [{}])),
                    target=3, needs_root=True),
}


def past(revision: int, changes: int) -> dict[str, Row]:
    """Returns the rows about the past, for a store whose last `changes` up to `revision` were of the hot keys."""
    def watch(call: Caller, prev_kv: bool = False) -> None:
        with WatchStream(call.client) as stream:
            stream.create(HOT.begin, HOT.end, start_revision=revision - changes + 1, prev_kv=prev_kv)
            left = changes
            while left > 0:
                left -= len(stream.next(TIMEOUT_S).events)

    return {
        "old-get": Row("get at an old revision", _range(Span(_KEY, b"", 1), 1, revision=revision - changes)),
        "old-list": Row("list 10 keys at an old revision", _range(numbered(10), 10, revision=revision - changes)),
        "old-watch": Row(f"watch from {changes:,} changes back", watch),
        "old-watch-prev": Row(f"watch from {changes:,} changes back, with `prev_kv`",
                              lambda call: watch(call, prev_kv=True)),
    }
