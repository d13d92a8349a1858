"""A run says how good its result is: against a constant answer, whatever `eval_every` is, and when frames are lost."""

from __future__ import annotations

import json
import re
import zlib
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import dump, load_experiment
from gossamer.preparing import prepare
from gossamer.results.learning import learning_warnings
from gossamer.runs.metrics.last_scores import last_weights
from gossamer.runs.recovering import recover_weights
from tests.messages import mentions

BASE: dict[str, Any] = {
    "experiment": {"name": "quality", "seed": 1, "nodes": 4, "rounds": 4},
    "data": {"set": "breast_cancer"},
    "model": {"layers": [30, 2]},
    "train": {"batch": 4, "local_steps": 1, "lr": 0.1},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "full"},
}
ABSENT = {"churn.leave": [{"node": 1, "from": 3, "to": 4}, {"node": 2, "from": 1, "to": 4}]}


def run(out: Path, options: dict[str, Any], **sections: Any) -> gs.Run:
    return gs.run(BASE | sections, set=options, out=out, show=False, engine="numpy")


@pytest.mark.parametrize(
    ("task", "outputs", "targets", "expected"),
    [
        ("classification", 2, [1, 1, 1, 0], 0.75),
        ("regression", 1, [1.0, 1.0, 7.0, 7.0], 3.0),
        # Always answering the first label finds 3 of 4 labels with 4 answers. Answering both has an F1 of 8 / 12.
        ("multi_label", 2, [[1, 0], [1, 0], [1, 1], [0, 0]], 0.75),
        ("autoencoder", 2, [0, 0, 0, 0], 5**0.5),  # The two features have the variances 1 and 9.
    ],
)
def test_the_constant_answer_of_each_task(
    task: str, outputs: int, targets: list[Any], expected: float, tmp_path: Path
) -> None:
    x = np.array([[0, 0], [0, 6], [2, 0], [2, 6]] * 3, np.float32)
    arrays: dict[str, Any] = {"x": x, "y": np.array(targets * 3), "split": np.array(["test"] * 4 + ["train"] * 8)}
    np.savez(tmp_path / "data.npz", **arrays)
    data = {"file": str(tmp_path / "data.npz"), "split": "split", "scaling": "none"}
    done = run(tmp_path / "run", {"train.task": task, "experiment.rounds": 1}, data=data, model=[2, outputs])
    assert done.references == {"constant": pytest.approx(expected)}


def test_a_run_that_learns_nothing_says_so_everywhere(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    rows = (f"1.5,{int(k % 4 == 0)},{'test' if k < 40 else 'train'}" for k in range(80))
    (tmp_path / "flat.csv").write_text("level,label,part\n" + "\n".join(rows))
    sections = {
        "data": {"file": "flat.csv", "split": "part"},
        "model": {"layers": [1, 2]},
        "train": {"batch": 4, "local_steps": 25, "lr": 0.5},
    }
    (tmp_path / "flat.toml").write_text(dump(BASE | sections))
    assert main(["run", str(tmp_path / "flat.toml"), "--engine", "numpy", "--out", str(tmp_path / "a"), "--json"]) == 0
    out, err = capfd.readouterr()
    found = json.loads(out)
    assert found["references"] == {"constant": 0.75} and "majority class 0.7500" in err
    assert mentions(found["warnings"][-1], "majority class", "0.7500", "lower train.lr")
    assert gs.load(tmp_path / "a").warnings == found["warnings"]
    page = (tmp_path / "a/report.html").read_text("utf-8")
    assert "<span>majority class</span><strong>75" in page and found["warnings"][-1] in page


@pytest.mark.parametrize(
    ("means", "constant", "samples", "options", "words"),
    [
        ([0.3, 0.9, 0.88], 0.1, 400, {}, ()),
        ([0.1, 0.1, 0.105], 0.1, 400, {"train.lr": 1e-4}, ("majority class", "raise train.lr")),
        ([0.3, 0.9, 0.4], 0.1, 400, {}, ("collapsed", "0.9000", "round 1", "0.4000", "train.lr")),
        ([0.3, 0.9, 0.1], 0.1, 400, {"faults.liars": 1}, ("collapsed", "policy.robust")),
        ([0.6, 0.85, 0.65], 0.5, 20, {}, ()),  # A fall by four samples is noise.
        ([0.02, 0.04, 0.05], 0.01, 400, {}, ()),  # Five times chance is low, but it is a gain.
        ([0.99, 0.99, 0.99], 0.99, 100, {}, ()),  # One rare sample decides nothing.
        ([0.1, 0.1, 0.1], 0.1, 10, {}, ()),
        ([0.1, 0.1, 0.1], 0.1, 400, {"train.local_steps": 5}, ()),
        ([0.1, 0.1, 0.1], 0.1, 400, {"policy.name": "local", "data.partition": "dirichlet"}, ()),
        ([9.0, 4.0, 4.2], 10.0, 400, {"train.task": "regression"}, ()),
        ([12.0, 11.0, 10.0], 10.0, 400, {"train.task": "regression"}, ("RMSE", "predicting the mean")),
        ([9.0, 4.0, 8.0], 10.0, 400, {"train.task": "regression"}, ("RMSE", "collapsed", "4.000")),
    ],
)
def test_which_curves_get_a_warning(
    means: list[float], constant: float, samples: int, options: dict[str, Any], words: tuple[str, ...], tmp_path: Path
) -> None:
    (tmp_path / "e.toml").write_text(dump(BASE))
    overrides = [f"{key}={value}" for key, value in ({"train.local_steps": 50} | options).items()]
    experiment = load_experiment(tmp_path / "e.toml", overrides)
    found = learning_warnings(experiment, np.array(means)[:, None].repeat(4, axis=1), constant, samples)
    assert [mentions(text, *words) for text in found] == ([True] if words else [])


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("on", "task"), [("sim", "classification"), ("sim", "autoencoder"), ("host", "classification")]
)
def test_the_final_score_does_not_depend_on_eval_every(on: Any, task: str, tmp_path: Path) -> None:
    options = ABSENT | {"train.task": task, "model.layers": [30, 30 if task == "autoencoder" else 2]}
    often = run(tmp_path / "often", options)
    engine: Any = "numpy" if on == "sim" else "native"
    rarely = gs.run(BASE, on, set=options | {"experiment.eval_every": 2}, out=tmp_path / "r", engine=engine, show=False)
    assert rarely.score[1, 1] != often.score[2, 1] and np.isnan(rarely.score[:, 2]).all()
    expected = [often.score[3, 0], often.score[2, 1], often.score[0, 2], often.score[3, 3]]
    assert gs.load(rarely.folder).final_score.tolist() == expected
    assert rarely.warnings == []


