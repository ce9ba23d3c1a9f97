"""Measures puts and gets by etcd's JSON gateway, with wrk as the load generator."""

import base64
import json
import os
import pathlib
import random
import resource
import subprocess
import tempfile
from typing import Any

SCRIPT = pathlib.Path(__file__).with_suffix(".lua")
# wrk sends so many different requests in turn.
REQUESTS = 50_000


def _cpu_seconds(pids: list[int]) -> float:
    fields = [pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids]
    return sum(int(each[11]) + int(each[12]) for each in fields) / os.sysconf("SC_CLK_TCK")


def _children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _body(is_put: bool, key: bytes, value_bytes: int, rng: random.Random) -> str:
    fields = {"key": key, "value": rng.randbytes(value_bytes)} if is_put else {"key": key}
    return json.dumps({name: base64.b64encode(data).decode() for name, data in fields.items()})


def measure(address: str, pids: list[int], is_put: bool, keys: list[bytes], value_bytes: int, clients: int,
            seconds: float, seed: int) -> dict[str, Any]:
    """Returns what raftkv-bench would. Each client has a connection of HTTP/1.1."""
    rng = random.Random(seed)
    with tempfile.NamedTemporaryFile("w") as bodies:
        bodies.writelines(_body(is_put, rng.choice(keys), value_bytes, rng) + "\n" for _ in range(REQUESTS))
        bodies.flush()
        nodes_before, own_before = _cpu_seconds(pids), _children_cpu_seconds()
        output = subprocess.check_output(
            ["wrk", "--threads=1", f"--connections={clients}", f"--duration={max(round(seconds), 1)}", "--timeout=30",
             f"--script={SCRIPT}", f"http://{address}", "--", "/v3/kv/put" if is_put else "/v3/kv/range", bodies.name],
            text=True)
    nodes, own = _cpu_seconds(pids) - nodes_before, _children_cpu_seconds() - own_before
    result: dict[str, Any] = json.loads(output.splitlines()[-1])
    ops = max(result["ops"], 1)
    return result | {"ops_per_s": result["ops"] / result["seconds"], "failures_by_code": {"HTTP": result["failures"]},
                     "others_cpu_us_per_op": nodes * 1e6 / ops, "generator_cpu_us_per_op": own * 1e6 / ops,
                     "generator_cpu_percent": 100 * own / result["seconds"] / (os.cpu_count() or 1)}
