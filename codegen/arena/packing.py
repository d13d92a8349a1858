"""Give the storages of a layout their offsets."""

from __future__ import annotations

from dataclasses import replace

from gossamer.codegen.arena.buffers import round_up
from gossamer.codegen.arena.ends import Ends, place_ends
from gossamer.codegen.arena.memory import Plan, pack
from gossamer.codegen.arena.storage import Layout, Region, buffers
from gossamer.codegen.ir import Graph


def pack_region(graph: Graph, layout: Layout, region: Region, *, with_ends: bool) -> tuple[Plan, Ends | None]:
    """Pack one arena; `with_ends` also finds room for the model's inputs and outputs."""
    mine = [place for place in layout.in_arena if place.region is region]
    plan, ends = pack(buffers(mine)), None
    if with_ends:
        plan, ends = place_ends(graph, layout, buffers(mine), plan)
    for place, offset in zip(mine, plan.offsets, strict=True):
        place.offset = offset
    plan = replace(plan, peak_bytes=max(plan.peak_bytes, _read_to(layout, region)))
    return plan, ends and replace(ends, size_bytes=max(ends.size_bytes, plan.peak_bytes))


def arena_bytes(graph: Graph, layout: Layout) -> int:
    """Return the size of the arena if there is no second one."""
    # Making room for the ends moves storages within the same size, which matters only to calls that read past theirs.
    with_ends = any(call.reads_past for call in layout.calls)
    return pack_region(graph, layout, Region.ARENA, with_ends=with_ends)[0].peak_bytes


def _read_to(layout: Layout, region: Region) -> int:
    """Return where calls end to read, though nothing comes of what lies behind their inputs."""
    ends = [
        place.offset + place.size_bytes + call.reads_past
        for call in layout.calls
        if call.reads_past
        for place in map(layout.of, (*call.inputs, *call.state))
        if place.region is region
    ]
    return round_up(max(ends, default=0), 16)
