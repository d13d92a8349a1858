"""Time a linked model on several boards, and describe the result for people and for programs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, replace
from functools import partial
from typing import Any, Final

from gossamer.codegen.esp32s3.cores import Split
from gossamer.codegen.esp32s3.placement import DATA_RAM_BYTES
from gossamer.codegen.ir import shape_text
from gossamer.codegen.lower import Call, Function, Struct
from gossamer.codegen.program import Program
from gossamer.twin_emu.cycles.board import DEFAULT, Board
from gossamer.twin_emu.cycles.frame import FrameTiming
from gossamer.twin_emu.cycles.job import Job
from gossamer.twin_emu.cycles.models import Timing, time_job
from gossamer.util.processors import processors

_PORTABLE: Final = "portable C"
_LARGE_CACHE: Final = Board(cache_kb=64, line_bytes=64, code_cache_kb=32)
_COMPARED: Final = (
    DEFAULT,
    Board(flash="dio"),
    Board(line_bytes=64),
    _LARGE_CACHE,
    replace(_LARGE_CACHE, constants="psram"),
)


@dataclass(frozen=True)
class Row:
    """Hold the modelled cycles of one call of a kernel."""

    operator: int  # its index in the file
    kind: str
    shape: tuple[int, ...]  # of its output
    code: str  # "vectors", "assembly" that uses none, or "portable C"
    cores: int
    cycles: int
    waiting_cycles: int  # those that it would not take with code and constants in internal RAM


@dataclass(frozen=True, eq=False)
class Report:
    """Hold a model's timings by board, with the board in question first."""

    program: Program
    board: Board
    timings: Mapping[Board, Timing]
    cycles_without_preload: int | None = None  # on that board, if constants are preloaded
    cycles_with_input_in_psram: int | None = None  # on that board, if internal RAM is scarce
    frame: FrameTiming | None = None  # on that board, with --camera

    @property
    def input_bytes(self) -> int:
        """Count the bytes of all inputs."""
        return sum(tensor.bytes for tensor in self.program.graph.inputs)

    @property
    def cycles(self) -> int:
        """Return the cycles of a repeated invocation with QIO flash and a 32 KB cache, whatever the board is."""
        return self.timings[DEFAULT].counts.cycles

    @property
    def in_ram(self) -> Timing:
        """Return the timing without flash."""
        return self.timings[_in_ram(self.board)]

    def rows(self) -> list[Row]:
        """List every call in order."""
        return [
            Row(
                layer.call.operator.index,
                layer.call.operator.kind,
                layer.call.operator.output.shape,
                _code(layer.call),
                2 if isinstance(layer.call, Split) else 1,
                layer.counts.cycles,
                max(0, layer.counts.cycles - fast.counts.cycles),
            )
            for layer, fast in zip(self.timings[self.board].layers, self.in_ram.layers, strict=True)
        ]

    def lines(self) -> Iterator[str]:
        """Say how long an invocation takes, where the time goes, and what other settings would change."""
        board, own = self.board, self.timings[self.board]
        how = "estimated for two cores" if self.program.settings.cores == 2 else "modelled"
        yield f"{'time':<10}{_ms(board, own.counts.cycles)} at {board.clock_mhz} MHz, {how}: {self._named(board)}"
        yield f"{'':<10}{_ms(board, own.cold.cycles)} with empty caches"
        if self.cycles_without_preload is not None:
            yield f"{'':<10}{_ms(board, self.cycles_without_preload)} without the preload of constants"
        if self.cycles_with_input_in_psram is not None:
            yield f"{'':<10}{_ms(board, self.cycles_with_input_in_psram)} with the input in {board.psram} PSRAM"
        for other, timing in self.timings.items():
            if other != board:
                clock = f" at {other.clock_mhz} MHz" * (other.clock_mhz != board.clock_mhz)
                yield f"{'':<10}{_ms(other, timing.counts.cycles)}{clock} with {self._named(other)}"
        if self.frame:
            yield from self._frame_lines(self.frame)
        rows, total = self.rows(), own.counts.cycles
        width = max((len(row.kind) for row in rows), default=0) + 6
        yield f"{'operator':<{width}} {'output':<16}{'code':<18}{'cycles':>12}{'share':>8}{'flash wait':>12}"
        for row in rows:
            code = row.code + ", 2 cores" * (row.cores == 2)
            name = f"{row.operator if row.operator >= 0 else '':>4} {row.kind}"
            numbers = f"{row.cycles:>12,}{row.cycles / total:>8.1%}{row.waiting_cycles:>12,}"
            yield f"{name:<{width}} {shape_text(row.shape):<15} {code:<18}{numbers}"
        between = total - sum(row.cycles for row in rows)
        portable = sum(row.cycles for row in rows if row.code == _PORTABLE)
        for name, cycles in (("between operators", between), ("total", total), ("of which portable C", portable)):
            yield f"{'':<5}{name:<{width + 30}}{cycles:>12,}{cycles / total:>8.1%}"
        yield from self._caveats()

    def _whole_frame(self, frame: FrameTiming) -> tuple[int, int]:
        """Count the cycles from a frame in internal RAM to the answer, and from one in PSRAM.

        A frame in PSRAM passes through the data cache, so the model then finds none of its constants there.
        """
        model, boxes = self.timings[self.board], frame.boxes_cycles or 0
        return frame.read_cycles + model.counts.cycles + boxes, frame.read_cycles_from_psram + model.cold.cycles + boxes

    def _frame_lines(self, frame: FrameTiming) -> Iterator[str]:
        board = self.board
        from_ram, from_psram = self._whole_frame(frame)
        answer = "the output" if frame.boxes_cycles is None else "boxes"
        parts = f"{_ms(board, frame.read_cycles).strip()} to read it"
        if frame.boxes_cycles is not None:
            parts += f" and {_ms(board, frame.boxes_cycles).strip()} to decode"
        yield f"{'frame':<10}{_ms(board, from_ram)} from a frame of {frame.source} to {answer}, with {parts}"
        slower = f"{_ms(board, frame.read_cycles_from_psram).strip()} to read it"
        yield f"{'':<10}{_ms(board, from_psram)} from such a frame in {board.psram} PSRAM, with {slower}"

    def _frame_values(self, frame: FrameTiming) -> dict[str, Any]:
        from_ram, from_psram = self._whole_frame(frame)
        return asdict(frame) | {"cycles": from_ram, "cycles_from_psram": from_psram}

    def _caveats(self) -> Iterator[str]:
        yield (
            f"The input of {self.input_bytes:,} bytes is assumed to lie in internal RAM; "
            f"the model then needs {_ram_bytes(self.program):,} bytes there."
        )
        if self.program.arena.peak_bytes > DATA_RAM_BYTES:
            yield "The arena does not fit into internal RAM, so these times are too short: add --psram and --ram-limit."
        yield "No board has confirmed these times; expect an error of about 10 %. `gossamer board bench` measures them."
        if self.cycles_without_preload is not None:
            yield "The gain from the preload rests on untested assumptions: plan with the time without it."

    def _named(self, board: Board) -> str:
        return f"{board}, tensors in {board.psram} PSRAM" if self.program.psram.peak_bytes else str(board)

    def values(self) -> dict[str, Any]:
        """Return the same for JSON."""
        return {
            "model": self.program.file,
            "modelled": True,
            "cores": self.program.settings.cores,
            "input_bytes": self.input_bytes,
            "cycles_without_preload": self.cycles_without_preload,
            "cycles_with_input_in_psram": self.cycles_with_input_in_psram,
            "frame": self._frame_values(self.frame) if self.frame else None,
            "boards": [
                {
                    **asdict(board),
                    "cycles": timing.counts.cycles,
                    "cold_cycles": timing.cold.cycles,
                    "ms": board.ms(timing.counts.cycles),
                }
                for board, timing in self.timings.items()
            ],
            "operators": [asdict(row) for row in self.rows()],
        }


