"""Uses the built-in web page in a real browser."""

import re
import time

import pytest
from harness.auth import PASSWORD, Auth, enable
from harness.client import op_put
from harness.cluster import STEADY
from harness.dump import dumped
from harness.gateway import ask, get
from harness.lease import Leases, claim
from harness.page import Page
from harness.sites import divide
from harness.slow_disk import SlowDisk
from harness.tools import member_by_url, raftkvctl
from harness.wait import wait_until
from kubernetes_values import deployment, secret
from selenium.webdriver.common.keys import Keys

pytestmark = [pytest.mark.ecosystem, pytest.mark.raftkv_only, pytest.mark.deadline(120),
              pytest.mark.insecure("the browser has no certificate")]


@pytest.fixture(scope="module")
def browser():
    with Page() as page:
        yield page


@pytest.fixture
def page(browser):
    browser.emulate()
    browser.set_time_zone("")
    yield browser
    browser.driver.get("about:blank")
    assert browser.errors() == []


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).start().nodes[0]


@pytest.fixture
def cluster(make_cluster):
    """Three nodes that keep their leader while a browser takes the processors."""
    return make_cluster(3, heartbeat_ms=100, election_ms=1500).start()


def test_the_page_shows_the_use_of_quotas(page, node):
    page.open(node)
    page.shows("Healthy")
    assert "Quotas" not in page.text()
    raftkvctl([node], "quota", "set", "<b>/", "--keys=2")
    raftkvctl([node], "quota", "set", "", "--bytes=1MB", "--warn-only")
    page.shows("0 of 2", ".quotas")
    node.client.txn(success=[op_put(b"<b>/1", b""), op_put(b"<b>/2", b"")])
    page.shows("2 of 2", ".quotas")
    assert re.search(r"all keys\s+ok \(only warns\).*<b>/\s+full", page.text(".quotas"), re.S)
    for width in (360, 780, 1280):
        page.emulate(width=width)
        assert page.cut_off() == []


def test_the_page_shows_the_sites_and_the_lag_of_the_standby(page, make_cluster):
    east, (standby,) = divide(make_cluster(3, heartbeat_ms=100, election_ms=1500).start(), voters=2)
    page.open(east[0])
    page.shows("Site east is active.")
    page.shows("behind, with 1 of 1 members ready")
    for width in (360, 780, 1280):
        page.emulate(width=width)
        assert page.cut_off() == []
    standby.kill()
    page.shows("Site west is a standby: the leader hears none of its members.", ".site.problem")


def test_the_page_tells_who_does_what(page, make_cluster):
    node = make_cluster(1, warning_apply_duration="1ns").start().nodes[0]
    for identity in (b"<i>first</i>", b"second"):
        claim(node.client, b"<img src=x>/lock", identity)
    for view, text, selector in (("locks", "<i>first</i> at 127.0.0.1:", "tbody"),
                                 ("events", "was elected in term", "tbody"),
                                 ("activity", "<img src=x>/lock/\n2\n", ".heat")):
        page.open(node, view)
        page.shows(text, selector)
        for width in (320, 1280):
            page.emulate(width)
            assert page.cut_off() == []
    page.shows("grpc-python")
    page.shows("Put <img src=x>/lock/")
    page.click("Bytes read")
    page.shows("There were none")

    wait_until(lambda: len(get(node, "/v3/raftkv/recent", {"subject": "TRENDS"})["trends"][0]["reports"]) > 1,
               "the node has two samples", 30, 0.5)
    opened = page.run("""const update = Dygraph.prototype.updateOptions;
        Dygraph.prototype.updateOptions = function (options) {
          window.rows = options.file;
          update.call(this, options);
        };
        return Date.now()""")
    page.click("Cluster")
    page.wait(lambda: page.run(f"return window.rows?.some(([time, value]) => time < {opened} && value > 0)"),
              "the plots show what was before")


