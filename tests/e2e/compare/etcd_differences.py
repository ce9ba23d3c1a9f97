"""The one list of the ways in which etcd may answer otherwise than raftkv. It is tested with 3.4.23 and 3.5.30."""

import functools
from collections.abc import Callable
from typing import NamedTuple

from compare.calls import OK, ROOT, UNKNOWN, Answer, Call, Fields
from compare.partial_calls import without
from compare.setups import Version
from compare.ties import forget_order_of_ties

_NO_RIGHTS = ("permission denied", "user name is empty")


class Difference(NamedTuple):
    # Words from docs/use/differences-from-etcd.md. With `before`, they say what an old etcd does wrong instead.
    words: str
    methods: tuple[str, ...] = ()  # short names, or their beginnings
    before: Version = ()  # It applies only to versions of etcd before this one.
    # Given a call and raftkv's answer, says that etcd does not get the call. It must have changed nothing.
    is_not_sent: Callable[[Call, Answer], object] | None = None
    reduce: Callable[[Call, Answer], None] | None = None  # is applied to both answers
    reduce_pair: Callable[[Answer, Answer], None] | None = None  # is given raftkv's answer and etcd's

    def applies_to(self, etcd: Version) -> bool:
        return bool(etcd) and (not self.before or etcd < self.before)


def _always(sent: Call, ours: Answer) -> bool:
    return True


def _refused(*texts: str) -> Callable[[Call, Answer], bool]:
    return lambda _, ours: any(text in ours.text for text in texts)


def _has_no_login(sent: Call, _: Answer) -> bool:
    return not sent.user


def _is_not_root(sent: Call, _: Answer) -> bool:
    return sent.user != ROOT


def _is_refused_twice(sent: Call, ours: Answer) -> bool:
    is_invalid = sent.method == "Cluster/MemberAdd" or len(sent.fields.get("value", b"")) > 1 << 20
    return is_invalid and any(text in ours.text for text in _NO_RIGHTS)


def _lacks_rev(sent: Call, ours: Answer) -> bool:
    return ours.code != OK and "leader" in sent.fields and not sent.fields["leader"].get("rev")


def _reads_negative_revision(txn: Fields) -> bool:
    return any(each.get("request_range", {}).get("revision", 0) < 0
               or _reads_negative_revision(each.get("request_txn", {}))
               for each in [*txn.get("success", ()), *txn.get("failure", ())])


def _has_reversed_range(value: object) -> bool:
    if isinstance(value, list):
        return any(map(_has_reversed_range, value))
    return isinstance(value, dict) and (b"\0" < value.get("range_end", b"") <= value.get("key", b"")
                                        or any(map(_has_reversed_range, value.values())))


def _hashes_compact_revision(sent: Call, ours: Answer) -> bool:
    return any(sent.fields.get("revision") == each.compact_revision for each in ours.messages)


def _sort_leases(_: Call, answer: Answer) -> None:
    for message in answer.messages:
        message.leases.sort(key=lambda lease: lease.ID)


def _sort_keys(_: Call, answer: Answer) -> None:
    for message in answer.messages:
        message.keys.sort()


def _sort_permissions(_: Call, answer: Answer) -> None:
    for message in answer.messages:
        message.perm.sort(key=lambda each: (each.key, each.range_end))


def _code_of_no_rights(_: Call, answer: Answer) -> None:
    reason = answer.text.rpartition(": ")[2]
    if reason in _NO_RIGHTS:
        answer.code, answer.text = UNKNOWN, reason


def _open_ended_watch(sent: Call, answer: Answer) -> None:
    if sent.user != ROOT and any(each.get("create_request", {}).get("range_end") == b"\0" for each in sent.requests):
        answer.messages = []


def _reversed_watch(sent: Call, answer: Answer) -> None:
    if sent.user != ROOT and _has_reversed_range(list(sent.requests)):
        answer.messages = []


def _put_and_deleted(ours: Answer, theirs: Answer) -> None:
    for our_message, their_message in zip(ours.messages, theirs.messages):
        for our_event, their_event in zip(our_message.events, their_message.events):
            if our_event.prev_kv.mod_revision == our_event.kv.mod_revision:
                our_event.ClearField("prev_kv")
                their_event.ClearField("prev_kv")


