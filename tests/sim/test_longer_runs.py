"""A finished run takes more rounds, and has the bits of the longer run."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

import gossamer as gs
from gossamer.record import read_events

TABLES: dict[str, Any] = {
    "experiment": {"nodes": 3, "rounds": 3, "eval_every": 2},
    "data": {"set": "breast_cancer"},
    "model": [30, 4, 2],
    "train": {"batch": 8, "local_steps": 2, "lr": 0.01, "optimizer": "adam"},
    "policy": {"name": "gist", "threshold": 9, "merge_momentum": 0.4},
    "topology": {"kind": "full"},
    "link": {"loss": 0.1},
}
LONGER = {"experiment.rounds": 7}


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("where", "options", "begins_at"),
    [
        ({"engine": "native"}, {}, 3),
        ({"engine": "numpy"}, {}, 3),
        ({}, {"model.node_init": "he", "churn.away": 0.3}, 3),
        ({}, {"experiment.pace": "free"}, 0),
        ({}, {"energy.battery_mah": 1.0}, 0),
        ({"on": "host"}, {}, 0),
    ],
)
def test_more_rounds_give_the_longer_run(where: dict[str, Any], options: dict[str, Any], begins_at: int) -> None:
    gs.run(TABLES, set=options, out="short", show=False, **where)
    longer = gs.run(TABLES, set=options | LONGER, out="short", resume=True, show=False, **where)
    whole = gs.run(TABLES, set=options | LONGER, out="whole", show=False, **where)
    assert longer.columns["weights_crc"].tolist() == whole.columns["weights_crc"].tolist()
    assert longer.is_finished and gs.load("short").experiment.experiment.rounds == 7
    assert (longer.weights() == whole.weights()).all()
    starts = [event["round"] for event in read_events(Path("short")) if event["event"] in ("started", "resumed")]
    assert starts == [0, begins_at]


@pytest.mark.parametrize("schedule", ["cosine", "by_length.py:ByLength"])
def test_a_schedule_that_knows_the_length_refuses_them(schedule: str) -> None:
    Path("by_length.py").write_text(
        "from gossamer.rules import Rules, f32\nclass ByLength(Rules):\n"
        "    def begin_round(self):\n        self.rate = self.first_rate / f32(self.rounds)\n"
    )
    tables = TABLES | {"schedule": {"policy": schedule}}
    gs.run(tables, out="short", engine="numpy", show=False)
    with pytest.raises(gs.GossamerError, match="depends on experiment.rounds.*node_weights"):
        gs.run(tables, set=LONGER, out="short", resume=True, show=False)
    assert gs.load("short").is_finished and gs.load("short").weights() is not None
