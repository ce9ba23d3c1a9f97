"""etcd's JSON gateway: every path, and the forms that its clients depend on.

RAFTKV_E2E_ETCD=/usr/bin/etcd runs the same against etcd 3.4.
"""

import contextlib
import itertools
import json
import subprocess

import pytest
from harness.cluster import ETCD
from harness.gateway import Stream, ask, b64, get
from harness.ports import free_port
from harness.wait import wait_until

_unique = itertools.count(1)


@pytest.fixture
def key():
    return b64(b"gateway%d" % next(_unique))


def body_of(answer):
    """An answer without its header."""
    return {name: value for name, value in answer.items() if name != "header"}


def revision_of(answer):
    return int(answer["header"]["revision"])


def refused(reply, status, code, text=None):
    assert reply.status == status, reply
    error = reply.json()
    # Each of the three is what some client looks at.
    assert error["error"] == error["message"] and error["code"] == code, error
    assert text is None or error["error"] == text


# --- Forms ----------------------------------------------------------------------------------------


def test_answers_leave_out_what_is_zero(node, key):
    answer = get(node, "/v3/kv/range", {"key": key})
    assert list(answer) == ["header"]
    assert set(answer["header"]) == {"cluster_id", "member_id", "revision", "raft_term"}
    assert all(isinstance(value, str) and int(value) > 0 for value in answer["header"].values())
    revision = revision_of(get(node, "/v3/kv/put", {"key": key, "value": b64(b"\0\xff")}))
    first = {"key": key, "create_revision": str(revision), "mod_revision": str(revision),
             "version": "1", "value": b64(b"\0\xff")}
    assert body_of(get(node, "/v3/kv/range", {"key": key})) == {"kvs": [first], "count": "1"}
    assert body_of(get(node, "/v3/kv/put", {"key": key, "prev_kv": True})) == {"prev_kv": first}
    assert body_of(get(node, "/v3/kv/deleterange", {"key": key})) == {"deleted": "1"}
    assert body_of(get(node, "/v3/kv/deleterange", {"key": key})) == {}


@pytest.mark.journey
def test_requests_in_all_forms(node, key):
    """As Patroni, APISIX and people write them."""
    put = {"request_put": {"key": key, "value": b64(b"1")}}
    compare = {"key": key, "target": "CREATE", "create_revision": 0}  # result: EQUAL is zero
    done = get(node, "/v3/kv/txn", {"compare": [compare], "success": [put]})
    assert done["succeeded"] is True
    revision = revision_of(done)
    assert done["responses"] == [{"response_put": {"header": {"revision": str(revision)}}}]
    for compare in (
            {"key": key, "target": "CREATE", "create_revision": str(revision)},
            {"key": key, "target": 1, "result": "EQUAL", "createRevision": revision},
            {"key": key, "target": "MOD", "result": 0, "modRevision": str(revision)},
            {"key": key, "target": "VALUE", "value": b64(b"1"), "rangeEnd": None, "new": [{}]}):
        answer = get(node, "/v3/kv/txn", {
            "compare": [compare], "success": [{"requestRange": {"key": key, "limit": "0"}}]},
            headers={"Content-Type": "application/x-www-form-urlencoded"})
        assert answer.get("succeeded"), compare
        assert answer["responses"][0]["response_range"]["count"] == "1"
    failure = {"request_txn": {"success": [{"request_delete_range": {"key": key}}]}}
    answer = get(node, "/v3beta/kv/txn" if not ETCD else "/v3/kv/txn", {
        "compare": [{"key": key, "target": "VERSION", "result": "GREATER", "version": 7}],
        "failure": [failure]})
    assert "succeeded" not in answer
    inner = answer["responses"][0]["response_txn"]
    assert inner["succeeded"] is True
    assert inner["responses"][0]["response_delete_range"]["deleted"] == "1"