def test_plots_and_slow_requests_outlast_a_crash(page, make_cluster):
    node = make_cluster(1, warning_apply_duration="1ns").start().nodes[0]
    node.client.put(b"<b>before</b>", b"")
    wait_until(lambda: all((node.data_dir / f"raftkv.{name}").exists() for name in ("slow", "plots")), "it saves", 30)
    wait_until(lambda: dumped("slow", node.data_dir)["slow"] and dumped("plots", node.data_dir)["sample"],
               "the node has saved a request and a sample", 30, 0.2)
    node.kill()
    killed = time.time()
    node.start().wait_ready()
    page.open(node, "activity")
    page.shows("Put <b>before</b>")
    page.shows("count prefixes and clients only since their start")
    assert "remember only requests" not in page.text()
    page.run("""const update = Dygraph.prototype.updateOptions;
        Dygraph.prototype.updateOptions = function (options) {
          window.sizes = options.file.map(([, value]) => String(value));
          update.call(this, options);
        };""")
    page.click("Cluster")
    page.wait(lambda: re.findall(r"started|elected", page.text(".marks")) == ["started", "elected"] * 2,
              "both runs are marked")
    sizes = page.run("return sizes")
    assert sizes.count("NaN") == 1 and float(sizes[0]) >= 0 and float(sizes[-1]) > 0
    uptime_s = int(page.text("td[data-heading=Uptime]").removesuffix(" s"))
    assert uptime_s <= time.time() - killed


def test_plots_take_members_with_wrong_clocks(page, node):
    """The clock of `old` is a day behind, and it does not tell of the election that it won."""
    page.open(node, "log")
    marks, old_line = page.run("""return import("./web/plot_history.js").then(({PlotHistory}) => {
        const realNow = Date.now, now = 1e9, day = 86400;
        const report = (second, metrics) => ({time_ms: String(1000 * second), metrics, requests: {}, syncs: {}});
        const led = (start, term) =>
          ({process_start_time_seconds: start, raftkv_raft_term: term, raftkv_raft_has_leader: 1});
        Date.now = () => 1000 * now;
        const history = new PlotHistory(() => [1]);
        history.add([
          {member: {ID: "old"}, report: report(now - day, {...led(now - day - 90, 3), raftkv_raft_is_leader: 1})},
          {member: {ID: "new"}, report: report(now, led(now - 5000, 3))}, {member: {ID: "down"}}]);
        for (let i = 0; i < 2; ++i) history.addPast([
          {member_id: "old",
           reports: [80, 20, 10].map(ago => report(now - day - ago, {process_start_time_seconds: now - day - 90}))},
          {member_id: "new", reports: [report(now - 20, led(now - 5000, 2)), report(now - 10, led(now - 5000, 3))]}]);
        const found = [history.marks().map(({time, id, term = 0}) => [now - time / 1000, id, term]),
          history.rows(0).map(row => String(row[1]))];
        Date.now = realNow;
        return found;
      })""")
    assert marks == [[90, "old", 0], [10, "old", 3]]
    assert old_line == ["1", "NaN", "1", "1", "1"]


def test_the_cluster_view_follows_failures(page, cluster):
    leader = cluster.leader()
    page.open(leader)
    page.shows("Healthy")
    page.shows(f"{leader.name} (this node)\tleader")
    page.shows("There is no continuous backup")
    page.wait(lambda: leader.client.put(b"k", b"v") and page.text(".plots").count("highest now") == 6,
              "all plots have values")
    first, second = cluster.others(leader)
    first.kill()
    page.shows("2 of 3 members answer")
    [dead] = (row for row in page.text("tbody").splitlines() if "no answer" in row)
    assert dead.startswith("✕" + first.name) and "Remove" in dead and "Make leader" not in dead
    assert page.text("tbody").count("Make leader") == 1
    for width in (320, 768, 1100, 1280):
        page.emulate(width)
        page.wait(lambda: not page.cut_off(), f"nothing is cut off at {width} pixels")
    second.kill()
    page.shows("No leader")
    assert "Remove" not in page.text()
    page.click("Keys")
    page.shows("This node has no leader")
    page.click("Cluster")
    leader.kill()
    page.shows("This node does not answer")
    cluster.start()
    page.shows("Healthy")
    page.wait(lambda: page.text(".marks").count(f"{first.name} started") == 2, "the restart is marked")
    page.click("Log")
    page.shows("starting raftkvd")
    page.emulate(320)
    assert page.cut_off() == []


