"""Boards without vectors train without room for the gradient; a replay, by nodes that have it, gives the same bits."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin import boards
from gossamer.native import CHECKED
from gossamer.spec.constants import Note
from gossamer.spec.messages import Metrics
from tests.fleet.sensors import APP, notes_of, parts_of, write_fleet

pytestmark = pytest.mark.long

DIVERGES = "train.lr=1e30"


@pytest.fixture(scope="module")
def program() -> Path:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(boards, "FAST", (*CHECKED, "-DGS_LANES=1"))
        return boards.build_board(APP)


@pytest.mark.slow(after=2)
@pytest.mark.parametrize(
    "sets",
    [
        "model.layers=[17,2] train.batch=1",
        "model.layers=[17,9,1,6,2] train.batch=7",
        "model.layers=[17,65,2] train.batch=65",
        'model.input=[1,1,17] model.layers=[{kind="dense",width=5},{kind="dense",width=2}]',  # no ReLU
        DIVERGES,
        # These keep the gradient.
        "train.momentum=0.9",
        "train.weight_decay=0.01",
        "train.optimizer=adam",
        "policy.name=topk",
        "policy.name=dpsgd policy.robust=clipped",
    ],
)
def test_every_round_has_the_bits_of_a_plain_node(sets: str, program: Path, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 50, labelled=(0, 1))
    _, *parts = parts_of(file, tmp_path, "fleet.round_every_s=5", *sets.split())
    with boards.Air(program, *parts) as air:
        list(air.run(50_000))
    reports = [Metrics.parse(data).words for data in notes_of(tmp_path / "0", Note.REPORT)]
    assert any(words["train_loss"] and words["messages_merged"] for words in reports)
    assert any(words["diverged"] for words in reports) == (sets == DIVERGES)
    assert [(board.rounds > 5, board.difference) for board in replay(FleetFolder.read(tmp_path))] == [(True, None)] * 2
