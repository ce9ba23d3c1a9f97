"""Damages the files of a stopped node."""


def flip_a_bit(node):
    """Hits the largest table of the applied state, so that the node starts, and only some reads fail."""
    table = max((name for name in node.db_dir.glob("*.sst") if b"raft_log" not in name.read_bytes()),
                key=lambda name: name.stat().st_size)
    content = bytearray(table.read_bytes())
    content[len(content) // 2] ^= 1
    table.write_bytes(content)
