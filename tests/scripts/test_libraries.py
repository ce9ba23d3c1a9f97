"""Which libraries scripts/install-deps chooses, on systems that are made of stand-ins for their commands."""

import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
DEBIAN = {"dpkg-query": "", "apt-get": "echo $* >>apt-calls", "id": "echo 0", "getconf": "echo glibc 2.36", "grep": "",
          "c++": "echo 16", "cmake": "echo cmake version 4.4.0"}
UBUNTU = {**DEBIAN, "grep": "exit 1"}
ARM64 = {"uname": "echo aarch64"}
LACKING = [
    ({}, "no apt-get"),
    ({**DEBIAN, "getconf": "echo glibc 2.35"}, "too old"),
    ({**DEBIAN, "c++": "echo 9.5.0"}, "GCC 16"),
    ({**DEBIAN, "c++": "exit 127"}, "GCC 16"),
    ({**DEBIAN, "cmake": "echo cmake version 3.31.6"}, "CMake 4.4"),
    ({**DEBIAN, "cmake": "exit 127"}, "CMake 4.4"),
    ({**DEBIAN, "id": "echo 1000"}, "not root"),
    ({**DEBIAN, "id": "echo 1000", "sudo": "exit 1"}, "not root"),
]


@pytest.fixture
def install(tmp_path):
    for folder in ("bin", "scripts", "build"):
        (tmp_path / folder).mkdir()
    for name in ("install-deps", "libraries.sh"):
        shutil.copy(ROOT / "scripts" / name, tmp_path / "scripts")
    for name in "comm dirname env ln mktemp readlink rm sed sort".split():
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))

    def run(commands, argument="--test", **environment):
        commands = {"uname": "echo x86_64", **commands, "../scripts/conda-env": "echo made the environment"}
        for name, text in commands.items():
            (tmp_path / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
            (tmp_path / "bin" / name).chmod(0o755)
        return subprocess.run([tmp_path / "scripts/install-deps", argument], capture_output=True, text=True,
                              env={"PATH": str(tmp_path / "bin"), **environment}, stdin=subprocess.DEVNULL)

    return run


@pytest.mark.parametrize("installer", ["micromamba", "mamba", "conda"])
@pytest.mark.parametrize("system, reason", [*LACKING, (UBUNTU, "only Debian's")])
def test_it_falls_back_and_stays_there(install, tmp_path, system, reason, installer):
    done = install({**system, installer: ""})
    assert done.returncode == 0 and reason in done.stdout and "made the environment" in done.stdout
    assert install(DEBIAN, "--run").stdout == "made the environment\n"
    assert not (tmp_path / "apt-calls").exists()


@pytest.mark.parametrize("system, reason", LACKING)
def test_one_message_says_what_to_install(install, system, reason):
    done = install(system)
    message, = done.stderr.splitlines()
    assert done.returncode == 1 and reason in message and "Install micromamba, mamba or conda" in message


def test_debian_takes_its_own_packages_unless_told_otherwise(install, tmp_path):
    assert install({**DEBIAN, "conda": ""}, RAFTKV_LIBRARIES="conda").stdout == "made the environment\n"
    assert "made the environment" not in install({}).stdout
    assert "librocksdb-dev" in (tmp_path / "apt-calls").read_text()


@pytest.mark.parametrize("argument, choice, advice", [
    ("--e2e", "", "use Debian"), ("--test", "system", "use Debian"), ("--test", "cnda", "choose system or conda")])
def test_it_does_not_fall_back_where_that_would_not_help(install, argument, choice, advice):
    done = install({"conda": ""}, argument, RAFTKV_LIBRARIES=choice)
    assert done.returncode != 0 and advice in done.stderr and not done.stdout


@pytest.mark.parametrize("installer", [{}, {"conda": ""}])
@pytest.mark.parametrize("system, reason", LACKING)
def test_arm64_is_not_sent_to_conda(install, system, reason, installer):
    done = install({**system, **ARM64, **installer})
    message, = done.stderr.splitlines()
    assert done.returncode == 1 and not done.stdout and reason in message and "Install micromamba" not in message
    advice = {"not root": "as root", "GCC 16": "put GCC 16 on PATH", "CMake 4.4": "put CMake 4.4 on PATH"}
    assert advice.get(reason, "use Debian 12 or 13") in message


@pytest.mark.parametrize("system, advice", [(UBUNTU, "RAFTKV_LIBRARIES=conda"),
                                            ({**UBUNTU, **ARM64, "conda": ""}, "use Debian 12 or 13")])
def test_the_first_message_says_that_other_packages_are_untested(install, tmp_path, system, advice):
    first = install(system).stdout.splitlines()[0]
    assert "only Debian's are tested" in first and advice in first
    assert "librocksdb-dev" in (tmp_path / "apt-calls").read_text()
    assert "tested" not in install(DEBIAN).stdout


def test_make_install_takes_conda_without_debian_and_installs_no_package(install, tmp_path):
    done = install(DEBIAN, "--check")
    assert done.returncode == 1 and "apt-get install" in done.stderr and "RAFTKV_LIBRARIES=conda" in done.stderr
    assert not (tmp_path / "apt-calls").exists()
    for name in ("dpkg-query", "apt-get"):
        (tmp_path / "bin" / name).unlink()
    done = install({}, "--check")
    assert done.returncode == 0 and "needs micromamba" in done.stdout
    assert "made the environment" in install({"conda": ""}, "--check").stdout
