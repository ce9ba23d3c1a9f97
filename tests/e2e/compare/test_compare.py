"""Random sequences of every call get the same answers in every set-up, and from etcd. `make compare` tries more."""

import itertools
import re
import shutil

import pytest
from compare import generator, run, setups
from compare.etcd_differences import DIFFERENCES
from compare.partial_calls import PARTIAL_CALLS
from harness.cluster import REPO
from harness.tiers import unavailable

pytestmark = [pytest.mark.raftkv_only, pytest.mark.insecure("has set-ups of its own")]

SEEDS = range(6)  # Six in a row use each method, and each route to each set-up.


@pytest.mark.journey
@pytest.mark.deadline(120)
def test_every_set_up_gives_the_same_answers():
    """`make test` does not install etcd's server, but uses one that is there."""
    tally = run.Tally()
    with setups.running(shutil.which("etcd")) as targets:
        run.check_that_all_methods_are_known(targets[0])
        for seed in SEEDS:
            run.check_seed(targets, seed, tally)
        for target in targets:
            if target.set_up.rate_limit:
                assert any(node.metric("raftkv_rate_limit_delayed_total") for node in target.cluster.nodes)
    print(tally)
    assert tally.answered == generator.METHODS.keys()
    never_succeeded = tally.answered - tally.succeeded - PARTIAL_CALLS.keys()
    assert not never_succeeded, "the arguments are never valid, which shows little"


@pytest.mark.deadline(120)
def test_etcd_gives_the_same_answers():
    with setups.running(shutil.which("etcd") or unavailable("etcd is not installed"), setups.SET_UPS[:1]) as targets:
        for seed in range(6, 18):
            run.check_seed(targets, seed, run.Tally())


def test_a_mismatch_is_shrunk_and_can_be_replayed(monkeypatch):
    """A set-up whose quota is too small stands in for a fault."""
    monkeypatch.setattr("compare.own_rules.KEYS_MAX", 2)
    with setups.running(None, (setups.SET_UPS[0], setups.SET_UPS[-1])) as targets:
        with pytest.raises(run.Differs, match="quota exceeded") as first:
            run.check_seed(targets, 0, run.Tally())
        steps = re.search(r"replay: make compare SEED=0 STEPS=([\d,]+)", str(first.value))[1].split(",")
        assert len(steps) <= 5
        with pytest.raises(run.Differs, match="quota exceeded"):
            run.check_seed(targets, 0, run.Tally(), set(map(int, steps)))


@pytest.mark.journey
def test_any_two_features_meet_in_every_combination():
    cases = [{**vars(set_up), **vars(setups.route_of(number, seed))}
             for number, set_up in enumerate(setups.SET_UPS) for seed in SEEDS]
    for one, other in itertools.combinations(cases[0], 2):
        missing = (set(itertools.product({case[one] for case in cases}, {case[other] for case in cases}))
                   - {(case[one], case[other]) for case in cases})
        assert missing == ({(False, True)} if (one, other) == ("three_members", "to_follower") else set()), (one, other)


@pytest.mark.journey
def test_the_manual_has_each_difference_from_etcd():
    page = " ".join((REPO / "docs/use/differences-from-etcd.md").read_text().split())
    assert [each.words for each in DIFFERENCES if not each.before and each.words not in page] == []


@pytest.mark.journey
def test_the_lists_name_only_methods_that_exist():
    named = {*PARTIAL_CALLS, *(name for each in DIFFERENCES for name in each.methods)}
    assert [name for name in named if not any(method.startswith(name) for method in generator.METHODS)] == []
