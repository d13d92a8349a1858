"""The learner `anomaly`: a board learns what is normal from samples without labels (SPEC.md 15.16).

Scores are whole numbers, so the order of their sums does not matter.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.constants import DRIFT_SAMPLES_MAX
from gossamer.spec.learners import FleetLearner

F32 = NDArray[np.float32]
U8 = NDArray[np.uint8]
NORMAL, ANOMALY = 0, 1
CHANGED: Final = 2  # With the front end `vibration`, this is the notice, and ANOMALY is the alarm "louder".
NEAREST: Final = 3
LESSON: Final = 6  # the fewest samples of a learning time
_CALM_S, _AIM = 5, 0.75  # as in gs_drift.h


@dataclass(frozen=True)
class Anomaly(FleetLearner):
    """Keep samples of the first `learn_normal_s` seconds, and measure how far later windows are from them."""

    learn_normal_s: int = 400
    follow_drift: float = 0.0

    unused = ("labels", "background", "held_out", "round_new", "round_every_s", "peers", "links", "unknown_below")
    learns_normal = True
    requests = ("normal", "forget")

    def problems(self) -> Iterator[tuple[str, str]]:
        least = LESSON + 2 if self.classes > CHANGED else LESSON  # A quarter of the store is for followed samples.
        if self.keep < least:
            yield "keep", f"{least} or more"
        if self.follow_drift and self.keep > DRIFT_SAMPLES_MAX:
            yield "keep", f"{LESSON} .. {DRIFT_SAMPLES_MAX} with follow_drift"

    def options(self) -> bytes:
        return struct.pack("<I", self.learn_normal_s)

    def solve(self, features: U8, labels: U8) -> F32:
        """Return what boards report in the place of weights: zeros, then the limit and the number of samples."""
        taught = features[labels == NORMAL]  # The others were followed.
        layer = np.zeros(self.classes * (self.features + 1), np.float32)
        layer[-2:] = limit(taught), len(taught)
        return layer


def _squares(samples: U8, features: U8) -> NDArray[np.int64]:
    apart = samples.astype(np.int64) - features
    return np.asarray(np.add.reduce(apart * apart, axis=1))


def score(samples: U8, features: U8) -> int:
    """Return the sum of the squared distances from features [F] to the three nearest samples [n, F]."""
    return int(np.add.reduce(np.sort(_squares(samples, features))[:NEAREST]))


def own_scores(samples: U8) -> list[int]:
    """Return each sample's score against the others."""
    return [score(np.delete(samples, place, 0), row) for place, row in enumerate(samples)]  # ty: ignore[invalid-argument-type]


def limit(samples: U8) -> int:
    """Return the greatest normal score; 0 if there are too few samples.

    Samples beyond Tukey's fence, such as a bump or a change of speed during the learning time, do not raise the limit.
    """
    if len(samples) <= NEAREST:
        return 0
    scores = sorted(own_scores(samples))
    lower, upper = scores[len(scores) // 4], scores[3 * len(scores) // 4]
    greatest = max(own for own in scores if own <= upper + 3 * (upper - lower) // 2)
    return max(greatest + greatest // 4, NEAREST * int(samples.shape[1]))


def next_place(samples: U8, places: int) -> int:
    """Return where a new sample goes: a free place, or else that of the sample which is closest to its neighbours."""
    return len(samples) if len(samples) < places else int(np.argmin(own_scores(samples)))


def calm_windows(rate_hz: int, step: int) -> int:
    """Return how many normal windows in a row it takes to follow drift by one percent."""
    return -(-_CALM_S * rate_hz // step)


def distances(samples: U8, windows: U8, drift_percent: int = 0, calm: int = 1) -> F32:
    """Return the scores of windows [m, F] as multiples of their limits; above 1 is an anomaly.

    The limit is wider where the nearest samples themselves have high scores. It follows drift by up to
    `drift_percent`, in steps after `calm` windows each.
    """
    common, scores, found = limit(samples), np.array(own_scores(samples)), []
    allowances, normal = np.zeros(len(samples), np.int64), 0
    for features in windows:
        nearest = np.argsort(_squares(samples, features), kind="stable")[:NEAREST]
        median = int(np.sort(scores[nearest])[1])
        own, near = score(samples, features), max(common, median + median // 2)
        allowance = int(allowances[nearest].max())
        distance = _distance(own, near, allowance)
        normal = 0 if distance > 1 else normal + 1
        if normal == calm:
            allowance = min(allowance + 1, drift_percent) if distance > _AIM else max(allowance - 1, 0)
            allowances[nearest], normal = allowance, 0
        found.append(_distance(own, near, allowance))
    return np.array(found, np.float32)


def _distance(own: int, near: int, allowance: int) -> np.float32:
    return np.float32(own) / np.float32(near + near * allowance // 100)
