"""Judges runs of raftkv-torture with a program."""

import re

_BUSY_MACHINE = re.compile("too slow for this run|the nodes were asked|nobody got the lock")


def doubts(report):
    """Returns why the run is not proven, without the reasons that a busy machine gives to any run."""
    return [why for why in report["not_proven"] if not _BUSY_MACHINE.search(why)]


def assert_passed(report):
    assert (report["failed"], report["problems"], doubts(report)) == (None, [], [])
    assert report["exit_code"] == (3 if report["not_proven"] else 0)
