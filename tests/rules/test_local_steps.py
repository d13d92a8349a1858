"""Rounds whose number of steps comes from local epochs, or from an author's rules."""

from __future__ import annotations

import math
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer import twin_sim
from gossamer.errors import CoreError, ExperimentError, RunError
from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.rules import RulesError, load
from gossamer.spec.constants import PHASES, Block
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import build_image, pack_block, parse_image
from gossamer.timing import predict
from tests.conformance.test_equal import first_difference, prepare, run
from tests.messages import mentions
from tests.rules.test_learning import HEAD, METROPOLIS, crcs, job_of, rows_of, tables

UNEQUAL = {"set": "digits", "test_fraction": 0.01, "validation": 0.1, "partition": "dirichlet", "alpha": 0.3}
DROPOUT = {
    "input": [8, 8, 1],
    "layers": [{"kind": "flatten"}, {"kind": "dropout", "rate": 0.2}, {"kind": "dense", "width": 10}],
}
CHOOSING = """
class Turns(Rules):
    losses = kept(u32, metric=True)
    def begin_round(self):
        if (self.round + self.node) % 3 == 0:
            self.local_steps = 0
    def see_loss(self, loss): self.losses += 1

class Doubling(Mine):
    seen = kept(u32, metric=True)
    def begin_round(self):
        for i in range(self.local_steps): self.local_steps += 1
    def see_gradient(self): self.seen += 1
"""


def with_epochs(epochs: int, **changes: dict[str, Any]) -> dict[str, Any]:
    options = tables(**{"data": UNEQUAL, "model": {"layers": [64, 10]}, "policy": {"name": "local"}, **changes})
    return options | {"train": {"batch": 64, "local_epochs": epochs, "lr": 0.1}}


def choosing_job(folder: Path, **head: Any) -> Job:
    """Return a job with epochs, dropout, a schedule that skips rounds, and a policy that doubles the steps."""
    (folder / "mine.py").write_text(HEAD + METROPOLIS + CHOOSING)
    options = with_epochs(
        1,
        experiment={"nodes": 3, "rounds": 3, **head},
        policy={"name": "mine.py:Doubling"},
        schedule={"policy": "mine.py:Turns"},
    )
    return prepare(options | {"model": DROPOUT}, folder)


