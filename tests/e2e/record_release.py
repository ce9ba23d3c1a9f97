#!/usr/bin/python3
"""Has a release's own programs write its golden files and the list of its interface into tests/testdata/releases.

usage: tests/e2e/record_release.py COMMIT [BIN_DIR]

COMMIT must be in commits.txt there. Its programs are compiled, unless BIN_DIR has them. Golden files that exist stay as
they are; the list is written anew.
"""

import pathlib
import re
import subprocess
import sys
import tempfile

from harness import golden, interface, releases
from harness.cluster import REPO


def sources(commit, pattern):
    """Returns the text of each file of a commit whose path matches."""
    def git(*args):
        return subprocess.run(["git", "-C", REPO, *args], capture_output=True, text=True, check=True).stdout

    paths = git("ls-tree", "-r", "--name-only", commit).split()
    return [git("show", f"{commit}:{path}") for path in paths if re.fullmatch(pattern, path)]


def methods_of(commit):
    """Yields the gRPC methods that clients can call."""
    for text in sources(commit, r"proto/(?!raft\.)\w+\.proto"):
        package = re.search(r"^package (\S+);", text, re.M)[1]
        for service, body in re.findall(r"^service (\w+) \{(.*?)^\}", text, re.M | re.S):
            yield from (f"/{package}.{service}/{name}" for name in re.findall(r"^ *rpc (\w+)", body, re.M))


def gateway_paths_of(commit: str) -> list[str]:
    """Returns the strings that look like a path of the JSON gateway. Only those that a member serves get recorded."""
    # Releases up to 0.4.0 list the paths in json_gateway.cc, and 0.5.0 in node_api.cc.
    texts = sources(commit, r"src/server/(api/calls/call_table|api/node_api|http/json_gateway)\.cc")
    return [path for text in texts for row in re.findall(r'\{("[^{}]*")\}', text)
            for path in re.findall(r'"(\w[\w/-]*)"', row)]


def interface_of(commit, bin_dir, tmp):
    lines = {line for program in interface.PROGRAMS for line in interface.from_help(bin_dir, [program])}
    flags = {line.split()[2] for line in lines if line.startswith("flag raftkvd --")} - {"--help", "--version"}
    for text in sources(commit, r"src/server/config/\w+\.cc"):
        flags.update(re.findall(r'[",](--[a-z0-9-]*[a-z0-9])(?=[",])', text))
    flags -= {"--version", "--config-file"}
    lines |= interface.server_settings(bin_dir, flags, {flag.removeprefix("--") for flag in flags}, tmp)
    gateway = [prefix + path for path in gateway_paths_of(commit) for prefix in ("/v3/", "/v3beta/")]
    return lines | interface.from_cluster(bin_dir, lines, gateway, list(methods_of(commit)), tmp)


def main():
    commits = releases.commits()
    named = [commit for commit in commits if sys.argv[1:] and commit.startswith(sys.argv[1][:len(commit)])]
    if len(named) != 1 or len(sys.argv) > 3:
        sys.exit(__doc__)
    commit = named[0]
    bin_dir = pathlib.Path(sys.argv[2]).resolve() if sys.argv[2:] else releases.build(commit, *interface.PROGRAMS)
    out = releases.DATA_DIR / commit
    out.mkdir(exist_ok=True)
    if not (out / "served.json").exists():
        golden.write(bin_dir, out)
    with tempfile.TemporaryDirectory() as tmp:
        lines = interface_of(commit, bin_dir, pathlib.Path(tmp))
    for earlier in commits[:commits.index(commit)]:
        lines -= set(releases.entries_of(releases.DATA_DIR / earlier / "interface.txt"))
    (out / "interface.txt").write_text(
        "# What this release offers beyond the earlier ones. Written by tests/e2e/record_release.py.\n"
        + "".join(f"{line}\n" for line in sorted(lines)), encoding="utf-8")


if __name__ == "__main__":
    main()
