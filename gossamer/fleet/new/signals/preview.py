"""Score starting weights on the held-out trace as `fleet try` does, and a random forest on the same recordings."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.image.windows import Windows
from gossamer.fleet.new.signals.logs import held_out_passages
from gossamer.fleet.new.signals.planning import Plan
from gossamer.fleet.new.signals.traces import UNTAUGHT, Stretch, as_trace
from gossamer.fleet.new.signals.training import inputs_of
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import class_scores
from gossamer.fleet.scoring.scoring import Answers, judge_boards
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Event
from gossamer.models.files import F64, Recording
from gossamer.results.classes import ClassScores
from gossamer.spec.nn import F32
from gossamer.spec.spotting import UNKNOWN

_TREES: Final = 100
_TREE_SAMPLES_MAX: Final = 5000


@dataclass(frozen=True)
class Preview:
    """The shares of `count` held-out events or windows that a board, a forest and a constant answer get right."""

    count: int
    board: float
    forest: float
    constant: float
    score: Score
    everyday: Score | None  # on the held-out recordings of everyday movement, if there are any
    board_classes: ClassScores
    forest_classes: ClassScores

    @property
    def behind_forest(self) -> float:
        """How much lower the board's balanced accuracy is than the forest's."""
        return self.forest_classes.balanced - (self.board_classes.balanced if self.count else 0)


def preview(fleet: Fleet, plan: Plan, given: Given) -> Preview:
    """Compute the scores without a C compiler. Raises GossamerError."""
    from sklearn.ensemble import RandomForestClassifier  # This import takes a second.

    traces = read_recordings(fleet, None, lambda note: None)
    score = board_score(fleet, given, next(trace for path, trace in traces.items() if path.name == UNTAUGHT))
    right, count = (score.found, score.events) if plan.has_events else (score.right, score.windows)
    x, y = _statistics(plan, plan.split.training)
    samples = _TREE_SAMPLES_MAX if len(y) > _TREE_SAMPLES_MAX else None
    forest = RandomForestClassifier(_TREES, max_samples=samples, random_state=0).fit(x, y)
    tests = [recording for recording in plan.split.tests if not (plan.has_events and recording.label == plan.rest)]
    x, y = _statistics(plan, tests)
    names = fleet.own.classes
    trees = ClassScores.of_answers(map(names.index, y), map(names.index, forest.predict(x)), names)
    shares = right / max(1, count), trees.accuracy, trees.constant
    return Preview(count, *shares, score, _everyday_score(fleet, plan, given), class_scores(fleet, [score]), trees)


def _everyday_score(fleet: Fleet, plan: Plan, given: Given) -> Score | None:
    """Score the held-out rest that is no mere pause. In the whole trace, made-up rest dilutes its false alarms."""
    if not plan.has_events:
        return None
    alone = [passage[0] for passage in held_out_passages(plan) if len(passage) == 1]
    rests = [one for one in alone if one.label == plan.rest and len(one.readings) >= plan.window]
    stretches = [Stretch(one.readings, one.label, gap_s=1) for one in rests]
    return board_score(fleet, given, as_trace(plan, stretches)) if rests else None


def board_score(fleet: Fleet, given: Given, trace: Trace) -> Score:
    """Return the score of an untaught board."""
    windows = Windows(fleet, trace)
    inputs = inputs_of(windows.features(np.arange(len(windows)), given.scaling))
    answers = Answers()
    for ms, probabilities in zip(windows.last_ms.tolist(), _probabilities(given, inputs), strict=True):
        likeliest = int(probabilities.argmax())
        confidence = float(probabilities[likeliest])  # ty: ignore[invalid-argument-type]
        label = likeliest if confidence >= fleet.own.unknown_below else UNKNOWN
        answers.append(Event(0, Line.WINDOW, ms, (label, confidence, 1), more=(0.0, likeliest, UNKNOWN)))
    return judge_boards(fleet, [trace], [answers], int(trace.ms[-1]), sure=0.0)[0]


def _probabilities(given: Given, inputs: F32) -> F32:
    features, hidden, classes = given.model["layers"]
    sizes = np.cumsum([features * hidden, hidden, hidden * classes])
    first, first_bias, last, last_bias = np.split(given.weights, sizes)
    activations = np.maximum(inputs @ first.reshape(hidden, features).T + first_bias, 0)
    logits = activations @ last.reshape(classes, hidden).T + last_bias
    odds = np.exp(logits - logits.max(axis=1, keepdims=True))
    probabilities: F32 = odds / odds.sum(axis=1, keepdims=True)
    return probabilities


def _statistics(plan: Plan, recordings: Sequence[Recording]) -> tuple[F64, list[str]]:
    """Return each channel's mean, spread, minimum and maximum in each event, or in each window of a state."""
    rows = []
    labels = []
    for recording in recordings:
        length = len(recording.readings)
        size = length if plan.has_events and recording.label != plan.rest else min(length, plan.window)
        for first in range(0, length - size + 1, plan.step):
            window = recording.readings[first : first + size]
            rows.append(np.concatenate([window.mean(0), window.std(0), window.min(0), window.max(0)]))
            labels.append(recording.label)
    return np.array(rows), labels
