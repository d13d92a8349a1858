"""Keep the last score of a node that is absent, so that the mean does not rise when weak nodes leave."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gossamer.place import Row
from gossamer.util.outcome import row_scores
from gossamer.util.rows import table_of

Scores = NDArray[np.float64]


def standing_scores(scores: Scores, before: Scores | None = None) -> Scores:
    """Return scores [R, N] in which a node that missed a round's test keeps its last score, or that of `before` [N].

    Rounds in which no node was tested stay NaN.
    """
    standing = scores.copy()
    latest = np.full(scores.shape[1], np.nan) if before is None else before
    for number in np.flatnonzero(~np.isnan(scores).all(axis=1)):
        latest = standing[number] = np.where(np.isnan(scores[number]), latest, scores[number])
    return standing


class Standing:
    """Follow `standing_scores` round by round."""

    def __init__(self, scores: Scores | None = None) -> None:
        self._scores = scores

    def after(self, rows: Sequence[Row]) -> list[float]:
        """Take in a round. Return the scores of all nodes that have one; none if the round had no test."""
        if not table_of([rows], "test_count").any():
            return []
        self._scores = scores = standing_scores(row_scores(rows)[None], self._scores)[0]
        return list(scores[~np.isnan(scores)].tolist())
