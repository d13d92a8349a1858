"""Take the optimizer's steps (SPEC.md 3.7) on tensors, so that weights can stay on their device during a round."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import Final, NamedTuple

import numpy as np
import torch
from torch import Tensor
from torch.optim.adam import adam
from torch.optim.sgd import sgd

from gossamer.models.modules.groups import Group, pack, unpack
from gossamer.spec.constants import Optimizer
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings

_POWERS: Final = 2  # Adam's state begins with the powers of its two betas.
_LATE_STEP: Final = 1e30  # At this step, PyTorch's Adam corrects no bias. The powers do that here, as on nodes.


def state_floats(settings: Settings) -> int:
    """Return the length of a node's state, as gs_optimizer_floats does."""
    if settings.optimizer is Optimizer.ADAM:
        return _POWERS + 2 * settings.model.parameters
    return settings.model.parameters if settings.momentum else 0


class _Alike(NamedTuple):
    """Neighbours in a group that have the same rate, powers and number of steps, so that one call moves them."""

    nodes: slice
    rate: float
    powers: F32  # [nodes, 2] for Adam
    tensors: list[list[Tensor]]  # the weights, and then each moment


class Descent:
    """The optimizers of a group's nodes during one round, whose states are views of the core's memory."""

    def __init__(
        self, settings: Settings, group: Group, states: Sequence[F32], rates: Sequence[float], steps: Sequence[int]
    ) -> None:
        self._settings, self._states = settings, states
        self._slots = [group.slots[at] for at in group.trained]
        self._is_adam = settings.optimizer is Optimizer.ADAM
        count, first = settings.model.parameters, _POWERS if self._is_adam else 0
        self._places = [slice(at, at + count) for at in range(first, state_floats(settings), count)]
        self._weights = [group.tensors[at] for at in group.trained]
        self._moments = [list(map(torch.empty_like, self._weights)) for _ in self._places]
        for place, moment in zip(self._places, self._moments, strict=True):
            unpack(self._slots, self._stacked(place), moment)
        self._powers = self._stacked(slice(first)) if self._is_adam else np.zeros((len(rates), 0), np.float32)
        self._alike, end = [], 0
        for (rate, *_), same in groupby(zip(rates, steps, self._powers.tolist(), strict=True)):
            nodes = slice(end, end := end + len(list(same)))
            tensors = [[one[nodes] for one in own] for own in (self._weights, *self._moments)]
            self._alike.append(_Alike(nodes, rate, self._powers[nodes], tensors))

    def _stacked(self, place: slice) -> F32:
        return np.stack([state[place] for state in self._states])

    def step(self, gradients: Sequence[Tensor], nodes: int) -> None:
        """Move the first so many nodes by their gradients [nodes, ...]."""
        for alike in self._alike:
            if alike.nodes.start < nodes:
                own = list(gradients) if len(self._alike) == 1 else [one[alike.nodes] for one in gradients]
                (self._adam if self._is_adam else self._sgd)(alike, own)

    def _sgd(self, alike: _Alike, gradients: list[Tensor]) -> None:
        weights, *moments = alike.tensors
        sgd(
            weights,
            gradients,
            moments[0] if moments else [None] * len(weights),
            foreach=True,
            lr=alike.rate,
            weight_decay=float(self._settings.weight_decay),
            momentum=float(self._settings.momentum),
            dampening=0,
            nesterov=False,
            maximize=False,
        )

    def _adam(self, alike: _Alike, gradients: list[Tensor]) -> None:
        settings, (weights, means, squares) = self._settings, alike.tensors
        alike.powers[:] *= np.array([settings.beta1, settings.beta2], np.float32)
        first, second = (1 - alike.powers[0]).tolist()
        adam(
            weights,
            # The fused kernel walks through memory, so all its tensors must have one layout.
            [
                g if g.stride() == w.stride() else torch.empty_like(w).copy_(g)
                for w, g in zip(weights, gradients, strict=True)
            ],
            means,
            squares,
            [],
            [weights[0].new_full((), _LATE_STEP)] * len(weights),
            fused=True,
            lr=alike.rate * second**0.5 / first,
            eps=float(settings.epsilon) * second**0.5,
            beta1=float(settings.beta1),
            beta2=float(settings.beta2),
            weight_decay=float(settings.weight_decay),
            amsgrad=False,
            maximize=False,
        )

    def finish(self) -> None:
        """Write the moments and powers back."""
        for state, powers in zip(self._states, self._powers, strict=False):  # Plain SGD has no states.
            state[: len(powers)] = powers
        for place, moment in zip(self._places, self._moments, strict=True):
            pack(self._slots, moment, vectors := self._stacked(place))
            for state, vector in zip(self._states, vectors, strict=True):
                state[place] = vector
