"""Count the work of a model's layers as the tuned code of boards does it (firmware/node/nn/esp32s3/gs_sparse.c).

That code chooses a way through each layer by the *density* of its factors, which is the share that is not zero. The
density of the features is known. All others are estimated here, from ReLUs that let half of their numbers pass.
Released tables depend on these counts, so the ways are chosen by the fixed limits of version 0.11.0. Where the present
firmware finds a faster way, its table has a lower price.

A term ends with the unit that it counts, such as `.product`. Layers that keep the portable loops have the terms of
`layers.py`.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from gossamer.spec.constants import FeatureType, LayerKind, Task
from gossamer.spec.nn import Layer, Model
from gossamer.spec.nn.recompute import recomputed_layers
from gossamer.timing import layers as plain_layers
from gossamer.timing.layers import LayerWork, Work

_ALIVE: Final = 0.5  # A ReLU lets this share of its numbers pass.
_BLOCK: Final = 8  # This is GS_LOOP_SUMS. The other limits are those of the firmware.
_PANEL_ROWS: Final = 25
_LISTED_INPUTS: Final = 80
_LISTED_SLOPES: Final = 32
_LISTED_WEIGHTS_MOST: Final = 6144
_CONVERTED: Final = 32  # A perceptron converts so many features at a time.
_LISTS_MOST: Final = 3.5 / 16  # The firmware rounds densities to sixteenths.
_BACKWARD_MOST: Final = 8.5 / 16
_FORWARD_MOST: Final = 9.5 / 16
_TESTS_MOST: Final = 12.5 / 16
_PERCEPTRON_MOST: Final = 12 / 16
_POOLS: Final = (LayerKind.POOL_MAX, LayerKind.POOL_AVERAGE)
_DROPOUTS: Final = (LayerKind.DROPOUT, LayerKind.CHANNEL_DROPOUT)
_MIXING: Final = (LayerKind.DENSE, LayerKind.CONV, LayerKind.NORM, LayerKind.BATCH_NORM)


def evaluation(model: Model, samples: int, features: FeatureType, density: float) -> Work:
    """Count the outputs and the loss of a batch, whose features have this density."""
    work = _loss(model, samples)
    if model.is_perceptron and not _lists_features(model, samples, density):
        work.add(plain_layers.forward(model, samples, features))
        return work
    work.add(_reading(model, features), samples)
    work["skipping.weight"] += _checked_weights(model)
    for layer in _tuned_layers(model, density, is_training=False):
        work.add(layer.forward(), samples)
    return work


def gradient(model: Model, samples: int, features: FeatureType, cuts: int, density: float) -> Work:
    """Count the gradient of a batch, with the activations that `cuts` recomputes (SPEC.md 3.9)."""
    work = _loss(model, samples)
    work["loss.gradient"] += samples * model.classes
    if model.is_perceptron and not _lists_features(model, samples, density):
        work.add(plain_layers.forward(model, samples, features))
        work.add(plain_layers.perceptron_backward(model, samples, features))
        return work
    work.add(_reading(model, features), samples)
    work["skipping.weight"] += _checked_weights(model)
    layers = _tuned_layers(model, density, is_training=True)
    lowest = min(block.layer for block in model.trainable)
    for number in (*range(len(layers)), *recomputed_layers(cuts, lowest)):
        work.add(layers[number].forward(), samples)
    for layer in layers[lowest:]:
        work.add(layer.backward(below=layer.number > lowest), samples)
        if layer.layer.tracks:
            work["batch_norm.batch.channel"] += layer.size.channels
    return work


def _lists_features(model: Model, samples: int, density: float) -> bool:
    """Tell whether a perceptron skips zeros, for which its scratch must have room (gs_sparse_perceptron.c)."""
    widths, inputs = [layer.outputs for layer in model.layers], model.input.numbers
    scratch_floats = samples * sum(widths) + 4 * max(widths)
    room_terms = (scratch_floats - max(*widths, _CONVERTED)) // 2 - sum(widths)
    has_room = room_terms >= min(inputs, 1.25 * density * inputs + _CONVERTED)
    return has_room and density <= _PERCEPTRON_MOST and all(layer.relu for layer in model.layers[:-1])


def _loss(model: Model, samples: int) -> Work:
    kind = "squares" if model.task in (Task.REGRESSION, Task.AUTOENCODER) else "exponentials"
    return Work({"loss.call": samples, f"loss.{kind}.value": samples * model.classes})


def _reading(model: Model, features: FeatureType) -> Work:
    return Work({f"read.{features.name.lower()}.value": model.input.numbers})


def _checked_weights(model: Model) -> int:
    """Count the weights that each batch checks, since zeros can be skipped only if the other factors are finite."""
    layers = model.layers
    return sum(block.weights for block in model.blocks if _may_skip(layers[block.layer]))


def _may_skip(layer: Layer) -> bool:
    return layer.kind is LayerKind.DENSE or (layer.kind is LayerKind.CONV and layer.groups == 1)


def _is_gate(layer: Layer) -> bool:
    return layer.relu or layer.kind is LayerKind.RELU6 or (layer.kind is LayerKind.RELU and not layer.rate24)


def _tuned_layers(model: Model, density: float, *, is_training: bool) -> list[_TunedLayer]:
    """Estimate the densities of each layer's inputs, and of the gradients by its outputs."""
    inputs = [density]
    for layer in model.layers:
        source = inputs[layer.source + 1] if layer.has_source else 0.0
        inputs.append(_output_density(layer, inputs[-1], source, is_training))
    slopes = [1.0] * len(model.layers)
    slope, alive = 1.0, _ALIVE
    for number, layer in reversed(list(enumerate(model.layers))):
        if _is_gate(layer):
            slope, alive = slope * alive, 1.0
        slopes[number] = slope
        if layer.kind is LayerKind.POOL_MAX:  # The greatest number of a window is rarely one that a ReLU has cleared.
            slope *= min(1.0, model.shapes[number + 1].numbers / model.shapes[number].numbers)
            alive = inputs[number + 1]
        elif layer.kind in _DROPOUTS:
            slope *= 1 - float(layer.rate)
        elif layer.kind in _MIXING or layer.kind is LayerKind.BRANCH:
            slope, alive = 1.0, _ALIVE
    return [_TunedLayer(model, number, inputs[number], slope, is_training) for number, slope in enumerate(slopes)]


