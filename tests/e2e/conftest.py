"""Fixtures: clusters that are always cleaned up, deadlines, and logs of what failed."""

import contextlib
import faulthandler
import functools
import itertools
import os
import pathlib
import re
import resource
import shutil
import signal
import sys
from collections.abc import Callable

import pytest
from harness import cluster as cluster_module
from harness import production, tiers
from harness.auth import secrets
from harness.cluster import ETCD, REPO, STEADY, Cluster
from harness.sanitizers import patient

_KEEP_DIR = pathlib.Path(os.environ.get("RAFTKV_E2E_LOGS", REPO / "build/e2e-logs"))
_DEADLINE_S = 60
_test_numbers = itertools.count(1)


def pytest_configure(config):
    del config
    os.environ["ETCDCTL_API"] = "3"
    if processors := os.environ.get("RAFTKV_PROCESSORS"):
        os.environ["ETCD_PROCESSORS"] = processors
    # ctest and people end us with SIGTERM: clean up then as on Ctrl-C.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # Some tests open thousands of connections, and the usual limit is 1,024.
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


def _best_of_five(test: Callable[..., None]) -> Callable[..., None]:
    """Load slows some runs, and a regression slows all. Any other failure than a loose bound ends the test at once."""
    @functools.wraps(test)
    def repeated(**fixtures: object) -> None:
        shared = set(cluster_module.live_clusters)
        for _ in range(4):
            with contextlib.suppress(tiers.LooseBoundExceeded):
                return test(**fixtures)
            for own in set(cluster_module.live_clusters) - shared:
                own.kill()
        return test(**fixtures)

    return repeated


def pytest_collection_modifyitems(items):
    for item in items:
        if item.get_closest_marker("best_of_five"):
            item.obj = _best_of_five(item.obj)
        if ETCD and item.get_closest_marker("raftkv_only"):
            item.add_marker(pytest.mark.skip(reason="etcd does not have it"))


@pytest.hookimpl(tryfirst=True)  # before any fixture
def pytest_runtest_setup(item):
    tiers.test_has_perf_marker = any(map(item.get_closest_marker, ("perf", "quiet")))
    marker = item.get_closest_marker("insecure")
    assert not marker or marker.args, "the marker insecure needs a reason"
    production.is_default = not marker and not ETCD
    for name, value in production.client_environment().items():
        os.environ.pop(name, None)
        if production.is_default:
            os.environ[name] = value


def pytest_sessionfinish(session, exitstatus):
    """It is no failure if all tests of a file are in other tiers, or are skipped."""
    stats = session.config.pluginmanager.get_plugin("terminalreporter").stats
    in_other_tiers = "deselected" in stats and not session.config.option.keyword
    if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and (in_other_tiers or "skipped" in stats):
        session.exitstatus = pytest.ExitCode.OK


def _deadline_passed(signum, frame):
    del signum, frame
    faulthandler.dump_traceback(file=sys.__stderr__, all_threads=True)
    pytest.fail("the test's deadline passed; what each thread was doing is on stderr")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    """A test that hangs fails in time to clean up: ctest's own timeout would not let it."""
    marker = item.get_closest_marker("deadline")
    previous = signal.signal(signal.SIGALRM, _deadline_passed)
    signal.setitimer(signal.ITIMER_REAL, patient(tiers.BUSY_FACTOR * (marker.args[0] if marker else _DEADLINE_S)))
    yield
    signal.setitimer(signal.ITIMER_REAL, 0)
    signal.signal(signal.SIGALRM, previous)


@pytest.hookimpl(trylast=True)
def pytest_runtest_call():
    """Fails a test that has passed if a node has logged a password, a token, a hash or a key."""
    for cluster in [] if ETCD else cluster_module.live_clusters:
        for log in filter(pathlib.Path.is_file, cluster.dir.glob("*.log")):
            text = log.read_text(errors="replace")
            assert not [secret for secret in secrets if secret in text], f"{log} has secrets"


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Adds the nodes' last log lines to a failure, and keeps the whole logs."""
    outcome = yield
    report = outcome.get_result()
    if not report.failed or call.excinfo is None:
        return
    for node in item.listchain():  # the module too, whose tests may share a cluster
        node.stash_failed = True
    directory = _KEEP_DIR / re.sub(r"[^\w.-]+", "_", item.nodeid.split("/")[-1])
    for cluster in cluster_module.live_clusters:
        directory.mkdir(parents=True, exist_ok=True)
        for log in sorted(cluster.dir.glob("*.log")):
            shutil.copy(log, directory / log.name)
            tail = log.read_text(errors="replace")[-4000:]
            report.sections.append((f"{log.name} (whole: {directory / log.name})", tail))


def _close(request, cluster):
    keep = os.environ.get("RAFTKV_E2E_KEEP") and getattr(request.node, "stash_failed", False)
    if keep:
        print(f"data kept in {cluster.dir}")
    cluster.close(keep_data=keep)


@pytest.fixture
def make_cluster(request):
    """make_cluster(size, ...) makes a cluster that ends with the test; see Cluster."""
    made = []

    def make(*args, **kwargs):
        made.append(Cluster(*args, **kwargs))
        return made[-1]

    yield make
    with contextlib.ExitStack() as closing:  # closes all, also if closing one fails
        for cluster in made:
            closing.callback(_close, request, cluster)


@pytest.fixture
def three(make_cluster):
    """Three ready nodes."""
    return make_cluster(3).start()


@pytest.fixture(scope="module")
def cluster(request):
    """Three ready nodes for all tests of a module that do them no harm."""
    cluster = Cluster(3, **STEADY)
    try:
        yield cluster.start()
    finally:
        _close(request, cluster)


@pytest.fixture
def node(cluster):
    """A follower of that cluster, where more can go wrong than at the leader."""
    return cluster.follower()


@pytest.fixture
def client(node):
    return node.client


@pytest.fixture
def prefix():
    """A prefix for the keys of one test, in a cluster that tests share."""
    return b"test%d/" % next(_test_numbers)
