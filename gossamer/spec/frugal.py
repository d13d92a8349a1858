"""Merge frames as they arrive, as frugal nodes do (SPEC.md 6.16); a round of lockstep, many nodes at once."""

from __future__ import annotations

import numpy as np

from gossamer.spec import fmath
from gossamer.spec.constants import SEGMENT_HEADER_BYTES, Among
from gossamer.spec.nn import F32, I64, Bool
from gossamer.spec.roles import Roles
from gossamer.spec.settings import Settings
from gossamer.spec.sharing import fragments, frame_overhead
from gossamer.spec.slices import cut_model


class FrugalNodes:
    """Hold which nodes are `frugal` [N], and which parameters each node `trains` [P, N]."""

    def __init__(self, settings: Settings, roles: Roles) -> None:
        model, methods = settings.model, [roles.of(node) for node in range(settings.nodes)]
        self._settings = settings
        coordinates = np.arange(model.parameters)
        self._among_trainers = np.array([method.among is Among.TRAINERS for method in methods])
        self.frugal: Bool = np.array([method.frugal for method in methods])
        self.trains: Bool = coordinates[:, None] >= np.array([method.followed(model) for method in methods])
        self._ends = _frame_ends(settings)
        self._fragment = np.searchsorted(self._ends, coordinates, side="right")

    @np.errstate(all="ignore")
    def accepted(self, values: F32, taken: Bool) -> Bool:
        """Tell which of the frames `taken` [M, F] are accepted, if their messages hold `values` [P, M]."""
        squares = np.where(taken.T[self._fragment], values * values, np.float32(0))
        norms = fmath.sqrt(np.add.accumulate(squares, axis=0)[self._ends - 1])  # in order, unlike a sum
        accepted: Bool = taken & (norms <= self._settings.max_norm).T
        return accepted

    @np.errstate(all="ignore")
    def merge(self, w: F32, counts_own: Bool, values: F32, src: I64, dst: I64, accepted: Bool) -> None:
        """Merge messages into w [P, N], in place.

        `values` [P, M] are those of the messages, which are sorted by their frugal receiver `dst`, then by
        delivery, and their frames `accepted` [M, F] count. Where `counts_own` [N] is false, a node's own weight is 0.
        """
        own = np.where(counts_own & (self.trains | ~self._among_trainers), self._settings.own_weight, np.float32(0))
        counts = np.zeros(w.shape, np.int64)
        turn = np.arange(len(dst)) - np.searchsorted(dst, dst)
        for number in range(turn.max(initial=-1) + 1):
            senders, nodes = src[turn == number], dst[turn == number]
            covers = accepted[turn == number].T[self._fragment]
            covers &= self.trains[:, senders] | ~self._among_trainers[nodes]
            counts[:, nodes] = np.minimum(counts[:, nodes] + covers, self._settings.fifo)
            share = np.float32(1) / (own[:, nodes] + counts[:, nodes].astype(np.float32))
            moved = w[:, nodes] + (values[:, turn == number] - w[:, nodes]) * share
            w[:, nodes] = np.where(covers & np.isfinite(moved), moved, w[:, nodes])


def _frame_ends(settings: Settings) -> I64:
    """Count the values that are complete after each frame of a message, [F]."""
    if settings.independent_frames:
        return np.cumsum([len(one.parameters) for one in cut_model(settings)])
    parameters = settings.model.parameters
    size_bytes = SEGMENT_HEADER_BYTES + (parameters * settings.bits + 7) // 8
    frames = np.arange(1, int(fragments(settings, np.array(size_bytes))) + 1)
    value_bytes = frames * (settings.mtu - frame_overhead(settings)) - SEGMENT_HEADER_BYTES
    ends: I64 = np.minimum(8 * value_bytes // settings.bits, parameters)
    return ends
