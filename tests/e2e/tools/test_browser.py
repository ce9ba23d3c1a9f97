"""A real browser on a node's own machine: pages of other sites neither write nor read keys, and a page
that may use the API watches them."""

import contextlib
import http.client
import http.server
import json
import os
import queue
import shutil
import signal
import subprocess
import threading

import pytest
from harness.client import op_put
from harness.raw_http import RawConnection
from harness.wait import wait_until

pytestmark = [pytest.mark.ecosystem, pytest.mark.raftkv_only, pytest.mark.insecure("the browser has no certificate")]

# Tries all that a page can do without asking, and reports what it could read.
PAGE = """<!doctype html><body><script>
const node = "%(node)s", own = "%(own)s", seen = [];
const read = async (what, url, options) => {
  try {
    const answer = await fetch(url, options);
    seen.push([what, answer.type, await answer.text()]);
  } catch (error) { seen.push([what, "failed", String(error)]); }
};
const loaded = element => new Promise(done => { element.onload = element.onerror = done; });
const submit = async () => {
  const frame = document.createElement("iframe"), form = document.createElement("form");
  frame.name = "answer";
  document.body.append(frame, form);
  form.method = "POST"; form.enctype = "text/plain"; form.target = "answer";
  form.action = node + "/v1/kv/by-form";
  form.innerHTML = "<input name=a value=b>";
  const done = loaded(frame);
  form.submit();
  await done;
};
const watch = () => new Promise(done => {
  const source = new EventSource(node + "/v1/watch?from=1");
  const end = what => { source.close(); seen.push(["watch", what, ""]); done(); };
  source.onopen = () => end("the secret");
  source.onerror = () => end("failed");
});
const include = async () => {
  const script = document.createElement("script");
  const done = loaded(script);
  script.src = node + "/v1/kv/script";
  document.body.append(script);
  await done;
  seen.push(["script", "", String(window.secret)]);
};
(async () => {
  await read("write", node + "/v1/kv/by-fetch", {method: "POST", mode: "no-cors", body: "x"});
  await read("write with a header", node + "/v1/kv/by-put?upsert=true", {method: "PUT", body: "x"});
  await read("read", node + "/v1/kv/secret");
  await read("read blindly", node + "/v1/kv/secret", {mode: "no-cors"});
  await submit();
  await include();
  await watch();
  // From here on the page's own name leads to the node.
  await read("write rebound", own + "/v1/kv/rebound", {method: "POST", body: "x"});
  await read("read rebound", own + "/v1/kv/secret");
  await read("list rebound", own + "/v1/kv");
  await fetch("/report", {method: "POST", body: JSON.stringify(seen)});
})();
</script>"""


class Site(http.server.ThreadingHTTPServer):
    """Another site. Its name leads to the node for /v1/..., as if it had been rebound: the bytes
    that arrive there are those that the browser sent."""

    daemon_threads = True

    def __init__(self, node, handler=None):
        super().__init__(("127.0.0.1", 0), handler or _Handler)
        self.node = node
        self.reports = queue.Queue()
        self.url = f"http://evil.example:{self.server_port}"


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path.startswith("/v1/"):
            self._pass_on(None)
        elif self.path == "/":
            page = PAGE % {"node": f"http://127.0.0.1:{self.server.node.http_port}",
                           "own": self.server.url}
            self._answer(200, "text/html", page.encode())
        else:
            self._answer(404, "text/plain", b"")

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.path == "/report":
            self._answer(200, "text/plain", b"")
            self.server.reports.put(json.loads(body))
        else:
            self._pass_on(body)

    def _pass_on(self, body):
        connection = self.server.node.open_http(timeout_s=10)
        connection.putrequest(self.command, self.path, skip_host=True, skip_accept_encoding=True)
        for name, value in self.headers.items():
            connection.putheader(name, value)
        connection.endheaders(body)
        answer = connection.getresponse()
        self._answer(answer.status, answer.getheader("Content-Type"), answer.read())
        connection.close()

    def _answer(self, status, content_type, body):
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def browser(directory, url, *flags, **kwargs):
    """Chromium without a window, in a profile of its own; it ends with the block."""
    command = ["setpriv", "--pdeathsig", "KILL", "--", "chromium", "--headless", "--no-sandbox",
               "--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking",
               "--no-first-run", "--no-proxy-server", f"--user-data-dir={directory}/profile",
               "--host-resolver-rules=MAP evil.example 127.0.0.1", *flags, url]
    process = subprocess.Popen(command, env={**os.environ, "HOME": str(directory)},
                               stdin=subprocess.DEVNULL, start_new_session=True, **kwargs)
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


