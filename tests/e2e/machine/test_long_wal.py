"""A node starts within its memory limit on a WAL that is larger than that limit."""

import hashlib
import os
import subprocess
import time

from harness.disk import free_bytes, logged_bytes, small_file_system
from harness.slow_disk import SlowDisk
from harness.tiers import unavailable
from memory_limit import MARKS, RANDOM, assert_peak_below, limited_node

pytestmark = MARKS

SMALL = 96 << 20
PUTS = 400
VALUE = RANDOM[:300_000]


def crash_with_long_wal(node):
    """No flush can shorten the WAL before the crash. Returns the newest WAL file."""
    disk = SlowDisk(node)
    node.start(memtable_bytes=256 << 20, memory_limit_bytes=16 << 30).wait_ready()
    disk.hang("writes", suffix=".sst")
    for number in range(PUTS):
        node.client.put(b"k/%d" % number, VALUE, timeout_s=60)
    node.kill()
    disk.heal()
    assert sum(path.stat().st_size for path in node.db_dir.glob("*.log")) > SMALL
    return max(node.db_dir.glob("*.log"))


def test_a_torn_write_is_dropped_on_a_disk_without_room_for_a_second_wal(make_cluster, tmp_path):
    disk = tmp_path / "disk"
    if not small_file_system(disk):
        unavailable("this user may not mount a tmpfs")
    try:
        node = limited_node(make_cluster, limit=SMALL, free_space_reserve_bytes=16 << 20)
        node.data_dir.symlink_to(disk)
        wal = crash_with_long_wal(node)
        with open(wal, "r+b") as file:
            file.seek(logged_bytes(wal))
            file.write(b"\x12\x34\x56\x78\x00\x02\x01" + b"z" * 100)  # 100 bytes of a record of 512
        with open(disk / "ballast", "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, free_bytes(disk) - PUTS * len(VALUE) * 9 // 5)
        node.start().wait_ready(60).wait_for_log("cut off")
        assert node.client.prefix(b"k/", count_only=True).count == PUTS
        assert not (node.db_dir / "trial").exists()
        assert_peak_below(node, SMALL)
        node.kill()
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


def test_a_refused_start_changes_no_file(make_cluster):
    """The start checks a copy that shares the WAL, and then looks at whose damaged database this is."""
    def contents():
        return {path.name: hashlib.sha1(path.read_bytes()).digest() for path in node.db_dir.iterdir()}

    node = limited_node(make_cluster, limit=SMALL)
    wal = crash_with_long_wal(node)
    end = logged_bytes(wal)
    os.truncate(wal, end - len(VALUE) // 2)
    os.truncate(wal, end)  # RocksDB would cut off these zeros.
    before, peak = contents(), 0
    node.start()
    while node.process.poll() is None:
        with open(f"/proc/{node.process.pid}/statm", encoding="ascii") as statm:
            _, resident, shared, *_ = map(int, statm.read().split())
        peak = max(peak, (resident - shared) * os.sysconf("SC_PAGESIZE"))
        time.sleep(0.005)
    assert node.process.returncode == 1 and "this node acknowledged entries up to index" in node.log_text()
    assert contents() == before
    assert 0 < peak < SMALL