def test_errors(node, key):
    refused(ask(node, "/v3/kv/range", {}), 400, 3, "etcdserver: key is not provided")
    refused(ask(node, "/v3/kv/range"), 400, 3, "etcdserver: key is not provided")
    refused(ask(node, "/v3/kv/put", {"key": key, "lease": "77"}), 404, 5,
            "etcdserver: requested lease not found")
    refused(ask(node, "/v3/lease/revoke", {"ID": 77}), 404, 5,
            "etcdserver: requested lease not found")
    future = {"key": key, "revision": 1 << 40}
    refused(ask(node, "/v3/kv/range", future), 400, 11,
            "etcdserver: mvcc: required revision is a future revision")
    refused(ask(node, "/v3/kv/compaction", {"revision": 1 << 40}), 400, 11,
            "etcdserver: mvcc: required revision is a future revision")
    refused(ask(node, "/v3/kv/txn", {"success": [{}]}), 400, 3, "etcdserver: key not found")
    for malformed in ("{", '{"key": "foo!"}', '{"key": 7x}', "[]", '{"limit": "many"}', '{"sort_order": "UP"}'):
        refused(ask(node, "/v3/kv/range", malformed), 400, 3)
    refused(ask(node, "/v3/watch", "{"), *((500, 2) if ETCD else (400, 3)))
    assert ask(node, "/v3/kv/nothing", {}).status == 404
    assert ask(node, "/v3/kv/range", method="GET").status == 405


def test_curl_sends_a_large_value(node, key):
    """It calls every body a form, and waits to be told to go on."""
    body = json.dumps({"key": key, "value": b64(b"x" * (1 << 20))})
    done = subprocess.run(
        ["curl", "-sS", "--max-time", "10", "-w", "%{http_code}", "-o", "/dev/null", "-d", "@-",
         f"{node.client_url}/v3/kv/put"], input=body.encode(), capture_output=True, check=True)
    assert done.stdout == b"200"
    assert len(get(node, "/v3/kv/range", {"key": key})["kvs"][0]["value"]) == len(b64(b"x" * (1 << 20)))


def test_apisix_requests(node, key):
    """lua-resty-etcd spells out every field, and takes the version for a heartbeat."""
    assert ask(node, "/version", method="GET").json()["etcdcluster"]
    lease = get(node, "/v3/lease/grant", {"TTL": 60, "ID": 0})["ID"]
    put = get(node, "/v3/kv/put", {"key": key, "value": b64(b'{"a":1}'), "lease": lease,
                                   "prev_kv": True, "ignore_value": False, "ignore_lease": False})
    assert "error" not in json.dumps(put)
    (kv,) = get(node, "/v3/kv/range", {
        "key": key, "range_end": "", "limit": 0, "revision": 0, "sort_order": 0, "sort_target": 0,
        "serializable": False, "keys_only": False, "count_only": False, "min_mod_revision": 0,
        "max_mod_revision": 0, "min_create_revision": 0, "max_create_revision": 0})["kvs"]
    assert (kv["key"], kv["value"], kv["lease"]) == (key, b64(b'{"a":1}'), lease)
    deleted = get(node, "/v3/kv/deleterange", {"key": key, "range_end": "", "prev_kv": True})
    assert deleted["deleted"] == "1" and len(deleted["prev_kvs"]) == 1


@pytest.mark.raftkv_only
@pytest.mark.insecure("host names are checked only without TLS")
def test_refusals_before_the_call(make_cluster):
    """They have the same form, or Patroni would not see that it can try again."""
    (node,) = make_cluster(1).start().nodes
    refused(ask(node, "/v3/kv/range", {}, headers={"Host": "elsewhere.example"}), 421, 7)
    refused(ask(node, "/v3/kv/range", {}, headers={"Content-Encoding": "gzip"}), 415, 3)


# --- Paths ----------------------------------------------------------------------------------------


