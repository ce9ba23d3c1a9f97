"""The steps of a sequence. Each makes sense in any state of the store, so a shrinker can leave out any others."""

import collections
import dataclasses
import itertools
import time
from collections.abc import Callable

from compare import etcd_differences, own_rules
from compare.calls import OK, ROOT, Answer, Call, Message, call
from compare.fronts import Refused, Reply
from compare.session import Session, Stopped
from compare.watches import OpenWatch, close_watches
from harness.wait import wait_until

_TIGHT_RATE = 100_000  # bytes a second
_IN_FLIGHT = 8


@dataclasses.dataclass(frozen=True)
class Burst:
    """A read, and then writes that don't wait for each other's responses."""
    read: Call
    parts: tuple[Call, ...]

    def __str__(self) -> str:
        return "\n    ".join([f"{self.read}, and then without waiting:", *map(str, self.parts)])


@dataclasses.dataclass(frozen=True)
class LoggedIn:
    """Calls of another user than root. Set-ups without logins turn them on meanwhile."""
    name: str  # empty: the calls have no token
    password: str
    parts: tuple[Call, ...]

    def __str__(self) -> str:
        return "\n    ".join([f"as {self.name!r}, with the password {self.password!r}:", *map(str, self.parts)])


@dataclasses.dataclass(frozen=True)
class CloseWatches:
    def __str__(self) -> str:
        return "put and delete the first key of each open watch, and read its events"


Step = Call | Burst | LoggedIn | CloseWatches


def play(session: Session, step: Step) -> None:
    if isinstance(step, Call):
        _SPECIAL.get(step.method, Session.ask)(session, step)
    elif isinstance(step, Burst):
        _burst(session, step)
    elif isinstance(step, LoggedIn):
        _logged_in(session, step)
    else:
        close_watches(session)


def _burst(session: Session, burst: Burst) -> None:
    is_limited = session.target.set_up.rate_limit
    if is_limited:
        # A limit delays nothing until the allowance of one second is used up.
        session.must("Rules/Change", rule=own_rules.rate_limit(_TIGHT_RATE))
        session.must("KV/Range", key=bytes(_TIGHT_RATE))
    session.ask(burst.read)
    in_flight = 1 if session.has(etcd_differences.ORDER_OF_WRITES) else _IN_FLIGHT
    begun: collections.deque[tuple[Call, Reply]] = collections.deque()
    for number, write in enumerate(burst.parts, 1):
        begun.append((write, session.start(write)))
        while len(begun) >= (in_flight if number < len(burst.parts) else 1):
            sent, reply = begun.popleft()
            session.note(sent, session.finish(reply))
    if is_limited:
        session.must("Rules/Change", rule=own_rules.rate_limit())


def _logged_in(session: Session, step: LoggedIn) -> None:
    close_watches(session)
    session.set_logins(True)
    login = call("Auth/Authenticate", name=step.name, password=step.password)
    answer = session.finish(session.start(login))
    token = answer.messages[0].token if answer.code == OK else ""
    session.note(login, answer)
    session.user = step.name if token else ""
    session.tokens[session.user] = token
    for part in step.parts:
        play(session, part)
    close_watches(session)
    session.user = ROOT
    session.set_logins(session.target.set_up.logins)


def _switch_logins(session: Session, planned: Call) -> None:
    close_watches(session)
    session.ask(planned)
    if session.user == ROOT:
        session.log_in_root()
        session.set_logins(session.target.set_up.logins)


def _compact(session: Session, planned: Call) -> None:
    sent = session.prepare(planned)
    close_watches(session)  # Whether a compaction overtakes a watch is a matter of timing.
    if (answer := session.ask(sent)) and answer.code == OK:
        session.compacted = sent.fields.get("revision", 0)


def _watch(session: Session, planned: Call) -> None:
    sent = session.prepare(planned)
    session.watches.append(OpenWatch(sent, session.start(sent)))


def _grant(session: Session, planned: Call) -> None:
    """A lease that could expire, or whose id the server has chosen, is revoked at once."""
    if planned.fields.get("ID") and planned.fields.get("TTL", 0) >= 3600:
        session.ask(planned)
    elif not session.leaves_out(sent := session.prepare(planned)):
        answer = session.finish(session.start(sent))
        if answer.code == OK:
            session.try_to("Lease/LeaseRevoke", ID=answer.messages[0].ID)
        session.note(sent, answer)


