"""Users, roles and rights, over gRPC.

With RAFTKV_E2E_ETCD these tests run against etcd, to prove that it behaves the same.
"""

import time

import grpc
import pytest
from etcd3 import etcdrpc as rpc
from harness.auth import (BAD_TOKEN, DENIED, NOBODY, OK, PASSWORD, ROOT_PASSWORD, Auth, add_users,
                          enable, log_in, log_in_root, outcome, remove_users, token_of,
                          wait_until_all_know)
from harness.background import Background
from harness.client import op_delete, op_put, op_range, op_txn
from harness.cluster import STEADY, Cluster
from harness.lease import Leases, Renewals
from harness.services import Service
from harness.wait import wait_until
from harness.watch import WatchStream

pytestmark = pytest.mark.insecure("sets up TLS and logins by itself")

raftkv_only = pytest.mark.raftkv_only

BAD_LOGIN = "3 authentication failed, invalid user ID or password"
NOT_ALLOWED = "3 invalid auth management"


@pytest.fixture(scope="module")
def cluster():
    with Cluster(3, **STEADY, bcrypt_cost=4) as cluster:
        yield cluster.start()


@pytest.fixture
def client(cluster):
    """A client of a follower, where more can go wrong. There are no users and no keys."""
    client = cluster.follower().client
    yield client
    remove_users(client)
    client.delete(b"\0", b"\0")


@pytest.fixture
def auth(client):
    """The Auth service, without a login. Authentication is off."""
    return Auth(client)


@pytest.fixture
def users(client):
    """The clients of root and u. Authentication is on."""
    return enable(client)


@pytest.fixture
def root(users):
    return users[0]


@pytest.fixture
def u(users):
    return users[1]


def check(table, *args):
    """Makes all calls of a table, and compares their results."""
    outcomes = {name: outcome(function, *args) for name, (function, _) in table.items()}
    assert outcomes == {name: expected for name, (_, expected) in table.items()}


# --- Managing -------------------------------------------------------------------------------------


def test_enable_needs_root(client, auth):
    assert outcome(auth.AuthEnable) == "9 root user does not exist"
    auth.UserAdd(name="root", password=ROOT_PASSWORD)
    assert outcome(auth.AuthEnable) == "9 root user does not have root role"
    auth.UserGrantRole(user="root", role="root")
    auth.AuthEnable()
    assert outcome(auth.AuthEnable) == NOBODY
    Auth(log_in_root(client)).AuthEnable()


@raftkv_only  # etcd 3.4 has no AuthStatus
def test_the_auth_revision_counts_changes(client, auth):
    def revision_after(function, **fields):
        function(**fields)
        return auth.AuthStatus().authRevision - before

    before = auth.AuthStatus().authRevision
    assert revision_after(auth.RoleAdd, name="r") == 1
    assert revision_after(auth.UserAdd, name="root", password=ROOT_PASSWORD) == 2
    assert revision_after(auth.UserGrantRole, user="root", role="root") == 3
    assert revision_after(auth.UserGrantRole, user="root", role="root") == 3
    assert revision_after(auth.AuthEnable) == 3
    root = Auth(log_in_root(client))
    assert revision_after(root.AuthEnable) == 3
    assert auth.AuthStatus().enabled
    assert revision_after(root.AuthDisable) == 4
    assert not auth.AuthStatus().enabled


