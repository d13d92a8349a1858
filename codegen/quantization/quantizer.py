"""Rewrite a float32 graph as an integer graph, given the scale and zero point of each activation.

Weights are symmetric, with one scale per output channel. Activations are affine, with one scale per tensor. Biases are
int32, scaled by the product of both. Operators without an int8 form stay float32, between DEQUANTIZE and QUANTIZE.

A `Mix` lets single operators compute in float32, or as 16x8: with symmetric int16 activations, the same int8 weights,
and biases of int64. QUANTIZE and DEQUANTIZE convert between neighbours of different types.

Source: TensorFlow Lite 8-bit quantization specification.
"""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import dataclass, field, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import SCAN, DType, Graph, Operator, Options, Quantization, ScanOptions, Tensor
from gossamer.codegen.passes.sixteen import BIAS_MOST, hard_swish16, lacks_int16, symmetric

Array = NDArray[Any]
F32 = NDArray[np.float32]
_LEAST_SCALE: Final = np.float32(1e-8)  # of what is always 0
# A channel whose weights have all but vanished takes a coarser scale, so that its bias and its sums fit int32.
_BIAS_MOST: Final = np.float32(2**30)
_HEADROOM: Final = 2  # int16 can spare a bit for values that the samples did not show
_TANH_REACH: Final = 3.2  # Beyond it, the int8 result of TANH no longer changes.

# Positions of input, weights and bias, and the axis of the weights that counts the output channels.
LAYERS: Final = {
    "CONV_2D": (0, 1, 2, 0),
    "DEPTHWISE_CONV_2D": (0, 1, 2, 3),
    "FULLY_CONNECTED": (0, 1, 2, 0),
    "TRANSPOSE_CONV": (2, 1, 3, 0),
}
# The output has the input's scale.
_KEEPING: Final = frozenset(
    """
    AVERAGE_POOL_2D BROADCAST_TO DEPTH_TO_SPACE EXPAND_DIMS GATHER MAX_POOL_2D MIRROR_PAD PAD REDUCE_MAX REDUCE_MIN
    RELU6 RESHAPE RESIZE_BILINEAR RESIZE_NEAREST_NEIGHBOR REVERSE_V2 SLICE SPACE_TO_DEPTH SQUEEZE STRIDED_SLICE TILE
    TRANSPOSE
    """.split()
)
# All inputs have the output's scale.
_JOINING: Final = frozenset({"CONCATENATION", "MAXIMUM", "MINIMUM", "PACK"})
_OWN: Final = frozenset("ABS ADD BATCH_MATMUL ELU HARD_SWISH LEAKY_RELU MEAN MUL PRELU RELU SUB SUM".split())
_FIXED: Final = {"LOGISTIC": (1 / 256, -128), "SOFTMAX": (1 / 256, -128), "TANH": (1 / 128, 0)}
_SEARCHING: Final = frozenset({"ARG_MAX", "ARG_MIN"})
_INTEGER_KINDS: Final = frozenset({*LAYERS, *_KEEPING, *_JOINING, *_OWN, *_FIXED, "PADV2", SCAN})


@dataclass(frozen=True, eq=False)
class Mix:
    """Say what is not int8; the tensors are those of the float32 graph."""

    types: Mapping[Tensor, DType] = field(default_factory=dict)  # of operators, by their first output
    ends: Mapping[Tensor, DType] = field(default_factory=dict)  # of the model's inputs and outputs
    extremes: Mapping[Tensor, tuple[float, float]] = field(default_factory=dict)  # set the scales of int16


def to_int8(graph: Graph, activations: Mapping[Tensor, Quantization], reals: Set[Tensor] = frozenset()) -> Graph:
    """Return the int8 form of a float32 graph whose shapes are known; its inputs and outputs become int8, too.

    `activations` holds the quantization that calibration found for each tensor. Operators that dictate the scale of
    their output ignore it. Operators whose output is among `reals` stay float32.
    """
    return to_mixed(graph, activations, Mix(dict.fromkeys(reals, DType.FLOAT32)))


