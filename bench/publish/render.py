"""Fills the template with the records, and writes the page, its plots and the README's figures."""

import pathlib
import re
import statistics

import nodes as lab
import report

from publish.records import Failure, Record
from publish.sections import MARGIN, RENDERERS, Section

TEMPLATE = pathlib.Path(__file__).with_name("benchmarks.md.in")
PAGE = "docs/reference/benchmarks.md"


def _setting(records: dict[str, Record]) -> str:
    first = next(iter(records.values()))
    origin, machine = first["origin"], first["origin"]["machine"]
    dates = " and ".join(sorted({record["date"] for record in records.values()}))
    median, tail = (statistics.median(record["sync_us"][i] for record in records.values()) for i in (0, 1))
    warning = "**This is a quick run, too small to be quoted.**\n\n" if origin["quick"] else ""
    return (f"{warning}All figures are from commit {first['commit']} in the build `{origin['build']}`, beside etcd "
            f"{origin['etcd']}, on {dates}.\nThe machine has {machine['cpus']} processors ({machine['cpu']}), "
            f"{machine['memory_gib']} GiB of memory and Linux {machine['kernel']}.\nIts disk, with {machine['disk']}, "
            f"syncs an append of 4 KiB in {median:,.0f} us (p99 {tail:,.0f} us).")


def _where_etcd_is_ahead(template: str, sections: dict[str, Section]) -> str:
    by_heading: dict[str, list[str]] = {}
    for name, section in sections.items():
        heading = re.findall(r"^## (.+)", template.partition("{{" + name + "}}")[0], re.MULTILINE)[-1]
        by_heading.setdefault(heading, []).extend(
            f"  - {row}" + (f" ({', '.join(whats)})" if whats else "") for row, whats in section.behind.items())
    lines = [f"- [{heading}](#{heading.lower().replace(' ', '-')})\n" + "\n".join(rows)
             for heading, rows in by_heading.items() if rows]
    text = (f"In these rows, etcd's figure is better by more than {MARGIN:.0%}. Noise alone can do that to a close row."
            "\n\n" + "\n".join(lines) if lines else f"In no row is etcd's figure better by more than {MARGIN:.0%}.")
    missing = ", ".join(f"`{name}`" for name in RENDERERS if name not in sections)
    return text + (f"\n\nThat leaves out the parts that were not measured: {missing}." if missing else "")


def _readme(records: dict[str, Record], sections: dict[str, Section]) -> str:
    origin = next(iter(records.values()))["origin"]
    table = report.table(["", "raftkv", "etcd"], [row for section in sections.values() for row in section.headlines])
    figures = (f"\nBeside etcd {origin['etcd']}, on one machine with {origin['machine']['cpus']} processors. "
               f"[The benchmarks]({PAGE}) have the method, all figures, and\n"
               f"[where etcd is ahead]({PAGE}#where-etcd-is-ahead).\n\n{table}\n\n")
    text, found = re.subn(r"(?<=^## Figures\n).*?(?=^## )", lambda _: figures, (lab.REPO / "README.md").read_text(),
                          flags=re.MULTILINE | re.DOTALL)
    if not found:
        raise Failure("README.md has no section 'Figures' for the headline figures")
    return text


def write(records: dict[str, Record], root: pathlib.Path) -> list[pathlib.Path]:
    """Returns the files that it has written below `root`."""
    sections = {name: Section() for name in RENDERERS if name in records}
    for name, section in sections.items():
        RENDERERS[name](section, records[name])
    template = TEMPLATE.read_text()
    texts = {name: f"*The part `{name}` was not measured.*" for name in RENDERERS}
    texts |= {name: "\n\n".join(section.blocks) for name, section in sections.items()}
    texts |= {"setting": _setting(records), "etcd-ahead": _where_etcd_is_ahead(template, sections)}
    page = re.sub(r"\{\{(.+?)\}\}", lambda found: texts[found[1]], template)
    files = {PAGE: f"<!-- bench/page writes this page. Edit {TEMPLATE.relative_to(lab.REPO)}. -->\n{page}",
             "README.md": _readme(records, sections),
             **{f"docs/images/{name}": text for section in sections.values() for name, text in section.images.items()}}
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return [root / name for name in files]
