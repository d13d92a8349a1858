"""Move storages to the second arena, in PSRAM, until the first one keeps to a limit."""

from __future__ import annotations

from collections import Counter
from typing import Final

from gossamer.codegen.arena import memory
from gossamer.codegen.arena.packing import arena_bytes
from gossamer.codegen.arena.storage import Layout, Region, Storage, buffers
from gossamer.codegen.ir import Graph

# To read a byte of octal PSRAM takes 3 to 4 cycles. To write it takes twice that, as the cache first fills the line.
PSRAM_CYCLES_PER_BYTE: Final = 5


def spill(graph: Graph, layout: Layout, limit_bytes: int) -> int:
    """Set the region of every storage for the least traffic in PSRAM, and return the cycles that this traffic takes."""
    places, accesses, room_bytes = layout.in_arena, _accesses(layout), limit_bytes
    while True:
        split = memory.split(buffers(places), [accesses[place] for place in places], room_bytes)
        for place, is_inner in zip(places, split.inner, strict=True):
            place.region = Region.ARENA if is_inner else Region.PSRAM
        beyond_bytes = arena_bytes(graph, layout) - limit_bytes  # which calls read behind their inputs
        if beyond_bytes <= 0 or not room_bytes:
            return split.psram_traffic_bytes * PSRAM_CYCLES_PER_BYTE
        room_bytes = max(0, room_bytes - beyond_bytes)


def _accesses(layout: Layout) -> Counter[Storage]:
    """Count how often each storage is read or written whole; a loop does that to its own storages at every turn."""
    counts: Counter[Storage] = Counter()
    loops = (*layout.loops, *layout.scans)
    turns = {tensor: loop.turns for loop in loops for tensor in loop.own}
    for number, (call, scratch) in enumerate(zip(layout.calls, layout.scratch, strict=True)):
        for tensor in (*call.inputs, *call.outputs, *call.state):
            counts[layout.of(tensor)] += turns.get(tensor, 1)
        if scratch:
            counts[scratch] += next((loop.turns for loop in loops if number in loop.calls), 1)
    return counts
