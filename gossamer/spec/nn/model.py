"""Lay out a model: shapes of values, places of parameters, words of the image (SPEC.md 3.1, 3.2, 3.8)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath, rng
from gossamer.spec.constants import (
    DEEP_LAYERS_MAX,
    LAYER_WORDS,
    LAYERS_MAX,
    NORM_EPSILON,
    PAD_BITS,
    PADDING_MODE_BITS,
    STATISTIC_WORDS,
    WITHOUT_BIAS,
    Init,
    LayerKind,
    LayerRole,
    Padding,
    Stream,
    Task,
)
from gossamer.spec.tasks import TaskDefinition, task_of

F32 = NDArray[np.float32]
Pair = tuple[int, int]

WINDOWED = (LayerKind.CONV, LayerKind.POOL_MAX, LayerKind.POOL_AVERAGE)
NORMS = (LayerKind.NORM, LayerKind.BATCH_NORM)
_WITH_SOURCE = (LayerKind.ADD, LayerKind.BRANCH, LayerKind.MULTIPLY)
_EPSILON = float.fromhex(NORM_EPSILON)
_PAD_SHIFTS = range(PADDING_MODE_BITS, 32, PAD_BITS)
_CONSTANT = "task_constant"


class Shape(NamedTuple):
    """Size a value; its numbers stand in the order [height][width][channels]."""

    height: int
    width: int
    channels: int

    @property
    def numbers(self) -> int:
        """Count the numbers."""
        return self.height * self.width * self.channels

    def __str__(self) -> str:
        return " x ".join(map(str, self))


@dataclass(frozen=True)
class Layer:
    """Describe one layer; what its kind has no option for keeps the default."""

    kind: LayerKind
    relu: bool = False
    outputs: int = 0
    kernel: Pair = (0, 0)
    stride: Pair = (0, 0)
    padding: Padding = Padding.VALID
    groups: int = 0
    source: int = 0
    rate24: int = 0
    frozen: bool = False
    bias: bool = True
    pads: tuple[int, ...] = (0, 0, 0, 0)  # of Padding.EXPLICIT: top, bottom, left, right
    epsilon: float = _EPSILON

    @classmethod
    def from_words(cls, words: Mapping[str, int]) -> Self:
        """Build from the words of `LAYER_WORDS`; raises ValueError for an unknown kind or padding."""
        kind = LayerKind(words["kind"] & ~WITHOUT_BIAS)
        padding, epsilon = (0, words["padding"]) if kind in NORMS else (words["padding"], 0)
        return cls(
            kind=kind,
            relu=bool(words["relu"]),
            outputs=words["outputs"],
            kernel=(words["kernel_height"], words["kernel_width"]),
            stride=(words["stride_height"], words["stride_width"]),
            padding=Padding(padding % (1 << PADDING_MODE_BITS)),
            groups=words["groups"],
            source=words["source"],
            rate24=words["rate24"],
            frozen=bool(words["frozen"]),
            bias=not words["kind"] & WITHOUT_BIAS,
            pads=tuple((padding >> shift) % (1 << PAD_BITS) for shift in _PAD_SHIFTS),
            epsilon=float(np.uint32(epsilon).view(np.float32)) if epsilon else _EPSILON,
        )

    @property
    def has_source(self) -> bool:
        """Tell whether the layer reads the output of layer `source`."""
        return self.kind in _WITH_SOURCE

    @property
    def tracks(self) -> bool:
        """Tell whether the layer normalizes by its batch in training, and keeps running statistics."""
        return (self.kind is LayerKind.BATCH_NORM and not self.frozen) or self.holds_statistics

    @property
    def holds_statistics(self) -> bool:
        """Whether it is a TENSOR that is laid out like a BATCH_NORM (SPEC.md 3.12)."""
        return self.kind is LayerKind.TENSOR and self.groups == 1

    @property
    def rate(self) -> np.float32:
        """Return `rate24` as a fraction."""
        return np.float32(self.rate24 * 2.0**-24)

    @property
    def role(self) -> LayerRole:
        """Return the role that the layer's parameters have in every node that does not merely follow them."""
        return LayerRole.FROZEN if self.frozen else LayerRole.SHARED

    def words(self) -> dict[str, int]:
        """Return the words of `LAYER_WORDS`, in order."""
        kind = self.kind | (0 if self.bias else WITHOUT_BIAS)
        padding = self.padding + sum(pad << shift for pad, shift in zip(self.pads, _PAD_SHIFTS, strict=True))
        if np.float32(self.epsilon) != _EPSILON:
            padding = int(np.float32(self.epsilon).view(np.uint32))
        values = (kind, self.relu, self.outputs, *self.kernel, *self.stride, padding, self.groups)
        rest = (self.source, self.rate24, self.frozen)
        return {name: int(value) for name, value in zip(LAYER_WORDS, (*values, *rest), strict=True)}

    def before(self, size: Shape) -> Pair:
        """Return the positions of padding above and to the left."""
        out = self.output(size)
        return self._before(0, size.height, out.height), self._before(1, size.width, out.width)

    def _before(self, axis: int, size: int, outputs: int) -> int:
        needed = (outputs - 1) * self.stride[axis] + self.kernel[axis] - size
        return max(0, needed) // 2 if self.padding is Padding.SAME else self.pads[2 * axis]

    def padded(self, size: Shape) -> Pair:
        """Return the height and width of the input with its explicit padding."""
        return size.height + sum(self.pads[:2]), size.width + sum(self.pads[2:])

    def output_after(self, shapes: Sequence[Shape]) -> Shape:
        """Return the shape of the output, given those of the model's input and of all earlier outputs."""
        return shapes[self.source + 1] if self.has_source else self.output(shapes[-1])

    def output(self, size: Shape) -> Shape:
        """Return the shape of the output for an input of a fitting shape. BRANCH and MULTIPLY need `output_after`."""
        match self.kind:
            case LayerKind.DENSE | LayerKind.TENSOR:
                return Shape(1, 1, self.outputs)
            case LayerKind.FLATTEN:
                return Shape(1, 1, size.numbers)
            case LayerKind.CONV | LayerKind.POOL_MAX | LayerKind.POOL_AVERAGE:
                height, width = (
                    -(-n // s) if self.padding is Padding.SAME else (n - k) // s + 1
                    for n, k, s in zip(self.padded(size), self.kernel, self.stride, strict=True)
                )
                return Shape(height, width, self.outputs if self.kind is LayerKind.CONV else size.channels)
            case _:
                return size


@dataclass(frozen=True)
class Block:
    """Place a layer's parameters in the vector of all of them: W[outputs][taps][inputs] from `at`, then b[outputs]."""

    layer: int
    frozen: bool
    at: int
    outputs: int
    kernel: Pair
    inputs: int  # channels that one output reads
    groups: int
    bias: bool = True

    @property
    def taps(self) -> int:
        """Count the positions of the kernel."""
        return self.kernel[0] * self.kernel[1]

    @property
    def weights(self) -> int:
        """Count the numbers of W."""
        return self.outputs * self.taps * self.inputs

    @property
    def size(self) -> int:
        """Count the parameters."""
        return self.weights + self.outputs * self.bias


@dataclass(frozen=True)
class Model:
    """Hold a model whose layers fit each other (see `faults`)."""

    input: Shape
    layers: tuple[Layer, ...]
    task: Task = Task.CLASSIFICATION
    constants: tuple[float, ...] = ()  # of the task; an experiment knows only its options, a job also those of the data

    @classmethod
    def dense(cls, dims: tuple[int, ...]) -> Self:
        """Return a multi-layer perceptron of these widths, input first."""
        last = len(dims) - 2
        layers = (Layer(LayerKind.DENSE, relu=at < last, outputs=width) for at, width in enumerate(dims[1:]))
        return cls(Shape(1, 1, dims[0]), tuple(layers))

    @classmethod
    def from_words(cls, words: Mapping[str, int | float]) -> Self:
        """Build from the words of an image; raises ValueError for what no layer can be."""
        count = int(words["layers"])
        if not 1 <= count <= DEEP_LAYERS_MAX:
            raise ValueError(f"{count} layers")
        layers = (
            Layer.from_words({name: int(words[f"layer{at}_{name}"]) for name in LAYER_WORDS}) for at in range(count)
        )
        size = Shape(*(int(words[f"input_{name}"]) for name in ("height", "width", "channels")))
        constants = tuple(float(value) for name, value in words.items() if name.startswith(_CONSTANT))
        return cls(size, tuple(layers), Task(int(words.get("task", Task.CLASSIFICATION))), constants)

    def words(self) -> dict[str, int | float]:
        """Return the words of an image that describe the model, and `task_words`."""
        sizes = zip(("height", "width", "channels"), self.input, strict=True)
        found: dict[str, int | float] = {f"input_{name}": size for name, size in sizes}
        found["layers"] = len(self.layers)
        for at in range(max(LAYERS_MAX, len(self.layers))):
            values = self.layers[at].words() if at < len(self.layers) else dict.fromkeys(LAYER_WORDS, 0)
            found |= {f"layer{at}_{name}": value for name, value in values.items()}
        return found | task_words(self.task, self.constants)

    @cached_property
    def objective(self) -> TaskDefinition:
        """Return the task's definition for this model."""
        return task_of(self.task)(self.input.numbers, self.shapes[-1], self.constants)

    @cached_property
    def shapes(self) -> tuple[Shape, ...]:
        """List the shape of the input and of each layer's output, L + 1 in all."""
        found = [self.input]
        for layer in self.layers:
            found.append(layer.output_after(found))
        return tuple(found)

    @cached_property
    def dropout_sizes(self) -> dict[int, int]:
        """Return layer -> draws for each sample, of the DROPOUT and CHANNEL_DROPOUT layers."""
        return {
            number: size.numbers if layer.kind is LayerKind.DROPOUT else size.channels
            for number, (layer, size) in enumerate(zip(self.layers, self.shapes, strict=False))
            if layer.kind in (LayerKind.DROPOUT, LayerKind.CHANNEL_DROPOUT)
        }

    @cached_property
    def is_perceptron(self) -> bool:
        """Tell whether the firmware trains the model with its code for perceptrons (gs_model.h)."""
        plain = (layer.kind is LayerKind.DENSE and layer.bias and not layer.frozen for layer in self.layers)
        return all(plain) and not self.layers[-1].relu

    @property
    def is_foreign(self) -> bool:
        """Whether the layers only hold the tensors of a model that PyTorch computes (SPEC.md 3.12)."""
        return self.layers[0].kind is LayerKind.TENSOR

    @cached_property
    def layers_room(self) -> int:
        """Return the number of layers that the model's firmware has room for."""
        return -(-len(self.layers) // LAYERS_MAX) * LAYERS_MAX

    @cached_property
    def statistics(self) -> NDArray[np.int64]:
        """List the places of the running means and variances among the P parameters (SPEC.md 3.11)."""
        blocks = (block for block in self.trainable if self.layers[block.layer].tracks)
        places = (block.at + np.arange(block.weights).reshape(block.outputs, -1)[:, 1:].ravel() for block in blocks)
        return np.concatenate([np.zeros(0, np.int64), *places])

    @cached_property
    def classes(self) -> int:
        """Count the outputs, which in classification are the classes' logits."""
        return self.shapes[-1].numbers

    @cached_property
    def blocks(self) -> tuple[Block, ...]:
        """List the parameters of all layers that have any."""
        found: list[Block] = []
        at = 0
        for number, (layer, size) in enumerate(zip(self.layers, self.shapes, strict=False)):
            match layer.kind:
                case LayerKind.DENSE:
                    block = Block(number, layer.frozen, at, layer.outputs, (1, 1), size.numbers, 1)
                case LayerKind.CONV:
                    inputs = size.channels // layer.groups
                    block = Block(number, layer.frozen, at, layer.outputs, layer.kernel, inputs, layer.groups)
                case LayerKind.NORM:
                    block = Block(number, layer.frozen, at, size.channels, (1, 1), 1, size.channels)
                case LayerKind.BATCH_NORM:
                    block = Block(number, layer.frozen, at, size.channels, (1, len(STATISTIC_WORDS)), 1, size.channels)
                case LayerKind.TENSOR if layer.holds_statistics:
                    block = Block(number, False, at, layer.outputs, (1, len(STATISTIC_WORDS)), 1, layer.outputs)
                case LayerKind.TENSOR if layer.kernel[0]:
                    block = Block(number, False, at, layer.outputs, (layer.kernel[0], 1), layer.kernel[1], 1)
                case _:
                    continue
            found.append(replace(block, bias=layer.bias))
            at += found[-1].size
        return tuple(found)

    @cached_property
    def trainable(self) -> tuple[Block, ...]:
        """List the blocks that are not frozen, placed in the vector of the parameters (SPEC.md 3.8)."""
        return tuple(_packed(block for block in self.blocks if not block.frozen))

    @cached_property
    def frozen(self) -> tuple[Block, ...]:
        """List the frozen blocks, placed one behind the other."""
        return tuple(_packed(block for block in self.blocks if block.frozen))

    @cached_property
    def parameters(self) -> int:
        """Count the parameters that are not frozen: P."""
        return sum(block.size for block in self.trainable)

    @cached_property
    def tensors(self) -> tuple[tuple[str, slice], ...]:
        """List (name, place in the vector of the parameters) of each W and b; layers are named from 1."""
        found = []
        for block in self.trainable:
            edge, end = block.at + block.weights, block.at + block.size
            found.append((f"layer {block.layer + 1} weights", slice(block.at, edge)))
            found.append((f"layer {block.layer + 1} bias", slice(edge, end)))
        return tuple(found)

    def initial(self, seed: int, init: Init) -> F32:
        """Draw the common initial values of all parameters, frozen or not (SPEC.md 3.2); `init` is not GIVEN."""
        values = np.zeros(sum(block.size for block in self.blocks), np.float32)
        for block in self.blocks:
            place = slice(block.at, block.at + block.weights)
            if self.layers[block.layer].kind in NORMS:
                values[place] = np.tile([name != "mean" for name in STATISTIC_WORDS[: block.taps]], block.outputs)
                continue
            fan_in = block.taps * block.inputs
            fan_out = block.taps * (block.outputs // block.groups)
            fan = fan_in + fan_out if init is Init.GLOROT else fan_in
            limit = fmath.sqrt(np.float32(6) / np.float32(fan))
            draws = rng.draws(seed, Stream.INIT, 0, 0, np.arange(place.start, place.stop))
            values[place] = (rng.unit(draws) * np.float32(2) - np.float32(1)) * limit
        return values

    def part(self, values: F32, frozen: bool) -> F32:
        """Return the values of the frozen layers, or of the others, from those of all parameters."""
        pieces = [values[block.at : block.at + block.size] for block in self.blocks if block.frozen is frozen]
        return np.concatenate([np.zeros(0, np.float32), *pieces])

    def joined(self, trained: F32, frozen: F32) -> F32:
        """Return the values of all parameters from the two results of `part`."""
        is_frozen = np.repeat([block.frozen for block in self.blocks], [block.size for block in self.blocks])
        values = np.empty(len(is_frozen), np.float32)
        values[is_frozen], values[~is_frozen] = frozen, trained
        return values

    def start(self, seed: int, init: Init, given: F32) -> tuple[F32, F32]:
        """Return the common initial parameters [P] and the frozen ones [Q]; `given` is what the image holds."""
        if init is Init.GIVEN:
            return self.part(given, False), self.part(given, True)
        return self.part(self.initial(seed, init), False), given

    def given(self, init: Init) -> int:
        """Count the parameters that an image holds (SPEC.md 11)."""
        return sum(block.size for block in self.blocks if block.frozen or init is Init.GIVEN)


def task_words(task: Task, constants: Iterable[float]) -> dict[str, int | float]:
    """Return the words of the block TASK, the constants rounded to float32; classification has none."""
    numbered = {f"{_CONSTANT}{at}": float(np.float32(value)) for at, value in enumerate(constants)}
    return {} if task is Task.CLASSIFICATION else {"task": int(task), **numbered}


def _packed(blocks: Iterator[Block]) -> Iterator[Block]:
    at = 0
    for block in blocks:
        yield replace(block, at=at)
        at += block.size