def to_mixed(graph: Graph, activations: Mapping[Tensor, Quantization], mix: Mix) -> Graph:
    """Return what `to_int8` does, but with the types of a mix."""
    return _Quantizer(graph, activations, mix).graph()


def quantize_weights(
    label: str, x: Tensor, weights: F32, bias: F32, axis: int, least_scale: np.float32 = _LEAST_SCALE
) -> tuple[Tensor, Tensor]:
    """Return weights of int8, one scale for each index of `axis`, and the bias [channels] for the input x."""
    others = tuple(index for index in range(weights.ndim) if index != axis)
    scales = np.maximum(np.abs(weights).max(axis=others) / np.float32(127), least_scale).astype(np.float32)
    bias_type, bias_most = (DType.INT64, np.float32(BIAS_MOST)) if x.dtype is DType.INT16 else (DType.INT32, _BIAS_MOST)
    scales = np.maximum(scales, np.abs(bias) / (x.scale * bias_most)).astype(np.float32)
    shape = [1] * weights.ndim
    shape[axis] = -1
    integers = np.clip(np.rint(weights / scales.reshape(shape)), -127, 127).astype(np.int8)
    zeros = np.zeros(len(scales), np.int32)
    both = (x.scale * scales).astype(np.float32)
    limits = np.iinfo(bias_type.numpy)
    biases = np.clip(np.rint(bias.astype(np.float64) / both), limits.min, limits.max).astype(bias_type.numpy)
    return (
        Tensor(f"{label}_weights", integers.shape, DType.INT8, Quantization(scales, zeros, axis), integers),
        Tensor(f"{label}_bias", biases.shape, bias_type, Quantization(both, zeros, 0), biases),
    )


def affine(values: Array) -> Quantization:
    """Fit scale and zero point to the range of values, which always has 0 in it."""
    least, greatest = min(0.0, float(values.min())), max(0.0, float(values.max()))
    scale = np.maximum(np.float32((greatest - least) / 255), _LEAST_SCALE)
    zero = int(np.clip(np.rint(-128 - least / float(scale)), -128, 127))
    return Quantization(np.array([scale], np.float32), np.array([zero], np.int32))


def fitted(values: Array | None) -> Quantization:
    """Return `affine` of the values, or a scale of 1 if they are unknown or all 0."""
    return affine(values) if values is not None and np.any(values) else _quantization(1.0, 0)


def type_of(operator: Operator, wanted: DType) -> DType:
    """Return the type in which an operator computes: the wanted one if it has a kernel for it, or else float32."""
    if operator.kind in _SEARCHING:
        return wanted if wanted is DType.INT8 else DType.FLOAT32
    if operator.output.dtype is not DType.FLOAT32 or (wanted is DType.INT16 and lacks_int16(operator)):
        return DType.FLOAT32
    return wanted if operator.kind in _INTEGER_KINDS else DType.FLOAT32


def finer(*types: DType) -> DType:
    """Return the finest of some types."""
    return max(types, key=lambda dtype: dtype.numpy.itemsize)


