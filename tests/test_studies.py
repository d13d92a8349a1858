"""The studies in `studies/`: what is committed of them comes out again, to the digit."""

from __future__ import annotations

import csv
import shutil
from pathlib import Path
from typing import Any

import pytest

from gossamer.errors import ExperimentError
from gossamer.runs import studying as _study
from gossamer.trials import Outcome, load_study, table

STUDIES = Path(__file__).parents[1] / "studies"
COMMITTED = sorted(path.parent.name for path in STUDIES.glob("results/*/table.csv"))
OF_CIFAR = [name for name in COMMITTED if name.endswith("_cifar")]  # whose images are not in the repository


def read(text: str) -> list[dict[str, str]]:
    return list(csv.DictReader(text.splitlines()))


def work(experiment: Any) -> int:
    return int(experiment.experiment.nodes * experiment.experiment.rounds * experiment.train.local_steps)


@pytest.mark.long
@pytest.mark.slow(after=3)
@pytest.mark.parametrize("name", [name for name in COMMITTED if name not in OF_CIFAR])
def test_the_least_run_of_a_study_comes_out_as_it_was_committed(name: str) -> None:
    study = load_study(STUDIES / f"{name}.toml")
    rows = read((STUDIES / "results" / name / "table.csv").read_text("utf-8"))
    assert len(rows) == len(study.trials)
    number, trial = min(enumerate(study.trials), key=lambda pair: work(pair[1].experiment))
    outcome = _study.run_trial(trial.experiment, trial.place)
    if isinstance(outcome, str) and "pip install" in outcome:
        pytest.skip(outcome)
    assert isinstance(outcome, Outcome), outcome
    (found,) = read(table([(trial, outcome.priced(trial.experiment))], study.target))
    rows[number].pop("digest"), found.pop("digest")  # of a version, which may have changed nothing here
    assert {name: found[name] for name in rows[number]} == rows[number]  # older tables have no seconds and joules


@pytest.mark.long
@pytest.mark.parametrize("name", OF_CIFAR)
def test_a_study_of_cifar_says_how_to_get_its_data_and_then_has_the_committed_runs(name: str, tmp_path: Path) -> None:
    shutil.copytree(STUDIES / "gist_setting", tmp_path / "gist_setting", ignore=shutil.ignore_patterns("cifar-10*"))
    path = Path(shutil.copy(STUDIES / f"{name}.toml", tmp_path))
    with pytest.raises(ExperimentError, match=r"download cifar-10-binary\.tar\.gz from https://") as caught:
        load_study(path)
    (problem,) = caught.value.problems
    Path(problem.where).parent.mkdir()
    Path(problem.where).write_bytes(bytes(3073))
    rows = read((STUDIES / "results" / name / "table.csv").read_text("utf-8"))
    assert [(trial.case, str(trial.seed)) for trial in load_study(path).trials] == [
        (r["case"], r["seed"]) for r in rows
    ]
