"""Quotas on prefixes: what a full one refuses, what goes on, and where the operator sees it."""

import concurrent.futures
import itertools
import json
import re
import time

import grpc
import pytest
from harness import auth, gateway, http
from harness.client import RpcFailed, error_of, op_delete, op_put, op_txn, rpc
from harness.cluster import STEADY
from harness.dump import raftkv_dump
from harness.lease import Leases
from harness.tools import asked, raftkvctl, restore, run_raftkvctl, wait_for_event
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]

AS_ROOT = f"--user=root:{auth.ROOT_PASSWORD}"
AS_U = f"--user=u:{auth.PASSWORD}"


def set_quota(node, prefix, *flags):
    """Also waits for the counts, because on a busy machine writes may not wait long enough for them."""
    raftkvctl([node], "quota", "set", prefix, *flags)
    for each in node.cluster.nodes:
        quotas(each, *(flag for flag in flags if flag == AS_ROOT))


def quotas(node, *flags):
    """Returns the quotas by their prefixes, once the node has counted them."""
    def counted():
        listed = asked(node, "quota", "list", *flags)["quotas"]
        return all(each["state"] != "COUNTING" for each in listed) and [listed]

    return {each["quota"]["prefix_text"]: each for each in wait_until(counted, "the keys are counted")[0]}


def usage(node, *words):
    """Asks again if a busy member has not responded in time."""
    return wait_until(lambda: (done := run_raftkvctl([node], "usage", *words)).returncode == 0 and done.stdout.decode(),
                      "all members respond")


def refusal(function, *args, **kwargs):
    code, text = error_of(function, *args, **kwargs)
    assert code == grpc.StatusCode.RESOURCE_EXHAUSTED and text.startswith("raftkv: quota exceeded"), text
    return text


def is_absent(key):
    return rpc.Compare(key=key, target=rpc.Compare.CREATE, create_revision=0)


def warnings(node):
    return [each["fact"] for each in json.loads(run_raftkvctl([node], "doctor", "-w", "json").stdout)
            if each["check"] == "quotas" and each["level"] == "warning"]


@pytest.mark.journey
def test_a_full_prefix_refuses_growth_and_nothing_else(cluster):
    leader, follower = cluster.leader(), cluster.follower()
    leader.client.put(b"/full/0", b"before the quota")
    set_quota(follower, "/full/", "--keys=3")
    for key in (b"/full/1", b"/full/2"):
        follower.client.put(key, b"v")
    for node in cluster.nodes:
        assert 'prefix "/full/" is full' in refusal(node.client.put, b"/full/3", b"v")
    assert "raftkvctl quota set" in raftkvctl([follower], "put", "/full/3", "v", code=1)
    follower.client.put(b"/full/1", b"an update")
    follower.client.put(b"/fullness", b"another prefix")
    assert raftkvctl([leader], "alarm", "list") == ""

    assert re.search(r" 3 +3 .* full .* /full/\n", raftkvctl([leader], "quota", "list"))
    assert re.search(r"Quotas\n.*\n.* full .* /full/\n", usage(leader, "/full/"))
    assert json.loads(usage(leader, "/fullness", "-w", "json"))["quotas"] == []
    assert 'the quota on prefix "/full/" is full: 3 of 3 keys' in warnings(leader)
    metrics = follower.http_get("/metrics")[1].decode()
    for name, value in {"used_keys": 3, "used_bytes": 47, "max_keys": 3, "full": 1, "refused_total": 2}.items():
        assert re.search(rf'^raftkv_quota_{name}{{quota="\d+"}} {value}$', metrics, re.M), name
    wait_for_event(leader, 'the quota on prefix "/full/" was set to 3 keys')
    wait_for_event(leader, 'the quota on prefix "/full/" is full')

    leader.client.delete(b"/full/0")
    wait_for_event(leader, 'the quota on prefix "/full/" has room again')
    follower.client.put(b"/full/3", b"v")
    refusal(follower.client.put, b"/full/4", b"v")
    raftkvctl([leader], "quota", "remove", "/full/")
    follower.client.put(b"/full/4", b"v")
    assert "no quota on this prefix" in raftkvctl([leader], "quota", "remove", "/full/", code=1)


