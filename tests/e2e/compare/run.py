"""Compares the sequences of one seed after the other, and explains the first mismatch."""

import contextlib
import dataclasses
import functools
import shutil
import subprocess
import time
from collections.abc import Collection

from compare import generator, reset
from compare.calls import OK, methods, short_name
from compare.comparison import NO_ANSWER, Mismatch, Outcome, compare
from compare.session import Stopped
from compare.setups import Target
from compare.shrink import Numbered, shrink
from compare.steps import Step
from google.protobuf import descriptor_pb2
from harness.sanitizers import patient
from harness.wait import WaitTimeout

_SHRINKING_S = 40


class Differs(AssertionError):
    """Its text has a few calls, their answers, and the command that replays them."""


@dataclasses.dataclass
class Tally:
    calls: int = 0  # each went to every set-up
    answered: set[str] = dataclasses.field(default_factory=set)
    succeeded: set[str] = dataclasses.field(default_factory=set)
    began: float = dataclasses.field(default_factory=time.monotonic)

    def __str__(self) -> str:
        rate = self.calls / (time.monotonic() - self.began)
        return f"{self.calls:,} calls got the same answers, at {rate:.0f} a second"


def served_methods(target: Target) -> set[str]:
    """Asks a running server for its methods, by gRPC reflection."""
    with contextlib.closing(reset.empty_session(target, 0)) as session:
        ask = functools.partial(session.must, "ServerReflection/ServerReflectionInfo")
        files = [descriptor_pb2.FileDescriptorProto.FromString(file)
                 for service in ask(list_services="*").list_services_response.service
                 for file in ask(file_containing_symbol=service.name).file_descriptor_response.file_descriptor_proto]
    return {short_name(service.name, method.name)
            for file in files for service in file.service for method in service.method}


def check_that_all_methods_are_known(target: Target) -> None:
    """A service that reflection leaves out is still declared in proto/."""
    unknown = (served_methods(target) | methods().keys()) - generator.METHODS.keys()
    if unknown:
        raise Differs(f"add these to METHODS in tests/e2e/compare/generator.py: {', '.join(sorted(unknown))}")


def check_seed(targets: list[Target], seed: int, tally: Tally, only: Collection[int] = ()) -> None:
    """Raises Differs at a mismatch. `only` has the numbers of the steps to play."""
    numbered = [(number, step) for number, step in enumerate(generator.sequence(seed)) if not only or number in only]
    steps = [step for _, step in numbered]
    outcome = compare(targets, seed, steps)
    if outcome.mismatches and outcome.had_election:
        print(f"seed {seed} is played again, because calls may fail during an election", flush=True)
        outcome = compare(targets, seed, steps)
    for target in targets:
        if target.etcd and _has_crashed(target, outcome):
            print(f"seed {seed} has crashed etcd, so only raftkv's set-ups are compared", flush=True)
            outcome.mismatches = [each for each in outcome.mismatches if each.target is not target]
            _start_empty(target)
    if outcome.mismatches:
        # A difference between two set-ups of raftkv matters most.
        first = min(outcome.mismatches, key=lambda each: (each.target.etcd, each.entry.step))
        raise Differs(_explain(targets[0], seed, numbered[:first.entry.step + 1], first))
    tally.calls += len(outcome.record)
    tally.answered.update(entry.call.method for entry in outcome.record)
    tally.succeeded.update(entry.call.method for entry in outcome.record if entry.answer and entry.answer.code == OK)


def _has_crashed(target: Target, outcome: Outcome) -> bool:
    """etcd panics on some transactions, such as one that deletes all keys and then keeps the value of one."""
    if not any(each.target is target and each.found.code == NO_ANSWER for each in outcome.mismatches):
        return False
    with contextlib.suppress(subprocess.TimeoutExpired):
        target.cluster.nodes[0].process.wait(patient(2))
    return not target.cluster.nodes[0].running


def _start_empty(target: Target) -> None:
    """With its data, etcd would apply the same entry again."""
    shutil.rmtree(target.cluster.nodes[0].data_dir)
    target.cluster.start()


def _explain(reference: Target, seed: int, steps: Numbered, first: Mismatch) -> str:
    seen = [first]
    # If the fault is a missing answer, each try that shows it takes the whole timeout.
    pair = [dataclasses.replace(target, timeout_s=patient(2)) for target in (reference, first.target)]

    def fails(candidate: list[Step]) -> bool:
        with contextlib.suppress(Stopped, OSError, WaitTimeout):
            for each in compare(pair, seed, candidate).mismatches:
                if (each.expected.code, each.found.code) == (first.expected.code, first.found.code):
                    seen.append(each)
                    return True
        return False

    ended = [node for target in pair for node in target.cluster.nodes if not node.running]
    if not ended:
        steps = shrink(steps, fails, _SHRINKING_S)
    replay = f"make compare SEED={seed}"
    if len(seen) > 1:
        replay += " STEPS=" + ",".join(str(number) for number, _ in steps)
    else:
        replay, steps = replay + " CALLS=1", steps[-5:]
    if first.target.etcd:
        replay += f" ETCD={first.target.cluster.binary}"
    return "\n".join([
        f"Seed {seed} gets different answers " + ("after these steps:" if len(seen) > 1 else
                                                  "at the last of these steps, but could not be shrunk:"),
        *(f"{number:>3} {step}" for number, step in steps), "", seen[-1].describe(reference, seed), "",
        *(f"{node} has ended:\n{node.log_tail(2000)}" for node in ended),
        f"replay: {replay}"])
