"""Find room in the arena for a model's inputs and outputs, for callers who have none of their own.

An input lies where nothing is before its last reader; an output where nothing is after its first writer. The arena
without them stays as small as it was.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from gossamer.codegen.arena.memory import Buffer, Plan, join, load, lowered, pack
from gossamer.codegen.arena.storage import Layout, Region
from gossamer.codegen.ir import Graph, Tensor


@dataclass(frozen=True)
class Ends:
    """Say where inputs and outputs lie in an arena of `size_bytes` that holds them all."""

    inputs: tuple[int, ...]  # offsets in bytes
    outputs: tuple[int, ...]
    size_bytes: int
    lower_bound_bytes: int  # of what is alive at once, ends included
    proved_optimal: bool


def place_ends(graph: Graph, layout: Layout, buffers: Sequence[Buffer], plan: Plan) -> tuple[Plan, Ends]:
    """Place the ends among buffers that were planned; these may move if that costs the arena without ends nothing."""
    ends = _buffers(graph, layout)
    everything = [*buffers, *ends]
    bound = sum(buffer.room_bytes for buffer in buffers if buffer.pinned) + load(
        [buffer for buffer in everything if not buffer.pinned]
    )
    offsets = [*plan.offsets, *join(buffers, plan.offsets, ends)]
    least_bytes = bound
    if (size_bytes := _end(everything, offsets)) > bound:
        whole = pack(everything)
        if whole.proved_optimal:
            least_bytes = whole.peak_bytes
        if whole.peak_bytes < size_bytes and _end(buffers, whole.offsets) <= plan.peak_bytes:
            offsets = list(whole.offsets)
        elif size_bytes > least_bytes:
            offsets = lowered(everything, offsets, [plan.peak_bytes] * len(buffers) + [size_bytes] * len(ends))
        size_bytes = _end(everything, offsets)
    own, found, count = offsets[: len(buffers)], offsets[len(buffers) :], len(graph.inputs)
    placed = Ends(tuple(found[:count]), tuple(found[count:]), size_bytes, bound, size_bytes == least_bytes)
    return replace(plan, offsets=tuple(own)), placed


def _end(buffers: Sequence[Buffer], offsets: Sequence[int]) -> int:
    return max((offset + buffer.room_bytes for buffer, offset in zip(buffers, offsets, strict=False)), default=0)


def _buffers(graph: Graph, layout: Layout) -> list[Buffer]:
    """Say when each input and output is alive."""
    last_call = len(layout.calls)
    read: dict[int, int] = {}  # storage -> last call that reads it
    written: dict[int, int] = {}
    past: dict[int, int] = {}  # bytes behind it that are read, too
    for number, call in enumerate(layout.calls):
        for tensor in call.inputs:
            place = id(layout.of(tensor))
            read[place] = layout.span(number)[-1]
            past[place] = max(past.get(place, 0), call.reads_past)
        for tensor in call.outputs:
            written.setdefault(id(layout.of(tensor)), layout.span(number)[0])
    for tensor in (*(copy.source for copy in layout.copies), *(variable.after for variable in layout.kept)):
        read[id(layout.of(tensor))] = last_call

    def buffer(tensor: Tensor, first: int, last: int, place: int) -> Buffer:
        return Buffer(tensor.name, tensor.bytes + past.get(place, 0), first, last)

    found = [buffer(tensor, 0, read.get(id(layout.of(tensor)), 0), id(layout.of(tensor))) for tensor in graph.inputs]
    own = {place.number: id(place) for place in layout.storages if place.region is Region.OUTPUT}
    for number, tensor in enumerate(graph.outputs):
        place = own.get(number, 0)
        found.append(buffer(tensor, written.get(place, last_call), last_call, place))
    return found
