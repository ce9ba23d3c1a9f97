"""Writes the figures as a Markdown table, with the ratios that miss their targets in bold."""

from collections.abc import Iterator

from aging.run import Figure

_STATES = ("fresh", "aged", "restarted", "compacted")
_AGE_TARGET = 2


def _ms(figures: list[Figure]) -> str:
    if not figures:
        return ""
    ms = max(figure.ms for figure in figures)
    return f"{ms:,.0f}" if ms >= 10 else f"{ms:.2g}"


def _worst(ratios: list[float], target: float) -> str:
    if not ratios:
        return ""
    return f"**{max(ratios):.2f}**" if max(ratios) > target else f"{max(ratios):.2f}"


def lines(raftkv: list[Figure], etcd: list[Figure], etcd_name: str) -> Iterator[str]:
    """Each cell has the worse of root and the user. The ratios are also the worst of all states."""
    theirs = {(figure.title, figure.state, figure.user): figure.ms for figure in etcd}
    yield f"| ms of CPU | {' | '.join(_STATES)} | over fresh | over {etcd_name} |"
    yield "|---" + "|--:" * (len(_STATES) + 2) + "|"
    for title in dict.fromkeys(figure.title for figure in raftkv):
        row = [figure for figure in raftkv if figure.title == title]
        fresh = {figure.user: figure.ms for figure in row if figure.state == "fresh"}
        over_fresh = [one.ms / fresh[one.user] for one in row if one.is_present and one.state != "fresh"]
        over_etcd = [one.ms / ms for one in row if (ms := theirs.get((title, one.state, one.user)))]
        cells = [_ms([figure for figure in row if figure.state == state]) for state in _STATES]
        cells += [_worst(over_fresh, _AGE_TARGET), _worst(over_etcd, row[0].target)]
        yield f"| {title} | {' | '.join(cells)} |"
