"""Takes one cluster through the load, the search for its highest rate, the day, and the final check."""

import argparse
import time
from collections.abc import Callable

from harness.cluster import Node
from k8s import Failure
from k8s.data import value_text

from daily import Json, search, sizes, usage
from daily.generator import Generator
from daily.members import Members, client_url
from daily.timeline import Timeline

# These are shares of the day's length, so that a short day has everything that a long one has.
_EVENT_TTL = 1 / 10
_COMPACTION_INTERVAL = 1 / 8
_LEADER_DOWN = 1 / 60
_SETTLING_MAX = 1 / 2
_BACKUP_AGE_MAX_S = 60  # A shorter day says nothing about the work in the background.
_IDLE_CPU = 0.2  # of one processor, for all members


def empty_result() -> Json:
    return {"problems": [], "checked": False, "steps": [], "phases": {}, "marks": [], "compactions": [], "seconds": []}


class Run:
    """Fills `result` as it goes, so that a run that fails still leaves its figures."""

    def __init__(self, name: str, members: Members, options: argparse.Namespace, result: Json) -> None:
        self._members, self._options, self._result = members, options, result
        self._timeline = Timeline(name, members, result)
        self._killed: Node | None = None
        settings = {"ca": str(members.authority.cert), "cert": str(members.certificate.cert),
                    "key": str(members.certificate.key), "text": value_text().decode(),
                    "shapes": sizes.shapes(options.scale, options.value_bytes),
                    "event_ttl": max(2, round(options.seconds * _EVENT_TTL))}
        self._generator = Generator(options.bin / "raftkv-mix", settings, self._timeline.origin,
                                    {"second": self._timeline.add_second, "compaction": result["compactions"].append})

    def close(self) -> None:
        self._generator.close()

    def load(self) -> None:
        nodes = self._members.leader_first()
        self._use(nodes)
        self._timeline.say(f"{nodes[0]} leads; the generator's pid is {self._generator.pid}")
        self._timeline.mark("load")
        begin = self._timeline.now()
        self._generator.do("load")
        self._result["load_s"] = self._timeline.now() - begin
        # No real cluster has the merges and backups of such a load still to do.
        self._generator.do("compact")
        self._settle(self._options.seconds * _SETTLING_MAX)

    def find_rate(self) -> None:
        self._timeline.mark("search")
        self._result["highest_rate"] = search.highest_rate(self._step, lambda rate: self._step(rate, is_long=True))

    def day(self, rate: int) -> None:
        seconds = self._options.seconds
        self._timeline.mark("warm-up")
        self._generator.do("compact")
        self._generator.do("keep_compacting", seconds=seconds * _COMPACTION_INTERVAL)
        self._generator.do("set_rate", rate=rate)
        self._wait(seconds * _EVENT_TTL)  # From then on, events expire as fast as they are made.
        for node in self._members.cluster.nodes:
            usage.reset_peak_memory(node)
        timers = self._cpu_timers()
        self._generator.do("take_phase")
        before = self._generator.do("take_day")
        self._phase("quiet", 0.3 * seconds, lambda: None)
        self._result["cpu_us_per_write"] = _per_write(timers, self._result["phases"]["quiet"]["writes"]["count"])
        self._phase("API server restarts", 0.2 * seconds, self._restart_api_server)
        self._phase("leader killed", 0.2 * seconds, self._kill_leader)
        self._phase("member replaced", 0.3 * seconds, self._replace_member, is_last=True)
        day = self._generator.do("take_day")
        self._result["day"] = day | {"rate": rate, "begin": before["at"], "expired": day["expired"] - before["expired"]}
        self._result["backup_age_s"] = self._members.backup_age_s()

    def verify(self) -> None:
        self._timeline.mark("check")
        self._generator.do("verify")
        self._timeline.note_problems(self._generator.do("take_phase")["problems"])
        self._result["checked"] = True
        if "day" in self._result and self._options.seconds >= _BACKUP_AGE_MAX_S:
            self._check_background_work()

    def _settle(self, seconds_max: float) -> None:
        for _ in range(int(seconds_max)):
            timers = [usage.CpuTimer(node.process.pid) for node in self._members.cluster.nodes]
            self._wait(1)
            if sum(timer.total() for timer in timers) < 1e6 * _IDLE_CPU:
                return

    def _check_background_work(self) -> None:
        """A server must not look fast because it has left work undone."""
        day = self._result["day"]
        if not day["expired"]:
            raise Failure("no event has expired during the day")
        if not any(day["begin"] < compaction["at"] for compaction in self._result["compactions"]):
            raise Failure("no compaction has succeeded during the day")
        age = self._result["backup_age_s"]
        if not self._members.cluster.etcd and not (age is not None and 0 <= age < _BACKUP_AGE_MAX_S):
            raise Failure(f"the continuous backup has not kept up; its age in seconds: {age}")

    def _step(self, rate: int, is_long: bool = False) -> Json:
        """A long step is one period of the day: it begins with a compaction, and lasts until the next is due."""
        seconds = self._options.seconds * _COMPACTION_INTERVAL if is_long else self._options.step_seconds
        self._settle(2 * self._options.step_seconds)
        timers = self._cpu_timers()
        end = self._generator.do("take_phase")["at"] + seconds
        self._generator.do("set_rate", rate=rate)
        if is_long:
            self._generator.do("compact")
        self._wait(end - self._timeline.now())
        self._generator.do("drain")
        step = self._generator.do("take_phase")
        step |= {"rate": rate, "seconds": seconds, "cpu_us_per_write": _per_write(timers, step["writes"]["count"])}
        self._result["steps"].append(step)
        self._timeline.say(f"{rate:,} writes/s {'holds' if search.holds(step) else 'fails'} for {seconds:g} s: "
                           f"p50 {step['writes']['p50_ms']:,.1f}, p99 {step['writes']['p99_ms']:,.1f}, "
                           f"p99 of events {step['events']['p99_ms']:,.1f} ms")
        return step

    def _phase(self, name: str, least_s: float, action: Callable[[], None], is_last: bool = False) -> None:
        self._timeline.mark(name)
        begin = self._timeline.now()
        action()
        action_s = self._timeline.now() - begin
        self._wait(least_s - action_s)
        if is_last:
            self._generator.do("drain")  # Writes that still wait must count too.
        self._result["phases"][name] = self._generator.do("take_phase") | {"begin": begin, "action_s": action_s}

    def _restart_api_server(self) -> None:
        self._generator.do("restart_api_server")
        self._timeline.mark("API server ready")

    def _kill_leader(self) -> None:
        leader = self._killed = self._members.leader_first()[0]
        self._members.kill(leader)
        self._wait(self._options.seconds * _LEADER_DOWN)
        self._members.start(leader)
        self._timeline.mark(f"{leader} restarts")
        self._members.wait_caught_up(leader)
        self._timeline.mark(f"{leader} caught up")

    def _replace_member(self) -> None:
        # The member that was killed stays, so that the final check reads its data.
        old = next(node for node in self._members.leader_first()[1:] if node is not self._killed)
        staying = self._members.cluster.others(old)
        self._use(staying)
        self._members.remove(old)
        new = self._members.add_learner("n4")
        self._timeline.mark(f"{new} starts")
        self._members.promote(new)
        self._members.wait_caught_up(new)
        self._use([*staying, new])
        self._timeline.mark(f"{new} votes")

    def _cpu_timers(self) -> dict[str, usage.CpuTimer]:
        pids = [*(node.process.pid for node in self._members.leader_first()), self._generator.pid]
        return dict(zip(("leader", "follower", "other follower", "generator"), map(usage.CpuTimer, pids)))

    def _use(self, nodes: list[Node]) -> None:
        self._generator.do("set_members", urls=[client_url(node) for node in nodes])

    def _wait(self, seconds: float) -> None:
        """Ends the run early if something has gone wrong."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, 1))
            self._members.check()
            self._generator.check()
            if self._result["problems"]:
                raise Failure("a check has failed")


def _per_write(timers: dict[str, usage.CpuTimer], writes: int) -> Json:
    return {role: {name: round(us / max(writes, 1), 2) for name, us in timer.by_name().items()}
            for role, timer in timers.items()}
