"""Quantize the trained network of an experiment: express it as a float32 graph, then rewrite that as int8."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import ArrayLike

from gossamer.codegen.ir import (
    Activation,
    ConvOptions,
    DenseOptions,
    DType,
    FusedOptions,
    Graph,
    LeakyOptions,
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
from gossamer.codegen.quantization.norm import normalization
from gossamer.codegen.quantization.quantizer import affine, to_int8
from gossamer.spec import constants
from gossamer.spec.constants import LayerKind
from gossamer.spec.nn import F32, Layer, Network, activations

__all__ = ["of_bytes", "quantize_by_ranges", "quantize_network"]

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


def float_graph(network: Network, flat: F32, name: str) -> Graph:
    """Return the float32 graph of a network with the weights `flat` [P]. Raises ModelError."""
    return _Builder(network, flat, name).graph()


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
        calibrated.setdefault(tensor, affine(reached))  # dropout, a branch and a folded layer hand a tensor on
    readers = Counter(tensor for operator in graph.operators for tensor in operator.inputs)
    for operator in graph.operators:  # Saturating at the ends of a ReLU6 loses nothing, and makes the steps finer.
        if operator.kind == "RELU6" and readers[operator.input(0)] == 1 and operator.input(0) not in graph.inputs:
            calibrated[operator.input(0)] = calibrated[operator.output]
    calibrated |= {real: calibrated[output] for real, output in builder.normalized.items()}
    calibrated |= {gate: affine(np.array([0.0, 6.0])) for gate in builder.gates}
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
        self.gates: list[Tensor] = []  # relu6(x + 3) within each hard sigmoid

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
        if self._is_folded(number):
            return x  # the normalization after it appends both
        match layer.kind:
            case LayerKind.DENSE:
                return self._dense(number, layer, x)
            case LayerKind.CONV:
                return self._conv(number, layer, x)
            case LayerKind.POOL_MAX | LayerKind.POOL_AVERAGE:
                return self._pool(number, layer, x)
            case LayerKind.ADD | LayerKind.MULTIPLY:
                kind, other = "ADD" if layer.kind is LayerKind.ADD else "MUL", self.outputs[layer.source]
                y = self._output(number, np.broadcast_shapes(x.shape, other.shape))
                return self._append(kind, [x, other], y, FusedOptions(_activation(layer)))
            case LayerKind.BRANCH:
                return self.outputs[layer.source]
            case LayerKind.FLATTEN:
                return self._reshape(x, (1, x.size), f"layer{number + 1}")
            case LayerKind.RELU if layer.rate24:
                return self._append("LEAKY_RELU", [x], self._output(number, x.shape), LeakyOptions(float(layer.rate)))
            case LayerKind.SIGMOID | LayerKind.TANH | LayerKind.RELU | LayerKind.RELU6 | LayerKind.HARD_SWISH:
                kind = "LOGISTIC" if layer.kind is LayerKind.SIGMOID else layer.kind.name
                return self._append(kind, [x], self._output(number, x.shape), Options())
            case LayerKind.HARD_SIGMOID:
                gate = Tensor(f"layer{number + 1}_gate", x.shape, DType.FLOAT32)
                self.gates.append(gate)
                self._append("ADD", [x, _constant(f"{gate.name}_three", [3])], gate, FusedOptions(Activation.RELU6))
                return self._scaled(number, gate, [1 / 6])
            case LayerKind.DROPOUT | LayerKind.CHANNEL_DROPOUT:
                return x  # outside of training
            case LayerKind.NORM:
                return self._norm(number, layer, x)
            case LayerKind.BATCH_NORM:
                return self._batch_norm(number, layer, x)
            case LayerKind.TENSOR:
                raise ModelError("only PyTorch can compute the model", self.name)

    def _is_folded(self, number: int) -> bool:
        """Tell whether a layer is linear, and only a batch normalization reads it."""
        layers = self.model.layers
        if not 0 <= number < len(layers) - 1 or layers[number + 1].kind is not LayerKind.BATCH_NORM:
            return False
        is_source = any(layer.has_source and layer.source == number for layer in layers)
        return layers[number].kind in (LayerKind.DENSE, LayerKind.CONV) and not layers[number].relu and not is_source

    def _batch_norm(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        """Fold the running statistics into the layer before or, failing that, into a depthwise one of 1 x 1."""
        own, beta = self.parameters[number]
        gamma, mean, variance = own.reshape(len(beta), -1).T
        factor = np.asarray(gamma / np.sqrt(variance.clip(0) + np.float32(layer.epsilon)), np.float32)
        if self._is_folded(number - 1):
            number -= 1
            linear, (weights, bias) = self.model.layers[number], self.parameters[number]
        else:
            linear = Layer(LayerKind.CONV, outputs=len(beta), kernel=(1, 1), stride=(1, 1), groups=len(beta))
            weights, bias = np.ones((len(beta), 1, 1, 1), np.float32), np.zeros_like(beta)
        shifted: F32 = (bias - mean) * factor + beta
        self.parameters[number] = weights * factor[:, None, None, None], shifted
        append = self._dense if linear.kind is LayerKind.DENSE else self._conv
        return append(number, replace(linear, relu=layer.relu), x)

    def _pool(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        options = PoolOptions(_padding(layer), layer.stride, layer.kernel)
        x, y = self._padded(number, layer, x), self._output(number)
        if layer.kind is LayerKind.POOL_MAX:
            return self._append("MAX_POOL_2D", [x], y, options)
        if not any(layer.pads):
            return self._append("AVERAGE_POOL_2D", [x], y, options)
        # The padding counts in this mean, but not on nodes.
        diluted = self._append("AVERAGE_POOL_2D", [x], replace(y, name=f"{y.name}_diluted"), options)
        inside = np.pad(np.ones(self.model.shapes[number][:2]), np.reshape(layer.pads, (2, 2)))
        windows = np.lib.stride_tricks.sliding_window_view(inside, layer.kernel)[:: layer.stride[0], :: layer.stride[1]]
        return self._scaled(number, diluted, 1 / windows.mean(axis=(2, 3))[None, :, :, None])

    def _scaled(self, number: int, x: Tensor, factors: ArrayLike) -> Tensor:
        y = self._output(number, x.shape)
        return self._append("MUL", [x, _constant(f"{y.name}_factors", factors)], y, FusedOptions(Activation.NONE))

    def _padded(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        """Return the input of a layer with windows as an image, with its explicit padding."""
        name, size = f"layer{number + 1}", self.model.shapes[number]
        if len(x.shape) < 4:
            x = self._reshape(x, (1, *size), f"{name}_input")
        if not any(layer.pads):
            return x
        around = np.array([0, 0, *layer.pads, 0, 0], np.int32).reshape(4, 2)
        pads = Tensor(f"{name}_pads", around.shape, DType.INT32, None, around)
        y = Tensor(f"{name}_padded", (1, *layer.padded(size), size.channels), DType.FLOAT32)
        if layer.kind is LayerKind.POOL_MAX:
            return self._append("PADV2", [x, pads, _constant(f"{name}_fill", [np.finfo(np.float32).min])], y, Options())
        return self._append("PAD", [x, pads], y, Options())

    def _norm(self, number: int, layer: Layer, x: Tensor) -> Tensor:
        name, (height, width, channels) = f"layer{number + 1}", self.model.shapes[number]
        grouped = (1, height * width, layer.groups, channels // layer.groups)
        views = self._reshape(x, grouped, f"{name}_measured"), self._reshape(x, grouped, f"{name}_grouped")
        for operator in normalization(views, *self.parameters[number], layer.epsilon, _activation(layer), name):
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
        x = self._padded(number, layer, x)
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


def _constant(name: str, values: ArrayLike) -> Tensor:
    data = np.asarray(values, np.float32)
    return Tensor(name, data.shape, DType.FLOAT32, None, data)


def _padding(layer: Layer) -> Padding:
    return Padding.SAME if layer.padding is constants.Padding.SAME else Padding.VALID


def _activation(layer: Layer) -> Activation:
    return Activation.RELU if layer.relu else Activation.NONE
