"""Express group normalization with TensorFlow Lite's operators, which have none for it."""

from __future__ import annotations

import numpy as np
from numpy.typing import ArrayLike

from gossamer.codegen.ir import Activation, DType, FusedOptions, Operator, Options, ReduceOptions, Tensor
from gossamer.spec.nn import F32


def normalization(
    views: tuple[Tensor, Tensor], gamma: F32, beta: F32, epsilon: float, activation: Activation, name: str
) -> list[Operator]:
    """Return float32 operators, of which the last gives the normalized values.

    They must stay float32: int8 is too coarse for squares, and the statistics of a new input have no known range.
    `views` are two views [1, pixels, groups, channels of a group] of the int8 input. The statistics are taken from the
    first and applied to the second, so that only one float32 copy exists at a time.
    """
    operators: list[Operator] = []
    whole = views[0].shape
    of_group, of_channel = (1, 1, whole[2], 1), (1, 1, *whole[2:])

    def constant(label: str, values: ArrayLike, dtype: DType = DType.FLOAT32) -> Tensor:
        data = np.asarray(values, np.float32 if dtype is DType.FLOAT32 else np.int32)
        return Tensor(f"{name}_{label}", data.shape, dtype, None, data)

    def step(kind: str, label: str, shape: tuple[int, ...], options: Options, *inputs: Tensor) -> Tensor:
        operators.append(Operator(kind, list(inputs), [Tensor(f"{name}_{label}", shape, DType.FLOAT32)], options))
        return operators[-1].output

    plain, axes = FusedOptions(Activation.NONE), constant("axes", [1, 3], DType.INT32)
    mean = step("MEAN", "mean", of_group, ReduceOptions(keep_dims=True), views[0], axes)
    squares = step("SQUARED_DIFFERENCE", "squares", whole, Options(), views[0], mean)
    variance = step("MEAN", "variance", of_group, ReduceOptions(keep_dims=True), squares, axes)
    padded = step("ADD", "padded", of_group, plain, variance, constant("epsilon", [epsilon]))
    inverse = step("RSQRT", "inverse", of_group, Options(), padded)
    factor = step("MUL", "factor", of_channel, plain, constant("gamma", gamma.reshape(of_channel)), inverse)
    shift = step("MUL", "shift", of_channel, plain, factor, mean)
    offset = step("SUB", "offset", of_channel, plain, constant("beta", beta.reshape(of_channel)), shift)
    scaled = step("MUL", "scaled", whole, plain, views[1], factor)
    step("ADD", "normalized", whole, FusedOptions(activation), scaled, offset)
    return operators
