"""The learner `examples`: boards share their samples, and each solves the same discriminant (SPEC.md 15.12, 15.13)."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final, cast

import numpy as np

from gossamer.spec.constants import EXAMPLES_MAX
from gossamer.spec.learners import F32, U8, FleetLearner
from gossamer.spec.nn import ordered_sum

PRIOR: Final = 50  # made-up samples that scatter by SPREAD in every feature
SPREAD: Final = np.float32(32)  # of a feature, in steps of its byte
TURNS: Final = 16
_ENOUGH: Final = np.float32(2**-16)  # of the first squared residual
_MARGIN: Final = np.float32(32)
# Records may fill this many of the 64 sectors of the partition `samples`; the log needs the rest to move them.
_SECTORS, _SECTOR_BYTES, _RECORD_BYTES = 52, 4096 - 12, 8 + 28


@dataclass(frozen=True)
class Examples(FleetLearner):
    """Solve a shrunk linear discriminant, which is one dense layer."""

    nearest: bool = False
    """Answer with the class of the nearest example instead, which suits classes that have several levels."""

    unused = ("held_out", "round_new")
    shares_samples = True
    takes_given = True
    requests = ("undo", "forget")

    def problems(self) -> Iterator[tuple[str, str]]:
        record_bytes = _RECORD_BYTES + self.features + -self.features % 4
        most = min(EXAMPLES_MAX, _SECTORS * max(0, _SECTOR_BYTES // record_bytes - 1))
        if self.keep > most:
            yield "keep", f"at most {most} samples of {self.features} features"
        elif self.keep < self.classes:
            yield "keep", f"at least {self.classes}, one sample per class"

    def options(self) -> bytes:
        return struct.pack("<I", 1) if self.nearest else b""

    def solve(self, features: U8, labels: U8) -> F32:
        x, groups = _arrange(features, labels)
        weights, biases = np.zeros((self.classes, self.features), np.float32), np.zeros(self.classes, np.float32)
        samples, widest = np.float32(len(x) + PRIOR), np.float32(0)
        for label, group in groups.items():
            mean, centre = _mean(x[group]), _mean(x)
            w = _conjugate_gradients(x, list(groups.values()), mean - centre)
            of_mean, of_centre = _dot(mean, w), _dot(centre, w)
            weights[label] = SPREAD * samples * w
            biases[label] = np.float32(-0.5) * samples * (of_mean + of_centre)
            widest = max(widest, np.float32(0.5) * samples * (of_mean - of_centre))
        if groups:
            biases[[label not in groups for label in range(self.classes)]] = -widest - _MARGIN
        return np.concatenate([weights.ravel(), biases])


def distance(samples: U8, window: U8) -> np.float32:
    """Return 1 - the cosine between a window's features [F] and the mean of a class's samples [n, F]."""
    mean, x = np.rint(_mean(_centred(samples))).astype(np.int64), window.astype(np.int64) - 128
    both, own, other = (np.float32(np.add.reduce(a * b)) for a, b in ((x, mean), (x, x), (mean, mean)))
    lengths = np.sqrt(own * other)
    return np.float32(np.float32(1) - both / lengths if lengths > 0 else 1)


def nearest_guess(samples: U8, labels: U8, window: U8) -> tuple[int, np.float32, np.float32]:
    """Return the label, probability and distance of a window's features [F] with `nearest`; samples are [n, F]."""
    squares = np.square(samples.astype(np.int64) - window).sum(axis=1)
    by_class = {int(label): squares[labels == label] for label in np.unique(labels)}
    ranks = sorted((own.min(), -(own == own.min()).sum(), label) for label, own in by_class.items())
    best, *others = np.sqrt(np.array([rank[0] for rank in ranks], np.float32))
    probability = 1 if not others else others[0] / (best + others[0]) if others[0] else 0.5
    return ranks[0][2], np.float32(probability), best / (SPREAD * np.sqrt(np.float32(len(window))))


def _centred(features: U8) -> F32:
    return features.astype(np.float32) - np.float32(128)


def _arrange(features: U8, labels: U8) -> tuple[F32, dict[int, slice]]:
    """Sort samples by label and then by bytes, so that their order of arrival has no effect; find each label's."""
    order = sorted(range(len(labels)), key=lambda at: (labels[at], features[at].tobytes()))
    found = zip(*np.unique(labels[order], return_index=True, return_counts=True), strict=True)
    return _centred(features[order]), {int(label): slice(at, at + count) for label, at, count in found}


def _mean(rows: F32) -> F32:
    return ordered_sum(rows) / np.float32(len(rows))


def _dot(a: F32, b: F32) -> np.float32:
    return cast(np.float32, np.float32(ordered_sum(a * b)))


def _scatter_times(x: F32, groups: list[slice], direction: F32) -> F32:
    dots = ordered_sum((x * direction).T)
    shares = np.concatenate([dots[group] - _mean(dots[group]) for group in groups])
    return ordered_sum(np.vstack([np.float32(PRIOR) * SPREAD * SPREAD * direction, x * shares[:, None]]))


def _conjugate_gradients(x: F32, groups: list[slice], residual: F32) -> F32:
    w, direction, squares = np.zeros_like(residual), residual, _dot(residual, residual)
    enough = squares * _ENOUGH
    for _ in range(TURNS):
        if not squares > enough:
            break
        product = _scatter_times(x, groups, direction)
        step = squares / _dot(direction, product)
        w, residual = w + step * direction, residual - step * product
        squares, before = _dot(residual, residual), squares
        direction = residual + squares / before * direction
    return w