def test_refused_changes(auth):
    auth.UserAdd(name="u", password=PASSWORD)
    auth.RoleAdd(name="r")
    auth.grant("r", b"a", b"b")

    def grant(**permission):
        return lambda: auth.RoleGrantPermission(name="r", perm=permission)

    check({
        "user without a name": (lambda: auth.UserAdd(password="x"), NOBODY),
        "user again": (lambda: auth.UserAdd(name="u", password="x"), "9 user name already exists"),
        "role without a name": (lambda: auth.RoleAdd(), "3 role name is empty"),
        "role again": (lambda: auth.RoleAdd(name="r"), "9 role name already exists"),
        "unknown role": (lambda: auth.UserGrantRole(user="u", role="x"), "9 role name not found"),
        "unknown user": (lambda: auth.UserGrantRole(user="x", role="r"), "9 user name not found"),
        "delete nobody": (lambda: auth.UserDelete(name="x"), "9 user name not found"),
        "delete no role": (lambda: auth.RoleDelete(role="x"), "9 role name not found"),
        "get nobody": (lambda: auth.UserGet(name="x"), "9 user name not found"),
        "get no role": (lambda: auth.RoleGet(role="x"), "9 role name not found"),
        "password of nobody": (lambda: auth.UserChangePassword(name="x", password="x"),
                               "9 user name not found"),
        "revoke what u has not": (lambda: auth.UserRevokeRole(name="u", role="r"),
                                  "9 role is not granted to the user"),
        "revoke a part of a range": (lambda: auth.RoleRevokePermission(role="r", key=b"a"),
                                     "9 permission is not granted to the role"),
        "root without that role": (lambda: auth.UserGrantRole(user="u", role="root"), OK),
        "one key": (grant(key=b"k"), OK),
        "all from a key on": (grant(key=b"k", range_end=b"\0"), OK),
    })


@raftkv_only  # the first ends every member of etcd 3.4 for good, and it takes the others
def test_permissions_that_make_no_sense(cluster, auth):
    auth.RoleAdd(name="r")
    check({
        "none": (lambda: auth.RoleGrantPermission(name="r"), "3 permission not given"),
        "no key": (lambda: auth.grant("r", b""), NOT_ALLOWED),
        "an empty range": (lambda: auth.grant("r", b"b", b"b"), NOT_ALLOWED),
        "a range that ends before it begins": (lambda: auth.grant("r", b"b", b"a"), NOT_ALLOWED),
    })
    assert not auth.RoleGet(role="r").perm
    assert all(node.running for node in cluster.nodes)


def test_lists_and_answers(client, auth):
    add_users(client)
    auth.UserAdd(name="Z", options={"no_password": True})
    auth.RoleAdd(name="B")
    assert auth.UserList().users == ["Z", "root", "u"]
    assert auth.RoleList().roles == ["B", "r"]
    auth.UserGrantRole(user="u", role="B")
    auth.UserGrantRole(user="u", role="B")
    assert auth.UserGet(name="u").roles == ["B", "r"]
    auth.grant("r", b"w", kind="READ")  # in place of WRITE
    assert [(p.permType, p.key, p.range_end) for p in auth.RoleGet(role="r").perm] == [
        (2, b"a", b"b"), (0, b"b", b"c"), (0, b"w", b"")]
    auth.RoleRevokePermission(role="r", key=b"a", range_end=b"b")
    assert [p.key for p in auth.RoleGet(role="r").perm] == [b"b", b"w"]


def test_a_deleted_role_is_taken_from_its_users(root, u):
    assert outcome(u.put, b"aa", b"") == OK
    Auth(root).RoleDelete(role="r")
    assert not Auth(root).UserGet(name="u").roles
    assert outcome(u.put, b"aa", b"") == DENIED


def test_root_stays_while_authentication_is_on(root):
    def results(auth):
        return [outcome(auth.UserRevokeRole, name="root", role="root"),
                outcome(auth.RoleDelete, role="root"),
                outcome(auth.UserDelete, name="root")]

    Auth(root).RoleAdd(name="root")
    assert results(Auth(root)) == [NOT_ALLOWED] * 3
    Auth(root).AuthDisable()
    assert results(Auth(root.with_metadata())) == [OK] * 3


def test_changes_of_users_are_no_revisions(client, auth):
    revision = client.put(b"a", b"").header.revision
    assert auth.UserAdd(name="u", password="x").header.revision == revision
    assert client.put(b"a", b"").header.revision == revision + 1


