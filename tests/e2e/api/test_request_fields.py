"""No field of a request is accepted and then ignored or misread, over gRPC, JSON or REST."""

import base64
import json

import pytest
from harness.auth import OK, Auth, enable, outcome, token_of
from harness.cluster import Cluster
from harness.gateway import Stream, ask, b64, get
from harness.http import call
from harness.messages import api_paths, messages_of
from harness.services import Service
from harness.tiers import generous
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = pytest.mark.raftkv_only

KEY = b64(b"guarded")
PUT = {"request_put": {"key": KEY}}
# The hash of "U*U" among the test vectors of crypt_blowfish.
HASH = b"$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"


@pytest.fixture(scope="module")
def node():
    """A node with authentication off."""
    with Cluster(1, bcrypt_cost=4) as cluster:
        yield cluster.start().nodes[0]


@pytest.fixture(scope="module")
def root():
    """The client of root, on a node with authentication on."""
    with Cluster(1, bcrypt_cost=4) as cluster:
        yield enable(cluster.start().nodes[0].client)[0]


def assert_invalid(result, field):
    assert result.startswith("3 ") and field in result, result


# --- Passwords ------------------------------------------------------------------------------------


@pytest.mark.parametrize("encoded", [b64(HASH), base64.encodebytes(HASH + b"\n").decode()],
                         ids=["plain", "from a shell"])
def test_a_hash_sets_the_password(root, encoded):
    Auth(root).UserAdd(name="changed", password="old")
    Auth(root).UserChangePassword(name="changed", hashedPassword=encoded)
    Auth(root).UserAdd(name="added", hashedPassword=encoded)
    logins = [outcome(token_of, root, name, password) == OK
              for name, password in [("changed", "U*U"), ("added", "U*U"), ("changed", "old"), ("added", "")]]
    for name in ("changed", "added"):
        Auth(root).UserDelete(name=name)
    assert logins == [True, True, False, False]


@pytest.mark.parametrize("fields", [
    *({"hashedPassword": b64(text)} for text in (
        b"secret", HASH[:-1], HASH + b"x", HASH[:-1] + b"X", HASH.replace(b"$05$", b"$03$"),
        HASH.replace(b"$05$", b"$32$"), HASH.replace(b"$2a$", b"$1a$"), HASH.replace(b"C.E", b"CCE"))),
    {"hashedPassword": "not base64!"}, {"hashedPassword": b64(HASH), "password": "x"}], ids=range(10))
def test_a_hash_that_would_not_work_is_refused(root, fields):
    assert_invalid(outcome(Auth(root).UserChangePassword, name="u", **fields), "hashedPassword")
    assert_invalid(outcome(Auth(root).UserAdd, name="new", **fields), "hashedPassword")
    assert outcome(token_of, root) == OK


@pytest.mark.parametrize("fields", [{"password": "x"}, {"hashedPassword": b64(HASH)}])
def test_no_password_excludes_a_password(root, fields):
    assert_invalid(outcome(Auth(root).UserAdd, name="both", options={"no_password": True}, **fields), "no_password")


# --- Other fields over gRPC -----------------------------------------------------------------------


@pytest.mark.parametrize("compare, field", [
    ({"result": 4}, "result"), ({"result": -1}, "result"), ({"target": 5}, "target"),
    ({"mod_revision": 7}, "mod_revision"), ({"target": "CREATE", "version": 1}, "version"), ({"value": b""}, "value"),
    ({"lease": 0}, "lease"), ({"target": "VALUE", "create_revision": 0}, "create_revision")])
def test_a_compare_that_would_be_misread_is_refused(node, compare, field):
    txn = {"compare": [{"key": b"guarded", **compare}], "success": [{"request_put": {"key": b"guarded"}}]}
    for request in (txn, {"failure": [{"request_txn": txn}]}, {"compare": txn["compare"]}):
        assert_invalid(outcome(node.client.invoke, "KV/Txn", **request), field)


def test_any_revision_of_zero_asks_whether_a_key_is_missing(node):
    assert node.client.invoke("KV/Txn", compare=[{"key": b"missing", "create_revision": 0}]).succeeded


def test_a_watch_with_an_unknown_filter_is_refused(node):
    with WatchStream(node.client) as stream:
        refusal = stream.create(b"k", filters=[1, 2])
        assert refusal.canceled and "filters" in refusal.cancel_reason
        assert not stream.create(b"k", filters=[1]).canceled


@pytest.mark.parametrize("request_, field", [
    ({"action": 3}, "action"), *(({"action": action, "alarm": 3}, "alarm") for action in range(3))])
def test_unknown_alarms_and_actions_are_refused(make_cluster, request_, field):
    (node,) = make_cluster(1).start().nodes
    assert_invalid(outcome(node.client.invoke, "Maintenance/Alarm", **request_), field)


