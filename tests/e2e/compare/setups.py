"""The set-ups that are compared, and the clusters that run them."""

import contextlib
import dataclasses
import os
import re
import shutil
import ssl
import subprocess
import tempfile
from collections.abc import Iterator
from unittest import mock

from harness.certificates import Authority
from harness.cluster import STEADY, Cluster
from harness.tiers import generous

Version = tuple[int, ...]

PROTOCOLS = ("gRPC", "gateway", "REST")
_MEMORY_DISK = "/dev/shm"


@dataclasses.dataclass(frozen=True)
class SetUp:
    three_members: bool = False
    small_memory: bool = False
    four_loops: bool = False
    tiny_thresholds: bool = False
    logins: bool = False
    tls: bool = False
    quotas: bool = False
    rate_limit: bool = False

    def __str__(self) -> str:
        return ", ".join(name.replace("_", " ") for name, is_on in vars(self).items() if is_on) or "plain"


# Any two features occur in all four combinations. The others are compared with the first.
SET_UPS = (
    SetUp(),
    SetUp(three_members=True, small_memory=True, four_loops=True, tiny_thresholds=True, logins=True),
    SetUp(three_members=True, small_memory=True, tls=True, quotas=True, rate_limit=True),
    SetUp(three_members=True, four_loops=True, tiny_thresholds=True, tls=True, quotas=True),
    SetUp(small_memory=True, tiny_thresholds=True, logins=True, tls=True, rate_limit=True),
    SetUp(four_loops=True, logins=True, quotas=True, rate_limit=True),
)


@dataclasses.dataclass(frozen=True)
class Route:
    """How the calls of one sequence reach a cluster."""
    protocol: str = "gRPC"
    to_follower: bool = False
    over_http1: bool = False  # for the gateway and REST


def route_of(number: int, seed: int) -> Route:
    """In any six seeds in a row, each set-up but the first takes each protocol to its leader and to a follower."""
    if number == 0:
        return Route()
    turn = seed + number
    return Route(PROTOCOLS[turn % 3], SET_UPS[number].three_members and turn % 2 == 0, seed % 6 < 3)


@dataclasses.dataclass
class Target:
    """A running cluster."""
    set_up: SetUp
    cluster: Cluster
    tls: ssl.SSLContext | None = None
    http1_tls: ssl.SSLContext | None = None
    etcd: Version = ()  # empty for raftkv
    timeout_s: float = generous(10)  # for each answer

    def route(self, seed: int) -> Route:
        return Route() if self.etcd else route_of(SET_UPS.index(self.set_up), seed)

    def describe(self, seed: int) -> str:
        if self.etcd:
            return "etcd " + ".".join(map(str, self.etcd))
        route = self.route(seed)
        protocol = route.protocol + " (HTTP/1.1)" * (route.over_http1 and route.protocol != "gRPC")
        return f"raftkv ({self.set_up}) over {protocol}" + " at a follower" * route.to_follower


def _cluster(size: int, etcd: str | None, **flags: int) -> Cluster:
    """Keeps the data in memory if there is room, because syncs would take most of the time."""
    has_room = os.access(_MEMORY_DISK, os.W_OK) and shutil.disk_usage(_MEMORY_DISK).free > 4 << 30
    with mock.patch.object(tempfile, "tempdir", _MEMORY_DISK if has_room else tempfile.gettempdir()):
        return Cluster(size, etcd=etcd, bcrypt_cost=4, **STEADY, **flags)


def _raftkv(set_up: SetUp, clusters: contextlib.ExitStack) -> Target:
    cluster = clusters.enter_context(_cluster(
        3 if set_up.three_members else 1, None, processors=8 if set_up.four_loops else 2,
        memory_limit_bytes=256 << 20 if set_up.small_memory else 0))  # 0: that of the machine
    target = Target(set_up, cluster)
    if set_up.tls:
        authority = Authority(cluster.dir / "certificates")
        certificate = authority.issue("server")
        for node in cluster.nodes:
            node.serve_https(certificate)
        target.tls = ssl.create_default_context(cafile=authority.cert)
        target.http1_tls = ssl.create_default_context(cafile=authority.cert)
        target.tls.set_alpn_protocols(["h2"])
    if set_up.tiny_thresholds:
        for node in cluster.nodes:
            node.own_environment["RAFTKV_TINY_THRESHOLDS"] = "1"
    return target


def _etcd(program: str, clusters: contextlib.ExitStack) -> Target:
    text = subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout
    version = tuple(map(int, re.findall(r"\d+", text)[:3]))
    return Target(SetUp(), clusters.enter_context(_cluster(1, program)), etcd=version)


@contextlib.contextmanager
def running(etcd: str | None, set_ups: tuple[SetUp, ...] = SET_UPS) -> Iterator[list[Target]]:
    """Runs a cluster for each set-up, and last the program `etcd`."""
    with contextlib.ExitStack() as clusters:
        targets = [_raftkv(set_up, clusters) for set_up in set_ups] + ([_etcd(etcd, clusters)] if etcd else [])
        for target in targets:
            for node in target.cluster.nodes:
                node.start()
        for target in targets:
            target.cluster.wait_ready()
        yield targets
