"""Turn the operators between DEQUANTIZE and QUANTIZE into integer operators, with the scales that the file gives.

An operator becomes int8 if it has an int8 kernel, its inputs are dequantized integers, and its output is quantized
next. One that only moves elements needs no quantized output. All others stay float32, as the file defines them.
It becomes 16x8 instead if any of those integers is int16.

Symmetric weights of up to 8 bits, per tensor or per channel, are used unchanged. A channel with a zero point is rounded
again if it does not fit int8 without it, and weights of 16 bits are rounded to 8. An activation of 16 bits with a zero
point gets a symmetric scale, which costs up to one bit and may no longer clamp at the end nearer to 0.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from typing import Final, NamedTuple

import numpy as np

from gossamer.codegen.formats.onnx.builder import per_tensor
from gossamer.codegen.formats.onnx.fusing import LAYERS, along
from gossamer.codegen.ir import Activation, Array, DType, FusedOptions, Graph, Operator, Quantization, Tensor
from gossamer.codegen.passes.evaluate import same_quantization
from gossamer.codegen.passes.sixteen import BIAS_MOST, hard_swish16, lacks_int16, symmetric

# Each element of the output is one of the inputs' or a bound, so it does not matter on which side they are rounded.
_SELECTING: Final = frozenset(
    """
    CONCATENATION GATHER MAX_POOL_2D MAXIMUM MINIMUM MIRROR_PAD PAD PADV2 REDUCE_MAX REDUCE_MIN RELU RELU6 RESHAPE
    RESIZE_NEAREST_NEIGHBOR SLICE STRIDED_SLICE TRANSPOSE
    """.split()
)
_JOINING: Final = frozenset({"CONCATENATION", "MAXIMUM", "MINIMUM", "PADV2"})  # all inputs have the output's scale
_AVERAGING: Final = frozenset({"AVERAGE_POOL_2D", "RESIZE_BILINEAR"})  # the output has the input's scale
_RESCALING: Final = frozenset("ABS ADD BATCH_MATMUL ELU HARD_SWISH LEAKY_RELU MEAN MUL PRELU RELU SUB SUM".split())
_FIXED: Final = {"LOGISTIC": (1 / 256, -128), "SOFTMAX": (1 / 256, -128), "TANH": (1 / 128, 0)}
_BIASES: Final = {DType.INT8: (DType.INT32, 2**30), DType.INT16: (DType.INT64, BIAS_MOST)}  # the type, and the largest
_OFF_GRID_MOST: Final = 0.01  # steps; float32 rounds far less


class _Grid(NamedTuple):
    """Hold the values that a tensor is rounded to."""

    dtype: DType
    quantization: Quantization

    @classmethod
    def of(cls, tensor: Tensor) -> _Grid:
        assert tensor.quantization is not None
        return cls(tensor.dtype, tensor.quantization)

    def within(self, dtype: DType) -> Quantization:
        """Return the quantization under which a type that is at least as wide holds these values."""
        return self.quantization if dtype is self.dtype else per_tensor(self.quantization.scale / 128, 0)


def to_integers(graph: Graph) -> tuple[Graph, int]:
    """Return the graph with int8 operators, and the number of layers whose weights had to be rounded again.

    The result has operators that nothing reads, and requantizes to equal scales.
    """
    rewriter = _Rewriter(_wanted(graph))
    for operator in graph.operators:
        rewriter.take(operator)
    return replace(graph, operators=rewriter.operators), rewriter.rounded


def _wanted(graph: Graph) -> dict[Tensor, _Grid]:
    """Return the float tensors of which every reader rounds to one grid, at once or after selecting or scaling."""
    asked: dict[Tensor | None, list[_Grid | None]] = defaultdict(list, {one: [None] for one in graph.outputs})
    wanted = {}
    for operator in reversed(graph.operators):
        first, *others = asked[operator.output] or [None]
        if first is not None and all(other and _is_same(first, other) for other in others):
            wanted[operator.output] = first
        grid, factor = wanted.get(operator.output), _factor(operator)
        if operator.kind == "QUANTIZE":
            grid = _Grid.of(operator.output)
        elif grid and factor:
            grid = _Grid(grid.dtype, per_tensor(grid.quantization.scale / factor, grid.quantization.zero_point))
        elif operator.kind not in _SELECTING:
            grid = None
        for tensor in operator.inputs:
            asked[tensor].append(grid)
    return wanted


def _factor(operator: Operator) -> float | None:
    """Return the positive constant that an operator multiplies with, if that is all it does."""
    if operator.kind != "MUL" or operator.options_as(FusedOptions).activation is not Activation.NONE:
        return None
    data = operator.input(1).data
    return float(data.item()) if data is not None and data.size == 1 and 0 < data.item() < np.inf else None


def _output_grid(operator: Operator, sources: list[Tensor], wanted: Quantization | None) -> Quantization | None:
    """Return the quantization of an operator's integer form, given that of its inputs; None if it stays float32."""
    kind, own, constants = operator.kind, sources[0].quantization, _real_constants(operator)
    assert own is not None
    if kind == "PADV2" and constants[0].item() <= np.finfo(np.float32).min:
        return own
    if kind in _JOINING:
        return own if not constants and all(same_quantization(sources[0], other) for other in sources) else wanted
    if wanted is not None and (kind in LAYERS or kind in _RESCALING):
        return wanted
    if kind in _SELECTING or (wanted is not None and kind in _AVERAGING):
        return own
    if wanted is not None and kind in _FIXED:
        return per_tensor(*_FIXED[kind]) if sources[0].dtype is DType.INT8 else per_tensor(2.0**-15, 0)
    factor = _factor(operator)
    return None if factor is None else per_tensor(own.scale * factor, own.zero_point)


