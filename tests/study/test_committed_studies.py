"""The studies in `studies/`: what is committed of them comes out again, to the digit."""

from __future__ import annotations

import csv
import gzip
import re
import shutil
import struct
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.errors import ExperimentError
from gossamer.preparing import prepare
from gossamer.runs import studying as _study
from gossamer.trials import Outcome, Trial, load_study, table

STUDIES = Path(__file__).parents[2] / "studies"
COMMITTED = sorted(path.parent.name for path in STUDIES.glob("results/*/table.csv"))
OF_CIFAR = [name for name in COMMITTED if name.endswith("_cifar")]  # whose images are not in the repository
# Every new table of cycles changes the study of energy, so it comes first, among the cases that each commit runs.
REPEATED = ["energy", *(name for name in COMMITTED if name not in ("energy", *OF_CIFAR) and "tinygist" not in name)]


def read(text: str) -> list[dict[str, str]]:
    return list(csv.DictReader(text.splitlines()))


def work(experiment: Any) -> int:
    return int(experiment.experiment.nodes * experiment.experiment.rounds * experiment.train.local_steps)


@pytest.mark.long
@pytest.mark.slow(after=1)
@pytest.mark.parametrize("name", REPEATED)
def test_the_least_run_of_a_study_comes_out_as_it_was_committed(name: str) -> None:
    study = load_study(STUDIES / f"{name}.toml")
    rows = read((STUDIES / "results" / name / "table.csv").read_text("utf-8"))
    assert len(rows) == len(study.trials)
    number, trial = min(enumerate(study.trials), key=lambda pair: work(pair[1].experiment))
    outcome = _study.run_trial(trial.experiment, trial.place)
    if isinstance(outcome, str) and re.search(r"pip .*install ", outcome):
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


@pytest.fixture
def _tinygist_data(tmp_path: Path) -> None:
    """Their data is not in the repository, so random files of the same form stand in for it."""
    shutil.copytree(STUDIES / "tinygist", tmp_path / "tinygist", ignore=shutil.ignore_patterns("data"))
    data = tmp_path / "tinygist/data"
    data.mkdir()
    random = np.random.default_rng(1)
    for label in range(4):
        np.savetxt(data / f"{label}.csv", np.c_[random.integers(-99, 99, (500, 64)), [label] * 500], "%d", ",")
    for part, count in (("train", 2200), ("t10k", 10)):
        images = struct.pack(">4I", 0x803, count, 28, 28) + random.bytes(784) * count
        labels = struct.pack(">2I", 0x801, count) + bytes(range(10)) * (count // 10)
        (data / f"{part}-images-idx3-ubyte.gz").write_bytes(gzip.compress(images))
        (data / f"{part}-labels-idx1-ubyte.gz").write_bytes(gzip.compress(labels))


def committed_trials(name: str, runs: int, folder: Path) -> Sequence[Trial]:
    """Load a study beside the stand-ins, and check that its committed table has a row for each of its runs."""
    trials = load_study(Path(shutil.copy(STUDIES / f"{name}.toml", folder))).trials
    rows = read((STUDIES / "results" / name / "table.csv").read_text("utf-8"))
    assert len(trials) == runs
    assert [(trial.case, str(trial.seed)) for trial in trials] == [(row["case"], row["seed"]) for row in rows]
    return trials


@pytest.mark.long
@pytest.mark.usefixtures("_tinygist_data")
@pytest.mark.parametrize(("name", "runs"), [("tinygist_boards", 3 * 3), ("tinygist_private", 4 * 3)])
def test_the_studies_of_tinygists_figures_have_the_committed_runs(name: str, runs: int, tmp_path: Path) -> None:
    committed_trials(name, runs, tmp_path)


@pytest.mark.long
@pytest.mark.usefixtures("_tinygist_data")
@pytest.mark.parametrize(("task", "parameters", "classes"), [("mnist", 9550, {3, 4, 5}), ("gestures", 3460, {1, 2})])
def test_the_studies_of_tinygist_set_up_its_nodes(
    task: str, parameters: int, classes: set[int], tmp_path: Path
) -> None:
    for suffix, runs in (("_base", 2 * 3), ("_tuned", 9 * 5), ("", 3 * 5 * 3), ("_schedule", 6 * 5)):
        trials = committed_trials(f"tinygist_{task}{suffix}", runs, tmp_path)
    job = prepare(trials[0].experiment)
    _, y = job.shards[1]
    assert (job.starts.shape, len(y), set(y[100:])) == ((parameters, 10), 700, classes)
