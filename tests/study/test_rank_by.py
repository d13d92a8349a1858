"""A study ranks by any recorded column. Expected values come from single runs, or from the callback's formula."""

from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.runs import studying
from gossamer.trials import load_study
from tests.messages import mentions
from tests.study.small_study import Here

EXPERIMENT = """
experiment = { name = "e", nodes = 3, rounds = 3 }
data = { set = "digits" }
model = { layers = [64, 10] }
train = { batch = 8, local_steps = 4, lr = 0.3 }
policy = { name = "dpsgd" }
topology = { kind = "ring" }
"""
CASES = """
[[case]]
name = "slow"
set = { "train.lr" = 0.01 }
[[case]]
name = "fast"
"""
CALLBACK = 'set = { "metrics.callback" = "measure.py:measure" }'
COUNTING = """from gossamer.rules import kept
from gossamer.rules.methods import Metropolis
class Counting(Metropolis):
    pace = kept(float, metric=True)
    def see_loss(self, loss):
        self.pace = self.rate
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "on_cores", lambda jobs: Here())
    Path("e.toml").write_text(EXPERIMENT)
    Path("counting.py").write_text(COUNTING)
    Path("measure.py").write_text(
        "def measure(view): return {'harm': -10 * view.experiment.train.lr * (view.round + 1)}"
    )


def written(*lines, cases=CASES):
    Path("s.toml").write_text("\n".join(['[study]\nname = "s"\nexperiment = "e.toml"\nseeds = 2', *lines, cases]))
    return Path("s.toml")


def study(*lines, **more):
    return gs.study(written(*lines, **more), show=False)


def values(result):
    return {place.name: place.value.mean for place in result.ranking[""]}


def runs(**options):
    return [gs.run("e.toml", set={"experiment.seed": n, **options}, out=f"run{n}", show=False) for n in (1, 2)]


@pytest.mark.parametrize(
    ("lines", "parts"),
    [
        (['rank_by = "macro_f1"'], ["slow, seed 1", "macro_f1", "metrics.built_in"]),
        (['rank_by = "test_los"'], ["did you mean 'test_loss'"]),
        (['rank_by = "found"'], ["only to fleets"]),
        (['rank_by = "harm"', CALLBACK], ["harm", "higher_is_better"]),
        (['rank_by = "paces"', 'set = { "policy.name" = "counting.py:Counting" }'], ["did you mean 'pace'"]),
        (['rank_by = "test_loss"', "higher_is_better = true"], ["lower test_loss is better"]),
        (['rank_by = "joules_to_target"'], ["study.target"]),
    ],
)
def test_a_column_that_cannot_rank_is_refused_before_any_trial(lines, parts):
    with pytest.raises(gs.ExperimentError) as refusal:
        load_study(written(*lines))
    assert mentions(str(refusal.value), "s.toml:5", "study.rank_by", *parts)


@pytest.mark.long
def test_a_callbacks_column_ranks_in_the_stated_direction():
    lowest = study('rank_by = "harm"', "higher_is_better = false", "target = -5", CALLBACK)
    assert [*values(lowest).items()] == [("fast", pytest.approx(-9)), ("slow", pytest.approx(-0.3))]
    assert lowest.table["rounds_to_target"][2:].tolist() == [2, 2] and lowest.references == {"": {}}
    assert mentions(lowest.latex(), "lower is better", "harm", "fast", "-9.000", "slow")
    assert mentions((lowest.folder / "report.html").read_text(), "harm against bytes", "Ranked by harm", "fast", "slow")
    assert gs.judge(lowest, target=-5, cases=["fast"]) and not gs.judge(lowest, target=-5)
    with pytest.raises(gs.GossamerError, match="scored by harm"):
        gs.judge(lowest, min_accuracy=0.1)
    highest = study('rank_by = "harm"', "higher_is_better = true", CALLBACK)
    assert [*values(highest)] == ["slow", "fast"]
    chart = (highest.folder / "summary.svg").read_text()
    assert mentions(chart, "slow", "<circle", "fast", ">-9<") and "nan" not in chart  # It is beyond the axis.


def test_a_column_that_the_callback_does_not_return_stops_the_study_after_one_trial():
    for _ in "running", "cached":
        with pytest.raises(gs.ExperimentError, match=r"s\.toml:5.*did you mean 'harm'"):
            study('rank_by = "harms"', "higher_is_better = true", CALLBACK)
        assert len(list(Path("runs/s-study/trials").iterdir())) == 1


@pytest.mark.long
def test_built_in_columns_and_those_of_the_rows_have_the_values_of_single_runs():
    metrics = 'set = { "metrics.built_in" = ["macro_f1"] }'
    fast = runs(**{"metrics.built_in": ["macro_f1"]})
    expected = {
        "macro_f1": [run.extra["macro_f1"][-1].mean() for run in fast],
        "macro_f1_worst": [run.extra["macro_f1"][-1].min() for run in fast],
        "train_loss": [run.columns["train_loss"][-1].mean() for run in fast],
        "test_loss": [run.columns["test_loss"][-1].mean() for run in fast],
        "frames_sent": [run.columns["frames_sent"].sum() for run in fast],  # The score decides this tie.
    }
    for name, by_seed in expected.items():
        result = study(f'rank_by = "{name}"', metrics)
        assert next(iter(values(result).items())) == ("fast", pytest.approx(np.mean(by_seed))), name
        assert result.table[name][2:] == pytest.approx(by_seed) and "accuracy" in result.table


@pytest.mark.long
def test_a_rules_metric_chooses_the_setting_of_a_case():
    head = 'rank_by = "pace"', "higher_is_better = false", 'set = { "policy.name" = "counting.py:Counting" }'
    result = study(*head, cases='[[case]]\nname = "tuned"\ngrid = { "train.lr" = [0.3, 0.01] }')
    assert result.settings[""] == {"tuned": {"train.lr": 0.01}} and values(result) == {"tuned": pytest.approx(0.01)}


@pytest.mark.long
def test_a_case_that_misses_the_target_with_one_seed_is_ranked_last(capsys):
    finals = sorted(float(run.accuracy.mean(axis=1).max()) for run in runs())
    cases = '[[case]]\nname = "once"\n[[case]]\nname = "later"\nset = { "experiment.rounds" = 12 }'
    result = study('rank_by = "rounds_to_target"', f"target = {np.mean(finals)}", cases=cases)
    assert [*values(result)] == ["later", "once"] and mentions(result.warnings, "once", "ranked last")
    assert main(["study", "s.toml"]) == 0
    assert mentions(capsys.readouterr().out, "rounds_to_target", "accuracy, %", "later", "once", "lower is better")


@pytest.mark.long
def test_a_trial_of_an_earlier_release_is_repeated_only_for_a_column_that_it_lacks(capsys):
    expected = values(study('rank_by = "test_loss"'))
    for path in Path("runs/s-study/trials").iterdir():
        with np.load(path) as arrays:
            former = {name: arrays[name] for name in arrays if name not in ("totals", "test_loss", "val_loss", "lr")}
        np.savez(path, **former)
    for name, cached in ("train_loss", 4), ("frames_lost", 4), ("test_loss", 0):
        assert main(["study", str(written(f'rank_by = "{name}"'))]) == 0
        assert f"4 runs, {cached} of them cached" in "".join(capsys.readouterr())
    assert values(study('rank_by = "test_loss"')) == expected


@pytest.mark.long
def test_free_running_nodes_reach_a_negative_target_and_get_figures():
    pytest.importorskip("matplotlib")
    Path("e.toml").write_text(EXPERIMENT.replace("rounds = 3", 'rounds = 3, pace = "free"'))
    result = study('rank_by = "harm"', "higher_is_better = false", "target = -5.9", CALLBACK)
    reached = result.table["rounds_to_target"]
    assert np.isnan(reached[:2]).all() and set(reached[2:]) <= {2, 3}
    assert min(line.get_ydata().min() for line in result.figure().axes[0].lines) == pytest.approx(-9)