def _real_constants(operator: Operator) -> list[Array]:
    return [one.data for one in operator.inputs if one and one.dtype is DType.FLOAT32 and one.data is not None]


def _is_same(one: _Grid, other: _Grid) -> bool:
    first, second = one.quantization, other.quantization
    return one.dtype is other.dtype and bool(first.scale == second.scale and first.zero_point == second.zero_point)


class _Rewriter:
    def __init__(self, wanted: dict[Tensor, _Grid]) -> None:
        self.wanted = wanted
        self.integers: dict[Tensor, Tensor] = {}  # the integer forms of float tensors
        self.widened: dict[Tensor, Tensor] = {}  # the int16 forms of int8 tensors
        self.operators: list[Operator] = []
        self.rounded = 0

    def take(self, operator: Operator) -> None:
        reals = [one for one in operator.inputs if one and one.dtype is DType.FLOAT32 and one.data is None]
        if operator.kind == "DEQUANTIZE":
            self.integers[operator.output] = operator.input(0)
        elif reals and all(tensor in self.integers for tensor in reals):
            is_search = operator.kind in ("ARG_MAX", "ARG_MIN") and self.integers[reals[0]].dtype is DType.INT8
            if operator.kind == "QUANTIZE" or is_search:
                operator = replace(operator, inputs=[self.integers[reals[0]], *operator.inputs[1:]])
            elif (found := self._in_integers(operator, reals)) is not None:
                self.integers[operator.output] = found
                operator = Operator("DEQUANTIZE", [found], operator.outputs)
        self.operators.append(operator)

    def _in_integers(self, operator: Operator, reals: list[Tensor]) -> Tensor | None:
        """Append the integer form of an operator and return its output; None if it has none."""
        wanted = self.wanted.get(operator.output)
        types = {self.integers[tensor].dtype for tensor in reals}
        types |= {wanted.dtype} if wanted and operator.kind not in _SELECTING else set()
        dtype = DType.INT16 if DType.INT16 in types else DType.INT8
        if dtype is DType.INT16 and lacks_int16(operator):
            return None
        sources = [self._own(tensor, dtype) for tensor in reals]
        is_held = wanted is not None and wanted.dtype in (DType.INT8, dtype)
        grid = _output_grid(operator, sources, wanted.within(dtype) if wanted and is_held else None)
        if grid is None:
            return None
        output = replace(operator.output, dtype=dtype, quantization=grid)
        if operator.kind in _JOINING:  # which clamps an infinite constant
            return self._append(operator, [self._input(tensor, dtype, grid) for tensor in operator.inputs], output)
        if not all(np.isfinite(data).all() for data in _real_constants(operator)):
            return None
        if operator.kind in LAYERS:
            return self._layer(operator, sources[0], output)
        if operator.kind == "HARD_SWISH" and dtype is DType.INT16:
            self.operators += hard_swish16(sources[0], output)
            return output
        if operator.kind == "PRELU" and dtype is DType.INT16:  # whose slopes are int8 all the same
            is_constant = operator.input(1).data is not None
            inputs = [sources[0], self._input(operator.input(1), DType.INT8)] if is_constant else []
            return self._append(operator, inputs, output) if inputs else None
        return self._append(operator, [self._input(tensor, dtype) for tensor in operator.inputs], output)

    def _own(self, tensor: Tensor, dtype: DType) -> Tensor:
        """Return the integers of a computed tensor, in a type that is at least as wide as theirs."""
        source = self.integers[tensor]
        if source.dtype is not dtype and source not in self.widened:
            wide = replace(source, dtype=dtype, quantization=_Grid.of(source).within(dtype))
            self.widened[source] = self._append(Operator("QUANTIZE", [], []), [source], wide)
        return source if source.dtype is dtype else self.widened[source]

    def _input(self, tensor: Tensor | None, dtype: DType, wanted: Quantization | None = None) -> Tensor | None:
        """Return an input as integers, of the wanted scale or else of their own."""
        if tensor is None or tensor.dtype is not DType.FLOAT32:
            return tensor
        if tensor.data is not None:
            own = _constant_grid if dtype is DType.INT8 else _wide_constant_grid
            grid, limits = wanted or own(tensor), np.iinfo(dtype.numpy)
            integers = np.clip(np.rint(tensor.data / grid.scale) + grid.zero_point, limits.min, limits.max)
            return replace(tensor, dtype=dtype, quantization=grid, data=np.asarray(integers, dtype.numpy))
        if wanted is None:
            return self._own(tensor, dtype)
        scaled = replace(tensor, dtype=dtype, quantization=wanted)
        return self._append(Operator("QUANTIZE", [], []), [self.integers[tensor]], scaled)

    def _layer(self, operator: Operator, x: Tensor, output: Tensor) -> Tensor | None:
        """Weights that the file has as floats stay floats."""
        weights, bias, axis = operator.input(1), operator.input(len(operator.inputs) - 1), LAYERS[operator.kind]
        assert weights.data is not None and bias.data is not None
        if weights.quantization is None:
            return None
        bias_type, bias_most = _BIASES[x.dtype]
        least = np.maximum(np.abs(bias.data) / (x.scale * bias_most), np.float32(1e-12))
        scales, is_exact = _weight_scales(weights, axis, least)
        self.rounded += not is_exact
        integers = np.rint(weights.data / along(scales, axis, weights.data.ndim)).astype(np.int8)
        zeros, both = np.zeros(len(scales), np.int32), x.scale * scales
        inputs = [x if tensor in self.integers else tensor for tensor in operator.inputs]
        inputs[1] = replace(weights, dtype=DType.INT8, quantization=Quantization(scales, zeros, axis), data=integers)
        sums = np.rint(bias.data.astype(np.float64) / both).astype(bias_type.numpy)
        inputs[-1] = replace(bias, dtype=bias_type, quantization=Quantization(both, zeros), data=sums)
        return self._append(operator, inputs, output)

    def _append(self, operator: Operator, inputs: list[Tensor | None], output: Tensor) -> Tensor:
        self.operators.append(replace(operator, inputs=inputs, outputs=[output]))
        return output


