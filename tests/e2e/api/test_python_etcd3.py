"""python-etcd3's own test suite, which its authors run against etcd, against three nodes.

Its source is fetched once, by scripts/fetch-python-etcd3.
"""

import os
import pathlib
import subprocess
import sys
import tarfile
import xml.etree.ElementTree

import pytest
from harness.cluster import REPO
from harness.tiers import unavailable

pytestmark = [pytest.mark.ecosystem, pytest.mark.insecure("the suite has no settings for TLS")]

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
    fetched = run([REPO / "scripts/fetch-python-etcd3"])
    if fetched.returncode != 0:
        unavailable(f"the source of python-etcd3 can't be had: {fetched.stderr.strip()[-300:]}")
    archive = fetched.stdout.strip()
    directory = tmp_path_factory.mktemp("python-etcd3")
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
