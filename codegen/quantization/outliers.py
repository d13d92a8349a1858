"""Find the few samples whose inputs lie far from all others, such as a sensor's error code or an unscaled picture.

They stretch the ranges, and their outputs would pass for signal. Only the inputs decide, because a rare large output
for an ordinary input may be the event that the model is for.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array

_USUAL: Final = 0.9  # quantile of the samples' distances from the middle
_FAR: Final = 5.0  # times that distance
_GAP: Final = 32.0  # between the distances of two neighbours; a mere long tail has no such gap
_CHANNELS_MOST: Final = 1024  # a longer last axis is a signal of one unit
_NAMED_MOST: Final = 3


@dataclass(frozen=True, eq=False)
class Outliers:
    """Hold the outlying samples of one input, the farthest first."""

    name: str  # of the array
    rows: Array
    distance: float  # of the farthest, as a multiple of the usual one
    are_apart: bool  # a gap separates some from all other samples

    def warning(self, file: str) -> str:
        """Name the samples."""
        named = ", ".join(f"{self.name}[{row}]" for row in self.rows[:_NAMED_MOST])
        more = f" and {len(self.rows) - _NAMED_MOST:,} more" * (len(self.rows) > _NAMED_MOST)
        return (
            f"{file}: the values of {named}{more} lie up to {self.distance:,.0f} times as far out as those of most "
            "samples, and stretch the ranges; leave out or repair samples that are faulty"
        )


def find_outliers(inputs: Mapping[str, Array], rows: Array) -> Iterator[Outliers]:
    """Examine some rows of each input [n, ..., channels]. Each channel may have its own unit and offset."""
    for name, values in inputs.items():
        channels = values.shape[-1] if values.ndim > 1 and values.shape[-1] <= _CHANNELS_MOST else 1
        samples = (values[row].reshape(-1, channels) for row in rows)
        ends = np.array([(sample.min(0), sample.max(0)) for sample in samples], np.float64)
        distances = np.abs(ends - np.median(ends.mean(1), 0)).max(1)
        units = np.quantile(distances, _USUAL, 0, method="lower")
        if not units.any():
            continue
        distances = (distances / np.where(units > 0, units, units.max())).max(1)
        distances /= np.quantile(distances, _USUAL, method="lower")
        order = np.argsort(-distances, kind="stable")
        if count := int((distances > _FAR).sum()):
            ranked = distances[order[: count + 1]]
            yield Outliers(name, rows[order[:count]], float(ranked[0]), bool((ranked[:-1] > _GAP * ranked[1:]).any()))
