"""Define the architectures that the search may try, how they mutate, and which weights a child inherits."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from random import Random
from typing import Any, Final, NamedTuple

import numpy as np

from gossamer.experiment import ModelSection, TrainSection, network
from gossamer.spec.constants import Init, LayerKind
from gossamer.spec.nn import F32, Model, Shape

_FILTERS: Final = (2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64)
_UNITS: Final = (4, 6, 8, 12, 16, 24, 32, 48, 64, 96, 128)
_KERNELS: Final = (1, 3, 3, 5)
_CONVS_MAX, _HIDDEN_MAX = 4, 2
_NEW_WEIGHTS: Final = np.float32(0.1)  # how loudly new inputs begin to speak to inherited outputs
_TRAIN_ALL: Final = TrainSection(batch=1, local_steps=1, lr=1.0)


class Conv(NamedTuple):
    """Describe a convolution with ReLU, and whether max pooling halves its output."""

    filters: int
    kernel: int = 3
    stride: int = 1
    pooled: bool = True


@dataclass(frozen=True)
class Architecture:
    """Describe a classifier: convolutions, then perhaps the mean over all positions, then dense layers."""

    input: Shape
    classes: int
    convs: tuple[Conv, ...] = ()
    mean: bool = False
    hidden: tuple[int, ...] = ()

    @property
    def has_positions(self) -> bool:
        """Tell whether the input is an image or a series, over which a kernel can slide."""
        return self.input.height * self.input.width > 1

    def options(self) -> dict[str, Any]:
        """Return the table [model] of an experiment or a fleet."""
        if not self.convs:
            return {"layers": (self.input.numbers, *self.hidden, self.classes)}
        layers: list[dict[str, Any]] = []
        size = self.input[:2]
        for conv in self.convs:
            kernel, stride = (tuple(min(wanted, side) for side in size) for wanted in (conv.kernel, conv.stride))
            window = {"kernel": kernel, "stride": stride, "padding": "same"}
            layers.append({"kind": "conv", "filters": conv.filters, **window, "activation": "relu"})
            size = -(-size[0] // stride[0]), -(-size[1] // stride[1])
            if conv.pooled and size != (1, 1):
                layers.append({"kind": "max_pool", "size": (min(2, size[0]), min(2, size[1]))})
                size = max(1, size[0] // 2), max(1, size[1] // 2)
        layers += [{"kind": "global_average_pool"}] * (self.mean and size != (1, 1))
        layers += [{"kind": "dense", "width": width, "activation": "relu"} for width in self.hidden]
        return {"input": tuple(self.input), "layers": (*layers, {"kind": "dense", "width": self.classes})}

    @cached_property
    def section(self) -> ModelSection:
        """The validated form of `options`."""
        return ModelSection(**self.options())

    @cached_property
    def model(self) -> Model:
        """The model, built as the loader builds it from `model.toml`. Raises MisfitError if it is too large."""
        return network(self.section, _TRAIN_ALL)

    def __str__(self) -> str:
        parts = []
        for conv in self.convs:
            stride = f" s{conv.stride}" * (conv.stride > 1)
            parts += [f"conv {conv.filters} k{conv.kernel}{stride}", *["pool"] * conv.pooled]
        parts += ["mean"] * self.mean + [f"dense {width}" for width in self.hidden]
        return ", ".join(parts) or "linear"


def plain_perceptrons(linear: Architecture) -> list[Architecture]:
    """List the perceptrons with one hidden layer, the widest first, and last the linear classifier."""
    return [*(replace(linear, hidden=(width,)) for width in reversed(_UNITS)), linear]


def plain_cnns(linear: Architecture) -> list[Architecture]:
    """List the CNNs of two pooled convolutions, the second twice as wide, the widest first."""
    widths = [width for width in reversed(_FILTERS) if 2 * width <= _FILTERS[-1] and linear.has_positions]
    return [replace(linear, convs=(Conv(width), Conv(2 * width))) for width in widths]


def smallest(linear: Architecture) -> list[Architecture]:
    """List the architectures that need the least RAM, flash or time."""
    tiny = Conv(_FILTERS[0], stride=2)
    cnns = [replace(linear, convs=(tiny,) * count, mean=mean) for count in (2, 1) for mean in (False, True)]
    return [linear, replace(linear, hidden=_UNITS[:1]), *cnns * linear.has_positions]


def drawn(linear: Architecture, random: Random) -> Architecture:
    """Draw an architecture."""
    convs = tuple(_drawn_conv(random) for _ in range(pick(random, (1, 2, 2, 3)) * linear.has_positions))
    hidden = tuple(pick(random, _UNITS) for _ in range(pick(random, (0, 0, 1) if convs else (1, 1, 2))))
    return replace(linear, convs=convs, mean=bool(convs) and random.random() < 0.3, hidden=hidden)


def mutated(parent: Architecture, random: Random) -> Architecture:
    """Change one thing."""
    return pick(random, [child for child in _neighbours(parent, random) if child != parent])


def _neighbours(parent: Architecture, random: Random) -> Iterator[Architecture]:
    """Yield a child for each kind of change; a change that is listed twice is twice as likely."""
    convs, hidden = parent.convs, parent.hidden
    for at, conv in enumerate(convs):
        for changed in (
            conv._replace(filters=_near(conv.filters, _FILTERS, random)),
            conv._replace(filters=_near(conv.filters, _FILTERS, random)),
            conv._replace(kernel=pick(random, _KERNELS)),
            conv._replace(stride=3 - conv.stride) if random.random() < 0.5 else conv._replace(pooled=not conv.pooled),
        ):
            yield replace(parent, convs=(*convs[:at], changed, *convs[at + 1 :]))
    for at, width in enumerate(hidden):
        for _ in range(2):
            yield replace(parent, hidden=(*hidden[:at], _near(width, _UNITS, random), *hidden[at + 1 :]))
    if parent.has_positions and len(convs) < _CONVS_MAX:
        yield replace(parent, convs=(*convs, _drawn_conv(random)))
    if convs:
        yield replace(parent, convs=convs[:-1], mean=parent.mean and len(convs) > 1)
        yield replace(parent, mean=not parent.mean)
    if len(hidden) < _HIDDEN_MAX:
        yield replace(parent, hidden=(*hidden, pick(random, _UNITS)))
    if hidden:
        yield replace(parent, hidden=hidden[:-1])


def pick[T](random: Random, choices: Sequence[T]) -> T:
    """Choose one. Only `Random.random` is promised to give the same numbers in every version of Python."""
    return choices[int(random.random() * len(choices))]


def _near(width: int, widths: Sequence[int], random: Random) -> int:
    at = widths.index(width)
    return pick(random, [*widths[max(0, at - 2) : at], *widths[at + 1 : at + 3]])


def _drawn_conv(random: Random) -> Conv:
    return Conv(pick(random, _FILTERS), pick(random, _KERNELS), pick(random, (1, 2)), pick(random, (False, True)))


def initial_weights(child: Architecture, seed: int, parent: tuple[Architecture, F32] | None = None) -> F32:
    """Draw weights, and replace those that a layer of the parent has too. Kernels are aligned at their centres."""
    weights = child.model.initial(seed, Init.HE)
    theirs = _tensors(parent[0].model, parent[1]) if parent else {}
    for role, (kernel, bias) in _tensors(child.model, weights).items():
        if role not in theirs:
            continue
        old_kernel, old_bias = theirs[role]
        if not role.startswith("conv") and old_kernel.shape[1:3] != kernel.shape[1:3]:
            continue  # the dense layer reads other positions
        common = tuple(map(min, kernel.shape, old_kernel.shape, strict=False))
        kernel[: common[0]] *= _NEW_WEIGHTS
        kernel[_part(kernel, common)] = old_kernel[_part(old_kernel, common)]
        bias[: common[0]] = old_bias[: common[0]]
    return weights


def _part(kernel: F32, size: Sequence[int]) -> tuple[slice, ...]:
    starts = 0, (kernel.shape[1] - size[1]) // 2, (kernel.shape[2] - size[2]) // 2, 0
    return tuple(slice(start, start + length) for start, length in zip(starts, size, strict=True))


def _tensors(model: Model, weights: F32) -> dict[str, tuple[F32, F32]]:
    """Return views of each layer's weights [outputs, height, width, inputs] and biases, by the layer's role."""
    found: dict[str, tuple[F32, F32]] = {}
    for block in model.blocks:
        is_conv = model.layers[block.layer].kind is LayerKind.CONV
        kind = "conv" if is_conv else "output" if block is model.blocks[-1] else "hidden"
        inner = (*block.kernel, block.inputs) if is_conv else model.shapes[block.layer]
        own = weights[block.at : block.at + block.size]
        number = sum(role.startswith(kind) for role in found)
        found[f"{kind} {number}"] = own[: block.weights].reshape(block.outputs, *inner), own[block.weights :]
    return found
