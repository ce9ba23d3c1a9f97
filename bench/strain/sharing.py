"""The rows of bench/overload in which a quiet client works beside a careless one."""

import collections
import contextlib
import json
import resource
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from typing import Any

import nodes as lab
import systems
from harness.client import attempt
from k8s import Failure

from strain import careless
from strain.members import Members
from strain.quiet import SHORT_TTL_S, Outcome, Plan, Quiet, percentile
from strain.rows import BURST_CLIENTS, Figures, Load
from strain.wire import Connections

P99 = "quiet p99"  # Figures whose titles begin so are compared with etcd's.
_MB = 1_000_000
_VALUE_BYTES = 10_000  # of what is listed, and of what fills the store
_OVERLAP_S = 0.5  # Writers begin before the quiet client, and are to stop after it.
_OPEN_FILES = 1024
_LEAKED_AT_ONCE = 1100  # at each member
_LEAKING_ADDRESS = "127.0.0.2"
_FILLED_PREFIX = "0000"  # of raftkv-bench's first 65,536 keys
_QUOTA_MIB = 32


def _note(text: str) -> None:
    print(f"  {text}", file=sys.stderr, flush=True)


def _quiet_figures(outcome: Outcome, plan: Plan) -> Figures:
    def ms(share: float, *kinds: str) -> float:
        return 1000 * percentile([seconds for kind in kinds for seconds in outcome.seconds[kind]], share)

    figures: Figures = {"quiet errors": len(outcome.errors), "quiet lost leases": outcome.lost_leases,
                        "quiet median, ms": ms(0.5, "put", "read"), f"{P99}, ms": ms(0.99, "put", "read"),
                        "quiet slowest put, ms": ms(1, "put"), "quiet slowest read, ms": ms(1, "read")}
    if plan.lists:
        figures |= {"quiet median list, ms": ms(0.5, "list"), "quiet slowest list, ms": ms(1, "list")}
    if plan.connects:
        figures[f"{P99} of new connections, ms"] = ms(0.99, "connect")
    if plan.lets_a_lease_end:
        figures |= {"quiet short lease: delay of its end, s": outcome.short_lease_delay_s,
                    "quiet short lease: still there": int(not outcome.short_lease_ended)}
    return figures


@contextlib.contextmanager
def _beside_quiet(members: Members, plan: Plan) -> Iterator[tuple[Quiet, Figures]]:
    """Within the with, a row starts the quiet client, runs the careless one to its end, and adds that one's figures."""
    figures: Figures = {}
    term = members.term()
    with contextlib.closing(Quiet(members.addresses, plan)) as quiet:
        members.reset_peak_memory()
        yield quiet, figures
        outcome = quiet.finish()
    for error, count in collections.Counter(outcome.errors).most_common(3):
        _note(f"the quiet client, {count:,} times: {error}")
    ordered = _quiet_figures(outcome, plan) | figures
    figures.clear()
    figures.update(ordered | {"peak memory, MiB": members.peak_memory_mib(), "elections": members.term() - term})