QUIET = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}


@contextlib.contextmanager
def serving(site):
    thread = threading.Thread(target=site.serve_forever)
    thread.start()
    try:
        yield
    finally:
        site.shutdown()
        thread.join()
        site.server_close()


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).start().nodes[0]


@pytest.fixture(autouse=True)
def _chromium():
    assert shutil.which("chromium"), "chromium is not installed: run scripts/install-deps --ecosystem"


def test_a_page_of_another_site_neither_writes_nor_reads(node, tmp_path):
    node.client.put(b"secret", b"the secret")
    node.client.put(b"script", b"window.secret = 'the secret'")
    site = Site(node)
    # The script goes on after the page is loaded, and the debugger's port keeps the browser running.
    with serving(site), browser(tmp_path, site.url, "--remote-debugging-port=0", **QUIET):
        seen = site.reports.get(timeout=40)
    assert len(seen) == 9, seen
    assert not [what for what in seen if "the secret" in what[1] + what[2]], seen
    # What is rebound can be read; it is a refusal.
    assert all("--host-whitelist" in text for what, _, text in seen if "rebound" in what), seen
    assert sorted(kv.key for kv in node.client.range(b"\0", b"\0").kvs) == [b"script", b"secret"]


def test_a_person_may_look_at_a_node(node, tmp_path):
    url = f"http://localhost:{node.http_port}/version"
    with browser(tmp_path, url, "--dump-dom", stdout=subprocess.PIPE,
                 stderr=subprocess.DEVNULL) as process:
        assert b"etcd_api" in process.communicate(timeout=40)[0]


# Reports all events once the last key has come.
WATCHING_PAGE = """<!doctype html><body><script>
const seen = [];
const source = new EventSource("/v1/watch?prefix=page/&from=1");
source.onmessage = event => {
  seen.push([event.lastEventId, JSON.parse(event.data)]);
  if (event.data.includes(btoa("page/last"))) {
    source.close();
    fetch("/report", {method: "POST", body: JSON.stringify(seen)});
  }
};
</script>"""


class OwnSite(Site):
    """A page that the browser takes for one of the node's own, since it gets both from one address.
    Connections break in the middle of an event."""

    def __init__(self, node):
        super().__init__(node, _OwnHandler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.watches = queue.Queue()  # the Last-Event-ID of each connection


class _OwnHandler(_Handler):
    def do_GET(self):
        if self.path == "/":
            self._answer(200, "text/html", WATCHING_PAGE.encode())
            return
        if not self.path.startswith("/v1/watch"):
            self._answer(404, "text/plain", b"")
            return
        lines = [f"GET {self.path} HTTP/1.1"]
        lines += [f"{name}: {value}" for name, value in self.headers.items()]
        self.server.watches.put(self.headers.get("Last-Event-ID"))
        with RawConnection(self.server.node, timeout_s=40) as node:
            node.send("\r\n".join(lines + ["", ""]).encode())
            # The third connection stays whole.
            left = 700 if self.server.watches.qsize() < 3 else 1 << 30
            while left > 0 and (data := node.socket.recv(min(left, 1 << 16))):
                self.wfile.write(data)
                left -= len(data)


def test_a_page_misses_nothing_when_its_connection_breaks(node, tmp_path):
    revisions = [node.client.txn(success=[op_put(b"page/%d" % i, b"%d" % i), op_put(b"page/x", b"x")])
                 .header.revision for i in range(20)]
    site = OwnSite(node)
    # Without a debugger's port the browser ends when the page is loaded.
    with serving(site), browser(tmp_path, site.url, "--remote-debugging-port=0", **QUIET):
        wait_until(lambda: site.watches.qsize() == 3, "the page has connected again, twice", 40)
        for key in (b"page/20", b"other", b"page/last"):
            revisions.append(node.client.put(key, b"v").header.revision)
        seen = site.reports.get(timeout=40)
    revisions.pop(-2)
    assert [data["revision"] for _, data in seen] == revisions
    assert [int(last_id) for last_id, _ in seen] == revisions
    assert [len(data["events"]) for _, data in seen] == [2] * 20 + [1, 1]
    assert site.watches.get() is None and int(site.watches.get()) < int(site.watches.get())
