"""An experiment on a fleet's file starts from that fleet's weights, and trains and rehearses as its boards do."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.experiment import dump, load_experiment
from gossamer.fleet.as_data.tables import fleet_tables
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.learned_rows import row_checksum, write_learned_rows
from gossamer.fleet.image.samples_file import dump_samples
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.image.weights_file import Given
from gossamer.job import Job
from gossamer.preparing import prepare
from gossamer.record import read_run
from gossamer.report import read_bursts
from tests.archives import unpack
from tests.fleet.image.test_burst_plan import rounds_of
from tests.messages import mentions

STORED = Path(__file__).parents[2] / "stored"
FLEET = """name = "f"
[fleet]
classes = ["a", "b", "c"]
features = 2
scaling = "data"
traces = { test_file = "test.csv", untaught = 1 }
[model]
"""
CENTRES = {"a": (-32, 0), "b": (32, 0), "c": (0, 48)}  # As bytes, less 128.
SCALING = np.float32([[100, -20], [2, 0.5]])
# The hidden units are the positive and negative parts of x and y. The logits are -2x, 2x and 2y - 1.
WEIGHTS = np.float32([1, 0, -1, 0, 0, 1, 0, -1, 0, 0, 0, 0, -2, 2, 0, 0, 2, -2, 0, 0, 0, 0, 2, -2, 0, 0, -1])
COUNTS = {"a": 10, "b": 12, "c": 9}


def draw(counts: Mapping[str, int], seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Return rows as the boards store them, and their classes, which overlap."""
    names = np.repeat(list(counts), list(counts.values()))
    noise = np.random.default_rng(seed).integers(-40, 41, (len(names), 2))
    return (128 + np.array([CENTRES[name] for name in names]) + noise).astype(np.uint8), names


def values_of(rows: np.ndarray) -> np.ndarray:
    return (rows - 128.0) / SCALING[1] + SCALING[0]


def write_table(name: str, rows: np.ndarray, names: np.ndarray) -> None:
    lines = [f"{x},{y},{label}\n" for (x, y), label in zip(values_of(rows), names, strict=True)]
    Path(f"data/{name}.csv").write_text("x,y,label\n" + "".join(lines))


def write_project(*teachers: Mapping[str, int], options: str = "", **changes: object) -> Given:
    """Write the weights with some changes, the fleet with further options, a table per teacher, and the experiment."""
    Path("data").mkdir(exist_ok=True)
    for board, counts in enumerate(teachers):
        write_table(f"p{board}", *draw(counts, board))
    write_table("test", *draw(dict.fromkeys("abc", 60), 9))
    Path("fleet.toml").write_text(FLEET + "layers = [2, 4, 3]\n")
    given = Given.of_fleet(load_fleet("fleet.toml"), SCALING, WEIGHTS).with_outlines(*draw(dict.fromkeys("abc", 99), 8))
    given = replace(given, **{"trained_on": TrainedOn(COUNTS), **changes})
    Path("weights.npz").write_bytes(given.dumps())
    Path("fleet.toml").write_text(f'{FLEET}weights = "weights.npz"\n{options}')
    head = f'[experiment]\nname = "sim"\nseed = 1\nnodes = {len(teachers) + 1}\n'
    Path("sim.toml").write_text(f'{head}[data]\nfile = "fleet.toml"\n')
    return given


@pytest.fixture(autouse=True)
def _in_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def job(*overrides: str) -> Job:
    return prepare(load_experiment("sim.toml", overrides))


def rows_in(shard: tuple[np.ndarray, np.ndarray]) -> list[list[int]]:
    return sorted(shard[0].tolist())


def test_the_nodes_get_the_weights_and_their_scaling_unless_the_experiment_has_a_model() -> None:
    write_project({"a": 4, "b": 3}, {"c": 5}, options="outlines = false\n")
    taught = sorted(draw({"a": 4, "b": 3}, 0)[0].tolist())
    started = job()
    assert np.array_equal(started.given, WEIGHTS) and rows_in(started.shards[0]) == taught
    assert np.array_equal(started.interface().board_scaling, SCALING)
    assert mentions(started.warnings, "may not predict", "rehearse what their starting weights know")
    for override in "data.fleet_weights=false", "model.layers=[2, 5, 3]":
        blank = job(override)
        assert not blank.given.size and rows_in(blank.shards[0]) != taught
        assert "fleet_weights" not in blank.experiment.identity()["data"]
        assert mentions(blank.warnings, "may not predict", "data.fleet_weights")

    Path("best.toml").write_text(FLEET.removesuffix("[model]\n") + dump(fleet_tables(started.experiment)))
    best = load_fleet("best.toml")
    assert (best.rules.model.weights, best.bursts.declines_outlines) == ("weights.npz", True)

    write_project({"a": 4, "b": 3}, {"c": 5}, options="outlines = false\n", scaling=SCALING + 1)
    with pytest.raises(ExperimentError, match="the weights.* have changed"):
        prepare(started.experiment)


