"""Quantize the trained network of an experiment: express it as a float32 graph, then rewrite that as int8."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np

from gossamer.codegen._quantization._norm import normalization
from gossamer.codegen._quantization._quantizer import Array as Array  # noqa: PLC0414  # It was released in this module.
from gossamer.codegen._quantization._quantizer import affine, quantize_weights, to_int8
from gossamer.codegen.ir import (
    Activation,
    ConvOptions,
    DenseOptions,
    DType,
    FusedOptions,
    Graph,
    ModelError,
    Operator,
    Options,
    Padding,
    PoolOptions,
    Quantization,
    ReshapeOptions,
    SoftmaxOptions,
    Tensor,
)
from gossamer.spec import constants
from gossamer.spec.constants import LayerKind
from gossamer.spec.nn import F32, Layer, Network, activations

__all__ = ["affine", "of_bytes", "quantize_by_ranges", "quantize_network", "quantize_weights"]

_FLOATS_AT_ONCE: Final = 1 << 23


def quantize_network(
    network: Network, flat: F32, samples: F32, name: str, input_quantization: Quantization | None = None
) -> Graph:
    """Return the int8 graph of a network: input [1, H, W, C], output the logits [1, classes].

    A detector ends in a softmax, and keeps its grid: [1, rows, columns, 1 + classes].
    `flat` [P] are one node's weights, `samples` [n, d] real features to calibrate with. `input_quantization` is given
    where the features are integers of a known scale. Raises ModelError.
    """
    ends = []
    for some in in_batches(network, samples):
        values = activations(network, flat[:, None], some)
        ends.append([(value.min(), value.max()) for value in values])
    return _quantized(network, flat, list(np.array(ends).swapaxes(0, 1)), name, input_quantization)


def in_batches(network: Network, samples: F32) -> Iterator[F32]:
    """Yield samples [n, d] as inputs [d, batch, 1], few enough that all their activations fit in memory."""
    step = max(1, _FLOATS_AT_ONCE // sum(shape.numbers for shape in network.model.shapes))
    for first in range(0, len(samples), step):
        yield np.ascontiguousarray(samples[first : first + step].T[:, :, None])


def quantize_by_ranges(
    network: Network, flat: F32, ranges: F32, name: str, input_quantization: Quantization | None = None
) -> Graph:
    """Return the same without samples: `ranges` [1 + layers, 2] are the least and greatest input, and outputs."""
    return _quantized(network, flat, list(ranges), name, input_quantization)


def of_bytes(scale: float, offset: float) -> Quantization | None:
    """Return the quantization that turns a byte feature b into the int8 b - 128, or None where there is none.

    A feature is b * scale + offset; its zero must be an integer.
    """
    zero = -128 - offset / scale if scale > 0 else 0.5
    if not -128 <= zero <= 127 or zero != int(zero):
        return None
    return Quantization(np.array([scale], np.float32), np.array([int(zero)], np.int32))


def _quantized(network: Network, flat: F32, values: Sequence[F32], name: str, given: Quantization | None) -> Graph:
    """Quantize a network; `values` are those that its input takes, then those of each layer's output."""
    builder = _Builder(network, flat, name)
    graph = builder.graph()
    calibrated = {graph.inputs[0]: given or affine(values[0])}
    for tensor, reached in zip(builder.outputs, values[1:], strict=True):
        calibrated.setdefault(tensor, affine(reached))  # dropout hands its input on
    calibrated |= {real: calibrated[output] for real, output in builder.normalized.items()}
    return to_int8(graph, calibrated, builder.reals)


