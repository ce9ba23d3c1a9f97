"""Buckets with rules, as the strict mock has them. The client's side of most is tests/backup/s3_rules_test.cc."""

import collections
import concurrent.futures
import os

import pytest
from harness.backups import QUICK, moment, restored, wait_backed_up
from harness.s3_mock import KMS_KEY, S3Mock
from harness.tools import raftkvctl
from harness.wait import wait_until
from place_cases import run_on, run_rule

pytestmark = pytest.mark.raftkv_only


@pytest.fixture(autouse=True)
def without_own_settings(monkeypatch):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("no_proxy", "127.0.0.1,localhost")


def after(case, files=0, options=None, **modes):
    """Runs a case in a bucket with `files` numbered files, and returns the store."""
    with S3Mock(**modes) as store:
        store.objects.update({f"p/{i}": b"%d" % i for i in range(files)})
        run_rule(store, case, **(options or {}))
        assert store.unfinished() == []
        return store


def methods(store):
    return collections.Counter(request.method for request in store.requests)


def test_the_contract_holds_under_object_lock_with_the_bucket_in_the_host():
    with S3Mock(object_lock=True, equal_parts=True, virtual_host_only=True) as store:
        run_on(store, "PlaceContract.*/encrypted_s3", address_style="virtual")


@pytest.mark.parametrize("modes", [{"object_lock": True}, {"no_overwrite": True}, {"conditions": "refused"}], ids=str)
def test_a_small_file_costs_one_request(modes):
    assert [request.key for request in after("Writes", **modes).requests if request.key not in ("", "p/large")] == [
        "p/1", "p/2", "p/3", "p/empty"]


@pytest.mark.parametrize("conditions", ["honored", "ignored", "refused"])
def test_a_file_is_replaced_where_that_is_allowed(conditions):
    assert after("Replaces", conditions=conditions).objects == {"p/file": b"new"}


@pytest.mark.parametrize("modes", [
    {"no_overwrite": True}, {"no_overwrite": 403, "conditions": "refused"}, {"no_overwrite": 409},
    {"no_overwrite": 412, "conditions": "ignored"}, {"max_versions": 1}], ids=str)
def test_a_refused_overwrite_is_told_from_a_repeated_put(modes):
    assert after("CannotReplace", **modes).objects["p/file"] == b"old"
    store = after("Writes", options={"sse": "aws:kms"}, lose_answers=True, **modes)
    assert set(store.versions.values()) == {1}


@pytest.mark.parametrize("modes, options, error", [
    ({"read_only": {S3Mock.access_key}}, {}, "^permission_denied.*s3:PutObject"),
    ({"read_only": {S3Mock.access_key}, "conditions": "refused"}, {}, "^permission_denied"),
    ({"require_sse": "AES256"}, {}, "give --backup-s3-sse"),
    ({"kms_key_id": "right"}, {"kms_key_id": "wrong"}, "check --backup-s3-kms-key-id"),
    ({"virtual_host_only": True}, {}, "give --backup-s3-address-style virtual"),
    ({}, {"access_key": "wrong # comment"}, "^unauthenticated.*correct or renew")])
def test_a_refused_write_says_what_to_do(modes, options, error):
    assert after("CannotWrite", options={**options, "error": error}, **modes).objects == {}


def test_the_store_is_asked_to_encrypt():
    after("Writes", options={"sse": "aes256"}, require_sse="AES256")
    store = after("Writes", options={"kms_key_id": "alias/a"}, require_sse="aws:kms", kms_key_id="alias/a")
    assert {store.stored(key).headers[KMS_KEY] for key in store.keys()} == {"alias/a"}


def test_parts_are_equal_however_wrong_the_expected_size_is():
    store = after("GuessesWrongly", equal_parts=True)
    assert [int(request.headers["content-length"]) >> 20 for request in store.requests if request.method == "PUT"] == [
        8, 8, 8, 0, 9, 9, 6, 24]


def test_files_are_removed_by_the_thousand_or_else_one_by_one():
    store = after("RemovesAll", 2100)
    assert (store.objects, methods(store)) == ({}, {"DELETE": 1, "GET": 3, "POST": 3})
    assert after("RemovesAll", 5, batch_delete=False).objects == {}


@pytest.mark.parametrize("modes", [{"no_delete": 400}, {"no_delete": 403}, {"no_delete": 409},
                                   {"read_only": {S3Mock.access_key}}], ids=str)
