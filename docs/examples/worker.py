#!/usr/bin/python3
"""Turns each key jobs/NAME into done/NAME, in capitals. Any number of workers can share the jobs.

usage: worker.py HOST:PORT...
"""

import itertools
import sys
import time
import uuid
from typing import Any

import grpc
from etcd3 import etcdrpc as rpc

JOBS = {"key": b"jobs/", "range_end": b"jobs0"}  # "0" is the byte after "/"
TEMPORARY = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
PATIENCE_S = 60  # far less than a session lasts


class Cluster:
    def __init__(self, endpoints: list[str]) -> None:
        # Pings end a watch at a member that has frozen.
        options = [("grpc.keepalive_time_ms", 10_000), ("grpc.http2.max_pings_without_data", 0)]
        self.channels = itertools.cycle([grpc.insecure_channel(endpoint, options) for endpoint in endpoints])
        self.channel = next(self.channels)
        self.session, self.sequence, self.last_write = "", 0, 0.0

    def fail_over(self, error: grpc.RpcError) -> None:
        if error.code() not in TEMPORARY:
            raise error
        time.sleep(0.1)
        self.channel = next(self.channels)

    def call(self, method: str, request: Any, metadata: Any = ()) -> Any:
        give_up = time.monotonic() + PATIENCE_S
        while True:
            try:
                return getattr(rpc.KVStub(self.channel), method)(request, timeout=5, metadata=metadata)
            except grpc.RpcError as error:
                if time.monotonic() > give_up:
                    raise
                self.fail_over(error)

    def write(self, request: rpc.TxnRequest) -> rpc.TxnResponse:
        """All attempts have the same number, so the write applies once, and each gets the first one's answer."""
        if not self.session or time.monotonic() - self.last_write > PATIENCE_S:  # idle sessions expire
            self.session, self.sequence = str(uuid.uuid4()), 0
        self.sequence += 1
        self.last_write = time.monotonic()
        return self.call("Txn", request, [("raftkv-client", self.session), ("raftkv-sequence", str(self.sequence))])


def do_job(cluster: Cluster, job: Any) -> None:
    name = job.key.removeprefix(b"jobs/")
    # The comparison fails if another worker was faster.
    answer = cluster.write(rpc.TxnRequest(
        compare=[rpc.Compare(key=job.key, target="MOD", result="EQUAL", mod_revision=job.mod_revision)],
        success=[rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=job.key)),
                 rpc.RequestOp(request_put=rpc.PutRequest(key=b"done/" + name, value=job.value.upper()))]))
    if answer.succeeded:
        print("did", name.decode(errors="replace"), flush=True)


def work(cluster: Cluster) -> None:
    """Does the jobs that wait, and then new ones, until the watch ends."""
    waiting = cluster.call("Range", rpc.RangeRequest(**JOBS))
    for job in waiting.kvs:
        do_job(cluster, job)
    start = rpc.WatchCreateRequest(**JOBS, start_revision=waiting.header.revision + 1, filters=["NODELETE"])
    # With hasleader, a member that is cut off ends the watch instead of falling silent.
    answers = rpc.WatchStub(cluster.channel).Watch(
        iter([rpc.WatchRequest(create_request=start)]), metadata=[("hasleader", "true")])
    while True:
        try:
            answer = next(answers)
        except grpc.RpcError as error:
            return cluster.fail_over(error)
        if answer.compact_revision:  # Changes are missing, so list the jobs again.
            answers.cancel()
            return
        if answer.canceled:
            sys.exit(f"worker.py: {answer.cancel_reason}")
        for event in answer.events:
            do_job(cluster, event.kv)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    members = Cluster(sys.argv[1:])
    try:
        while True:
            work(members)
    except grpc.RpcError as failure:
        sys.exit(f"worker.py: {failure.details()}")
    except KeyboardInterrupt:
        pass
