"""How boards are judged by what their traces say was so."""

from __future__ import annotations

from pathlib import Path

import numpy as np

from gossamer.fleet.scoring.score import judge
from gossamer.fleet.scoring.scoring import Answers, judge_boards
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.twin.boards import Event
from tests.fleet.image.test_front_models import MODEL
from tests.fleet.sensing import eye, fleet_of
from tests.messages import mentions


def test_what_happens_after_the_end_is_not_asked_of_a_board() -> None:
    """A shake of a second begins every 10 s; the board is stopped in the middle of the trace, and found them all."""
    ms = np.arange(0, 100_000, 100, dtype=np.uint32)
    truth = (ms // 1000 % 10 == 5).astype(np.uint8)
    nothing = np.zeros(len(ms), np.uint64)
    trace = Trace("0", ms, nothing[:, None].astype(np.int16), nothing == 0, nothing, truth, truth)
    answers = [Event(0, "W", at, (int(truth[at // 100 - 1]), 1.0, 1)) for at in range(1000, 50_001, 1000)]
    score = judge(trace, answers, 1000, 0, (25_000, 50_000), 0.5)
    assert (score.found, score.events, score.alarms) == (3, 3, 0)
    assert score.quiet_h > 0


def test_rows_without_a_truth_are_background_or_not_counted() -> None:
    """Only the fourth second is marked, and the board answers each of ten seconds rightly."""
    ms = np.arange(100, 10_001, 100, dtype=np.uint32)
    truth = np.where((ms > 3000) & (ms <= 4000), 1, NOBODY).astype(np.uint8)
    nothing = np.zeros(len(ms), np.uint64)
    trace = Trace("0", ms, nothing[:, None].astype(np.int16), nothing == 0, nothing, truth, truth)
    answers = [Event(0, "W", at, (int(at == 4000), 1.0, 1)) for at in range(1000, 10_001, 1000)]
    scores = [judge(trace, answers, 1000, background, (0, 10_000), 0.5) for background in (0, None)]
    assert [(score.right, score.windows) for score in scores] == [(10, 10), (1, 1)]


def test_a_run_that_ends_before_the_judged_pictures_says_so(tmp_path: Path) -> None:
    ms, nothing, truth = np.array([0, 90_000], np.uint32), np.zeros(2, np.uint64), np.zeros(2, np.uint8)
    trace = Trace("0", ms, nothing[:, None].astype(np.int16), nothing == 0, nothing, truth, truth)
    (score,) = judge_boards(fleet_of(tmp_path, MODEL, eye()), [trace], [Answers()], 20_000, 0.5)
    assert mentions(score.notes, "not scored", "5 to 20 s")
