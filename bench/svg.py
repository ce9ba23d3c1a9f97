"""Plain SVG charts, as text: nothing to install, and small enough to commit."""

import html
import math

LABEL_WIDTH = 390
PLOT_WIDTH = 430
VALUE_WIDTH = 80
BAR_HEIGHT = 14
GAP_HEIGHT = 10
TITLE_HEIGHT = 34
COLOURS = ("#1f6feb", "#9aa4b2")
LINE_COLOURS = ("#1f6feb", "#d1242f", "#1a7f37", "#bf8700", "#8250df")
STYLE = ("text{font:12px sans-serif;fill:#24292f}.t{font-size:14px;font-weight:bold}"
         ".v{font-size:11px}.g{stroke:#d0d7de}.one{stroke:#24292f}.want{stroke:#d1242f;stroke-width:2}")


def _text(x, y, words, kind="", anchor="start"):
    attributes = f' class="{kind}"' if kind else ""
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}"{attributes}>{html.escape(words)}</text>'


def _bar(y, width, colour):
    return (f'<rect x="{LABEL_WIDTH}" y="{y:.1f}" width="{max(width, 1):.1f}" '
            f'height="{BAR_HEIGHT}" fill="{colour}"/>')


def _line(x, top, bottom, kind):
    return f'<line x1="{x:.1f}" x2="{x:.1f}" y1="{top:.1f}" y2="{bottom:.1f}" class="{kind}"/>'


def _document(title, height, parts):
    width = LABEL_WIDTH + PLOT_WIDTH + VALUE_WIDTH
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height:.0f}" '
        f'width="{width}" height="{height:.0f}" role="img">',
        f"<title>{html.escape(title)}</title>", f"<style>{STYLE}</style>",
        f'<rect width="{width}" height="{height:.0f}" fill="#ffffff"/>',
        _text(10, 20, title, "t"), *parts, "</svg>", ""])


def _short(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.2g}" if value < 1 else f"{value:.1f}"


def ratios(title, rows):
    """A bar each of (label, ratio, wanted or None); a line at 1, and a mark where it should be."""
    rows = [row for row in rows if row[1] is not None]
    largest = max([1.0] + [max(ratio, wanted or 0) for _, ratio, wanted in rows]) * 1.05
    scale = PLOT_WIDTH / largest
    bottom = TITLE_HEIGHT + len(rows) * (BAR_HEIGHT + GAP_HEIGHT)
    parts = [_line(LABEL_WIDTH + n * scale, TITLE_HEIGHT, bottom, "one" if n == 1 else "g")
             for n in range(1, math.floor(largest) + 1)]
    for i, (label, ratio, wanted) in enumerate(rows):
        y = TITLE_HEIGHT + i * (BAR_HEIGHT + GAP_HEIGHT) + GAP_HEIGHT / 2
        parts.append(_text(LABEL_WIDTH - 8, y + 11, label, anchor="end"))
        parts.append(_bar(y, ratio * scale, COLOURS[0]))
        if wanted:
            parts.append(_line(LABEL_WIDTH + wanted * scale, y - 3, y + BAR_HEIGHT + 3, "want"))
        end = LABEL_WIDTH + max(ratio, wanted or 0) * scale
        parts.append(_text(end + 5, y + 11, f"{ratio:.2f}", "v"))
    parts.append(_text(LABEL_WIDTH, bottom + 16, "red: the target; black: as fast as etcd", "v"))
    return _document(title, bottom + 26, parts)


def pairs(title, names, rows):
    """Two bars each of (label, [first, second]), on a logarithmic scale."""
    rows = [row for row in rows if all(row[1])]
    values = [value for _, both in rows for value in both] or [1.0]
    low = math.floor(math.log10(min(values)))
    high = max(math.log10(max(values)), low + 1)
    scale = PLOT_WIDTH / (high - low)
    row_height = 2 * BAR_HEIGHT + GAP_HEIGHT
    bottom = TITLE_HEIGHT + len(rows) * row_height
    parts = []
    for power in range(low, math.floor(high) + 1):
        x = LABEL_WIDTH + (power - low) * scale
        parts.append(_line(x, TITLE_HEIGHT, bottom, "g"))
        parts.append(_text(x, bottom + 14, f"{10.0 ** power:,g}", "v", "middle"))
    for i, (label, both) in enumerate(rows):
        y = TITLE_HEIGHT + i * row_height + GAP_HEIGHT / 2
        parts.append(_text(LABEL_WIDTH - 8, y + BAR_HEIGHT + 4, label, anchor="end"))
        for value, colour in zip(both, COLOURS):
            width = (math.log10(value) - low) * scale
            parts.append(_bar(y, width, colour))
            parts.append(_text(LABEL_WIDTH + width + 5, y + 11, _short(value), "v"))
            y += BAR_HEIGHT
    return _with_legend(title, names, bottom, parts)


