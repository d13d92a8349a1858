"""Teach the tables of a new project to its boards' firmware, and to two learners of scikit-learn for comparison."""

from __future__ import annotations

import warnings
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.image.learned_rows import row_checksum
from gossamer.fleet.image.row_tables import row_scaling
from gossamer.fleet.image.trained_on import TrainedOn, by_class, choose_samples, samples_that_fit
from gossamer.fleet.image.weights_file import BYTES_PER_UNIT, Given
from gossamer.fleet.new.signals import flat_weights, inputs_of
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import class_scores
from gossamer.fleet.trial.request import SURE, TryRequest
from gossamer.fleet.trial.trial import try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.results.classes import ClassScores
from gossamer.spec.constants import Note
from gossamer.spec.front import to_bytes
from gossamer.spec.nn import F32
from gossamer.spec.spotting import UNKNOWN
from gossamer.util.progress import report_progress

_TREES: Final = 30
_POOLED_RATE: Final = 0.01
_POOLED_DECAY: Final = 0.1
_COVERED: Final = 0.995
_REACH_MARGIN: Final = 1.25
_REACH_MIN: Final = 4  # A byte holds so many standard deviations to either side.
_SPREADS_MAX: Final = 16


class Rows(NamedTuple):
    """Features [n, F] in their own units, and positions in `fleet.classes` [n]."""

    x: F32
    y: NDArray[np.uint8]


@dataclass(frozen=True, eq=False)
class References:
    """The scores `pooled` and `forest`, the pooled network's weights, and the forest."""

    scores: dict[str, ClassScores]
    pooled: F32
    forest: Any


class Preview:
    """Train and score on the tables of a blank project. All methods raise GossamerError."""

    def __init__(self, fleet: Fleet, taught: Rows, tests: Rows) -> None:
        self._fleet = fleet
        self._taught = taught
        self._tests = tests
        self._classes = np.array(fleet.own.classes)
        self._scaling = np.array(row_scaling(fleet, lambda note: None))

    def reach(self) -> float:
        """Return the fleet's `unknown_beyond`."""
        taught, tests = self._taught, self._tests
        return reach_of(self._scaling, np.concatenate([taught.x, tests.x]), np.concatenate([taught.y, tests.y]))

    def references(self) -> References:
        """Train a forest on all rows, and the fleet's network on them as boards store them."""
        from sklearn.ensemble import RandomForestClassifier  # These imports take a second.
        from sklearn.exceptions import ConvergenceWarning
        from sklearn.neural_network import MLPClassifier

        taught, tests = self._taught, self._tests
        if len(np.unique(taught.y)) < 2:
            raise RunError("has training rows of only one class", str(self._fleet.path), "add rows of another")
        forest = RandomForestClassifier(_TREES, random_state=0).fit(taught.x, self._classes[taught.y])
        network = MLPClassifier(
            self._layers[1:-1], alpha=_POOLED_DECAY, learning_rate_init=_POOLED_RATE, random_state=0
        )
        with warnings.catch_warnings(action="ignore", category=ConvergenceWarning):
            network.fit(inputs_of(self._stored(taught)), taught.y)
        pooled = network.predict(inputs_of(self._stored(tests)))
        answers = {
            "pooled": np.where(distances_of(self._scaling, tests.x) <= self.reach(), pooled, UNKNOWN).tolist(),
            "forest": list(map(self._fleet.own.classes.index, forest.predict(tests.x))),
        }
        scores = {
            name: ClassScores.of_answers(tests.y.tolist(), guesses, self._fleet.own.classes)
            for name, guesses in answers.items()
        }
        return References(scores, flat_weights(network.coefs_, network.intercepts_), forest)

    def together(self) -> tuple[ClassScores, F32]:
        """Return the untaught board's score in `fleet try`, and its weights for the classes that were taught."""
        boards, adopted = try_project(self._fleet.path)
        if adopted is None:
            raise RunError("its boards finished no burst", str(self._fleet.path), "`gossamer fleet try` shows why")
        hidden, classes = self._layers[-2:]
        front, matrix, bias = np.split(adopted, [-(hidden + 1) * classes, -classes])
        taught = np.unique(self._taught.y)
        return class_scores(self._fleet, boards[-1:]), np.concatenate(
            [front, matrix.reshape(classes, hidden)[taught].ravel(), bias[taught]]
        )

    def alone(self) -> ClassScores:
        """Return the score of teachers that do not hear each other."""
        return class_scores(self._fleet, try_alone(self._fleet.path))

    def as_uploaded(self) -> ClassScores:
        """Return the untaught board's score once the project has starting weights."""
        return class_scores(self._fleet, try_project(self._fleet.path)[0][-1:])

    def starting_weights(self, weights: F32) -> Given:
        """Describe weights that have an output for each taught class, and add what boards need to rehearse those."""
        names = self._classes[self._taught.y]
        classes = tuple(self._classes[np.unique(self._taught.y)].tolist())
        given = Given.of_fleet(self._fleet, self._scaling, weights).with_outlines(self._stored(self._taught), names)
        model = given.model | {"layers": [*self._layers[:-1], len(classes)]}
        rows = frozenset(map(row_checksum, self._taught.x, names, strict=True))
        return replace(
            given, model=model, classes=classes, rows=rows, is_from_tables=True, trained_on=TrainedOn.counting(names)
        )

    def rehearsed_rows(self) -> dict[str, NDArray[np.uint8]]:
        """Return as many of the training rows as an image holds, by class and as boards store them."""
        rows = by_class(self._stored(self._taught), self._classes[self._taught.y])
        return choose_samples(rows, samples_that_fit(self._fleet.own.front.features))

    @property
    def _layers(self) -> list[int]:
        return list(self._fleet.rules.values()["model"]["layers"])

    def _stored(self, rows: Rows) -> NDArray[np.uint8]:
        return to_bytes(rows.x, *self._scaling)


