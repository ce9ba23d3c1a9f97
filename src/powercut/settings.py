"""Gathers the user's flags, variables and config file, and decides which of their settings the nodes get."""

from __future__ import annotations

import dataclasses
import pathlib
import re
from collections.abc import Mapping

from .config_file import read_config
from .processes import CannotRun

# Nodes also run on the host, where these could lead them to the user's real data, members or backups.
_UNTESTABLE = {
    "the test has its own members, addresses and directories":
        r"name|(data|wal)-dir|.*-urls|initial-cluster.*|discovery.*|proxy.*|force-new-cluster|host-whitelist",
    "the test has its own backup storage": r"backup-(to|s3-.*|.*key-file)|restore-.*",
    "the test uses the JSON gateway, without TLS or logins":
        r"(.*-)?(cert|tls|ca|crl|key-file)(-.*)?|.*-transport-security|cipher-suites|auth-token|enable-grpc-gateway",
    "the test fits this to its slow machine and small disk":
        r"heartbeat-interval|election-timeout|free-space-reserve-bytes",
    "the test reads the nodes' logs": r"log-.*|logger|debug|enable-log-rotation",
    "the virtual machine lacks your files and your network":
        r".*-file|audit-.*|.*distributed-tracing.*|LD_.*|PATH|NOTIFY_SOCKET",
    "it is no setting of a node": r"h|help|version|RAFTKV_POWERCUT_.*"}
# Secrets don't change what is synced. Kept from the nodes, they can't get into a report, a log or a recording.
_SECRET_NAME = re.compile(r"pass|pwd|secret|credential|(^|[-_])(user|auth|pw)$|token(?!.ttl)|key", re.I)
_SECRET_VALUE = re.compile(r":[^\s/]*@|://\S*[@?]|-----BEGIN")


@dataclasses.dataclass(frozen=True)
class Setting:
    form: str  # "flag" or "variable", or the syntax of the config file: "yaml" or "toml"
    key: str  # as written, such as --max-wals or ETCD_MAX_WALS
    text: str  # the key with its value
    is_inherited: bool = False  # it comes from the environment, so it may not be meant for this test

    @property
    def name(self) -> str:
        """Is the same for a flag, its variable and its key in a file."""
        if self.form == "variable" and not self.key.startswith("ETCD_"):
            return self.key
        return self.key.removeprefix("ETCD_").lstrip("-").lower().replace("_", "-")

    @property
    def is_in_file(self) -> bool:
        return self.form in ("yaml", "toml")

    @property
    def value(self) -> str:
        """Is that of a flag or a variable."""
        return self.text.partition("=")[2]


def flag(text: str) -> Setting:
    return Setting("flag", text.partition("=")[0], text)


def variable(text: str, is_inherited: bool = False) -> Setting:
    return Setting("variable", text.partition("=")[0], text, is_inherited)


@dataclasses.dataclass
class Settings:
    passed: list[Setting] = dataclasses.field(default_factory=list)
    left_out: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # keys, by the reason

    def leave_out(self, setting: Setting, reason: str) -> None:
        self.left_out.setdefault(reason, []).append(setting.key)


def _objection(setting: Setting, has_file: bool, system: str) -> str:
    """Returns why the nodes can't get this setting, or ""."""
    for reason, names in _UNTESTABLE.items():
        if re.fullmatch(names, setting.name):
            return reason
    if _SECRET_NAME.search(setting.name) or _SECRET_VALUE.search(setting.text):
        return "it may hold a secret"
    if has_file and setting.form == "variable" and setting.key.startswith("ETCD_"):
        return "a node with a config file ignores ETCD_ variables"
    if has_file and setting.form == "flag" and system == "etcd":
        return "etcd with a config file ignores flags"
    return ""


def _read_file(named_by: Setting, system: str, settings: Settings) -> list[Setting] | None:
    try:
        syntax, entries = read_config(pathlib.Path(named_by.value).expanduser())
        if entries and syntax == "toml" and system == "etcd":
            raise ValueError("etcd takes only YAML")
    except (OSError, ValueError) as error:
        problem = f"can't read '{named_by.value}': {getattr(error, 'strerror', error)}"
        if not named_by.is_inherited:
            raise CannotRun(f"{named_by.key}: {problem}") from error
        settings.leave_out(named_by, problem)
        return None
    return [Setting(syntax, key, text, named_by.is_inherited) for key, text in entries.items()]


def gather(system: str, flags: list[str], variables: list[str], environment: Mapping[str, str]) -> Settings:
    """Refuses a flag or variable of the command line that can't be tested. Other such settings are left out."""
    prefixes = ("ETCD_",) if system == "etcd" else ("ETCD_", "RAFTKV_")
    given = [variable(f"{key}={value}", is_inherited=True) for key, value in sorted(environment.items())
             if key.startswith(prefixes) and value]
    given += [*map(variable, variables), *map(flag, flags)]
    settings = Settings()
    files = [each for each in given if each.name == "config-file"]
    in_file = _read_file(files[-1], system, settings) if files else None
    winners: dict[str, Setting] = {}
    for each in [*(in_file or []), *given]:
        if each not in files and (reason := _objection(each, in_file is not None, system)):
            if not each.is_inherited and not each.is_in_file:
                raise CannotRun(f"can't test {each.key}: {reason}. Leave it out")
            settings.leave_out(each, reason)
            continue
        if (earlier := winners.get(each.name)) and earlier.key != each.key:
            settings.leave_out(earlier, f"{each.key} overrides it")
        winners[each.name] = each
    settings.passed = [each for each in winners.values() if each not in files]
    return settings
