"""Random arguments for the calls on keys. They come from small sets, so that calls meet what earlier ones left."""

import random
from typing import Any

from compare.calls import NO_SUCH_ENUM, FieldOf, Fields, Revision
from harness.client import prefix_end

PREFIXES = (b"a/", b"a/", b"b/", b"my app/")
QUEUES = (b"lock", b"vote")
LEASES = (1, 2, 3, 0x7fff_ffff_ffff_fff0)
_ODD_KEYS = (b"a", b"a/", b"a0", b"a/1\0", b"my+app/1", b"%2F?#", b"\0", b"\xff", b"\xff\xff", b"a/" + b"k" * 300,
             b"lock/1", b"vote/2")
_OPERANDS = {"VERSION": "version", "CREATE": "create_revision", "MOD": "mod_revision", "VALUE": "value",
             "LEASE": "lease"}


class Arguments(random.Random):
    def chance(self, share: float) -> bool:
        return self.random() < share

    def one_of(self, *values: Any) -> Any:
        return self.choice(values)

    def some(self, share: float, **fields: Any) -> Fields:
        """Keeps each field with that chance."""
        return {name: value for name, value in fields.items() if self.random() < share}

    def key(self) -> bytes:
        if self.chance(0.1):
            return self.choice(_ODD_KEYS) if self.chance(0.9) else b""
        return b"%s%d" % (self.choice(PREFIXES), self.randrange(self.one_of(3, 10, 60)))

    def value(self) -> bytes:
        if self.chance(0.9):
            return self.one_of(b"", b"x", b"y", b"\0\xff\n", b"%d" % self.randrange(1000))
        return self.randbytes(8) * (self.one_of(10, 40, 300) if self.chance(0.98) else 20_000)

    def lease(self) -> int:
        return self.choice(LEASES) if self.chance(0.95) else self.one_of(99, -1)

    def revision(self) -> Revision | int:
        if self.chance(0.95):
            return Revision(self.one_of(0, 0, -1, -1, -2, -3, -5, -10, -30, -100, 1))
        return self.one_of(-1, 1, 2**62)

    def span(self) -> Fields:
        kind = self.random()
        if kind < 0.4:
            return {"key": self.key()}
        if kind < 0.75:
            prefix = self.choice(PREFIXES) + self.one_of(b"", b"", b"1")
            return {"key": prefix, "range_end": prefix_end(prefix)}
        if kind < 0.85:
            return {"key": self.one_of(b"\0", self.key()), "range_end": b"\0"}
        ends = [self.key(), self.key()]
        return dict(zip(("key", "range_end"), sorted(ends) if self.chance(0.8) else ends))

    def range(self) -> Fields:
        fields = self.span() | self.some(0.25, limit=self.one_of(1, 2, 5, 11, 30, -1), revision=self.revision())
        fields |= self.some(0.15, serializable=True, keys_only=True)
        if self.chance(0.35):
            fields |= self.some(0.6, sort_order=self.one_of("NONE", "ASCEND", "DESCEND"),
                                sort_target=self.one_of("KEY", "VERSION", "CREATE", "MOD", "VALUE"))
            fields |= self.some(0.15, count_only=True, min_mod_revision=self.revision(),
                                max_mod_revision=self.revision(), min_create_revision=self.revision(),
                                max_create_revision=self.revision())
        return fields | self.some(0.005, sort_order=NO_SUCH_ENUM, sort_target=NO_SUCH_ENUM)

    def put(self) -> Fields:
        fields = {"key": self.key(), "value": self.value()} | self.some(0.25, lease=self.lease(), prev_kv=True)
        if self.chance(0.05):
            fields |= {"ignore_value": True} | self.some(0.9, value=b"")
        return fields | self.some(0.05, ignore_lease=True)

    def delete(self) -> Fields:
        return (self.span() if self.chance(0.4) else {"key": self.key()}) | self.some(0.4, prev_kv=True)

    def compare(self) -> Fields:
        target = self.choice(list(_OPERANDS))
        fields = self.span() if self.chance(0.3) else {"key": self.key()}
        name = _OPERANDS[target]
        operands = {"VERSION": self.randrange(3), "VALUE": self.one_of(b"", b"x", b"y"), "LEASE": self.lease()}
        operand = operands.get(target, self.revision())
        if target != "VALUE" and fields["key"] and self.chance(0.4):
            operand = self.one_of(0, FieldOf(fields["key"], name))
        fields |= {"target": target, "result": self.one_of("EQUAL", "GREATER", "LESS", "NOT_EQUAL"), name: operand}
        return fields | self.some(0.005, result=NO_SUCH_ENUM, target=self.one_of(NO_SUCH_ENUM, "VALUE"))

    def operation(self, depth: int) -> Fields:
        kind = self.random()
        if kind < 0.15 and depth < 3:
            return {"request_txn": self.txn(depth + 1)}
        if kind < 0.45:
            return {"request_range": self.range()}
        if kind < 0.6:
            return {"request_delete_range": self.delete()}
        return {"request_put": self.put()} if kind < 0.997 else {}

    def txn(self, depth: int = 0) -> Fields:
        return {"compare": [self.compare() for _ in range(self.one_of(0, 1, 1, 2))],
                "success": [self.operation(depth) for _ in range(self.randrange(4))],
                "failure": [self.operation(depth) for _ in range(self.randrange(3))]}

    def fill(self, prefix: bytes, lease: int) -> Fields:
        """Returns a transaction that puts dozens of keys, and rarely more than a transaction may."""
        value = self.randbytes(self.one_of(1, 20, 200, 200, 1000))
        count = self.one_of(12, 24, 40, 60) if self.chance(0.97) else 129
        return {"success": [{"request_put": {"key": b"%s%d" % (prefix, number), "value": value, "lease": lease}}
                            for number in range(count)]}

    def watch(self) -> Fields:
        fields = self.span() | self.some(0.4, start_revision=Revision(self.one_of(2, 1, 0, -1, -3, -10, -30)))
        if self.chance(0.6):
            fields |= self.some(0.4, prev_kv=True, fragment=True, progress_notify=True,
                                filters=[self.one_of("NOPUT", "NODELETE")])
        return fields
