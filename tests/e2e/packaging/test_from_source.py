"""`make install` as an ordinary user, from the last commit. It compiles, so only `make test-packaging` runs it."""

import os
import pathlib
import shutil

import pytest
from harness.cluster import REPO
from installation import Installation, files_in, require_namespaces, run

pytestmark = pytest.mark.insecure("uses the settings that are shipped")

NOBODY = 65534
SEEN_AS = pathlib.Path("/mnt")  # where the user sees the only folder that is writable


def clone(target):
    run("git", "clone", "--quiet", "--depth=1", REPO.as_uri(), target)


def unpack(target):
    target.mkdir()
    run("git", "-C", REPO, "archive", "--output", target.parent / "source.tar", "HEAD")
    run("tar", "-x", "-f", target.parent / "source.tar", "-C", target)


@pytest.mark.deadline(1800)
@pytest.mark.parametrize("fetch", [clone, unpack])
def test_an_ordinary_user_installs_and_deletes_the_sources(fetch, tmp_path):
    require_namespaces()
    source, own = tmp_path / "source", tmp_path / "own"
    fetch(source)
    for folder in ("cache", "home", "source", "tmp", "work"):
        (own / folder).mkdir(parents=True)
    become_user = []
    if os.getuid() == 0:
        run("chown", "-R", f"{NOBODY}:{NOBODY}", source, own)
        become_user = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
    # The copy takes the checkout's place. That hides the checkout, and lets the compiler's cache answer.
    can_reach = not become_user or all(folder.stat().st_mode & 0o001 for folder in REPO.parents)
    checkout = REPO if can_reach else SEEN_AS / "source"
    cache = run("ccache", "--get-config", "cache_dir", env=os.environ).strip()

    def as_user(directory):
        return ["bwrap", "--die-with-parent", "--ro-bind", "/", "/", "--dev", "/dev", "--bind", own, SEEN_AS,
                "--bind", source, checkout, "--ro-bind-try", cache, SEEN_AS / "cache", "--chdir", directory,
                *become_user, "env", f"HOME={SEEN_AS}/home", f"TMPDIR={SEEN_AS}/tmp"]

    make = [*as_user(checkout), "make", "install"]
    assert "you may not write to /usr/local" in run(*make, code=2)
    sources = files_in(source)
    prefix = f"PREFIX={os.path.relpath(SEEN_AS / 'prefix', checkout)}"
    run(*make, prefix, f"CCACHE_DIR={SEEN_AS}/cache", "CCACHE_READONLY=1", "CCACHE_NOSTATS=1")
    # Once more as people do it, with something to compile.
    (source / "src/torture/faults/shim_caller.cc").touch()
    assert "compiling" in run(*make, prefix)
    assert {file.split("/")[0] for file in files_in(source) - sources} == {"build"}
    assert [file for folder in ("home", "tmp", "work") for file in os.listdir(own / folder)] == []

    shutil.rmtree(source)
    source.mkdir()
    installed = Installation(as_user(SEEN_AS / "work"), SEEN_AS / "prefix", own / "work")
    installed.check_cluster_page_and_dump()
    installed.check_torture()
