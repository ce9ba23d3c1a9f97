"""Uses the built-in web page in a real browser."""

import pytest
from harness.auth import PASSWORD, Auth, enable
from harness.client import op_put
from harness.gateway import ask
from harness.lease import Leases
from harness.page import Page
from harness.tools import member_by_url
from selenium.webdriver.common.keys import Keys

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(120)]


@pytest.fixture(scope="module")
def browser():
    with Page() as page:
        yield page


@pytest.fixture
def page(browser):
    browser.emulate()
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


def test_the_cluster_view_follows_failures(page, cluster):
    leader = cluster.leader()
    page.open(leader)
    page.shows("Healthy")
    page.shows(f"{leader.name} (this node)\tleader")
    page.wait(lambda: leader.client.put(b"k", b"v") and page.text(".plots").count("highest now") == 6,
              "all plots have values")
    first, second = cluster.others(leader)
    first.kill()
    page.shows("2 of 3 members answer")
    second.kill()
    page.shows("No leader")
    leader.kill()
    page.shows("This node does not answer")
    cluster.start()
    page.shows("Healthy")
    page.click("Log")
    page.shows("starting raftkvd")


def test_members_and_alarms_change_only_after_a_confirmation(page, cluster):
    old = cluster.leader()
    new, third = cluster.others(old)
    page.open(old)
    page.click("Remove", row=new.name)
    page.press(Keys.ENTER)  # Cancel has the focus
    page.click("Make leader", row=new.name)
    page.confirm("Make leader")
    page.shows(f"{new.name}\tleader")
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
    page.open(node, "keys")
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
    page.wait(lambda: page.text("tbody").split() == "6 third 5 second 4 deleted 2 first".split(),
              "the history is complete")
    page.fill("At revision", "3\n")
    page.lists("gone", "k")
    page.shows("first", "pre")
    assert "Edit" not in page.text()
    page.fill("At revision", "1\n")
    page.shows("has been compacted")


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
    assert "Remove" not in page.text()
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
    assert page.run("return document.documentElement.scrollWidth") <= 360
    page.click("New key")
    page.press(Keys.END, "typed", Keys.TAB, "value", Keys.TAB, Keys.TAB, Keys.ENTER)
    page.shows("value", "pre")
    assert node.client.get(b"dir/typed") == b"value"
    page.click("Cluster")
    page.shows("highest now")
    assert page.run("return document.documentElement.scrollWidth") <= 360
    assert page.run("return getComputedStyle(document.body).backgroundColor") == "rgb(17, 22, 28)"
