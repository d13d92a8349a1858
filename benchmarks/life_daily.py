"""The cases of benchmarks/life.py that measure the pace of a fleet: seconds to a result, airtime and flash wear."""

from __future__ import annotations

from collections.abc import Callable, Mapping

import numpy as np
from life_fleet import BURST_S, TEACH, Boards, Project, Rows, running
from life_tables import Figures, Setting, by_class, dealt

CROWD = 16
SLOW_ROWS = 600
LABELLED_HOURS = 24
CORRECTIONS = 4
OBEYED_LIMIT_S = 4000
SINGLES, SINGLE_BOARDS, SINGLE_PAUSE_S = 350, 8, 20
SHIFT_LESSONS = 30  # After so many, which take ten minutes, two other boards are off.


def _airtime_s(boards: Boards) -> float:
    assert boards.air.radio is not None
    return boards.air.radio.air_s


def _at_once(setting: Setting, project: Project, shares: Mapping[int, Rows], is_slow: bool = False) -> Figures:
    with running(project, len(shares), setting.seed, is_slow) as boards:
        boards.order(TEACH, shares)
        taught_s = boards.now_s
        boards.wait(2 * BURST_S)
        return {
            "right": boards.percent(setting.tests),
            "seconds": max(boards.results_s(), default=np.nan) - taught_s,
            "airtime": _airtime_s(boards),
            "erases": max(erases.total() for erases in boards.erases()),
            "messages": len(boards.logged),
        }


def table(setting: Setting) -> Figures:
    """Teach the second half to three boards with starting weights."""
    return _at_once(setting, setting.project(), dealt(setting.later))


def blank(setting: Setting) -> Figures:
    """Teach the whole pool to three blank boards."""
    return _at_once(setting, setting.project(is_blank=True), dealt(setting.shuffled(setting.pool)))


def blank_by_class(setting: Setting) -> Figures:
    """Do the same with few classes per teacher."""
    shares = {board: setting.shuffled(rows) for board, rows in by_class(setting.pool).items()}
    return _at_once(setting, setting.project(is_blank=True), shares)


def crowd(setting: Setting) -> Figures:
    """Teach the whole pool to 16 blank boards."""
    return _at_once(setting, setting.project(is_blank=True), dealt(setting.shuffled(setting.pool), CROWD))


def slow_chips(setting: Setting) -> Figures:
    """Teach 600 rows to three blank boards without floating point."""
    shares = dealt(setting.shuffled(setting.pool).at(slice(SLOW_ROWS)))
    return _at_once(setting, setting.project(is_blank=True), shares, is_slow=True)


def _correct(boards: Boards, board: int, row: Rows) -> float:
    """Teach a row, and return the seconds until the untaught board obeys."""
    boards.order(TEACH, {board: row})
    taught_s = boards.now_s
    while not boards.is_right(row)[0] and boards.now_s < taught_s + OBEYED_LIMIT_S:
        boards.wait(4)
    return boards.now_s - taught_s


def labeller(setting: Setting) -> Figures:
    """Let one board label a row each minute for a day. In its last hour, a person corrects another board four times."""
    rows, waits_s = setting.later, []
    minutes, quarter = 60 * LABELLED_HOURS, 60 // CORRECTIONS
    with running(setting.project(), 2, setting.seed) as boards:
        for minute in range(minutes):
            if minute == minutes // 2:
                half_s, erases, airtime_s = boards.now_s, boards.erases(), _airtime_s(boards)
            boards.order(TEACH, {0: rows.at([minute % len(rows)])})
            if minute >= minutes - 60 and minute % quarter == 0:
                mistakes = np.flatnonzero(~boards.is_right(setting.first))
                waits_s += [_correct(boards, 1, setting.first.at([row])) for row in mistakes[:1]]
            boards.wait(-boards.now_s % 60)
        hours = (boards.now_s - half_s) / 3600
        waits = {"seconds to obey": np.mean(waits_s), "at most": max(waits_s)} if waits_s else {}
        return waits | {
            "right": boards.percent(setting.tests),
            "bursts an hour": sum(at_s > half_s for at_s in boards.results_s()) / hours,
            "airtime an hour": (_airtime_s(boards) - airtime_s) / hours,
            "years of flash": boards.flash_years(erases, half_s),
            "messages": len(boards.logged),
        }


def _singles(setting: Setting, project: Project) -> Figures:
    rows, random = setting.later.at(slice(SINGLES)), np.random.default_rng(setting.seed)
    taught_on = np.zeros(len(rows), int)
    with running(project, SINGLE_BOARDS, setting.seed) as boards:
        for at in range(len(rows)):
            if at % SHIFT_LESSONS == 0:
                present = random.permutation(SINGLE_BOARDS)[2:]
                for board in range(SINGLE_BOARDS):
                    boards.switch(board, board in present)
            taught_on[at] = random.choice(present)
            boards.order(TEACH, {int(taught_on[at]): rows.at([at])})
            boards.wait(SINGLE_PAUSE_S - 1)
        for board in range(SINGLE_BOARDS):
            boards.switch(board, True)
        boards.wait(5 * BURST_S)
        figures = {
            "right": boards.percent(setting.tests),
            "bursts": len(boards.results_s()),
            "channel": 100 * _airtime_s(boards) / boards.now_s,
            "erases": max(erases.total() for erases in boards.erases()),
            "messages": len(boards.logged),
        }
    together = _at_once(setting, project, {board: rows.at(taught_on == board) for board in range(SINGLE_BOARDS)})
    return figures | {"at once": together["right"], "behind": together["right"] - figures["right"]}


def singles(setting: Setting) -> Figures:
    """Give 350 single lessons in two hours to eight boards with starting weights, of which two are always off."""
    return _singles(setting, setting.project())


def blank_singles(setting: Setting) -> Figures:
    """Do the same with blank boards."""
    return _singles(setting, setting.project(is_blank=True))


CASES: dict[str, Callable[[Setting], Figures]] = {
    case.__name__: case for case in (table, blank, blank_by_class, crowd, slow_chips, labeller, singles, blank_singles)
}