def _generate(command: list[str], under_way: Callable[[], None], timeout_s: float) -> dict[str, Any]:
    """Runs raftkv-bench, and returns its total. On a busy machine, it can take a second to get under way."""
    with subprocess.Popen(["timeout", "--foreground", str(timeout_s), *command, "--format=json", "--interval=0.1"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        assert process.stdout
        lines = [process.stdout.readline()]
        under_way()
        lines += process.stdout
    if process.returncode != 0:
        raise Failure(f"{' '.join(command)} has ended with {process.returncode}: {lines[-1]}")
    return json.loads([line for line in lines if line.startswith("{")][-1])


def _write(members: Members, load: Load, seconds: float, *arguments: str) -> tuple[Figures, int]:
    """Returns the figures, and the number of puts that have succeeded."""
    with _beside_quiet(members, Plan(load.quiet_seconds)) as (quiet, figures):
        result = _generate([
            str(load.generator), "put", *arguments, f"--endpoints={','.join(members.addresses)}",
            f"--connections={careless.CONNECTIONS}", f"--seconds={seconds}", "--random-values", "--warmup=0",
            "--timeout=10", "--failures-ok"], quiet.start, seconds + 60)
        figures.update({"careless puts per second": float(result["ops_per_s"]),
                        "careless failed requests": int(result["failures"])})
    return figures, result["ops"]


def nobody(members: Members, load: Load) -> Figures:
    """The quiet client is alone, which shows how low its figures can be on this machine."""
    with _beside_quiet(members, Plan(load.quiet_seconds)) as (quiet, figures):
        quiet.start()
    return figures


def large_writes(members: Members, load: Load) -> Figures:
    return _write(members, load, load.quiet_seconds + _OVERLAP_S, f"--clients={careless.CONNECTIONS}", "--keys=1000",
                  f"--value-bytes={_MB}")[0]


def small_writes(members: Members, load: Load) -> Figures:
    return _write(members, load, load.quiet_seconds + _OVERLAP_S, f"--clients={BURST_CLIENTS}", "--keys=1000000",
                  "--value-bytes=256")[0]


def mass_expiry(members: Members, load: Load) -> Figures:
    count, prefix = round(100_000 * load.scale), b"/expiring/"
    plan = Plan(max(load.quiet_seconds, SHORT_TTL_S + 1), lets_a_lease_end=True)
    with _beside_quiet(members, plan) as (quiet, figures), contextlib.closing(Connections()) as connections:
        granter = careless.Granter(connections, members.addresses)
        # The common end must lie after the last grant, so a trial with lasting leases shows how long granting takes.
        trial_begin = time.monotonic()
        granter.grant(count // 10, b"/lasting/", trial_begin + 3600)
        begin = time.monotonic()
        ends = granter.grant(count, prefix, begin + 12 * (begin - trial_begin) + 2)
        figures["careless grants per second"] = count / (time.monotonic() - begin)
        # The quiet client's short lease is to run out just after the last of these.
        careless.wait(connections, max(ends) + 0.5 - SHORT_TTL_S - time.monotonic())
        quiet.start()
        careless.wait(connections, plan.seconds)
        left = attempt(members.all[0].client.prefix, prefix, timeout_s=60, count_only=True, serializable=True)
        if left is None:
            raise Failure("can't count the keys of the leases that are left")
        figures.update({"careless leases run out within, s": max(ends) - min(ends),
                        "careless leases left at the end": left.count, "careless failed requests": granter.failures})
    return figures


def slow_readers(members: Members, load: Load) -> Figures:
    keys, page_keys, quiet_keys = (max(round(mb * _MB * load.scale / _VALUE_BYTES), 1) for mb in (80, 4, 6))
    systems.run_bench([load.generator, "load", f"--endpoints={','.join(members.addresses)}", f"--keys={keys}",
                       f"--value-bytes={_VALUE_BYTES}", "--random-values", "--batch=50", "--clients=4"])
    members.wait_until_idle()
    plan = Plan(load.quiet_seconds,
                lists=(careless.bench_key(0), careless.bench_key(quiet_keys), quiet_keys * _VALUE_BYTES))
    with _beside_quiet(members, plan) as (quiet, figures), contextlib.closing(Connections()) as connections:
        quiet.start()
        size, failures = careless.read_slowly(connections, members.addresses, keys, page_keys, load.unpaged,
                                              plan.seconds)
        figures.update({"careless MB read per second": size / _MB / plan.seconds, "careless failed requests": failures})
    return figures


def leaked_connections(members: Members, load: Load) -> Figures:
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    needed = len(members.all) * round(_LEAKED_AT_ONCE + careless.LEAKS_PER_S * load.quiet_seconds) + 200
    if hard_limit < needed:
        raise Failure(f"this row needs {needed:,} open files, and may have {hard_limit:,}; raise `ulimit -Hn`")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    plan = Plan(load.quiet_seconds, connects=True)
    with (_beside_quiet(members, plan) as (quiet, figures),
          contextlib.closing(Connections(_LEAKING_ADDRESS)) as connections):
        careless.leak_at_once(connections, members.addresses, _LEAKED_AT_ONCE)
        careless.wait(connections, 0.5)  # The members work off their queues of new connections.
        quiet.start()
        careless.keep_leaking(connections, members.addresses, plan.seconds)
        figures["careless connections held at the end"] = sum(line.accepted for line in connections.all())
    return figures


def _set_quota(members: Members, load: Load, size: int) -> bool:
    done = subprocess.run([load.ctl, f"--endpoints={','.join(members.addresses)}", "quota", "set", _FILLED_PREFIX,
                           "--bytes", str(size)], capture_output=True, text=True, timeout=60, check=False)
    if done.returncode != 0:
        _note("no quota is set: " + textwrap.shorten(done.stderr, 120))
    return done.returncode == 0


def filling(members: Members, load: Load) -> Figures:
    """The puts are spread over the row's time. Otherwise quick refusals would end it before there is a p99."""
    puts, quota = round(200 * _MB * load.scale / _VALUE_BYTES), round(_QUOTA_MIB * lab.MIB * load.scale)
    has_quota = _set_quota(members, load, quota)
    figures, stored = _write(members, load, load.quiet_seconds, f"--rate={puts / load.quiet_seconds}",
                             "--spacing=fixed", f"--clients-max={puts}", "--keys=65536", "--distribution=sequential",
                             f"--value-bytes={_VALUE_BYTES}")
    return figures | {"quota, MB": quota / _MB if has_quota else 0, "careless MB stored": stored * _VALUE_BYTES / _MB}


ROWS: dict[str, Callable[[Members, Load], Figures]] = {
    row.__name__.replace("_", "-"): row
    for row in (nobody, large_writes, small_writes, mass_expiry, slow_readers, leaked_connections, filling)}
OPEN_FILES = {"leaked-connections": _OPEN_FILES}  # the members' limit, for the rows that have one
