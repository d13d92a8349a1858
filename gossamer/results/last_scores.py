"""Find the nodes whose last test is older than their last weights, because they missed the last round."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import ranges


def untested_nodes(crcs: NDArray[Any], test_counts: NDArray[Any], took_part: NDArray[np.bool_]) -> list[int]:
    """List the nodes that `took_part` [N] in the run, but whose last weights were never tested.

    `crcs` are those of the weights, and `test_counts` the numbers of test samples, each [R, N].
    """
    is_tested = ((test_counts > 0) & (crcs == crcs[-1])).any(axis=0)
    return [int(node) for node in np.flatnonzero(took_part & ~is_tested)]


def with_last_scores(scores: NDArray[np.float64], last: Mapping[int, float]) -> NDArray[np.float64]:
    """Return scores [R, N] whose last round also has the scores that were measured afterwards, by node."""
    if not last or not len(scores):
        return scores
    completed = scores.copy()
    completed[-1, list(last)] = list(last.values())
    return completed


def untested_warnings(nodes: Sequence[int], eval_every: int) -> list[str]:
    """Warn about nodes whose last weights could not be scored afterwards either."""
    if not nodes or eval_every == 1:
        return []
    return [
        f"the last weights of {'node' if len(nodes) == 1 else 'nodes'} {ranges(nodes)} were never tested, so the "
        "final score uses an earlier test or leaves them out; set experiment.eval_every = 1"
    ]
