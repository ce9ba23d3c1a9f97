"""Parses the command line."""

from __future__ import annotations

import argparse
import difflib
import pathlib
import random
import re
import sys
import textwrap
from typing import NoReturn

from .cuts import Cut, parse_cut
from .rig import FILE_SYSTEMS
from .scenarios import FOR_ETCD, SCENARIOS

PROGRAM = "raftkv-powercut"
_SUMMARY = ("cuts the power of a virtual machine with a real kernel, and checks that the nodes come back with every "
            "acknowledged write. It needs QEMU, but not root. See docs/reference/raftkv-powercut.md")
_EXIT_CODES = ("Exit codes: 0 PASS; 1 FAIL; 2 could not run, or a scenario never reached the situation that it is "
               "meant to test.")


class _Parser(argparse.ArgumentParser):
    def format_help(self) -> str:
        """Has the layout of the other tools, from which man pages and the reference are made."""
        lines = [*textwrap.wrap(f"{PROGRAM}: {_SUMMARY}", 100, break_on_hyphens=False), f"Usage: {PROGRAM} [OPTIONS]",
                 "", "Options:"]
        for action in self._actions:
            term = ",".join(action.option_strings)
            if action.metavar:
                term += f" {action.metavar}" + (f"={action.default}" if action.default else "")
            first, *rest = textwrap.wrap(action.help or "", 70, break_on_hyphens=False)
            lines += [f"  {term:26}  {first}", *(" " * 30 + line for line in rest)]
        return "\n".join([*lines, "", _EXIT_CODES, ""])

    def error(self, message: str) -> NoReturn:
        if message.startswith("unrecognized arguments: "):
            flag = message.split()[2].partition("=")[0]
            similar = difflib.get_close_matches(flag, self._option_string_actions, 1)
            message += f"; did you mean {similar[0]}?" if similar else "; a node's flag goes after --node-flag"
        self.exit(2, f"{PROGRAM}: {message} (--help lists the flags)\n")


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"'{text}' is not a whole number above 0")
    return int(text)


def _cut(text: str) -> Cut:
    try:
        return parse_cut(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"'{text}' is not the name of a cut, such as 120-pages-7") from None


def _path(text: str) -> pathlib.Path:
    return pathlib.Path(text).expanduser().absolute()


def _node_flag(text: str) -> str:
    if not re.fullmatch(r"--?\w[\w.-]*(=.*)?", text) or re.search(r"\s--\w", text):
        raise argparse.ArgumentTypeError("give one flag each time, as --name=value, or as --name for a switch")
    return text


def _node_variable(text: str) -> str:
    if not re.match(r"[A-Za-z_]\w*=", text):
        raise argparse.ArgumentTypeError("give it as NAME=value")
    return text


def _join_node_flags(arguments: list[str]) -> list[str]:
    """argparse would take the word after --node-flag for a flag of this program."""
    words = iter(arguments)
    return [f"{word}={next(words, '')}" if word == "--node-flag" else word for word in words]


def _make_parser(version: str) -> _Parser:
    parser = _Parser(prog=PROGRAM, add_help=False, allow_abbrev=False)
    add = parser.add_argument
    add("-h", "--help", action="help", help="Print this help message and exit")
    add("--version", action="version", version=f"{PROGRAM} {version}",
        help="Display program version information and exit")
    add("--fs", metavar="TEXT", choices=FILE_SYSTEMS, default="ext4", help="The file system: ext4, xfs or btrfs")
    add("--mount-options", metavar="TEXT", default="defaults", help="As for mount -o, such as data=writeback")
    add("--scenarios", metavar="TEXT", default="all", help=f"Some of {', '.join(SCENARIOS)}, separated by commas")
    add("--cuts", metavar="NUMBER", type=_positive,
        help="Total number of power cuts to check, each with a different disk image (default: one at every flush "
             "around a rename or a change of RocksDB's MANIFEST, and at a quarter of the other flushes)")
    add("--seed", metavar="NUMBER", type=_positive, help="Seed for the writes and the cuts (default: random)")
    add("--jobs", metavar="NUMBER", type=_positive, default=1,
        help="Number of scenarios to run at once; each takes up to 2 GiB of memory")
    add("--keep-going", action="store_true", help="Go on with a scenario after a cut has failed")
    add("--dir", metavar="TEXT", type=_path,
        help="Keep recordings of disk writes, and failures, in this folder; a later run with the same seed and "
             "settings reuses the recordings (default: a temporary folder, which is kept only after a failure)")
    add("--system", metavar="TEXT", choices=("raftkv", "etcd"), default="raftkv",
        help=f"What to test: raftkv, or etcd, which has the scenarios {', '.join(FOR_ETCD)}")
    add("--node-flag", metavar="TEXT", type=_node_flag, action="append", default=[],
        help="A flag for every node, as --name=value; --config-file=FILE tests that file's settings. May be repeated")
    add("--node-env", metavar="TEXT", type=_node_variable, action="append", default=[],
        help="An environment variable for every node, as NAME=value. May be repeated. The nodes also inherit ETCD_* "
             "and RAFTKV_*")
    add("--bin", metavar="TEXT", type=_path,
        help="The folder with raftkvd, raftkvctl and raftkv-dump (default: that of this program)")
    add("--etcd", metavar="TEXT", default="etcd", help="The program for --system etcd and for the scenario swap")
    add("--kernel", metavar="TEXT", type=_path, default="/",
        help="Where to find the kernel to boot, such as an unpacked kernel package: a folder with lib/modules/VERSION, "
             "and with either lib/modules/VERSION/vmlinuz or boot/vmlinuz-VERSION")
    add("--lying-disk", action="store_true", help="Make the disk ignore flushes, to show that the run then fails")
    add("--drop-sync", metavar="TEXT", default="",
        help="Skip raftkv's syncs of the files that match this pattern, such as '*.log', to show that the run then "
             "fails")
    add("--replay", metavar="TEXT", type=_path, help="Check one cut of the recording in this folder. Needs --cut")
    add("--cut", metavar="TEXT", type=_cut, help="The name of the cut to replay, as printed by the failed run")
    return parser


def parse_options(version: str, arguments: list[str] | None = None) -> argparse.Namespace:
    parser = _make_parser(version)
    options = parser.parse_args(_join_node_flags(sys.argv[1:] if arguments is None else arguments))
    known = FOR_ETCD if options.system == "etcd" else tuple(SCENARIOS)
    names = [name.strip() for name in options.scenarios.split(",")]
    options.scenarios = list(known if names == ["all"] else dict.fromkeys(names))
    for name in options.scenarios:
        if name not in known:
            parser.error(f"{options.system} has no scenario '{name}'; choose from {', '.join(known)}")
    if options.cuts and options.cuts < len(options.scenarios):
        parser.error(f"{len(options.scenarios)} scenarios need at least as many --cuts; or choose with --scenarios")
    if (options.replay is None) != (options.cut is None):
        parser.error("--replay and --cut need each other")
    if options.replay and (options.node_flag or options.node_env):
        parser.error("--replay uses the settings of the recording; leave out --node-flag and --node-env")
    if options.drop_sync and options.system == "etcd":
        parser.error("--drop-sync does not work with etcd, which syncs without the C library")
    if not (options.mount_options + options.drop_sync).isprintable() or not options.mount_options:
        parser.error("--mount-options and --drop-sync take one line of text")
    options.seed = options.seed or random.randrange(1, 1_000_000)
    return options
