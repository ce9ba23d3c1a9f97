"""Writes the figures as a Markdown table."""

import math
from collections.abc import Iterator

from report import significant

from k8s.rows import Figure


def cell(figure: Figure) -> str:
    if figure.value is None:
        return "not offered"
    return "failed" if math.isinf(figure.value) else f"{significant(figure.value)} {figure.unit}"


def _ratio(ours: float | None, theirs: float | None) -> str:
    return significant(ours / theirs) if ours is not None and theirs and math.isfinite(ours + theirs) else ""


def lines(raftkv: list[Figure], etcd: list[Figure], etcd_name: str) -> Iterator[str]:
    yield f"| | raftkv | {etcd_name} | raftkv / etcd |"
    yield "|---|--:|--:|--:|"
    for ours, theirs in zip(raftkv, etcd):
        yield f"| {ours.title} | {cell(ours)} | {cell(theirs)} | {_ratio(ours.value, theirs.value)} |"
