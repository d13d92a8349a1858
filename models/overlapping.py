"""Draw shards of a fixed size, which may overlap (`data.samples_per_node`)."""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import DataSection
from gossamer.models import partition
from gossamer.models.partition import Indices


def overlapping_shards(seed: int, y: NDArray[Any], nodes: int, data: DataSection) -> list[Indices]:
    """Let each node draw its samples independently of the others. Raises ExperimentError if there are too few."""
    assert data.samples_per_node is not None
    if data.partition == "iid":
        pools = {"samples": np.arange(len(y))}
        shares = np.ones((nodes, 1))
    else:
        pools = {f"samples of class {label}": np.flatnonzero(y == label) for label in np.unique(y)}
        shares = _class_shares(seed, y, nodes, data)
    ends = np.rint(np.add.accumulate(shares, axis=1) * data.samples_per_node).astype(np.int64)
    counts = np.diff(ends, axis=1, prepend=0)
    for (name, pool), most in zip(pools.items(), counts.max(axis=0), strict=True):
        if most > len(pool):
            what = f"a node would need {most:,} {name}, but only {len(pool):,} are left for training"
            raise ExperimentError([Problem("", "data.samples_per_node", what, "lower it")])
    return [partition.draw(seed, node, list(pools.values()), counts[node].tolist()) for node in range(nodes)]


def _class_shares(seed: int, y: NDArray[Any], nodes: int, data: DataSection) -> NDArray[np.float64]:
    """Return the share of each class in each node's shard, [nodes, classes]."""
    if data.partition == "dirichlet":
        return partition.class_mixtures(seed, nodes, len(np.unique(y)), data.alpha)
    owners = partition.label_owners(seed, y, nodes, data.labels_per_node, data.label_step)
    is_held = np.stack([np.isin(np.arange(nodes), holders) for holders in owners.values()], axis=1)
    shares: NDArray[np.float64] = is_held / is_held.sum(axis=1, keepdims=True)
    return shares
