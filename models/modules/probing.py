"""Run a module once on a few samples, to learn which tensors it trains and what else a training step changes."""

from __future__ import annotations

import copy
import math
import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _NormBase
from torch.nn.modules.conv import _ConvNd

from gossamer.experiment.module_layout import HeldLayer


@dataclass
class Probe:
    """What a module did in one forward pass in training mode. The defaults are for a module that cannot be run so."""

    outputs: int | None = None  # None: the result is no tensor with a row for each sample
    result: str = "nothing"  # the result in words
    last: str = ""  # the name of the last operation's backward function
    order: list[str] = field(default_factory=list)  # the submodules, by their first call
    changed: set[str] | None = None  # the floating-point tensors that the pass updated; None: unknown
    replaces_tensors: bool = False  # It assigned new ones instead of changing them in place.
    is_random: bool = True
    has_state: bool = True  # It changed more than those tensors, so each node needs an instance of its own.


def tensors_of(module: nn.Module) -> dict[str, Tensor]:
    """Return the parameters and buffers. A shared one has only its first name."""
    return dict(module.named_parameters()) | dict(module.named_buffers())


def copy_of(module: nn.Module, own: set[str] | None = None) -> nn.Module:
    """Copy a module. The copy shares the frozen parameters, unless `own` names them."""
    shared = (one for name, one in module.named_parameters() if not one.requires_grad and name not in (own or ()))
    memo: dict[int, Any] = {id(one): one for one in shared}
    for part in module.modules():  # `deepcopy` refuses the results of earlier passes.
        memo |= {id(one): one.detach() for one in vars(part).values() if isinstance(one, Tensor) and not one.is_leaf}
    return copy.deepcopy(module, memo)


def logits_of(result: Any) -> Any:
    """Return a forward pass's result, or its member `logits`, as the models of transformers have it."""
    return getattr(result, "logits", result)


def probe(original: nn.Module, x: Tensor) -> Probe:
    """Run a copy of a module on samples. Raises what the module raises."""
    module = copy_of(original, set(tensors_of(original))).train()
    order: dict[str, None] = {}
    for name, part in module.named_modules():
        part.register_forward_pre_hook(lambda *_, name=name: order.setdefault(name))
    attributes, generators, torch_state = _attributes(module), _generators(), torch.get_rng_state()
    held = tensors_of(module)
    with torch.enable_grad():
        result = logits_of(module(x))
    before = tensors_of(original)
    changed = {name: one for name, one in tensors_of(module).items() if not _is_same(one, before.get(name))}
    floats = {name for name, one in changed.items() if one.is_floating_point() and not one.requires_grad}
    floats = {name for name in floats if name in before and changed[name].shape == before[name].shape}
    ignored = {  # These layers count their batches, but never read the count.
        f"{name}.num_batches_tracked".lstrip(".")
        for name, part in module.named_modules()
        if isinstance(part, _NormBase) and part.momentum is not None
    }
    is_rows = isinstance(result, Tensor) and result.shape[:1] == x.shape[:1]
    return Probe(
        outputs=result[0].numel() if is_rows else None,
        result=f"a tensor of shape {list(result.shape)}"
        if isinstance(result, Tensor)
        else f"a {type(result).__name__}",
        last=result.grad_fn.name() if is_rows and result.grad_fn else "",
        order=list(order),
        changed=floats,
        replaces_tensors=any(one is not held.get(name) for name, one in tensors_of(module).items()),
        is_random=not torch.equal(torch_state, torch.get_rng_state()),
        has_state=bool(changed.keys() - floats - ignored)
        or attributes != _attributes(module)
        or generators != _generators(),
    )


def _is_same(tensor: Tensor, other: Tensor | None) -> bool:
    return other is not None and tensor.shape == other.shape and tensor.allclose(other, 0, 0, equal_nan=True)


def _attributes(module: nn.Module) -> list[tuple[Any, ...]]:
    """Describe the plain attributes of all submodules, so that an assignment or a change in place shows."""
    return [
        (name, key, id(value), getattr(value, "_version", None), len(value) if isinstance(value, list | dict) else 0)
        for name, part in module.named_modules()
        for key, value in vars(part).items()
        if not key.startswith("_flat_weight")  # Recurrent layers renew these lists of their parameters.
    ]


def _generators() -> tuple[Any, ...]:
    _, keys, *rest = np.random.get_state()  # noqa: NPY002
    return random.getstate(), np.asarray(keys).tobytes(), *rest


def held_layers(module: nn.Module, found: Probe, *, is_mixed: bool = False) -> tuple[HeldLayer, ...]:
    """Group the tensors that training changes into layers, in the order in which the module uses them.

    If architectures are mixed, a batch normalization's bias is a layer of its own, as `ModuleLayout` requires.
    """
    tensors, ranks = tensors_of(module), {name: rank for rank, name in enumerate(found.order)}
    by_part: dict[str, dict[str, Tensor]] = {name: {} for name, _ in module.named_modules()}
    for name, tensor in tensors.items():
        by_part[name.rpartition(".")[0]][name] = tensor
    ranked, rank = [], 0
    for name, part in module.named_modules():
        rank = ranks.get(name, rank)  # A part that is never called stays behind the one that is defined before it.
        ranked += [(rank, layer) for layer in _layers_of(name, part, by_part[name], found.changed, is_mixed)]
    return tuple(layer for _, layer in sorted(ranked, key=lambda pair: pair[0]))


def _layers_of(
    prefix: str, part: nn.Module, tensors: dict[str, Tensor], changed: set[str] | None, is_mixed: bool
) -> Iterator[HeldLayer]:
    trained = {name: one for name, one in tensors.items() if one.requires_grad and one.numel()}
    updated = {name: one for name, one in tensors.items() if name in (changed or ())}
    weight, mean, variance, bias = (f"{prefix}.{key}".lstrip(".") for key in ("weight", *_STATISTICS, "bias"))
    if isinstance(part, _NormBase) and mean in tensors and (changed is None or mean in changed):
        names = weight if trained.pop(weight, None) is not None else "", mean, variance
        has_bias = not is_mixed and trained.pop(bias, None) is not None
        shape = part.num_features, len(names), 1
        yield HeldLayer(tensors=(*names, *[bias] * has_bias), shape=shape, momentum=float(part.momentum or 0))
        updated = {}
    while trained:
        name = next(iter(trained))
        shape = _shape(trained.pop(name), isinstance(part, _ConvNd))
        head, _, own = name.rpartition(".")
        bias = f"{head}.{own.replace('weight', 'bias').replace('kernel', 'bias')}".lstrip(".")
        has_bias = bias in trained and trained[bias].numel() == shape[0] and trained.pop(bias) is not None
        yield HeldLayer(tensors=(name, *[bias] * has_bias), shape=shape)
    for name, tensor in updated.items():
        yield HeldLayer(tensors=("", name, ""), shape=(tensor.numel(), 3, 1), momentum=0.0)


_STATISTICS = ("running_mean", "running_var")


def _shape(weight: Tensor, is_convolution: bool) -> tuple[int, int, int]:
    """Return the outputs, kernel positions and inputs."""
    outputs, *others = weight.shape or (1,)
    if is_convolution and len(others) > 1:
        return outputs, math.prod(others[1:]), others[0]
    return outputs, 1, math.prod(others)
