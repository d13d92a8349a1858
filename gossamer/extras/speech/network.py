"""Define the speech model, and the encoder of texts that it is trained against."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

import torch
from torch import Tensor, nn
from torch.nn.functional import normalize, pad

from gossamer.extras.speech.cuts import UNITS_MAX
from gossamer.spec.fronts.tables import BANDS

WINDOW: Final = 124  # frames that one output sees; the front end's window has 128
FEATURES: Final = 96
UNIT_FRAMES: Final = slice(10, WINDOW - 6, 4)  # the frames in the middle of what each guess of a unit sees
_UNIT_LAYER: Final = 3
_MIDDLE, _SPREAD = 6, 2  # of the levels
_PLACES: Final = 6  # at which the text encoder looks for units
_PAIR_BUCKETS: Final = 4096


@dataclass(frozen=True)
class Layer:
    """Describe a convolution over time, without padding, so that it can stream."""

    channels: int
    taps: int = 3
    stride: int = 1
    dilation: int = 1
    skips: bool = False  # adds its input to its output
    smooths: int = 1  # averages so many positions of its input first

    def gathered(self, x: Tensor) -> Tensor:
        """Return what each output sees of an input [n, positions, channels], side by side."""
        if self.smooths > 1:
            x = x.unfold(1, self.smooths, 1).mean(dim=3)
        return _Taps.apply(x, self)


# The strides multiply to the 8 frames of a step. The last layer sees the beginning, the middle and the end of the
# window side by side, so the order of the sounds counts, and half a command differs from the whole.
LAYERS: Final = (
    Layer(64, taps=4, stride=2),
    Layer(64, skips=True),
    Layer(96, stride=2),
    Layer(96, skips=True),
    Layer(112, stride=2),
    Layer(112, skips=True),
    Layer(112, skips=True),
    Layer(208, dilation=3, smooths=3),
)


class Ear(nn.Module):
    """Turn levels [n, frames, BANDS] into features [n, windows, FEATURES], for windows that are 8 frames apart."""

    def __init__(self, kinds: int) -> None:
        super().__init__()
        widths = [BANDS] + [layer.channels for layer in LAYERS]
        # A product with a matrix trains faster on a processor than the library's convolution.
        self.linears = nn.ModuleList(
            nn.Linear(layer.taps * width, layer.channels, bias=False)
            for layer, width in zip(LAYERS, widths, strict=False)
        )
        self.norms = nn.ModuleList(nn.BatchNorm1d(width, momentum=0.05) for width in widths[1:])
        self.output = nn.Linear(widths[-1], FEATURES)
        self.units = nn.Linear(LAYERS[_UNIT_LAYER].channels, kinds)
        with torch.no_grad():  # so that it begins deaf to loudness
            self.linears[0].weight -= self.linears[0].weight.mean(dim=1, keepdim=True)

    def forward(self, levels: Tensor) -> tuple[Tensor, Tensor]:
        """Return the features, and for training the logits of the unit in every fourth frame."""
        x, outputs = (levels - _MIDDLE) / _SPREAD, []
        for layer, linear, norm in zip(LAYERS, self.linears, self.norms, strict=True):
            y = linear(layer.gathered(x))
            y = norm(y.flatten(0, 1)).view(y.shape)
            x = (y + x[:, 1:-1] if layer.skips else y).relu()
            outputs.append(x)
        return self.output(x), self.units(outputs[_UNIT_LAYER])

    @classmethod
    @torch.no_grad()
    def unfolded(cls, constants: Sequence[tuple[Tensor, Tensor]], levels: Tensor) -> Ear:
        """Undo `folded`, so that an exported model can train on. The normalizations are fitted to these levels."""
        ear, x = cls(1), (levels - _MIDDLE) / _SPREAD
        for at, (layer, linear, norm) in enumerate(zip(LAYERS, ear.linears, ear.norms, strict=True)):
            weights, biases = constants[at][0].clone(), constants[at][1]
            if at == 0:
                weights, biases = weights * _SPREAD, biases + _MIDDLE * weights.sum(dim=1)
            if layer.skips:
                weights.view(layer.channels, layer.taps, -1)[:, 1] -= torch.eye(layer.channels)
            lengths = weights.norm(dim=1).clamp(min=1e-6)
            linear.weight.copy_(weights / lengths[:, None])
            y = linear(layer.gathered(x))
            norm.running_var, norm.running_mean = torch.var_mean(y, dim=(0, 1))
            norm.weight.copy_(lengths * (norm.running_var + norm.eps).sqrt())
            norm.bias.copy_(biases + lengths * norm.running_mean)
            x = (lengths * y + biases + (x[:, 1:-1] if layer.skips else 0)).relu()
        ear.output.load_state_dict({"weight": constants[-1][0], "bias": constants[-1][1]})
        return ear

    def folded(self) -> Iterator[tuple[Layer, Tensor, Tensor]]:
        """Yield each layer with weights [out, taps, in] and biases that include its normalization and its skip."""
        for at, (layer, linear, norm) in enumerate(zip(LAYERS, self.linears, self.norms, strict=True)):
            gain = norm.weight / (norm.running_var + norm.eps).sqrt()
            weights = (linear.weight * gain[:, None]).view(layer.channels, layer.taps, -1)
            biases = norm.bias - gain * norm.running_mean
            if at == 0:
                weights = weights / _SPREAD
                biases = biases - _MIDDLE * weights.sum(dim=(1, 2))
            if layer.skips:
                weights[:, 1] += torch.eye(layer.channels)
            yield layer, weights, biases


class _Taps(torch.autograd.Function):
    """Put the positions that an output sees side by side. Autograd's own gradient would fill a tensor per tap."""

    @staticmethod
    def forward(ctx: torch.autograd.function.FunctionCtx, x: Tensor, layer: Layer) -> Tensor:
        reach = (layer.taps - 1) * layer.dilation
        taps = [slice(at, x.shape[1] - reach + at, layer.stride) for at in range(0, reach + 1, layer.dilation)]
        ctx.taps, ctx.shape = taps, x.shape
        return torch.cat([x[:, tap] for tap in taps], dim=2)

    @staticmethod
    def backward(ctx: torch.autograd.function.FunctionCtx, gradient: Tensor) -> tuple[Tensor, None]:
        total = gradient.new_zeros(ctx.shape)
        for tap, part in zip(ctx.taps, gradient.chunk(len(ctx.taps), dim=2), strict=True):
            total[:, tap] += part
        return total, None