# --- Logging in -----------------------------------------------------------------------------------


def test_nobody_logs_in_while_authentication_is_off(client):
    add_users(client)
    assert outcome(token_of, client) == "9 authentication is not enabled"


@raftkv_only  # etcd 3.4 looks at the token
def test_tokens_are_not_looked_at_while_authentication_is_off(client):
    assert outcome(client.with_metadata(("token", "nonsense")).put, b"a", b"") == OK


def test_wrong_passwords(client, root):
    del root
    check({
        "wrong": (lambda: token_of(client, "u", "wrong"), BAD_LOGIN),
        "none": (lambda: token_of(client, "u", ""), BAD_LOGIN),
        "nobody": (lambda: token_of(client, "nobody"), BAD_LOGIN),
        "another's": (lambda: token_of(client, "u", ROOT_PASSWORD), BAD_LOGIN),
    })


@raftkv_only  # etcd 3.4 has other answers, which tell who exists
def test_users_without_a_password_cannot_log_in(client, root):
    Auth(root).UserAdd(name="certificate", options={"no_password": True})
    Auth(root).UserAdd(name="empty", password="")
    for name in ("certificate", "empty"):
        assert outcome(token_of, client, name, "") == BAD_LOGIN
        assert outcome(token_of, client, name, PASSWORD) == BAD_LOGIN


def test_missing_and_invalid_tokens(client, root):
    del root
    assert outcome(client.put, b"a", b"") == NOBODY
    assert outcome(client.get, b"a") == NOBODY
    assert outcome(Auth(client).UserList) == NOBODY
    assert outcome(client.with_metadata(("token", "nonsense")).put, b"a", b"") == BAD_TOKEN


@raftkv_only  # etcd waits for the log entry that it names
def test_a_token_from_the_future(client, root):
    del root
    future = client.with_metadata(("token", "x.18446744073709551615"))
    assert outcome(future.put, b"a", b"") == BAD_TOKEN


@pytest.mark.parametrize("headers", [
    ["token"], ["authorization"], ["token", "token"], ["token", "authorization"],
    pytest.param(["Bearer"], marks=raftkv_only)])
def test_where_clients_put_tokens(client, users, headers):
    del users
    token = token_of(client)
    metadata = [("authorization", f"Bearer {token}") if name == "Bearer" else (name, token)
                for name in headers]
    assert outcome(client.with_metadata(*metadata).put, b"aa", b"") == OK


def test_a_new_password_ends_tokens(client, root, u):
    Auth(root).UserChangePassword(name="u", password="new")
    assert outcome(u.put, b"aa", b"") == BAD_TOKEN
    assert outcome(token_of, client) == BAD_LOGIN
    assert outcome(log_in(client, "u", "new").put, b"aa", b"") == OK


def test_new_rights_count_for_old_tokens(root, u):
    assert outcome(u.put, b"x", b"") == DENIED
    Auth(root).grant("r", b"x")
    assert outcome(u.put, b"x", b"") == OK
    Auth(root).UserRevokeRole(name="u", role="r")
    assert outcome(u.put, b"x", b"") == DENIED


def test_tokens_end_with_authentication(client, root, u):
    Auth(root).AuthDisable()
    Auth(client).AuthEnable()
    assert outcome(u.put, b"aa", b"") == BAD_TOKEN
    assert outcome(root.put, b"aa", b"") == BAD_TOKEN


# --- Rights ---------------------------------------------------------------------------------------


def exists(key):
    return rpc.Compare(key=key, target=rpc.Compare.VERSION, result=rpc.Compare.GREATER, version=0)