def noted_bars(title: str, names: list[str], rows: list[tuple[str, list[float], list[str]]]) -> str:
    """Draws a bar for each name in each row of (label, values, notes), with the note behind it."""
    scale = 0.7 * PLOT_WIDTH / max((value for _, values, _ in rows for value in values), default=1)
    parts, y = [], TITLE_HEIGHT
    for label, values, notes in rows:
        parts.append(_text(LABEL_WIDTH - 8, y + len(values) * BAR_HEIGHT / 2 + 4, label, anchor="end"))
        for value, note, colour in zip(values, notes, COLOURS):
            parts.append(_bar(y, value * scale, colour))
            parts.append(_text(LABEL_WIDTH + value * scale + 5, y + 11, _short(value) + (note and f" ({note})"), "v"))
            y += BAR_HEIGHT
        y += GAP_HEIGHT
    return _with_legend(title, names, y - GAP_HEIGHT, parts)


def over_time(title: str, lines: dict[str, list[tuple[float, float]]], marks: list[tuple[float, str]],
              logarithmic: bool = False) -> str:
    """Draws lines of (second, value), and a vertical line for each mark of (second, label); dotted without a label."""
    left, right, top, bottom = 60, LABEL_WIDTH + PLOT_WIDTH + VALUE_WIDTH - 20, TITLE_HEIGHT + 55, 333
    lines = {name: [(second, math.log10(value) if logarithmic else value) for second, value in line if value > 0]
             for name, line in lines.items()}
    seconds, values = zip(*([point for line in lines.values() for point in line] or [(1, 1)]))
    end = max(1, *seconds, *(second for second, _ in marks))
    levels = range(math.floor(min(values)), math.floor(max(values)) + 2) if logarithmic else _ticks(max(values))

    def x(second: float) -> float:
        return left + (right - left) * second / end

    def y(value: float) -> float:
        return bottom - (bottom - top) * (value - levels[0]) / (levels[-1] - levels[0])

    parts = [_text(x(second), bottom + 16, f"{second:g} s", "v", "middle") for second in _ticks(end)[:-1]]
    for level in levels:
        parts.append(f'<path d="M{left} {y(level):.1f}H{right}" class="g"/>')
        parts.append(_text(left - 6, y(level) + 4, f"{10.0 ** level if logarithmic else level:,g}", "v", "end"))
    parts += [f'<path d="M{x(second):.1f} {top}V{bottom}" stroke="{COLOURS[1]}" stroke-dasharray="2 3"/>'
              for second, label in marks if not label]
    row_ends = [0.0] * 4  # where the last label of each row ends
    for second, label in sorted(mark for mark in marks if mark[1]):
        shift, anchor = (3, "start") if second < 0.88 * end else (-3, "end")
        row = row_ends.index(min(row_ends))  # so that the labels of close marks don't overlap
        row_ends[row] = x(second) + (6 * len(label) if anchor == "start" else 0)
        height = TITLE_HEIGHT + row * 13
        parts += [_line(x(second), height, bottom, "one"), _text(x(second) + shift, height + 9, label, "v", anchor)]
    for i, ((name, line), colour) in enumerate(zip(lines.items(), LINE_COLOURS)):
        points = " ".join(f"{x(second):.1f},{y(value):.0f}" for second, value in line)
        parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}"/>')
        parts.append(f'<rect x="{left + i * 150}" y="{bottom + 28}" width="10" height="10" fill="{colour}"/>')
        parts.append(_text(left + i * 150 + 15, bottom + 37, name, "v"))
    return _document(title, bottom + 48, parts)


def _ticks(largest: float) -> list[float]:
    """Returns a few round numbers from 0 on. Only the last is above `largest`."""
    power = 10 ** math.floor(math.log10(largest / 8))
    step = next(power * factor for factor in (1, 2, 5, 10) if power * factor >= largest / 8)
    return [i * step for i in range(int(largest / step) + 2)]


def _with_legend(title, names, bottom, parts):
    for i, name in enumerate(names):
        x = LABEL_WIDTH + i * 90
        parts.append(f'<rect x="{x}" y="{bottom + 22}" width="10" height="10" fill="{COLOURS[i]}"/>')
        parts.append(_text(x + 15, bottom + 31, name, "v"))
    return _document(title, bottom + 42, parts)
