#!/usr/bin/env python3
"""Packs the build `conda` with its libraries and their licences, as an archive that runs wherever it is unpacked.

usage: packaging/dist.py DIRECTORY               writes the archive there (make dist)
       packaging/dist.py --unpacked DIRECTORY    writes its files into a new directory (make install)
"""

import hashlib
import json
import lzma
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from typing import Any

sys.dont_write_bytecode = True  # a build writes nothing into the sources
import sbom  # noqa: E402

REPO = pathlib.Path(__file__).resolve().parent.parent
BUILD = REPO / "build/conda"
ENV = REPO / "build/conda-env"
EXTRAS = REPO / "build/conda-extras"

GLIBC = re.compile(r"(ld-linux-x86-64|lib(c|dl|m|pthread|resolv|rt|util))\.so\.\d")
# No library's file shows these, because they are compiled into the programs.
HEADER_PACKAGES = {"cli11", "cpp-httplib", "nlohmann_json", "tomlplusplus"}
# These come without the text of the GPL, to which their licence is an exception.
GCC_PACKAGES = {"libgcc", "libstdcxx"}
EXTRA_LICENCES = {"wslay": "*/COPYING", "dygraphs": "usr/share/doc/libjs-dygraphs/copyright"}


def tool(name: str, *arguments: object) -> str:
    return subprocess.check_output([str(ENV / "bin" / name), *map(str, arguments)], text=True)


def libraries_of(programs: list[pathlib.Path]) -> set[pathlib.Path]:
    """Returns all that the programs load, except glibc."""
    found: set[pathlib.Path] = set()
    unread = list(programs)
    while unread:
        for name in tool("patchelf", "--print-needed", unread.pop()).split():
            library = ENV / "lib" / name
            if not GLIBC.fullmatch(name) and library not in found:
                found.add(library)
                unread.append(library)
    return found


def copy_relocated(source: pathlib.Path, target: pathlib.Path) -> None:
    """Copies a file of the environment, without the paths into it.

    OpenSSL, for one, would load settings and CAs from there, and on another machine anybody may own that path.
    Nothing can be below /dev/null.
    """
    tool("x86_64-conda-linux-gnu-strip", "--strip-debug", "-o", target, source)
    prefix = os.fsencode(ENV)
    target.write_bytes(re.sub(re.escape(prefix) + rb"[^\0]*",
                              lambda text: text[0].replace(prefix, b"/dev/null").ljust(len(text[0]), b"\0"),
                              target.read_bytes()))
    target.chmod(0o755)


def bundle(folder: pathlib.Path) -> set[pathlib.Path]:
    """Gives the programs in the folder their libraries. Returns the environment's files that were copied."""
    curl = ENV / "bin/curl"  # for raftkv-local
    copy_relocated(curl, folder / "curl")
    programs = sbom.elf_files_in(folder)
    libraries = libraries_of(programs)
    (folder / "lib").mkdir()
    for library in libraries:
        copy_relocated(library, folder / "lib" / library.name)
    for program in programs:
        tool("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/lib", program)
    return {curl, *libraries}


def installed_packages() -> dict[str, dict[str, Any]]:
    records = [json.loads(path.read_bytes()) for path in sorted(ENV.glob("conda-meta/*.json"))]
    return {record["name"]: record for record in records}


def info_of(package: dict[str, Any]) -> pathlib.Path:
    """Returns the folder in conda's cache that has what the package does not install."""
    return pathlib.Path(package["link"]["source"], "info")


def packages_of(files: set[pathlib.Path]) -> list[dict[str, Any]]:
    names = {str(file.resolve().relative_to(ENV.resolve())) for file in files}
    installed = installed_packages().values()
    return [package for package in installed if names & set(package["files"])]


