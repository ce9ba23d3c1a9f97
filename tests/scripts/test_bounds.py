"""Every bound on time in tests/e2e has a loose form, and the harness enforces the right one."""

import ast
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

E2E = pathlib.Path(__file__).resolve().parents[1] / "e2e"
TIME = re.compile(r"monotonic|perf_counter|time\.time|seconds|elapsed|took|(?<!timeout)_m?s\b")


def bounds_time(node: ast.AST) -> bool:
    if isinstance(node, ast.Call):
        return ast.unparse(node.func).endswith("assert_below")
    text = ast.unparse(node.test) if isinstance(node, ast.Assert) else ""
    return bool(re.search(" [<>]=? ", text) and TIME.search(text))


def is_left_out_by_ci(node: ast.AST) -> bool:
    if isinstance(node, ast.FunctionDef):
        return "pytest.mark.quiet" in map(ast.unparse, node.decorator_list)
    return isinstance(node, ast.If) and bool(re.search("bounds_apply|JUDGES_BOUNDS", ast.unparse(node.test)))


def hidden_bounds(source: str) -> list[int]:
    """Returns the lines of bounds on time that only `make test-perf` would reach."""
    return [node.lineno for block in ast.walk(ast.parse(source)) if is_left_out_by_ci(block)
            for node in ast.walk(block) if bounds_time(node)]


def test_no_bound_on_time_is_hidden_from_ci() -> None:
    assert hidden_bounds("if bounds_apply():\n  assert slowest_s < 1\n  assert count > 1") == [2]
    assert hidden_bounds("@pytest.mark.quiet\ndef test():\n  assert_below(a, 1, '', loose=2)") == [3]
    for path in E2E.rglob("*.py"):
        assert not hidden_bounds(path.read_text()), f"{path}: call assert_below where CI runs it"


CASES = """
import pytest
from harness.tiers import assert_below
pytestmark = pytest.mark.perf

@pytest.mark.parametrize("seconds", [1, 3, 5, 25])
def test_once(seconds): assert_below(seconds, 2, "seconds", loose=4)

def test_no_loose_form(): assert_below(1, 2, "seconds")

@pytest.mark.best_of_five
@pytest.mark.parametrize("runs", [[99] * 4 + [1], [99] * 5 + [1], [0, 1]], ids=["fifth", "sixth", "wrong"])
def test_repeated(runs):
    seconds = runs.pop(0)
    assert seconds
    assert_below(seconds, 2, "seconds", loose=4)
"""


@pytest.mark.parametrize("environment, passed, line", [
    ({"RAFTKV_PERF": "1"}, ["once[1]"], "50% 1 2 4 tight"),
    ({}, ["once[1]", "once[3]", "repeated[fifth]"], "25% 1 2 4 loose"),
    ({"RAFTKV_SANITIZE": "thread"}, ["once[1]", "once[3]", "once[5]", "repeated[fifth]"], "4% 1 2 24 sanitized"),
])
def test_each_run_enforces_and_records_its_bound(tmp_path: pathlib.Path, environment: dict[str, str],
                                                 passed: list[str], line: str) -> None:
    folder = tmp_path / "tests/e2e"
    shutil.copytree(E2E / "harness", folder / "harness")
    for name in ("conftest.py", "pytest.ini"):
        shutil.copy(E2E / name, folder)
    (folder / "test_cases.py").write_text(CASES)
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-rp", "--tb=line"], cwd=folder, text=True,
                          env={"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **environment}, capture_output=True)
    assert re.findall(r"PASSED \S+::test_(\S+)", done.stdout) == passed, done.stdout + done.stderr
    first = (tmp_path / "build/results/bounds.tsv").read_text().splitlines()[0]
    assert first.split("\t") == [*line.split(), "seconds", "test_cases.py::test_once[1]"]
