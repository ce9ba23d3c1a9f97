"""`make release-check` in a small repository whose steps are fakes."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
MAKEFILE = (ROOT / "Makefile").read_text()
TARGETS = ["test-perf", "test-fast", "test-mutations", "sim", "fuzz", "test-power", "soak", "test-upgrades",
           "test-distros", "test-arm64", "test-dist", "test-kubernetes", "test-helm", "test-docker", "test-etcd"]


class Project:
    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.environment = {"PATH": f"{folder}/build:{os.environ['PATH']}"}
        for name in ("scripts", "build"):
            (folder / name).mkdir()
        for name in ("scripts/release-check", "scripts/libraries.sh", ".gitignore"):
            shutil.copy(ROOT / name, folder / name)
        rule = re.search(r"^release-check:.*\n.*\n", MAKEFILE, re.MULTILINE)[0]
        (folder / "Makefile").write_text(f"{rule}{' '.join(TARGETS)}:\n\t@echo $@ >>build/ran; build/$@\n")
        for name in (*TARGETS, "micromamba"):
            self.fake(name, "")
        self.fake("id", "echo 0")
        self.fake("df", f"echo {8 << 30}")
        self.git("init")
        self.commit()

    def fake(self, name: str, script: str) -> None:
        (self.folder / "build" / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / "build" / name).chmod(0o755)

    def git(self, *arguments: str) -> str:
        return subprocess.check_output(["git", "-c", "user.name=a", "-c", "user.email=a@example.org", *arguments],
                                       cwd=self.folder, env=self.environment, text=True)

    def commit(self) -> str:
        self.git("add", ".")
        self.git("commit", "--allow-empty", "-m", "a change")
        return self.git("rev-parse", "HEAD")[:12]

    def check(self, *variables: str) -> tuple[bool, list[str]]:
        """Returns whether it succeeded, and the targets that ran. `rows` then has (result, commit, note) by step."""
        ran = self.folder / "build/ran"
        ran.write_text("")
        # The run has a process group of its own, so that a step can signal all of it as a terminal would.
        done = subprocess.run(["make", "release-check", *variables], cwd=self.folder, env=self.environment,
                              start_new_session=True, capture_output=True, text=True)
        self.output = done.stdout + done.stderr
        print(self.output)
        rows = re.findall(r"^(\w+)  +(passed|failed|not run) +(\S+) +(?:-|\d+ s) *(.*)", done.stdout, re.MULTILINE)
        self.rows = {row[0]: row[1:] for row in rows}
        return done.returncode == 0, ran.read_text().split()


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    return Project(tmp_path)


def test_every_step_is_a_real_target() -> None:
    assert set(TARGETS) <= set(re.findall(r"^([\w-]+):.*##", MAKEFILE, re.MULTILINE))


def test_it_goes_on_after_a_failure_and_repeats_only_that(project: Project) -> None:
    commit = project.commit()
    project.fake("sim", "echo seed 7 >&2; false")
    assert project.check() == (False, TARGETS)
    assert project.rows["sim"] == ("failed", commit, "see build/release-check/sim.log")
    assert "seed 7" in (project.folder / "build/release-check/sim.log").read_text()
    project.fake("sim", "")
    assert project.check("STATUS=1") == (False, [])
    assert project.check() == (True, ["sim"])
    assert project.output.endswith(f"15 passed, 0 failed, 0 not run on {commit}\n")


def test_chosen_steps_run_whole_and_in_order(project: Project) -> None:
    project.fake("sim", '[ -z "$HOURS" ]')
    assert project.check("STEPS=sim,perf", "HOURS=0") == (True, ["test-perf", "sim"])
    assert project.rows["fuzz"] == ("not run", "-", "not chosen")
    assert project.check("STEPS=sim", "AGAIN=1") == (True, ["sim"])
    assert project.check("STEPS=fuzz fuz") == (False, []) and "no step 'fuz'" in project.output


def test_the_soak_and_the_power_cuts_have_their_own_lengths(project: Project) -> None:
    project.fake("soak", '[ "$HOURS" = 2 ]')
    project.fake("test-power", '[ "$CUTS" = 1000 ]')
    assert project.check("STEPS=power soak", "HOURS=0", "CUTS=1") == (True, ["test-power", "soak"])


@pytest.mark.parametrize("name, note", [("INT", "interrupted"), ("KILL", "has not finished")])
def test_it_resumes_after_a_signal(project: Project, name: str, note: str) -> None:
    project.fake("test-fast", f"kill -{name} 0")
    assert project.check() == (False, TARGETS[:2])
    if name == "KILL":
        project.check("STATUS=1")
    assert project.rows["fast"][0] == "not run" and note in project.rows["fast"][2]
    assert project.rows["sim"] == ("not run", "-", "not started")
    project.fake("test-fast", "")
    assert project.check("STEPS=perf fast mutations") == (True, TARGETS[1:3])


def test_a_result_counts_only_for_its_tree(project: Project) -> None:
    first = project.commit()
    project.check("STEPS=sim")
    second = project.commit()
    assert project.check("STEPS=sim", "STATUS=1") == (False, [])
    assert project.rows["sim"][:2] == ("not run", first)
    for name, text in [("new", "1"), ("new", "2"), ("scripts/libraries.sh", "")]:
        (project.folder / name).write_text(text)
        assert project.check("STEPS=sim") == (True, ["sim"])
        assert project.rows["sim"][1].startswith(f"{second}-dirty-")
    project.fake("fuzz", "echo 3 >new")
    assert project.check("STEPS=fuzz") == (False, ["fuzz"])
    (project.folder / "new").write_text("2")
    assert project.check("STEPS=fuzz", "STATUS=1") == (False, [])
    assert project.rows["fuzz"][2] == "the tree changed while it ran"


def test_a_step_that_cannot_run_says_why(project: Project) -> None:
    project.fake("id", "echo 1000")
    assert project.check("STEPS=helm") == (False, [])
    assert project.rows["helm"][::2] == ("not run", "needs root")


def test_a_second_run_is_refused(project: Project) -> None:
    project.fake("sim", "scripts/release-check fuzz 2>&1 | grep 'another release-check'")
    assert project.check("STEPS=sim") == (True, ["sim"])


@pytest.mark.parametrize("step, output, result, note", [
    ("helm", "==== 4 skipped in 0.1s ====", "not run", "skipped 4"),
    ("docker", "3 passed, 1 skipped, 2 warnings in 9s", "not run", "skipped 1"),
    ("fast", "raftkv: skipped: a: in make test-upgrades\n9 passed, 0 failed, 2 skipped", "not run", "skipped 2"),
    ("fast", "raftkv: skipped: a: in make test-upgrades\n9 passed, 0 failed, 1 skipped", "passed", "except 1"),
    ("etcd", "skipped    CtlV2\n9 passed, 2 failed as expected, 1 skipped; the logs", "passed", "except 1"),
    ("perf", "9 passed, 0 failed, 0 skipped", "passed", ""),
])
def test_skipped_tests_are_not_called_passed(project: Project, step: str, output: str, result: str, note: str) -> None:
    project.fake(f"test-{step}", f"echo '{output}'")
    assert project.check(f"STEPS={step}")[0] == (result == "passed")
    assert project.rows[step][0] == result and note in project.rows[step][2]
