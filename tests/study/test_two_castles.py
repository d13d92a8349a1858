"""The study of two castles has the defences and the results of its paper's authors."""

import csv
from pathlib import Path

import numpy as np
import pytest
from scipy import stats

import gossamer as gs
from gossamer.experiment import load_experiment
from gossamer.preparing import prepare
from gossamer.runs.studying import run_trial
from gossamer.trials import load_study

STUDIES = Path(__file__).parents[2] / "studies"
EXPERIMENT = STUDIES / "two_castles/experiment.toml"
OPPOSITE = [6, 10, 7, 11, 8, 9, 0, 2, 4, 5]  # The one node that each honest node is not linked to.
ATTACKS = ("sign flipping", "isolation", "ALIE")
# The accuracies in % that the authors' program reaches with seed 1 (benchmarks/two_castles.py).
THEIRS = {
    "mean": (42.63, 10.00, 89.28),
    "median": (72.51, 46.87, 79.87),
    "trimmed mean": (60.87, 15.82, 65.79),
    "clipping": (10.00, 65.13, 66.98),
    "IOS": (89.18, 88.98, 79.32),
}
# Rounding moves these cells by points, so they are compared with pixels from 0 to 1, where the program reaches this.
UNSTABLE = {("mean", "sign flipping"): 62.39, ("median", "isolation"): 19.95, ("clipping", "ALIE"): 86.02}


def clipped(own, others, liars):
    return own + sum((x - own) / max(1, np.linalg.norm(x - own) / 2.6) for x in others) / 11


def scissored(own, others, liars):
    for _ in range(liars):
        centre = np.mean([own, *others], axis=0)
        others = sorted(others, key=lambda x, centre=centre: np.linalg.norm(x - centre))[:-1]
    return np.mean([own, *others], axis=0)


DEFENCES = {
    "Mean": lambda own, others, liars: np.mean([own, *others], axis=0),
    "Median": lambda own, others, liars: np.sort([own, *others], axis=0)[5],
    "TrimmedMean": lambda own, others, q: (own + (10 - 2 * q) * stats.trim_mean(others, q / 10)) / (11 - 2 * q),
    "Clipping": clipped,
    "Ios": scissored,
}


@pytest.mark.long(after=1)
@pytest.mark.parametrize("name", DEFENCES)
def test_a_defence_follows_its_equation(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    options = {
        "experiment.rounds": 1,
        "data.set": "digits",
        "data.samples_per_node": 32,
        "model.layers": [64, 10],
        "train.lr": 1e-30,
        "schedule.floor": 1e-30,
        "policy.name": f"{EXPERIMENT.with_name('defences.py')}:{name}",
        "faults.attack": "sign_flipping",
    } | ({"policy.tau": 2.6} if name == "Clipping" else {})  # Some of the distances are above it, and some below.
    run = gs.run(EXPERIMENT, set=options, engine="numpy", show=False)
    starts = prepare(run.experiment).starts.T.astype(np.float64)
    for node, opposite in enumerate(OPPOSITE):
        honest = [starts[other] for other in range(10) if other not in (node, opposite)]
        lies = [-np.mean([starts[node], *honest], axis=0)] * (10 - len(honest))
        assert run.weights(node) == pytest.approx(DEFENCES[name](starts[node], honest + lies, len(lies)), abs=1e-6)


def test_each_honest_node_has_one_digit():
    job = prepare(load_experiment(EXPERIMENT, ["data.set=digits", "data.samples_per_node=99", "model.layers=[64, 10]"]))
    assert [set(y) for _, y in job.shards[:10]] == [{digit} for digit in range(10)]


def test_the_committed_results_agree_with_the_authors_program():
    rows = csv.DictReader((STUDIES / "results/two_castles/table.csv").read_text("utf-8").splitlines())
    ours = {(row["case"], row["situation"]): 100 * float(row["accuracy"]) for row in rows if row["seed"] == "1"}
    for case, accuracies in THEIRS.items():
        for attack, accuracy in zip(ATTACKS, accuracies, strict=True):
            if (case, attack) not in UNSTABLE:
                assert ours[case, attack] == pytest.approx(accuracy, abs=1 if case == "median" else 0.3)


@pytest.mark.long
@pytest.mark.parametrize(("case", "attack"), [("clipping", "isolation"), *UNSTABLE])
def test_a_trial_agrees_with_the_authors_program(case, attack):
    trials = load_study(STUDIES / "two_castles.toml").trials
    trial = next(trial for trial in trials if (trial.case, trial.where) == (case, attack))
    experiment, wanted = trial.experiment, THEIRS[case][ATTACKS.index(attack)]
    if (case, attack) in UNSTABLE:
        experiment = experiment.model_copy(update={"data": experiment.data.model_copy(update={"set": "mnist"})})
        wanted = UNSTABLE[case, attack]
    outcome = run_trial(experiment, trial.place)
    if isinstance(outcome, str) and "install " in outcome:
        pytest.skip(outcome)
    assert 100 * outcome.figures(None)["accuracy"] == pytest.approx(wanted, abs=0.1)
