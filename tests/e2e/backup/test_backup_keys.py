"""The key of a continuous backup is turned on, changed, and pasted."""

import pytest
from harness.backups import QUICK, moment, restored, series_in, wait_backed_up
from harness.tools import raftkvctl

pytestmark = pytest.mark.raftkv_only


def test_every_moment_outlasts_a_first_key_and_a_second(make_cluster, tmp_path):
    place, first, second = tmp_path / "backup", tmp_path / "first", tmp_path / "second, new"
    first.write_text("ab" * 32)
    second.write_text("cd" * 32)
    node = make_cluster(1, backup_to=place, **QUICK).nodes[0]
    all_keys = ["--backup-key-file", second, "--backup-old-key-file", first, "--backup-old-key-file", "none"]
    plain_command, moments = node.command(), {}
    for value, flags in [(b"clear", []), (b"first", ["--backup-key-file", first, "--backup-old-key-file", "none"]),
                         (b"second", all_keys)]:
        node.command = lambda: [*plain_command, *map(str, flags)]
        wait_backed_up(node.start().wait_ready())
        node.client.put(b"k", value)
        moments[value] = moment()
        wait_backed_up(node)
        node.stop()
    assert "given twice" not in node.log_path.read_text()
    assert not any(series["faults"] for series in series_in(place, *all_keys, command="verify"))
    for value, when in moments.items():
        assert restored(place, "--to", when, *all_keys) == {b"k": value}

    restore = ["backup", "restore", place, "--out", tmp_path / "out"]
    assert "--backup-old-key-file none" in raftkvctl([], *restore, "--to", moments[b"clear"], *all_keys[:4], code=1)
    assert "another key" in raftkvctl([], *restore, "--key-file", first, "--old-key-file", "none", code=1)


def test_the_clean_key_opens_what_was_written_with_a_pasted_one(make_cluster, tmp_path):
    place, key = tmp_path / "backup", tmp_path / "key"
    key.write_text("\u200b" + "ab" * 32 + "\u00a0\n", encoding="utf-8")
    node = make_cluster(1, backup_to=place, backup_key_file=key, **QUICK).start().nodes[0]
    node.client.put(b"k", b"1")
    wait_backed_up(node)
    key.write_text("ab" * 32)
    assert restored(place, "--key-file", key) == {b"k": b"1"}