@pytest.mark.long
def test_a_free_node_that_leaves_within_a_round_is_scored_as_it_last_reported(tmp_path: Path) -> None:
    options = {"experiment.pace": "free", "experiment.rounds": 40, "churn.absent": [{"node": 1, "leaves_s": 2.0}]}
    options["time.checkpoint_every"] = 1
    often, rarely = (
        gs.run(BASE, set=options | {"experiment.eval_every": every}, out=tmp_path / str(every), show=False)
        for every in (1, 40)
    )
    assert np.isnan(rarely.score[:, 1]).all() and not np.isnan(often.final_score[1])
    assert not np.isnan(rarely.final_score).any() and rarely.warnings == []


@pytest.mark.long
@pytest.mark.parametrize(
    ("reports", "phase"), [(0, "training"), (0, "merging"), (2, "training"), (2, "merging"), (3, "merging")]
)
def test_a_free_node_that_leaves_keeps_the_weights_that_it_last_reported(reports, phase, tmp_path):
    options = {"experiment.pace": "free", "experiment.rounds": 4}
    stayed = gs.run(BASE, set=options, out=tmp_path / "stayed", show=False)
    reported_s = [0.0, *stayed.at_s[:, 1].tolist()]
    leaves_s = reported_s[reports] + 1e-5 if phase == "training" else reported_s[reports + 1] - 1e-5
    options["churn.absent"] = [{"node": 1, "leaves_s": leaves_s}]
    left = gs.run(BASE, set=options, out=tmp_path / "left", show=False)
    assert left.columns["present"][:, 1].sum() == reports
    stored = np.load(left.folder / "weights.npy")
    assert [zlib.crc32(own.tobytes()) for own in stored.T] == left.columns["weights_crc"][-1].tolist()
    assert np.array_equal(recover_weights(left, prepare(left.experiment)), stored)


@pytest.mark.long
@pytest.mark.parametrize(("pace", "found"), [("lockstep", [1]), ("free", [])])
def test_only_a_run_in_lockstep_is_simulated_again_for_missing_weights(pace, found, tmp_path):
    done = gs.run(BASE, set={"experiment.pace": pace}, out=tmp_path, show=False)
    job, crcs = prepare(done.experiment), done.columns["weights_crc"]
    assert list(last_weights(job, [1], crcs, None)) == found
    assert np.array_equal(last_weights(job, [1], crcs, done.weights())[1], done.weights(1))
    assert last_weights(job, [1], crcs, done.weights() + 1) == {}


def test_an_older_run_names_the_nodes_that_were_not_tested(tmp_path: Path) -> None:
    done = run(tmp_path, ABSENT | {"experiment.eval_every": 2})
    older = {key: value for key, value in done.info.items() if key not in ("last_scores", "references")}
    (tmp_path / "run.json").write_text(json.dumps(older))
    (warning,) = gs.load(tmp_path).warnings
    assert mentions(warning, "nodes 1-2", "experiment.eval_every") and gs.load(tmp_path).references == {}


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    "fault", [{"link.loss": 0.2}, {"link.corruption": 0.2}, {"link.loss": 0.2, "link.duplication": 0.5}]
)
def test_the_share_of_messages_that_arrived_and_its_remedy(fault: dict[str, Any], tmp_path: Path) -> None:
    options = fault | {"experiment.nodes": 10, "experiment.rounds": 2, "link.mtu_bytes": 80}
    lossy = run(tmp_path / "lossy", options)
    (warning,) = lossy.warnings
    share = lossy.columns["messages_merged"].sum() / (10 * 9 * 2)
    said = re.search(r"about ([\d.]+) % of the messages.* link.mtu_bytes = (\d+)", warning)
    assert said and float(said[1]) == pytest.approx(100 * share, rel=0.15)
    assert run(tmp_path / "mended", options | {"link.mtu_bytes": int(said[2])}).warnings == []


def test_a_few_absences_do_not_look_like_broken_messages(tmp_path: Path) -> None:
    assert run(tmp_path, ABSENT | {"link.mtu_bytes": 64}).warnings == []


def test_a_test_set_of_one_class_is_warned_of(tmp_path: Path) -> None:
    rows = (f"{k % 7},{int(k >= 60)},{'test' if k >= 80 else 'train'}" for k in range(110))
    (tmp_path / "sorted.csv").write_text("level,label,part\n" + "\n".join(rows))
    data = {"file": str(tmp_path / "sorted.csv"), "split": "part"}
    done = run(tmp_path / "run", {"experiment.rounds": 20, "train.local_steps": 5}, data=data, model=[1, 2])
    assert any("same class" in warning for warning in done.warnings)
