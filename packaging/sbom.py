"""Writes a software bill of materials (SBOM) in CycloneDX's JSON, from what a finished build has compiled and linked.

usage: python3 packaging/sbom.py BUILD_DIRECTORY PREFIX PACKAGE

That describes the Debian package whose files are below PREFIX. dist.py and image-files import this file.
"""

import datetime
import json
import os
import pathlib
import platform
import re
import shlex
import subprocess
import sys
import time
import urllib.parse
from collections.abc import Iterable
from typing import Any, NamedTuple

from compiler import Compiler
from notices import libraries_of, owners_of, sources_of


class Component(NamedTuple):
    """One use of a library. The first four fields make up its package URL."""

    origin: str
    name: str
    version: str
    qualifiers: str
    use: str  # docs/operate/security.md lists the values

    def url(self) -> str:
        name, version = (urllib.parse.quote(text, safe=":") for text in (self.name, self.version))
        return f"pkg:{self.origin}/{name}@{version}?{self.qualifiers}".removesuffix("?")


def setting(build: pathlib.Path, name: str) -> str:
    return re.findall(rf"^{name}:\w+=(.*)", (build / "CMakeCache.txt").read_text(encoding="utf-8"), re.M)[0]


def compiler_of(build: pathlib.Path) -> Compiler:
    return Compiler(setting(build, "CMAKE_CXX_COMPILER"))


def is_elf(path: pathlib.Path) -> bool:
    with path.open("rb") as file:
        return file.read(4) == b"\x7fELF"


def elf_files_in(folder: pathlib.Path) -> list[pathlib.Path]:
    return [path for path in sorted(folder.iterdir()) if path.is_file() and is_elf(path)]


def compiled_into(build: pathlib.Path, programs: list[pathlib.Path]) -> dict[str, set[pathlib.Path]]:
    """Returns the files that went into the build's programs of these names, by their use. Our own are among them."""
    ninja = [setting(build, "CMAKE_MAKE_PROGRAM"), "-n", "-t"]
    targets = [f"bin/{program.name}" for program in programs]
    inputs = shlex.split(subprocess.check_output([*ninja, "inputs", *targets], cwd=build, text=True))
    objects = [name for name in inputs if name.endswith(".o")]
    headers = subprocess.check_output([*ninja, "deps", *objects], cwd=build, text=True)
    if not objects or ": deps not found" in headers:
        sys.exit(f"raftkv: the SBOM would be incomplete, because the build in {build} is; build it again")
    uses = {
        "static": {name for name in inputs if name.endswith(".a")},
        "embedded": {name for name in inputs if name.endswith(".js")},
        "headers": set(re.findall(r"^    (.+)", headers, re.M)),
    }
    return {use: {(build / name).resolve() for name in names} for use, names in uses.items()}


def debian_components(sources: Iterable[str], use: str) -> list[Component]:
    """Takes texts with source packages as `name (= version)`. Debian's security advisories use those names."""
    system = platform.freedesktop_os_release()
    qualifiers = f"arch=source&distro={system['ID']}-{system.get('VERSION_ID', 'sid')}"
    return [Component(f"deb/{system['ID']}", name, version, qualifiers, use)
            for name, version in re.findall(r"([^\s,]+) \(= (\S+)\)", " ".join(sources))]


def linked_from_debian(build: pathlib.Path, programs: list[pathlib.Path]) -> list[Component]:
    checkout = pathlib.Path(setting(build, "CMAKE_HOME_DIRECTORY"))
    compiler = compiler_of(build)
    not_debians = {folder.resolve() for folder in (checkout, checkout / "build", build)} | compiler.header_folders()
    components = [Component("generic", "gcc", compiler.version, "", use) for use in ("headers", "file")]
    components += debian_components(sources_of(owners_of(libraries_of(programs))), "shared")
    for use, files in compiled_into(build, programs).items():
        foreign = {str(file) for file in files if not any(map(file.is_relative_to, not_debians))}
        packages = owners_of(foreign) if foreign else set()
        if any(file.name == "librocksdb.a" for file in files):
            packages.add("librocksdb-dev")  # scripts/build-rocksdb compiles this package's source
        if packages:
            components += debian_components(sources_of(packages), use)
    return components


def write(folder: pathlib.Path, product: str, build: pathlib.Path, components: list[Component]) -> None:
    libraries: dict[str, dict[str, Any]] = {}
    for component in sorted(set(components)):
        url = component.url()
        library = libraries.setdefault(url, {"type": "library", "name": component.name, "version": component.version,
                                             "purl": url, "bom-ref": url, "properties": []})
        library["properties"].append({"name": "raftkv:use", "value": component.use})
    seconds = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {
            "timestamp": datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat(),
            "component": {"type": "application", "name": product, "version": setting(build, "CMAKE_PROJECT_VERSION"),
                          "bom-ref": product, "licenses": [{"license": {"id": "Apache-2.0"}}]},
        },
        "components": list(libraries.values()),
        "dependencies": [{"ref": product, "dependsOn": list(libraries)}],
    }
    (folder / "sbom.cdx.json").write_text(json.dumps(document, indent=2) + "\n", encoding="utf-8")


def main(build: pathlib.Path, prefix: pathlib.Path, package: str) -> None:
    programs = [build / "bin" / file.name for file in elf_files_in(prefix / "lib/raftkv")]
    write(prefix / "share/doc" / package, package, build, linked_from_debian(build, programs))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), sys.argv[3])