def test_what_u_may_do_with_keys(root, u):
    root.put(b"aa", b"1")
    root.put(b"b", b"1")
    check({
        "read [a, c)": (lambda: u.range(b"a", b"c"), OK),
        "read [a, d)": (lambda: u.range(b"a", b"d"), DENIED),
        "read from a on": (lambda: u.range(b"a", b"\0"), DENIED),
        "read w": (lambda: u.range(b"w"), DENIED),
        "put aa": (lambda: u.put(b"aa", b"2"), OK),
        "put bb": (lambda: u.put(b"bb", b""), DENIED),
        "put w": (lambda: u.put(b"w", b""), OK),
        "put w, answer the old value": (lambda: u.put(b"w", b"", prev_kv=True), DENIED),
        "delete [a, c)": (lambda: u.delete(b"a", b"c"), DENIED),
        "delete w": (lambda: u.delete(b"w"), OK),
        "delete w, answer the old value": (lambda: u.delete(b"w", prev_kv=True), DENIED),
        "no key": (lambda: u.range(b""), "3 key is not provided"),
        "txn: put aa": (lambda: u.txn(success=[op_put(b"aa", b"2")]), OK),
        "txn: the branch not taken": (
            lambda: u.txn([exists(b"aa")], [], [op_put(b"bb", b"")]), DENIED),
        "txn: compare d": (lambda: u.txn([exists(b"d")]), DENIED),
        "txn: compare a only": (lambda: u.txn([exists(b"a")]), OK),
        "txn: read [a, d)": (lambda: u.txn(success=[op_range(b"a", b"d")]), DENIED),
        "txn: delete b": (lambda: u.txn(success=[op_delete(b"b")]), DENIED),
    })
    assert [(kv.key, kv.value) for kv in root.range(b"\0", b"\0").kvs] == [
        (b"aa", b"2"), (b"b", b"1")]
    assert u.delete(b"a", b"b", prev_kv=True).deleted == 1


@raftkv_only  # etcd 3.4 does not look so deep (CVE-2026-33343, CVE-2026-44283)
def test_what_u_may_do_in_nested_transactions(u):
    def two_levels_down(operation):
        return lambda: u.txn(success=[op_txn(failure=[op_txn(success=[operation])])])

    check({
        "put aa": (two_levels_down(op_put(b"aa", b"")), OK),
        "put bb": (two_levels_down(op_put(b"bb", b"")), DENIED),
        "put w, answer the old value": (two_levels_down(op_put(b"w", b"", prev_kv=True)), DENIED),
        "compare d": (lambda: u.txn(success=[op_txn([exists(b"d")])]), DENIED),
    })


def test_what_only_root_may_do(u):
    """Also tests what every user may do."""
    auth = Auth(u)
    check({
        "users": (auth.UserList, DENIED),
        "roles": (auth.RoleList, DENIED),
        "itself": (lambda: auth.UserGet(name="u"), OK),
        "root": (lambda: auth.UserGet(name="root"), DENIED),
        "its role": (lambda: auth.RoleGet(role="r"), OK),
        "another role": (lambda: auth.RoleGet(role="root"), DENIED),
        "its password": (lambda: auth.UserChangePassword(name="u", password="x"), DENIED),
        "status": (u.status, OK),
        "members": (u.members, OK),
        "alarms": (lambda: u.invoke("Maintenance/Alarm"), OK),
    })


@raftkv_only  # open in etcd 3.4, or refused with another error
def test_what_only_root_may_do_here(cluster, u):
    check({
        "compact": (lambda: u.compact(1), DENIED),
        "defragment": (lambda: u.invoke("Maintenance/Defragment"), DENIED),
        "hash": (lambda: u.invoke("Maintenance/Hash"), DENIED),
        "hash of keys": (lambda: u.invoke("Maintenance/HashKV"), DENIED),
        "snapshot": (lambda: u.raw("/etcdserverpb.Maintenance/Snapshot", b""), DENIED),
        "move the leader": (lambda: u.invoke("Maintenance/MoveLeader", targetID=1), DENIED),
        "raise an alarm": (
            lambda: u.invoke("Maintenance/Alarm", action="ACTIVATE", alarm="NOSPACE"), DENIED),
        "add a member": (lambda: u.member_add("http://127.0.0.1:1"), DENIED),
        "remove a member": (lambda: u.member_remove(1), DENIED),
    })
    wait_until_all_know(cluster)
    strangers = cluster.nodes[0].client.members().members
    assert [(member.name, list(member.peerURLs)) for member in strangers] == [("", [])] * 3
    assert {url for member in strangers for url in member.clientURLs} == {
        f"http://{node.address}" for node in cluster.nodes}


