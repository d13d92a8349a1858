"""Compute the layers of SPEC.md 3 with PyTorch, so that the engine `torch` can run models that nodes have, too."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from gossamer.experiment.module_layout import HeldLayer
from gossamer.models.modules.placing import Slot, slots_of
from gossamer.spec.constants import STATISTIC_WORDS, LayerKind
from gossamer.spec.nn import F32, Block, Dropout, Layer, Model, Shape


class Layers(nn.Module):
    """A model of nodes as a module. It takes rows [B, d], and in training the results of `dropout_factors`."""

    def __init__(self, model: Model, values: F32) -> None:
        """`values` are those of all parameters, frozen or not."""
        super().__init__()
        self.model = model
        for slot in self.slots(model.blocks):
            tensor = torch.tensor(slot.view(values[None])[0]).contiguous()
            if slot.role == "weight" and not model.layers[int(slot.name.rpartition("_")[2])].frozen:
                self.register_parameter(slot.name, nn.Parameter(tensor))
            else:
                self.register_buffer(slot.name, tensor.clamp(min=0) if slot.role == "variance" else tensor)

    def slots(self, blocks: Sequence[Block]) -> list[Slot]:
        """Return where the tensors of these blocks lie."""
        held, shapes = [], {}
        for block in blocks:
            kind = self.model.layers[block.layer].kind
            keys = ("weight", *STATISTIC_WORDS[1:]) if kind is LayerKind.BATCH_NORM else ("weight",)
            names = tuple(f"{key}_{block.layer}" for key in (*keys, *["bias"] * block.bias))
            shapes |= dict.fromkeys(names, (block.outputs,))
            if kind in (LayerKind.DENSE, LayerKind.CONV):
                shapes[names[0]] = (block.outputs, block.inputs, *(block.kernel if kind is LayerKind.CONV else ()))
            momentum = 0.0 if kind is LayerKind.BATCH_NORM else None
            shape = block.outputs, block.taps, block.inputs
            held.append((block.at, HeldLayer(tensors=names, shape=shape, momentum=momentum)))
        return slots_of(held, shapes)

    def dropout_factors(self, draws: Dropout, samples: int) -> list[F32]:
        """Return what the input of each dropout layer is multiplied by, [N, B, C, H, W], as on nodes."""
        return [
            ~draws.dropped(self.model, number, samples).transpose(4, 3, 2, 0, 1) / (1 - self.model.layers[number].rate)
            for number in self.model.dropout_sizes
        ]

    def forward(self, x: Tensor, *factors: Tensor) -> Tensor:
        """Return the outputs [B, C]."""
        values = [x.reshape(len(x), *self.model.input).permute(0, 3, 1, 2)]
        drops = dict(zip(self.model.dropout_sizes, factors, strict=False))
        for number, layer in enumerate(self.model.layers):
            if number in drops:
                z = values[-1] * drops[number]
            else:
                z = self._output(number, layer, values[-1], values[layer.source + 1] if layer.has_source else x)
            values.append(functional.relu(z) if layer.relu else z)
        return _flat(values[-1])

    def _output(self, number: int, layer: Layer, x: Tensor, source: Tensor) -> Tensor:
        weight, bias = (getattr(self, f"{key}_{number}", None) for key in ("weight", "bias"))
        size = self.model.shapes[number]
        match layer.kind:
            case LayerKind.DENSE if weight is not None:
                return functional.linear(_flat(x), weight, bias)[:, :, None, None]
            case LayerKind.CONV if weight is not None:
                return functional.conv2d(_padded(layer, size, x), weight, bias, layer.stride, groups=layer.groups)
            case LayerKind.NORM:
                return functional.group_norm(x.contiguous(), layer.groups, weight, bias, layer.epsilon)
            case LayerKind.BATCH_NORM:
                running = (getattr(self, f"{key}_{number}") for key in STATISTIC_WORDS[1:])
                is_training = self.training and layer.tracks
                return functional.batch_norm(x, *running, weight, bias, is_training, float(layer.rate), layer.epsilon)
            case LayerKind.POOL_MAX:
                return functional.max_pool2d(_padded(layer, size, x, -np.inf), layer.kernel, layer.stride)
            case LayerKind.POOL_AVERAGE:  # The padding does not count.
                inside = torch.ones(1, 1, size.height, size.width, device=x.device)
                sums, counts = (
                    functional.avg_pool2d(_padded(layer, size, one), layer.kernel, layer.stride) for one in (x, inside)
                )
                return sums / counts
            case LayerKind.ADD:
                return x + source
            case LayerKind.MULTIPLY:
                return x * source
            case LayerKind.BRANCH:
                return source
            case LayerKind.FLATTEN:
                return _flat(x)[:, :, None, None]
            case LayerKind.RELU:
                return functional.leaky_relu(x, float(layer.rate))
            case LayerKind.DROPOUT | LayerKind.CHANNEL_DROPOUT:
                return x
            case _:
                return _ACTIVATIONS[layer.kind](x)


_ACTIVATIONS = {
    LayerKind.SIGMOID: torch.sigmoid,
    LayerKind.TANH: torch.tanh,
    LayerKind.RELU6: functional.relu6,
    LayerKind.HARD_SIGMOID: functional.hardsigmoid,
    LayerKind.HARD_SWISH: functional.hardswish,
}


def _flat(x: Tensor) -> Tensor:
    return x.permute(0, 2, 3, 1).flatten(1)


def _padded(layer: Layer, size: Shape, x: Tensor, value: float = 0.0) -> Tensor:
    """Pad the input of a window so that the layer's windows fit it exactly."""
    pads: list[int] = []
    for axis, before in enumerate(layer.before(size)):
        covered = (layer.output(size)[axis] - 1) * layer.stride[axis] + layer.kernel[axis]
        pads = [before, max(0, covered - before - size[axis]), *pads]
    return functional.pad(x, pads, value=value) if any(pads) else x