def test_members_and_alarms_change_only_after_a_confirmation(page, cluster):
    old = cluster.leader()
    new, third = cluster.others(old)
    page.open(old)
    page.click("Remove", row=new.name)
    page.press(Keys.ENTER)  # Cancel has the focus
    page.click("Make leader", row=new.name)
    page.confirm("Make leader")
    page.shows(f"{new.name}\tleader")
    page.shows(f"{new.name} was elected in term", ".marks")
    page.click("Make leader", row=third.name)
    page.click(f"Open http://{new.address}")
    page.shows(f"{new.name} (this node)")

    page.click("Add member")
    page.fill("Peer URL", "http://127.0.0.1:1")
    page.confirm("Add")
    page.shows("it has never started")
    page.click("Remove", row="no answer")
    page.confirm("Remove")
    assert not member_by_url([new], "http://127.0.0.1:1")

    new.client.invoke("Maintenance/Alarm", action="ACTIVATE", alarm="CORRUPT",
                      memberID=third.status().header.member_id)
    page.shows(f"CORRUPT: {third.name}")
    page.click("Clear alarm")
    page.confirm("Clear alarm")
    page.shows("Healthy")


def test_keys_are_a_live_tree_with_pages_and_search(page, node):
    for first in range(0, 1500, 100):
        node.client.txn(success=[op_put(b"many/%04d" % i, b"") for i in range(first, first + 100)])
    node.client.put("z/ä/1".encode(), b"")
    page.open(node, "keys")
    page.lists("many/", "z/")
    page.shows("many/\n1,500 keys\nz/\n1 key", ".entries")
    node.client.delete(b"many/1499")
    page.shows("many/\n1,499 keys", ".entries")
    node.client.put(b"new", b"")
    page.lists("many/", "new", "z/")
    page.click("many/")
    page.click("Next page →")
    page.lists(*(f"{i:04}" for i in range(100, 200)), "Next page →")
    page.click("All keys")
    page.lists("many/", "new", "z/")
    page.fill("Search", "ä\n")
    page.lists("z/ä/1")


def test_a_large_folder_costs_one_page_of_names(page, node):
    for first in range(0, 2000, 100):
        node.client.txn(success=[op_put(b"large/%04d" % i, b"v" * 2000) for i in range(first, first + 100)])
    page.open(node, "keys")
    page.lists("large/")
    page.click("large/")
    page.lists(*(f"{i:04}" for i in range(100)), "Next page →")
    sizes = page.run("return performance.getEntriesByType('resource')"
                     ".filter(each => each.name.endsWith('kv/range')).map(each => each.decodedBodySize)")
    # The names alone take 170 KB, and the values of one page 270 KB.
    assert 0 < sum(sizes) < 50_000, sizes

    # The list follows changes without loading their values.
    page.run("""const decode = TextDecoderStream;
                window.watched = "";
                window.TextDecoderStream = function () {
                  const {readable, writable} = new decode();
                  const transform = (text, out) => { window.watched += text; out.enqueue(text); };
                  return {writable, readable: readable.pipeThrough(new TransformStream({transform}))};
                };""")
    page.click("All keys")
    page.lists("large/")  # first, because the folder's watch may also have written to `watched`
    page.wait(lambda: page.run("return watched"), "the page watches")
    node.client.put(b"new", b"v" * 100_000)
    page.lists("large/", "new")
    assert '"events"' in page.run("return watched") and page.run("return watched.length") < 1000


def test_a_page_of_keys_is_read_without_counting_the_rest(node):
    node.client.txn(success=[op_put(b"%02d" % i, b"") for i in range(100)])
    counted, skipped = (node.client.invoke("KV/Range", key=b"0", range_end=b"\0", limit=5, skip_count=skip)
                        for skip in (False, True))
    assert (counted.count, skipped.count) == (100, 6)
    assert skipped.kvs == counted.kvs and skipped.more


def test_values_are_shown_exactly_and_never_run(page, node):
    node.client.put(b"json", b'{"id":12345678901234567890,"a, b":[]}')
    node.client.put(b"<img src=x>", b"<img src=x onerror=alert(1)>")
    node.client.put(b"\xff\x00", b"\r\n\xfe")
    node.client.put(" a\nb\u202e".encode(), b"")
    page.open(node, "keys")
    page.shows(r"\x20a\x0ab\xe2\x80\xae", ".entries")
    page.click("json")
    page.shows('{\n  "id": 12345678901234567890,\n  "a, b": []\n}', "pre")
    page.click("Hex")
    page.shows("7b 22 69", "pre")
    page.click("<img src=x>")
    page.shows("<img src=x onerror", "pre")
    assert page.run("return document.querySelector('main img')") is None
    page.click(r"\xff\x00")
    page.shows("0d 0a fe", "pre")
    page.click("Edit")
    page.fill("Value in hex", "0")
    page.click("Save")
    page.shows("two hex digits")
    page.fill("Value in hex", "00 FF")
    page.confirm("Save")
    assert node.client.get(b"\xff\x00") == b"\x00\xff"


