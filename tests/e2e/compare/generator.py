"""Makes a random sequence of steps from a seed. It knows every method, and looks at no answer."""

import itertools
from collections.abc import Callable

from compare import own_rules
from compare.arguments import LEASES, PREFIXES, QUEUES, Arguments
from compare.calls import NO_SUCH_ENUM, Call, FieldOf, Fields, Revision, call
from compare.rest import put_if
from compare.steps import Burst, CloseWatches, LoggedIn, Step
from harness.client import prefix_end

_RANDOM_STEPS = 300
_NO_MEMBER = 0x1234
_EVERYTHING = {"key": b"\0", "range_end": b"\0"}
_PASSWORD = "first password"
_LONG_TTL = 7200


def _user(a: Arguments) -> str:
    return a.one_of("u", "u", "u", "v", "v", "é") if a.chance(0.95) else ""


def _role(a: Arguments) -> str:
    return a.one_of("r", "r", "r", "s", "s", "é") if a.chance(0.95) else ""


def _password(a: Arguments) -> str:
    return _PASSWORD if a.chance(0.9) else "second password"


def _permitted(a: Arguments) -> Fields:
    prefix = a.one_of(*PREFIXES, b"lock/", b"vote/")
    return {"key": prefix, "range_end": prefix_end(prefix)} if a.chance(0.7) else a.span()


def _claim(a: Arguments) -> Fields:
    return {"name": a.choice(QUEUES), "lease": a.lease()}


def _leader(a: Arguments) -> Fields:
    claim = _claim(a)
    key = b"%s/%x" % (claim["name"], claim["lease"])
    revision = FieldOf(key, "create_revision") if a.chance(0.9) else a.revision()
    return a.some(0.97, leader=claim | {"key": key, "rev": revision})


def _rule(a: Arguments) -> Fields:
    quota = {"prefix": a.one_of(b"b/", b"a/1", b"my")} | a.some(
        0.7, max_bytes=own_rules.GENEROUS, max_keys=100_000) | a.some(0.2, warn_only=True)
    limit = {"kind": a.one_of("USER", "CERTIFICATE"), "name": _user(a)} | a.some(
        0.7, requests_per_second=1_000_000, bytes_per_second=1 << 30)
    return {"rule": a.one_of({"quota": quota}, {"quota": quota}, {"client_limit": limit})} | a.some(0.3, remove=True)


def _watch(a: Arguments) -> list[Fields]:
    """The last request creates a watch; see OpenWatch."""
    requests: list[Fields] = []
    if a.chance(0.3):
        named = {"create_request": a.span() | {"watch_id": 7}}
        requests += a.one_of([named, named], [named, {"cancel_request": {"watch_id": a.one_of(7, 7, 8)}}],
                             [named, {"progress_request": {}}], [{"create_request": a.watch()}])
    return [*requests, {"create_request": a.watch()}]


def _nothing(a: Arguments) -> Fields:
    return {}


def _no_member(a: Arguments) -> Fields:
    return {"ID": _NO_MEMBER}


