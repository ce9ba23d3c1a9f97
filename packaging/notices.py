#!/usr/bin/python3
"""Writes the licences of raftkv, of its compiler's libraries, and of Debian's packages that are compiled into it.

usage: packaging/notices.py DIRECTORY COMPILER PACKAGE...

DIRECTORY gets `copyright`, with the texts, and `built-using`, with the value of that field of a Debian package.
"""

import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable

sys.dont_write_bytecode = True  # a build writes nothing into the sources
from compiler import LIBRARIES, Compiler  # noqa: E402

LICENCE = pathlib.Path(__file__).resolve().parent.parent / "LICENSE"
KUBERNETES = LICENCE.parent / "src/decode/NOTICE"


def libraries_of(programs: list[pathlib.Path]) -> set[str]:
    """Leaves out the compiler's libraries, because what we ship has copies of those."""
    # Without the caller's LD_LIBRARY_PATH, which the image won't have.
    listing = subprocess.check_output(["ldd", *programs], env={"PATH": "/usr/bin:/bin"}, text=True)
    if missing := re.findall(r"(\S+) => not found", listing):
        sys.exit(f"raftkv: the programs need {missing[0]}, which this system lacks; run make clean, and try again")
    return {path for path in re.findall(r"(/\S+) \(0x", listing) if pathlib.Path(path).name not in LIBRARIES}


def owners_of(libraries: set[str]) -> set[str]:
    # dpkg knows a file either below /lib or below /usr/lib, which are the same folder.
    files = {str(pathlib.Path(library).resolve()).removeprefix("/usr") for library in libraries}
    listing = subprocess.run(["dpkg-query", "--search", *files, *("/usr" + file for file in files)],
                             capture_output=True, text=True, check=False).stdout
    owners = {path.removeprefix("/usr"): package for package, path in re.findall(r"^(\S+): (/.*)", listing, re.M)}
    if unknown := files - set(owners):
        sys.exit(f"raftkv: /usr{min(unknown)} is from no Debian package, so its licence is unknown; use Debian's")
    return set(owners.values())


def sources_of(packages: Iterable[str]) -> dict[str, list[str]]:
    """Groups packages by their source, which is written as `name (= version)`."""
    fields = "${source:Package} (= ${source:Version})\t${Package}\n"
    listing = subprocess.check_output(["dpkg-query", "--show", "--showformat", fields, *packages], text=True)
    sources: dict[str, list[str]] = {}
    for line in sorted(set(listing.splitlines())):
        source, package = line.split("\t")
        sources.setdefault(source, []).append(package)
    return sources


def licences_of(sources: dict[str, list[str]]) -> str:
    sections = []
    for source, packages in sources.items():
        files = [pathlib.Path("/usr/share/doc", package, "copyright") for package in packages]
        for file in files:
            if not file.exists():
                sys.exit(f"raftkv: the licence {file} is missing. Let dpkg install such files (see path-exclude in "
                         f"/etc/dpkg/dpkg.cfg.d), and run: apt-get install --reinstall {file.parent.name}")
        texts = dict.fromkeys(file.read_text(encoding="utf-8", errors="replace") for file in files)
        sections.append(f"\n{'=' * 79}\n{source}: {', '.join(packages)}\n{'=' * 79}\n\n" + "\n".join(texts))
    return "".join(sections)


def main(directory: pathlib.Path, compiler: Compiler, packages: list[str]) -> None:
    text = LICENCE.read_text(encoding="utf-8") + "\n\nThe programs contain code of "
    if shutil.which("dpkg-query"):
        sources = sources_of(packages)
        text += "these source packages, whose licences follow.\n" + licences_of(sources)
    else:  # such a system can install raftkv, but makes no packages and no image
        sources = {}
        text += f"{', '.join(packages)}. docs/internals/dependencies.md names their licences.\n"
    for section in (compiler.licence(), KUBERNETES.read_text(encoding="utf-8")):
        text += f"\n{'=' * 79}\n\n{section}"
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "built-using").write_text(", ".join(sources), encoding="utf-8")
    (directory / "copyright").write_text(text, encoding="utf-8")


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]), Compiler(sys.argv[2]), sys.argv[3:])
