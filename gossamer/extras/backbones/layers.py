"""Append layers to a graph, deriving the shape of each."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import ArrayLike

from gossamer.codegen.ir import (
    AxisOptions,
    DType,
    Graph,
    Operator,
    Options,
    Padding,
    PoolOptions,
    ReshapeOptions,
    Tensor,
)
from gossamer.codegen.passes.shape_rules import output_shapes

PICTURE: Final = (1, 96, 96, 3)  # the input of every backbone for pictures


class Layers:
    """Hold a graph that grows from one input."""

    def __init__(self, source: Tensor) -> None:
        self.source = source
        self.operators: list[Operator] = []
        self._constants = 0

    def graph(self, output: Tensor) -> Graph:
        """Return the layers so far as a graph."""
        return Graph("backbone", list(self.operators), [self.source], [output])

    def add(self, kind: str, inputs: Sequence[Tensor | None], options: Options, like: Tensor | None = None) -> Tensor:
        """Append an operator. Its output has the type and scale of `like`, or else of its first input."""
        model = like or inputs[0]
        assert model is not None
        output = replace(model, name=f"{kind.lower()}_{len(self.operators)}")
        operator = Operator(kind, list(inputs), [output], options, len(self.operators))
        (output.shape,) = output_shapes(operator)
        self.operators.append(operator)
        return output

    def constant(self, values: ArrayLike, dtype: DType = DType.INT32) -> Tensor:
        """Return a constant with a name of its own."""
        data = np.array(values, dtype.numpy, order="C")
        self._constants += 1
        return Tensor(f"constant_{self._constants}", data.shape, dtype, data=data)

    def pooled(self, x: Tensor, cells: int, channels: int | None = None) -> Tensor:
        """Return the means of the first channels over `cells` x `cells` regions, as one row."""
        stride = x.shape[1] // cells
        window = x.shape[1] - (cells - 1) * stride  # regions overlap by a pixel if the side is odd
        y = self.add("AVERAGE_POOL_2D", [x], PoolOptions(Padding.VALID, (stride, stride), (window, window)))
        if channels is not None:
            y = self.add("SLICE", [y, self.constant([0] * 4), self.constant([*y.shape[:3], channels])], Options())
        return self.add("RESHAPE", [y], ReshapeOptions((1, y.size)))

    def what_and_where(self, last: Tensor, inner: Tensor, channels: int) -> Tensor:
        """Join the global means of the last layer, which tell objects apart, and an inner layer's quadrants.

        The quadrants keep the layout, which signs and digits need.
        """
        return self.add("CONCATENATION", [self.pooled(last, 1), self.pooled(inner, 2, channels)], AxisOptions(1))
