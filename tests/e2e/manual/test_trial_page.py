"""Types docs/operate/trial.md into two terminals, beside a real etcd."""

import contextlib
import re

import pytest
from console import CTRL_C, Terminal, fits, steps
from harness.cluster import BIN_DIR, REPO
from harness.migration import OLD_ETCD
from harness.wait import wait_until

pytestmark = pytest.mark.insecure("types the manual's commands")

PAGE = (REPO / "docs/operate/trial.md").read_text()


def prints(terminal, typed, shown):
    terminal.type(typed)
    return fits(shown, terminal.wait_for_prompt()[1])


@pytest.mark.deadline(120)
def test_the_page_shows_what_its_commands_print(make_cluster, tmp_path):
    etcd, ours = (make_cluster(1, etcd=program).start().nodes[0] for program in (OLD_ETCD, None))
    for key in (b"a", b"b", b"c"):
        etcd.client.put(key, b"v")
    environment = {"PATH": f"{BIN_DIR.resolve()}:/usr/bin:/bin", "TERM": "dumb"}
    report = re.sub(r"[\d.]+( .?B)?", "...", re.search(r"(?m)^    \S+Z (.*)", PAGE)[1])
    with contextlib.closing(Terminal(tmp_path, environment)) as tool, \
            contextlib.closing(Terminal(tmp_path, environment)) as other:
        for name, typed, shown in steps(PAGE):
            typed = typed.replace("10.0.1.1:2379", etcd.address).replace("10.0.0.1:2379", ours.address)
            if name == "tool" and shown[-1] == "...":
                tool.type(typed)
                tool.wait_while_running(shown)
                if typed != CTRL_C:
                    tool.wait_while_running(["...", f"...Z {report}", "..."])
            elif name == "tool":
                assert prints(tool, typed, shown) and tool.wait_for_prompt()[0] == 0, tool.screen
            elif " get " in typed:  # the copy follows a moment later
                wait_until(lambda: prints(other, typed, shown), lambda: other.screen)
            else:
                assert prints(other, typed, shown), other.screen