def test_leases(node, key):
    granted = get(node, "/v3/lease/grant", {"TTL": "60"})
    lease = granted["ID"]
    assert body_of(granted) == {"ID": lease, "TTL": "60"} and int(lease) > 0
    get(node, "/v3/kv/put", {"key": key, "lease": lease})
    with Stream(node, "/v3/lease/keepalive", {"ID": lease}) as answers:
        assert body_of(answers.result()) == {"ID": lease, "TTL": "60"}
        assert answers.next() is None
    with Stream(node, "/v3/lease/keepalive", f'{{"ID": "{lease}"}}{{"ID": "77"}}') as answers:
        assert [body_of(answers.result()) for _ in range(2)] == [{"ID": lease, "TTL": "60"},
                                                                 {"ID": "77"}]
        assert answers.next() is None
    for prefix in ("/v3/lease", "/v3/kv/lease"):
        left = body_of(get(node, prefix + "/timetolive", {"ID": lease, "keys": True}))
        assert 0 < int(left.pop("TTL")) <= 60
        assert left == {"ID": lease, "grantedTTL": "60", "keys": [key]}
        assert {"ID": lease} in get(node, prefix + "/leases")["leases"]
    assert body_of(get(node, "/v3/kv/lease/revoke", {"ID": lease})) == {}
    assert body_of(get(node, "/v3/kv/range", {"key": key})) == {}
    with Stream(node, "/v3/lease/keepalive", {"ID": lease}) as answers:
        assert body_of(answers.result()) == {"ID": lease}  # Patroni looks for a TTL
        assert answers.next() is None


def test_watch(node, key):
    first = revision_of(get(node, "/v3/kv/put", {"key": key, "value": b64(b"1")}))
    create = {"create_request": {"key": key, "start_revision": str(first), "filters": []}}
    with Stream(node, "/v3/watch", create) as answers:
        assert body_of(answers.result()) == {"created": True}
        (event,) = body_of(answers.result())["events"]
        assert event == {"kv": {"key": key, "create_revision": str(first), "version": "1",
                                "mod_revision": str(first), "value": b64(b"1")}}
        # The request has ended long ago; the watch has not.
        last = revision_of(get(node, "/v3/kv/deleterange", {"key": key}))
        (event,) = body_of(answers.result())["events"]
        assert event == {"type": "DELETE", "kv": {"key": key, "mod_revision": str(last)}}
    get(node, "/v3/kv/compaction", {"revision": last, "physical": True})
    with Stream(node, "/v3/watch", create) as answers:
        assert body_of(answers.result()) == {"created": True}
        end = body_of(answers.result())
        assert end["canceled"] is True and end["compact_revision"] == str(last)


def test_locks_end_with_their_connection(node):
    name = b64(b"lock%d" % next(_unique))
    held = get(node, "/v3/lock/lock", {"name": name})["key"]
    waiting = {"key": name, "range_end": b64(b"lock\xff"), "count_only": True}
    with contextlib.closing(node.open_http(node.client_port)) as leaving:
        leaving.request("POST", "/v3/lock/lock", json.dumps({"name": name}))
        wait_until(lambda: get(node, "/v3/kv/range", waiting)["count"] == "2", "the second client waits")
        leaving.sock.settimeout(0.3)
        with pytest.raises(TimeoutError):
            leaving.getresponse()
    wait_until(lambda: get(node, "/v3/kv/range", waiting)["count"] == "1",
               "the client that left waits no longer")
    assert body_of(get(node, "/v3/lock/unlock", {"key": held})) == {}
    assert get(node, "/v3/lock/lock", {"name": name})["key"] != held


