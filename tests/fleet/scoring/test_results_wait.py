"""`fleet try` tests rows only once the boards have their results, and runs a sketch's boards on its radio."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.esp_idf.sdkconfig import INBOX, OPEN_FRAMES, sketch_radio_options
from gossamer.fleet.scoring.results_wait import Results, after_lessons, postponed
from gossamer.fleet.scoring.score_table import score_notes
from gossamer.fleet.traces.board import Trace, trace_of
from gossamer.fleet.traces.rows import blank_rows
from gossamer.fleet.trial.request import SURE
from gossamer.fleet.trial.trial import Tried, TryRequest, try_boards
from gossamer.fleet.twin.radio.espnow import REASSEMBLY, RadioReport
from gossamer.spec.constants import BurstEvent
from tests.fleet.runtime.test_rows import LIMITED, rows_at, write_fleet
from tests.messages import mentions

JOINED, FINISHED, ADOPTED = BurstEvent.JOINED, BurstEvent.FINISHED, BurstEvent.ADOPTED


def trace(lesson_ms: int | None = None) -> Trace:
    rows = blank_rows(3, 1)
    rows["ms"] = lesson_ms or 0, 90_000, 90_100
    if lesson_ms is not None:
        rows["said"][0] = 1
    return trace_of("", rows, tested_from_ms=90_000)


def results_after(*notes: tuple[int, int, int, int]) -> Results:
    """Boards 0 and 1 are taught until 2 and 5 s, board 2 is untaught, and board 3 is out of their reach."""
    results = Results([trace(2000), trace(5000), trace(), trace()], [[0, 1, 2], [3]])
    for note in notes:
        results.see(*note)
    return results


def burst(number: int, from_ms: int) -> list[tuple[int, int, int, int]]:
    joins = [(board, from_ms, JOINED, number) for board in (0, 1)]
    ends = [(board, from_ms + 20_000, FINISHED, number) for board in (0, 1)]
    return [*joins, *ends, (2, from_ms + 21_000, ADOPTED, number)]


def test_only_the_test_rows_are_postponed() -> None:
    later = postponed(trace(5000), 7000)
    assert (later.ms.tolist(), later.ms.dtype, later.tested_from_ms) == ([5000, 97_000, 97_100], np.uint32, 97_000)


def test_traces_without_lessons_follow_the_last_lesson_of_any_other() -> None:
    early, late, untaught = (replace(trace(ms), tested_from_ms=None) for ms in (2000, 5600, None))
    ordered = after_lessons([late, untaught, early])
    assert [(int(one.ms[0]), one.tested_from_ms) for one in ordered] == [(ms, 55_000) for ms in (5600, 55_000, 2000)]
    assert [after_lessons(traces) for traces in ([early, late], [untaught], [trace(2000), trace()])] == [None] * 3


@pytest.mark.parametrize(
    ("notes", "until_ms", "causes"),
    [
        (burst(1, 15_000), 39_000, {}),
        ([*burst(1, 15_000), (2, 38_000, BurstEvent.MEANS, 2)], 39_000, {}),
        (burst(1, 4000), 55_000, {}),  # It began before the last lesson, so another may follow.
        ([*burst(1, 4000), *burst(2, 30_000)[:-1]], 170_000, {2: "did not arrive"}),
        ([], 125_000, dict.fromkeys(range(3), "two classes")),
    ],
)
def test_the_wait_ends_and_names_what_is_missing(notes: list, until_ms: int, causes: dict[int, str]) -> None:
    results = results_after(*notes)
    assert results.are_awaited(until_ms - 1) and not results.are_awaited(until_ms)
    missing = results.missing()
    assert list(missing) == [*causes, 3] and mentions(missing[3], "fleet.trial.reach")
    assert all(cause in missing[board] for board, cause in causes.items())


def test_a_burst_is_awaited_while_any_board_trains() -> None:
    results = results_after(*burst(1, 15_000), (1, 40_000, JOINED, 2))
    assert results.are_awaited(10**7) and "did not end" in results.missing()[1]


def test_a_sketch_is_not_told_to_change_buffers_that_are_fixed() -> None:
    options = sketch_radio_options()
    assert (options.is_on, options.inbox, options.open_frames) == (True, 12, 4)
    sizes = {INBOX: 12, OPEN_FRAMES: 4, REASSEMBLY: 2}
    report = RadioReport(options, 9, {INBOX: 1}, sizes, sizes | {INBOX: 13}, 1.0)
    assert mentions(str(report.fix), "smaller model")
    assert replace(report, messages=51).fix is None
    assert replace(report, needed=sizes | {REASSEMBLY: 3}).fix == "set reassembly = 3 under [link]"


def tried(folder: Path, *overrides: str) -> tuple[Tried, list[int]]:
    """Return a trial whose test rows are planned for 2 s after the lessons, and the ends that it announces."""
    fleet = write_fleet(folder, LIMITED, near=rows_at(0), other=rows_at(0), test=rows_at(0))
    request = TryRequest(fleet.path, ["fleet.trial.timed=true", *overrides], None, None, None, None, folder / "o", SURE)
    ends_ms: list[int] = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gossamer.fleet.image.row_tables._settle_ms", lambda *_: 2000)
        return try_boards(request, print, lambda event, fleet: None, ends_ms.append), ends_ms


def test_rows_wait_for_a_result_that_comes_later_than_predicted(tmp_path: Path) -> None:
    found, (planned_ms, end_ms) = tried(tmp_path)
    assert [(score.right, score.windows, score.lacks_result) for score in found.scores] == [(10, 10, False)] * 3
    assert 10_000 < end_ms - planned_ms < 75_000
    assert found.radio is not None and found.radio.options.is_on and found.radio.messages


@pytest.mark.long
def test_a_board_without_a_result_is_named_and_no_option_is_blamed(tmp_path: Path) -> None:
    found, _ = tried(tmp_path, "fleet.trial.reach=[[0,1]]")
    assert [score.right for score in found.scores] == [10, 10, 0]
    [warning] = [line for line in score_notes(found.fleet, found.scores) if line.startswith("warning")]
    assert mentions(warning, "board 2", "fleet.trial.reach")
