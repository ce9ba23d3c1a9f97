"""Runs docs/examples/worker.py, the manual's client program."""

import concurrent.futures
import re
import sys

import grpc
import pytest
from harness.client import attempt
from harness.cluster import REPO, STEADY, spawn
from harness.wait import wait_until

pytestmark = pytest.mark.insecure("the example has no settings for TLS")


@pytest.fixture
def start_worker(tmp_path):
    """Starts a worker, and returns a function that lists the jobs which it says it did."""
    workers = []

    def start(*addresses):
        log = tmp_path / f"worker{len(workers)}.log"
        worker = spawn([sys.executable, REPO / "docs/examples/worker.py", *addresses], log)
        workers.append(worker)

        def jobs_done():
            assert worker.poll() is None, log.read_text()
            return re.findall(r"(?m)^did (.*)\n", log.read_text())
        return jobs_done

    yield start
    for worker in workers:
        worker.kill()
        worker.wait()


def test_two_workers_do_each_job_once_although_their_member_is_killed(make_cluster, start_worker):
    cluster = make_cluster(3, **STEADY).start()
    leader = cluster.leader()
    survivor, _ = others = cluster.others(leader)
    names = []

    def add_jobs():
        for _ in range(10):
            names.append(f"{len(names):02}")
            wait_until(lambda: attempt(survivor.client.put, f"jobs/{names[-1]}".encode(), b"text",
                                       session=("test", len(names))), "the job is stored")

    def wait_for_jobs():
        wait_until(lambda: sorted(job for worker in workers for job in worker()) == names,
                   lambda: f"each job is done once: {[worker() for worker in workers]}", 30)

    add_jobs()  # These are found by the list, and later ones mostly by the watch.
    workers = [start_worker(*(node.address for node in (leader, *others))) for _ in range(2)]
    wait_for_jobs()
    add_jobs()
    leader.kill()
    add_jobs()
    wait_for_jobs()
    done = wait_until(lambda: attempt(survivor.client.prefix, b""), "the keys are read").kvs
    assert [(kv.key.decode(), kv.value, kv.version) for kv in done] == [(f"done/{name}", b"TEXT", 1) for name in names]


class LosesAnswers(grpc.GenericRpcHandler):
    """Passes calls on to a node, but fails each transaction after it was applied."""

    def __init__(self, client):
        self.client, self.lost = client, 0

    def service(self, details):
        def call(request, context):
            session = [(key, value) for key, value in details.invocation_metadata if key.startswith("raftkv-")]
            answer = self.client.with_metadata(*session).raw(details.method, request, timeout_s=60)
            if details.method.endswith("/Txn"):
                self.lost += 1
                context.abort(grpc.StatusCode.UNAVAILABLE, "the answer is lost")
            return answer
        return grpc.unary_unary_rpc_method_handler(call)


def test_a_worker_learns_that_it_did_the_job_although_the_answer_was_lost(make_cluster, start_worker):
    [node] = make_cluster(1).start().nodes
    node.client.put(b"jobs/a", b"text")
    handler = LosesAnswers(node.client)
    proxy = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [handler])
    port = proxy.add_insecure_port("127.0.0.1:0")
    proxy.start()
    try:
        jobs_done = start_worker(f"127.0.0.1:{port}", node.address)
        assert wait_until(jobs_done, "the worker says that it did the job") == ["a"]
        assert handler.lost >= 1
    finally:
        proxy.stop(0).wait()
