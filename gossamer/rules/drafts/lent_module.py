"""Show a draft its node's model as a PyTorch module, `self.model`, and its training samples, `self.shard`."""

from __future__ import annotations

from typing import Any

import numpy as np

from gossamer.rules.author import F32, Rules
from gossamer.rules.drafts.interface import Access, InterfaceError, access_of
from gossamer.rules.drafts.usage import HOOKS


class LentModule:
    """One node's module. During a call of its rules, a change of `model` reaches `w`, and the other way round."""

    def __init__(self, learner: Any, node: int) -> None:
        """`learner` is the job's `gossamer.models.modules.learner.Learner`."""
        self._learner, self._node = learner, node
        self._shown: F32 | None = None  # the weights [1, P] that the module was given in this call
        self._shard: tuple[int, Any] = -1, None

    def module(self, access: Access) -> Any:
        """Return the module: within a hook as it is, and otherwise with the node's `w` and in evaluation mode."""
        instance = self._learner.instance(self._node)
        if access.entry not in HOOKS:
            w = access.array("w")
            if self._shown is None:
                instance.set_training(False)
            if self._shown is None or not np.array_equal(w, self._shown[0]):
                instance.load(w[None].copy())
                self._shown = instance.weights(w)
        return instance.lend()

    def update(self, access: Access) -> None:
        """Write what the draft has changed in the module to its `w`."""
        if self._shown is not None and access.entry not in HOOKS:
            now = self._learner.instance(self._node).weights(self._shown[0])
            is_changed, self._shown = now[0] != self._shown[0], now
            if is_changed.any():
                access.arrays["w"][is_changed] = now[0, is_changed]

    def end_call(self) -> None:
        """Note that the node's weights may change before the next call."""
        self._shown = None

    def shard(self, samples: int) -> Any:
        """Return the pair of the node's first so many training samples and their targets."""
        if self._shard[0] != samples:
            self._shard = samples, self._learner.shard(self._node, samples)
        return self._shard[1]


def _lent(draft: Rules) -> tuple[LentModule, Access]:
    access = access_of(draft)
    if access.module is None or access.calling is None:
        what = "`model` and `shard` exist only in the calls of a running node"
        raise InterfaceError(what, None, "use them in a method that the node calls, such as begin_round")
    return access.module, access


def _model(draft: Rules) -> Any:
    lent, access = _lent(draft)
    return lent.module(access)


def _shard(draft: Rules) -> Any:
    lent, access = _lent(draft)
    return lent.shard(int(access.core.samples))


MEMBERS = {"model": property(_model), "shard": property(_shard)}
