"""A real Kubernetes control plane on three nodes, which all tests share: `make test-kubernetes`."""

import contextlib
import itertools
import shutil

import pytest
from api_server import Kubernetes
from harness.backups import QUICK
from harness.cluster import REPO, STEADY, Cluster

_numbers = itertools.count(1)


@pytest.fixture(scope="session")
def kubernetes():
    """A test that stops a node must start it again. The logs end up in build/kubernetes-logs."""
    with Cluster(3, **STEADY, **QUICK, watch_progress_notify_interval="5s") as cluster:
        cluster.extra_flags["backup-to"] = cluster.dir / "backup"
        try:
            with contextlib.closing(Kubernetes(cluster.start())) as running:
                yield running.start()
        finally:
            kept = REPO / "build/kubernetes-logs"
            kept.mkdir(parents=True, exist_ok=True)
            for log in cluster.dir.glob("*.log"):
                shutil.copy(log, kept)


@pytest.fixture
def cluster(kubernetes):
    """The nodes under the API server. Their continuous backup is in `cluster.dir / "backup"`."""
    return kubernetes.cluster


@pytest.fixture
def namespace(kubernetes):
    """The name of a new namespace."""
    return kubernetes.create_namespace(f"test-{next(_numbers)}")
