"""Describe a PyTorch module by what a run needs to know of it without running it: where its tensors lie in `w`."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Annotated, Final

from pydantic import Field

from gossamer.experiment.section import Count, Section
from gossamer.spec.constants import LayerKind
from gossamer.spec.nn import Layer, Shape

_RATE_UNIT: Final = 1 << 24


@dataclass(frozen=True)
class ModuleOutcome:
    """What came of translating a module. It makes no other experiment, so all compare as equal."""

    is_taken: bool = field(default=False, compare=False)  # Its layers and weights have taken its place.
    obstacle: str = field(default="", compare=False)  # The first reason why they have not.
    warnings: tuple[str, ...] = field(default=(), compare=False)


class HeldLayer(Section):
    """Tensors of a module that rules and messages treat as one layer."""

    tensors: tuple[str, ...]
    """Their names: a weight, or a batch normalization's weight, mean and variance; and then the bias, if any.
    An empty name stands for zeros."""
    shape: tuple[Count, Count, Count]
    """The outputs, kernel positions and inputs of the weight."""
    momentum: Annotated[float, Field(ge=0, le=1)] | None = None
    """That of running statistics, or 0 if it is unknown. Other layers have none."""

    @property
    def has_bias(self) -> bool:
        """Whether a bias follows the weight."""
        return len(self.tensors) % 2 == 0

    @property
    def size(self) -> int:
        """The number of values."""
        return math.prod(self.shape) + self.shape[0] * self.has_bias

    def layer(self) -> Layer:
        """Return the layer of the image (SPEC.md 3.12)."""
        outputs, taps, inputs = self.shape
        if self.momentum is None:
            return Layer(LayerKind.TENSOR, outputs=outputs, kernel=(taps, inputs), bias=self.has_bias)
        rate24 = min(round(self.momentum * _RATE_UNIT), _RATE_UNIT - 1)
        return Layer(LayerKind.TENSOR, outputs=outputs, groups=1, rate24=rate24, bias=self.has_bias)


class ModuleLayout(Section):
    """What `model.module` takes, gives and holds."""

    shape: tuple[Count, ...]
    """The shape in which the module gets a sample."""
    dtype: str
    """The type in which it gets a sample."""
    channels_last: bool
    """Whether the data have the first axis of `shape` last."""
    outputs: Count
    """The number of outputs for a sample."""
    architectures: Annotated[tuple[tuple[HeldLayer, ...], ...], Field(min_length=1)]
    """The layers of each architecture."""
    nodes: tuple[Annotated[int, Field(ge=0)], ...]
    """The architecture of each node, if there are several."""

    @property
    def is_mixed(self) -> bool:
        """Whether nodes have different architectures, so that a place in `w` means different things to them."""
        return len(self.architectures) > 1

    @property
    def input(self) -> Shape:
        """A sample as the data hold it."""
        *outer, width, channels = (1, 1, *((*self.shape[1:], self.shape[0]) if self.channels_last else self.shape))
        return Shape(math.prod(outer), width, channels)

    def layers(self) -> tuple[Layer, ...]:
        """Return the layers of the image. The last has no tensor, and gives the number of outputs."""
        held = self._common_layers() if self.is_mixed else self.architectures[0]
        return (*(one.layer() for one in held), Layer(LayerKind.TENSOR, outputs=self.outputs))

    def placed_layers(self, node: int) -> list[tuple[int, HeldLayer]]:
        """Return a node's layers, each with its place in `w`."""
        layers = self.architectures[self.nodes[node] if self.is_mixed else 0]
        if not self.is_mixed:
            return [(sum(one.size for one in layers[:at]), layer) for at, layer in enumerate(layers)]
        placed, plain, tracking = [], 0, self._common_layers()[0].size
        for layer in layers:
            if layer.momentum is None:
                placed.append((plain, layer))
                plain += layer.size
            else:
                placed.append((tracking, layer))
                tracking += 3 * _channels(layer)
        return placed

    def _common_layers(self) -> list[HeldLayer]:
        """Return layers with room for any of the architectures: one for the weights, and one for the statistics."""
        plain = max(sum(one.size for one in own if one.momentum is None) for own in self.architectures)
        channels = max(sum(_channels(one) for one in own if one.momentum is not None) for own in self.architectures)
        statistics = [HeldLayer(tensors=("", "", ""), shape=(channels, 3, 1), momentum=0.0)] if channels else []
        return [HeldLayer(tensors=("",), shape=(1, 1, max(plain, 1))), *statistics]


def _channels(layer: HeldLayer) -> int:
    """Return the channels of a common layer that a layer's statistics fill."""
    assert not layer.has_bias  # It would lie where the common layer has statistics.
    return layer.shape[0]
