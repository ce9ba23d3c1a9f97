"""Checks that the programs and libraries that we ship are hardened (cmake/Hardening.cmake)."""

import json
import os
import pathlib
import re
import subprocess

import pytest

BUILD = pathlib.Path(os.environ.get("RAFTKV_BUILD", pathlib.Path(__file__).parents[2] / "build/release"))
MAIN_PROGRAMS = ["raftkvd", "raftkvctl", "raftkv-dump", "raftkv-check", "raftkv-bench", "raftkv-torture"]
PROGRAMS = [*MAIN_PROGRAMS, "raftkv-torture-disk", "raftkv-powercut-guest"]
SHIMS = ["raftkv-torture-shim.so", "raftkv-torture-caller.so", "raftkv-torture-slow-disk.so",
         "raftkv-powercut-drop-sync.so"]


def readelf(option: str, name: str) -> str:
    return subprocess.check_output([os.environ.get("READELF", "readelf"), "--wide", option, BUILD / "bin" / name],
                                   env={**os.environ, "LC_ALL": "C"}, text=True)


def imports_of(name: str) -> set[str]:
    return set(re.findall(r" UND (\w+)", readelf("--dyn-syms", name)))


@pytest.mark.parametrize("name", PROGRAMS + SHIMS)
def test_relocations_are_read_only_and_the_stack_is_not_executable(name: str) -> None:
    segments = readelf("--segments", name)
    assert "GNU_RELRO" in segments
    assert "BIND_NOW" in readelf("--dynamic", name)
    assert re.search(r"GNU_STACK.* RW  ", segments)


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_is_position_independent_and_protects_its_stack(name: str) -> None:
    assert re.search(r"Type: +DYN", readelf("--file-header", name))
    assert "__stack_chk_fail" in imports_of(name)


@pytest.mark.parametrize("name", MAIN_PROGRAMS)
def test_a_program_calls_fortified_functions(name: str) -> None:
    assert any(symbol.endswith("_chk") for symbol in imports_of(name))


def test_the_servers_timers_do_not_follow_the_wall_clock() -> None:
    assert "pthread_cond_clockwait" in imports_of("raftkvd")


def test_every_unit_is_compiled_with_stack_protection() -> None:
    """An ELF file does not show stack clash protection, and one protected library is enough to import a symbol."""
    units = json.loads((BUILD / "compile_commands.json").read_text())
    flags = {"-fstack-protector-strong", "-fstack-clash-protection"}
    assert units
    assert [unit["file"] for unit in units if not flags <= set(unit["command"].split())] == []


@pytest.mark.parametrize("shim", SHIMS)
def test_no_fortified_call_of_the_server_bypasses_a_shim(shim: str) -> None:
    replaced = set(re.findall(r" FUNC .* \d+ (\w+)$", readelf("--dyn-syms", shim), re.M))
    fortified = {f"__{name}_{ending}" for name in replaced for ending in ("chk", "2")}
    assert replaced
    assert fortified & imports_of("raftkvd") <= replaced