# For each method: how often it is called, and its request or requests. partial_calls.py explains the harmless ones.
METHODS: dict[str, tuple[float, Callable[[Arguments], Fields | list[Fields]]]] = {
    "KV/Range": (50, Arguments.range),
    "KV/RangeStream": (10, Arguments.range),
    "KV/Put": (45, lambda a: a.put() if a.chance(0.999) else {"key": b"a/1", "value": bytes(1_700_000)}),
    "KV/DeleteRange": (12, Arguments.delete),
    "KV/Txn": (40, lambda a: a.txn() if a.chance(0.85) else put_if(a.chance(0.5), a.key(), a.value())),
    "KV/Compact": (2, lambda a: {"revision": a.revision()} | a.some(0.5, physical=True)),
    "Watch/Watch": (8, _watch),
    "Lease/LeaseGrant": (6, lambda a: {"ID": a.one_of(*LEASES, -1, 0), "TTL": a.one_of(
        _LONG_TTL, _LONG_TTL, _LONG_TTL, 3600, 9_000_000_000, 9_000_000_001, 1, 0, -1)}),
    "Lease/LeaseRevoke": (2, lambda a: {"ID": a.lease()}),
    "Lease/LeaseKeepAlive": (3, lambda a: [{"ID": a.lease()} for _ in range(a.one_of(1, 1, 3))]),
    "Lease/LeaseTimeToLive": (5, lambda a: {"ID": a.lease()} | a.some(0.7, keys=True)),
    "Lease/LeaseLeases": (2, _nothing),
    "Lock/Lock": (4, _claim),
    "Lock/Unlock": (2, lambda a: {"key": b"%s/%x" % (a.choice(QUEUES), a.lease()) if a.chance(0.8) else a.key()}),
    "Election/Campaign": (4, lambda a: _claim(a) | {"value": a.value()}),
    "Election/Proclaim": (4, lambda a: _leader(a) | {"value": a.value()}),
    "Election/Leader": (4, lambda a: {"name": a.one_of(*QUEUES, *QUEUES, b"")}),
    "Election/Observe": (1, lambda a: {"name": a.choice(QUEUES)}),
    "Election/Resign": (2, _leader),
    "Auth/AuthEnable": (0.3, _nothing),
    "Auth/AuthDisable": (0.3, _nothing),
    "Auth/AuthStatus": (0.5, _nothing),
    "Auth/Authenticate": (0.5, lambda a: {"name": _user(a), "password": _password(a)}),
    "Auth/UserAdd": (1.5, lambda a: {"name": _user(a), "options": a.some(0.15, no_password=True)}
                     | a.some(0.9, password=_password(a)) | a.some(0.05, hashedPassword="no hash")),
    "Auth/UserGet": (1, lambda a: {"name": _user(a)}),
    "Auth/UserList": (0.5, _nothing),
    "Auth/UserDelete": (0.4, lambda a: {"name": _user(a)}),
    "Auth/UserChangePassword": (0.5, lambda a: {"name": _user(a), "password": _password(a)}),
    "Auth/UserGrantRole": (2, lambda a: {"user": _user(a), "role": _role(a)}),
    "Auth/UserRevokeRole": (0.5, lambda a: {"name": _user(a), "role": _role(a)}),
    "Auth/RoleAdd": (1.5, lambda a: {"name": _role(a)}),
    "Auth/RoleGet": (1.5, lambda a: {"role": _role(a)}),
    "Auth/RoleList": (0.5, _nothing),
    "Auth/RoleDelete": (0.4, lambda a: {"role": _role(a)}),
    "Auth/RoleGrantPermission": (3, lambda a: {"name": _role(a), "perm": _permitted(a) | {
        "permType": a.one_of("READ", "WRITE", "READWRITE", "READWRITE")}}),
    "Auth/RoleRevokePermission": (1, lambda a: {"role": _role(a)} | _permitted(a)),
    "Cluster/MemberList": (0.5, lambda a: a.some(0.5, linearizable=True)),
    "Cluster/MemberAdd": (0.2, lambda a: {"peerURLs": a.one_of([], ["no URL"])} | a.some(0.5, isLearner=True)),
    "Cluster/MemberRemove": (0.2, _no_member),
    "Cluster/MemberUpdate": (0.2, lambda a: {"ID": _NO_MEMBER, "peerURLs": [a.one_of("http://127.0.0.1:1", "no URL")]}),
    "Cluster/MemberPromote": (0.2, _no_member),
    "Maintenance/Alarm": (0.5, lambda a: {"action": a.one_of("GET", "DEACTIVATE", NO_SUCH_ENUM),
                                          "alarm": a.one_of("NONE", "NOSPACE", "CORRUPT")}),
    "Maintenance/Status": (0.5, _nothing),
    "Maintenance/Defragment": (0.3, _nothing),
    "Maintenance/Hash": (0.5, _nothing),
    "Maintenance/HashKV": (2, lambda a: a.some(0.6, revision=a.revision())),
    "Maintenance/Snapshot": (0.1, _nothing),
    "Maintenance/MoveLeader": (0.2, lambda a: {"targetID": _NO_MEMBER}),
    "Maintenance/Downgrade": (0.1, lambda a: {"action": "VALIDATE", "version": "no version"}),
    "Monitor/Report": (0.2, _nothing),
    "Monitor/Overview": (0.2, _nothing),
    "Monitor/Log": (0.1, _nothing),
    "Monitor/Growth": (0.2, _nothing),
    "Activity/Recent": (0.3, lambda a: {"subject": a.one_of(*range(7), NO_SUCH_ENUM)}
                        | a.some(0.5, only_own=True, leases=[a.lease()])),
    "Activity/Space": (1.5, lambda a: a.some(0.5, prefix=a.choice(PREFIXES), depth=a.randrange(4), top=a.randrange(4))),
    "Activity/Locks": (1.5, lambda a: a.some(0.5, prefix=a.one_of(*QUEUES, *PREFIXES))),
    "Activity/Disconnect": (0.2, lambda a: {"kind": a.one_of("USER", "CERTIFICATE"), "name": a.one_of("nobody", "")}),
    "Activity/Limits": (0.5, _nothing),
    "Revisions/Raise": (0.2, lambda a: {"above": a.one_of(-1, 2**63 - 1)}),
    "Revisions/Copy": (0.2, lambda a: {"source": a.randrange(2), "after": 1}),
    "Revisions/ProtectCopy": (0.2, lambda a: {"source": a.randrange(2)}),
    "Revisions/At": (0.5, lambda a: {"time_ms": 2**50}),
    "Revisions/ParseTime": (0.2, lambda a: {"text": a.one_of("2025-01-05 14:03", "lunch"), "time_zone": "Asia/Tokyo"}),
    "Revisions/Times": (0.5, lambda a: {"revisions": [a.revision() for _ in range(a.randrange(4))]}),
    "Rules/Change": (1.5, _rule),
    "Rules/Quotas": (1.5, lambda a: a.some(0.5, serializable=True)),
    "Recovery/Heal": (0.2, lambda a: a.one_of({"id": _NO_MEMBER}, {"name": "nobody"})),
    "Recovery/BackUp": (0.2, lambda a: {"id": 1}),
    "Members/Preview": (0.2, lambda a: {"leaving": [_NO_MEMBER]}),
    "Sites/Change": (0.2, lambda a: {"set": {"site": "east", "members": {"ids": [_NO_MEMBER]}}}),
    "Upgrade/Finalize": (0.2, _nothing),
    "Health/Check": (0.2, lambda a: {"service": "no service"}),
    "Health/Watch": (0.2, lambda a: {"service": "no service"}),
    "ServerReflection/ServerReflectionInfo": (0.1, lambda a: a.one_of(
        {"list_services": "*"}, {"file_containing_symbol": "no.symbol"})),
}
_NAMES = list(METHODS)
_WEIGHTS = list(itertools.accumulate(weight for weight, _ in METHODS.values()))


