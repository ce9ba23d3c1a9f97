"""packaging/sbom.py on a small project that uses a library in each possible way."""

import json
import pathlib
import subprocess
import sys

import pytest

SBOM = pathlib.Path(__file__).resolve().parents[2] / "packaging/sbom.py"
FILES = {
    "CMakeLists.txt": """
        cmake_minimum_required(VERSION 4.4)
        project(small VERSION 1.2.3 LANGUAGES CXX)
        set(CMAKE_RUNTIME_OUTPUT_DIRECTORY bin)
        find_library(ZSTD libzstd.a REQUIRED)
        add_custom_command(OUTPUT web.cc COMMAND touch web.cc DEPENDS /usr/share/javascript/dygraphs/dygraph.min.js)
        add_library(part STATIC part.cc web.cc)
        add_executable(shipped shipped.cc)
        target_link_libraries(shipped part z ${ZSTD})
        add_executable(other other.cc)
        install(TARGETS shipped DESTINATION lib/raftkv)
        install(DIRECTORY DESTINATION share/doc/small)
    """,
    "part.cc": "#include <CLI/Version.hpp>\n#include <string>\n",
    "shipped.cc": "#include <zlib.h>\n#include <zstd.h>\nint main() { return *zlibVersion() + ZSTD_maxCLevel(); }\n",
    "other.cc": "#include <xxhash.h>\nint main() {}\n",
}


@pytest.fixture
def project(tmp_path: pathlib.Path) -> pathlib.Path:
    folder = tmp_path / "a project"
    folder.mkdir()
    for name, text in FILES.items():
        (folder / name).write_text(text)
    subprocess.run(["cmake", "-GNinja", "-Bbuild", f"-DCMAKE_INSTALL_PREFIX={folder}/usr"], cwd=folder, check=True)
    subprocess.run(["ninja", "-Cbuild", "install"], cwd=folder, check=True)
    return folder


def describe(project: pathlib.Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-B", SBOM, "build", "usr", "small"], cwd=project, capture_output=True,
                          text=True)


def test_it_names_what_the_shipped_program_uses(project: pathlib.Path) -> None:
    result = describe(project)
    assert result.returncode == 0, result.stderr
    sbom = json.loads((project / "usr/share/doc/small/sbom.cdx.json").read_text())
    assert sbom["metadata"]["component"]["version"] == "1.2.3"
    libraries = {library["name"]: library for library in sbom["components"]}
    assert "xxhash" not in libraries
    assert libraries["gcc"]["version"] == subprocess.check_output(["c++", "-dumpversion"], text=True).strip()
    for name, package, uses in [("zlib", "zlib1g-dev", ["headers", "shared"]), ("cli11", "libcli11-dev", ["headers"]),
                                ("libzstd", "libzstd-dev", ["headers", "static"]),
                                ("dygraphs", "libjs-dygraphs", ["embedded"])]:
        version = subprocess.check_output(["dpkg-query", "-Wf", "${source:Version}", package], text=True)
        assert libraries[name]["version"] == version
        assert f"/{name}@{version.replace('+', '%2B')}?" in libraries[name]["purl"]
        assert [use["value"] for use in libraries[name]["properties"]] == uses


def test_it_refuses_to_write_an_incomplete_list(project: pathlib.Path) -> None:
    (project / "build/.ninja_deps").unlink()
    result = describe(project)
    assert result.returncode == 1 and "build it again" in result.stderr
    assert not (project / "usr/share/doc/small/sbom.cdx.json").exists()