def steps_by_hand(job: Job, epochs: int) -> list[int]:
    return [math.ceil(epochs * (len(y) - len(y) // 10) / 64) for _, y in job.shards]


@pytest.mark.long
def test_a_node_with_epochs_ends_as_with_its_own_number_of_steps(tmp_path: Path) -> None:
    job = prepare(with_epochs(2, experiment={"nodes": 2}), tmp_path)
    expected, found = steps_by_hand(job, 2), crcs(run(job, "numpy", tmp_path))
    assert job.local_steps.tolist() == expected and expected[0] != expected[1]
    for node, steps in enumerate(expected):
        fixed = with_epochs(2, experiment={"nodes": 2}) | {"train": {"batch": 64, "local_steps": steps, "lr": 0.1}}
        assert crcs(run(prepare(fixed, tmp_path), "numpy", tmp_path))[node] == found[node]
    train = predict(job)[:, PHASES.index("train")]
    assert train[0] / train[1] == pytest.approx(expected[0] / expected[1], rel=0.01)


@pytest.mark.long
def test_chosen_steps_give_the_bits_of_the_same_number_in_the_experiment(tmp_path: Path) -> None:
    chosen = rows_of(tmp_path, METROPOLIS + "    def begin_round(self): self.local_steps += 3")
    assert crcs(chosen) == crcs(rows_of(tmp_path, METROPOLIS, train={"local_steps": 5}))
    assert [row["extra"] for row in chosen[1]] == [{"local_steps": 5}] * 4


def test_a_round_without_a_step_changes_no_weight_and_is_no_bad_round_for_adaloss(tmp_path: Path) -> None:
    rules = "    def begin_round(self): self.local_steps = u32(self.round == 0)"
    rows = rows_of(tmp_path, rules, experiment={"rounds": 5}, schedule={"policy": "adaloss", "patience": [0.2]})
    assert crcs(rows) == crcs(rows[:1])
    assert math.isnan(rows[-1][0]["train_loss"]) and rows[-1][0]["val_loss"] == rows[0][0]["val_loss"]
    assert rows[-1][0]["lr"] == np.float32(0.1) and not rows[-1][0]["diverged"]


@pytest.mark.long
def test_every_place_takes_the_same_steps(tmp_path: Path) -> None:
    job = choosing_job(tmp_path)
    rows = run(job, "numpy", tmp_path)
    for node, planned in enumerate(steps_by_hand(job, 1)):
        taken = [0 if (number + node) % 3 == 0 else 2 * planned for number in range(3)]
        assert [own[node]["extra"]["local_steps"] for own in rows] == taken
        assert (rows[-1][node]["extra"]["seen"], rows[-1][node]["extra"]["losses"]) == (sum(taken), 2)
    for place in ("native", "host"):
        assert first_difference(rows, run(job, place, tmp_path)) is None


@pytest.mark.long
def test_a_free_node_is_charged_for_the_steps_that_it_took(tmp_path: Path) -> None:
    def ended_s(rules: str, steps: int) -> float:
        changes = {
            "experiment": {"pace": "free"},
            "train": {"local_steps": steps},
            "time": {"checkpoint_every": 0, "clock_mhz": 80},
        }
        return float(run(job_of(tmp_path, rules, **changes), "native", tmp_path)[-1][0]["at_s"])

    rules = "    steps = option(u32, 40)\n    def begin_round(self): self.local_steps = self.steps"
    assert ended_s(rules, 10) == pytest.approx(ended_s(rules, 40), rel=0.01)
    assert ended_s(rules.replace("40", "0"), 40) < ended_s(rules, 40) / 2


@pytest.mark.long(after=1)
@pytest.mark.parametrize("place", ["numpy", "native"])
def test_too_many_steps_stop_the_run_at_their_line(place: str, tmp_path: Path) -> None:
    job = job_of(tmp_path, "    def begin_round(self):\n        self.local_steps += 65535")
    with pytest.raises(CoreError, match=r"mine\.py:4.*local_steps"):
        run(job, place, tmp_path)


@pytest.mark.long
def test_only_begin_round_sets_the_steps_and_a_class_keeps_its_own_of_that_name(tmp_path: Path) -> None:
    (tmp_path / "late.py").write_text(HEAD + "    def share(self): self.local_steps = 1")
    with pytest.raises(RulesError, match="local_steps; begin_round can"):
        load("late.py:Mine", tmp_path)
    own = "    local_steps = kept(u32)\n    def begin_round(self): self.local_steps = 0"
    assert crcs(rows_of(tmp_path, own)) == crcs(rows_of(tmp_path, "    def begin_round(self): pass"))


def test_an_override_of_steps_or_epochs_replaces_the_other(tmp_path: Path) -> None:
    prepare(with_epochs(2), tmp_path)
    path = tmp_path / "experiment.toml"
    train = load_experiment(path, ["train.local_steps=7"]).train
    assert (train.local_steps, train.local_epochs) == (7, None)
    with pytest.raises(ExperimentError) as caught:
        load_experiment(path, ["train.local_steps=7", "train.local_epochs=3"])
    assert mentions(str(caught.value), "train.local_epochs", "train.local_steps")


@pytest.mark.parametrize(("train", "named"), [({}, "train.local_steps"), ({"local_epochs": 60000}, "65,535")])
def test_no_length_of_a_round_or_too_many_steps_are_refused(train: dict[str, int], named: str, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError) as caught:
        prepare(with_epochs(1) | {"train": {"batch": 4, "lr": 0.1, **train}}, tmp_path)
    assert named in str(caught.value) and "local_epochs" in str(caught.value)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("contents", [b"", bytes(4), b"\0\0\1\0", b"\1" + bytes(7)])
def test_both_readers_refuse_a_wrong_block_of_epochs(contents: bytes, tmp_path: Path) -> None:
    job = prepare(tables(policy={"name": "local"}), tmp_path)
    image = build_image(job.config, job.test_x, job.test_y, behind=pack_block(Block.EPOCHS, contents))
    with pytest.raises(MalformedError, match="EPOCHS"):
        parse_image(image)
    with pytest.raises(RunError), twin_sim.open_place(replace(job, image=image), "sim", "native", tmp_path) as place:
        place.start(0)
