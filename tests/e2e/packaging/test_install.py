"""`make install` of the build that is there. test_from_source.py begins with a clone."""

import glob
import os

import pytest
from harness.cluster import REPO
from installation import ENVIRONMENT, PRESET, Installation, files_in, needs_build, require_namespaces, run

pytestmark = [needs_build, pytest.mark.insecure("uses the settings that are shipped")]


def make(*arguments, **kwargs):
    return run("make", "-C", REPO, f"BUILD={PRESET}", *arguments, **kwargs)


@pytest.mark.deadline(120)
def test_the_installed_programs_work_without_the_checkout(tmp_path):
    require_namespaces()
    home, work = tmp_path / "home", tmp_path / "my work"
    home.mkdir()
    work.mkdir()
    make("install", "PREFIX=~/Ann's programs/", env={**ENVIRONMENT, "HOME": str(home)})
    assert os.listdir(home) == ["Ann's programs"]
    sandbox = ["bwrap", "--die-with-parent", "--dev-bind", "/", "/", "--tmpfs", REPO, "--chdir", work]
    # The programs must bring their C++ library, because the system's may be too old.
    for file in ("/etc/ld.so.cache", *glob.glob("/usr/lib/*/libstdc++.so.6")):
        sandbox += ["--ro-bind", "/dev/null", os.path.realpath(file)]
    installed = Installation(sandbox, home / "Ann's programs", work)
    installed.check_cluster_page_and_dump()
    for arguments, message in ((["--port", "65530"], "from 1 to 65527"), (["--port"], "needs a number"),
                               (["--prot=1"], "see raftkv-local --help"), (["n4"], "there are n1, n2, n3"),
                               (["--tls"], "raftkv-local --tls --data-dir")):
        assert message in installed.run("raftkv-local", *arguments, code=1)
    installed.check_powercut()
    installed.check_torture()


def test_all_is_below_the_prefix_and_uninstall_removes_only_that(tmp_path):
    place = [f"DESTDIR={os.path.relpath(tmp_path, REPO)}", "PREFIX=/usr"]
    private = [tmp_path / name for name in ("usr", "usr/bin", "usr/share")]
    for directory in private:
        directory.mkdir(mode=0o700)
    make("install", *place)
    assert [directory.stat().st_mode & 0o777 for directory in private] == [0o700] * 3
    assert os.listdir(tmp_path) == ["usr"]
    files = files_in(tmp_path / "usr")
    assert {"bin/raftkv-check", "share/man/man1/raftkvd.1.gz", "share/raftkv/examples/raftkv.service"} <= files
    assert {"bin/raftkv-powercut", "share/man/man1/raftkv-powercut.1.gz"} <= files
    assert "lib/systemd/system/raftkv.service" not in files
    assert "\ndygraphs (= " in (tmp_path / "usr/share/doc/raftkv-server/copyright").read_text()

    others = {"usr/bin/other", "usr/share/raftkv/mine"}
    for other in others:
        (tmp_path / other).touch()
    make("uninstall", *place)
    assert files_in(tmp_path) == others
    assert "has put nothing into" in make("uninstall", *place, code=2)


def test_the_servers_component_leaves_etc_alone(tmp_path):
    run("cmake", "--install", REPO / "build" / PRESET, "--prefix", "/opt/kv", "--component", "server",
        env={**ENVIRONMENT, "DESTDIR": str(tmp_path)})
    assert os.listdir(tmp_path) == ["opt"]


@pytest.mark.parametrize("argument, message", [
    ("PREFIX=", "PREFIX is empty"), ("PREFIX=/a;b", "choose a path without"), ("PREFIX=/file/x", "is not a directory"),
    ("PREFIX=~no-such-user/x", "is no home directory"), ("BUILD=fats", "choose release or fast")])
def test_a_wrong_argument_is_refused(argument, message, tmp_path):
    (tmp_path / "file").touch()
    assert message in make("install", f"DESTDIR={tmp_path}", argument, code=2)
    assert os.listdir(tmp_path) == ["file"]


def test_missing_packages_are_named_and_not_installed(tmp_path):
    for program, script in (("dpkg-query", '/usr/bin/dpkg-query "$@" | grep -v libwslay-dev'),
                            ("apt-get", f"touch {tmp_path}/called")):
        (tmp_path / program).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / program).chmod(0o755)
    said = make("install", f"PREFIX={tmp_path}/prefix", env={"PATH": f"{tmp_path}:{ENVIRONMENT['PATH']}"}, code=2)
    assert "apt-get install --no-install-recommends libwslay-dev\n" in said
    assert sorted(os.listdir(tmp_path)) == ["apt-get", "dpkg-query"]
