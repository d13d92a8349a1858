"""Give each node test samples of its own, out of those that are held back."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from gossamer.models import partition
from gossamer.models.dataset import Dataset
from gossamer.models.partition import Indices


def local_tests(seed: int, dataset: Dataset, held_back: Indices, shards: Sequence[Indices]) -> list[Indices]:
    """Return each node's test samples as indices into the data set; no two nodes share one.

    Where the data says whose they are, a sample goes to the node that trains on its group. Otherwise each class is
    dealt in the proportions in which the nodes hold it, so that a node's test samples resemble its shard.
    """
    if dataset.groups is not None:
        whose = dataset.groups[held_back]
        # Only the partition `nodes` leaves a shard empty, and its groups are the nodes' numbers.
        groups = [dataset.groups[shard] if len(shard) else np.array([node]) for node, shard in enumerate(shards)]
        owned = [held_back[np.isin(whose, group)] for group in groups]
        if sum(len(own) > 0 for own in owned) > 1:  # a common test set has one owner, or none that trains
            return owned
    kinds = dataset.y
    counts = np.stack([np.bincount(kinds[own], minlength=int(kinds.max()) + 1) for own in shards], axis=1)
    shares = {kind: own / own.sum() for kind, own in enumerate(counts) if own.any()}
    return [held_back[own] for own in partition.by_shares(seed, kinds[held_back], shares, len(shards))]
