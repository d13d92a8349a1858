"""Mix the samples that a fleet's boards rehearse into the shards of an experiment's nodes.

Boards replace a part of each batch by fresh stand-ins with soft targets (SPEC.md 16.11). Nodes can do neither, so they
get many stand-ins with drawn labels, and repeat their own samples until those have the same share as in such a batch.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment

_REPEATED_ROWS_MAX: Final = 2048  # Repeating stops at a shard of this many samples, or of the following size.
_REPEATED_BYTES_MAX: Final = 64_000
_SHARD_MAX: Final = 65_535  # SPEC.md 4.1

Shard = tuple[NDArray[Any], NDArray[Any]]


@dataclass(frozen=True, eq=False)
class StandIns:
    """Rows `x` [n, d] with labels `y` [n], which together count as `weight` samples beside those of all nodes."""

    x: NDArray[Any]
    y: NDArray[Any]  # A regression has targets [n, 1] instead.
    weight: int


def with_stand_ins(experiment: Experiment, shards: Sequence[Shard], stand_ins: StandIns) -> list[Shard]:
    """Return the shards with their stand-ins. An empty one stays empty."""
    held_out = experiment.data.validation
    present = sum(len(y) for _, y in shards) * (1 - held_out)
    per_sample = min(stand_ins.weight / present, max(experiment.train.batch - 1, 1))  # A batch keeps one real sample.
    rows_max = min(_REPEATED_ROWS_MAX, _REPEATED_BYTES_MAX // stand_ins.x.shape[1])
    mixed = []
    taken = 0
    for x, y in shards:
        # A repeated sample could be both held out and trained on.
        repeats = 1 if held_out or not len(y) else max(1, int(rows_max / (len(y) * (1 + per_sample))))
        count = min(round(repeats * len(y) * per_sample), _SHARD_MAX - repeats * len(y))
        drawn = (taken + np.arange(count)) % len(stand_ins.y)
        taken += count
        mixed.append(
            (np.concatenate([*[x] * repeats, stand_ins.x[drawn]]), np.concatenate([*[y] * repeats, stand_ins.y[drawn]]))
        )
    return mixed
