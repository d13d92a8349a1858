"""Compute the logits of several nodes at once in PyTorch, in three ways.

All take the nodes' weights and their samples [nodes, samples, features], and return [nodes, classes, samples]. A
convolution's ReLU is applied after the max pooling that follows it, which gives the same for less work.
"""

from __future__ import annotations

from collections.abc import Callable

import batched
import torch
from torch import Tensor
from torch.nn import functional

Weights = list[Tensor]
Logits = Callable[[Weights, Tensor], Tensor]
Stages = list[tuple[batched.Layer, batched.Layer | None]]


def perceptron_values(weights: Weights, x: Tensor) -> list[Tensor]:
    """Return the input and each layer's output, as [nodes, width, samples]."""
    values = [x.mT]
    for at in range(0, len(weights), 2):
        output = torch.baddbmm(weights[at + 1], weights[at], values[-1])
        values.append(output.relu_() if at < len(weights) - 2 else output)
    return values


def perceptron(weights: Weights, x: Tensor) -> Tensor:
    """Compute a perceptron by batched matrix products."""
    return perceptron_values(weights, x)[-1]


def cnn_as_groups(shape: list[int], stages: Stages, weights: Weights, x: Tensor) -> Tensor:
    """Compute a CNN with each node as one group of a convolution, in the memory format `channels_last`."""
    nodes, samples, _ = x.shape
    x = x.unflatten(2, shape).permute(1, 2, 3, 0, 4).flatten(3).contiguous().permute(0, 3, 1, 2)
    for (layer, pool), matrix, bias in zip(stages, weights[::2], weights[1::2], strict=True):
        if layer.kind == "dense":
            if x.dim() == 4:
                x = x.unflatten(1, (nodes, -1)).permute(1, 3, 4, 2, 0).reshape(nodes, -1, samples)
            x = torch.baddbmm(bias, matrix, x)
        elif layer.kind == "norm":
            x = functional.group_norm(x, nodes * layer.groups, matrix.flatten(), bias.flatten(), layer.epsilon)
        else:
            kernels = matrix.view(bias.numel(), layer.kernel, layer.kernel, -1).permute(0, 3, 1, 2)
            x = functional.conv2d(x, kernels, bias.flatten(), padding=layer.padding, groups=nodes)
        x = functional.max_pool2d(x, pool.kernel, pool.stride) if pool else x
        x = x.relu() if layer.relu else x
    return x


def cnn_as_products(shape: list[int], stages: Stages, weights: Weights, x: Tensor) -> Tensor:
    """Compute a CNN without normalization as matrix products, on pictures [nodes, channels, side, side, samples]."""
    nodes, samples, _ = x.shape
    x = x.unflatten(2, shape).permute(0, 4, 2, 3, 1)
    for (layer, pool), matrix, bias in zip(stages, weights[::2], weights[1::2], strict=True):
        if pool is None:
            x = torch.baddbmm(bias, matrix, x if x.dim() == 3 else x.permute(0, 2, 3, 1, 4).reshape(nodes, -1, samples))
        else:
            padded = functional.pad(x, (0, 0, *[layer.padding] * 4))
            side, offsets = padded.shape[2] - layer.kernel + 1, range(layer.kernel)
            patches = [padded[:, :, top : top + side, left : left + side] for top in offsets for left in offsets]
            sums = torch.bmm(matrix, torch.cat(patches, 1).flatten(2)).view(-1, side, side, samples)
            pooled = functional.max_pool2d(sums.permute(0, 3, 1, 2), pool.kernel, pool.stride).permute(0, 2, 3, 1)
            x = pooled.unflatten(0, (nodes, -1)) + bias[..., None, None]
        x = x.relu() if layer.relu else x
    return x
