"""`make test` and .ci/run with the real ctest and pytest, on a small project that compiles nothing."""

import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ["Makefile", "CMakePresets.json", "cmake/Raftkv.cmake", ".ci/run", "scripts/test", "scripts/test-tiers",
          "scripts/test-report", "scripts/sanitizers", "scripts/libraries.sh", "tests/testdata/releases/commits.txt"]

# Unit.Passes has a label that both sanitizers select, so it runs three times.
PROJECT = r"""
cmake_minimum_required(VERSION 4.4)
project(small LANGUAGES NONE)
enable_testing()
include(cmake/Raftkv.cmake)
add_test(NAME Unit.Passes COMMAND true)
set_tests_properties(Unit.Passes PROPERTIES LABELS common_test)
add_test(NAME Unit.Skips COMMAND printf "%9000s\\na.cc:1: Skipped\\nno tmpfs\\n[  SKIPPED ] Unit.Skips\\nlast\\n" x)
set_tests_properties(Unit.Skips PROPERTIES SKIP_REGULAR_EXPRESSION "\\[  SKIPPED \\]")
add_test(NAME counts COMMAND sh -c "echo no valgrind; exit 77")
set_tests_properties(counts PROPERTIES SKIP_RETURN_CODE 77)
raftkv_pytest(e2e_small test_small.py 60)
raftkv_tier(e2e e2e_small)
add_test(NAME bound COMMAND true)
raftkv_tier(perf bound)
"""
PYTEST_FILE = """
import os, pytest
@pytest.mark.parametrize("number", [1, 2])
def test_passes(number): pass
def test_skips(): pytest.skip("no browser")
"""


@pytest.fixture
def project(tmp_path):
    for name in COPIED:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    for name, command in [("install-deps", ""), ("lint", ""), ("build-previous", ""),
                          ("build", 'cmake --preset "${1:-release}"')]:
        (tmp_path / "scripts" / name).write_text(f"#!/bin/sh\n{command}\n")
        (tmp_path / "scripts" / name).chmod(0o755)
    (tmp_path / "CMakeLists.txt").write_text(PROJECT)
    (tmp_path / "test_small.py").write_text(PYTEST_FILE)
    return tmp_path


def append(path, text):
    path.write_text(path.read_text() + text + "\n")


def run(project, *command):
    """Returns whether the command succeeded, and the lines of its output."""
    done = subprocess.run(command, cwd=project, env={"PATH": f"{pathlib.Path(shutil.which('cmake')).parent}:/usr/bin"},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    print(done.stdout)
    return done.returncode == 0, done.stdout.splitlines()


def test_the_last_line_counts_all_runs_and_the_tests_inside_pytest(project):
    passed, lines = run(project, ".ci/run")
    assert passed
    assert lines[-1] == "5 passed, 0 failed, 3 skipped"
    assert set(lines[-4:-1]) == {
        "raftkv: skipped: release Unit.Skips: no tmpfs",
        "raftkv: skipped: release counts: no valgrind",
        "raftkv: skipped: release e2e_small::test_skips: no browser",
    }
    for timed in ["build release", "build asan", "build tsan", "release e2e_small"]:
        assert any(f" s  {timed}" in line for line in lines)


@pytest.mark.parametrize("file, text, count", [
    ("test_small.py", "def test_a(): assert 0\ndef test_b(missing): pass", "5 passed, 2 failed, 3 skipped"),
    ("test_small.py", "def test_ends_pytest(): os._exit(1)", "3 passed, 1 failed, 2 skipped"),
    ("CMakeLists.txt", r'add_test(NAME bytes COMMAND sh -c "printf \"\\1\\377\"; exit 1")',
     "5 passed, 1 failed, 3 skipped"),
    ("CMakeLists.txt", "add_test(NAME missing COMMAND ./not-built)", "5 passed, 1 failed, 3 skipped"),
    ("CMakeLists.txt", "if(RAFTKV_SANITIZE STREQUAL thread)\nset_tests_properties(Unit.Passes PROPERTIES WILL_FAIL 1)\n"
                       "endif()", "4 passed, 1 failed, 3 skipped"),
    ("scripts/build", '[ "$1" != asan ]', "4 passed, 1 failed, 3 skipped"),
    ("scripts/build", "false", "0 passed, 1 failed, 0 skipped"),
])
def test_ci_fails_and_ends_with_the_count(project, file, text, count):
    append(project / file, text)
    passed, lines = run(project, ".ci/run")
    assert (passed, lines[-1]) == (False, count)


@pytest.mark.parametrize("arguments, installs, count", [
    (["test"], "--test", "1 passed, 0 failed, 2 skipped"),
    (["test-e2e"], "--e2e", "2 passed, 0 failed, 1 skipped"),
    (["test-sanitizers"], "--sanitizers", "2 passed, 0 failed, 0 skipped"),
    (["test-perf"], "--perf", "1 passed, 0 failed, 0 skipped"),
    (["test-all"], "--test --e2e --sanitizers --ecosystem --perf", "6 passed, 0 failed, 3 skipped"),
    (["test", "test-e2e", "ONLY=./test_small.py"], "--test --e2e", "2 passed, 0 failed, 1 skipped"),
])
def test_a_tier_installs_and_runs_only_its_own(project, arguments, installs, count):
    append(project / "scripts/install-deps", 'echo "installs $*"')
    passed, lines = run(project, "make", *arguments)
    assert (passed, lines[0], lines[-1]) == (True, f"installs {installs}", count)


@pytest.mark.parametrize("path, advice", [("missing.py", "no such file"), ("test_small.py", "make test-all ONLY=")])
def test_a_choice_without_tests_fails(project, path, advice):
    passed, lines = run(project, "make", "test", f"ONLY={path}")
    assert not passed and any(advice in line for line in lines)


def test_every_file_of_unit_tests_is_in_a_program():
    for listing in ROOT.glob("tests/*/CMakeLists.txt"):
        listed = listing.read_text().replace(")", " ").split()
        for source in listing.parent.rglob("*_test.cc"):
            assert str(source.relative_to(listing.parent)) in listed, f"add {source.name} to {listing}"


def test_ci_fails_if_lint_does(project):
    append(project / "scripts/lint", "echo a finding; false")
    passed, lines = run(project, ".ci/run")
    assert not passed and "a finding" in lines
