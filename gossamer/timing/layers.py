"""Count the work of a model's layers, forward and backward, loop by loop as the core does it without vectors.

Work is term -> how many times its loop body runs. A term is named by operator and loop; what one of it takes
stands in the table (`gossamer.timing.Table`). The loops are those of firmware/node/nn built with GS_LANES 1.
"""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from gossamer.spec.constants import FeatureType, LayerKind
from gossamer.spec.nn import Layer, Model, Shape
from gossamer.spec.nn.recompute import recomputed_layers

_WIDTH: Final = 4  # columns of a panel (gs_panel.h)
_TERMS: Final = 32  # its rows


class Work(dict[str, float]):
    """Count by term; a term that is not there counts 0."""

    def __missing__(self, term: str) -> float:
        return 0.0

    def add(self, more: Mapping[str, float], times: float = 1) -> None:
        """Add other work, done so many times."""
        for term, count in more.items():
            self[term] += count * times


def forward(model: Model, samples: int, features: FeatureType) -> Work:
    """Count from the stored features to the logits."""
    if model.is_perceptron:
        return _perceptron_forward(model, samples, features)
    one = Work({f"input.{features.name.lower()}": model.input.numbers, "layer": len(model.layers)})
    for number, layer in enumerate(model.layers):
        one.add(LayerWork(model, number).forward())
        if layer.relu:
            one["relu"] += model.shapes[number + 1].numbers
    work = Work()
    work.add(one, samples)
    return work


def loss(model: Model, samples: int) -> Work:
    """Count from the logits to the loss and the predicted class."""
    return Work({"loss.sample": samples, "loss.class": samples * model.classes})


def gradient(model: Model, samples: int, features: FeatureType, cuts: int = 0) -> Work:
    """Count a whole batch: forward, loss and backward, with the activations that `cuts` recomputes (SPEC.md 3.9)."""
    work = forward(model, samples, features)
    work.add(loss(model, samples))
    work["loss.gradient"] += samples * model.classes
    if model.is_perceptron:
        work.add(perceptron_backward(model, samples, features))
        return work
    work["gradient.clear"] += model.parameters
    lowest = min(block.layer for block in model.trainable)
    one = Work({"below": model.classes})
    for number in range(lowest, len(model.layers)):
        one.add(LayerWork(model, number).backward(below=number > lowest))
    for number in recomputed_layers(cuts, lowest):
        one.add(LayerWork(model, number).forward())
        one["relu"] += model.layers[number].relu * model.shapes[number + 1].numbers
    if model.dropout_sizes:
        sizes = model.dropout_sizes.items()
        one["dropout"] += sum(size * (1 + (number >= lowest)) for number, size in sizes)
    work.add(one, samples)
    return work


# --- products (gs_panel.h) --------------------------------------------------------------------------------------------