def copy_licences(packages: list[dict[str, Any]], folder: pathlib.Path) -> None:
    lines = ["raftkv contains these libraries. The folders here have their licences, and for conda-forge's packages",
             "the recipes, which say where the sources are and how they were built.", ""]
    for package in packages:
        name, info = package["name"], info_of(package)
        if not info.is_dir():
            sys.exit(f"raftkv: {info} with the licence of {name} is gone. Remove build/conda-env, and try again")
        shutil.copytree(info / "recipe", folder / name / "recipe")
        if name in GCC_PACKAGES:
            shutil.copy(ENV / "share/licenses/gcc-libs/RUNTIME.LIBRARY.EXCEPTION", folder / name)
            shutil.copy(info_of(installed_packages()["binutils_linux-64"]) / "licenses/COPYING3", folder / name)
        else:
            shutil.copytree(info / "licenses", folder / name, dirs_exist_ok=True)
        lines.append(f"{name} {package['version']} {package['build']}: {package['license']}")
    for name, pattern in EXTRA_LICENCES.items():
        (folder / name).mkdir()
        shutil.copy(next((EXTRAS / name).glob(pattern)), folder / name)
        lines.append(f"{name}: MIT")
    (folder / "README").write_text("\n".join(lines) + "\n", encoding="utf-8")


def components_of(uses: dict[str, set[pathlib.Path]]) -> list[sbom.Component]:
    components = []
    for use, files in uses.items():
        for package in packages_of({file for file in files if file.resolve().is_relative_to(ENV.resolve())}):
            qualifiers = f"build={package['build']}&channel=conda-forge&subdir={package['subdir']}"
            components.append(sbom.Component("conda", package["name"], package["version"], qualifiers, use))
    # scripts/conda-env has unpacked these two, and no package manager knows them.
    wslay = next(EXTRAS.glob("wslay/wslay-release-*")).name.removeprefix("wslay-release-")
    components.append(sbom.Component("generic", "wslay", wslay, "", "static"))
    with lzma.open(EXTRAS / "dygraphs/control.tar.xz", "rt", encoding="utf-8") as control:
        dygraphs = re.findall(r"^Version: (.*)", control.read(), re.M)[0]
    components.append(sbom.Component("deb/debian", "dygraphs", dygraphs, "arch=source", "embedded"))
    return components


def assemble(root: pathlib.Path) -> None:
    os.environ.pop("DESTDIR", None)
    tool("cmake", "--install", BUILD, "--prefix", root, "--strip")
    compiled_in = sbom.compiled_into(BUILD, sbom.elf_files_in(root / "lib/raftkv"))
    bundled = bundle(root / "lib/raftkv")
    header_only = [package for package in installed_packages().values() if package["name"] in HEADER_PACKAGES]
    copy_licences(packages_of(bundled) + header_only, root / "share/licenses")
    uses = {**compiled_in, "shared": {file for file in bundled if ".so" in file.suffixes}, "file": bundled}
    sbom.write(root, "raftkv", BUILD, components_of(uses))
    shutil.copy(REPO / "LICENSE", root)
    shutil.copy(REPO / "src/decode/NOTICE", root)


def owned_by_root(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    member.mode = 0o755 if member.mode & 0o100 else 0o644
    return member


def main(directory: pathlib.Path) -> None:
    version = sbom.setting(BUILD, "CMAKE_PROJECT_VERSION")
    name = f"raftkv-{version}-linux-amd64"
    archive = directory / f"{name}.tar.gz"
    directory.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=directory) as scratch:
        root = pathlib.Path(scratch, name).resolve()
        assemble(root)
        with tarfile.open(f"{scratch}/archive", "w:gz", compresslevel=6) as tar:
            tar.add(root, name, filter=owned_by_root)
        os.replace(f"{scratch}/archive", archive)
    (directory / "SHA256SUMS").write_text(f"{hashlib.sha256(archive.read_bytes()).hexdigest()}  {archive.name}\n")
    print(f"raftkv: wrote {archive} ({archive.stat().st_size >> 20} MiB)")


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--unpacked":
        assemble(pathlib.Path(sys.argv[2]).resolve())
    elif len(sys.argv) == 2 and not sys.argv[1].startswith("-"):
        main(pathlib.Path(sys.argv[1]))
    else:
        sys.exit(__doc__)
