"""The cases of benchmarks/life.py for tables. Each returns its figures, in percent or in points.

`before` and `board` are the untaught board's accuracy on all test rows, before and after the lessons. `retrained` is
that of the same network, trained anew by scikit-learn on the project's rows and all lessons, with the board's rounded
features. `lost` is `before` minus `board`, and `behind` is `retrained` minus `board`.
"""

from __future__ import annotations

import warnings
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from life_fleet import BURST_S, GONE_S, TEACH, UNDO, Boards, Project, Rows, joined, load_project, make_project, running
from sklearn.exceptions import ConvergenceWarning
from sklearn.neural_network import MLPClassifier
from tables import Table

from gossamer.fleet.image.image import scaling_of
from gossamer.spec.front import to_bytes

Figures = dict[str, float]
TEACHERS = 3
FEW_ROWS = 300
FEWEST_ROWS, MANY_LESSONS = 100, 500
DRIFT_SPREADS = 1.5
SINGLE_S = 5


@dataclass(frozen=True)
class Setting:
    """One table and one seed. Projects are kept in `work`."""

    table: Table
    seed: int
    work: Path
    with_samples: bool

    @property
    def tests(self) -> Rows:
        """The rows that boards are scored on."""
        return Rows(self.table.values, self.table.labels).at(self.table.tested)

    @property
    def pool(self) -> Rows:
        """All other rows, in an order that does not depend on the seed."""
        return Rows(self.table.values, self.table.labels).at(np.random.default_rng(0).permutation(self.table.pool))

    @property
    def first(self) -> Rows:
        """The half of the pool from which projects are made."""
        return self.pool.at(slice(0, None, 2))

    @property
    def later(self) -> Rows:
        """The other half, which boards are taught."""
        return self.shuffled(self.pool.at(slice(1, None, 2)))

    @property
    def classes(self) -> int:
        """The number of classes."""
        return int(self.table.labels.max()) + 1

    @property
    def chosen(self) -> int:
        """The class that this seed adds, teaches alone or loses the teacher of."""
        return int(np.random.default_rng(self.classes).permutation(self.classes)[self.seed % self.classes])

    def shuffled(self, rows: Rows) -> Rows:
        """Return rows in the seed's order."""
        return rows.at(np.random.default_rng(self.seed).permutation(len(rows)))

    def project(self, is_blank: bool = False) -> Project:
        """Return the project of the first half."""
        file = make_project(self.work / "half", self.first, self.tests, self.with_samples)
        return load_project(file, self.seed, is_blank=is_blank)

    def small_project(self, is_blank: bool) -> Project:
        """Return the project of a few rows."""
        file = make_project(self.work / "few", self.pool.at(slice(FEW_ROWS)), self.tests, self.with_samples)
        return load_project(file, self.seed, is_blank=is_blank)

    def growing_project(self) -> Project:
        """Return a project that was made without the chosen class, and then got its name."""
        first, tests = (rows.at(rows.y != self.chosen) for rows in (self.first, self.tests))
        file = make_project(self.work / f"without_{self.chosen}", first, tests, self.with_samples)
        return load_project(file, self.seed, added=self.chosen)

    def drifted(self, rows: Rows) -> Rows:
        """Return rows as a sensor gives them whose every feature has got a random offset."""
        spreads = self.pool.x.std(axis=0)
        offsets = np.random.default_rng(self.seed).uniform(-DRIFT_SPREADS, DRIFT_SPREADS, len(spreads)) * spreads
        return Rows((rows.x + offsets).astype(np.float32), rows.y)


def dealt(rows: Rows, teachers: int = TEACHERS) -> dict[int, Rows]:
    """Return each teacher's share of the rows."""
    return {board: rows.at(slice(board, None, teachers)) for board in range(teachers)}


def by_class(rows: Rows) -> dict[int, Rows]:
    """Return shares that have few classes each."""
    return dict(enumerate(rows.at(part) for part in np.array_split(np.argsort(rows.y, kind="stable"), TEACHERS)))


def _retrained(project: Project, rows: Rows, seed: int) -> Callable[[Rows], float]:
    """Train the fleet's network with scikit-learn, as the preview of `gossamer new` does. Return its scorer."""

    def inputs(some: Rows) -> np.ndarray:
        return (to_bytes(some.x[:, project.columns], *scaling_of(project.image)) - 128.0) / 32

    hidden = [shape.numbers for shape in project.fleet.rules.network.shapes[1:-1]]
    network = MLPClassifier(hidden, alpha=0.1, learning_rate_init=0.01, random_state=seed)
    with warnings.catch_warnings(action="ignore", category=ConvergenceWarning):
        network.fit(inputs(rows), rows.y)
    return lambda tests: float(100 * network.score(inputs(tests), tests.y))


