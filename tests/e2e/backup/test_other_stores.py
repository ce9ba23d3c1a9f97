"""Backups to S3 stores that answer a little differently than AWS, or whose listings lag."""

import os
import time

import pytest
from harness.backups import QUICK, backup_findings, restored, use_bucket, values, verified, wait_backed_up
from harness.s3_mock import S3Mock
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]

OTHER_ROOTS = {"InitiateMultipartUploadResult": "InitiateMultipartUpload", "ListBucketResult": "ListObjectsV2Output",
               "CompleteMultipartUploadResult": "CompleteMultipartUpload", "DeleteResult": "DeleteObjectsOutput",
               "ListMultipartUploadsResult": "ListMultipartUploads"}
LAG_S = 8


def series_of(store):
    return {key.split("/")[1] for key in store.keys()}


def total(cluster, metric):
    return sum(node.metric(metric) for node in cluster.nodes)


def write_for(leader, seconds):
    """Meanwhile, doctor must find no problem with the backup."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        leader.client.put(b"k%f" % time.time(), b"v")
        assert [each for each in backup_findings(leader) if each["level"] == "problem"] == []
        time.sleep(0.2)


@pytest.mark.parametrize("modes", [{"roots": OTHER_ROOTS}, {"absent": "NoSuchKey"}, {"absent": "NotFound"},
                                   {"absent": ""}], ids=["other roots", "NoSuchKey", "NotFound", "bare 404"])
def test_a_store_that_answers_a_little_differently_gets_a_backup(make_cluster, modes):
    with S3Mock(**modes) as store:
        cluster = make_cluster(1, **QUICK)
        place = use_bucket(cluster, store)
        (node,) = cluster.start().nodes
        for i in range(10):
            node.client.put(b"k%d" % i, os.urandom(1 << 20))
        raftkvctl([node], "backup", "now", "--command-timeout=60s")
        assert any("partNumber" in request.query for request in store.requests)
        assert restored(place, *store.flags) == values(node)
        assert node.metric("raftkv_backup_failures_total") == 0 and "can't look for" not in node.log_path.read_text()


@pytest.mark.parametrize("absent", [None, "NoSuchKey", ""])
def test_a_missing_bucket_does_not_pass_for_an_empty_one(absent):
    with S3Mock(absent=absent) as store:
        def error_of(place):
            return run_raftkvctl([], "backup", "list", place, *store.flags).stderr.decode()

        assert "holds no finished backup" in error_of(store.place("p"))
        assert "the bucket missing does not exist" in error_of("s3://missing/p")


def test_listings_that_lag_cause_no_new_series_no_more_copies_and_no_alarm(make_cluster):
    with S3Mock(listing_lag=LAG_S) as store:
        # Shorter than the listings lag, but longer than a busy machine stalls.
        cluster = make_cluster(3, backup_lag=f"{LAG_S // 2}s")
        place = use_bucket(cluster, store)
        write_for(cluster.start().leader(), LAG_S + 4)
        leader = cluster.follower()
        raftkvctl(cluster.nodes, "move-leader", leader.name)
        write_for(leader, LAG_S + 2)
        wait_backed_up(leader)
        assert len(series_of(store)) == 1
        assert total(cluster, "raftkv_backup_full_copies_total") == 1
        assert total(cluster, "raftkv_backup_failures_total") == 0
        time.sleep(LAG_S)
        [series] = verified(place, leader, *store.flags)
        assert len(series["spans"]) == 1 and not series["faults"]


def test_a_new_leader_waits_for_a_series_that_is_not_listed_yet(make_cluster):
    with S3Mock(listing_lag=LAG_S) as store:
        cluster = make_cluster(3, **QUICK)
        use_bucket(cluster, store)
        cluster.start()
        leader = cluster.follower()
        wait_backed_up(leader)
        raftkvctl(cluster.nodes, "move-leader", leader.name)
        leader.client.put(b"k", b"v")
        wait_backed_up(leader)
        assert len(series_of(store)) == 1 and total(cluster, "raftkv_backup_full_copies_total") == 1


def test_a_copy_that_is_lost_before_it_was_listed_is_written_again(make_cluster):
    with S3Mock(listing_lag=60) as store:
        cluster = make_cluster(1, **QUICK)
        use_bucket(cluster, store)
        (node,) = cluster.start().nodes
        wait_backed_up(node)
        [copy] = [key for key in store.keys() if "/full/" in key]
        del store.objects[copy]
        wait_until(lambda: any("/full/" in key for key in store.keys()), "there is a new copy", 40, poll_s=0.2)
