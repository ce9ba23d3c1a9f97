"""A pytest plugin for python-etcd3's own test suite; test_python_etcd3.py runs it."""

import functools
import os
from urllib.parse import urlparse

import etcd3
from hypothesis import HealthCheck, settings

# Some tests expect a server at the default address.
_url = urlparse(os.environ["PYTHON_ETCD_HTTP_URL"])
etcd3.client = functools.partial(etcd3.client, host=_url.hostname, port=_url.port)

# Newer versions of hypothesis refuse the fixtures that the suite has, and each example starts
# etcdctl twice. The suite's own settings are added to these.
settings.register_profile("raftkv", max_examples=10, suppress_health_check=list(HealthCheck))
settings.load_profile("raftkv")