class _Quantizer:
    def __init__(self, graph: Graph, activations: Mapping[Tensor, Quantization], mix: Mix) -> None:
        self.source = graph
        self.activations = activations
        self.mix = _with_equal_states(graph, mix)
        self.tied = _tied(graph)
        self.dictated: dict[Tensor, Quantization] = {}  # by the graph around the body of a SCAN
        self.forms: dict[Tensor, dict[DType, Tensor]] = {}  # that a tensor has by now; the first is the computed one
        self.operators: list[Operator] = []

    def graph(self) -> Graph:
        inputs = []
        for tensor in self.source.inputs:
            dtype = self.mix.ends.get(tensor, DType.INT8)
            if tensor.dtype is not DType.FLOAT32:  # tokens, indices and conditions
                inputs.append(tensor)
                continue
            is_real = dtype is DType.FLOAT32
            inputs.append(replace(tensor) if is_real else _like(tensor, dtype, self._calibrated(tensor, dtype)))
            self.forms[tensor] = {dtype: inputs[-1]}
        for operator in self.source.operators:
            self._take(operator, type_of(operator, self.mix.types.get(operator.output, DType.INT8)))
        outputs = [self._end(tensor) for tensor in self.source.outputs]
        for before, after in self.source.states:
            outputs[after] = self._state(self.source.outputs[after], outputs[after], inputs[before])
        return replace(self.source, operators=self.operators, inputs=inputs, outputs=outputs)

    def _state(self, tensor: Tensor, output: Tensor, state: Tensor) -> Tensor:
        """Return an output with the scale of the input that it is fed to, and with its name, which tells its layout."""
        if state.quantization is not None and output.dtype is state.dtype:
            output = self._scaled(tensor, state.dtype, state.quantization)
        if output.name != tensor.name and tensor not in self.source.inputs:
            self._computed(tensor).name, output.name = f"{tensor.name}_computed", tensor.name
        return output

    def _end(self, tensor: Tensor) -> Tensor:
        """Return an output in the type that the mix names; else as int8, unless the model has no int8 form of it."""
        computed = self._computed(tensor)
        if tensor in self.mix.ends:
            return self._as(tensor, self.mix.ends[tensor])
        return self.forms[tensor].get(DType.INT8, computed)

    def _take(self, operator: Operator, dtype: DType) -> None:
        kind = operator.kind
        if kind in _SEARCHING:
            self._append(operator, [self._as(operator.input(0), dtype), *operator.inputs[1:]], operator.output)
        elif operator.output.dtype is not DType.FLOAT32:
            self._append(operator, [t and self._as(t, DType.FLOAT32) for t in operator.inputs], operator.output)
        elif dtype is DType.FLOAT32 or (kind == "PADV2" and not self._holds_padding(operator, dtype)):
            self._keep_real(operator)
        elif kind in LAYERS:
            self._layer(operator, dtype)
        elif kind == SCAN:
            self._scan(operator, dtype)
        elif kind in _KEEPING or kind == "PADV2":
            source = self._as(operator.input(0), dtype)
            assert source.quantization is not None
            fill = [self._scaled(operator.input(2), dtype, source.quantization)] if kind == "PADV2" else []
            inputs = [source, *operator.inputs[1 : len(operator.inputs) - len(fill)], *fill]
            self._made(operator, inputs, dtype, source.quantization)
        elif kind in _JOINING:
            wanted = self._calibrated(operator.output, dtype)
            self._made(operator, [t and self._scaled(t, dtype, wanted) for t in operator.inputs], dtype, wanted)
        elif kind == "HARD_SWISH" and dtype is DType.INT16:
            output = _like(operator.output, dtype, self._calibrated(operator.output, dtype))
            made = hard_swish16(self._as(operator.input(0), dtype), output)
            self.operators += [replace(one, index=operator.index) for one in made]
            self.forms[operator.output] = {dtype: output}
        else:
            self._rescaling(operator, dtype)

    def _keep_real(self, operator: Operator) -> None:
        inputs = [t and self._as(t, DType.FLOAT32) for t in operator.inputs]
        outputs = [replace(t) for t in operator.outputs]
        self.operators.append(replace(operator, inputs=inputs, outputs=outputs))
        self.forms |= {old: {DType.FLOAT32: new} for old, new in zip(operator.outputs, outputs, strict=True)}

    def _holds_padding(self, operator: Operator, dtype: DType) -> bool:
        """Tell whether the input's integers hold the value of a PADV2. Before a max pool, the least serves for -inf."""
        value = operator.optional(2)
        if value is None or value.data is None:
            return False
        source, fill = self._as(operator.input(0), dtype), float(value.data.reshape(-1)[0])
        limits = np.iinfo(dtype.numpy)
        ends = limits.min - 0.5, limits.max + 0.5
        least, greatest = ((end - source.zero_point) * float(source.scale) for end in ends)
        readers = {other.kind for other in self.source.operators if operator.output in other.inputs}
        is_pooled = readers == {"MAX_POOL_2D"} and operator.output not in self.source.outputs
        return fill <= greatest and (fill >= least or is_pooled)

    def _layer(self, operator: Operator, dtype: DType) -> None:
        at, weights_at, bias_at, axis = LAYERS[operator.kind]
        x = self._as(operator.input(at), dtype)
        weights = operator.constant(weights_at)
        given = operator.optional(bias_at)
        bias = np.zeros(weights.shape[axis], np.float32) if given is None else operator.constant(bias_at).reshape(-1)
        inputs: list[Tensor | None] = [*operator.inputs[:bias_at], None][: bias_at + 1]
        inputs[at] = x
        inputs[weights_at], inputs[bias_at] = quantize_weights(operator.output.name, x, weights, bias, axis)
        self._made(operator, inputs, dtype, self._calibrated(operator.output, dtype))

    def _scan(self, operator: Operator, dtype: DType) -> None:
        """Append a recurrent layer, all of whose steps share their weights, scales and tables."""
        options = operator.options_as(ScanOptions)
        body = replace(options.body, states=tuple((at + 1, at) for at in range(len(options.body.outputs))))
        if body.inputs[0] not in self.activations:  # the calibration did not look inside
            self._keep_real(operator)
            return
        sequence = self._as(operator.input(0), dtype)
        types = {tensor: finer(dtype, self.mix.types.get(tensor, dtype)) for tensor in body.tensors()}
        inner = _Quantizer(body, self.activations, Mix(types, types, self.mix.extremes))
        assert sequence.quantization is not None
        inner.dictated[body.inputs[0]] = sequence.quantization
        body = inner.graph()
        inputs: list[Tensor | None] = [sequence]
        for position, (state, output) in enumerate(zip(body.outputs, operator.outputs, strict=True), 1):
            assert state.quantization is not None
            inputs.append(self._scaled(operator.input(position), state.dtype, state.quantization))
            self.forms[output] = {state.dtype: _like(output, state.dtype, state.quantization)}
        outputs = list(map(self._computed, operator.outputs))
        self.operators.append(replace(operator, inputs=inputs, outputs=outputs, options=replace(options, body=body)))

    def _rescaling(self, operator: Operator, dtype: DType) -> None:
        """Append an operator whose inputs and output have scales of their own."""
        types = [dtype, DType.INT8] if operator.kind == "PRELU" else [dtype] * len(operator.inputs)
        if operator.kind == "TANH" and dtype is DType.INT8 and self._computed(operator.input(0)).dtype is DType.INT16:
            reach = min(_TANH_REACH, float(self._computed(operator.input(0)).scale) * 2**15 / _HEADROOM)
            inputs: list[Tensor | None] = [self._scaled(operator.input(0), dtype, _quantization(reach / 127, 0))]
        else:
            inputs = [tensor and self._as(tensor, each) for tensor, each in zip(operator.inputs, types, strict=True)]
        if operator.kind in _FIXED:
            wanted = _quantization(*_FIXED[operator.kind]) if dtype is DType.INT8 else _quantization(2.0**-15, 0)
        else:
            wanted = self._calibrated(operator.output, dtype)
        self._made(operator, inputs, dtype, wanted)

    def _made(self, operator: Operator, inputs: list[Tensor | None], dtype: DType, quantization: Quantization) -> None:
        output = _like(operator.output, dtype, quantization)
        self._append(operator, inputs, output)
        self.forms[operator.output] = {dtype: output}

    def _append(self, operator: Operator, inputs: list[Tensor | None], output: Tensor) -> None:
        self.operators.append(replace(operator, inputs=inputs, outputs=[output]))

    def _as(self, tensor: Tensor, dtype: DType) -> Tensor:
        """Return a tensor of the float32 graph in a type; indices and conditions stay as they are."""
        if tensor.dtype is not DType.FLOAT32:
            return tensor
        computed, forms = self._computed(tensor), self.forms[tensor]
        if dtype not in forms and dtype is DType.FLOAT32:
            forms[dtype] = replace(tensor, name=f"{tensor.name}_real")
            self.operators.append(Operator("DEQUANTIZE", [computed], [forms[dtype]], Options()))
        elif dtype not in forms:
            forms[dtype] = self._scaled(tensor, dtype, self._calibrated(tensor, dtype))
        return forms[dtype]

    def _scaled(self, tensor: Tensor, dtype: DType, wanted: Quantization) -> Tensor:
        """Return a tensor as integers of this type and scale."""
        scaled = _like(tensor, dtype, wanted)
        if tensor.data is not None:
            limits = np.iinfo(dtype.numpy)
            with np.errstate(over="ignore"):  # what overflows saturates
                steps = np.rint(tensor.data / wanted.scale)
            return replace(scaled, data=np.clip(steps + wanted.zero_point, limits.min, limits.max).astype(dtype.numpy))
        computed = self._computed(tensor)
        source = self.forms[tensor].get(dtype, computed)
        if source.dtype is dtype and source.quantization is not None and _same(source.quantization, wanted):
            return source
        scaled.name = f"{tensor.name}_scaled{len(self.operators)}"
        self.operators.append(Operator("QUANTIZE", [source], [scaled], Options()))
        return scaled

    def _computed(self, tensor: Tensor) -> Tensor:
        return next(iter(self.forms.setdefault(tensor, {tensor.dtype: tensor}).values()))

    def _calibrated(self, tensor: Tensor, dtype: DType) -> Quantization:
        if tensor in self.dictated:
            return self.dictated[tensor]
        tied = self.tied.get(tensor, {tensor})
        if dtype is DType.INT8 and len(tied) > 1:
            grids = [self.activations[one] for one in tied if one in self.activations]
            return fitted(np.array([(np.array([-128, 127]) - grid.zero_point) * grid.scale for grid in grids]))
        if dtype is DType.INT8:
            return self.activations.get(tensor) or fitted(tensor.data)
        if tensor.data is not None:
            return symmetric(float(np.abs(tensor.data).max(where=np.isfinite(tensor.data), initial=0)))
        return symmetric(_HEADROOM * max(abs(end) for one in tied for end in self.mix.extremes.get(one, (0.0,))))


