"""python-etcd3's own test suite, which its authors run against etcd, against three nodes.

Its source is fetched from Debian's archive into a temporary directory. Where that or a package it
needs is not to be had, the test is skipped.
"""

import os
import pathlib
import subprocess
import sys
import tarfile
import xml.etree.ElementTree

import pytest

_SOURCE = "deb-src http://deb.debian.org/debian bookworm main\n"
_E2E_DIR = pathlib.Path(__file__).resolve().parents[1]

# Cases that fail, and why.
_FAIL_ANYWHERE = {
    "test_user_pwd_auth": "patches a module that only its own tree has",
}


def run(command, **kwargs):
    return subprocess.run(command, capture_output=True, text=True, check=False, **kwargs)


@pytest.fixture(scope="module")
def suite(tmp_path_factory):
    """A directory with the suite's folder `tests` alone: beside its source, python would take that
    in place of the installed etcd3."""
    for module in ("hypothesis", "mock", "tenacity", "six"):
        pytest.importorskip(module)
    directory = tmp_path_factory.mktemp("python-etcd3")
    (directory / "sources.list").write_text(_SOURCE)
    (directory / "lists" / "partial").mkdir(parents=True)
    apt = ["apt-get", "-q", "-o", f"Dir::Etc::SourceList={directory}/sources.list",
           "-o", "Dir::Etc::SourceParts=/dev/null", "-o", f"Dir::State::Lists={directory}/lists"]
    for command in (["update"], ["source", "--download-only", "--tar-only", "python-etcd3"]):
        done = run(apt + command, cwd=directory, timeout=60)
        if done.returncode != 0:
            pytest.skip(f"its source can't be had: {done.stderr.strip()[-300:]}")
    (archive,) = directory.glob("python-etcd3_*.orig.tar.*")
    with tarfile.open(archive) as tar:
        tar.extractall(directory / "source")
    (tests,) = directory.glob("source/*/tests")
    tests.rename(directory / "tests")
    return directory


@pytest.mark.deadline(300)
def test_suite(make_cluster, suite, tmp_path):
    # The suite raises NOSPACE by hand. A member with a reserve and a free disk would lower it at once.
    cluster = make_cluster(3, heartbeat_ms=50, election_ms=500, free_space_reserve_bytes=0)
    for number, node in enumerate(cluster.nodes):
        node.name = f"pifpaf{number}"  # it looks at the names
    for node in cluster.nodes:
        node.peer_view = {peer.name: peer.peer_port for peer in cluster.nodes}
    cluster.start()
    # To stop the members but the first for a while, it looks for their processes.
    pgrep = tmp_path / "pgrep"
    pgrep.write_text("".join(["#!/bin/sh\n", *(
        f"echo {node.process.pid}\n" for node in cluster.nodes[1:])]))
    pgrep.chmod(0o755)
    report = tmp_path / "report.xml"
    done = run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p",
         "harness.etcd3_suite", f"--junitxml={report}", "tests"], cwd=suite, timeout=800,
        env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "PYTHONPATH": str(_E2E_DIR),
             "PYTHON_ETCD_HTTP_URL": f"http://{cluster.nodes[0].address}",
             "TEST_ETCD_VERSION": "v3.5.0"})
    assert report.exists(), done.stdout + done.stderr
    failed, count = {}, 0
    for case in xml.etree.ElementTree.parse(report).getroot().iter("testcase"):
        count += 1
        for problem in case:
            if problem.tag in ("failure", "error"):
                failed[case.get("name")] = problem.get("message")
    expected = _FAIL_ANYWHERE
    unexpected = {name: text for name, text in failed.items() if name not in expected}
    assert not unexpected, "\n".join(f"{name}: {text}" for name, text in unexpected.items())
    assert not expected.keys() - failed.keys(), "these pass now: take them off the list"
    assert count >= 82
