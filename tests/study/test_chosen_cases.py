"""`--case` selects what a study is judged by, for experiments and for fleets."""

import math
from types import SimpleNamespace

import pytest

from gossamer.errors import GossamerError
from gossamer.fleet.trial.study_verdict import judge_fleet_study
from gossamer.runs.judging.studies import check_study
from gossamer.runs.judging.thresholds import Thresholds
from gossamer.trials import load_study
from tests.study.small_study import write

MEANS = {
    "slow": {"accuracy": 0.75, "false_alarms_per_hour": 2.0},
    "fast": {"accuracy": 0.5, "false_alarms_per_hour": 3.0},
    "silent": {"accuracy": math.nan, "false_alarms_per_hour": 0.0},
}


def fleet_ending(*failed):
    trials = [SimpleNamespace(where="", case=case) for case in MEANS for _seed in range(2)]
    return SimpleNamespace(
        study=SimpleNamespace(name="doors", rank_by="accuracy", trials=trials),
        found=trials[len(failed) :],
        failed=failed,
        mean=lambda where, case, figure: SimpleNamespace(mean=MEANS[case][figure]),
    )


def test_a_tuned_case_is_chosen_by_its_own_name(tmp_path):
    cases = "[[case]]", 'name = "plain"', "[[case]]", 'name = "tuned"', 'grid = { "train.lr" = [0.1, 0.2] }'
    study = load_study(write(tmp_path, *cases))
    check_study(study, Thresholds(min_accuracy=0.5), ["plain", "tuned"])
    with pytest.raises(GossamerError, match="choose among 'plain', 'tuned'$"):
        check_study(study, Thresholds(min_accuracy=0.5), ["other"])
    with pytest.raises(GossamerError, match="no threshold"):
        check_study(study, Thresholds(), ["plain"])


def test_each_case_of_a_fleet_is_judged_once_by_its_means():
    verdict = judge_fleet_study(fleet_ending(), Thresholds(min_accuracy=0.75, max_false_alarms=2.0))
    assert [(check.name, check.passed) for check in verdict.checks] == [
        ("finished", True),
        ("slow: --min-accuracy", True),
        ("slow: --max-false-alarms", True),
        ("fast: --min-accuracy", False),
        ("fast: --max-false-alarms", False),
        ("silent: --min-accuracy", False),
        ("silent: --max-false-alarms", True),
    ]


def test_a_failed_trial_counts_even_if_the_chosen_case_passes():
    finished, chosen = judge_fleet_study(fleet_ending("a crash"), Thresholds(min_accuracy=0.7), ["slow"]).checks
    assert (finished.passed, chosen.passed) == (False, True)
    assert finished.message.splitlines() == ["5 of 6 runs finished", "a crash"]


def test_a_fleet_with_classes_has_no_error_to_limit():
    with pytest.raises(GossamerError, match="--target"):
        judge_fleet_study(fleet_ending(), Thresholds(target=1.0))
