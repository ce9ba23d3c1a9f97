"""Reads the --help of a program and of all its subcommands, as CLI11 prints it.

The man pages, the shell completion and the references in the manual are all made from this.
"""

import dataclasses
import pathlib
import re
import subprocess
from collections.abc import Iterator

# CLI11 prints a heading, and below it a term and its description for each entry.
SECTION = re.compile(r"^(\w[^\n:]*):\n((?:  .*\n)+)", re.M)
ENTRY = re.compile(r"^  (\S.*(?:\n {20,}.*)*)", re.M)
DESCRIPTION_COLUMN = 28


@dataclasses.dataclass
class Command:
    name: str  # such as "raftkvctl member add"
    help: str
    words: dict[str, str]  # the flags and subcommands that may follow, with their descriptions


def has_entries(heading: str, body: str) -> bool:
    """Tells a list of arguments, flags or subcommands from other indented text, such as an example."""
    return heading in ("Positionals", "Subcommands") or body.startswith("  -")


def entries(text: str) -> Iterator[tuple[str, str]]:
    """Yields the terms and descriptions of a section."""
    for entry in ENTRY.findall(text):
        first, _, rest = entry.partition("\n")
        left = first[:DESCRIPTION_COLUMN]
        # A long term without a description can have a space in that column too, inside "[1 - 10]".
        fits = left.endswith(" ") and left.count("[") == left.count("]")
        if fits and (not rest or left.endswith("  ")):
            first, rest = left, entry[DESCRIPTION_COLUMN:]
        yield first.strip(), " ".join(rest.split())


def read_commands(program: pathlib.Path, path: tuple[str, ...] = (),
                  inherited: dict[str, str] | None = None) -> Iterator[Command]:
    """Yields a command and all below it."""
    text = subprocess.run([program.name, *path, "--help"], executable=program, check=True,
                          capture_output=True, text=True).stdout
    flags = dict(inherited or {})
    subcommands = {}
    for heading, body in SECTION.findall(text):
        for term, description in entries(body):
            if heading == "Subcommands":
                subcommands[term.split(",")[0]] = description
            else:
                flags |= dict.fromkeys(re.findall(r"--[\w-]+", term.split()[0]), description)
    yield Command(" ".join([program.name, *path]), text, subcommands | flags)
    for name in subcommands:
        yield from read_commands(program, (*path, name), flags)