def _weight_scales(weights: Tensor, axis: int, least: Array) -> tuple[Array, bool]:
    """Return a scale for each output channel, and whether the weights are the file's integers under them.

    The kernels have no zero point for weights. A channel that does not fit int8 without one gets a coarser scale, as
    does one whose bias would not fit int32 under a scale below `least`.
    """
    assert weights.data is not None and weights.quantization is not None
    rows = np.moveaxis(weights.data, axis, 0).reshape(len(least), -1)
    scales = np.resize(weights.quantization.scales, len(rows))  # a guess that `fits` verifies
    steps = rows / scales[:, None]
    integers = np.rint(steps)
    fits = ((np.abs(steps - integers) <= _OFF_GRID_MOST) & (integers >= -128) & (integers <= 127)).all(axis=1)
    coarser = np.maximum(np.abs(rows).max(axis=1) / 127, least)
    is_exact = bool((fits | ~rows.any(axis=1)).all())
    return np.where(fits & (scales >= least), scales, coarser).astype(np.float32), is_exact


def _constant_grid(tensor: Tensor) -> Quantization:
    """Return the file's scale for a constant, or else one that fits its range."""
    assert tensor.data is not None
    grid = tensor.quantization
    if grid is not None and grid.is_per_tensor and grid.scale > 0 and -128 <= grid.zero_point <= 127:
        steps = tensor.data / grid.scale + grid.zero_point
        if steps.min() > -128.5 and steps.max() < 127.5:
            return grid
    least, greatest = min(0.0, float(tensor.data.min())), max(0.0, float(tensor.data.max()))
    scale = (greatest - least) / 255 or 1.0
    return per_tensor(scale, round(-128 - least / scale))


def _wide_constant_grid(tensor: Tensor) -> Quantization:
    assert tensor.data is not None
    return symmetric(float(np.abs(tensor.data).max()))
