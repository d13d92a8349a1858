"""Say how nodes ended, or would have: the figures that replays set side by side."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.util.rows import has_column, table_of

TESTED: Final = ("test_score", "test_correct", "test_count")  # the columns that `scores_of` reads, if a run has them
SCORES: Final = {"val_score": "val_correct", "test_score": "test_correct"}  # and the words of METRICS that carry them


@dataclass(frozen=True)
class Outcome:
    """Hold means over the nodes, which were all tested on the same samples."""

    accuracy: float  # or the score of another task
    loss: float
    bytes_sent: float


def last_tested(values: NDArray[Any], test_count: NDArray[Any]) -> NDArray[np.float64]:
    """Return of values [R, N] those of each node's last test, [N]; NaN where there was none."""
    rounds, nodes = values.shape
    if not rounds:
        return np.full(nodes, np.nan)
    tested = test_count > 0
    last = rounds - 1 - tested[::-1].argmax(axis=0), np.arange(nodes)
    return np.where(tested[last], values[last], np.nan)


def scores_of(columns: Mapping[str, NDArray[Any]]) -> NDArray[np.float64]:
    """Return the task's metric from the columns of some rows; NaN where there was no test.

    An error that overflowed, which a row has as NaN, is infinite: it must not count as unmeasured.
    """
    count = columns["test_count"]
    if "test_score" in columns:
        return np.where(count > 0, np.where(np.isnan(columns["test_score"]), np.inf, columns["test_score"]), np.nan)
    with np.errstate(invalid="ignore", divide="ignore"):
        shares: NDArray[np.float64] = np.where(count > 0, columns["test_correct"] / count, np.nan)
        return shares


def row_scores(rows: Sequence[Mapping[str, Any]]) -> NDArray[np.float64]:
    """Return `scores_of` one round's rows, [N]."""
    return scores_of({name: table_of([rows], name)[0] for name in TESTED if not rows or has_column(rows, name)})
