"""Divides a node's config file into its settings. Values stay as written, so that the node itself interprets them."""

import codecs
import json
import pathlib
import re
import textwrap

_QUOTED = r"""(?:"(?:\\.|[^"\\])*"|'[^']*')"""
_KEY = r"""["']?(?:--)?(\w[\w-]*)["']?\s*"""


def _without_comment(line: str) -> str:
    return re.sub(rf"({_QUOTED})|(?:^|\s)#.*|^\s*;.*", lambda found: found[1] or "", line).rstrip()


def _continues(entry: str, line: str, syntax: str) -> bool:
    if syntax == "yaml":
        return line.startswith((" ", "- ", "]", "}"))
    bare = re.sub(f"{_QUOTED}|#.*", "", entry)
    return bare.count("[") > bare.count("]") and not re.match(rf"\s*{_KEY}=", line)


def read_config(path: pathlib.Path) -> tuple[str, dict[str, str]]:
    """Returns "yaml" or "toml", and the lines of each key. Raises ValueError for a line whose key is in doubt."""
    data = path.read_bytes()
    text = data.decode("utf-16" if data[:2] in (codecs.BOM_LE, codecs.BOM_BE) else "utf-8-sig", errors="replace")
    lines = [_without_comment(line) for line in text.replace("\N{NO-BREAK SPACE}", " ").splitlines()]
    text = textwrap.dedent("\n".join("" if re.match(r"---$|\.\.\.$|%", line) else line for line in lines))
    if text.lstrip().startswith("{"):
        return "yaml", {key: f"{key}: {json.dumps(value)}" for key, value in json.loads(text).items()}
    syntax = "yaml" if re.match(r"\s*[^=\n]*:", text) else "toml"
    entries: dict[str, str] = {}
    key = ""
    for number, line in enumerate(text.splitlines(), 1):
        if not line:
            continue
        if key and _continues(entries[key], line, syntax):
            entries[key] += "\n" + line
        elif found := re.match(rf"{_KEY}:" if syntax == "yaml" else rf"\s*{_KEY}(=|$)", line):
            key = found[1]
            entries[key] = line.strip()
        else:
            raise ValueError(f"line {number} is not like '{'key: value' if syntax == 'yaml' else 'key = value'}'")
    return syntax, entries
