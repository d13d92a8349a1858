"""Turn a graph into a program: calls of kernels over planned memory, ready to be written as C."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from gossamer.codegen.arena import memory
from gossamer.codegen.arena.ends import Ends
from gossamer.codegen.arena.limits import INT16_OVER_LIMIT, check_flash, check_ram
from gossamer.codegen.arena.packing import arena_bytes, pack_region
from gossamer.codegen.arena.spilling import spill
from gossamer.codegen.arena.storage import Layout, Region, buffers
from gossamer.codegen.esp32s3 import placement
from gossamer.codegen.esp32s3.channels import drop_constant_channels
from gossamer.codegen.esp32s3.cores import Splitter
from gossamer.codegen.esp32s3.placement import Placement
from gossamer.codegen.ir import Graph, ModelError, OperatorError
from gossamer.codegen.lower import Call, Lowered, Table, lower_graph
from gossamer.codegen.lower.padding import fold_padding
from gossamer.codegen.passes import fold, shapes
from gossamer.codegen.passes.refusals import check_one_scale
from gossamer.codegen.rows.planner import Planner
from gossamer.codegen.vector.target import Choice, Vectorized, vectorize


class Target(StrEnum):
    """Processors that C is written for."""

    PORTABLE = "portable"
    ESP32S3 = "esp32s3"  # with its vector unit


@dataclass(frozen=True)
class Settings:
    """Say how to compile a model; the numbers of bytes are None for no limit."""

    name: str = "model"
    weight_bits: int = 8
    ram_limit_bytes: int | None = None
    flash_limit_bytes: int | None = None
    psram: bool = False
    target: Target = Target.PORTABLE
    keep_all: bool = False  # share no memory, so that every tensor can be read after the last call
    fast_bytes: int | None = 0  # of constants in the ESP32-S3's internal RAM; None for all of a small model
    cores: int = 1
    weights_file: bool = False  # the constants are loaded at run time, from wherever the application keeps them
    fixed_scales: bool = False  # other code has the ends' scales built in, so a weights file must not change them


@dataclass(frozen=True, eq=False)
class Program:
    """Hold what is written as C."""

    graph: Graph
    settings: Settings
    file: str  # that the graph came from
    layout: Layout
    arena: memory.Plan
    psram: memory.Plan
    ends: Ends | None = None  # where the caller may put inputs and outputs; None where all tensors are kept
    choices: Sequence[Choice] = ()  # what the vector unit computes, and what not
    placement: Placement = Placement()
    planner: Planner | None = None  # finds the layouts for other limits of RAM

    @property
    def calls(self) -> Sequence[Call]:
        """List the calls in order."""
        return self.layout.calls

    @property
    def flash_bytes(self) -> int:
        """Count the bytes of all constant tables; code and parameter structs are not in it."""
        return sum(size for _, _, size in self.flash_rows())

    def flash_rows(self) -> list[tuple[str, str, int]]:
        """List (owner, role, bytes) of every constant table; equal tables are written once, for their first owner."""
        rows = []
        seen: set[placement.Key] = set()
        for owner, table in self._tables():
            key = placement.key_of(table)
            if key not in seen:
                seen.add(key)
                rows.append((owner, table.role, table.values.nbytes))
        return rows

    def _tables(self) -> Iterator[tuple[str, Table]]:
        for variable in self.graph.variables:
            if variable.fill is None:
                yield variable.name, Table(variable.initial, "initial")
        for place in self.layout.storages:
            if place.region is Region.FLASH and place.tensors[0].data is not None:
                yield place.name, Table(place.tensors[0].data, "constant")
        for call in self.calls:
            for table in call.parameters.tables():
                yield call.operator.output.name, table


def compile_graph(graph: Graph, settings: Settings | None = None, file: str | None = None) -> Program:
    """Infer shapes, fold, lower, and plan the memory of a graph; `file` is where it came from, for messages.

    Raises ModelError: an operator that cannot be exported, or a limit that does not hold.
    """
    settings = settings or Settings()
    file = graph.name if file is None else file
    placement.check_fast_bytes(settings.fast_bytes)
    if settings.weights_file:
        check_one_scale(graph, "--weights-file", file)
    try:
        graph = fold.fold(shapes.infer(graph))
        if settings.weight_bits != 8:
            from gossamer.codegen.passes import subbyte

            graph = subbyte.requantize(graph, settings.weight_bits)
        lowered: Sequence[Lowered] = lower_graph(graph if settings.keep_all else fold_padding(graph))
        if settings.target is Target.ESP32S3 and not settings.keep_all:
            whole, graph = graph, drop_constant_channels(graph)
            lowered = lowered if graph is whole else lower_graph(fold_padding(graph))
    except OperatorError as refused:
        raise ModelError.of(refused, file) from refused
    if settings.target is not Target.ESP32S3:
        return _arranged(graph, settings, file, lowered, None)
    vectors = vectorize(graph, lowered)
    try:
        return _arranged(graph, settings, file, lowered, vectors)
    except ModelError:  # the portable kernels of int16 need less scratch and fewer constants
        smaller = vectors.without_int16(INT16_OVER_LIMIT)
        if not smaller.withheld:
            raise
    return _arranged(graph, settings, file, lowered, smaller)


def _arranged(
    graph: Graph, settings: Settings, file: str, lowered: Sequence[Lowered], vectors: Vectorized | None
) -> Program:
    """Arrange the calls within the limits, and plan their memory. Raises ModelError."""
    has_vectors = vectors is not None
    splitter = Splitter(graph, lowered, has_vectors=has_vectors) if settings.cores == 2 else None
    planner = Planner(graph, lowered, vectors, splitter)
    chosen = planner.whole(keep_all=settings.keep_all)
    if settings.ram_limit_bytes is not None and not settings.keep_all:
        takes_fast = has_vectors and not settings.weights_file
        asked = placement.place(chosen.layout.calls, settings.fast_bytes, 0).fast_bytes if takes_fast else 0
        limit = settings.ram_limit_bytes - asked
        chosen = planner.with_psram(max(0, limit)) if settings.psram else planner.within(limit)
    if has_vectors:
        program = _placed(graph, settings, file, chosen.layout, chosen.arena_bytes)
    else:
        program = _plan(graph, settings, file, chosen.layout)
    check_flash(program.flash_rows(), settings.flash_limit_bytes, file)
    return replace(program, choices=chosen.choices, planner=planner)


def _placed(graph: Graph, settings: Settings, file: str, layout: Layout, whole_arena_bytes: int) -> Program:
    """Plan the memory with constants in internal RAM, which count towards the limit as the arena does."""
    limit = settings.ram_limit_bytes
    free_bytes = min(placement.DATA_RAM_BYTES, placement.DATA_RAM_BYTES if limit is None else limit) - whole_arena_bytes
    placed = Placement() if settings.weights_file else placement.place(layout.calls, settings.fast_bytes, free_bytes)
    if settings.psram and limit is not None:  # tensors make room by moving to the PSRAM
        limit = max(0, limit - placed.fast_bytes)
    program = _plan(graph, replace(settings, ram_limit_bytes=limit), file, layout)
    placement.check_room(placed, program.arena.peak_bytes, settings.ram_limit_bytes)
    return replace(program, settings=settings, placement=placed)


def _plan(graph: Graph, settings: Settings, file: str, layout: Layout) -> Program:
    places = layout.in_arena
    # The planner has moved storages already, but the constants of its strips may take more RAM than it expected.
    if settings.psram and (limit := settings.ram_limit_bytes) is not None and arena_bytes(graph, layout) > limit:
        spill(graph, layout, limit)
    arena, ends = pack_region(graph, layout, Region.ARENA, with_ends=not settings.keep_all)
    psram, _ = pack_region(graph, layout, Region.PSRAM, with_ends=False)
    mine = [place for place in places if place.region is Region.ARENA]
    operators = [call.operator for call in layout.calls]
    check_ram(buffers(mine), arena, operators, settings.ram_limit_bytes, file, by_rows=bool(layout.loops))
    return Program(graph, settings, file, layout, arena, psram, ends)
