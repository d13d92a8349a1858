"""The outputs of a trained model keep their names when the labels are words."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.given_study import written_study
from tests.messages import mentions

OUTPUTS = ("open", "pointer", "close")  # Sorting moves all three, and is not its own inverse.
Y = np.arange(90) % 3
X = np.eye(3)[Y] + np.random.default_rng(0).normal(0, 0.05, (90, 3))
TRAINED = 4 * np.eye(3)
WEAK = [[4, 0, 0, 0], [0, 4, 0, 0], [0, 0, 4, 4], [0, 0, 0, 0]]  # It takes the last class for the third.
BIASES = (0.1, 0.0, -0.1)


@pytest.fixture(autouse=True)
def _in_scratch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def experiment(matrix: Any = TRAINED, biases: Any = BIASES, **data: Any) -> dict[str, Any]:
    return {
        "experiment": {"nodes": 2, "rounds": 1},
        "data": {"scaling": "none"} | (data if "file" in data else {"x": X, "y": np.array(OUTPUTS)[Y], **data}),
        "model": {"layers": np.shape(matrix)[::-1], "weights": np.concatenate([np.ravel(matrix), biases])},
        "train": {"batch": 4, "local_steps": 1, "lr": 1e-6},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "full"},
    }


def run(given: dict[str, Any], **options: Any) -> gs.Run:
    return gs.run(given, out="run", engine="numpy", show=False, **options)


def test_a_run_matches_the_outputs_says_so_and_resumes() -> None:
    with pytest.warns(gs.GossamerWarning) as caught:
        done = run(experiment())
    assert done.experiment.data.classes == OUTPUTS
    assert mentions(done.warnings, '["open", "pointer", "close"]') and "pointer" in str(caught[0].message)
    assert run(experiment(), resume=True, set={"experiment.rounds": 2}).rounds == 2


def test_the_labels_of_a_file_and_of_a_study_are_matched_too() -> None:
    np.savetxt("t.csv", np.column_stack([X, np.array(OUTPUTS)[Y]]), "%s", ",", header="a,b,c,label", comments="")
    assert gs.check(experiment(file="t.csv")).data.classes == OUTPUTS
    with written_study({"study": {"experiment": experiment()}}, Path("study")):
        (written,) = Path("study/given").glob("*/experiment.toml")
    assert gs.check(written).data.classes == OUTPUTS


def test_a_model_that_confuses_two_classes_is_refused_until_they_are_stated() -> None:
    confused = [[4, 0, 0], [0, 4, 4], [0, 4, 4]]
    with pytest.raises(gs.ExperimentError) as refused:
        run(experiment(confused))
    assert mentions(str(refused.value), "data.classes", "'close'", "'pointer'") and "'open'" not in str(refused.value)
    assert not Path("run").exists()
    assert gs.check(experiment(confused), set={"data.classes": OUTPUTS}).data.classes == OUTPUTS


def test_stated_classes_stand_with_a_warning_if_the_model_disagrees(capfd: pytest.CaptureFixture[str]) -> None:
    assert gs.check(experiment(classes=OUTPUTS[::-1])).data.classes == OUTPUTS[::-1]
    assert mentions(capfd.readouterr().err, 'suggest ["open", "pointer", "close"]')


@pytest.mark.parametrize(
    ("given", "warns"),
    [
        (experiment(TRAINED / 2, (0, 0, 0)), False),
        (experiment(TRAINED / 7, x=4 * X), False),
        (experiment(TRAINED / 5), True),
        (experiment(TRAINED[[2, 0, 1]]), False),
        (experiment(WEAK, (0.1, 0, 0, 0), x=np.eye(4).repeat(9, 0), y=np.repeat(list("abcd"), 9)), True),
        (experiment(y=(Y + 1) % 3), False),
        (experiment(y=((Y + 1) % 3).astype(str)), False),
    ],
    ids=[
        "new in Keras",
        "new in PyTorch",
        "hardly trained",
        "sorted",
        "sorted but for a weak class",
        "numbers",
        "digits",
    ],
)
def test_other_models_go_on_as_before(given: dict[str, Any], warns: bool, capfd: pytest.CaptureFixture[str]) -> None:
    assert gs.check(given).data.classes is None
    assert ("alphabetical" in capfd.readouterr().err) == warns


def test_one_large_bias_shows_that_a_model_with_small_weights_is_trained() -> None:
    assert gs.check(experiment(TRAINED / 7, (0.7, 0, 0), x=4 * X)).data.classes == OUTPUTS


def test_a_model_without_biases_is_matched_if_it_is_beyond_doubt() -> None:
    assert gs.check(experiment(2 * TRAINED, (0, 0, 0))).data.classes == OUTPUTS
