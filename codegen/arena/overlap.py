"""Choose the depthwise layers that run in place.

Such a layer writes its output over its input, beginning a few rows ahead of it, so no row is overwritten before its
last use and nothing is copied. Both tensors share one storage for as long as either is needed. That can cost the
neighbouring calls more than it saves, so it is a choice.
"""

from __future__ import annotations

from collections.abc import Sequence

from gossamer.codegen.arena.packing import arena_bytes
from gossamer.codegen.arena.storage import Loop, lay_out
from gossamer.codegen.ir import Graph, Operator
from gossamer.codegen.lower import Call, Lowered


def overlapping(
    graph: Graph, lowered: Sequence[Lowered], above_bytes: int, loops: Sequence[Loop] = ()
) -> frozenset[Operator]:
    """Of the layers at which more than `above_bytes` are alive, return those that need less in place."""
    chosen: frozenset[Operator] = frozenset()
    layout = lay_out(graph, lowered, loops=loops)
    loads = layout.loads()
    for number, call in sorted(enumerate(layout.calls), key=lambda pair: -loads[pair[0]]):
        if call.lead_bytes is not None and loads[number] > above_bytes:
            after = lay_out(graph, lowered, overlapped=chosen | {call.operator}, loops=loops).loads()
            changed = [pair for pair in zip(loads, after, strict=True) if pair[0] != pair[1]]
            if changed and max(new for _, new in changed) < max(old for old, _ in changed):
                chosen, loads = chosen | {call.operator}, after
    return chosen


def shrinking(graph: Graph, lowered: Sequence[Lowered]) -> frozenset[Operator]:
    """Return the layers that must run in place for the smallest arena; none if that gains nothing."""
    if not any(isinstance(step, Call) and step.lead_bytes is not None for step in lowered):
        return frozenset()
    least_bytes = max(lay_out(graph, lowered, overlapped=overlapping(graph, lowered, 0)).loads())
    chosen = overlapping(graph, lowered, least_bytes)
    if not chosen:
        return chosen
    return min(frozenset(), chosen, key=lambda each: arena_bytes(graph, lay_out(graph, lowered, overlapped=each)))
