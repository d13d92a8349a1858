"""Write HARD_SWISH as a product with a gate, so that the channels around it can be equalized.

A factor on a channel does not pass through HARD_SWISH, but it passes through one side of a product. The gate is a
depthwise layer of one tap, whose weights take the factor out again.
"""

from __future__ import annotations

from dataclasses import replace

import numpy as np

from gossamer.codegen.ir import Activation, ConvOptions, DType, FusedOptions, Graph, Operator, Tensor
from gossamer.codegen.quantization.equalization import bias_of, is_layer, with_constants
from gossamer.codegen.quantization.ranges import readers_of


def split_swishes(graph: Graph) -> Graph | None:
    """Turn each HARD_SWISH of a convolution's result x into (x / 6) * relu6(x + 3). None if there is none."""
    readers, changed = readers_of(graph), {}
    for layer in filter(is_layer, graph.operators):
        x, (swish, *others) = layer.output, readers[layer.output] or [layer]
        is_linear = getattr(layer.options, "activation", None) is Activation.NONE
        if swish.kind != "HARD_SWISH" or others or not is_linear or len(x.shape) != 4 or x in graph.results:
            continue
        gate = replace(swish.output, name=f"gate of {swish.output.name}")
        slope, offset = _filled(gate, "weights", (1, 1, 1, x.shape[-1]), 6), _filled(gate, "bias", x.shape[-1:], 3)
        clamped = ConvOptions(activation=Activation.RELU6)
        changed[layer] = [with_constants(layer, layer.constant(1) / 6, bias_of(layer) / 6)]
        changed[swish] = [
            replace(swish, kind="DEPTHWISE_CONV_2D", inputs=[x, slope, offset], outputs=[gate], options=clamped),
            replace(swish, kind="MUL", inputs=[x, gate], options=FusedOptions()),
        ]
    operators: list[Operator] = [new for old in graph.operators for new in changed.get(old, [old])]
    return replace(graph, operators=operators) if changed else None


def _filled(owner: Tensor, role: str, shape: tuple[int, ...], value: float) -> Tensor:
    return Tensor(f"{owner.name} {role}", shape, DType.FLOAT32, data=np.full(shape, value, np.float32))