def product(rows: int, terms: int, columns: int, lines: int = 1) -> Work:
    """Count c[rows][columns] += a[rows][terms] b[terms][columns], for each of some lines, by the shapes of blocks."""
    work = Work()
    if not rows * terms * lines:
        return work
    narrow, rest = divmod(rows, 4) if columns <= 2 else (0, rows)
    for shape, blocks in (f"4x{columns}", narrow), ("2x4", rest // 2), ("1x4", rest % 2):
        if blocks:
            work[f"panel.{shape}"] = blocks * terms * lines
            work[f"panel.{shape}_block"] = blocks
            work["panel.line"] += blocks * (lines - 1)
    work["panel.call"] = 1
    return work


def _parts(count: int, most: int) -> Iterator[tuple[int, int]]:
    """Yield a size and how many parts have it, where `count` is cut into parts of `most`."""
    if count >= most:
        yield most, count // most
    if count % most:
        yield count % most, 1


def _cuts(count: int, most: int) -> list[range]:
    return [range(first, min(first + most, count)) for first in range(0, count, most)]


def _strips(rows: int, terms: int, columns: int, filled: bool = True) -> Work:
    """Count a product of any size; `filled`: also the copies to the panel."""
    work = Work()
    for width, panels in _parts(columns, _WIDTH):
        for length, strips in _parts(terms, _TERMS):
            work.add(product(rows, length, width), panels * strips)
            work.add(_fill(length), filled * panels * strips)
    return work


def _fill(terms: int) -> Work:
    return Work({"panel.fill": 1, "panel.row": terms})


# --- batches of perceptrons (gs_perceptron.c) -------------------------------------------------------------------------


def _perceptron_forward(model: Model, samples: int, features: FeatureType) -> Work:
    work = Work({f"input.column_{features.name.lower()}": samples * model.input.numbers})
    for number, layer in enumerate(model.layers):
        work.add(_strips(layer.outputs, model.shapes[number].numbers, samples, filled=number > 0))
        work["dense.output"] += layer.outputs
        work["dense.out"] += samples * layer.outputs
        work["relu"] += samples * layer.outputs * layer.relu
    return work


def perceptron_backward(model: Model, samples: int, features: FeatureType) -> Work:
    """Count the gradients of a whole batch, which a perceptron computes as matrix products."""
    work = Work({f"input.row_{features.name.lower()}": samples * model.input.numbers})
    for number, layer in enumerate(model.layers):
        fan_in = model.shapes[number].numbers
        work.add(_strips(layer.outputs, samples, fan_in, filled=number > 0))
        work["gradient.clear"] += layer.outputs * fan_in
        work["dense.bias"] += samples * layer.outputs
        if number:
            work.add(_strips(fan_in, layer.outputs, samples))
            work["dense.row_below"] += samples * fan_in
    return work


# --- sample by sample -------------------------------------------------------------------------------------------------


# The timing table has no terms of their own for these. Each passes once over its numbers, as ADD does.
_LIKE_ADD = (
    *(LayerKind.ADD, LayerKind.BRANCH, LayerKind.MULTIPLY, LayerKind.CHANNEL_DROPOUT),
    *(LayerKind.RELU, LayerKind.RELU6, LayerKind.HARD_SIGMOID, LayerKind.HARD_SWISH),
)


@dataclass(frozen=True)
class LayerWork:
    """Count the work of layer `number` on one sample."""

    model: Model
    number: int

    @property
    def layer(self) -> Layer:
        """The layer whose work is counted."""
        return self.model.layers[self.number]

    @property
    def size(self) -> Shape:
        """The shape of the layer's input."""
        return self.model.shapes[self.number]

    @property
    def out(self) -> Shape:
        """The shape of the layer's output."""
        return self.model.shapes[self.number + 1]

    @property
    def depthwise(self) -> bool:
        """Whether the layer is a convolution with one filter per channel, which has a kernel of its own."""
        return self.layer.kind is LayerKind.CONV and self.layer.groups == self.size.channels == self.layer.outputs

    @property
    def tiled(self) -> bool:
        """Tell whether each input is in one whole window, and no ADD reads it (gs_pool.c)."""
        stride = self.layer.stride
        added = any(layer.has_source and layer.source == self.number - 1 for layer in self.model.layers)
        covered = all(self.out[axis] * stride[axis] == self.size[axis] for axis in (0, 1))
        return self.layer.kernel == stride and covered and not added

    def forward(self) -> Work:
        """Count from the layer's input to its output, without a fused ReLU."""
        layer, size, out = self.layer, self.size, self.out
        match layer.kind:
            case LayerKind.DENSE:
                return _strips(layer.outputs, size.numbers, 1)
            case LayerKind.CONV if self.depthwise:
                return self._depthwise(loads=1)
            case LayerKind.CONV:
                return self._conv_forward()
            case LayerKind.NORM | LayerKind.BATCH_NORM:
                return Work({"norm.forward": size.numbers, "norm.channel": size.channels, "norm.group": layer.groups})
            case LayerKind.POOL_MAX | LayerKind.POOL_AVERAGE:
                taps = self._taps()
                work = Work({f"{layer.kind.name.lower()}.forward": taps * size.channels, "pool.tap": taps})
                work["pool.window"] += out.height * out.width
                work[f"{layer.kind.name.lower()}.out"] += out.numbers
                return work
            case kind if kind in _LIKE_ADD:
                return Work({"add": out.numbers})
            case LayerKind.SIGMOID | LayerKind.TANH:
                return self._squash()
            case _:
                return Work()

    def backward(self, below: bool) -> Work:
        """Count the gradient of the parameters, unless they are frozen, and with `below` that of the input."""
        layer, size = self.layer, self.size
        learns = not layer.frozen
        work = Work()
        match layer.kind:
            case LayerKind.DENSE:
                work["dense.gradient"] += learns * layer.outputs * size.numbers
                work["dense.below"] += below * layer.outputs * size.numbers
            case LayerKind.CONV if self.depthwise:
                if learns:
                    work.add(self._depthwise(loads=2))
                    work["conv.bias"] += self.out.numbers
                if below:
                    work.add(self._depthwise(loads=0))
                    work["depthwise.load"] += self._axis_taps(0) * layer.kernel[1] * size.channels
            case LayerKind.CONV:
                if learns:
                    work.add(self._conv_gradient())
                    work["conv.bias"] += self.out.numbers
                if below:
                    work.add(self._conv_below())
            case LayerKind.NORM | LayerKind.BATCH_NORM:
                work["norm.backward"] += size.numbers
                work["norm.gradient"] += learns * size.numbers
                work["norm.below"] += below * size.numbers
                work["norm.channel"] += 2 * size.channels
                work["norm.group"] += layer.groups
            case LayerKind.POOL_MAX if below and self.tiled:
                return Work({"pool_max.tile": self.out.numbers, "pool_max.tile_tap": size.numbers})
            case LayerKind.POOL_MAX | LayerKind.POOL_AVERAGE if below:
                taps = self._taps()
                work[f"{layer.kind.name.lower()}.backward"] += taps * size.channels
                work["pool.tap"] += 2 * taps
                work["pool.window"] += self.out.height * self.out.width
                work["pool.position"] += size.height * size.width
            case kind if kind in _LIKE_ADD:
                work["add"] += self.out.numbers
                work["below"] += below * size.numbers
                return work
            case LayerKind.SIGMOID | LayerKind.TANH:
                work.add(self._squash())
            case _:
                return work
        work["below"] += below * size.numbers
        return work

    def _squash(self) -> Work:
        """Count an exponential and a division for each number, as the gradient of softmax has for each class."""
        return Work({"loss.class": self.size.numbers, "loss.gradient": self.size.numbers})

    # --- windows ---

    def _reads(self, axis: int) -> list[range]:
        """List, by output position of an axis, the taps that read something."""
        kernel, stride, before = self.layer.kernel[axis], self.layer.stride[axis], self.layer.before(self.size)[axis]
        starts = [at * stride - before for at in range(self.out[axis])]
        return [range(max(0, -start), min(kernel, self.size[axis] - start)) for start in starts]

    def _axis_taps(self, axis: int) -> int:
        return sum(map(len, self._reads(axis)))

    def _taps(self) -> int:
        """Count the pairs of output position and tap that reads there."""
        return self._axis_taps(0) * self._axis_taps(1)

    def _depthwise(self, loads: int) -> Work:
        taps = self._taps()
        filters = loads * self.layer.kernel[0] * self.layer.kernel[1] * self.size.channels
        return Work({"depthwise": taps * self.size.channels, "depthwise.tap": taps, "depthwise.load": filters})

    # --- convolutions (gs_conv.c) ---

    def _readers(self, axis: int, outs: range | None = None, ins: range | None = None) -> list[int]:
        """Count, by tap of an axis, the output positions among `outs` that read one of `ins`; all, if not given."""
        stride, before = self.layer.stride[axis], self.layer.before(self.size)[axis]
        outs, ins = outs or range(self.out[axis]), ins or range(self.size[axis])
        return [sum(at * stride + tap - before in ins for at in outs) for tap in range(self.layer.kernel[axis])]

    def _panels(self, channels: int) -> list[tuple[int, int]]:
        """List the widths of the panels that all groups of some channels make, and how many have each."""
        groups = self.layer.groups
        return [(width, panels * groups) for width, panels in _parts(channels // groups, _WIDTH)]

    def _conv_forward(self) -> Work:
        layer = self.layer
        inputs = self.size.channels // layer.groups
        floats = layer.kernel[1] * inputs
        runs = _cuts(floats, floats if layer.groups == 1 else inputs)
        strips = [run[cut.start : cut.stop] for run in runs for cut in _cuts(len(run), _TERMS)]
        read = Counter(sum(k // inputs in taps for k in strip) for strip in strips for taps in self._reads(1))
        work = Work({"conv.start": self.out.numbers})
        for width, panels in self._panels(layer.outputs):
            for rows in filter(None, self._readers(0)):
                for strip in strips:
                    work.add(_fill(len(strip)), panels)
                for terms, count in read.items():
                    work.add(product(rows, terms, width), panels * count)
        return work

    def _conv_gradient(self) -> Work:
        inputs = self.size.channels // self.layer.groups
        work = Work()
        for width, panels in self._panels(self.layer.outputs):
            for ys, xs in _pieces(self.out, _TERMS):
                work.add(_fill(len(ys) * len(xs)), panels)
                for lines, terms in itertools.product(self._readers(0, outs=ys), self._readers(1, outs=xs)):
                    work.add(product(inputs, terms, width, lines), panels)
                    work["conv.tap"] += panels
        return work

    def _conv_below(self) -> Work:
        layer, size = self.layer, self.size
        outputs = layer.outputs // layer.groups
        most = (layer.kernel[0] * layer.kernel[1] * outputs + size.width) // 2
        work = Work()
        for width, panels in self._panels(size.channels):
            work["conv.sums"] += panels * size.height * size.width
            for ys, xs in _pieces(size, most):
                for lines, rows in itertools.product(self._readers(0, ins=ys), self._readers(1, ins=xs)):
                    work["conv.tap"] += panels
                    for terms, strips in _parts(outputs, _TERMS) if lines * rows else ():
                        work.add(_fill(terms), panels * strips)
                        work.add(product(rows, terms, width), panels * strips * lines)
        return work


def _pieces(picture: Shape, most: int) -> Iterator[tuple[range, range]]:
    """Cut a picture into whole rows, or parts of one, of up to `most` positions."""
    return itertools.product(_cuts(picture.height, max(1, most // picture.width)), _cuts(picture.width, most))
