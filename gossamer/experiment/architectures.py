"""Define the named architectures of [model], as the layers that a user would otherwise write."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Final, Literal

from pydantic import TypeAdapter

from gossamer.experiment.layers import LayerSection

ArchitectureName = Literal["mobilenet_v1", "fomo", "lenet5"]
NormName = Literal["group", "layer", "none"]
Table = dict[str, Any]

_LAYER: Final[TypeAdapter[LayerSection]] = TypeAdapter(LayerSection)
_GROUPS: Final = 8
_SMALL_SIDE: Final = 64  # MobileNetV1's first convolution does not halve images below this size

# Output channels and stride of each block, at width 1.
_V1_BLOCKS: Final = ((64, 1), (128, 2), (128, 1), (256, 2), (256, 1), (512, 2), *[(512, 1)] * 5, (1024, 2), (1024, 1))
_V2_BLOCKS: Final = ((16, 1), (24, 2), (24, 1), (32, 2), (32, 1), (32, 1))
_V2_EXPANSION: Final = 6
_FOMO_HEAD: Final = 32


@dataclass(frozen=True)
class Choices:
    """Hold the options of [model] that shape an architecture."""

    input: tuple[int, int, int]
    classes: int
    width: float = 1.0
    norm: NormName = "group"
    blocks: int = 6

    def channels(self, full: int) -> int:
        """Scale a number of channels to the nearest multiple of 8 that loses at most a tenth, as MobileNetV2 does."""
        wanted = full * self.width
        rounded = max(8, int(wanted + 4) // 8 * 8)
        return rounded + 8 if rounded < 0.9 * wanted else rounded

    def normalized(self, name: str, layer: Table, channels: int, activation: str = "relu") -> Iterator[Table]:
        """Yield a convolution, its normalization if there is any, and the activation behind both."""
        if self.norm == "none":
            yield {**layer, "name": name, "activation": activation}
            return
        groups = math.gcd(_GROUPS, channels // 2) if self.norm == "group" else 1  # two channels or more in a group
        yield {**layer, "name": name}
        yield {"kind": "group_norm", "name": f"{name}_norm", "groups": groups, "activation": activation}


def _conv(filters: int, kernel: int = 1, stride: int = 1) -> Table:
    padding = "same" if kernel > 1 else "valid"
    return {"kind": "conv", "filters": filters, "kernel": kernel, "stride": stride, "padding": padding}


def _depthwise(stride: int) -> Table:
    return {"kind": "depthwise", "kernel": 3, "stride": stride, "padding": "same"}


def _mobilenet_v1(own: Choices) -> Iterator[Table]:
    """Source: Howard et al.: "MobileNets", arXiv:1704.04861, table 1."""
    channels = own.channels(32)
    yield from own.normalized("stem", _conv(channels, 3, 1 if min(own.input[:2]) < _SMALL_SIDE else 2), channels)
    for number, (full, stride) in enumerate(_V1_BLOCKS[: own.blocks], 1):
        yield from own.normalized(f"depthwise{number}", _depthwise(stride), channels)
        channels = own.channels(full)
        yield from own.normalized(f"pointwise{number}", _conv(channels), channels)
    yield {"kind": "global_average_pool"}
    yield {"kind": "dense", "name": "logits", "width": own.classes}


def _fomo(own: Choices) -> Iterator[Table]:
    """Yield MobileNetV2 up to the expansion of its block 6, where it has an eighth of the input's size, and a head.

    A model has room for eight normalizations beside these 24 layers, so a block has one, behind its projection.
    Source: Sandler et al.: "MobileNetV2", CVPR 2018, table 2.
    """
    channels, before = own.channels(32), ""
    yield from own.normalized("stem", _conv(channels, 3, 2), channels)
    for number, (full, stride) in enumerate(_V2_BLOCKS):
        if number:
            yield {**_conv(_V2_EXPANSION * channels), "name": f"expand{number}", "activation": "relu"}
        yield {**_depthwise(stride), "name": f"depthwise{number}", "activation": "relu"}
        channels = own.channels(full)
        tail = list(own.normalized(f"project{number}", _conv(channels), channels, "none"))
        if number and stride == 1:
            tail.append({"kind": "add", "name": f"add{number}", "from": before})
        yield from tail
        before = tail[-1]["name"]
    yield from own.normalized(f"expand{len(_V2_BLOCKS)}", _conv(_V2_EXPANSION * channels), _V2_EXPANSION * channels)
    yield {**_conv(_FOMO_HEAD), "name": "head", "activation": "relu"}
    yield {**_conv(1 + own.classes), "name": "logits"}


def _lenet5(own: Choices) -> Iterator[Table]:
    """Yield LeNet-5 with ReLU and max pooling. Source: LeCun et al., Proceedings of the IEEE 86(11), 1998."""
    first, second, third, fourth = (max(1, round(full * own.width)) for full in (6, 16, 120, 84))
    padding = "same" if min(own.input[:2]) < 32 else "valid"  # the paper pads MNIST to 32 x 32
    yield {"kind": "conv", "name": "conv1", "filters": first, "kernel": 5, "padding": padding, "activation": "relu"}
    yield {"kind": "max_pool", "size": 2}
    yield {"kind": "conv", "name": "conv2", "filters": second, "kernel": 5, "activation": "relu"}
    yield {"kind": "max_pool", "size": 2}
    yield {"kind": "dense", "name": "dense1", "width": third, "activation": "relu"}
    yield {"kind": "dense", "name": "dense2", "width": fourth, "activation": "relu"}
    yield {"kind": "dense", "name": "logits", "width": own.classes}


@dataclass(frozen=True)
class Architecture:
    """Hold how to build an architecture, and which options of [model] it takes."""

    tables: Callable[[Choices], Iterator[Table]]
    options: tuple[str, ...]

    def layers(self, choices: Choices) -> tuple[LayerSection, ...]:
        """Return the layers as those of `model.layers`."""
        return tuple(map(_LAYER.validate_python, self.tables(choices)))


ARCHITECTURES: Final[dict[str, Architecture]] = {
    "mobilenet_v1": Architecture(_mobilenet_v1, ("classes", "width", "norm", "blocks")),
    "fomo": Architecture(_fomo, ("classes", "width", "norm")),
    "lenet5": Architecture(_lenet5, ("classes", "width")),
}
ARCHITECTURE_OPTIONS: Final = ARCHITECTURES["mobilenet_v1"].options