def _output_density(layer: Layer, own: float, source: float, is_training: bool) -> float:
    if _is_gate(layer):
        return _ALIVE
    if layer.kind in _POOLS:  # Neighbours are alike, so a window counts as fewer independent numbers.
        return float(1 - (1 - own) ** math.sqrt(layer.kernel[0] * layer.kernel[1]))
    if layer.kind in _DROPOUTS and is_training:
        return own * (1 - float(layer.rate))
    if layer.kind in (*_DROPOUTS, LayerKind.FLATTEN):
        return own
    combined = {LayerKind.BRANCH: source, LayerKind.MULTIPLY: own * source, LayerKind.ADD: own + source - own * source}
    return combined.get(layer.kind, 1.0)


def _passes(columns: int) -> int:
    """Count the times that a list is gone through: once for each block of columns, and for each half of the rest."""
    return columns // _BLOCK + (columns % _BLOCK).bit_count()


@dataclass(frozen=True)
class _TunedLayer(LayerWork):
    """Counts the work of one layer on one sample."""

    density: float
    slope_density: float
    is_training: bool

    @property
    def _pass_name(self) -> str:
        return "perceptron" if self.model.is_perceptron else "layer"

    @property
    def _name(self) -> str:
        return self.layer.kind.name.lower()

    @property
    def _averages_squares(self) -> bool:
        layer, size = self.layer, self.size
        is_square = layer.kind is LayerKind.POOL_AVERAGE and layer.kernel == layer.stride == (2, 2)
        return is_square and size.numbers == 4 * self.out.numbers and size.channels % 4 == 0

    def forward(self) -> Work:
        kind, size, out = self.layer.kind, self.size, self.out
        work = Work({f"{self._pass_name}.call": 1})
        if kind is LayerKind.DENSE:
            work.add(self._listed_sums(size.numbers, 1) if self.layer.bias else super().forward())
        elif kind is LayerKind.CONV:
            work.add(self._tuned_conv_forward())
        elif kind in (LayerKind.NORM, LayerKind.BATCH_NORM):
            name = "batch_norm.batch" if self.layer.tracks and self.is_training else self._name
            work[f"{name}.forward.value"] += size.numbers
            work[f"{name}.forward.channel"] += size.channels
            work["norm.forward.call"] += self.layer.groups if kind is LayerKind.NORM else 0
        elif self._averages_squares:
            work["squares.value"] += size.numbers
        elif kind in _POOLS:
            work[f"{self._name}.forward.product"] += self._taps() * size.channels
            work[f"{self._name}.forward.value"] += out.numbers
            work["pool.forward.row"] += self._taps()
            work["pool.forward.call"] += out.height * out.width
        elif kind in _DROPOUTS and self.is_training:
            work[f"{self._name}.forward.value"] += out.numbers
            work["channel_dropout.channel"] += size.channels if kind is LayerKind.CHANNEL_DROPOUT else 0
        elif kind in (*_DROPOUTS, LayerKind.FLATTEN, LayerKind.BRANCH):
            work["copy.value"] += out.numbers if kind in (LayerKind.CHANNEL_DROPOUT, LayerKind.BRANCH) else 0
        else:
            work[f"{self._name}.forward.value"] += out.numbers
        if self.layer.relu and kind not in _MIXING:
            work["relu.forward.value"] += out.numbers
        return work

    def backward(self, below: bool) -> Work:
        kind, size, out = self.layer.kind, self.size, self.out
        work = Work({f"{self._pass_name}.backward.call": 1})
        if kind is LayerKind.DENSE:
            work.add(self._listed_dense_backward(below) if self.layer.bias else super().backward(below))
        elif kind is LayerKind.CONV:
            work.add(Work() if self.layer.frozen else self._tuned_conv_gradient())
            work.add(self._tuned_conv_down() if below else Work())
        elif kind is LayerKind.BATCH_NORM and not self.layer.tracks:  # It scales the gradient as it scaled its input.
            work.add(self.forward())
        elif kind in (LayerKind.NORM, LayerKind.BATCH_NORM):
            name = "batch_norm.batch" if self.layer.tracks else self._name
            work[f"{name}.backward.value"] += size.numbers
            work[f"{name}.backward.channel"] += size.channels
        elif self._averages_squares and self.tiled:
            work["squares.backward.value"] += size.numbers
        elif kind in _POOLS and self.tiled:
            work[f"{self._name}.tiles.value"] += size.numbers
            work[f"{self._name}.tiles.channel"] += out.numbers
        elif kind in _POOLS:
            work[f"{self._name}.backward.product"] += self._taps() * size.channels
            work[f"{self._name}.backward.value"] += size.numbers
            work["pool.backward.row"] += self._taps()
        elif kind is not LayerKind.FLATTEN:
            work[f"{self._name}.backward.value"] += size.numbers if kind is LayerKind.BRANCH else out.numbers
            work["channel_dropout.channel"] += size.channels if kind is LayerKind.CHANNEL_DROPOUT else 0
        if below and any(other.has_source and other.source == self.number - 1 for other in self.model.layers):
            work["joining.value"] += size.numbers
        return work

    # --- lists of the factors that are not zero ---

    def _listed_sums(self, inputs: int, windows: int) -> Work:
        """Count the outputs of some windows, which read so many inputs in all."""
        outputs = self.layer.outputs
        listed = inputs if self.layer.kind is LayerKind.DENSE else self.density * inputs
        lists = 1 if self.model.is_perceptron else math.ceil(listed / windows / _LISTED_INPUTS) * windows
        return Work(
            {
                "lists.input.value": inputs,
                "lists.product": self.density * inputs * outputs,
                "lists.pass.value": self.density * inputs * _passes(outputs),
                "lists.output.value": lists * outputs,
                f"lists.{self._name}.call": lists,
            }
        )

    def _listed_dense_backward(self, below: bool) -> Work:
        inputs, outputs = self.size.numbers, self.layer.outputs
        listed, slopes = self.density * inputs, self.slope_density * outputs
        work = Work({"outer.product": 0 if self.layer.frozen else listed * slopes})
        if self.model.is_perceptron:  # It has kept the list of its inputs, and needs only the gradients by those.
            work["perceptron.outer.value"] = listed + slopes
            work["perceptron.down.product"] = listed * slopes if below else 0
            return work
        slope_lists = math.ceil(outputs / _LISTED_SLOPES)
        if not self.layer.frozen:
            work["dense.outer.value"] = inputs * slope_lists + outputs
        if below:
            work["dense.down.product"] = inputs * slopes
            work["dense.down.value"] = inputs * slope_lists
        return work

    def _rectangles(self, name: str) -> Work:
        """Count a convolution's way back, on which each gradient that is not zero adds one window to another."""
        slopes = self.slope_density * self.out.numbers
        strips = self.layer.kernel[0] * _passes(self.layer.kernel[1] * self.size.channels)
        return Work(
            {
                "rectangles.product": self.slope_density * self._products,
                "rectangles.strip.value": slopes * strips,
                f"rectangles.{name}.value": self.out.numbers,
                "rectangles.call": self.out.height * self.out.width,
            }
        )

    # --- convolutions ---

    @cached_property
    def _products(self) -> int:
        return self._taps() * self.layer.outputs * self.size.channels // self.layer.groups

    @property
    def _filter(self) -> int:
        return self.layer.kernel[0] * self.layer.kernel[1] * self.size.channels // self.layer.groups

    @property
    def _has_depthwise_blocks(self) -> bool:
        return self.depthwise and self._filter <= _PANEL_ROWS

    def _makes_blocks(self, channels: int) -> bool:
        return self.layer.groups == 1 and channels % _BLOCK == 0

    @property
    def _regions(self) -> int:
        """The rectangles of positions whose windows the padding clips alike."""
        return len(set(self._reads(0))) * len(set(self._reads(1)))

    def _block_products(self, density: float) -> Work:
        if density > _TESTS_MOST:
            return Work({"blocks.product": self._products})
        return Work({"blocks.tested.product": self._products, "blocks.nonzero.product": density * self._products})

    def _depthwise_blocks(self, name: str, positions: int, calls: int) -> Work:
        blocks = math.ceil(self.size.channels / _BLOCK)
        return Work(
            {
                "depthwise.product": blocks * _BLOCK * self._taps(),
                f"depthwise.{name}.value": blocks * _BLOCK * positions,
                f"depthwise.{name}.call": blocks * calls,
                "depthwise.rest.value": positions * _BLOCK if self.size.channels % _BLOCK else 0,
            }
        )

    def _tuned_conv_forward(self) -> Work:
        layer, positions = self.layer, self.out.height * self.out.width
        line = layer.kernel[1] * self.size.channels
        if self._has_depthwise_blocks:
            return self._depthwise_blocks("forward", positions, self._regions + 1)
        if self._makes_blocks(layer.outputs):
            is_long = self._filter > _PANEL_ROWS and _BLOCK < layer.outputs <= _LISTED_WEIGHTS_MOST / self._filter
            if self.density > (_FORWARD_MOST if is_long else _LISTS_MOST):
                lines = max(1, _PANEL_ROWS // line)
                parts = math.ceil(line / _PANEL_ROWS) * math.ceil(layer.kernel[0] / lines)
                work = self._block_products(self.density)
                work["blocks.forward.value"] = parts * self.out.numbers
                work["blocks.forward.call"] = parts * self._regions * layer.outputs // _BLOCK
                work["blocks.forward.weight"] = self._filter * layer.outputs
                return work
        elif layer.groups > 1 or (line >= _BLOCK and self.density > _FORWARD_MOST):
            return super().forward()
        return self._listed_sums(self._taps() * self.size.channels, positions)

    def _takes_rectangles(self, makes_blocks: bool) -> bool:
        most = _LISTS_MOST if makes_blocks else _BACKWARD_MOST
        return self.layer.groups == 1 and self.layer.bias and self.slope_density <= most

    def _tuned_conv_gradient(self) -> Work:
        layer = self.layer
        taps = layer.kernel[0] * layer.kernel[1]
        turns = self._makes_blocks(self.size.channels) and self.slope_density <= _TESTS_MOST
        makes_blocks = self._makes_blocks(layer.outputs)
        if self._has_depthwise_blocks:
            work = self._depthwise_blocks("gradient", self._axis_taps(0) * layer.kernel[1], taps)
        elif self._takes_rectangles(makes_blocks or turns):
            return self._rectangles("gradient")
        elif makes_blocks or turns:
            density = min(self.density if makes_blocks else 1, self.slope_density if turns else 1)
            work = self._block_products(density)
            work["blocks.gradient.weight"] = self._filter * layer.outputs
            work["blocks.gradient.line.value"] = self._filter * layer.outputs * (self.out.height if taps > 1 else 0) / 8
            work["blocks.gradient.call"] = taps * math.ceil(layer.outputs / _BLOCK)
            work["blocks.finite.value"] = max(self.size.numbers, self.out.numbers) if density <= _TESTS_MOST else 0
        else:
            work = self._depthwise(loads=2) if self.depthwise else self._conv_gradient()
        work["bias.value"] += self.out.numbers if layer.bias else 0
        return work

    def _tuned_conv_down(self) -> Work:
        layer, size = self.layer, self.size
        calls = self._regions * layer.stride[0] * layer.stride[1]
        if self._has_depthwise_blocks:
            return self._depthwise_blocks("down", size.height * size.width, calls + 1)
        if self._takes_rectangles(self._makes_blocks(size.channels)):
            work = self._rectangles("down")
            work["rectangles.input.value"] = size.numbers
        elif self._makes_blocks(size.channels):
            work = self._block_products(self.slope_density)
            work["blocks.down.value"] = size.numbers
            work["blocks.down.line.value"] = self._taps() * size.channels / _BLOCK
            work["blocks.down.call"] = calls * size.channels // _BLOCK
        else:
            work = self._depthwise(loads=0) if self.depthwise else self._conv_below()
            work["below"] += size.numbers
        return work
