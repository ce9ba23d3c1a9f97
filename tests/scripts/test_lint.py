"""scripts/lint in a small repository: each linter must fail on a new file and leave old files alone."""

import json
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ["scripts/lint", "scripts/tidy", ".clang-format", ".clang-tidy", "eslint.config.mjs", ".flake8",
          ".mypy.ini", ".gitignore"]

# Every linter objects to one of these.
OLD = {
    "src/old.h": "#pragma once\ninline int*   Old() { return 0; }\n",
    "src/old.cc": '#include "old.h"\nint*   Older() { return 0; }\n',
    "bench/old.py": "import os\ndef old(a): return a\nnumber: int = ''\n",
    "scripts/old": "#!/bin/bash\necho $1\n",
    "web/old.js": "export function old(a) { var unused; return a; }\n",
}
CLEAN = {
    "src/new.h": "#pragma once\n\nint* New();\n",
    "src/new.cc": '#include "new.h"\n\n#include "old.h"\n\nint* New() { return FROM_THE_BUILD ? Old() : nullptr; }\n',
    "bench/new.py": "import old\n\n\ndef new(a: int) -> int:\n    return old.old(a)  # " + "x" * 95 + "\n",
    "scripts/new": '#!/bin/sh\necho "$1"\n',
    "web/new.js": 'import {old} from "./old.js";\n/** @param {string[]} [a] */\n'
                  "export const first = a => old(a?.at(0) ?? 1n);\n",
    "tests/test_untyped.py": "def test(a):\n    return a\n",
    "tests/untyped.js": "export const same = a => a;\n",
    "tests/testdata/sample.py": "this is not code\n",
}