def test_the_list_of_alarms_has_only_those_that_were_asked_for(make_cluster):
    client = make_cluster(1).start().nodes[0].client
    for member, alarm in ((7, "NOSPACE"), (8, "NOSPACE"), (8, "CORRUPT")):
        client.invoke("Maintenance/Alarm", action="ACTIVATE", memberID=member, alarm=alarm)

    def listed(**fields):
        return [(each.memberID, each.alarm) for each in client.invoke("Maintenance/Alarm", **fields).alarms]

    assert listed() == [(7, 1), (8, 1), (8, 2)]
    assert listed(alarm="CORRUPT") == [(8, 2)]
    assert listed(memberID=7) == [(7, 1)]


@pytest.mark.parametrize("method, request_", [
    ("Put", b"\x0a\x01k\x1a\x01x"),  # the lease as bytes
    ("DeleteRange", b"\x0a\x01k\x10\x01"),  # range_end as a number
    ("Txn", b"\x0a\x06\x1a\x01k\x0a\x01x")])  # a compare's result as bytes
def test_a_field_of_another_type_is_refused(node, method, request_):
    assert outcome(node.client.raw, f"/etcdserverpb.KV/{method}", request_).startswith("13 ")


def test_fields_of_later_versions_are_skipped(node):
    assert outcome(node.client.raw, "/etcdserverpb.KV/Put", b"\x0a\x01k\x78\x01") == OK


def test_a_leader_that_proclaims_without_its_lease_keeps_it(node):
    election = Service(node.client, "v3electionpb.Election")
    leader = election.Campaign(name=b"kept").leader
    election.Proclaim(leader={"name": leader.name, "key": leader.key, "rev": leader.rev}, value=b"new")
    kv = election.Leader(name=b"kept").kv
    assert (kv.value, kv.lease) == (b"new", leader.lease)


def test_nobody_leads_by_proclaiming(node):
    election = Service(node.client, "v3electionpb.Election")
    assert outcome(election.Proclaim, leader={"name": b"e", "key": b"e/1"}) == "2 election: not leader"


def test_a_backup_can_require_a_leader(make_cluster):
    cluster = make_cluster(3).start()
    survivor = cluster.nodes[0]
    for other in cluster.others(survivor):
        other.kill()
    wait_until(lambda: survivor.client.status().leader == 0, "the survivor knows that there is no leader")
    reply = ask(survivor, "/v3/maintenance/snapshot", {}, headers={"Grpc-Metadata-hasleader": "true"})
    assert reply.status == 503 and reply.json()["error"] == "etcdserver: no leader"


def test_these_tests_know_every_enum_of_every_request():
    """Fails when a request gets a new enum, whose unknown numbers must be refused too."""
    seen, enums = set(), set()
    types = [messages_of(path)[0].DESCRIPTOR for path in api_paths()]
    while types:
        for field in set(types.pop().fields) - seen:
            seen.add(field)
            types += [field.message_type] if field.message_type else []
            enums |= {field.name} if field.enum_type else set()
    assert enums == {"result", "target", "filters", "action", "alarm", "sort_order", "sort_target", "permType"}


def test_unknown_sort_options_and_permissions_are_refused(node):
    for fields in ({"sort_order": 3}, {"sort_target": 5}):
        assert_invalid(outcome(node.client.invoke, "KV/Range", key=b"k", **fields), "sort option")
    assert_invalid(outcome(Auth(node.client).grant, "r", b"k", kind=3), "auth management")


# --- JSON and REST --------------------------------------------------------------------------------


def guarded(**compare):
    return {"compare": [{"key": KEY, **compare}], "success": [PUT]}