def _lost_deletions(ours: Answer, theirs: Answer) -> None:
    for our_message, their_message in zip(ours.messages, theirs.messages):
        events = our_message.events
        first = events[0].kv.mod_revision if events else 0
        if not any(each.type == each.DELETE and each.kv.mod_revision == first for each in their_message.events):
            for number in reversed(range(len(events))):
                if events[number].type == events[number].DELETE and events[number].kv.mod_revision == first:
                    del events[number]


def _no_text(_: Call, answer: Answer) -> None:
    answer.text = ""


# steps.py and `translated` make up for these, so that etcd comes to the same state.
ORDER_OF_WRITES = Difference("etcd may apply them in any order")
SECOND_CLAIM = Difference("writes that key again")
PROCLAIM_WITHOUT_LEASE = Difference("`Proclaim` without a lease keeps the leader's lease")
SECOND_GRANT = Difference("etcd can keep both")
NO_PASSWORD = Difference("a user who has no password", ("Auth/UserAdd",))
REVERSED_RANGE = Difference(
    "A range that ends before it begins", ("KV/",),
    is_not_sent=lambda sent, ours: sent.user != ROOT and ours.code != OK and _has_reversed_range(sent.fields))
NO_RANGE_STREAM = Difference("It has no RangeStream, so it gets a Range, which refuses less.", ("KV/RangeStream",),
                             (3, 7), is_not_sent=_refused("RangeStream does not support"))

DIFFERENCES = (
    ORDER_OF_WRITES, SECOND_CLAIM, SECOND_GRANT, PROCLAIM_WITHOUT_LEASE, NO_PASSWORD, REVERSED_RANGE, NO_RANGE_STREAM,

    # What is missing or added.
    Difference("lacks the v2 API and `Maintenance.Downgrade`", ("Maintenance/Downgrade",), is_not_sent=_always),
    Difference("gRPC reflection, and gRPC services of its own", (
        "ServerReflection/", "Monitor/", "Activity/", "Revisions/", "Rules/", "Recovery/", "Sites/", "Upgrade/",
        "Members/"), is_not_sent=_always),

    # What raftkv refuses.
    Difference("an unknown enum number in a compare, in a watch's filters or in an alarm",
               ("KV/Txn", "Maintenance/Alarm"), is_not_sent=_refused("its enum has no such value")),
    Difference("a compare whose operand does not belong to its target", ("KV/Txn",),
               is_not_sent=_refused("set the target that goes with it")),
    Difference("a `password` together with `hashedPassword` or `no_password`", ("Auth/User",),
               is_not_sent=_refused("not both", "give no password")),
    Difference("a `hashedPassword` that is not a bcrypt hash", ("Auth/User",),
               is_not_sent=lambda sent, ours: ours.code != OK and "hashedPassword" in sent.fields),
    Difference("`Proclaim` without `rev` is refused", ("Election/Proclaim",), is_not_sent=_lacks_rev),
    Difference("a negative revision, even in a branch that does not run", ("KV/Txn",),
               is_not_sent=lambda sent, ours: "compacted" in ours.text and _reads_negative_revision(sent.fields)),
    Difference("`MemberUpdate` checks the URLs", ("Cluster/MemberUpdate",), is_not_sent=_refused("URLs are invalid")),

    # Calls that behave differently.
    Difference("A node reports etcd's version", ("Maintenance/Status",), reduce=without("version", "storageVersion")),
    Difference("`HashKV` covers only live keys", ("Maintenance/Hash",), reduce=without("hash")),
    Difference("At the compact revision itself, etcd names the compaction before", ("Maintenance/HashKV",),
               is_not_sent=_hashes_compact_revision),
    Difference("it still answers for the revisions of its last compactions", ("Maintenance/HashKV",),
               is_not_sent=_refused("has been compacted")),
    Difference("A transaction may put a key and then delete it", ("Watch/",), reduce_pair=_put_and_deleted),
    Difference("Keys that tie in a sorted range", ("KV/Range", "KV/Txn"), reduce=forget_order_of_ties),
    Difference("`LeaseLeases` lists leases by their ids", ("Lease/LeaseLeases",), reduce=_sort_leases),
    Difference("`LeaseTimeToLive` sorts the keys", ("Lease/LeaseTimeToLive",), reduce=_sort_keys),
    Difference("`MemberList` and `Defragment` have a header", ("Cluster/MemberList", "Maintenance/Defragment"),
               reduce=without("header")),
    Difference("another text for an unknown service", ("Health/Check",), reduce=_no_text),

    # Logins and permissions.
    Difference("`AuthStatus` and `MemberList` need no login", ("Auth/AuthStatus", "Cluster/MemberList"),
               is_not_sent=_is_not_root),
    Difference("any user may call `Status`", ("Maintenance/Status",), is_not_sent=_is_not_root),
    Difference("Even an empty transaction needs a login", ("KV/Txn",), is_not_sent=_has_no_login),
    Difference("raftkv checks the login before the arguments",
               ("Cluster/", "Election/Proclaim", "Election/Resign", "Auth/UserGet"),
               is_not_sent=_refused("user name is empty")),
    Difference("raftkv checks the login before the arguments", ("Lock/Unlock",),
               is_not_sent=lambda sent, ours: "user name is empty" in ours.text and not sent.fields.get("key")),
    Difference("and permissions before the size of a request or the URLs of a new member",
               ("KV/Put", "Cluster/MemberAdd"), is_not_sent=_is_refused_twice),
    Difference("A range that ends before it begins", ("Watch/",), reduce=_reversed_watch),
    Difference("etcd gives those errors the code UNKNOWN", ("Lock/", "Election/", "Maintenance/"),
               reduce=_code_of_no_rights),
    Difference("ends `Observe` without an error", ("Election/Observe",), is_not_sent=_refused(*_NO_RIGHTS)),
    Difference("`RoleGet` sorts permissions", ("Auth/RoleGet",), reduce=_sort_permissions),
    Difference("A watch of all keys from some key on", ("Watch/",), reduce=_open_ended_watch),

    # Bugs and gaps of old versions.
    Difference("A watch from the compact revision misses the deletions in it.", ("Watch/",), (3, 5, 30),
               reduce_pair=_lost_deletions),
    Difference("It ignores an unknown sort order, and crashes on an unknown sort target.", ("KV/",), (3, 6),
               is_not_sent=_refused("invalid sort option")),
    Difference("HashKV does not name its revision.", ("Maintenance/HashKV",), (3, 6), reduce=without("hash_revision")),
    Difference("It checks too few rights for leases, nested transactions and maintenance.",
               ("Lease/", "KV/Put", "KV/Txn", "KV/Compact", "Lock/Lock", "Election/", "Maintenance/"), (3, 5, 30),
               is_not_sent=_refused(*_NO_RIGHTS)),
    Difference("It grants permissions on ranges that are not valid.", ("Auth/RoleGrantPermission",), (3, 5),
               is_not_sent=_refused("invalid auth management")),
    Difference("Alarm has no header.", ("Maintenance/Alarm",), (3, 5), reduce=without("header")),
    Difference("It has no AuthStatus.", ("Auth/AuthStatus",), (3, 5), is_not_sent=_always),
)