def reach_of(scaling: F32, x: F32, y: NDArray[np.uint8]) -> float:
    """Return a `fleet.unknown_beyond` that covers the farthest class, such as a rare fault, but no glitches."""
    distances = distances_of(scaling, x)
    farthest = max(np.quantile(distances[y == label], _COVERED, method="higher") for label in np.unique(y))
    return float(np.clip(np.ceil(_REACH_MARGIN * farthest), _REACH_MIN, _SPREADS_MAX))


def distances_of(scaling: F32, x: F32) -> F32:
    """Return each row's distance from the mean, which boards compare with `unknown_beyond` (SPEC.md 15.25)."""
    mean, gain = scaling
    spreads = np.minimum(np.abs((x - mean) * gain / BYTES_PER_UNIT), _SPREADS_MAX)
    distances: F32 = np.sqrt(np.square(spreads).mean(axis=1))
    return distances


def try_alone(fleet_file: Path) -> list[Score]:
    """Return the scores of a project's teachers if they do not hear each other."""
    return try_project(fleet_file, "fleet.trial.reach=[]", "fleet.traces.untaught=0")[0]


def try_project(fleet_file: Path, *overrides: str) -> tuple[list[Score], F32 | None]:
    """Run a fleet file as it is now. Return each board's score, and the last result that the last one took."""
    ends_ms: list[int] = []

    def follow(event: Event, fleet: Fleet) -> None:
        report_progress("simulated", min(event.ms, ends_ms[-1]) // 1000, ends_ms[-1] // 1000, "s")

    with TemporaryDirectory(prefix="gossamer-") as folder:
        out = Path(folder, "try")
        request = TryRequest(fleet_file, overrides, app=None, traces=None, speed=None, seconds=None, out=out, sure=SURE)
        scores = try_boards(request, lambda line: None, follow, ends_ms.append).scores
        journal = read_journal(out / str(len(scores) - 1) / JOURNAL)
    results = [np.frombuffer(entry.data, "<f4") for entry in journal.entries if entry.kind is Note.ADOPT]
    return scores, results[-1] if results else None
