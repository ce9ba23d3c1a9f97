"""Checks the links and anchors in Markdown files, and the pages of the manual that any file mentions.

usage: check_links.py REPOSITORY      prints each broken one; exits with 1 if there is any
"""

import collections
import os
import pathlib
import re
import sys

# Not the whole tree, which may also hold builds and data; and not git's list, which an archive lacks.
FOLDERS = (".ci", "bench", "cmake", "config", "docs", "packaging", "proto", "scripts", "src", "tests", "web")
SKIPPED = {"__pycache__", ".pytest_cache", ".mypy_cache", "node_modules", "corpus"}
LINK = re.compile(r"\]\(([^)\s]+)\)")
# A path in the repository, or in the installed package. Other sites' URLs may contain "docs/" too.
MENTION = re.compile(r"(?<![\w.-])docs/[\w/-]*\w(?:\.\w+)?(?:#[\w-]+)?")
URL = re.compile(r"https?://\S+")


def files(root):
    yield from sorted(path for path in root.iterdir() if path.is_file())
    for top in FOLDERS:
        for folder, subfolders, names in os.walk(root / top):
            subfolders[:] = sorted(set(subfolders) - SKIPPED)
            yield from (pathlib.Path(folder, name) for name in sorted(names))


def without_fenced_code(text):
    """Keeps the line numbers."""
    return re.sub(r"^```.*?^```", lambda code: "\n" * code[0].count("\n"), text, flags=re.M | re.S)


def anchors(page):
    """Yields the anchors that GitHub makes of a page's headings."""
    seen = collections.Counter()
    for heading in re.findall(r"^#+ (.+)", without_fenced_code(page.read_text()), re.M):
        name = re.sub(r"[^\w\- ]", "", LINK.sub("", heading).strip().lower()).replace(" ", "-")
        yield f"{name}-{seen[name]}" if seen[name] else name
        seen[name] += 1


def problem_with(target, folder, page):
    path, _, anchor = target.partition("#")
    destination = folder / path if path else page
    if not destination.exists():
        return "no such file"
    if anchor and destination.suffix == ".md" and anchor not in anchors(destination):
        return "no such heading"
    return None


def references(path, root):
    """Yields the line number, the target, and the folder from which the target is found."""
    content = path.read_bytes()
    if b"\0" in content:
        return
    text = content.decode(errors="replace")
    if path.suffix == ".md":
        for number, line in enumerate(without_fenced_code(text).split("\n"), 1):
            for target in LINK.findall(re.sub(r"`[^`]*`", "", line)):
                if not URL.match(target):
                    yield number, target, path.parent
        text = LINK.sub("", text)
    if "docs/" in text:
        for number, line in enumerate(text.split("\n"), 1):
            for target in MENTION.findall(URL.sub("", line)):
                # The same letters can be a key or a folder of tests; a page has an extension.
                if "." in target and "tests/" + target not in line:
                    yield number, target, root


def problems(root):
    for path in files(root):
        for number, target, folder in references(path, root):
            if problem := problem_with(target, folder, path):
                yield f"{path.relative_to(root)}:{number}: {target}: {problem}"


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit("\n".join(problems(pathlib.Path(sys.argv[1]))) or 0)