def _call(a: Arguments, method: str = "") -> Call:
    method = method or a.choices(_NAMES, cum_weights=_WEIGHTS)[0]
    requests = METHODS[method][1](a)
    return Call(method, tuple(requests) if isinstance(requests, list) else (requests,))


def _as_step(planned: Call) -> Step:
    needs_logins = planned.method in ("Auth/AuthStatus", "Auth/Authenticate")
    return LoggedIn("", "", (planned,)) if needs_logins else planned


def _end_of_a_lease(a: Arguments) -> list[Step]:
    lease, prefix = a.choice(LEASES), a.choice(PREFIXES)
    keys = {"key": prefix, "range_end": prefix_end(prefix)}
    grant = call("Lease/LeaseGrant", ID=lease, TTL=_LONG_TTL)
    return [grant, call("KV/Txn", **a.fill(prefix, lease)),
            call("Watch/Watch", create_request=keys | a.some(0.5, prev_kv=True)), _call(a, "KV/Put"),
            call("Lease/LeaseRevoke", ID=lease), call("KV/Range", **keys),
            call("KV/Range", **keys, revision=Revision(-1), keys_only=True), grant]


def _election(a: Arguments) -> list[Step]:
    claim = {"name": a.choice(QUEUES), "lease": a.choice(LEASES)}
    key = b"%s/%x" % (claim["name"], claim["lease"])
    leader = claim | {"key": key, "rev": FieldOf(key, "create_revision")} | a.some(0.2, lease=0)
    return [call("Election/Campaign", **claim, value=a.value()), call("Election/Leader", name=claim["name"]),
            call("Election/Proclaim", leader=leader, value=a.value()), call("Election/Leader", name=claim["name"])]