def test_elections(node):
    name = b64(b"election%d" % next(_unique))
    refused(ask(node, "/v3/election/leader", {"name": name}), 500, 2)
    leader = get(node, "/v3/election/campaign", {"name": name, "value": b64(b"1")})["leader"]
    assert leader["name"] == name
    with Stream(node, "/v3/election/observe", {"name": name}) as answers:
        assert answers.result()["kv"]["value"] == b64(b"1")
        assert body_of(get(node, "/v3/election/proclaim",
                           {"leader": leader, "value": b64(b"2")})) == {}
        assert answers.result()["kv"]["value"] == b64(b"2")
    assert get(node, "/v3/election/leader", {"name": name})["kv"]["key"] == leader["key"]
    assert body_of(get(node, "/v3/election/resign", {"leader": leader})) == {}


def test_members(cluster, node):
    listed = get(node, "/v3/cluster/member/list")["members"]
    urls = {member["name"]: member["clientURLs"] for member in listed}
    assert urls == {n.name: [n.client_url] for n in cluster.nodes}
    url = f"http://127.0.0.1:{free_port()}"

    def add():
        reply = ask(node, "/v3/cluster/member/add", {"peerURLs": [url], "isLearner": True})
        return reply.status == 200 and reply.json()["member"]

    added = wait_until(add, "a member is added", poll_s=0.1)  # etcd waits for old connections
    assert added == {"ID": added["ID"], "peerURLs": [url], "isLearner": True}
    identity = {"ID": added["ID"]}
    refused(ask(node, "/v3/cluster/member/promote", identity), 412 if ETCD else 400, 9)
    url = f"http://127.0.0.1:{free_port()}"
    get(node, "/v3/cluster/member/update", {**identity, "peerURLs": [url]})
    left = get(node, "/v3/cluster/member/remove", identity)["members"]
    assert {member["ID"] for member in left} == {member["ID"] for member in listed}


def test_maintenance(cluster, node, key):
    get(node, "/v3/kv/put", {"key": key, "value": b64(b"x")})
    assert body_of(get(node, "/v3/maintenance/alarm", {"action": "GET"})) == {}
    status = get(node, "/v3/maintenance/status")
    assert int(status["dbSize"]) > 0 and status["raftTerm"] == status["header"]["raft_term"]
    assert body_of(get(node, "/v3/maintenance/defragment")) == {}
    for path in ("hash",) if ETCD else ("hash", "hashkv"):
        assert isinstance(get(node, f"/v3/maintenance/{path}")["hash"], int)
    if not ETCD:  # it cuts long messages into chunks
        with Stream(node, "/v3/maintenance/snapshot", {}) as answers:
            assert answers.result()["blob"]
    leader = cluster.leader()
    target = get(node, "/v3/maintenance/status")["header"]["member_id"]
    assert body_of(get(leader, "/v3/maintenance/transfer-leadership", {"targetID": target})) == {}
    wait_until(lambda: cluster.agreed_leader() is node, "leadership has moved")


@pytest.mark.raftkv_only
def test_the_maintenance_fields_of_etcd_3_6(node, key):
    first, second = (get(node, "/v3/kv/put", {"key": key})["header"]["revision"] for _ in range(2))
    status = get(node, "/v3/maintenance/status")
    assert (status["version"], status["storageVersion"], status["downgradeInfo"]) == ("3.6.0", "3.6.0", {})
    assert get(node, "/v3/maintenance/hashkv", {"revision": first})["hash_revision"] == first
    newest = get(node, "/v3/maintenance/hashkv")
    assert int(second) <= int(newest["hash_revision"]) <= int(newest["header"]["revision"])
    with Stream(node, "/v3/maintenance/snapshot", {}) as answers:
        assert [answers.result()["version"] for _ in range(2)] == ["3.6.0", "3.6.0"]


def test_other_paths(node):
    version = ask(node, "/version", method="GET").json()
    for name in ("etcdserver", "etcdcluster"):  # clients take these apart
        assert [int(part) >= 0 for part in version[name].split(".")] == [True] * 3
    assert ask(node, "/health", method="GET").json()["health"] == "true"
    assert ask(node, "/metrics", method="GET").status == 200
    if not ETCD:
        assert ask(node, "/v3/maintenance/downgrade", {}).status == 501