def _compared(before: float, board: float, retrained: float) -> Figures:
    """Name the three accuracies that every case has, and their differences."""
    return {
        "before": before,
        "board": board,
        "retrained": retrained,
        "lost": before - board,
        "behind": retrained - board,
    }


# --- single situations ------------------------------------------------------------------------------------------------


def ordinary(setting: Setting) -> Figures:
    """Teach 5 rows, and then more until there are 30 and 170."""
    project, tests, figures = setting.project(), setting.tests, {}
    lessons = setting.later.at(slice(170))
    with running(project, 1, setting.seed) as boards:
        before = boards.percent(tests)
        for begin, end in (0, 5), (5, 30):
            boards.teach({0: lessons.at(slice(begin, end))})
            figures[f"lost to {end}"] = before - boards.percent(tests)
        boards.teach({0: lessons.at(slice(30, None))})
        taught = boards.percent(tests)
    return _compared(before, taught, _retrained(project, joined(setting.first, lessons), setting.seed)(tests)) | figures


def one_class(setting: Setting) -> Figures:
    """Teach up to 100 rows of one class."""
    project, tests = setting.project(), setting.tests
    lessons = setting.later.at(setting.later.y == setting.chosen).at(slice(100))
    with running(project, 1, setting.seed) as boards:
        before = boards.percent(tests)
        boards.teach({0: lessons})
        taught = boards.percent(tests)
    return _compared(before, taught, _retrained(project, joined(setting.first, lessons), setting.seed)(tests))


def added(setting: Setting) -> Figures:
    """Teach 30 rows of a class that the starting weights lack."""
    if setting.classes < 3:
        return {}
    project, tests = setting.growing_project(), setting.tests
    lessons = setting.later.at(setting.later.y == setting.chosen).at(slice(30))
    with running(project, 1, setting.seed) as boards:
        was_right = boards.is_right(tests)
        boards.teach({0: lessons})
        is_right = boards.is_right(tests)
    retrained = _retrained(project, joined(setting.first.at(setting.first.y != setting.chosen), lessons), setting.seed)
    is_new = tests.y == setting.chosen
    old_before = 100 * was_right[~is_new].mean()
    return _compared(100 * was_right.mean(), 100 * is_right.mean(), retrained(tests)) | {
        "lost by the old": old_before - 100 * is_right[~is_new].mean(),
        "lost by the old if retrained": old_before - retrained(tests.at(~is_new)),
        "the new": 100 * is_right[is_new].mean(),
        "the new if retrained": retrained(tests.at(is_new)),
    }


def drift(setting: Setting) -> Figures:
    """Move all rows, and teach 30 of them. A second reference leaves out the rows from before the drift."""
    project, tests = setting.project(), setting.drifted(setting.tests)
    lessons = setting.drifted(setting.later.at(slice(30)))
    with running(project, 1, setting.seed) as boards:
        before = boards.percent(tests)
        boards.teach({0: lessons})
        taught = boards.percent(tests)
    on_all, on_lessons = (
        _retrained(project, rows, setting.seed)(tests) for rows in (joined(setting.first, lessons), lessons)
    )
    return _compared(before, taught, on_all) | {
        "retrained on the lessons": on_lessons,
        "behind that": on_lessons - taught,
    }


def corrections(setting: Setting) -> Figures:
    """Correct six mistakes on two boards, one per burst. Then give a mistaken correction, and undo it."""
    project, later, obeyed, corrected = setting.project(), setting.later, [], []
    with running(project, 2, setting.seed) as boards:
        before = boards.percent(setting.tests)
        is_right = boards.is_right(later)
        for turn in range(6):
            for row in np.setdiff1d(np.flatnonzero(~is_right), corrected)[:1]:
                boards.teach({turn % 2: later.at([row])})
                is_right = boards.is_right(later)
                obeyed.append(is_right[row])
                corrected.append(row)
        retrained = _retrained(project, joined(setting.first, later.at(corrected)), setting.seed)
        figures = _compared(before, boards.percent(setting.tests), retrained(setting.tests))
        if corrected:
            figures |= {
                "obeyed": 100 * np.mean(obeyed),
                "still obeyed": 100 * is_right[corrected].mean(),
                "obeyed if retrained": retrained(later.at(corrected)),
            }
        row = later.at(np.flatnonzero(is_right)[-1:])
        boards.teach({0: Rows(row.x, (row.y + 1) % setting.classes)})
        boards.order(UNDO, {0: row})
        boards.wait(BURST_S)
        return figures | {"undone": boards.percent(row)}