def test_a_deleted_user(client, root, u):
    Auth(root).UserDelete(name="u")
    assert outcome(u.put, b"aa", b"") == BAD_TOKEN
    assert outcome(token_of, client) == BAD_LOGIN


@raftkv_only  # etcd 3.4 refuses some: "revision of auth store is old"
def test_changes_of_users_disturb_nobody(root, u):
    """u keeps writing while other users are added."""
    failures = []

    def write():
        while not failures and len(Auth(root).UserList().users) < 100:
            results = [outcome(u.put, b"aa", b"") for _ in range(10)]
            failures.extend(result for result in results if result != OK)

    with Background((write,)):
        for number in range(100):
            Auth(root).UserAdd(name=f"user {number}", password="x")
    assert not failures


@raftkv_only
def test_a_repeated_write_is_only_its_users(root, u):
    session = ("some client", 1)
    first = u.put(b"aa", b"1", session=session)
    assert u.put(b"aa", b"1", session=session) == first
    Auth(root).UserAdd(name="other", password="x")
    other = log_in(root.with_metadata(), "other", "x")
    assert outcome(other.put, b"aa", b"1", session=session) == DENIED


# --- Watches --------------------------------------------------------------------------------------

REASON = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"


def refuses(stream, *watch):
    answer = stream.create(*watch)
    return (answer.watch_id, answer.canceled, answer.cancel_reason) == (-1, True, REASON)


def test_a_refused_watch_leaves_its_stream_open(u):
    with WatchStream(u) as stream:
        assert refuses(stream, b"dd")
        assert refuses(stream, b"a", b"d")
        assert not stream.create(b"aa").canceled
        u.put(b"aa", b"1")
        assert stream.events(1)[0].kv.value == b"1"


@raftkv_only  # etcd 3.4 opens them all (GHSA-xg4h-6gfc-h4m8)
def test_a_right_to_one_key_is_none_to_those_behind_it(root, u):
    Auth(root).grant("r", b"k", kind="READ")
    with WatchStream(u) as stream:
        assert refuses(stream, b"k", b"\0")
        assert not stream.create(b"k").canceled


@raftkv_only  # in etcd watches go on
def test_a_revoked_right_ends_watches(root, u):
    with WatchStream(u) as stream:
        kept = stream.create(b"b", b"c").watch_id
        lost = stream.create(b"a", b"b").watch_id
        Auth(root).RoleRevokePermission(role="r", key=b"a", range_end=b"b")
        root.put(b"aa", b"secret")
        root.put(b"bb", b"1")
        end, event = stream.next(), stream.next()
        if end.watch_id == kept:
            end, event = event, end
        assert (end.watch_id, end.canceled, end.cancel_reason) == (lost, True, REASON)
        assert not end.events
        assert [e.kv.key for e in event.events] == [b"bb"]


@raftkv_only
def test_a_watch_from_a_time_without_authentication(client, root, u):
    with WatchStream(u) as stream:
        assert not stream.create(b"aa").canceled
        Auth(root).RoleAdd(name="x")  # so that the stream's rights have been looked at
        Auth(root).AuthDisable()
        forbidden = stream.create(b"zz").watch_id
        Auth(client).AuthEnable()
        log_in_root(client).put(b"zz", b"secret")
        end = stream.next()
        assert (end.watch_id, end.canceled, end.cancel_reason) == (forbidden, True, REASON)
        assert not end.events


