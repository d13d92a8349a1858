"""Lay a model out: as fast as it runs, or within a limit of RAM by running groups of its layers row by row."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property, partial
from typing import Final

from gossamer.codegen.arena.overlap import overlapping, shrinking
from gossamer.codegen.arena.packing import arena_bytes
from gossamer.codegen.arena.spilling import spill
from gossamer.codegen.arena.storage import Layout, Loop, Region, Storage, lay_out
from gossamer.codegen.esp32s3.cores import Splitter
from gossamer.codegen.ir import Graph, Operator, Tensor
from gossamer.codegen.lower import Alias, Call, Lowered
from gossamer.codegen.rows.groups import Candidates, Group
from gossamer.codegen.rows.psram import Traffic
from gossamer.codegen.rows.strips import Strip, StripMaker, line_buffers, stage_of
from gossamer.codegen.vector.places import Layer
from gossamer.codegen.vector.target import Choice, Vectorized, _callers

_SCRATCH_EIGHTHS: Final = (8, 6, 4, 0)  # of what is free, to try one after the other
_TRIES: Final = 6  # with ever lower limits, where the groups that were chosen cannot be packed
_ANY_BYTES: Final = 1 << 30


@dataclass(frozen=True, eq=False)
class Arrangement:
    """Hold a layout, and what it costs."""

    layout: Layout
    arena_bytes: int
    cycles: int  # that its groups and its traffic in PSRAM are estimated to add on the ESP32-S3
    choices: Sequence[Choice]


class Planner:
    """Lay one model out for any limit. `vectors` is None for the portable C, and `splitter` for one core."""

    def __init__(
        self, graph: Graph, lowered: Sequence[Lowered], vectors: Vectorized | None, splitter: Splitter | None
    ) -> None:
        self._graph, self._lowered, self._vectors, self._splitter = graph, lowered, vectors, splitter
        self._steps = vectors or Vectorized(lowered, {}, [])
        self._portable = [step for step in lowered if isinstance(step, Call)]
        self._aliases = [step for step in lowered if isinstance(step, Alias)]
        self._lean = self._whole_calls([0] * len(self._portable))  # with the least scratch

    def whole(self, *, keep_all: bool = False) -> Arrangement:
        """Run one layer after the other, with as much scratch as leaves the arena as small as the portable C's."""
        return self._whole(keep_all=True) if keep_all else self._fastest

    def within(self, limit_bytes: int) -> Arrangement:
        """Return the fastest arrangement that is found within a limit, or else the smallest."""
        if self._fastest.arena_bytes <= limit_bytes:
            return self._fastest
        sum_bytes = limit_bytes
        for _ in range(_TRIES):
            groups = self._candidates.fastest(sum_bytes)
            if groups is None:
                break
            found = self._grouped(groups, limit_bytes)
            if found.arena_bytes <= limit_bytes:
                return found
            sum_bytes = self._candidates.ram_bytes(groups) - 1
        return self.smallest

    def with_psram(self, limit_bytes: int) -> Arrangement:
        """Return the fastest arrangement that is found within a limit if storages may move to PSRAM, and move them."""
        best = self._fastest
        if best.arena_bytes <= limit_bytes:
            return best
        # A strip with another kernel than its layer's would be slower, and builds would need other files for it.
        alike = [number for number, maker in self._makers.items() if maker.kernel == self._lean[number].kernel]
        candidates, cycles = self._candidates_of(alike), spill(self._graph, best.layout, limit_bytes)
        best = replace(best, arena_bytes=arena_bytes(self._graph, best.layout), cycles=cycles)
        moved: set[Tensor] = set()
        earlier: list[Group] = []
        for _ in range(2):
            groups = candidates.cheapest(partial(self._surcharge, Traffic(candidates, limit_bytes, moved)))
            if not groups or groups == earlier:
                break
            found, earlier = self._spilled(groups, limit_bytes), groups
            moved = {tensor for place in _outside(found.layout) for tensor in place.tensors}
            best = min(best, found, key=lambda each: each.cycles)
        return best

    @cached_property
    def smallest(self) -> Arrangement:
        """Return the arrangement with the smallest arena that is found."""
        groups = self._candidates.fastest(self._candidates.least_bytes)
        assert groups is not None
        return min(self._fastest, self._grouped(groups, 0), key=lambda found: found.arena_bytes)

    @cached_property
    def _fastest(self) -> Arrangement:
        return self._whole(keep_all=False)

    def _whole(self, *, keep_all: bool) -> Arrangement:
        # Both halves of a layer that is split between the cores run at once, so it cannot run in place.
        is_apart = keep_all or self._splitter is not None
        overlapped = frozenset() if is_apart else shrinking(self._graph, [*self._lean, *self._aliases])
        portable = lay_out(self._graph, self._lowered, keep_all=keep_all, overlapped=overlapped)
        peak = arena_bytes(self._graph, portable)
        if self._vectors is None and self._splitter is None:
            return Arrangement(portable, peak, 0, ())
        free = [peak - load if self._vectors else 0 for load in portable.loads(with_scratch=False)]
        found = []
        for eighths in _SCRATCH_EIGHTHS:
            limits = [size * eighths // 8 for size in free]
            steps = self._steps.within(limits)
            steps = self._splitter.within(steps, limits) if self._splitter else steps
            layout = lay_out(self._graph, steps, keep_all=keep_all, overlapped=overlapped)
            found.append(Arrangement(layout, arena_bytes(self._graph, layout), 0, self._steps.choices))
            if found[-1].arena_bytes <= peak:
                break
        return min(found, key=lambda each: each.arena_bytes)

    @cached_property
    def _makers(self) -> dict[int, StripMaker]:
        """Return what lowers each call that can run in a group, by its number."""
        layout = self._fastest.layout
        unaligned = _callers(self._graph, self._lowered) if self._vectors else None
        return {
            number: StripMaker(call, stage, None if call.operator in self._steps.withheld else unaligned)
            for number, call in enumerate(self._portable)
            # A variable's new value may be written over its old one, which an earlier layer of the loop still reads.
            if (stage := stage_of(call)) and not any(layout.of(source).persistent for source in _computed(call))
        }

    @cached_property
    def _candidates(self) -> Candidates:
        return self._candidates_of(self._makers)

    def _candidates_of(self, numbers: Iterable[int]) -> Candidates:
        steps: list[Lowered] = [*self._lean, *self._aliases]
        layout = lay_out(self._graph, steps, overlapped=overlapping(self._graph, steps, 0))
        stages = {number: self._makers[number].stage for number in numbers}
        return Candidates(layout, stages, cache(self._strip_call))

    def _grouped(self, groups: Sequence[Group], limit_bytes: int) -> Arrangement:
        """Lay groups out, and give the kernels as much scratch as the limit leaves."""
        lean, overlapped = self._lean_layout(groups, limit_bytes)
        free = [limit_bytes - load for load in lean.loads(with_scratch=False)]
        for eighths in _SCRATCH_EIGHTHS if limit_bytes else (0,):
            layout = self._layout(groups, [max(0, size) * eighths // 8 for size in free], overlapped)
            if (size := arena_bytes(self._graph, layout)) <= limit_bytes:
                break
        return Arrangement(layout, size, sum(group.cycles for group in groups), self._choices(groups))

    def _spilled(self, groups: Sequence[Group], limit_bytes: int) -> Arrangement:
        """Lay groups out, move to PSRAM what the limit requires, and give the kernels the room that is left."""
        lean, overlapped = self._lean_layout(groups, limit_bytes)
        cycles = spill(self._graph, lean, limit_bytes)
        cycles += sum(group.cycles + self._lost_cycles(group.calls) for group in groups)
        free = [limit_bytes - load for load in lean.loads(with_scratch=False, regions=[Region.ARENA])]
        for eighths in _SCRATCH_EIGHTHS:
            layout = self._layout(groups, [size * eighths // 8 for size in free], overlapped)
            for place, same in zip((*layout.storages, *layout.scratch), (*lean.storages, *lean.scratch), strict=True):
                if place and same:
                    place.region = same.region
            if (size := arena_bytes(self._graph, layout)) <= limit_bytes:
                return Arrangement(layout, size, cycles, self._choices(groups))
        return Arrangement(lean, arena_bytes(self._graph, lean), cycles, self._choices(groups))

    def _surcharge(self, traffic: Traffic, calls: range, ram_bytes: int) -> int | None:
        cycles = traffic.cycles(calls, ram_bytes)
        return cycles if cycles is None or len(calls) == 1 else cycles + self._lost_cycles(calls)

    def _lost_cycles(self, calls: range) -> int:
        """Estimate what a group loses because it runs on one core."""
        splitter = self._splitter
        return sum(splitter.saved_cycles(self._lean[number].operator) for number in calls) if splitter else 0

    def _lean_layout(self, groups: Sequence[Group], limit_bytes: int) -> tuple[Layout, frozenset[Operator]]:
        """Lay groups out with the least scratch; also return the layers that run in place."""
        calls, loops = self._calls(groups, [0] * len(self._lean))
        # A layer that runs in place cannot be split between the cores, so it does that only where it must.
        overlapped = overlapping(self._graph, [*calls, *self._aliases], limit_bytes if self._splitter else 0, loops)
        return lay_out(self._graph, [*calls, *self._aliases], overlapped=overlapped, loops=loops), overlapped

    def _layout(self, groups: Sequence[Group], limits: Sequence[int], overlapped: frozenset[Operator]) -> Layout:
        """Lay groups out with at most so much scratch for each call."""
        calls, loops = self._calls(groups, limits)
        calls = self._split(calls, limits, overlapped)
        return lay_out(self._graph, [*calls, *self._aliases], overlapped=overlapped, loops=loops)

    def _calls(self, groups: Sequence[Group], limits: Sequence[int]) -> tuple[list[Call], list[Loop]]:
        calls, loops = self._whole_calls(limits), []
        for group in groups:
            buffers = line_buffers(group.schedule)
            has_copy = any(self._makers[number].is_vector_layer for number in group.calls)
            for number in group.calls:
                calls[number] = self._makers[number].strip(group.schedule, buffers, limits[number], has_copy)
            passing = frozenset(buffer for image, buffer in buffers.items() if not group.schedule.paces[image].kept)
            loops.append(Loop(group.calls, len(group.schedule.steps), frozenset(buffers.values()), passing))
        return calls, loops

    def _whole_calls(self, limits: Sequence[int]) -> list[Call]:
        return [step for step in self._steps.within(limits) if isinstance(step, Call)]

    def _strip_call(self, number: int, rows: int) -> Call:
        sized = self._steps.sized.get(id(self._lean[number].operator))
        return replace(sized, strip_rows=rows)(_ANY_BYTES) if isinstance(sized, Layer) else self._lean[number]

    def _split(self, calls: list[Call], limits: Sequence[int], overlapped: frozenset[Operator]) -> list[Call]:
        """Split the whole layers between the cores, where the scratch of both halves fits."""
        if self._splitter is None:
            return calls
        found = []
        for call, limit in zip(calls, limits, strict=True):
            is_free = not isinstance(call, Strip) and call.operator not in overlapped
            halves = self._splitter.split(call, limit) if is_free else call
            found.append(halves if halves.scratch_bytes <= limit else call)
        return found

    def _choices(self, groups: Sequence[Group]) -> list[Choice]:
        makers = {self._lean[number].operator: self._makers[number] for group in groups for number in group.calls}
        whole = {choice.operator: [choice] for choice in self._steps.choices}
        found = {**whole, **{operator: maker.choices for operator, maker in makers.items() if maker.choices}}
        return [choice for call in self._lean for choice in found.get(call.operator, [])]


def _outside(layout: Layout) -> list[Storage]:
    return [place for place in layout.storages if place.region is Region.PSRAM]


def _computed(call: Call) -> list[Tensor]:
    return [tensor for tensor in call.inputs if tensor.data is None]