def grown(setting: Setting) -> Figures:
    """Teach the whole pool to a project of a few rows, and to the same project without its starting weights."""
    project, tests, shares = setting.small_project(False), setting.tests, dealt(setting.shuffled(setting.pool))
    with running(project, TEACHERS, setting.seed) as boards:
        boards.teach(shares)
        taught = boards.percent(tests)
    with running(setting.small_project(True), TEACHERS, setting.seed) as boards:
        boards.teach(shares)
        blank = boards.percent(tests)
    with running(project, 0, setting.seed) as untouched:
        before = untouched.percent(tests)
    retrained = _retrained(project, setting.pool, setting.seed)(tests)
    return _compared(before, taught, retrained) | {"blank": blank, "behind blank": blank - taught}


def outgrown(setting: Setting) -> Figures:
    """Teach 500 lessons to a project of 100 rows."""
    first = setting.pool.at(slice(FEWEST_ROWS))
    lessons = setting.shuffled(setting.pool.at(slice(FEWEST_ROWS, None)))
    tests, lessons = (rows.at(np.isin(rows.y, first.y)) for rows in (setting.tests, lessons))
    lessons = lessons.at(slice(MANY_LESSONS))
    project = load_project(make_project(setting.work / "fewest", first, tests, setting.with_samples), setting.seed)
    with running(project, TEACHERS, setting.seed) as boards:
        before = boards.percent(tests)
        boards.teach(dealt(lessons))
        taught = boards.percent(tests)
    return _compared(before, taught, _retrained(project, joined(first, lessons), setting.seed)(tests))


def _absent(setting: Setting, shares: dict[int, Rows]) -> Figures:
    """`before` is the accuracy with the further board on, and `board` that with it off."""
    project, lesson, percents = setting.project(is_blank=True), setting.later.at([0]), []
    for is_on in True, False:
        with running(project, TEACHERS + 1, setting.seed) as boards:
            boards.order(TEACH, {TEACHERS: lesson})
            boards.wait(20)
            boards.switch(TEACHERS, is_on)
            boards.wait(0 if is_on else GONE_S)
            boards.teach(shares)
            percents.append(boards.percent(setting.tests))
    retrained = _retrained(project, joined(lesson, *shares.values()), setting.seed)
    return _compared(percents[0], percents[1], retrained(setting.tests))


def absent(setting: Setting) -> Figures:
    """Teach the first half to blank boards, while a further board with one lesson is on or off."""
    return _absent(setting, dealt(setting.shuffled(setting.first)))


def absent_by_class(setting: Setting) -> Figures:
    """Do the same with few classes per teacher."""
    return _absent(setting, {board: setting.shuffled(rows) for board, rows in by_class(setting.first).items()})


def departed(setting: Setting) -> Figures:
    """Switch off the only teacher of a class in a blank fleet, and teach the others as much again."""
    first, later, chosen = setting.shuffled(setting.first), setting.later, setting.chosen
    project, tests = setting.project(is_blank=True), setting.tests
    own = tests.at(tests.y == chosen)
    shares = dealt(first.at(first.y != chosen)) | {TEACHERS: first.at(first.y == chosen).at(slice(150))}
    lessons = later.at(later.y != chosen)
    retrained = _retrained(project, joined(*shares.values(), lessons), setting.seed)
    with running(project, TEACHERS + 1, setting.seed) as boards:
        boards.teach(shares)
        before, own_before = boards.percent(tests), boards.percent(own)
        boards.switch(TEACHERS, False)
        boards.wait(GONE_S)
        boards.teach(dealt(lessons))
        return _compared(before, boards.percent(tests), retrained(tests)) | {
            "lost by its class": own_before - boards.percent(own),
            "lost by its class if retrained": own_before - retrained(own),
        }


def away(setting: Setting) -> Figures:
    """Give blank boards a third each of every class, in the files' order. Switch one off, and teach 30 more rows."""
    pool = Rows(setting.table.values, setting.table.labels).at(setting.table.pool[::2])
    thirds = [np.array_split(np.flatnonzero(pool.y == label), TEACHERS) for label in range(setting.classes)]
    shares = (np.concatenate(parts) for parts in zip(*thirds, strict=True))
    project, tests, lessons = setting.project(is_blank=True), setting.tests, setting.later.at(slice(30))
    with running(project, TEACHERS, setting.seed) as boards:
        boards.teach({board: setting.shuffled(pool.at(places)) for board, places in enumerate(shares)})
        before = boards.percent(tests)
        boards.switch(setting.seed % TEACHERS, False)
        boards.wait(GONE_S)
        boards.teach({(setting.seed + 1) % TEACHERS: lessons})
        taught = boards.percent(tests)
    return _compared(before, taught, _retrained(project, joined(pool, lessons), setting.seed)(tests))


# --- a life -----------------------------------------------------------------------------------------------------------


