"""How bench/page turns kept results into the page. The results are made up; nothing is measured."""

import dataclasses
import json
import pathlib
import re
import runpy
import shutil
import sys
from xml.etree import ElementTree

import pytest

REPO = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(REPO / "bench"), str(REPO / "tests/docs")]

import check_links  # noqa: E402
from publish import records, render  # noqa: E402
from publish.parts import PARTS  # noqa: E402

ORIGIN = {"programs": "abc", "build": "fast", "etcd": "3.5.99", "etcdctl": "3.4.99", "quick": False,
          "machine": {"cpus": 2, "cpu": "Abacus", "memory_gib": 4, "kernel": "6.1", "disk": "ext4"}}


def compared(stage, **rates):
    """Each work has raftkv's rate and etcd's. Three rounds reach 90, 100 and 120% of it."""
    return {"runs": [
        {"stage": stage, "round": 1, "system": system, "work": work.replace("_", "-"), "title": work,
         "result": {"ops_per_s": rate * share, "p50_us": 1000, "p99_us": 2000, "others_cpu_us_per_op": 50,
                    "bytes_each": rate}}
        for work, both in rates.items() for system, rate in zip(("raftkv", "etcd"), both) for share in (0.9, 1, 1.2)]}


def grown(system, keys, rss_mib, starts_s):
    work = {"ops_per_s": 100, "p99_ms": 1, "cpu_us_per_op": 1}
    return {"system": system, "keys": keys, "put": work, "get": work, "rss_mib": rss_mib, "disk_mib": 1,
            "starts_s": starts_s}


def shapes(**by_state):
    return [{"title": "get", "state": state, "user": "root", "ms": ms, "target": 1, "is_present": True}
            for state, ms in by_state.items()]


def trials(ours, theirs):
    usual = {"pause": 1.0, "slowest_put": 1.0, "normal_after": 1.0, "errors": 0, "lost_leases": 0}
    return {"raftkv": [usual | ours], "etcd": [usual | theirs]}


DATA = {
    "three-nodes": compared("three nodes", put_64=(3000, 1000), get_64=(1000, 1040)),
    "one-node": compared("one node", put_1=(1000, 1060)),
    "watches": compared("watches and leases", watch_1=(20, 10)),
    "idle-watches": compared("idle streams", idle_streams=(10, 20)),
    "growth": {"runs": [grown("raftkv", 10, 60, [0.1]), grown("raftkv", 100, 70, [0.2, 0.5]),
                        grown("etcd", 10, 30, [1]), grown("etcd", 100, 90, [7])]},
    "kubernetes": {system: [{"title": "CPU: all, in pages of 500", "value": pages},
                            {"title": "CPU: all, by RangeStream", "value": stream}]
                   for system, pages, stream in (("raftkv", 30, 5), ("etcd", 20, None))},
    "shapes": {"raftkv": shapes(fresh=1, aged=3), "etcd": shapes(fresh=2, aged=2)},
    "shapes-older": {"raftkv": shapes(fresh=1, aged=4), "etcd": []},
    "availability": {"results": {
        "leader-killed": trials({"errors": 1}, {"normal_after": None}),
        "thin-value": trials({"rate": 1, "of_tcp": 0.5, "sick_renewal": 0.1}, {"rate": 2, "of_tcp": 0.9}),
        "hang-syncs": {"raftkv": [{"failure": "no leader"}], "etcd": [{"failure": "no FUSE"}]}}},
}
PRINTED = """progress
| values | 10 |
|---|--:|
| `etcdctl snapshot save` from etcd | 1.00 s |
more progress
| `etcdctl snapshot restore` | 1.00 s, 20 MiB |
| `raftkvctl snapshot restore` | 2.00 s, 10 MiB |
| `etcdctl snapshot save` from raftkv; the node's memory | 0.50 s, 60 MiB |
"""


@pytest.fixture
def kept(tmp_path):
    for name, part in PARTS.items():
        (tmp_path / f"{name}.json").write_text(json.dumps({
            "origin": ORIGIN, "commit": "1234abcd", "date": "2001-02-03", "sync_us": [100, 200], "flags": part.flags,
            "data": DATA.get(name), "table": records.cells_of(PRINTED.splitlines())}))
    return tmp_path


