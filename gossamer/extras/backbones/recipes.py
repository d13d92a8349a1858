"""Turn each pretrained file into an int8 graph."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from gossamer.codegen.ir import Array, Graph, LeakyOptions, Quantization
from gossamer.codegen.passes import shapes
from gossamer.codegen.quantization.quantize_model import measure_ranges
from gossamer.codegen.quantization.quantizer import fitted, to_int8
from gossamer.codegen.quantization.unsigned import to_signed
from gossamer.extras.backbones.layers import PICTURE, Layers
from gossamer.spec.fronts.words import LEVELS

_HEADROOM, _OUTPUT_HEADROOM = 1.15, 1.4  # clear speech exceeds the ranges of a hundred samples, most of all at the end
_V1_LAST, _V1_INNER, _V1_INNER_CHANNELS = 26, 18, 64  # operators of MobileNet v1 (docs/fleets/front-ends.md)


def mobilenet_v1(original: Graph) -> Graph:
    """Return the convolutions of the uint8 MobileNet v1 for 96 x 96 pixels, pooled into 512 features."""
    graph = to_signed(shapes.infer(original))
    net = Layers(replace(graph.inputs[0], shape=PICTURE))
    outputs = [net.source]
    for operator in graph.operators[: _V1_LAST + 1]:
        outputs.append(net.add(operator.kind, [outputs[-1], *operator.inputs[1:]], operator.options, operator.output))
    return net.graph(net.what_and_where(outputs[-1], outputs[_V1_INNER + 1], _V1_INNER_CHANNELS))


def quantize_pictures(reals: Graph, samples: Sequence[Array], file: str) -> Graph:
    """Return the int8 form of a float32 graph for pictures; its input is a pixel minus 128."""
    graph, ranges = measure_ranges(reals, [[sample] for sample in samples], file)
    activations = {tensor: fitted(np.array(ends)) for tensor, ends in ranges.items()}
    activations[graph.inputs[0]] = fitted(np.array([-1, 127 / 128]))
    return to_int8(graph, activations)


def quantize_speech(reals: Graph, samples: Sequence[Array], file: str) -> Graph:
    """Return the int8 form of the speech embedding, still for whole windows.

    Its activation is max(leaky_relu(x), floor). The floor becomes the least int8 value of the LEAKY_RELU, which
    replaces the MAXIMUM, and the convolution before it spends no steps on values that end at the floor anyway.
    """
    graph, ranges = measure_ranges(reals, [[sample] for sample in samples], file)
    for tensor, (least, most) in ranges.items():
        headroom = _OUTPUT_HEADROOM if tensor in graph.outputs else _HEADROOM
        ranges[tensor] = least * headroom, most * headroom
    ranges[graph.inputs[0]] = LEVELS
    activations = {tensor: fitted(np.array(ends)) for tensor, ends in ranges.items()}
    operators = []
    for operator in graph.operators:
        if operator.kind != "MAXIMUM":
            operators.append(operator)
            continue
        leaky, floor = operators.pop(), float(operator.constant(1).item())
        operators.append(replace(leaky, outputs=operator.outputs))
        ends = _floored(floor, leaky.options_as(LeakyOptions).alpha, ranges[operator.output][1])
        activations[leaky.input(0)], activations[operator.output] = ends
    return to_int8(replace(graph, operators=operators), activations)


def _floored(floor: float, slope: float, most: float) -> tuple[Quantization, Quantization]:
    """Return the quantization before and after an activation whose outputs reach from `floor` to `most`."""
    steps = max(1, int(255 * floor / (floor - most)))  # from the floor to 0; a whole number, so that both are exact
    after = Quantization(np.array([-floor / steps], np.float32), np.array([steps - 128], np.int32))
    return fitted(np.array([floor / slope, most])), after