class Life:
    """A fleet and its world. Each public method is an event, and `holding` has the rows that still hold."""

    def __init__(self, setting: Setting, boards: Boards, is_growing: bool) -> None:
        self._setting = setting
        self._boards = boards
        self._random = np.random.default_rng(setting.seed)
        self._unknown = setting.chosen if is_growing else -1  # the class that has not occurred yet
        self._moved = -1  # the class that has drifted
        self._running = list(range(TEACHERS))
        self._unused = setting.later
        self.holding = setting.first.at(setting.first.y != self._unknown)

    def _as_today(self, rows: Rows) -> Rows:
        x = np.where((rows.y == self._moved)[:, None], self._setting.drifted(rows).x, rows.x)
        return Rows(x, rows.y)

    @property
    def tests(self) -> Rows:
        """The test rows as they would be measured now."""
        return self._as_today(self._setting.tests.at(self._setting.tests.y != self._unknown))

    def _teach(self, is_wanted: np.ndarray, most: int, pause_s: int = 0) -> None:
        """Teach the first unused rows that are wanted to one running teacher, at once or one by one."""
        places = np.flatnonzero(is_wanted & (self._unused.y != self._unknown))[:most]
        rows, board = self._as_today(self._unused.at(places)), int(self._random.choice(self._running))
        self._unused = self._unused.at(np.delete(np.arange(len(self._unused)), places))
        self.holding = joined(self.holding, rows)
        for part in [rows.at([at]) for at in range(len(rows))] if pause_s else [rows]:
            self._boards.order(TEACH, {board: part})
            self._boards.wait(pause_s)
        self._boards.wait(BURST_S)

    def _known_class(self) -> int:
        return int(self._random.choice(np.unique(self.holding.y)))

    def single_lessons(self) -> None:
        """Teach three rows by hand."""
        self._teach(np.ones(len(self._unused), bool), 3, SINGLE_S)

    def table(self) -> None:
        """Teach 100 rows."""
        self._teach(np.ones(len(self._unused), bool), 100)

    def one_class(self) -> None:
        """Teach up to 40 rows of one class."""
        self._teach(self._unused.y == self._known_class(), 40)

    def corrections(self) -> None:
        """Correct three mistakes."""
        self._teach(~self._boards.is_right(self._as_today(self._unused)), 3, SINGLE_S)

    def added_class(self) -> None:
        """Let the last class occur, and teach up to 30 rows of it."""
        new, self._unknown = self._unknown, -1
        self._teach(self._unused.y == new, 30)

    def drift(self) -> None:
        """Move one class, whose earlier rows no longer hold, and teach up to 30 rows of it."""
        self._moved = int(self._random.choice(np.intersect1d(self.holding.y, self._unused.y)))
        self.holding = self.holding.at(self.holding.y != self._moved)
        self._teach(self._unused.y == self._moved, 30)

    def absence(self) -> None:
        """Switch a teacher off until the next restart."""
        self._boards.switch(self._running.pop(self._random.integers(len(self._running))), False)
        self._boards.wait(GONE_S)

    def restart(self) -> None:
        """Cut the power of all boards, and switch all on."""
        self._running = list(range(TEACHERS))
        for is_on in False, True:
            for board in range(TEACHERS + 1):
                self._boards.switch(board, is_on)
        self._boards.wait(BURST_S)


def life(setting: Setting) -> Figures:
    """Play twelve events in the seed's order, and compare the untaught board with two references after each."""
    is_growing = setting.classes > 2
    project = setting.growing_project() if is_growing else setting.project()
    twice = [Life.single_lessons, Life.table, Life.one_class, Life.corrections]
    events = [*twice, *twice, Life.drift, Life.absence, Life.restart, *([Life.added_class] if is_growing else [])]
    scores = []
    with running(project, TEACHERS, setting.seed) as boards, running(project, 0, setting.seed) as untouched:
        world = Life(setting, boards, is_growing)
        for at in np.random.default_rng(setting.seed).permutation(len(events)):
            events[at](world)
            tests = world.tests
            retrained = _retrained(project, world.holding, setting.seed)(tests)
            scores.append((boards.percent(tests), untouched.percent(tests), retrained))
    board, start, retrained = np.array(scores).T
    return {
        "starting weights": start[-1],
        "board": board[-1],
        "retrained": retrained[-1],
        "ends behind retraining": retrained[-1] - board[-1],
        "behind it on average": np.mean(retrained - board),
        "most behind the starting weights": np.max(start - board),
    }


CASES: dict[str, Callable[[Setting], Figures]] = {
    case.__name__: case
    for case in (
        *(life, ordinary, one_class, added, drift, corrections, grown, outgrown),
        *(absent, absent_by_class, departed, away),
    )
}