def test_stand_ins_have_the_boards_share_of_a_batch_and_the_answers_of_the_weights() -> None:
    given = write_project({"a": 20}, {"a": 12})
    lessons = {tuple(row) for row in draw({"a": 20}, 0)[0].tolist()}
    started = job()
    (x, y), (_, others), (_, untaught) = started.shards
    # Three outlines count as 96 samples beside 32, so 2,048 rows hold 25 times 20 lessons and their 60 stand-ins.
    assert (len(y), len(others), len(untaught)) == (2000, 42 * 48, 0)
    assert {tuple(row) for row in x[:500].tolist()} == lessons and not y[:500].any()
    assert started.round_plans.turns.evidence[:2] == pytest.approx(np.array([20, 12]) / 32)
    inputs = (x[500:] - 128.0) / 32
    odds = np.exp(np.column_stack([-2 * inputs[:, 0], 2 * inputs[:, 0], 2 * inputs[:, 1] - 1]))
    probabilities = odds / odds.sum(axis=1, keepdims=True)
    assert (y[500:] == odds.argmax(axis=1)).mean() == pytest.approx(probabilities.max(axis=1).mean(), abs=0.03)
    assert x[500:].mean(axis=0) == pytest.approx([128, 144], abs=4)
    assert x[500:].std(axis=0) == pytest.approx([35, 32], abs=4)  # Those of the centres and of the noise together.
    assert not mentions(started.warnings, "no node learns") and not mentions(started.warnings, "rehearse")
    assert len(job("data.validation=0.25").shards[0][1]) == 20 + 80  # The 24 rows that train have 4 stand-ins each.
    assert len(job("train.local_epochs=1").shards[0][1]) == 20

    # The weights are sure that this sample is an `a`, so it keeps its label only half of the time.
    Path("samples.npz").write_bytes(dump_samples(given, {"b": np.uint8([[0, 128]])}))
    write_project({"a": 20}, {"a": 12}, options='samples = "samples.npz"\n')
    x, y = job().shards[0]
    assert np.unique(x[500:], axis=0).tolist() == [[0, 128]] and y[500:].mean() == pytest.approx(0.5, abs=0.05)


@pytest.mark.parametrize("rehearses", [True, False])
def test_an_untaught_class_is_named_unless_it_is_rehearsed_and_an_untested_one_always(rehearses: bool) -> None:
    write_project({"a": 4, "b": 3}, options="" if rehearses else "outlines = false\n")
    write_table("test", *draw({"b": 5, "c": 6}, 9))
    absent = re.findall(r"no node (.*?);", "\n".join(job().warnings))
    assert absent == (["is tested on a"] if rehearses else ["learns c", "is tested on a"])


def test_rows_that_the_weights_have_learned_are_left_out_unless_there_are_no_others() -> None:
    given = write_project({"a": 4, "b": 3}, options="outlines = false\n", is_from_tables=True)
    rows, names = draw({"a": 4, "b": 3}, 0)
    checksums = list(map(row_checksum, values_of(rows), names, strict=True))
    for learned, taught in (2, rows[2:]), (7, rows):
        write_learned_rows(load_fleet("fleet.toml"), replace(given, rows=frozenset(checksums[:learned])))
        started = job()
        assert rows_in(started.shards[0]) == sorted(taught.tolist())
        assert mentions(started.warnings, "learn those rows again", "data.fleet_weights = false") == (learned == 7)


def test_weights_that_are_missing_or_unfit_name_the_way_on() -> None:
    write_project({"a": 4, "b": 3}, options="layers = [2, 4, 3]\n", classes=("a", "b", "x"), trained_on=TrainedOn())
    with pytest.raises(ExperimentError, match="other classes.*data.fleet_weights = false"):
        load_experiment("sim.toml")
    Path("weights.npz").unlink()  # The experiment may be the one that is to train them.
    assert load_experiment("sim.toml").model.weights is None
    Path("fleet.toml").write_text(FLEET)
    with pytest.raises(ExperimentError, match="has no model.weights"):
        load_experiment("sim.toml", ["data.fleet_weights=true"])


