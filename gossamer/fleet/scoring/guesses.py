"""Hold a board's guesses and the truth of its trace as arrays, for the scores of events and of anomalies."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

_I64 = NDArray[np.int64]


@dataclass(frozen=True)
class Guesses:
    """Hold a board's windows [n] in order. Each depends on the `span_ms` up to and including `ms`.

    `names` is false where the board had learned nothing, or chose the background class. `likeness` is what
    `unknown_below` is compared with: the cosine, or the probability of a network.
    """

    ms: _I64
    likeliest: NDArray[np.uint8]
    likeness: NDArray[np.float32]
    names: NDArray[np.bool_]
    is_scored: NDArray[np.bool_]
    span_ms: int
    step_ms: int
    verdicts: NDArray[np.uint8] | None = None  # None stands for `Verdict.CLEAR` in all windows.
    has_wake_word: bool = False
    debounce_ms: int = 0
    spacing_ms: int = 0  # 0 stands for `span_ms`.


@dataclass(frozen=True)
class Mistake:
    """Hold a true event that was not found, or the ends of the first and the last of some wrong windows in a row.

    A false alarm among events has the truth `NOBODY`, and an event without any report has it as its guess. `likeness`
    is that of the report, or of the best window with the class of an event that had none.
    """

    first_ms: int
    last_ms: int
    truth: int
    guess: int
    likeness: float | None = None


@dataclass(frozen=True)
class Truths:
    """Hold stretches of a trace with one class [n], in order, and whether each counts for the score."""

    first_ms: _I64
    last_ms: _I64
    label: _I64
    is_asked: NDArray[np.bool_]

    def overlapped(self, ends_ms: _I64, span_ms: int) -> tuple[_I64, _I64]:
        """Return for each window the first stretch that it overlaps, and one past the last."""
        return np.searchsorted(self.last_ms, ends_ms - span_ms, "right"), np.searchsorted(
            self.first_ms, ends_ms, "right"
        )
