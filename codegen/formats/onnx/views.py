"""Track where the elements of an ONNX tensor lie in a tensor of our graph.

Transpose and Reshape only change the view. Elements move when an operator needs an order that they do not have, so the
transpositions around a convolution cancel, and flattening a channels-last image only permutes the next layer's weights.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from math import inf, prod

import numpy as np

from gossamer.codegen.ir import Array, Tensor
from gossamer.codegen.passes.shape_rules import Shape

Run = tuple[int, int]
"""A length, and the step in elements from one index to the next."""
Layout = tuple[int | None, ...]
"""For each axis of our tensor the axis of the file's, or None for an added axis of length 1."""


def channels_last(rank: int) -> tuple[int, ...]:
    """Return the layout in which axis 1 comes last."""
    return (0, *range(2, rank), 1) if rank > 2 else tuple(range(rank))


def image_layout(rank: int) -> Layout:
    """Return the layout NHWC of a tensor with 3 or 4 axes. A sequence is an image of one row, as in Keras."""
    return (0, None, 2, 1) if rank == 3 else channels_last(rank)


def laid_out(values: Sequence[int], layout: Layout, added: int = 1) -> Shape:
    """Put one value for each of the file's axes into the order of a layout."""
    return tuple(added if axis is None else values[axis] for axis in layout)


@dataclass(frozen=True)
class View:
    """Show a tensor as the file has it: loops over `runs`, outermost first, visit its elements in the file's order."""

    tensor: Tensor
    shape: Shape  # in the file
    runs: tuple[Run, ...]  # none has length 1, and no two neighbours could be merged

    @classmethod
    def of(cls, tensor: Tensor, layout: Layout | None = None) -> View:
        """Return the view of a tensor that has this layout, or else the file's."""
        shape = tensor.shape
        places = range(len(shape)) if layout is None else map(layout.index, range(len(layout) - layout.count(None)))
        runs = [(shape[place], prod(shape[place + 1 :])) for place in places]
        return cls.from_runs(tensor, tuple(length for length, _ in runs), runs)

    @classmethod
    def from_runs(cls, tensor: Tensor, shape: Shape, runs: Iterable[Run]) -> View:
        """Return the view with these runs, merged where they can be."""
        merged: list[Run] = []
        for length, step in runs:
            if length > 1 and merged and merged[-1][1] == length * step:
                merged[-1] = (merged[-1][0] * length, step)
            elif length > 1:
                merged.append((length, step))
        return cls(tensor, shape, tuple(merged))

    @property
    def rank(self) -> int:
        """Count the axes."""
        return len(self.shape)

    @property
    def is_dense(self) -> bool:
        """Tell whether the elements lie in the file's order."""
        return len(self.runs) <= 1

    def reshaped(self, shape: Sequence[int]) -> View:
        """Return the same elements in another shape."""
        assert prod(shape) == self.tensor.size, (shape, self.tensor.shape)
        return replace(self, shape=tuple(shape))

    def transposed(self, layout: Layout) -> View | None:
        """Return the view with its axes in this order, or None if an axis begins or ends inside a run."""
        axes = self.axes()
        if axes is None:
            return None
        runs = [run for axis in layout if axis is not None for run in axes[axis]]
        return View.from_runs(self.tensor, laid_out(self.shape, layout), runs)

    def axes(self) -> list[list[Run]] | None:
        """Return the runs of each axis, or None if they cannot be divided among the axes."""
        waiting, axes = list(self.runs), []
        for rest in self.shape:
            runs = []
            while rest > 1:
                length, step = waiting.pop(0)
                if length > rest and length % rest == 0:
                    waiting.insert(0, (length // rest, step))
                    length, step = rest, step * (length // rest)
                if rest % length:
                    return None
                runs.append((length, step))
                rest //= length
            axes.append(runs)
        return axes

    def cost(self, layout: Layout) -> tuple[int, bool]:
        """Return how many elements have to move for a layout, and whether it takes any operator."""
        if self.tensor.data is not None:
            return 0, False
        found = self.transposed(layout)
        if found is None or not found.is_dense:
            return self.tensor.size, True
        return 0, found.shape != self.tensor.shape

    def by_steps(self) -> tuple[int, ...]:
        """Return the layout that is nearest to how the elements lie; an axis of length 1 follows its predecessor."""
        steps = [inf]
        for runs in self.axes() or [[]] * self.rank:
            steps.append(min((step for _, step in runs), default=steps[-1]))
        return tuple(sorted(range(self.rank), key=lambda axis: -steps[axis + 1]))


def best_layout(views: Sequence[View], last: int | None = None) -> Layout:
    """Return the layout in which views of one rank are cheapest to have, if need be with a given axis last."""
    rank = views[0].rank
    layouts: list[Layout] = [view.by_steps() for view in views if view.tensor.data is None]
    layouts += [tuple(range(rank)), channels_last(rank), image_layout(rank)]
    if last is not None:
        layouts = [(*(axis for axis in layout if axis != last), last) for layout in layouts]
    return min(layouts, key=lambda layout: np.sum([view.cost(layout) for view in views], axis=0).tolist())


def offsets(runs: Sequence[Run]) -> Array:
    """Return the offsets that loops over the runs visit, in order."""
    found = np.zeros(1, np.int64)
    for length, step in runs:
        found = (found[:, None] + np.arange(length) * step).reshape(-1)
    return found