def report(job: Job, board: Board, invocations: int) -> Report:
    """Time the first invocations of a job. Raises ToolchainError."""
    boards = list(dict.fromkeys([board, *_COMPARED, _in_ram(board)]))
    program = job.program
    timed = partial(time_job, job, invocations=invocations, second_core=program.settings.cores == 2)
    is_scarce = program.settings.psram or _ram_bytes(program) > DATA_RAM_BYTES
    with ThreadPoolExecutor(processors()) as pool:
        plain = pool.submit(timed, board, preloads=False) if program.placement.preloads else None
        moved = pool.submit(timed, board, inputs_in_psram=True) if is_scarce else None
        timings = dict(zip(boards, pool.map(timed, boards), strict=True))
        without_preload = plain.result().counts.cycles if plain else None
        with_input_in_psram = moved.result().counts.cycles if moved else None
    return Report(program, board, timings, without_preload, with_input_in_psram)


def _ram_bytes(program: Program) -> int:
    """Count the arena with inputs and outputs in it, and the constants in internal RAM."""
    return (program.ends.size_bytes if program.ends else program.arena.peak_bytes) + program.placement.fast_bytes


def _code(call: Call) -> str:
    texts = [routine.text for routine in _routines(call.parameters)]
    return "vectors" if any(" ee." in text for text in texts) else "assembly" if texts else _PORTABLE


def _routines(struct: Struct) -> Iterator[Function]:
    for field in struct.fields.values():
        if isinstance(field, Function):
            yield field
        elif isinstance(field, list):
            for inner in field:
                yield from _routines(inner)


def _in_ram(board: Board) -> Board:
    return replace(board, constants="ram")


def _ms(board: Board, cycles: int) -> str:
    ms = board.ms(cycles)
    return f"{ms:>11,.{3 if ms < 1 else 2 if ms < 100 else 0}f} ms"
