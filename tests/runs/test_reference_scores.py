"""Runs and studies compare their results with training on the pooled samples, and with nodes that share nothing."""

from __future__ import annotations

import contextlib
import json
from dataclasses import asdict
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import dump
from gossamer.job import Job
from gossamer.preparing import prepare
from gossamer.runs import study_references, studying
from gossamer.runs.metrics import reference_training
from gossamer.runs.metrics import references as training
from gossamer.runs.metrics.reference_training import choose_training
from gossamer.runs.metrics.simulating import final_weights
from tests.messages import mentions
from tests.study.small_study import Here

BASE: dict[str, Any] = {
    "experiment": {"name": "skewed", "seed": 1, "nodes": 4, "rounds": 4},
    "data": {"set": "breast_cancer", "partition": "labels", "labels_per_node": 1},
    "model": {"layers": [30, 2]},
    "train": {"batch": 8, "local_steps": 3, "lr": 0.2},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "ring"},
}
CASES = '[[case]]\nname = "slow"\nset = { "train.lr" = 1e-4 }\n[[case]]\nname = "usual"\n'


@pytest.fixture(autouse=True)
def in_this_process(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "_workers", lambda *_: contextlib.nullcontext(Here()))
    Path("e.toml").write_text(dump(BASE))


def study(*lines: str) -> gs.StudyResult:
    Path("s.toml").write_text("\n".join(["[study]", 'name = "s"', 'experiment = "e.toml"', "seeds = 1", *lines]))
    return gs.study("s.toml", out="out", show=False)


def test_the_pooled_node_has_each_sample_of_the_nodes_once_and_their_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    jobs: list[Job] = []
    monkeypatch.setattr(training, "final_weights", lambda job, threads, engine: jobs.append(job) or final_weights(job))
    done = gs.run(BASE, set={"data.samples_per_node": 60}, references=True, show=False)
    held = [row.tobytes() for x, _ in prepare(done.experiment).shards for row in x]
    ((pooled, _),) = jobs[-1].shards
    assert sorted(row.tobytes() for row in pooled) == sorted(set(held)) and len(pooled) < len(held) == 240
    assert jobs[-1].local_steps.tolist() == [12]
    assert done.references["pooled"] > 0.9


def test_a_run_trains_its_references_on_request(capfd: pytest.CaptureFixture[str]) -> None:
    faults = ["--set", "link.loss=0.1", "--set", "churn.away=0.1", "--set", "faults.liars=1"]
    assert main(["run", "e.toml", *faults, "--references", "--json", "--out", "run"]) == 0
    out, err = capfd.readouterr()
    references = json.loads(out)["references"]
    chosen = {f"train.{name}": value for name, value in asdict(choose_training(gs.check(BASE))).items()}
    alone = gs.run(BASE, set={"policy.name": "local", "schedule.policy": "cosine", **chosen}, show=False)
    assert references["alone"] == pytest.approx(alone.final_accuracy.mean()) and list(alone.references) == ["constant"]
    assert mentions(err, "pooled samples", "nodes alone") and gs.load("run").references == references
    assert Path("run/report.html").read_text("utf-8").count('class="reference"') >= 2


def test_a_study_shows_the_references_of_its_best_case_beside_its_results(capfd: pytest.CaptureFixture[str]) -> None:
    without = study("references = false", CASES)
    tables = [Path("out", name).read_bytes() for name in ("table.csv", "curves.csv")]
    assert without.references == {"": {}} and "pooled" not in str(without)
    done = study(CASES)
    assert done.references == {"": gs.run(BASE, references=True, show=False).references}
    assert [Path("out", name).read_bytes() for name in ("table.csv", "curves.csv")] == tables
    assert [place.name for place in done.ranking[""]] == ["usual", "slow"]
    for name in ("summary.md", "summary.svg", "report.html"):
        assert mentions(Path("out", name).read_text("utf-8"), "pooled samples", "nodes alone", "majority class")
    assert (
        Path("out/references.csv")
        .read_text("utf-8")
        .startswith("case,seed,pooled,alone,constant,optimizer,lr,weight_decay\nusual,1,0.")
    )
    assert main(["study", "s.toml", "--out", "out", "--json"]) == 0
    out, err = capfd.readouterr()
    assert json.loads(out)["situations"][0]["references"] == done.references[""]
    assert "(pooled samples)" in err and "training the baselines" not in err


def test_situations_that_differ_only_in_links_and_rates_share_references() -> None:
    found = study("[grid]", '"link.loss" = [0.0, 0.1]', '"train.lr" = [0.2, 50]', "[[case]]", 'name = "a"').references
    first, *others = found.values()
    assert others == [first] * 3 and first["pooled"] > 0.9
    assert len(list(Path("out/references").iterdir())) == 2  # One file has the settings, and one the scores.


def test_the_settings_are_chosen_without_the_test_samples(monkeypatch: pytest.MonkeyPatch) -> None:
    jobs: list[Job] = []
    monkeypatch.setattr(
        reference_training, "final_weights", lambda job, threads: jobs.append(job) or final_weights(job)
    )
    choose_training(experiment := gs.check(BASE))
    tests = {row.tobytes() for row in prepare(experiment).test_x}
    for job in jobs:
        validated, trained = ({row.tobytes() for row in x} for x in (job.test_x, job.shards[0][0]))
        assert validated and not validated & trained and not (validated | trained) & tests
    assert len({job.experiment.train.lr for job in jobs}) > 3


@pytest.mark.long
def test_a_pooled_reference_behind_the_nodes_gets_a_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    def is_warned(warnings: list[str]) -> bool:
        return any(mentions(text, "pooled training", "no limit") for text in warnings)

    longer = {"experiment.rounds": 34}  # A run of fewer than 100 steps is not judged.
    for pooled in (1.0, 0.1):
        monkeypatch.setattr(training, "_pooled_score", lambda *_, pooled=pooled: pooled)
        assert is_warned(gs.run(BASE, set=longer, references=True, show=False).warnings) == (pooled < 1)
    done = study('set = { "experiment.rounds" = 34 }')
    assert (
        is_warned(done.warnings) and is_warned([str(done)]) and is_warned([Path("out/report.html").read_text("utf-8")])
    )


def test_references_are_scored_on_the_samples_that_rank_the_cases() -> None:
    found = study('set = { "metrics.built_in" = ["local_test"] }').references[""]
    assert found["constant"] == 1.0 and found["alone"] > 0.95  # Each node is tested on its only class.


def test_a_study_survives_references_that_fail(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(study_references, "train_references", lambda *_: "the data is gone")
    done = study()
    assert done.references == {"": {}} and not done.failed and len(done.table["seed"]) == 1


@pytest.mark.long(after=1)
@pytest.mark.parametrize("metrics", ["[]", '["local_test"]'])
def test_a_trial_scores_the_nodes_that_missed_its_last_round(metrics: str) -> None:
    options = f'"churn.leave" = [{{ node = 1, from = 1, to = 4 }}], "metrics.built_in" = {metrics}'
    lines = ["references = false", f"set = {{ {options} }}", "[grid]", '"experiment.eval_every" = [1, 4]']
    (_, often), (trial, rarely) = study(*lines).ending.found
    assert rarely.score[-1].tolist() == often.score[-1].tolist()
    path = Path("out/trials", f"{trial.digest}.npz")
    with np.load(path) as arrays:
        older = {name: array for name, array in arrays.items() if name != "last_scores"}
    np.savez(path, **older)
    assert study(*lines).ending.found[1][1].score[-1].tolist() == often.score[-1].tolist()
