"""Estimate what calls spend on PSRAM where they need more internal RAM than there is.

Groups are chosen one stretch of calls at a time, but a tensor in PSRAM stays there for all the calls that use it. So
the estimate is made twice. At first a stretch pays for every access to a tensor that it moves out. The second time, the
tensors that have moved are known, and it pays only for its own accesses to them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import NamedTuple

from gossamer.codegen.arena.spilling import PSRAM_CYCLES_PER_BYTE
from gossamer.codegen.ir import Tensor
from gossamer.codegen.rows.groups import Candidates


class _Offer(NamedTuple):
    accesses: int
    size_bytes: int


class Traffic:
    """Price stretches of calls for a limit of internal RAM; `moved` are the tensors that are in PSRAM anyway."""

    def __init__(self, candidates: Candidates, limit_bytes: int, moved: Collection[Tensor] = ()) -> None:
        self._candidates, self._limit_bytes, self._moved = candidates, limit_bytes, moved
        self._accesses = self._counted(range(len(candidates.layout.calls)))
        self._offers: dict[range, list[_Offer]] = {}

    def cycles(self, calls: range, ram_bytes: int) -> int | None:
        """Return the cycles for a call or a group that needs so much RAM; None if a group's line buffers exceed it."""
        excess_bytes = ram_bytes - self._limit_bytes
        if excess_bytes <= 0:
            return 0
        if calls not in self._offers:
            own = self._counted(calls)
            self._offers[calls] = sorted(
                _Offer((own if tensor in self._moved else self._accesses)[tensor], size)
                for tensor, size in self._candidates.held(calls).items()
            )
        offers = self._offers[calls]
        traffic_bytes = _least_traffic(offers, excess_bytes)
        if traffic_bytes is None and len(calls) == 1:  # its scratch moves, too
            traffic_bytes = sum(accesses * size for accesses, size in offers) + excess_bytes
        return None if traffic_bytes is None else traffic_bytes * PSRAM_CYCLES_PER_BYTE

    def _counted(self, calls: range) -> Counter[Tensor]:
        layout = self._candidates.layout
        some = layout.calls[calls.start : calls.stop]
        return Counter(layout.root(tensor) for call in some for tensor in (*call.inputs, *call.outputs, *call.state))


def _least_traffic(offers: Sequence[_Offer], needed_bytes: int) -> int | None:
    """Free so many bytes: with the first offers, which are the least used, and whichever one then completes them."""
    totals, spent = [], 0
    for number, offer in enumerate(offers):
        totals += [spent + accesses * size for accesses, size in offers[number:] if size >= needed_bytes]
        spent, needed_bytes = spent + offer.accesses * offer.size_bytes, needed_bytes - offer.size_bytes
        if needed_bytes <= 0:
            break
    return min(totals, default=None)