class Repository:
    def __init__(self, path):
        self.path = path
        self.write({**OLD, "scripts/build": "#!/bin/sh\n"})
        (path / "scripts/build").chmod(0o755)
        for name in COPIED:
            shutil.copy(ROOT / name, path / name)
        (path / "node_modules").symlink_to(ROOT / "node_modules")
        self.git("init")
        self.commit()
        self.base = self.git("rev-parse", "HEAD").strip()
        self.configure("src/old.cc")

    def configure(self, *sources):
        """Writes what CMake writes for a unity build with g++."""
        unit = "build/release/Unity/unity_0_cxx.cxx"
        command = f"c++ -DFROM_THE_BUILD=1 --param=ggc-min-heapsize=1 -Wno-maybe-uninitialized -Werror -c {unit}"
        self.write({
            unit: "".join(f'#include "{source}"\n' for source in sources),
            "build/release/compile_commands.json": json.dumps([{"file": str(self.path / unit), "command": command}]),
        })

    def write(self, files):
        for name, text in files.items():
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_text(text)

    def git(self, *arguments):
        return subprocess.run(
            ["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *arguments], cwd=self.path,
            env={**os.environ, "GIT_CONFIG_GLOBAL": os.devnull}, check=True, capture_output=True, text=True).stdout

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--message=step")

    def run(self, *command):
        return subprocess.run(command, cwd=self.path, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def lint(self, *arguments):
        return self.run("scripts/lint", "--since", self.base, *arguments)


@pytest.fixture
def repository(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "build/cache"))
    return Repository(tmp_path)


def test_clean_new_files_pass_although_they_use_old_ones(repository):
    repository.write(CLEAN)
    repository.configure("src/old.cc", "src/new.cc")
    result = repository.lint()
    assert result.returncode == 0, result.stdout
    for linter in ["clang-format", "clang-tidy", "flake8", "mypy", "shellcheck", "eslint", "tsc"]:
        assert f"{linter} passed" in result.stdout


@pytest.mark.parametrize("linter, name, text, finding", [
    ("clang-format", "tests/new.cc", "int   New();\n", "clang-format-violations"),
    ("clang-tidy", "src/in_unit.cc", "int* New() { return 0; }\n", "modernize-use-nullptr"),
    ("clang-tidy", "tests/not_built.cc", "double Half(int a) { return a / 2; }\n", "bugprone-integer-division"),
    ("clang-tidy", "src/not_included.h", "inline int* New() { return 0; }\n", "modernize-use-nullptr"),
    ("flake8", "tests/test_new.py", "a = 1  # " + "x " * 55 + "xx\n", "E501"),
    ("flake8", "tests/run", "#!/usr/bin/env python3\nimport os\n", "F401"),
    ("mypy", "scripts/new", "#!/usr/bin/python3\ndef new(a):\n    return a\n", "no-untyped-def"),
    ("shellcheck", "scripts/with space", "#!/bin/bash\nls $1\n", "SC2086"),
    ("eslint", "tests/new.js", "const unused = 1;\n", "no-unused-vars"),
    ("tsc", "web/new.js", "export const same = a => a;\n", "TS7006"),
])
def test_a_finding_in_a_new_file_fails(repository, linter, name, text, finding):
    repository.write({name: text})
    repository.configure("src/old.cc", "src/in_unit.cc")
    result = repository.lint()
    assert result.returncode == 1, result.stdout
    assert finding in result.stdout
    assert result.stdout.endswith(f"lint failed: {linter}\n")


def test_a_pass_is_remembered_until_an_included_file_changes(repository):
    repository.write({"src/old.h": "using Result = int;\n",
                      "src/new.cc": '#include "old.h"\n\nResult New() { return 0; }\n'})
    assert repository.lint().returncode == 0
    [passed] = (repository.path / "build/cache/raftkv/tidy").iterdir()
    os.utime(passed, (0, 0))
    assert repository.lint().returncode == 0 and passed.stat().st_mtime == 0
    repository.write({"src/old.h": "using Result = int*;\n"})
    for _ in range(2):
        assert "modernize-use-nullptr" in repository.lint().stdout


@pytest.mark.parametrize("lock, code", [("  raftkv::MutexLock lock(&mutex);\n", 0), ("", 1)])
def test_a_guarded_variable_needs_its_lock(repository, lock, code):
    shutil.copy(ROOT / "src/common/machine/mutex.h", repository.path / "src")
    repository.write({"src/new.cc": '#include "mutex.h"\n\nraftkv::Mutex mutex;\nint count RAFTKV_GUARDED_BY(mutex);\n'
                                    f"int Next() {{\n{lock}  ++count;\n  return count;\n}}\n"})
    result = repository.lint()
    assert result.returncode == code, result.stdout
    assert ("requires holding mutex" in result.stdout) == bool(code)


def test_old_files_stay_exempt_when_they_are_moved_and_changed(repository):
    repository.git("mv", "bench/old.py", "bench/moved.py")
    repository.git("mv", "web/old.js", "web/moved.js")
    repository.commit()
    repository.write({"bench/moved.py": "import sys\n", "src/old.cc": "int   changed;\n"})
    repository.commit()
    (repository.path / "scripts/old").rename(repository.path / "scripts/moved")
    status = repository.git("status", "--short")
    result = repository.lint()
    assert (result.returncode, result.stdout) == (0, "raftkv: lint passed (new files: 0)\n")
    assert repository.git("status", "--short") == status


def test_committed_staged_untracked_and_copied_files_are_new(repository):
    repository.write({"src/first_name.cc": "int a;\n", "src/deleted.cc": "int b;\n"})
    repository.commit()
    repository.git("mv", "src/first_name.cc", "src/committed.cc")
    repository.commit()
    (repository.path / "src/deleted.cc").unlink()
    repository.write({"src/staged.cc": "int c;\n"})
    repository.git("add", "src/staged.cc")
    repository.write({"bench/copy.py": OLD["bench/old.py"], "README.md": "Not code.\n"})
    assert repository.lint("--list").stdout.split() == ["bench/copy.py", "src/committed.cc", "src/staged.cc"]
    assert repository.lint("--list", "bench").stdout.split() == ["bench/copy.py"]


def test_a_clone_without_the_commit_is_told_what_to_do(repository):
    result = repository.run("scripts/lint")
    assert result.returncode == 2
    assert "6c7ff7c is not in the history" in result.stdout and "git fetch --unshallow" in result.stdout


def test_advice_covers_old_files_and_uses_the_analyzer(repository):
    repository.write({"src/old.cc": "int Crash() {\n  int* p = nullptr;\n  return *p;\n}\n"})
    result = repository.run("scripts/tidy", "--advice", "src")
    assert result.returncode == 0, result.stdout
    assert "clang-analyzer-core.NullDereference" in result.stdout and "old.h:2" in result.stdout
