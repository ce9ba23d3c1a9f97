"""What is left out of an answer before it is compared with any other, and why. All else must be equal."""

from collections.abc import Callable
from typing import Any, NamedTuple

from compare import own_rules
from compare.calls import Answer, Call, Message


class Partial(NamedTuple):
    reason: str
    reduce: Callable[[Call, Answer], None] = lambda call, answer: None


def clear(message: Message, path: str) -> None:
    """Clears a field, such as "locks.holder.since_ms", also within lists."""
    name, _, rest = path.partition(".")
    field = message.DESCRIPTOR.fields_by_name[name]
    if not rest:
        message.ClearField(name)
    elif field.label == field.LABEL_REPEATED:
        for each in getattr(message, name):
            clear(each, rest)
    elif message.HasField(name):
        clear(getattr(message, name), rest)


def _each(change: Callable[[Any], object]) -> Callable[[Call, Answer], None]:
    def reduce(_: Call, answer: Answer) -> None:
        for message in answer.messages:
            change(message)
    return reduce


def without(*paths: str) -> Callable[[Call, Answer], None]:
    return _each(lambda message: [clear(message, path) for path in paths])


def _only(*names: str) -> Callable[[Call, Answer], None]:
    return _each(lambda message: [message.ClearField(field.name) for field, _ in message.ListFields()
                                  if field.name not in names])


def _join_pages(_: Call, answer: Answer) -> None:
    # In place of a stream, an older etcd gets a Range.
    pages = [getattr(message, "range_response", message) for message in answer.messages]
    for page in pages[1:]:
        pages[0].MergeFrom(page)
    answer.messages = pages[:1]


def _grant(sent: Call, answer: Answer) -> None:
    for message in [] if sent.fields.get("ID") else answer.messages:
        message.ID = int(message.ID != 0)


def _time_to_live(message: Message) -> None:
    if 0 < message.TTL <= message.grantedTTL:
        message.TTL = message.grantedTTL


def _times(message: Message) -> None:
    message.times_ms[:] = [int(each != 0) for each in message.times_ms]


def _no_messages(_: Call, answer: Answer) -> None:
    answer.messages = []


def _move_leader(_: Call, answer: Answer) -> None:
    if answer.text in ("etcdserver: not leader", "etcdserver: bad leader transferee"):
        answer.text = "not the leader, or no such member"


def _quotas(message: Message) -> None:
    for number in reversed(range(len(message.quotas))):
        if message.quotas[number].quota.prefix in own_rules.PREFIXES:
            del message.quotas[number]
    for name in ("quota.number", "bytes_per_second", "keys_per_second", "measured_seconds", "full_in_seconds"):
        clear(message, "quotas." + name)


def _limits(message: Message) -> None:
    for number in reversed(range(len(message.limits))):
        if message.limits[number].name == own_rules.ADDRESS:
            del message.limits[number]


_ONE_MEMBER = "It describes one member, or its recent past."
_NO_SUCH_MEMBER = "It would change the members, so it names one that does not exist."
_NOT_NEW = "It would replace the store, but fails on one that is not new."

# The calls that the generator sends only in a harmless form, or whose answers are compared only in part.
PARTIAL_CALLS = {
    "KV/RangeStream": Partial("The size of a page is a threshold, so the pages are joined.", _join_pages),
    "Lease/LeaseGrant": Partial("An id that the server chooses is random.", _grant),
    "Lease/LeaseTimeToLive": Partial("The time that remains depends on the clock.", _each(_time_to_live)),
    "Lock/Lock": Partial("It always names a lease, because a random id would become part of the key."),
    "Election/Campaign": Partial("As Lock."),
    "Auth/Authenticate": Partial("A token is random. It is sent only while logins are on.", without("token")),
    "Auth/AuthStatus": Partial("Set-ups without logins turn them on and off more often, which is counted. "
                               "It is sent only while logins are on.", without("authRevision")),
    "Cluster/MemberList": Partial("The set-ups have different members.", without("members")),
    "Cluster/MemberAdd": Partial("It would change the members, so its URL is not valid."),
    "Cluster/MemberRemove": Partial(_NO_SUCH_MEMBER),
    "Cluster/MemberUpdate": Partial(_NO_SUCH_MEMBER),
    "Cluster/MemberPromote": Partial(_NO_SUCH_MEMBER),
    "Recovery/Heal": Partial(_NO_SUCH_MEMBER),
    "Members/Preview": Partial(_NO_SUCH_MEMBER),
    "Sites/Change": Partial(_NO_SUCH_MEMBER),
    "Maintenance/MoveLeader": Partial(_NO_SUCH_MEMBER + " Only a leader looks at that.", _move_leader),
    "Maintenance/Alarm": Partial("It raises no alarm, because NOSPACE would end by itself, at any time."),
    "Maintenance/Status": Partial(_ONE_MEMBER, _only("header", "version", "isLearner", "storageVersion")),
    "Maintenance/Snapshot": Partial("The file names the members, so only the outcome is compared.", _no_messages),
    "Maintenance/Downgrade": Partial("raftkv lacks it. Its version is not valid."),
    "Monitor/Report": Partial(_ONE_MEMBER, _only("version")),
    "Monitor/Overview": Partial(_ONE_MEMBER, _only("header", "alarms")),
    "Monitor/Log": Partial(_ONE_MEMBER, _only()),
    "Monitor/Growth": Partial(_ONE_MEMBER, _only("header")),
    "Activity/Recent": Partial(_ONE_MEMBER, _only("header")),
    "Activity/Locks": Partial("Times depend on the clock.", without(
        "locks.held_since_ms", "locks.holder.since_ms", "locks.waiters.since_ms")),
    "Activity/Disconnect": Partial("It names a client that does not exist, and lists the members.",
                                   without("closed")),
    "Activity/Limits": Partial("Some set-ups have a limit of their own.", _each(_limits)),
    "Rules/Change": Partial("Its rules are generous, because etcd has none."),
    "Rules/Quotas": Partial("Some set-ups have quotas of their own, and rates depend on the clock.", _each(_quotas)),
    "Revisions/Raise": Partial("The new revision would depend on the clock, so the argument is not valid."),
    "Revisions/Copy": Partial(_NOT_NEW),
    "Revisions/ProtectCopy": Partial(_NOT_NEW),
    "Revisions/At": Partial("Times depend on the clock, so it asks for the far future.", without("time_ms")),
    "Revisions/ParseTime": Partial("It has only dates, because other times depend on the clock."),
    "Revisions/Times": Partial("Times depend on the clock, so only their presence is compared.", _each(_times)),
    "Recovery/BackUp": Partial("No set-up has a continuous backup."),
    "Health/Check": Partial("A busy machine can make a member slow, so it names a service that does not exist."),
    "Health/Watch": Partial("As Check. Only its first message is read."),
}


def comparable(sent: Call, answer: Answer) -> Answer:
    """Reduces the answer in place. Of a header, only the revision is the same in different clusters."""
    if partial := PARTIAL_CALLS.get(sent.method):
        partial.reduce(sent, answer)
    for message in answer.messages:
        if hasattr(message, "header") and message.HasField("header"):
            header = message.header
            header.cluster_id = header.member_id = header.raft_term = 0
    return answer
