"""The parts of raftkv-powercut that need no virtual machine."""

import io
import itertools
import struct

import pytest
from powercut import cuts, files, load, write_log
from powercut.cuts import Cut
from powercut.disk import Disk, read_image
from powercut.judge import Failure, Told, judge
from powercut.kernel import find_kernel
from powercut.options import parse_options
from powercut.write_log import MARK_OFFSET, PAGE, SECTOR, Stretch, Write


def entry(offset=0, data=b"", flags=0):
    """As QEMU writes it."""
    return struct.pack("<4Q", offset // 512, len(data) // 512, flags, 0).ljust(512, b"\0") + data


def test_a_log_is_divided_at_its_flushes_and_marks_are_no_writes():
    first, second = Write(4096, b"a" * 1024), Write(512, b"b" * 512)
    log = entry(*first) + entry(MARK_OFFSET, b"ack 0 1".ljust(512, b"\0")) + entry(flags=1) + entry(*second)
    assert write_log.parse(log) == [Stretch([first], ["ack 0 1"]), Stretch([second])]
    written = [*write_log.encode([first], ["ack 0 1"]), write_log.FLUSH_ENTRY, *write_log.encode([second])]
    assert b"".join(written) == log


@pytest.mark.parametrize("log", [entry(0, bytes(1024))[:-512], entry()[:100], entry(flags=4),
                                 entry(1 << 40, bytes(512))])
def test_a_damaged_log_is_refused(log):
    with pytest.raises(ValueError):
        write_log.parse(log)


def marked(count, **marks):
    """marked(9, begin=2) has nine stretches, with that mark in the third."""
    return [Stretch([Write(number * PAGE, bytes(PAGE))], [f"{mark} x" if mark != "begin" else mark
                                                          for mark, place in marks.items() if place == number])
            for number in range(count)]


def test_the_first_round_has_every_flush_around_a_rename_or_a_manifest_and_random_others():
    stretches = marked(100, begin=10, rename=10, manifest=50, ack=70)
    aimed = {*range(10, 15), *range(49, 55)}
    assert cuts.aimed(stretches) == aimed
    candidates = cuts.candidates(stretches, "ext4", "1")
    first = [cut.stretch for cut in itertools.islice(candidates, 1, cuts.round_size(stretches))]
    assert aimed < set(first) and len(set(first)) == len(first) == len(aimed) + 20 and min(first) == 10


def test_the_end_and_acknowledgements_without_a_flush_come_first():
    stretches = marked(50, begin=0)
    stretches[10].marks, stretches[20].marks = ["ack 0 1", "ack 1 1"], ["ack 0 2", "ack 0 3"]
    last, unflushed, other = itertools.islice(cuts.candidates(stretches, "ext4", "1"), 3)
    assert (last, unflushed) == (Cut(49, "none", 0), Cut(20, "none", 0)) and other != Cut(10, "none", 0)


def test_the_seed_decides_the_cuts_and_only_ext4_gets_torn_pages():
    stretches = marked(30, begin=0, rename=9)
    one, again, other = (list(cuts.candidates(stretches, "ext4", seed)) for seed in "112")
    assert one == again != other
    assert {cut.way for cut in one if cut.stretch == 9} == set(cuts.WAYS)
    assert {cut.way for cut in cuts.candidates(stretches, "xfs", "1")} == {"none", "requests", "pages"}
    assert [cuts.parse_cut(str(cut)) for cut in one] == one


def test_shares_add_up_and_leave_nobody_out():
    assert cuts.shares(103, [1, 600, 399]) == [1, 61, 41]


@pytest.mark.parametrize("way, sizes", [("requests", {2 * PAGE}), ("pages", {SECTOR, PAGE - SECTOR, PAGE}),
                                        ("sectors", {SECTOR})])
def test_a_cut_drops_and_reorders_but_invents_nothing(way, sizes):
    image = b"".join(bytes([number]) * SECTOR for number in range(256))
    writes = [Write(offset, image[offset:offset + 2 * PAGE]) for offset in range(PAGE + SECTOR, 30 * PAGE, 2 * PAGE)]
    left = cuts.survivors(writes, Cut(0, way, 1))
    assert left == cuts.survivors(writes, Cut(0, way, 1)) != cuts.survivors(writes, Cut(0, way, 2))
    assert 0 < sum(len(data) for _, data in left) < 30 * PAGE and left != sorted(left)
    assert {len(data) for _, data in left} == sizes
    assert all(data == image[offset:offset + len(data)] for offset, data in left)
    assert cuts.survivors(writes, Cut(0, "none", 1)) == []


def test_the_superblock_and_the_commit_blocks_of_ext4_are_not_torn():
    writes = [Write(0, bytes(PAGE)), Write(PAGE, bytes.fromhex("c03b399800000002").ljust(PAGE, b"\0"))]
    assert {piece for seed in range(9) for piece in cuts.survivors(writes, Cut(0, "sectors", seed))} == set(writes)


def test_a_lying_disk_holds_the_writes_of_many_flushes():
    stretches = marked(100, begin=3, ack=60)
    lying = cuts.ignore_flushes(stretches)
    assert lying[:3] == stretches[:3] and lying[3].marks == ["begin", "ack x"]
    assert [write for each in lying for write in each.writes] == [each.writes[0] for each in stretches]


def test_a_disk_returns_to_what_was_flushed_and_knows_equal_images(tmp_path):
    disk = Disk(tmp_path / "disk")
    flushed, torn = Write(PAGE, b"a" * PAGE), Write(2 * PAGE - SECTOR, b"b" * 2 * SECTOR)
    disk.write_flushed([flushed])
    before, after = disk.fingerprint([]), disk.fingerprint([torn])
    assert before == disk.fingerprint([torn, flushed, Write(2 * PAGE, bytes(SECTOR))]) != after
    disk.write_unflushed([torn])
    disk.save(tmp_path / "saved", [torn])
    assert list(read_image(disk.path)) == list(read_image(tmp_path / "saved")) == [
        (PAGE, b"a" * (PAGE - SECTOR) + b"b" * SECTOR), (2 * PAGE, (b"b" * SECTOR).ljust(PAGE, b"\0"))]
    disk.take_back([torn])
    assert list(read_image(disk.path)) == [flushed]
    disk.write_flushed([torn])
    assert disk.fingerprint([]) == after
    disk.close()


def test_files_come_out_with_their_holes(tmp_path):
    archive = b"d 0 0 /mnt/data/n1\nf 6 0 /mnt/data/n1/a b\np 2 2 /mnt/data/n1/a b\nx\ne 0 0 \nleft from before"
    records = files.read_records(io.BytesIO(archive))
    files.write_out(records, tmp_path)
    assert (tmp_path / "n1/a b").read_bytes() == b"\0\0x\n\0\0"
    assert files.digest(records) != files.digest(files.read_records(io.BytesIO(archive.replace(b"x", b"y"))))


HISTORY = [{"0/a": "1"}, {"0/a": "2"}, {"0/b": "3", "0/c": "4"}, {"0/a": None}]


@pytest.mark.parametrize("acknowledged, found, complaint", [
    (0, {}, None),
    (2, {"0/a": "2"}, None),
    (2, {"0/a": "2", "0/b": "3", "0/c": "4"}, None),
    (2, {"0/a": "1"}, "has lost 1 of client 0's 2 acknowledged writes: the key 0/a holds 1 and should hold 2"),
    (2, {}, "has lost 2 of"),
    (4, {"0/a": "2", "0/b": "3", "0/c": "4"}, "has lost 1 of"),
    (2, {"0/a": "2", "0/b": "3"}, "never had"),
    (2, {"0/a": "torn"}, "never had"),
    (0, {"0/a": "2"}, "never had"),
    (1, {"0/a": "1", "7/x": "1"}, "nobody wrote")])
def test_a_node_has_all_that_was_acknowledged_and_at_most_one_whole_step_more(acknowledged, found, complaint):
    if complaint is None:
        judge("n1", found, [HISTORY], {0: acknowledged}, {0: acknowledged})
    else:
        with pytest.raises(Failure, match=complaint):
            judge("n1", found, [HISTORY], {0: acknowledged}, {0: acknowledged})


def test_a_backup_may_lag_but_not_behind_what_it_has_confirmed():
    told = Told()
    told.hear(["ack 0 1", "rename x", "backed-up", "ack 0 2", "ack 0 3"])
    judge("the backup", {"0/a": "1"}, [HISTORY], told.backed_up, told.acknowledged)
    with pytest.raises(Failure, match="the backup has lost 1"):
        judge("the backup", {}, [HISTORY], told.backed_up, told.acknowledged)


def test_the_load_has_every_kind_of_write():
    steps = load.make_steps(0, 100, "1")
    assert steps == load.make_steps(0, 100, "1") != load.make_steps(0, 100, "2")
    assert {load.request_of(step)[0] for step in steps} == {"/v3/kv/put", "/v3/kv/txn", "/v3/kv/deleterange"}
    assert {0, 511, 512, 70_000} <= {len(value) for step in steps for value in step.values() if value is not None}


def test_the_newest_kernel_with_modules_is_taken(tmp_path):
    (tmp_path / "boot").mkdir()
    for version in ("6.1.0-9", "6.1.0-10", "6.2.0-1"):
        (tmp_path / f"boot/vmlinuz-{version}").touch()
    assert find_kernel(tmp_path) is None
    for version in ("6.1.0-9", "6.1.0-10"):
        (tmp_path / "usr/lib/modules" / version).mkdir(parents=True)
    assert find_kernel(tmp_path).image.name == "vmlinuz-6.1.0-10"


@pytest.mark.parametrize("line, message", [
    ("--fs zfs", "btrfs"), ("--cuts 0", "above 0"), ("--cuts 3", "at least as many"),
    ("--sed 1", "did you mean --seed?"), ("--unsafe-no-fsync", "goes after --node-flag"),
    ("--node-flag", "--name=value"), ("--node-flag heal", "--name=value"), ("--node-env GOGC", "NAME=value"),
    ("--replay x --cut 1-none-0 --node-flag --heal", "settings of the recording"),
    ("--system etcd --scenarios heal", "choose from first-start"), ("--replay x", "need each other"),
    ("--replay x --cut 12", "such as"), ("--system etcd --drop-sync x", "does not work with etcd")])
def test_a_wrong_command_line_is_explained(line, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        parse_options("1", line.split())
    assert message in capsys.readouterr().err
