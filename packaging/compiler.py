"""Describes what a build takes from its compiler, which need not be a package of Debian."""

import pathlib
import re
import subprocess

# Runtime.cmake installs these with the programs.
LIBRARIES = ("libstdc++.so.6", "libgcc_s.so.1")


class Compiler:
    def __init__(self, program: str) -> None:
        self._program = program
        # Clang uses GCC's libraries too, so its own version would be the wrong one.
        self.version = self._file("libgcc.a").parent.name
        self.libraries = {name: self._file(name) for name in LIBRARIES}

    def header_folders(self) -> set[pathlib.Path]:
        return self._searched() - self._searched("-nostdinc++") | {self._file("include")}

    def licence(self) -> str:
        return (f"The programs come with {' and '.join(LIBRARIES)} of GCC {self.version}, and contain code of its\n"
                "headers. Their licence is the GNU GPL, version 3 (/usr/share/common-licenses/GPL-3), with the GCC\n"
                "Runtime Library Exception 3.1 (https://www.gnu.org/licenses/gcc-exception-3.1.html). Their source is\n"
                "at https://gcc.gnu.org/releases.html.\n")

    def _ask(self, *options: str) -> str:
        return subprocess.check_output([self._program, *options], stderr=subprocess.STDOUT, text=True).strip()

    def _file(self, name: str) -> pathlib.Path:
        return pathlib.Path(self._ask(f"-print-file-name={name}")).resolve()

    def _searched(self, *options: str) -> set[pathlib.Path]:
        listing = self._ask(*options, "-E", "-Wp,-v", "-x", "c++", "/dev/null")
        return {pathlib.Path(folder).resolve() for folder in re.findall(r"^ (/.*)", listing, re.M)}
