"""Take the optimizer's steps (SPEC.md 3.7) on tensors, so that weights can stay on their device during a round."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import numpy as np
import torch
from torch import Tensor

from gossamer.models.modules.groups import Group, pack, unpacked
from gossamer.spec.constants import Optimizer
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings

_POWERS: Final = 2  # Adam's state begins with the powers of its two betas.


def state_floats(settings: Settings) -> int:
    """Return the length of a node's state, as gs_optimizer_floats does."""
    if settings.optimizer is Optimizer.ADAM:
        return _POWERS + 2 * settings.model.parameters
    return settings.model.parameters if settings.momentum else 0


class Descent:
    """The optimizers of a group's nodes during one round, whose states are views of the core's memory."""

    def __init__(
        self, settings: Settings, group: Group, states: Sequence[F32], rates: F32, steps: Sequence[int]
    ) -> None:
        self._settings, self._group, self._states = settings, group, states
        self._slots = [group.slots[at] for at in group.trained]
        self._is_adam = settings.optimizer is Optimizer.ADAM
        count, first = settings.model.parameters, _POWERS if self._is_adam else 0
        self._places = [slice(at, at + count) for at in range(first, state_floats(settings), count)]
        self._moments = [unpacked(self._slots, self._stacked(place), group.device) for place in self._places]
        factors = np.broadcast_to(-rates, (1, max(steps), len(rates)))
        self._factors = torch.tensor(
            self._adam_factors(rates, steps) if self._is_adam else factors, device=group.device
        )

    def _stacked(self, place: slice) -> F32:
        return np.stack([state[place] for state in self._states])

    def _adam_factors(self, rates: F32, steps: Sequence[int]) -> F32:
        """Advance the powers, and return the corrected rate and the correction of the second moment, [2, steps, n]."""
        betas = np.array([self._settings.beta1, self._settings.beta2], np.float32)
        terms = np.concatenate([self._stacked(slice(_POWERS))[None], np.tile(betas, (max(steps), len(rates), 1))])
        powers = np.multiply.accumulate(terms)
        for node, (state, count) in enumerate(zip(self._states, steps, strict=True)):
            state[:_POWERS] = powers[count, node]
        return np.stack([-rates / (1 - powers[1:, :, 0]), 1 / (1 - powers[1:, :, 1])])

    def step(self, number: int, gradients: Sequence[Tensor], nodes: int) -> None:
        """Move the first so many nodes by their gradients."""
        settings, factors = self._settings, self._factors[:, number, :nodes]
        by_rank: dict[int, Sequence[Tensor]] = {}
        for k, (at, g) in enumerate(zip(self._group.trained, gradients, strict=True)):
            w, *moments = (one[:nodes] for one in (self._group.tensors[at], *(own[k] for own in self._moments)))
            if w.ndim not in by_rank:
                by_rank[w.ndim] = factors.view(len(factors), nodes, *[1] * (w.ndim - 1)).unbind()
            rate, *correction = by_rank[w.ndim]
            g = g.add(w, alpha=float(settings.weight_decay)) if settings.weight_decay else g
            if self._is_adam:
                mean = moments[0].lerp_(g.expand_as(w), 1 - float(settings.beta1))
                square = moments[1].mul_(float(settings.beta2)).addcmul_(g, g, value=1 - float(settings.beta2))
                w.addcdiv_(rate * mean, (square * correction[0]).sqrt_().add_(float(settings.epsilon)))
            else:
                w.addcmul_(moments[0].mul_(float(settings.momentum)).add_(g) if moments else g, rate)

    def finish(self) -> None:
        """Write the moments back."""
        for place, moment in zip(self._places, self._moments, strict=True):
            pack(self._slots, moment, vectors := self._stacked(place))
            for state, vector in zip(self._states, vectors, strict=True):
                state[place] = vector
