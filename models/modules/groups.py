"""Hold the tensors of some nodes on a device, and run their modules: one node by itself, or many in one call."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from typing import Any, override

import numpy as np
import torch
from torch import Tensor, nn
from torch.func import functional_call, vmap
from torch.nn.attention import SDPBackend, sdpa_kernel

from gossamer.models.modules.operations import PRODUCTS, Replacements, Replacing
from gossamer.models.modules.placing import Slot
from gossamer.models.modules.probing import logits_of, tensors_of
from gossamer.models.modules.recurrent import UNROLLED
from gossamer.spec.nn import F32
from gossamer.util.seeding import seeded


def unpack(slots: Sequence[Slot], vectors: F32, tensors: Sequence[Tensor]) -> None:
    """Copy the slots of vectors [n, P] into tensors [n, ...]."""
    whole = torch.from_numpy(vectors).to(tensors[0].device)
    for slot, tensor in zip(slots, tensors, strict=True):
        tensor.copy_(_view(slot, whole))


def pack(slots: Sequence[Slot], tensors: Sequence[Tensor], vectors: F32) -> None:
    """Copy tensors [n, ...] into their slots of vectors [n, P]."""
    host = torch.from_numpy(vectors)
    whole = host.to(tensors[0].device)
    for slot, tensor in zip(slots, tensors, strict=True):
        _view(slot, whole).copy_(tensor)
    host.copy_(whole)  # This does nothing on the CPU.


def _view(slot: Slot, whole: Tensor) -> Tensor:
    return whole.as_strided((len(whole), *slot.shape), (whole.stride(0), *slot.strides), slot.at)


class Group:
    """Nodes with one architecture. `tensors` follow the slots, and each has the nodes as its first axis."""

    def __init__(self, module: nn.Module, slots: Sequence[Slot], device: torch.device) -> None:
        self.module, self.slots, self.device = module, slots, device
        self.trained = [at for at, slot in enumerate(slots) if slot.role == "weight"]
        self.tensors: list[Tensor] = []
        self.replacements: Replacements = {}
        self._is_training: bool | None = None

    def load(self, vectors: F32) -> None:
        """Take the weights [n, P] of some nodes."""
        self._take(vectors)
        for slot, tensor in zip(self.slots, self.tensors, strict=True):
            if slot.role == "variance":  # Quantized messages and attacks can make it negative.
                tensor.clamp_(min=0)

    def _take(self, vectors: F32) -> None:
        raise NotImplementedError

    def forward(self, x: Tensor, extras: Sequence[Tensor] = ()) -> tuple[Tensor, Sequence[Tensor]]:
        """Return the results [k, B, ...] of the first k nodes, and the leaves for their trained tensors.

        x and the `extras` are [k, B, ...]. Outside of training, x may be [1, B, ...] for all nodes.
        """
        raise NotImplementedError

    def set_training(self, is_training: bool) -> None:
        """Put the module into training or evaluation mode."""
        if is_training is not self._is_training:
            self.module.train(is_training)
        self._is_training = is_training


class Single(Group):
    """One node, whose tensors are those of the module. `predict` stands for the module's own forward pass."""

    predict: Callable[..., Any] | None = None

    def _take(self, vectors: F32) -> None:
        self.refresh()
        unpack(self.slots, vectors, self.tensors)

    def refresh(self) -> None:
        """Look up the module's tensors again, which a user's code may have replaced."""
        own = tensors_of(self.module)
        self.leaves = [own[self.slots[at].name] for at in self.trained]
        self.tensors = [own[slot.name].detach()[None] for slot in self.slots]

    def weights(self, padding: F32) -> F32:
        """Return the module's tensors as a vector [1, P], with the values of `padding` [P] in the other places."""
        self.refresh()
        pack(self.slots, self.tensors, vectors := padding[None].copy())
        return vectors

    def lend(self) -> nn.Module:
        """Return the module for a user's code, which may change its mode."""
        self._is_training = None
        return self.module

    @override
    def forward(self, x: Tensor, extras: Sequence[Tensor] = ()) -> tuple[Tensor, Sequence[Tensor]]:
        with Replacing(self.replacements) if self.replacements else nullcontext():
            result = self.predict(self.lend(), x[0]) if self.predict else self.module(x[0], *(one[0] for one in extras))
        return torch.as_tensor(logits_of(result), device=self.device)[None], self.leaves


class Batch(Group):
    """Many nodes, whose tensors `vmap` hands to one module."""

    def __init__(self, module: nn.Module, slots: Sequence[Slot], device: torch.device) -> None:
        super().__init__(module, slots, device)
        self._names = [slot.name for slot in slots]
        self._is_tied = len(list(module.named_parameters(remove_duplicate=False))) > len(list(module.parameters()))
        for part in module.modules():
            if isinstance(part, nn.RNNBase):
                vars(part)["flatten_parameters"] = lambda: None  # Batched tensors have no storage to move.

    def _take(self, vectors: F32) -> None:
        self.tensors = [torch.empty(len(vectors), *slot.shape, device=self.device) for slot in self.slots]
        unpack(self.slots, vectors, self.tensors)

    @override
    def forward(self, x: Tensor, extras: Sequence[Tensor] = ()) -> tuple[Tensor, Sequence[Tensor]]:
        is_common = len(x) == 1 and not self._is_training
        tensors = self.tensors if is_common else [tensor[: len(x)].detach() for tensor in self.tensors]
        leaves = [tensors[at].requires_grad_() for at in self.trained] if torch.is_grad_enabled() else []
        dims = (0, None if is_common else 0, *[0] * len(extras))
        with self._batchable_operations():
            return vmap(self._call, dims, randomness="different")(tensors, x[0] if is_common else x, *extras), leaves

    def _call(self, tensors: Sequence[Tensor], *inputs: Tensor) -> Tensor:
        named = dict(zip(self._names, tensors, strict=True))
        with Replacing({**UNROLLED, **PRODUCTS, **self.replacements}):
            return logits_of(functional_call(self.module, named, inputs, tie_weights=self._is_tied))

    @contextmanager
    def _batchable_operations(self) -> Iterator[None]:
        """Replace the fused kernels that `vmap` has no rules for."""
        with ExitStack() as stack:
            stack.enter_context(sdpa_kernel(SDPBackend.MATH))
            stack.callback(torch.backends.mha.set_fastpath_enabled, torch.backends.mha.get_fastpath_enabled())
            torch.backends.mha.set_fastpath_enabled(False)
            yield


def trial(group: Group, start: F32, x: Tensor, *, is_random: bool) -> Tensor | None:
    """Return a node's results in both modes, which all ways to run a module must agree on; None if this way fails.

    In a batch, the node comes second, after one with other weights and samples.
    """
    nodes = 2 if isinstance(group, Batch) else 1
    vectors, inputs = np.stack([start, start * np.float32(0.5)])[-nodes:], torch.stack([x.flip(0), x])[-nodes:]
    try:
        with warnings.catch_warnings(), seeded(0), torch.no_grad():
            warnings.filterwarnings("error", "There is a performance drop")  # `vmap` would loop over the nodes.
            group.load(vectors)
            group.set_training(False)
            own = group.forward(inputs)[0]
            common = group.forward(x[None])[0] if nodes > 1 else own
            group.set_training(True)
            with torch.enable_grad():
                trained, leaves = group.forward(inputs)
                if nodes > 1:
                    torch.autograd.grad(trained.sum(), leaves, allow_unused=True)
            return torch.stack([own[-1], common[-1], *[trained[-1]] * (not is_random)])
    except Exception:  # The plain way, node by node, reports a module's real errors.
        return None