def test_history_and_earlier_revisions(page, node):
    node.client.put(b"k", b"first")
    node.client.put(b"gone", b"")
    node.client.delete(b"a", b"z")
    node.client.put(b"k", b"second")
    node.client.put(b"k", b"third")
    node.client.compact(3)
    page.open(node, "keys?key=k")
    page.shows("second", "tbody")
    page.click("Search all history")
    page.wait(lambda: page.run("return [...document.querySelectorAll('td:nth-child(odd)')].map(td => td.innerText)")
              == "6 third 5 second 4 deleted 2 first".split(),
              "the history is complete")
    page.shows("The search is done: 4 changes. History before revision 3 is compacted.")
    page.open(node, "keys?key=gone")
    page.shows("This key does not exist")
    page.click("Search all history")
    page.shows("The search is done: 2 changes.")
    page.open(node, "keys?key=k")
    page.shows("third", "pre")
    page.fill("At revision", "3\n")
    page.lists("gone", "k")
    page.shows("first", "pre")
    assert "Edit" not in page.text()
    page.fill("At revision", "1\n")
    page.shows("has been compacted")


def test_times_are_read_in_the_zone_of_the_browser(page, node):
    page.set_time_zone("Europe/Berlin")
    page.open(node, "keys")
    expected = {
        "2025-01-05 14:03": "2025-01-05 14:03:00.000 +01:00",
        "2025/07/05 14:03:07,5": "2025-07-05 14:03:07.500 +02:00",
        "Sun Jan  5 05:03:00 PST 2025": "2025-01-05 14:03:00.000 +01:00",
        "2025-10-26 02:30 CEST": "2025-10-26 02:30:00.000 +02:00",
        "@1700000000.25": "2023-11-14 23:13:20.250 +01:00",
        "2025-10-26 02:30": "twice; write '2025-10-26 02:30:00.000 +02:00' or '2025-10-26 02:30:00.000 +01:00'",
        "2025-03-30 02:30": "never came",
        "2999-01-01": "is in the future",
        "05/01/2025": "is no time",
    }
    answers = page.run("""return import("./web/times.js").then(({fixedPoint}) =>
        Promise.all(arguments[0].map(text => fixedPoint(text, null).catch(error => error.message))))""", list(expected))
    assert [(text, answer) for text, answer in zip(expected, answers) if expected[text] not in answer] == []
    page.fill("At revision or time", "2025-10-26 02:30\n")
    page.shows("it came twice")


