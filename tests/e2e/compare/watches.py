"""Watches that stay open during later steps, and give answers that don't depend on timing.

To learn that all events have come, a watch ends with a put and a delete of a key in its range, and waits for those.
How events are divided into responses is left out, unless a response ends within a revision without saying so.
"""

import dataclasses

from compare.calls import Answer, Call, Fields, Message, methods
from compare.fronts import Refused, Reply
from compare.session import Session


@dataclasses.dataclass
class _Watch:
    request: Fields
    created: Message
    events: Message  # one response with all events
    canceled: Message = None
    last_revision: int = 0  # the last one that has arrived whole
    last_wanted: int = 0

    @property
    def has_ended(self) -> bool:
        return self.created.canceled or self.canceled is not None


class OpenWatch:
    """One stream. Its last request must create a watch, because only those are sure to get a response."""

    def __init__(self, sent: Call, reply: Reply) -> None:
        self._sent = sent
        self._reply = reply
        self._unanswered = [each["create_request"] for each in sent.requests if "create_request" in each]
        self._watches: list[_Watch] = []
        self._answer = Answer([], lacks=reply.lacks)
        self._has_ended = False
        while self._unanswered and not self._has_ended:
            self._read()

    def _read(self) -> None:
        try:
            response = next(self._reply.messages)
        except (Refused, StopIteration) as end:
            self._answer.code, self._answer.text = end.args or (-1, "the stream has ended")
            self._has_ended = True
            return
        if response.created:
            events = methods()["Watch/Watch"].response(watch_id=response.watch_id)
            self._watches.append(_Watch(self._unanswered.pop(0), response, events))
            return
        if not response.events and not response.canceled:
            return  # A request for progress gets no response while a watch is behind.
        watch = next((each for each in self._watches
                      if each.created.watch_id == response.watch_id and not each.has_ended), None)
        if watch is None or response.events and response.events[0].kv.mod_revision <= watch.last_revision:
            self._answer.messages.append(response)  # It should not have come, so no other set-up has it.
        elif response.canceled:
            response.ClearField("header")  # A watch from a compacted revision is cancelled a little later.
            watch.canceled = response
        else:
            watch.events.events.extend(response.events)
            if not response.fragment:
                watch.last_revision = response.events[-1].kv.mod_revision

    def mark_end(self, session: Session) -> None:
        """Makes the last event of each watch. Every set-up writes the same here, whatever became of its watches."""
        for number, request in enumerate(each["create_request"] for each in self._sent.requests
                                         if "create_request" in each):
            key = request.get("key") or b"\0"
            put = session.must("KV/Put", key=key).header.revision
            while put < request.get("start_revision", 0):
                put = session.must("KV/Put", key=key).header.revision
            deleted = session.must("KV/DeleteRange", key=key).header.revision
            if number < len(self._watches):
                self._watches[number].last_wanted = put if "NODELETE" in request.get("filters", ()) else deleted

    def close(self, session: Session) -> None:
        session.last_call = self._sent
        for watch in self._watches:
            while not (self._has_ended or watch.has_ended or watch.last_revision >= watch.last_wanted):
                self._read()
        self._reply.stream.cancel()
        for watch in self._watches:
            events = watch.events.events
            while events and events[-1].kv.mod_revision > watch.last_wanted:
                del events[-1]
            self._answer.messages += filter(None, (watch.created, watch.events, watch.canceled))
        session.note(self._sent, self._answer)


def close_watches(session: Session) -> None:
    while session.watches:
        watch = session.watches.pop(0)
        watch.mark_end(session)
        watch.close(session)