def _queue(session: Session, name: bytes) -> list[Message]:
    return list(session.must("KV/Range", key=name + b"/", range_end=name + b"0", sort_target="CREATE",
                             sort_order="ASCEND").kvs)


def _contend(session: Session, planned: Call) -> None:
    """Lock or Campaign. Once it waits, root deletes the keys that are ahead of it."""
    sent = session.prepare(planned)
    if session.leaves_out(sent):
        return
    name, lease = sent.fields.get("name", b""), sent.fields["lease"]
    key = b"%s/%x" % (name, lease)
    keys = [each.key for each in _queue(session, name)]
    ahead = keys[:keys.index(key)] if key in keys else keys
    before = session.revision
    if key in keys and session.has(etcd_differences.SECOND_CLAIM):
        if not session.raftkv_has_refused():
            session.must("KV/Put", key=key, value=sent.fields.get("value", b""), lease=lease)
            for each in ahead:
                session.must("KV/DeleteRange", key=each)
        session.leave_out(sent)
        return
    reply = session.start(sent)
    deadline = time.monotonic() + session.target.timeout_s
    while ahead and not reply.stream.ended and session.must("KV/Range", key=key).header.revision == before:
        if time.monotonic() > deadline:
            raise Stopped(f"{sent} has neither failed nor entered the queue")
    if session.revision > before:
        for each in ahead:
            session.must("KV/DeleteRange", key=each)
    session.note(sent, session.finish(reply))


def _proclaim(session: Session, planned: Call) -> None:
    sent = session.prepare(planned)
    if sent.fields.get("leader", {}).get("lease") != 0 or not session.has(etcd_differences.PROCLAIM_WITHOUT_LEASE):
        session.ask(sent)
        return
    if not session.raftkv_has_refused():
        session.must("KV/Put", key=sent.fields["leader"]["key"], value=sent.fields.get("value", b""), ignore_lease=True)
    session.leave_out(sent)


def _observe(session: Session, planned: Call) -> None:
    """Reads the leader's value, and then one that root gives it."""
    sent, name = session.prepare(planned), planned.fields.get("name", b"")
    if not _queue(session, name):
        session.must("KV/Put", key=name + b"/observed")
    if session.leaves_out(sent):
        return
    reply, answer = session.start(sent), Answer([])
    try:
        answer.messages.append(next(reply.messages))
        session.must("KV/Put", key=answer.messages[0].kv.key, value=b"observed", ignore_lease=True)
        answer.messages.append(next(reply.messages))
    except (Refused, StopIteration) as end:
        answer.code, answer.text = end.args or (OK, "")
    reply.stream.cancel()
    session.note(sent, answer)


def _grant_permission(session: Session, planned: Call) -> None:
    if session.has(etcd_differences.SECOND_GRANT) and not session.raftkv_has_refused():
        keys = planned.fields["perm"]
        session.try_to("Auth/RoleRevokePermission", role=planned.fields["name"], key=keys.get("key"),
                       range_end=keys.get("range_end"))
    session.ask(planned)


def _first_message(session: Session, planned: Call) -> None:
    if not session.leaves_out(sent := session.prepare(planned)):
        reply = session.start(sent)
        session.note(sent, session.finish(reply._replace(messages=itertools.islice(reply.messages, 1))))
        reply.stream.cancel()


def _quotas(session: Session, planned: Call) -> None:
    if not session.target.etcd:
        wait_until(lambda: all(use.HasField("keys") for use in session.must("Rules/Quotas").quotas),
                   "the member has counted the use of each quota")
    session.ask(planned)


_SPECIAL: dict[str, Callable[[Session, Call], object]] = {
    "KV/Compact": _compact, "Watch/Watch": _watch, "Lease/LeaseGrant": _grant, "Lock/Lock": _contend,
    "Election/Campaign": _contend, "Election/Proclaim": _proclaim, "Election/Observe": _observe,
    "Auth/AuthEnable": _switch_logins, "Auth/AuthDisable": _switch_logins, "Health/Watch": _first_message,
    "Auth/RoleGrantPermission": _grant_permission, "Rules/Quotas": _quotas,
}
