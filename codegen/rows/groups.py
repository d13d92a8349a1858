"""List the groups that a model could run row by row, and choose the fastest that keep it within a limit of RAM.

RAM here is the sum of what is alive at once; packing may need a little more. Cycles are rough estimates of what a
group adds on the ESP32-S3. They rank the groups for the portable C too, whose kernels take so long that any will do.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.codegen.arena.buffers import round_up
from gossamer.codegen.arena.storage import Layout, Region
from gossamer.codegen.ir import Tensor
from gossamer.codegen.lower import Call
from gossamer.codegen.rows.schedule import Schedule, Stage, row_bytes, schedule
from gossamer.codegen.rows.strips import has_windows

_LAYERS_MOST: Final = 24  # of a group
_FACTORS: Final = (1, 2, 3, 4, 6, 8, 12, 16)  # rows of the lowest image per step
_ALIGN: Final = 16
# Cycles to set a strip up, to call a kernel for a row or a block of rows, and to enter one of its routines.
_STRIP_CYCLES, _BLOCK_CYCLES, _PART_CYCLES = 250, 90, 40
_COPIED_BYTES_PER_CYCLE: Final = 7
# With more constants than the default data cache of 32 KB keeps, a group reads them from flash again at every step.
_CACHED_BYTES, _FLASH_CYCLES_PER_BYTE = 26 << 10, 8

StripCall = Callable[[int, int], Call]
"""Return the call of some number with the scratch to compute so many rows at a time."""

Surcharge = Callable[[range, int], int | None]
"""Return the further cycles of a call or a group that needs so many bytes of RAM, or None if it cannot have them."""


@dataclass(frozen=True, eq=False)
class Group:
    """Describe calls that run in one loop."""

    calls: range
    schedule: Schedule
    ram_bytes: int
    cycles: int


class Candidates:
    """Hold every group of a model. `layout` is that of its whole layers; `stages` are by the number of the call."""

    def __init__(self, layout: Layout, stages: Mapping[int, Stage], strip_call: StripCall) -> None:
        self.layout, self._stages, self._strip_call = layout, stages, strip_call
        self._loads = layout.loads()
        self._made = {tensor: number for number, call in enumerate(layout.calls) for tensor in call.outputs}
        self._constants = [sum(table.values.nbytes for table in call.parameters.tables()) for call in layout.calls]
        self._ending: list[list[Group]] = [[] for _ in layout.calls]  # by their last call
        for first in stages:
            for last in itertools.takewhile(stages.__contains__, range(first + 1, first + _LAYERS_MOST)):
                self._ending[last] += self._groups(range(first, last + 1))

    @property
    def least_bytes(self) -> int:
        """Return the lowest limit for which `fastest` finds groups."""
        least = [0]  # for the calls before each
        for load, groups in zip(self._loads, self._ending, strict=True):
            grouped = (max(least[group.calls.start], group.ram_bytes) for group in groups)
            least.append(min([max(least[-1], load), *grouped]))
        return least[-1]

    def fastest(self, limit_bytes: int) -> list[Group] | None:
        """Choose groups with the fewest cycles, such that they and all other calls keep to the limit."""
        return self.cheapest(lambda _, ram_bytes: 0 if ram_bytes <= limit_bytes else None)

    def cheapest(self, surcharge: Surcharge) -> list[Group] | None:
        """Choose groups with the fewest cycles, counting a surcharge on them and on all other calls."""
        best: dict[int, tuple[int, list[Group]]] = {0: (0, [])}  # for the calls before each
        for number, (load, groups) in enumerate(zip(self._loads, self._ending, strict=True)):
            ways = []
            if number in best and (more := surcharge(range(number, number + 1), load)) is not None:
                ways.append((best[number][0] + more, best[number][1]))
            for group in groups:
                before = best.get(group.calls.start)
                if before and (more := surcharge(group.calls, group.ram_bytes)) is not None:
                    ways.append((before[0] + group.cycles + more, [*before[1], group]))
            if ways:
                best[number + 1] = min(ways, key=lambda way: way[0])
        return best[len(self._loads)][1] if len(self._loads) in best else None

    def ram_bytes(self, groups: Sequence[Group]) -> int:
        """Return the lowest limit that a choice of groups keeps to."""
        grouped = {number: group.ram_bytes for group in groups for number in group.calls}
        return max((grouped.get(number, load) for number, load in enumerate(self._loads)), default=0)

    def held(self, calls: range) -> dict[Tensor, int]:
        """Return the bytes of the state, and of the whole tensors that a group reads, writes or passes by."""
        layout = self.layout
        state = {place.tensors[0]: place.size_bytes for place in layout.storages if place.persistent}
        tensors = {
            tensor: tensor.bytes
            for tensor, made in self._made.items()
            if made < calls.stop
            and layout.last_use(tensor) >= (calls.stop if made in calls else calls.start)
            and layout.of(tensor).region is Region.ARENA
            and not layout.of(tensor).persistent
        }
        return {tensor: round_up(size, _ALIGN) for tensor, size in (state | tensors).items()}

    def _groups(self, calls: range) -> Iterator[Group]:
        layout, stages = self.layout, [self._stages[number] for number in calls]
        for number, stage in zip(calls, stages, strict=True):
            own = [tensor for tensor in layout.calls[number].inputs if self._made.get(layout.root(tensor), -1) in calls]
            if any(tensor not in stage.sources or tensor not in self._made for tensor in own):
                return  # one is needed whole, or is reshaped
        stored = {stage.output for stage in stages if layout.last_use(stage.output) not in calls}
        found = schedule(stages, stored)
        if found is None:
            return
        around, whole = sum(self.held(calls).values()), max(self._loads[calls.start : calls.stop])
        for factor in _FACTORS:
            faster = found.times(factor)
            lean, roomy = (self._group(calls, faster, around, is_roomy) for is_roomy in (False, True))
            if lean.ram_bytes >= whole:
                return
            yield from (lean, roomy)

    def _group(self, calls: range, found: Schedule, around_bytes: int, is_roomy: bool) -> Group:
        """Estimate a group whose kernels have scratch for a whole strip if it `is_roomy`, and else for one row."""
        steps, cycles, most = len(found.steps), 0, 0
        passing: dict[Tensor, int] = {}  # line buffers that keep nothing for the next step, and so share memory
        for number in calls:
            stage = self._stages[number]
            pace, size = found.paces[stage.output], row_bytes(stage.output)
            if pace.kept:
                around_bytes += round_up((pace.kept + pace.per_step) * size, _ALIGN)
                cycles += steps * pace.kept * size // _COPIED_BYTES_PER_CYCLE
            elif pace.kept == 0:
                passing[stage.output] = round_up(pace.per_step * size, _ALIGN)
            call = self._strip_call(number, pace.per_step if is_roomy else 1)
            alive = sum(size for tensor, size in passing.items() if self.layout.last_use(tensor) >= number)
            most = max(most, alive + round_up(call.scratch_bytes, _ALIGN))
            cycles += _cycles(call, stage, pace.per_step, is_roomy)
        constants = sum(self._constants[calls.start : calls.stop])
        if constants > _CACHED_BYTES:
            cycles += (steps - 1) * constants * _FLASH_CYCLES_PER_BYTE
        return Group(calls, found, around_bytes + most, cycles)


def _cycles(call: Call, stage: Stage, per_step: int, is_roomy: bool) -> int:
    """Estimate what a layer takes in strips beyond what it takes whole."""
    rows = stage.output.shape[1]
    strips = -(-rows // per_step)
    if not has_windows(call.operator):
        return rows * _BLOCK_CYCLES
    if call.parameters.ctype != "gs_q8_vector_t":
        return strips * _STRIP_CYCLES
    parts, band_row = call.parameters.number("part_count"), call.parameters.number("band_row_bytes")
    blocks = rows if (band_row or call.parameters.fields["gather"]) and not is_roomy else strips
    # Each block copies again the rows that it shares with the one before, and each strip clears the band.
    copied = blocks * max(0, stage.reach - stage.stride) * band_row + strips * call.parameters.number("band_bytes") // 2
    return strips * _STRIP_CYCLES + blocks * (_BLOCK_CYCLES + parts * _PART_CYCLES) + copied // _COPIED_BYTES_PER_CYCLE
