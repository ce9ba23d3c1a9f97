"""A pytest plugin for python-etcd3's own test suite; test_python_etcd3.py runs it."""

import functools
import os
from urllib.parse import urlparse

import etcd3
import tenacity
from hypothesis import HealthCheck, settings

# Some tests expect a server at the default address.
_url = urlparse(os.environ["PYTHON_ETCD_HTTP_URL"])
etcd3.client = functools.partial(etcd3.client, host=_url.hostname, port=_url.port)

# Newer versions of hypothesis refuse the fixtures that the suite has, and each example starts
# etcdctl twice. The suite's own settings are added to these.
settings.register_profile("raftkv", max_examples=10, deadline=None, suppress_health_check=list(HealthCheck))
settings.load_profile("raftkv")


def _retry_as_in_old_tenacity(*, wait=None, _retry=tenacity.retry, **options):
    """Lets the client's locks wait: they expect the arguments that tenacity passed before version 7."""
    if getattr(wait, "__module__", None) == "etcd3.locks":
        options["wait"] = lambda state: wait(state.attempt_number, state.seconds_since_start)
    elif wait is not None:
        options["wait"] = wait
    return _retry(**options)


tenacity.retry = _retry_as_in_old_tenacity