def test_every_way_to_write_is_held(cluster):
    node = cluster.follower()
    client = node.client
    lease = Leases(client).grant(600).ID
    campaign = {"name": gateway.b64(b"/ways/e"), "lease": lease, "value": gateway.b64(b"v")}
    leader = gateway.get(node, "/v3/election/campaign", campaign)["leader"]
    set_quota(node, "/ways/", "--keys=1", "--bytes=1000")
    refusal(client.txn, [], [op_txn([], [op_txn([is_absent(b"/ways/k")], [op_put(b"/ways/k", b"")])])])
    for path, body in {"kv/put": {"key": gateway.b64(b"/ways/k")},
                       "lock/lock": {"name": gateway.b64(b"/ways/l"), "lease": lease},
                       "election/campaign": {**campaign, "name": gateway.b64(b"/ways/f")},
                       "election/proclaim": {"leader": leader, "value": gateway.b64(bytes(2000))}}.items():
        reply = gateway.ask(node, "/v3/" + path, body)
        assert reply.status == 429 and "quota exceeded" in reply.json()["message"], path
    reply = http.call(node, "POST", "/v1/kv/%2Fways%2Fk", b"v")
    assert reply.status == 429 and b"quota exceeded" in reply.body
    assert client.prefix(b"/ways/").count == 1
    Leases(client).revoke(lease)
    assert (quotas(node)["/ways/"]["keys"], quotas(node)["/ways/"]["bytes"]) == (0, 0)


def test_only_what_a_write_really_adds_counts(cluster):
    node = cluster.follower()
    client = node.client
    client.put(b"/real/a", bytes(9993))
    set_quota(node, "/real/", "--bytes=10kB")
    assert not client.txn([is_absent(b"/real/a")], [op_put(b"/real/b", b"v")]).succeeded
    client.txn([], [op_delete(b"/real/a", b"/real/b"), op_put(b"/real/b", bytes(9993))])
    client.put(b"/real/b", b"", ignore_value=True)
    refusal(client.put, b"/real/c", b"")
    client.put(b"/real/b", bytes(9993 + 500))  # as when Kubernetes marks an object as deleted
    refusal(client.put, b"/real/b", bytes(9993 + 501))
    client.put(b"/real/b", bytes(100))
    assert "no room for this write" in refusal(client.put, b"/real/c", bytes(10_000))
    client.put(b"/real/c", b"")


def test_a_repeated_write_gets_its_first_response(cluster):
    set_quota(cluster.leader(), "/once/", "--keys=1")
    first = cluster.leader().client.put(b"/once/a", b"v", session=("once", 1))
    cluster.leader().client.txn([], [op_delete(b"/once/a"), op_put(b"/once/b", b"v")])
    client = cluster.follower().client
    assert client.put(b"/once/a", b"v", session=("once", 1)).header.revision == first.header.revision
    refusal(client.put, b"/once/a", b"v", session=("once", 2))