def time_of(node, revision: int) -> str:
    """Returns when the newest revision was made, as the page writes it in UTC. Later ones get a later time."""
    def made() -> int:
        return int(ask(node, "/v3/raftkv/times", {"revisions": [revision]}).json()["times_ms"][0])
    time_ms = wait_until(made, "the revision has a time")
    wait_until(lambda: time.time() * 1000 > time_ms + 200, "that time has passed")
    return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(time_ms // 1000)) + f".{time_ms % 1000:03} UTC"


def test_a_key_has_times_and_differences_and_comes_back(page, node):
    node.client.put(b"k", b'{"a":1,"b":2,"c":3}')
    then = time_of(node, node.client.put(b"k", b'{"a":0,"b":2,"c":4}').header.revision)
    node.client.delete(b"k")
    page.set_time_zone("UTC")
    page.open(node, "keys?key=k")
    page.fill("At revision or time", then + "\n")
    page.shows(f"as it was at revision 3, made {then}")
    page.shows(f"3\t{then[:19]}", "tbody")
    page.click("Changes", row='"c":4')
    page.shows('-   "a": 1,\n+   "a": 0,\n    "b": 2,\n-   "c": 3\n+   "c": 4', "dialog")
    page.confirm("Close")
    page.click("Undo key")
    page.click("Show changes")
    page.shows("deleted: put back", "dialog")
    assert node.client.get(b"k") is None
    page.click("Undo")
    page.shows("Undid the changes to 1 of 1 key.")
    page.confirm("Close")
    assert node.client.get(b"k") == b'{"a":0,"b":2,"c":4}'

    node.client.compact(5)
    page.fill("At revision or time", then + "\n")
    page.shows("the revision of that time is compacted")
    page.open(node, "keys?prefix=it's/")
    page.shows("No keys here")
    page.click("Undo folder")
    page.fill("Back to", then + "\n")
    page.shows(f"raftkvctl undo --prefix 'it'\\''s/' --at '{then}'", "dialog")


def test_undo_of_a_folder_minds_leases_and_other_writers(page, node):
    client, leases = node.client, Leases(node.client)
    alive, ended = leases.grant(600).ID, leases.grant(600).ID
    client.put(b"d/<img src=x>", b"one\n<img src=x>\nthree")
    client.put(b"d/alive", b"a", lease=alive)
    client.put(b"d/ended", b"e", lease=ended)
    client.put(b"d/raced", b"old")
    revision = client.put(b"d/same", b"s").header.revision
    leases.revoke(ended)
    client.delete(b"d/alive")
    client.delete(b"d/raced")
    for key, value in (b"d/<img src=x>", b"one\ntwo\nthree"), (b"d/new", b"n"), (b"d/same", b"s"), (b"e", b"outside"):
        client.put(key, value)
    page.open(node, "keys?prefix=d/")

    def preview() -> None:
        page.click("Undo folder")
        page.fill("Back to", f"{revision}\n")

    preview()
    page.shows("puts back 3 keys and deletes 1")
    page.shows("leaves out 1 key whose lease has ended")
    page.shows("  one\n- two\n+ <img src=x>\n  three", "dialog")
    assert page.run("return document.querySelector('dialog img')") is None
    page.toggle("Delete the 1 key")
    client.put(b"d/raced", b"theirs")
    page.click("Undo")
    page.shows("Undid the changes to 2 of 3 keys.")
    page.shows("d/raced: somebody else has changed it")
    page.confirm("Close")

    def stored() -> dict[bytes, tuple[bytes, int]]:
        return {kv.key: (kv.value, kv.lease) for kv in client.invoke("KV/Range", key=b"d", range_end=b"f").kvs}

    kept = {b"d/<img src=x>": (b"one\n<img src=x>\nthree", 0), b"d/alive": (b"a", alive), b"d/same": (b"s", 0),
            b"e": (b"outside", 0)}
    assert stored() == {**kept, b"d/new": (b"n", 0), b"d/raced": (b"theirs", 0)}
    preview()
    page.toggle("Put back the 1 key")
    page.click("Undo")
    page.shows("Undid the changes to 3 of 3 keys.")
    assert stored() == {**kept, b"d/ended": (b"e", 0), b"d/raced": (b"old", 0)}


def test_undo_of_a_deleted_folder_keeps_to_the_limits(page, node):
    for first in range(0, 10_100, 100):
        node.client.txn(success=[op_put(b"d/%05d" % i, b"") for i in range(first, first + 100)])
    values = {b"d/000%02d" % i: bytes([i]) * 600_000 for i in range(97, 100)}
    for key, value in values.items():
        revision = node.client.put(key, value).header.revision
    node.client.delete(b"d/", b"d0")
    page.open(node, f"keys?prefix=d/&revision={revision}")
    page.click("Undo folder")
    page.click("Show changes")
    page.shows(f"raftkvctl undo --prefix d/ --rev {revision}", "dialog")
    page.confirm("Close")
    page.open(node, "keys?prefix=d/00")
    page.shows("No keys here")
    page.click("Undo folder")
    page.fill("Back to", f"{revision}\n")
    page.click("Undo")
    page.shows("Undid the changes to 1000 of 1000 keys.")
    assert node.client.invoke("KV/Range", key=b"d/", range_end=b"d0", count_only=True).count == 1000
    assert all(node.client.get(key) == value for key, value in values.items())


def test_the_cluster_view_tells_the_age_of_the_backup(page, make_cluster, tmp_path):
    place = tmp_path / "backup"
    node = make_cluster(1, backup_to=place, backup_lag="1s").start().nodes[0]
    page.open(node)
    page.shows(f"Backup to {place}: the newest restorable moment is")
    page.shows("It was last read back at")
    place.rename(tmp_path / "moved")
    place.write_text("no directory")
    page.shows(f"{node.name} can't back up")
    page.shows("more than the limit of 1 s", "p.warning")
    place.unlink()
    place.mkdir()
    page.shows("the earlier backup has disappeared")


def test_the_cluster_view_names_a_member_whose_disk_hangs(page, make_cluster):
    cluster = make_cluster(3, **STEADY)
    disks = {node: SlowDisk(node) for node in cluster.nodes}
    leader, follower = cluster.start().leader(), cluster.follower()
    page.open(leader)
    page.shows("Healthy", "h1")
    disks[follower].hang("syncs")
    try:
        leader.client.put(b"k", b"v")
        page.shows(f"{follower.name} is stuck: its disk does not finish writing and syncing the log")
    finally:
        disks[follower].heal()
    page.shows("Healthy", "h1")


def test_an_edit_overwrites_no_other_change_and_keeps_the_lease(page, node):
    lease = Leases(node.client).grant(600).ID
    node.client.put(b"k", b"old", lease=lease)
    page.open(node, "keys?key=k")
    page.click("Edit")
    node.client.put(b"k", b"theirs", lease=lease)
    page.shows("theirs", "pre")
    page.fill("Value", "mine")
    page.click("Save")
    page.shows("Somebody else has changed")
    assert node.client.get(b"k") == b"theirs"
    page.confirm("Cancel")
    page.click("Edit")
    page.fill("Value", "two\nlines")
    page.confirm("Save")
    assert node.client.get(b"k") == b"two\nlines"
    page.click("Leases")
    page.shows("of 600 s")
    page.click("Revoke", row=f"{lease:x}")
    page.confirm("Revoke")
    assert node.client.get(b"k") is None


def test_a_user_sees_and_changes_only_what_is_allowed(page, node):
    for key in (b"a1", b"b1", b"secret"):
        node.client.put(key, b"value of " + key)
    root, _ = enable(node.client)
    for path in ("report", "overview", "log"):
        assert ask(node, f"/v3/raftkv/{path}", {}).json()["message"] == "etcdserver: user name is empty"
    page.open(node, "keys")
    page.fill("User", "u")
    page.fill("Password", "wrong\n")
    page.shows("authentication failed")
    page.fill("Password", PASSWORD + "\n")
    page.lists("a1", "b1")
    page.click("b1")
    page.shows("value of b1")
    assert "Edit" not in page.text()
    page.click("Search all history")
    page.shows("The search is done: 1 change.")
    page.click("a1")
    page.click("Delete")
    page.confirm("Delete")
    page.lists("b1")
    page.open(node, "keys?key=secret")
    page.shows("permission denied")
    page.click("Log")
    page.shows("Only users with the role root")
    page.click("Cluster")
    page.shows("highest now")
    assert "Add member" not in page.text()
    assert page.driver.get_cookies() == []
    Auth(root).UserChangePassword(name="u", password="another")
    page.shows("Log in")


def test_keyboard_phone_and_dark(page, node):
    node.client.put(b"dir/" + b"long" * 50, b"wide" * 500)
    page.emulate(360, 740, "dark")
    page.open(node, "keys")
    page.lists("dir/")
    page.press(Keys.ENTER)
    page.lists("long" * 50)
    page.press(Keys.ENTER)
    page.shows("wide", "pre")
    assert page.cut_off() == []
    page.click("New key")
    page.press(Keys.END, "typed", Keys.TAB, "value", Keys.TAB, Keys.TAB, Keys.ENTER)
    page.shows("value", "pre")
    assert node.client.get(b"dir/typed") == b"value"
    page.click("Cluster")
    page.shows("highest now")
    assert page.run("return document.documentElement.scrollWidth") <= 360
    assert page.run("return getComputedStyle(document.body).backgroundColor") == "rgb(17, 22, 28)"


def test_objects_of_kubernetes_are_decoded(page, node):
    node.client.put(b"login", secret(b"opensesame"))
    node.client.compact(node.client.put(b"web", deployment(1, app="<b>web</b>")).header.revision)
    node.client.put(b"web", deployment(3, app="<b>web</b>"))
    page.open(node, "keys")
    page.click("web")
    page.shows('- image: "<b>web</b>"', "pre")
    page.click("Changes", row="spec.replicas")
    page.shows("~ spec.replicas: 1 -> 3", "dialog")
    page.confirm("Close")
    page.click("Go back", row="Deployment")
    page.click("Show changes")
    page.shows("~ spec.replicas: 3 -> 1", "dialog")
    page.confirm("Cancel")
    page.click("login")
    page.shows("password: (hidden)")
    assert "opensesame" not in page.text()
    page.click("Show secrets")
    page.shows("copy: opensesame")