@functools.cache
def _for(etcd: Version, method: str) -> list[Difference]:
    return [each for each in DIFFERENCES if each.applies_to(etcd) and method.startswith(each.methods)]


def is_not_sent(etcd: Version, sent: Call, ours: Answer) -> bool:
    return any(each.is_not_sent and each.is_not_sent(sent, ours) for each in _for(etcd, sent.method))


def translated(etcd: Version, sent: Call) -> Call:
    if sent.method == "KV/RangeStream" and NO_RANGE_STREAM.applies_to(etcd):
        sent = sent._replace(method="KV/Range")
    if sent.user != ROOT and REVERSED_RANGE in _for(etcd, sent.method) and _has_reversed_range(sent.fields):
        sent = sent._replace(user=ROOT)
    if NO_PASSWORD in _for(etcd, sent.method) and sent.fields["options"].get("no_password"):
        sent = sent._replace(requests=(sent.fields | {"options": {}, "password": "no sequence knows it"},))
    return sent


def reduce(etcd: Version, sent: Call, ours: Answer, theirs: Answer) -> None:
    for each in _for(etcd, sent.method):
        if each.reduce:
            each.reduce(sent, ours)
            each.reduce(sent, theirs)
    for each in reversed(_for(etcd, sent.method)):  # Lost events go first, so that the others line up.
        if each.reduce_pair:
            each.reduce_pair(ours, theirs)