def _burst(a: Arguments) -> list[Step]:
    key = b"a/%d" % a.randrange(3)
    writes = []
    for number in range(a.one_of(16, 24)):
        put = {"key": key, "value": b"%d" % number}
        writes.append(call("KV/Put", **put) if a.chance(0.8) else a.one_of(
            call("KV/Txn", success=[{"request_put": put}]), call("KV/DeleteRange", key=key),
            call("KV/DeleteRange", key=key, range_end=key + b"0", prev_kv=True)))
    return [call("KV/Put", key=b"large", value=a.randbytes(4000)),
            Burst(call("KV/Range", key=b"large"), tuple(writes)), call("KV/Range", key=key),
            call("KV/DeleteRange", key=b"large")]


def _other_user(a: Arguments) -> list[Step]:
    return [LoggedIn(_user(a), _password(a), tuple(_call(a) for _ in range(a.randint(4, 16))))]


def _revoked_permission(a: Arguments) -> list[Step]:
    role, keys = _role(a), _permitted(a)
    return [call("Auth/RoleGrantPermission", name=role, perm=keys | {"permType": "READWRITE"}), *_other_user(a),
            call("Auth/RoleRevokePermission", role=role, **keys), call("Auth/RoleGet", role=role), *_other_user(a)]


def _more_keys(a: Arguments) -> list[Step]:
    return [call("KV/Txn", **a.fill(a.choice(PREFIXES), a.one_of(0, a.lease())))]


# Steps that belong together, and how many times each group is in a sequence.
_STORIES: tuple[tuple[int, Callable[[Arguments], list[Step]]], ...] = (
    (2, _end_of_a_lease), (1, _election), (1, _burst), (3, _other_user), (1, _revoked_permission), (5, _more_keys),
    (3, lambda a: [CloseWatches()]))


def sequence(seed: int) -> list[Step]:
    a = Arguments(seed)
    groups = [[_as_step(_call(a))] for _ in range(_RANDOM_STEPS)]
    # However rare a method is, any six seeds in a row call it as root.
    groups += [[_as_step(_call(a, method))] for method in _NAMES[seed % 6::6]]
    groups += [story(a) for count, story in _STORIES for _ in range(count)]
    a.shuffle(groups)
    first: list[Step] = [call("Lease/LeaseGrant", ID=lease, TTL=_LONG_TTL) for lease in LEASES]
    first += [call("Auth/UserAdd", name="u", password=_PASSWORD, options={}), call("Auth/RoleAdd", name="r"),
              call("Auth/UserGrantRole", user="u", role="r"), call("Auth/UserRevokeRole", name="u", role="r"),
              call("Auth/UserGrantRole", user="u", role="r")]
    first += [call("Auth/RoleGrantPermission", name="r", perm=keys | {"permType": "READWRITE"})
              for keys in (_permitted(a), a.one_of(_EVERYTHING, {"key": b"a", "range_end": b"m"}, _permitted(a)))]
    return [*first, *itertools.chain.from_iterable(groups), call("KV/Range", **_EVERYTHING)]
