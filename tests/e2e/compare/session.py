"""One connection to one cluster, which keeps a record of the calls of a sequence and of their answers."""

from typing import TYPE_CHECKING, Any, NamedTuple

from compare import etcd_differences
from compare.calls import OK, ROOT, Answer, Call, FieldOf, Message, Revision, call
from compare.fronts import Refused, Reply, by_gateway, by_grpc
from compare.partial_calls import comparable
from compare.rest import by_rest
from compare.setups import Route, Target
from compare.wire import Connection, Http1Connection
from harness.auth import ROOT_PASSWORD
from harness.cluster import Node

if TYPE_CHECKING:
    from compare.watches import OpenWatch


class Entry(NamedTuple):
    step: int
    call: Call
    answer: Answer | None  # None: it was not sent to etcd


class Stopped(Exception):
    """The sequence can't go on, because a call has failed that must succeed."""


class Session:
    """`ask` and `note` add to the record. `try_to` and `must` don't, and so may differ between the set-ups."""

    def __init__(self, target: Target, node: Node, route: Route) -> None:
        self.target = target
        self.record: list[Entry] = []
        self.ours: list[Entry] = []  # for etcd: raftkv's record of the same sequence
        self.step = 0
        self.last_call = call("")
        self.revision = 0
        self.first_revision = self.compacted = 0
        self.watches: list[OpenWatch] = []
        self.user = ROOT  # who makes the calls that are compared
        self.tokens: dict[str, str] = {}
        self._route = route
        self._connection = Connection(node.client_port, target.tls, target.timeout_s)
        self._http1 = Http1Connection(node.client_port, target.http1_tls, target.timeout_s)

    def close(self) -> None:
        self._connection.close()
        self._http1.close()

    def has(self, difference: etcd_differences.Difference) -> bool:
        return difference.applies_to(self.target.etcd)

    def start(self, sent: Call, may_wait: bool = False) -> Reply:
        """Only a call that `may_wait` for its whole response can go over HTTP/1.1."""
        self.last_call = sent
        http = self._http1 if may_wait and self._route.over_http1 else self._connection
        token, reply = self.tokens.get(sent.user, ""), None
        if self._route.protocol == "REST":
            reply = by_rest(http, sent, token, self.compacted)
        if self._route.protocol != "gRPC":
            reply = reply or by_gateway(http, sent, token)
        return reply or by_grpc(self._connection, sent, token)

    def finish(self, reply: Reply) -> Answer:
        answer = Answer([], lacks=reply.lacks)
        try:
            for message in reply.messages:
                answer.messages.append(message)
        except Refused as refusal:
            answer.code, answer.text = refusal.args
        if answer.messages and (header := getattr(answer.messages[-1], "header", None)):
            self.revision = max(self.revision, header.revision)
        return answer

    def try_to(self, method: str, /, **fields: Any) -> Answer:
        """Makes a call as root, over gRPC."""
        self.last_call = call(method, **fields)
        return self.finish(by_grpc(self._connection, self.last_call, self.tokens.get(ROOT, "")))

    def must(self, method: str, /, **fields: Any) -> Message:
        answer = self.try_to(method, **fields)
        if answer.code != OK:
            raise Stopped(f"code {answer.code} {answer.text}")
        return answer.messages[0]

    def prepare(self, planned: Call) -> Call:
        """Gives a call its user, and the numbers that its placeholders stand for."""
        return Call(planned.method, tuple(map(self._resolve, planned.requests)), self.user)

    def _resolve(self, value: Any) -> Any:
        kind = type(value)
        if kind is dict:
            return {name: self._resolve(each) for name, each in value.items()}
        if kind is list:
            return list(map(self._resolve, value))
        if kind is Revision:
            # What lies before the sequence is compacted, so a replay on a new cluster gets the same answers.
            return max(self.revision + value.offset, self.first_revision - 1)
        if kind is FieldOf:
            found = self.must("KV/Range", key=value.key, keys_only=True).kvs
            return getattr(found[0], value.name) if found else 0
        return value

    def our_answer(self) -> Answer | None:
        """If this is etcd, returns what raftkv has answered to the call that is the next in the record."""
        return self.ours[len(self.record)].answer if len(self.record) < len(self.ours) else None

    def leave_out(self, sent: Call) -> None:
        self.record.append(Entry(self.step, sent, None))

    def leaves_out(self, sent: Call) -> bool:
        """Leaves out a call if this is etcd and must not get it, and says so."""
        ours = self.our_answer()
        if ours and etcd_differences.is_not_sent(self.target.etcd, sent, ours):
            self.leave_out(sent)
            return True
        return False

    def raftkv_has_refused(self) -> bool:
        return bool((ours := self.our_answer()) and ours.code != OK)

    def note(self, sent: Call, answer: Answer) -> None:
        self.record.append(Entry(self.step, sent, comparable(sent, answer)))

    def ask(self, planned: Call) -> Answer | None:
        sent = self.prepare(planned)
        if self.leaves_out(sent):
            return None
        answer = self.finish(self.start(etcd_differences.translated(self.target.etcd, sent), may_wait=True))
        self.note(sent, answer)
        return answer

    def log_in_root(self) -> None:
        """Gets a token if logins are on."""
        self.tokens.clear()
        answer = self.try_to("Auth/Authenticate", name=ROOT, password=ROOT_PASSWORD)
        if answer.code == OK:
            self.tokens[ROOT] = answer.messages[0].token

    def set_logins(self, are_on: bool) -> None:
        if are_on != (ROOT in self.tokens):
            self.must("Auth/AuthEnable" if are_on else "Auth/AuthDisable")
            self.log_in_root()