class TextEncoder(nn.Module):
    """Turn texts [n, UNITS_MAX] into directions [n, FEATURES]: by the units' places, their pairs and their number."""

    def __init__(self, kinds: int) -> None:
        super().__init__()
        self.units = nn.Embedding(kinds, 48, padding_idx=0)
        self.direct = nn.Linear(48 * _PLACES, FEATURES, bias=False)
        self.deep = nn.Sequential(nn.Linear(48 * _PLACES, 192), nn.ReLU(), nn.Linear(192, FEATURES))
        self.pairs = nn.EmbeddingBag(_PAIR_BUCKETS, FEATURES, mode="sum", padding_idx=0)
        self.lengths = nn.Embedding(UNITS_MAX + 1, FEATURES)
        nn.init.normal_(self.units.weight[1:], std=0.3)
        nn.init.zeros_(self.pairs.weight)
        nn.init.zeros_(self.lengths.weight)

    def forward(self, texts: Tensor) -> Tensor:
        """Return vectors of length 1."""
        lengths = (texts > 0).sum(dim=1)
        places = (torch.arange(UNITS_MAX) + 0.5) / lengths[:, None]
        nearness = torch.exp(-(((places[:, None] - torch.linspace(0.04, 0.96, _PLACES)[:, None]) / 0.17) ** 2))
        x = (nearness @ self.units(texts)).flatten(1) / lengths[:, None].sqrt()
        pairs = (pad(texts, (1, 0)) * self.units.num_embeddings + pad(texts, (0, 1))) % _PAIR_BUCKETS
        counted = self.pairs(pairs) / lengths[:, None].sqrt() + self.lengths(lengths)
        return normalize(self.direct(x) + self.deep(x) + 0.2 * counted)