def test_nodes_refine_the_weights_without_dropout() -> None:
    dense = [{"kind": "dense", "width": 4, "activation": "relu"}, {"kind": "dense", "width": 3}]
    model = {"input": [1, 1, 2], "layers": [dense[0], {"kind": "dropout", "rate": 0.5}, dense[1]]}
    write_project({"a": 4, "b": 3}, model=model)
    assert load_fleet("fleet.toml").rules.model.layers[1].rate == 0.5
    assert load_experiment("sim.toml").model.layers[1].rate == 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("teachers", "counts", "level"),
    [
        (({"a": 20, "b": 11, "c": 30}, {"a": 15, "b": 13}), COUNTS, (0.7 - 0.5) / 0.35),  # 24 + 4 of `b`, beside 12
        (({"a": 40, "b": 30}, {"b": 13, "c": 30}), {}, 0),
        (({"a": 25}, {"a": 15}), COUNTS, 0),
    ],
    ids=["many lessons", "no counts", "one class"],
)
def test_the_experiment_trains_as_hard_and_scores_as_the_boards(teachers, counts, level, capsys) -> None:
    write_project(*teachers, trained_on=TrainedOn(counts))
    assert main(["run", "sim.toml", "--out", "run"]) == 0
    run, tried = read_run(Path("run")), gs.try_fleet("fleet.toml", show=False)
    last, burst = rounds_of(tried.folder, 0)[-1], run.experiment.burst
    assert (burst.gain, burst.decay) == pytest.approx((last.gain, last.decay), abs=1e-5)
    assert burst.gain == pytest.approx(1 + 2 * level) and run.experiment.train.local_steps == last.local_steps
    assert run.final_accuracy.mean() == pytest.approx(tried.accuracy, abs=0.03)
    parts = read_bursts(tried.folder)[0].parts
    assert run.cost.seconds == pytest.approx((parts[0].finished_ms - parts[0].joined_ms) / 1000, rel=0.2)
    sent = int(re.search(r"encrypt.* ([\d,]+)\n", capsys.readouterr().out)[1].replace(",", ""))
    assert sent == pytest.approx(sum(part.sent_bytes for part in parts.values()), rel=0.2)


def test_the_summary_says_that_a_lone_teacher_sends_less_and_does_not_blame_the_planned_period(capsys) -> None:
    write_project({"a": 40, "b": 30, "c": 30})
    assert main(["run", "sim.toml", "--set", "time.clock_mhz=10", "--out", "run"]) == 0
    out, err = capsys.readouterr()
    assert mentions(out, "only teacher", "just its result") and "round_every_s" not in err
    run = read_run(Path("run"))
    assert run.cost.seconds > 1.01 * run.rounds * run.experiment.time.round_every_s


def test_without_bursts_the_summary_says_nothing_of_the_bytes_on_boards(capsys) -> None:
    write_project({"a": 4, "b": 3}, {"c": 5}, options="bursts = false\n")
    assert main(["run", "sim.toml", "--set", "experiment.rounds=2", "--out", "run"]) == 0
    out = capsys.readouterr().out
    assert "bytes sent" in out and "encrypt" not in out and "only teacher" not in out


@pytest.mark.long
def test_a_run_resumes_with_the_start_that_it_began_with() -> None:
    unpack(STORED / "dropped-weights.tar.gz")
    assert 0 < read_run(Path("part")).rounds < read_run(Path("whole")).rounds
    with pytest.raises(RunError, match="cannot be resumed.*ignore the fleet's weights"):
        gs.run("sim.toml", out="part", resume=True, show=False)
    earlier = read_run(Path("whole")).tensor_crcs
    assert np.array_equal(gs.run("whole/experiment.toml", out="again", show=False).tensor_crcs, earlier)
    blank = {"data.fleet_weights": False}
    assert gs.run("sim.toml", set=blank, out="blank", stop_at=0.01, show=False).rounds < len(earlier)
    with pytest.raises(RunError, match="data.fleet_weights"):
        gs.run("sim.toml", set={"data.fleet_weights": True}, out="blank", resume=True, show=False)
    assert np.array_equal(gs.run("sim.toml", out="blank", resume=True, show=False).tensor_crcs, earlier)

    whole = gs.run("sim.toml", out="new", show=False)
    assert whole.experiment.data.fleet_weights
    assert gs.run("sim.toml", out="cut", stop_at=0.01, show=False).rounds < whole.rounds
    assert np.array_equal(gs.run("sim.toml", out="cut", resume=True, show=False).tensor_crcs, whole.tensor_crcs)
    assert np.array_equal(gs.run("new/experiment.toml", out="copy", show=False).tensor_crcs, whole.tensor_crcs)
