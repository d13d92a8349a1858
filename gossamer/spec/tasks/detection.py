"""The task `detection` (SPEC.md 3.5).

Shapes: K channels of a cell, of which the first is the background; T cells; M images.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.constants import CLASSES_MAX
from gossamer.spec.nn import ordered_sum
from gossamer.spec.tasks import F32, I64, Array, Metric, Strata, TaskDefinition
from gossamer.spec.tasks.classification import softmax_loss
from gossamer.spec.tasks.multi_label import by_rarest_label, f1_of

_ONE = np.float32(1)


class Detection(TaskDefinition):
    """Find the centres of objects on a grid, as FOMO does: a weighted cross-entropy for each cell, scored by F1."""

    loss = "weighted cross-entropy"
    metric = Metric("f1", "F1", is_fraction=True)
    options: ClassVar[Mapping[str, float | bool]] = {"object_weight": 10.0, "tolerance": 1.0}
    """A cell with an object counts `object_weight` times in the loss. A detection may be `tolerance` cells off."""
    has_grid = True

    @property
    def width(self) -> int:
        return self.shape[0] * self.shape[1]

    def misfits(self) -> Iterator[tuple[str, str]]:
        if self.width == 1:
            yield "end in one cell, not in a grid", 'end with a convolution, or use "fomo" with an input above 8 x 8'
        elif not 2 <= (channels := self.shape[2]) <= CLASSES_MAX:
            yield f"end in {channels} channels", f"allowed 2 .. {CLASSES_MAX}: the background, and one for each class"

    def wrong_targets(self, values: NDArray[np.float64]) -> Iterator[tuple[NDArray[np.bool_], str, str]]:
        mend = f"give each cell 0 for the background, or its object's class from 1 to {self.shape[2] - 1}"
        yield ~np.isin(values, np.arange(self.shape[2])), "no class of the model", mend

    def strata(self, targets: Array, names: list[str]) -> Strata | None:
        """Group by an image's rarest class. `names` are the classes', if there is one for each."""
        classes = range(1, self.shape[2])
        present = np.stack([(targets == label).any(axis=1) for label in classes], axis=1)
        return by_rarest_label(present, names if len(names) == len(classes) else list(map(str, classes)))

    def gradient(self, outputs: F32, targets: Array, share: np.float32) -> tuple[F32, F32]:
        cells, count = self._cells(outputs), np.float32(self.width)
        losses, _, exps, total = softmax_loss(cells, targets)
        weight = np.where(targets, np.float32(self.constants[0]), _ONE)
        p = exps / total
        slopes = np.where(np.arange(len(p))[:, None, None, None] == targets, p - _ONE, p) * (weight * (share / count))
        return ordered_sum(weight * losses) / count, slopes.swapaxes(0, 1).reshape(outputs.shape)

    def evaluate(self, outputs: F32, targets: Array) -> tuple[F32, F32, F32]:
        predicted = self.predict(outputs)
        objects = np.broadcast_to(targets, predicted.shape).reshape(self.width, -1)
        detections, found = self._matches(predicted.reshape(self.width, -1), objects)
        errors = detections + np.count_nonzero(objects, axis=0) - 2 * found
        terms = np.array([found, errors], np.float32).reshape(2, *outputs.shape[1:])
        return self.gradient(outputs, targets, _ONE)[0], terms[0], terms[1]

    def score(self, sums: F32, samples: F32) -> F32:
        return f1_of(sums)

    def predict(self, outputs: F32) -> NDArray[np.uint8]:
        """Return each cell's class whose probability is above one half, or 0."""
        _, best, _, total = softmax_loss(self._cells(outputs), np.zeros((), np.int64))
        return np.where(total < 2, best, 0).astype(np.uint8)

    @property
    def meaning(self) -> str:
        rows, columns, channels = self.shape
        return (
            f"the outputs are {channels} probabilities for each of {rows} x {columns} cells, the background first; "
            "`gossamer codegen` with --camera and --boxes fomo adds the C that turns them into boxes"
        )

    def _cells(self, outputs: F32) -> F32:
        """Arrange the outputs as [K, T, B, N]."""
        return outputs.reshape(self.width, self.shape[2], *outputs.shape[1:]).swapaxes(0, 1)

    def _matches(self, predicted: Array, objects: Array) -> tuple[I64, I64]:
        """Count the detections [M], and those that find an object; both arguments are [T, M]."""
        first = _first_cells(predicted.reshape(*self.shape[:2], -1)).reshape(predicted.shape)
        places = np.stack(np.divmod(np.arange(self.width), self.shape[1]))[:, :, None]  # row and column, [2, T, 1]
        begins = (first == np.arange(self.width)[:, None]) & (predicted > 0)
        left, found = objects.copy(), np.zeros(predicted.shape[1], np.int64)
        for cell in np.flatnonzero(begins.any(axis=1)):
            images = np.flatnonzero(begins[cell])
            inside = first[:, images] == cell
            centre = np.where(inside, places, self.width).min(axis=1) + np.where(inside, places, 0).max(axis=1)
            apart = np.abs(2 * places - centre[:, None]).max(axis=0)  # in half cells
            near = (left[:, images] == predicted[cell, images]) & (apart <= 2 * np.float32(self.constants[1]))
            nearest, finds = np.where(near, apart, 2 * self.width).argmin(axis=0), near.any(axis=0)
            left[nearest[finds], images[finds]] = 0
            found[images] += finds
        return np.count_nonzero(begins, axis=0), found


def _first_cells(grid: Array) -> I64:
    """Give each cell of [rows, columns, M] the number of the first cell of its detection; the background its own."""
    rows, columns, _ = grid.shape
    border = ((1, 1), (1, 1), (0, 0))
    shifts = [(slice(y, y + rows), slice(x, x + columns)) for y in range(3) for x in range(3)]
    around = np.pad(grid, border)
    touching = [(around[shift] == grid) & (grid > 0) for shift in shifts]
    first: I64 = np.broadcast_to(np.arange(rows * columns).reshape(rows, columns, 1), grid.shape)
    while True:
        before, padded = first, np.pad(first, border)
        for shift, touches in zip(shifts, touching, strict=True):
            neighbours: I64 = padded[shift]
            least: I64 = np.minimum(first, neighbours)
            first = np.where(touches, least, first)
        if np.array_equal(first, before):
            return first
