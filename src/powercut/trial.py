"""Tries the user's settings on the host, where a node that can't work with them fails in seconds, not minutes."""

import pathlib
import re
import tempfile

from . import load
from .judge import Failure
from .kit import Kit
from .nodes import HostNodes, Node, random_address
from .processes import CannotRun
from .settings import Setting, Settings

_IGNORED = re.compile("has no effect|name no flag|unrecognized environment variable")


def _try(kit: Kit, program: str, settings: list[Setting], scratch: pathlib.Path) -> tuple[str, list[str]]:
    """Returns what has gone wrong, or "", and the lines of the node's log."""
    node, problem = Node(program, random_address(), 1, 1, [], settings), ""
    with tempfile.TemporaryDirectory(dir=scratch) as folder:
        try:
            with HostNodes(kit, pathlib.Path(folder)) as host:
                host.start(node)
                host.wait_for(node, "start", "/health")
                host.wait_for(node, "take the test's largest write", *load.request_of(load.LARGEST_STEP), seconds=3)
        except Failure as failure:
            # The node names its own copy of the config file, which has other line numbers.
            problem = re.sub(rf"{re.escape(folder)}/\w+\.conf(: line \d+)?", "the config file", str(failure))
        log = pathlib.Path(folder, f"{node.name}.log").read_text(errors="replace").splitlines()
    # etcd follows its complaint about a flag with a page of help.
    return log[0] if problem and "Usage:" in log else problem, log


def _is_ignored(setting: Setting, log: list[str]) -> bool:
    # What follows "no effect" or "nearest" may recommend other flags.
    subjects = [re.split("no effect|nearest", line)[0] for line in log if _IGNORED.search(line)]
    return bool({setting.key, f"--{setting.name}"} & set(re.findall(r"[\w-]+", " ".join(subjects))))


def try_settings(kit: Kit, program: str, settings: Settings, scratch: pathlib.Path) -> None:
    """Leaves out the settings that the node says it ignores, and the inherited ones with which it fails."""
    if not settings.passed:
        return
    problem, log = _try(kit, program, settings.passed, scratch)
    if problem:
        inherited = [each for each in settings.passed if each.is_inherited]
        settings.passed = [each for each in settings.passed if not each.is_inherited]
        problem, log = _try(kit, program, settings.passed, scratch)
        if problem:
            raise CannotRun(f"{program} fails with these settings, before any cut: {problem}")
        for each in inherited:
            problem, more = _try(kit, program, [*settings.passed, each], scratch)
            if problem:
                settings.leave_out(each, f"{program} does not start with it, or refuses the test's writes")
            else:
                settings.passed.append(each)
                log += more
    for each in [each for each in settings.passed if _is_ignored(each, log)]:
        settings.passed.remove(each)
        settings.leave_out(each, f"{program} says that it ignores this")
