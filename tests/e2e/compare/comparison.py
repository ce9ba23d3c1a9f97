"""Plays a sequence on several clusters at once, and finds the first answer of each that differs."""

import contextlib
import dataclasses
import difflib
from concurrent.futures import ThreadPoolExecutor

from compare import etcd_differences, reset
from compare.calls import Answer
from compare.partial_calls import without
from compare.session import Entry, Session, Stopped
from compare.setups import Target
from compare.steps import CloseWatches, Step, play
from harness.wait import WaitTimeout

NO_ANSWER = -1  # in place of a gRPC code
_LINES_SHOWN = 30


@dataclasses.dataclass
class Mismatch:
    """`target` has answered otherwise than the first cluster, or either has not answered."""
    target: Target
    entry: Entry
    expected: Answer
    found: Answer

    def describe(self, first: Target, seed: int) -> str:
        lines = list(difflib.unified_diff(self.expected.lines(), self.found.lines(), first.describe(seed),
                                          self.target.describe(seed), lineterm="", n=2))
        shown = [line for line in lines if not line.startswith("@@")] or self.found.lines()
        return "\n".join([f"The answers to {self.entry.call}:", *shown[:_LINES_SHOWN],
                          *["..."] * (len(shown) > _LINES_SHOWN)])


@dataclasses.dataclass
class Outcome:
    record: list[Entry]  # of the first cluster
    mismatches: list[Mismatch]
    had_election: bool


def _play(session: Session, steps: list[Step], revision: int) -> bool:
    """Returns whether the cluster has had an election meanwhile."""
    reset.begin_at(session, revision)
    term = session.must("Maintenance/Status").raftTerm
    try:
        for session.step, step in enumerate([*steps, CloseWatches()]):
            play(session, step)
    except (Stopped, OSError, WaitTimeout) as error:
        session.record.append(Entry(session.step, session.last_call, Answer([], NO_ANSWER, repr(error))))
    with contextlib.suppress(Stopped, OSError):
        return session.must("Maintenance/Status").raftTerm != term
    return False


def _first_mismatch(ours: list[Entry], other: Session) -> Mismatch | None:
    for expected, found in zip(ours, other.record):
        if found.answer is None or expected.answer is None:
            continue
        if expected.answer == found.answer and found.answer.code != NO_ANSWER:
            continue
        answers = expected.answer.copy(), found.answer.copy()
        if expected.call.method == found.call.method:
            for answer in answers:
                without(*found.answer.lacks)(expected.call, answer)
            etcd_differences.reduce(other.target.etcd, expected.call, *answers)
        if answers[0] != answers[1] or found.answer.code == NO_ANSWER:
            return Mismatch(other.target, found, *answers)
    return None


def compare(targets: list[Target], seed: int, steps: list[Step]) -> Outcome:
    """Compares the other clusters with the first. The seed chooses the protocols and the members that are asked."""
    with contextlib.ExitStack() as connections, ThreadPoolExecutor(len(targets)) as threads:
        sessions = [connections.enter_context(contextlib.closing(session))
                    for session in threads.map(lambda target: reset.empty_session(target, seed), targets)]
        revision = max(session.revision for session in sessions) + 3
        first = threads.submit(_play, sessions[0], steps, revision)

        def play_other(session: Session) -> bool:
            if session.target.etcd:
                first.result()  # raftkv's answers say which calls etcd gets.
                session.ours = sessions[0].record
            return _play(session, steps, revision)

        had_election = any([*threads.map(play_other, sessions[1:]), first.result()])
    mismatches = [_first_mismatch(sessions[0].record, other) for other in sessions[1:]]
    return Outcome(sessions[0].record, [each for each in mismatches if each], had_election)
