"""Measure how much a module computes for one sample, without timing it."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn
from torch.nn.attention import SDPBackend, sdpa_kernel
from torch.nn.modules.conv import _ConvNd

from gossamer.models.modules.probing import copy_of, tensors_of
from gossamer.util.seeding import seeded


class Sizes(NamedTuple):
    """The intermediate results of a forward pass."""

    tensors: int
    activations: int  # the floats in all of them, for one sample
    products: int  # the multiplications of dense, convolutional and recurrent layers, for one sample


def sizes_of(original: nn.Module, x: Tensor) -> Sizes:
    """Run a copy of a module, and count what its layers return and what autograd keeps."""
    module = copy_of(original, set(tensors_of(original)))
    own = {one.untyped_storage().data_ptr() for one in tensors_of(module).values()}
    kept: dict[int, Any] = {}  # They stay alive, so that no two have one address.
    products = [0]

    def keep(value: Any) -> Any:
        if isinstance(value, Tensor) and value.layout == torch.strided:
            kept[value.untyped_storage().data_ptr()] = value.untyped_storage()
        return value

    def note(part: nn.Module, _: Any, result: Any) -> None:
        keep(result)
        if isinstance(part, nn.Linear | _ConvNd):
            products.append(result.numel() * part.weight[0].numel())
        elif isinstance(part, nn.RNNBase):  # `data` is also the tensor of a packed sequence.
            products.append(result[0].data[..., 0].numel() * sum(one.numel() for one in part.parameters()))

    for part in module.train().modules():
        part.register_forward_hook(note)
    keep(x)
    # A module that only rules can call, or that takes gradients itself, counts as far as it gets.
    with suppress(Exception), seeded(0), torch.enable_grad(), sdpa_kernel(SDPBackend.MATH):
        with torch.autograd.graph.saved_tensors_hooks(lambda one: keep(one).detach(), lambda one: one):
            module(x)
    floats = [one.nbytes() // 4 for address, one in kept.items() if address not in own]
    return Sizes(len(floats), max(1, sum(floats) // len(x)), sum(products) // len(x))