def page_of(folder):
    render.write(records.load(folder), folder)
    return (folder / render.PAGE).read_text()


def test_the_page_has_the_figures_and_their_origin(kept):
    page = page_of(kept)
    assert "commit 1234abcd in the build `fast`, beside etcd 3.5.99" in page
    assert "| put_64 | 3,000 ±20% | 1,000 ±20% | 3.00 |" in page
    assert "| kill -9 of the leader | 1.00 / 1.00 | 1.00 / 1.00 | 1.00 / never | 1 / 0 | 0 / 0 |" in page
    assert "| 0.5 Mbit/s: an entry of 1 MB | 0.50 / 0.90 | 0.10 / - |" in page
    assert "hang-syncs, etcd: a trial failed: no FUSE" in page
    assert "{{" not in page and "was not measured" not in page


def test_the_page_lists_just_the_rows_where_etcd_is_ahead(kept):
    ahead = page_of(kept).partition("## Where etcd is ahead")[2].partition("## Method")[0]
    assert re.findall(r"^ *- \[?([^]\n]+)", ahead, re.MULTILINE) == [
        "One node", "put_1 (rate)",
        "As the data grows", "most memory (10 keys)",
        "Lists and counts", "CPU: all, in pages of 500",
        "As a store ages", "get (aged)",
        "From etcd and back", "`snapshot restore` (time with 10 values)",
        "With an unhealthy member", "kill -9 of the leader (errors)",
        "0.5 Mbit/s: an entry of 1 MB (share of TCP's rate)"]


def test_the_readme_gets_the_same_figures_and_keeps_the_rest(kept):
    page_of(kept)
    old, new = ((root / "README.md").read_text() for root in (REPO, kept))
    assert "64 clients | 3,000 | 1,000 |" in new and "100 values of 256 bytes | 0.500 s | 7.00 s |" in new
    assert re.sub(r"(?s)## Figures.*?\n## ", "", old) == re.sub(r"(?s)## Figures.*?\n## ", "", new)


def test_the_manuals_links_hold_with_a_new_page(kept):
    shutil.copytree(REPO / "docs", kept / "docs")
    page_of(kept)
    broken = [line for line in check_links.problems(kept) if "benchmarks" in line and "README" not in line]
    assert not broken
    for plot in (kept / "docs/images").glob("*.svg"):
        ElementTree.parse(plot)


def test_a_missing_part_is_named_and_the_others_stay(kept):
    (kept / "kubernetes.json").unlink()
    page = page_of(kept)
    assert "The part `kubernetes` was not measured" in page and "were not measured: `kubernetes`" in page
    assert "| put_64 |" in page and "benchmarks-lists.svg" not in page


@pytest.mark.parametrize("field", ["programs", "etcd", "machine"])
def test_parts_of_different_origins_are_refused(kept, field):
    record = json.loads((kept / "growth.json").read_text())
    record["origin"][field] = "another"
    (kept / "growth.json").write_text(json.dumps(record))
    with pytest.raises(records.Failure, match=f"growth differ in: {field}"):
        records.load(kept)


@pytest.mark.parametrize("code", [0, 1])
def test_a_part_that_fails_after_writing_its_results_fails_the_run(kept, monkeypatch, code):
    commands = []

    def run_part(command, *_):
        commands.append(command)
        pathlib.Path(command[command.index("--json") + 1]).write_text(json.dumps(DATA["one-node"]))
        return code

    (kept / "one-node.json").unlink()
    monkeypatch.setitem(PARTS, "one-node", dataclasses.replace(PARTS["one-node"], has_finished=lambda _: True))
    monkeypatch.setattr(records, "_run", run_part)
    monkeypatch.setattr(records, "origin", lambda *_: ORIGIN)
    monkeypatch.setattr(records.systems, "fdatasync_us", lambda _: [100, 200])
    monkeypatch.setattr(shutil, "which", lambda program: program)
    monkeypatch.setattr("signal.signal", lambda *_: None)
    monkeypatch.setattr(sys, "argv", ["page", f"--results={kept}", f"--out={kept}"])
    main = runpy.run_path(str(REPO / "bench/page"))["main"]
    assert [main(), main()] == [code, code]
    assert len(commands) == 1 + code, "only a part that has failed is measured again"
    assert "| put_1 |" in (kept / render.PAGE).read_text()