def test_a_refused_removal_is_not_tried_for_each_file(modes):
    assert methods(after("CannotRemoveTheFirst", 50, **modes)) == {"DELETE": 2, "GET": 1, "POST": 1}


@pytest.mark.parametrize("files, batch_delete", [(1100, True), (5, False)])
def test_a_locked_file_does_not_keep_the_others(files, batch_delete):
    assert after("CannotRemoveTheFirst", files, locked={"p/0"}, batch_delete=batch_delete).keys() == ["p/0"]


def test_an_archived_file_fails_alone_and_at_once():
    store = after("FindsTheFirstArchived", 2, archived={"p/0"})
    assert [request.key for request in store.requests] == ["p/0", "p/1", ""]


def test_threads_read_at_once_and_keep_their_connections():
    with concurrent.futures.ThreadPoolExecutor() as pool, S3Mock(hang=True) as store:
        store.objects.update({f"p/{i}": b"%d" % i for i in range(32)})
        reading = pool.submit(run_rule, store, "ReadsFromManyThreads")
        wait_until(lambda: len(store.requests) >= 32, "all threads have asked")
        store.hang = False
        reading.result()
    assert len({request.connection for request in store.requests}) == 32


def test_threads_share_one_session(tmp_path):
    (tmp_path / "token").write_text(S3Mock.web_token)
    options = {"token_file": tmp_path / "token", "role_arn": S3Mock.role_arn}
    assert methods(after("ReadsFromManyThreads", 32, options, delay=0.05)) == {"STS": 1, "GET": 160}


def test_a_slow_reader_gets_the_whole_file():
    after("ReadsSlowly")


@pytest.mark.parametrize("secret, typed, refusals", [
    ("plain", '"plain" # of the backup', 0), ("with #sign", "with #sign", 1), ('"quoted"', '"quoted"', 1)])
def test_a_secret_is_cleaned_unless_the_store_wants_it_as_written(secret, typed, refusals):
    assert len(after("RemovesAll", 2, {"secret_key": typed}, secret_key=secret).requests) == 3 + refusals


def start_node(make_cluster, store, environment, **flags):
    cluster = make_cluster(1, backup_to=store.place("p"), **QUICK, **flags)
    cluster.nodes[0].own_environment.update(environment)
    wait_backed_up(cluster.start().nodes[0])
    return cluster.nodes[0]


def test_a_node_backs_up_to_a_locked_bucket(make_cluster):
    with S3Mock(object_lock=True) as store:
        node = start_node(make_cluster, store, store.environment)
        node.client.put(b"k", b"1")
        wait_backed_up(node)
        assert restored(store.place("p"), *store.flags) == {b"k": b"1"}


def test_a_pod_backs_up_through_a_new_token_and_a_lost_session(make_cluster, tmp_path):
    token = tmp_path / "token"
    with S3Mock(require_sse="aws:kms", kms_key_id="k") as store:
        node = start_node(make_cluster, store, store.pod_environment(token), backup_s3_kms_key_id="k")
        store.web_token = "the.next.token"
        flags = ["--s3-endpoint", store.endpoint, "--s3-sts-endpoint", store.endpoint, "--s3-role-arn", store.role_arn,
                 "--s3-web-identity-token-file", token]
        assert f"refuses the token in {token}" in raftkvctl([], "backup", "list", store.place("p"), *flags, code=1)
        token.write_text(store.web_token)
        store.sessions.clear()
        node.client.put(b"k", b"1")
        wait_backed_up(node)
        assert restored(store.place("p"), *flags) == {b"k": b"1"}
        assert "next.token" not in node.log_path.read_text()


def test_undo_learns_where_the_bucket_is(make_cluster, monkeypatch):
    with S3Mock(virtual_host_only=True, region="north") as store:
        node = start_node(make_cluster, store, store.environment, backup_s3_address_style="virtual")
        node.client.put(b"k", b"1")
        when = moment()
        monkeypatch.setenv("AWS_REGION", "south")
        # Even a broken undo must not leave this machine. The mock passes nothing on.
        monkeypatch.setenv("https_proxy", store.endpoint)
        for named in ([], ["--backup", store.place("p")]):
            node.client.compact(node.client.delete(b"k").header.revision)
            wait_backed_up(node)
            raftkvctl([node], "undo", "k", "--at", when, "--yes", *named, "--s3-access-key", store.second_access_key,
                      "--s3-secret-key", store.second_secret_key)
            assert node.client.get(b"k") == b"1"
        assert store.second_access_key in {request.access_key for request in store.requests}