class _Builder:
    """Express a network and its weights as a float32 graph."""

    def __init__(self, network: Network, flat: F32, name: str) -> None:
        self.name = name
        self.model = network.model
        self.parameters = {
            layer: (weights[..., 0], bias[:, 0]) for layer, (weights, bias) in network.parameters(flat[:, None]).items()
        }
        self.operators: list[Operator] = []
        self.outputs: list[Tensor] = []  # of each layer
        self.reals: set[Tensor] = set()  # within normalizations
        self.normalized: dict[Tensor, Tensor] = {}  # the last of these -> its layer's output

    def graph(self) -> Graph:
        first = x = Tensor("input", (1, *self.model.input), DType.FLOAT32)
        for number, layer in enumerate(self.model.layers):
            x = self._layer(number, layer, x)
            self.outputs.append(x)
        if self.model.objective.has_grid:
            x = self._append("SOFTMAX", [x], Tensor("probabilities", x.shape, DType.FLOAT32), SoftmaxOptions(1.0))
        elif len(x.shape) > 2:
            x = self._reshape(x, (1, self.model.classes), "logits")
        if x is first:
            raise ModelError("the model computes nothing", self.name, "give it a layer with weights")
        return Graph(self.name, self.operators, [first], [x])

    def _layer(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        match layer.kind:
            case LayerKind.DENSE:
                return self._dense(number, layer, x)
            case LayerKind.CONV:
                return self._conv(number, layer, x)
            case LayerKind.POOL_MAX | LayerKind.POOL_AVERAGE:
                kind = "MAX_POOL_2D" if layer.kind is LayerKind.POOL_MAX else "AVERAGE_POOL_2D"
                options = PoolOptions(_padding(layer), layer.stride, layer.kernel)
                return self._append(kind, [x], self._output(number), options)
            case LayerKind.ADD:
                other = self.outputs[layer.source]
                return self._append("ADD", [x, other], self._output(number), FusedOptions(_activation(layer)))
            case LayerKind.FLATTEN:
                return self._reshape(x, (1, x.size), f"layer{number + 1}")
            case LayerKind.SIGMOID | LayerKind.TANH:
                kind = "LOGISTIC" if layer.kind is LayerKind.SIGMOID else "TANH"
                return self._append(kind, [x], self._output(number, x.shape), Options())
            case LayerKind.DROPOUT:
                return x  # outside of training
            case LayerKind.NORM:
                return self._norm(number, layer, x)

    def _norm(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        name, (height, width, channels) = f"layer{number + 1}", self.model.shapes[number]
        grouped = (1, height * width, layer.groups, channels // layer.groups)
        views = self._reshape(x, grouped, f"{name}_measured"), self._reshape(x, grouped, f"{name}_grouped")
        for operator in normalization(views, *self.parameters[number], _activation(layer), name):
            real = self._append(operator.kind, operator.inputs, operator.output, operator.options)
            self.reals.add(real)
        self.normalized[real] = self._reshape(real, x.shape, name)
        return self.normalized[real]

    def _dense(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        weights, bias = self.parameters[number]
        if len(x.shape) > 2:
            x = self._reshape(x, (1, x.size), f"layer{number + 1}_input")
        inputs = self._weights(number, x, weights.reshape(layer.outputs, -1), bias)
        y = self._output(number, shape=(1, layer.outputs))
        return self._append("FULLY_CONNECTED", inputs, y, DenseOptions(_activation(layer)))

    def _conv(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        weights, bias = self.parameters[number]
        if len(x.shape) < 4:
            x = self._reshape(x, (1, *self.model.shapes[number]), f"layer{number + 1}_input")
        channels = self.model.shapes[number].channels
        options = ConvOptions(_padding(layer), layer.stride, (1, 1), activation=_activation(layer))
        if layer.groups == channels and channels > 1:  # [O, h, w, 1] -> [1, h, w, O]
            inputs = self._weights(number, x, np.moveaxis(weights, 0, -1).reshape(1, *layer.kernel, -1), bias)
            options = ConvOptions(options.padding, layer.stride, (1, 1), layer.outputs // channels, options.activation)
            return self._append("DEPTHWISE_CONV_2D", inputs, self._output(number), options)
        inputs = self._weights(number, x, weights, bias)
        return self._append("CONV_2D", inputs, self._output(number), options)

    def _weights(self, number: int, x: Tensor, weights: F32, bias: F32) -> list[Tensor | None]:
        return [
            x,
            Tensor(f"layer{number + 1}_weights", weights.shape, DType.FLOAT32, None, weights),
            Tensor(f"layer{number + 1}_bias", bias.shape, DType.FLOAT32, None, bias),
        ]

    def _output(self, number: int, shape: tuple[int, ...] | None = None) -> Tensor:
        return Tensor(f"layer{number + 1}", shape or (1, *self.model.shapes[number + 1]), DType.FLOAT32)

    def _reshape(self, x: Tensor, shape: tuple[int, ...], name: str) -> Tensor:
        target = Tensor(f"{name}_shape", (len(shape),), DType.INT32, None, np.array(shape, np.int32))
        y = Tensor(name, shape, DType.FLOAT32)
        return self._append("RESHAPE", [x, target], y, ReshapeOptions(shape))

    def _append(self, kind: str, inputs: list[Tensor | None], output: Tensor, options: Options) -> Tensor:
        self.operators.append(Operator(kind, inputs, [output], options, len(self.operators)))
        return output


def _padding(layer: Layer) -> Padding:
    return Padding.SAME if layer.padding is constants.Padding.SAME else Padding.VALID


def _activation(layer: Layer) -> Activation:
    return Activation.RELU if layer.relu else Activation.NONE
