"""Spread a few labels over unlabelled windows, and choose the windows that are most worth a label.

Distances are whole numbers, so both give the same result on every machine.
"""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.traces.trace import NOBODY

U8 = NDArray[np.uint8]
_NEIGHBOURS: Final = 5
_ROWS_AT_ONCE: Final = 256


def spread_labels(x: U8, y: U8) -> U8:
    """Give each window of x [n, features] the label of the nearest labelled one, along the data.

    The distance is the shortest path through the graph of each window's five nearest neighbours. An edge costs its
    squared length, so paths follow dense regions and avoid gaps. In y [n] and in the result, NOBODY marks a window
    without a label; one that no path reaches keeps that mark.
    Source: J. B. Tenenbaum, V. de Silva and J. C. Langford, Science 290, 2000, for the distance.
    """
    from scipy.sparse import csr_matrix  # These imports are slow.
    from scipy.sparse.csgraph import dijkstra

    labelled, count = np.flatnonzero(y != NOBODY), len(y)
    if len(labelled) in (0, count):
        return y.copy()
    distances = _distances(x)
    np.fill_diagonal(distances, np.iinfo(distances.dtype).max)
    neighbours = min(_NEIGHBOURS, count - 1)
    tails = np.repeat(np.arange(count), neighbours)
    heads = np.concatenate([np.argsort(row, kind="stable")[:neighbours].copy() for row in distances])
    costs = distances[tails, heads].astype(np.float64) ** 2 + 1  # a cost of 0 would mean that there is no edge
    graph = csr_matrix((costs, (tails, heads)), shape=(count, count))
    classes = np.unique(y[labelled])
    paths = np.array([dijkstra(graph, False, np.flatnonzero(y == label), min_only=True) for label in classes])
    return np.where(np.isfinite(paths).any(axis=0), classes[paths.argmin(axis=0)], NOBODY).astype(np.uint8)


def label_next(x: U8, y: U8, count: int) -> NDArray[np.int64]:
    """Return up to `count` unlabelled rows, the most useful first.

    Each is the window that most reduces the summed distance of all windows to their nearest labelled or chosen one
    (greedy k-medoids). That favours windows that are typical of many, and unlike those that have a label.
    """
    is_open = y == NOBODY
    if not is_open.any():
        return np.zeros(0, np.int64)
    distances = _distances(x)
    nearest = distances[~is_open].min(axis=0, initial=distances.max() + 1)
    chosen: list[int] = []
    while len(chosen) < count:
        totals = np.minimum(distances, nearest).sum(axis=1, dtype=np.int64)
        best = int(totals.argmin())
        if totals[best] == nearest.sum(dtype=np.int64):  # all that remain are copies of labelled or chosen windows
            break
        chosen.append(best)
        nearest = np.minimum(nearest, distances[best])
    return np.array(chosen, np.int64)


def _distances(x: U8) -> NDArray[np.uint16]:
    """Return the Euclidean distances [n, n], rounded up. Sums of products of bytes are exact in float64."""
    values = x.astype(np.float64)
    squares = np.square(values).sum(axis=1)
    distances = np.empty((len(x), len(x)), np.uint16)
    for first in range(0, len(x), _ROWS_AT_ONCE):
        rows = slice(first, first + _ROWS_AT_ONCE)
        distances[rows] = np.ceil(np.sqrt(squares[rows, None] + squares - 2 * values[rows] @ values.T))
    return distances