@pytest.mark.parametrize("path, body, field", [
    ("kv/txn", guarded(result="larger"), "compare[0].result"),
    ("kv/txn", guarded(result=""), "compare[0].result"),
    ("kv/txn", guarded(result=9), "compare[0].result"),
    ("kv/txn", guarded(result="9"), "compare[0].result"),
    ("kv/txn", guarded(result=True), "compare[0].result"),
    ("kv/txn", guarded(result=1.5), "compare[0].result"),
    ("kv/txn", guarded(result=["GREATER"]), "compare[0].result"),
    ("kv/txn", guarded(target="values"), "compare[0].target"),
    ("kv/txn", guarded(Result="LARGER"), "compare[0].result"),
    ("kv/txn", guarded(version=0, value=""), "value"),
    ("kv/txn", {"compare": [None], "success": [PUT]}, "compare[0]"),
    ("kv/txn", {"compare": "none", "success": [PUT]}, "compare"),
    ("kv/txn", {"success": [PUT, {"requestTxn": guarded(result="NOTEQUAL")}]},
     "success[1].request_txn.compare[0].result"),
    ("kv/txn", {"success": [{"request_range": {"key": KEY, "sortTarget": "modified"}}]}, "sort_target"),
    ("kv/put", '{key: "YQ=="}', "double quotes"),
    ("kv/put", "{'key': 'YQ=='}", "double quotes"),
    ("kv/put", '{"key": "YQ==",}', "no comma after the last"),
    ("kv/put", '{"key": "YQ\n=="}', "no line break"),
    ("kv/range", {"key": KEY, "sort_order": "DESC"}, "sort_order"),
    ("kv/range", {"key": KEY, "sort_order": 7}, "sort_order"),
    ("kv/range", {"key": KEY, "limit": "many"}, "limit"),
    ("kv/range", {"key": KEY, "limit": 1.5}, "limit"),
    ("kv/range", {"key": KEY, "limit": 1 << 63}, "limit"),
    ("kv/range", {"key": KEY, "limit": True}, "limit"),
    ("kv/range", {"key": KEY, "limit": []}, "limit"),
    ("kv/range", {"key": KEY, "limit": {}}, "limit"),
    ("kv/range", {"key": KEY, "keys_only": "maybe"}, "keys_only"),
    ("kv/range", {"key": KEY, "keys_only": 2}, "keys_only"),
    ("kv/put", {"key": KEY, "value": 7}, "value"),
    ("kv/put", {"key": KEY, "value": "not base64!"}, "value"),
    ("kv/put", '{"key": "%s", "lease": 7.5878e18}' % KEY, "lease"),
    ("kv/put", '{"key": "YQ==", "key": "%s"}' % KEY, "key"),
    ("kv/put", {"key": KEY, "prev_kv": True, "prevKv": False}, "prev_kv"),
    ("lease/grant", {"ttl": 60, "Ttl": 5}, "TTL"),
    ("lease/keepalive", '{"ID": 1}{"ID": "one"}', "ID"),
    ("auth/role/grant", {"name": "r", "perm": {"key": KEY, "permType": "writing"}}, "perm.permType"),
    ("auth/role/grant", {"name": "r", "perm": {"key": KEY, "perm_type": "ALL"}}, "perm.permType"),
    ("auth/user/add", {"name": 7}, "name"),
    ("cluster/member/remove", {"ID": -1}, "ID"),
    ("maintenance/alarm", {"action": "disarm"}, "action"),
    ("maintenance/alarm", {"alarm": "FULL"}, "alarm"),
    ("maintenance/snapshot", "[]", "JSON object"),
    ("watch", {"create_request": {"key": KEY, "filters": ["NOPUT", "nodel"]}}, "create_request.filters[1]"),
    ("watch", {"create_request": {"key": KEY, "filters": [2]}}, "create_request.filters[0]"),
    ("lock/lock", '{"name": "YQ=="}{"name": "Yg=="}', "one request"),
], ids=lambda value: json.dumps(value)[:70])
def test_json_that_would_be_misread_is_refused(node, path, body, field):
    revision = node.client.range(b"k").header.revision
    reply = ask(node, "/v3/" + path, body, timeout_s=generous(3))
    assert reply.status == 400 and reply.json()["code"] == 3 and field in reply.json()["error"], reply
    assert node.client.range(b"k").header.revision == revision


@pytest.mark.parametrize("body", [
    '{"key": "bA==", "range_end": "bQ==", "sort_order": 2, "limit": 1e0, "retry": {"sort_order": ["x", null]}}',
    '{"key": "bA==", "rangeEnd": "bQ", "sortOrder": "2", "limit": "1", "Limit": 1, "revision": null}',
    '{"Key": "bA==", "RangeEnd": "bQ==", "sort_order": "descend", "LIMIT": 5, "limit": 1}',
    '{"KEY": "bA==", "range_end": "bQ==", "SortOrder": "Descend", "Limit": 1}',
    '{"key": "bA==", "range_end": "bQ==", "sort_order": 2.0, "limit": 1, "serializable": "true"}'])
def test_json_that_is_read_as_it_was_meant_is_accepted(node, body):
    for key in (b"l1", b"l2"):
        node.client.put(key, b"")
    assert [kv["key"] for kv in get(node, "/v3/kv/range", body)["kvs"]] == [b64(b"l2")]


def test_one_value_stands_for_a_list_of_one(node):
    with Stream(node, "/v3/watch", {"create_request": {"key": b64(b"one"), "filters": "NOPUT"}}) as answers:
        assert answers.result()["created"]
        node.client.put(b"one", b"")
        node.client.delete(b"one")
        assert answers.result()["events"][0]["type"] == "DELETE"


@pytest.mark.parametrize("method, path, name", [
    ("GET", "/v1/kv?limit=1&limit=2", "limit"), ("PUT", "/v1/kv/twice?upsert=false&upsert=true", "upsert"),
    ("GET", "/v1/kv?keys_only=yes", "keys_only"), ("GET", "/v1/kv/k?consistency=weak", "consistency")])
def test_a_rest_parameter_that_would_be_misread_is_refused(node, method, path, name):
    reply = call(node, method, path)
    assert reply.status == 400 and name in reply.json()["error"]["message"], reply


def test_json_names_are_read_in_any_letter_case(node):
    for result, holds in (("equal", True), ("greater", False), ("Not_Equal", False)):
        compare = {"key": b64(b"missing"), "result": result, "target": "version", "version": 0}
        assert get(node, "/v3/kv/txn", {"Compare": [compare]}).get("succeeded", False) == holds
    assert "alarms" not in get(node, "/v3/maintenance/alarm", {"action": "get"})
    assert get(node, "/v3/lease/grant", {"id": 0, "TTL": 60})["TTL"] == "60"
    granted = get(node, "/v3/lease/grant", {"id": 2**63 - 1, "ttl": 70})
    assert (granted["ID"], granted["TTL"]) == (str(2**63 - 1), "70")