def _with_equal_states(graph: Graph, mix: Mix) -> Mix:
    """Give the input and the output of each state the finer of their types."""
    ends = dict(mix.ends)
    for before, after in graph.states:
        pair = graph.inputs[before], graph.outputs[after]
        if types := [ends[tensor] for tensor in pair if tensor in ends]:
            ends |= dict.fromkeys(pair, finer(*types))
    return replace(mix, ends=ends)


def _tied(graph: Graph) -> dict[Tensor, set[Tensor]]:
    """Group the tensors that share a scale: a state's input, its output, and those from which that takes its scale."""
    sources = {one.output: one.input(0) for one in graph.operators if one.kind in _KEEPING}
    tied: dict[Tensor, set[Tensor]] = {}
    for before, after in graph.states:
        way = [graph.inputs[before], graph.outputs[after]]
        while way[-1] in sources and sources[way[-1]].data is None:
            way.append(sources[way[-1]])
        group = set(way).union(*(tied.get(tensor, ()) for tensor in way))
        tied |= dict.fromkeys(group, group)
    return tied


def _like(tensor: Tensor, dtype: DType, quantization: Quantization) -> Tensor:
    return replace(tensor, dtype=dtype, quantization=quantization, data=None)


def _quantization(scale: float, zero_point: int) -> Quantization:
    return Quantization(np.array([scale], np.float32), np.array([zero_point], np.int32))


def _same(one: Quantization, other: Quantization) -> bool:
    return one.scale == other.scale and one.zero_point == other.zero_point