def test_the_first_number_of_an_expired_session_is_a_new_write(make_cluster):
    node = make_cluster(1, session_ttl=1000).start().nodes[0]
    set_quota(node, "/once/", "--keys=1")
    for client in ("quota", "space"):
        node.client.put(b"/once/a", b"v", session=(client, 1))
    time.sleep(2.5)  # Only the next write in a session removes those that have expired.
    node.client.invoke("Maintenance/Alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)
    assert "database space exceeded" in error_of(node.client.put, b"other", b"v", session=("space", 1))[1]
    node.client.invoke("Maintenance/Alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=1)
    refusal(node.client.put, b"/once/b", b"v", session=("quota", 1))


def test_a_member_that_is_behind_refuses_nothing_that_fits(cluster):
    leader, follower = cluster.leader(), cluster.follower()
    set_quota(leader, "/behind/", "--keys=1")
    for number in range(20):
        follower.client.put(b"/behind/%d" % number, b"v")
        leader.client.delete(b"/behind/%d" % number)


@pytest.mark.parametrize("members", [1, 3])
def test_a_flood_stops_at_the_limit(cluster, members):
    writers_per_member, most = 16, 300
    prefix, numbers = f"/flood{members}/", itertools.count()
    set_quota(cluster.leader(), prefix, f"--keys={most}")

    def write_until_refused(client):
        with pytest.raises(RpcFailed, match="quota exceeded"):
            for _ in range(2 * most):
                client.put(f"{prefix}{next(numbers)}".encode(), bytes(100), timeout_s=30)

    clients = [node.client for node in cluster.nodes[:members]] * writers_per_member
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(write_until_refused, clients))
    keys = cluster.leader().client.prefix(prefix.encode(), count_only=True).count
    assert keys == most
    assert [quotas(node)[prefix]["keys"] for node in cluster.nodes] == [keys] * 3
    assert sum(quotas(node)[prefix]["refused"] for node in cluster.nodes) == len(clients)


def test_large_transactions_through_three_members_take_the_room_once(cluster, prefix):
    stubs = [rpc.KVStub(node.client.channel) for node in cluster.nodes]
    for round_prefix in (b"%s%d/" % (prefix, number) for number in range(5)):
        set_quota(cluster.leader(), round_prefix.decode(), "--keys=1500")
        calls = [stub.Txn.future(rpc.TxnRequest(success=many_puts(b"%s%d/" % (round_prefix, number))))
                 for number, stub in enumerate(stubs)]
        assert sorted(call.code().name for call in calls) == ["OK", "RESOURCE_EXHAUSTED", "RESOURCE_EXHAUSTED"]
        assert cluster.leader().client.prefix(round_prefix, count_only=True).count == 1280


def test_transactions_that_all_delete_the_same_key_dont_grow_a_full_prefix(make_cluster):
    [node] = make_cluster(1).start().nodes
    node.client.put(b"/queue/old", b"v")
    set_quota(node, "/queue/", "--keys=1")
    txn = rpc.KVStub(node.client.channel).Txn
    calls = [txn.future(rpc.TxnRequest(success=[op_delete(b"/queue/old"), op_put(b"/queue/%d" % n, b"v")]))
             for n in range(16)]
    assert [call.code() for call in calls].count(grpc.StatusCode.OK) == 1
    assert node.client.prefix(b"/queue/", count_only=True).count == 1


def test_transactions_whose_compares_come_true_later_stop_at_the_limit(make_cluster):
    [node] = make_cluster(1).start().nodes
    for number in range(20):
        node.client.put(b"/late/old%d" % number, b"v")
    set_quota(node, "/late/", "--keys=20")
    stub = rpc.KVStub(node.client.channel)
    for number in range(40):
        # The transaction is judged while the put before it is still on its way through the log.
        flag = b"%d" % number
        is_set = rpc.Compare(key=b"flag", target=rpc.Compare.VALUE, value=flag)
        calls = [stub.Put.future(rpc.PutRequest(key=b"flag", value=flag)),
                 stub.Txn.future(rpc.TxnRequest(compare=[is_set], success=[op_put(b"/late/" + flag, b"v")]))]
        assert {call.code() for call in calls} <= {grpc.StatusCode.OK, grpc.StatusCode.RESOURCE_EXHAUSTED}
    assert node.client.prefix(b"/late/", count_only=True).count == 20


def many_puts(prefix):
    return [op_txn([], [op_put(b"%s%d/%d" % (prefix, group, n), b"v") for n in range(40)]) for group in range(32)]


@pytest.mark.parametrize("limit", ["--keys=100", "--bytes=2000"])
@pytest.mark.parametrize("flag_goes_through", ["the same connection", "another member"])
def test_a_large_branch_that_comes_true_at_the_last_moment_is_refused(cluster, prefix, limit, flag_goes_through):
    """The flag is put at the same time as a transaction that writes 1,280 keys if the flag is there."""
    node = cluster.follower()
    flagging = node if flag_goes_through == "the same connection" else cluster.leader()
    set_quota(node, prefix.decode(), limit)
    put, txn = rpc.KVStub(flagging.client.channel).Put, rpc.KVStub(node.client.channel).Txn
    request = rpc.TxnRequest(failure=many_puts(prefix))
    for number in range(20):
        flag = b"flag%d%s" % (number, prefix)
        request.ClearField("compare")
        request.compare.append(is_absent(flag))
        flagged, written = put.future(rpc.PutRequest(key=flag)), txn.future(request)
        flagged.result()
        if written.code() == grpc.StatusCode.OK:
            assert written.result().succeeded and flagging is not node
        else:
            assert "quota exceeded" in written.details()
    assert node.client.prefix(prefix, count_only=True).count == 0


def test_a_branch_that_comes_true_at_the_last_moment_is_taken_if_it_fits(make_cluster):
    """Without the flag, the transaction adds nothing. It never has room for all its branches."""
    [node] = make_cluster(1).start().nodes
    set_quota(node, "/fits/", "--keys=40")
    node.status()  # gRPC may send the calls that wait for its connection in any order
    stub = rpc.KVStub(node.client.channel)
    for number in range(20):
        flag = b"flag%d" % number
        never = op_txn([is_absent(b"nothing")], [], [op_put(b"/fits/never%d" % n, b"") for n in range(41)])
        request = rpc.TxnRequest(compare=[is_absent(flag)], success=[never],
                                 failure=[op_put(b"/fits/%d/%d" % (number, n), b"") for n in range(2)])
        session = (("raftkv-client", "c"), ("raftkv-sequence", str(number + 1)))
        calls = [stub.Put.future(rpc.PutRequest(key=flag)), stub.Txn.future(request, metadata=session),
                 stub.Put.future(rpc.PutRequest(key=b"after"))]
        assert [call.result().header.revision for call in calls] == [3 * number + n for n in (2, 3, 4)]
    assert node.client.prefix(b"/fits/", count_only=True).count == 40


def test_transactions_that_change_each_others_branch_stop_at_the_limit(make_cluster):
    [node] = make_cluster(1).start().nodes
    txn = rpc.KVStub(node.client.channel).Txn
    for flag in (b"flag%d" % number for number in range(10)):
        set_quota(node, f"/{flag.decode()}/", "--keys=10")
        calls = [txn.future(rpc.TxnRequest(compare=[is_absent(flag)], success=[op_put(flag, b"")],
                                           failure=[op_put(b"/%s/%d" % (flag, n), b"v")])) for n in range(100)]
        assert {call.code() for call in calls} == {grpc.StatusCode.OK, grpc.StatusCode.RESOURCE_EXHAUSTED}
        assert node.client.prefix(b"/%s/" % flag, count_only=True).count == 10


def test_a_member_that_cant_count_for_damage_stops_and_heals(make_cluster):
    cluster = make_cluster(3, **STEADY).start()
    leader, node = cluster.leader(), cluster.follower()
    set_quota(leader, "/hurt/", "--keys=3841")
    for number in range(3):
        leader.client.txn(success=many_puts(b"/hurt/%d/" % number))
    cluster.wait_converged()
    node.client.invoke("Maintenance/Defragment", 60)
    node.stop()
    of_state = [path for path in node.db_dir.glob("*.sst") if b"raft_log" not in path.read_bytes()]
    table = max(of_state, key=lambda path: path.stat().st_size)
    contents = bytearray(table.read_bytes())
    contents[len(contents) // 5] ^= 0xff
    table.write_bytes(contents)

    node.start().wait_ready()
    leader.client.put(b"/hurt/last", b"v")
    assert node.process.wait(30) != 0 and "raftkvctl member heal" in node.log_text()
    node.start(heal="true")
    wait_until(lambda: list(node.data_dir.glob("set-aside.*")) and node.ready(), "the member has healed", 60)
    assert quotas(node)["/hurt/"]["keys"] == 3841


def test_nested_binary_and_warning_quotas(make_cluster):
    [node] = make_cluster(1).start().nodes
    set_quota(node, "", "--keys=4")
    set_quota(node, "a", "--keys=1", "--warn-only")
    raftkvctl([node], "--hex-input", "quota", "set", "61ff", "--keys=1")
    quotas(node)
    for key in (b"a1", b"a2", b"a\xff\x00"):
        node.client.put(key, b"v")
    assert r'prefix "a\xff"' in refusal(node.client.put, b"a\xff\xff", b"v")
    node.client.put(b"b", b"v")
    assert 'prefix "" is full' in refusal(node.client.put, b"a3", b"v")
    assert (quotas(node)["a"]["state"], quotas(node)["a"]["refused"]) == ("FULL", 0)
    set_quota(node, "b", "--bytes=1")  # The warning needs the count.
    assert "full already" in run_raftkvctl([node], "quota", "set", "b", "--bytes=1").stderr.decode()

    set_quota(node, "c", "--bytes=1.5 GiB", "--keys=1e6")
    assert [quotas(node)["c"]["quota"][field] for field in ("max_bytes", "max_keys")] == [3 << 29, 10 ** 6]
    for flags in ([], ["--keys=-1"], ["--keys=1.5"], ["--keys=5MB"], ["--bytes=much"]):
        assert "--" in raftkvctl([node], "quota", "set", "d", *flags, code=2)
    assert "at most 1024 bytes" in raftkvctl([node], "quota", "set", "d" * 1025, "--keys=1", code=1)


@pytest.mark.parametrize("file_format", ["raftkv", "etcd"])
def test_quotas_survive_a_crash_a_restore_and_salvage(make_cluster, tmp_path, file_format):
    [node] = make_cluster(1, **STEADY).start().nodes
    set_quota(node, "/kept/", "--keys=1")
    node.client.put(b"/kept/a", bytes(5000))
    node.kill()
    assert 'set the quota on "/kept/", max_keys 1' in raftkv_dump("log", node.data_dir)
    node.start().wait_ready()
    assert quotas(node)["/kept/"]["state"] == "FULL"
    refusal(node.client.put, b"/kept/b", b"")
    saved = run_raftkvctl([node], "snapshot", "save", tmp_path / "backup", f"--format={file_format}")
    assert saved.returncode == 0 and (b"etcd has no quotas" in saved.stderr) == (file_format == "etcd")
    node.stop()
    raftkv_dump("verify", node.data_dir)

    [restored], [salvaged] = make_cluster(1).nodes, make_cluster(1).nodes
    restore(restored, tmp_path / "backup")
    raftkv_dump("salvage", node.data_dir, "--out", salvaged.data_dir, "--name", salvaged.name,
                "--initial-advertise-peer-urls", salvaged.peer_url)
    for new in (restored, salvaged):
        new.start().wait_ready()
        assert quotas(new)["/kept/"]["bytes"] == 5007
        refusal(new.client.put, b"/kept/b", b"")


@pytest.mark.insecure("needs a client without a login")
def test_only_root_sets_quotas_and_users_see_only_their_own(make_cluster, tmp_path):
    [node] = make_cluster(1, bcrypt_cost=4, audit_log=tmp_path / "audit", audit_level="write").start().nodes
    _, user = auth.enable(node.client)
    for prefix in ("a1", "Secret9"):
        set_quota(node, prefix, "--keys=0", AS_ROOT)
    for words in (["set", "a1", "--keys=9"], ["remove", "a1"]):
        assert "permission denied" in raftkvctl([node], "quota", *words, AS_U, code=1)
    refusal(user.put, b"a1", b"")
    assert error_of(user.put, b"Secret9", b"")[0] == grpc.StatusCode.PERMISSION_DENIED
    assert list(quotas(node, AS_U)) == ["a1"] and list(quotas(node, AS_ROOT)) == ["Secret9", "a1"]
    raftkvctl([node], "quota", "list", code=1)
    metrics = node.http_get("/metrics")[1].decode()
    assert 'raftkv_quota_full{quota="2"} 1' in metrics and "Secret9" not in metrics
    wait_until(lambda: "set quota Secret9" in (tmp_path / "audit").read_text(), "the change is in the audit log")
    wait_for_event(node, "Secret9", AS_ROOT)
    run_raftkvctl([node], "doctor", "--bundle", tmp_path / "bundle", AS_ROOT)
    bundle = (tmp_path / "bundle").read_text()
    assert len(json.loads(bundle)["quotas"]) == 2 and "Secret9" not in bundle


@pytest.mark.insecure("metrics name a prefix only while there are no users")
def test_metrics_name_the_prefix(make_cluster):
    [node] = make_cluster(1).start().nodes
    set_quota(node, "/named/", "--keys=3")
    wait_until(lambda: node.metric('raftkv_quota_max_keys{prefix="/named/",quota="1"}') == 3, "the quota is reported")


def test_doctor_says_when_a_quota_will_be_full(cluster):
    node, numbers = cluster.leader(), itertools.count()
    set_quota(node, "/soon/", "--keys=10000")

    def grow_and_ask():
        node.client.put(b"/soon/%d" % next(numbers), b"")
        beginning = 'the quota on prefix "/soon/" will be full in about'
        return [fact for fact in warnings(node) if fact.startswith(beginning)]

    wait_until(grow_and_ask, "doctor looks ahead", 60, 1)
    use = quotas(node)["/soon/"]
    assert use["full_in_seconds"] == pytest.approx((10000 - use["keys"]) / use["keys_per_second"], abs=1)


@pytest.mark.parametrize("limit", ["--keys=300", "--bytes=6000"])
def test_undo_gets_on_under_a_full_quota_if_the_old_state_fits(make_cluster, limit):
    node = make_cluster(1).start().nodes[0]
    set_quota(node, "q/", limit)

    def put_all(keys, value):
        for key in keys:
            revision = node.client.put(key, value).header.revision
        return revision

    old, new = ([b"q/%s%03d" % (letter, n) for n in range(200)] for letter in (b"a", b"z"))
    kept = [b"q/y%03d" % n for n in range(100)]
    put_all(kept, bytes(4))
    revision = put_all(old, bytes(19))
    before = {kv.key: kv.value for kv in node.client.prefix(b"q/").kvs}
    node.client.delete(b"q/a", b"q/b")
    put_all(kept, bytes(30))
    put_all(new[:197], bytes(6))
    assert "quota exceeded" in error_of(node.client.txn, success=[op_put(key, bytes(19)) for key in old[:4]])[1]
    raftkvctl([node], "undo", "--prefix", "q/", "--rev", str(revision), "--yes")
    assert {kv.key: kv.value for kv in node.client.prefix(b"q/").kvs} == before
