"""A label in every row of a signal teaches the right classes, and fills no flash."""

import numpy as np

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.recordings import TraceReader
from gossamer.fleet.traces.rows import NOBODY
from gossamer.spec.constants import Trouble
from tests.fleet.sharing import House

FLEET = """name = "runs"
[model]
bursts = true
layers = [10, 2]
[fleet]
classes = ["a", "b"]
labels = "state"
front = { kind = "raw", channels = 1, rate_hz = 10, window = 10, step = 5 }
"""


def lessons_of(folder, labels):
    """Read rows that are 100 ms apart; return each lesson's class, and the first and last time of its windows' ends."""
    (folder / "fleet.toml").write_text(FLEET)
    (folder / "0.csv").write_text("ms,x,label\n" + "".join(f"{100 * i},{i},{name}\n" for i, name in enumerate(labels)))
    (trace,) = TraceReader(load_fleet(folder / "fleet.toml")).read([folder / "0.csv"]).values()
    reach_ms = np.full(len(labels), 3000) if trace.said_ms is None else trace.said_ms
    rows = np.flatnonzero(trace.said != NOBODY)
    return [(trace.said[row], int(trace.ms[row]) - int(reach_ms[row]), trace.ms[row]) for row in rows]


def test_a_run_of_labels_names_each_window_inside_it_once(tmp_path):
    lessons = lessons_of(tmp_path, ["a"] * 40 + ["b"] * 30 + ["", "", "a", ""])
    assert lessons == [(0, 900, 2900), (0, 2901, 3900), (1, 4900, 6900), (0, 6901, 7200)]


def test_single_labels_still_reach_back_three_seconds(tmp_path):
    assert lessons_of(tmp_path, [""] * 39 + ["a", "a"] + [""] * 20) == [(0, 900, 3900), (0, 1000, 4000)]


def test_the_same_label_again_is_not_written_again(tmp_path):
    house = House(tmp_path, "bursts", sanitize=False)
    house.say("sectors", 4)
    house.on(0)
    house.teach(0, 1)
    for _ in range(700):  # So many records would fill the flash.
        assert house.say("label", 0, 1, 60_000) == ["0"]
        house.run(10)
    assert sum(record.kind == 1 for record in house.records(0)) == 1
    assert not house.state(0).trouble & Trouble.SAMPLES
    house.close()