@raftkv_only  # etcd#12385
def test_a_stream_outlives_its_token(make_cluster):
    ttl_s = 3
    client = make_cluster(1, auth_token_ttl=ttl_s, bcrypt_cost=4).start().nodes[0].client
    _, u = enable(client)
    with WatchStream(u) as stream, Renewals(Leases(u)) as renewals:
        stream.create(b"aa")
        lease = Leases(u).grant(60).ID
        assert renewals.renew(lease).TTL == 60
        time.sleep(ttl_s + 0.5)
        assert outcome(u.put, b"aa", b"") == BAD_TOKEN
        assert not stream.create(b"ab").canceled
        assert renewals.renew(lease).TTL == 60


# --- Leases ---------------------------------------------------------------------------------------


@pytest.fixture
def roots_lease(root):
    """A lease of root with the key d, which u may neither read nor write."""
    lease = Leases(root).grant(60).ID
    root.put(b"d", b"", lease=lease)
    yield lease
    Leases(root).revoke(lease)


def test_another_users_lease(u, roots_lease):
    leases = Leases(u)
    check({
        "attach a key": (lambda: u.put(b"aa", b"", lease=roots_lease), DENIED),
        "revoke": (lambda: leases.revoke(roots_lease), DENIED),
        "ask": (lambda: leases.time_to_live(roots_lease), OK),
    })


@raftkv_only  # open in etcd 3.4
def test_another_users_lease_here(client, u, roots_lease):
    leases = Leases(u)
    assert outcome(Leases(client).grant, 60) == NOBODY
    check({
        "ask for its keys": (lambda: leases.time_to_live(roots_lease, keys=True), DENIED),
        "renew": (lambda: leases.keep_alive(roots_lease), DENIED),
        "list all": (leases.ids, DENIED),
        "attach in a transaction": (
            lambda: u.txn(success=[op_put(b"aa", b"", lease=roots_lease)]), DENIED),
    })


def test_a_users_own_lease(cluster, root, u):
    leases = Leases(u)
    lease = leases.grant(60).ID
    u.put(b"ab", b"", lease=lease)
    assert leases.time_to_live(lease, keys=True).keys == [b"ab"]
    assert lease in leases.ids()
    assert leases.keep_alive(lease) == 60
    leases.revoke(lease)
    u.put(b"aa", b"", lease=leases.grant(2).ID)
    for node in cluster.nodes:
        own = node.client.with_metadata(*root.metadata)
        wait_until(lambda own=own: own.get(b"aa", serializable=True) is None, f"{node} ends it")


# --- Locks and elections --------------------------------------------------------------------------


@raftkv_only  # etcd has the same text with another code
def test_locks_and_elections_need_rights_to_their_keys(u):
    lock, election = Service(u, "v3lockpb.Lock"), Service(u, "v3electionpb.Election")
    check({
        "lock a": (lambda: lock.Unlock(key=lock.Lock(name=b"a").key), OK),
        "lock d": (lambda: lock.Lock(name=b"d"), DENIED),
        "lead b": (lambda: election.Campaign(name=b"b", value=b"1"), DENIED),
        "lead a": (lambda: election.Campaign(name=b"a", value=b"1"), OK),
        "who leads a": (lambda: election.Leader(name=b"a"), OK),
        "who leads d": (lambda: election.Leader(name=b"d"), DENIED),
    })


@raftkv_only  # in etcd they go on
def test_a_revoked_right_ends_the_view_of_an_election(root, u):
    election = Service(root, "v3electionpb.Election")
    leader = election.Campaign(name=b"a", value=b"1").leader
    seen = Service(u, "v3electionpb.Election").stream("Observe", name=b"a")
    assert next(seen).kv.value == b"1"
    Auth(root).UserRevokeRole(name="u", role="r")
    election.Proclaim(leader=leader, value=b"secret")
    with pytest.raises(grpc.RpcError, match="permission denied"):
        next(seen)
