"""Lower copies (TRANSPOSE, slices, PAD, enlargements), concatenations and shifts of a state to routines.

A layer has a routine for buffers that begin at multiples of 16, and one for buffers that begin anywhere. Both have
their loops built in.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.vector.assembly import NoKernelError, Routine, fill
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.places import Ends, Sized
from gossamer.codegen.vector.scalars import InlineRoutine, borrowed, repeated

_SCALARS: Final = {1: ("l8ui", "s8i"), 2: ("l16ui", "s16i"), 4: ("l32i", "s32i")}
_VECTORS: Final = {8: "l.64", 16: "128"}
_PIECES_MOST: Final = 32  # of a run that is copied without a loop; a run that aligns itself takes about as long
_ABREAST: Final = 4  # pieces that are loaded before they are stored
_TILE: Final = 8  # columns that are transposed at a time


class Loop(NamedTuple):
    """Hold a count, and the steps of the source and the destination in bytes."""

    times: int
    in_step: int
    out_step: int


@dataclass
class _Pointer:
    """Track an address as a register plus a constant, which is added only when an instruction cannot encode it."""

    routine: Routine
    register: str
    pending: int = 0

    def settle(self) -> str:
        self.routine.add(self.register, self.pending)
        self.pending = 0
        return self.register

    def access(self, is_store: bool, value: str, size: int, half: str = "l") -> None:
        """Load or store `size` bytes here, and move past them."""
        if size in _VECTORS:
            form = _VECTORS[size].replace("l.", f"{half}.")
            self.routine.op(f"ee.v{'st' if is_store else 'ld'}.{form}.ip", value, self.settle(), size)
            return
        if self.pending not in range(0, 256 * size, size):
            self.settle()
        self.routine.op(_SCALARS[size][is_store], value, self.register, self.pending)
        self.pending += size


def move(r: Routine, to: str, source: str, loops: Sequence[Loop], run: int, alignment: int) -> None:
    """Copy runs of bytes in nested loops, in ascending order within a run. Both registers keep their values.

    Both addresses are multiples of `alignment`. Up to 16 bytes after a run may be read.
    """
    loops = [loop for loop in loops if loop.times > 1]
    into, out_of = _Pointer(r, to), _Pointer(r, source)
    rows = _tile_rows(loops, run, alignment)
    if rows:
        *loops, across, down = loops
        loops += [
            Loop(across.times // _TILE, _TILE, _TILE * across.out_step),
            Loop(down.times // rows, rows * down.in_step, rows),
        ]
    unit = math.gcd(alignment, *(step for loop in loops for step in loop[1:]))
    # A short innermost loop over single pieces would spend most of its time on starting.
    inner = (
        loops.pop() if not rows and loops and loops[-1].times * len(_pieces(run, unit)) <= _ABREAST else Loop(1, 0, 0)
    )
    with ExitStack() as stack:
        for loop in loops:
            stack.callback(_leave, into, out_of, -loop.times * loop.out_step, -loop.times * loop.in_step, False)
            stack.enter_context(repeated(r, loop.times))
            stack.callback(_leave, into, out_of, loop.out_step, loop.in_step, True)
        if rows:
            _transpose_tile(into, out_of, rows, down.in_step, across.out_step)
        else:
            _copy_runs(into, out_of, run, unit, inner)
    _leave(into, out_of, 0, 0, True)


def _leave(into: _Pointer, out_of: _Pointer, out_step: int, in_step: int, settles: bool) -> None:
    for pointer, step in (into, out_step), (out_of, in_step):
        pointer.pending += step
        if settles:
            pointer.settle()


def _pieces(run: int, unit: int) -> list[int]:
    """Cut a run into the largest aligned pieces."""
    return [unit] * (run // unit) + [size for size in (8, 4, 2, 1) if run % unit & size]


def _copy_runs(into: _Pointer, out_of: _Pointer, run: int, unit: int, inner: Loop) -> None:
    """Copy the runs of a short loop, and leave the pointers where they were."""
    r, done = into.routine, 0
    if len(_pieces(run, unit)) > _PIECES_MOST:
        if unit < LANES:
            _copy_unaligned(r, into.register, out_of.register, run)
            _leave(into, out_of, -run, -run, False)
            return
        done = run // (2 * LANES) * 2 * LANES
        with repeated(r, done // (2 * LANES)):
            _copy_pieces(into, out_of, [(LANES, 0, 0), (LANES, LANES, LANES)])
            _leave(into, out_of, 2 * LANES, 2 * LANES, True)
        _leave(into, out_of, -done, -done, False)
    sizes = _pieces(run - done, unit)
    places = [(size, done + sum(sizes[:number])) for number, size in enumerate(sizes)]
    pieces = [
        (size, at + i * inner.in_step, at + i * inner.out_step) for i in range(inner.times) for size, at in places
    ]
    for first in range(0, len(pieces), _ABREAST):
        _copy_pieces(into, out_of, pieces[first : first + _ABREAST])


def _copy_pieces(into: _Pointer, out_of: _Pointer, pieces: Sequence[tuple[int, int, int]]) -> None:
    """Load pieces, given as (size, source offset, destination offset), and then store them."""
    with borrowed(into.routine, sum(size in _SCALARS for size, _, _ in pieces)) as scalars:
        names = iter(scalars)
        values = [next(names) if size in _SCALARS else f"q{number}" for number, (size, _, _) in enumerate(pieces)]
        for is_store, pointer in (False, out_of), (True, into):
            for value, (size, *offsets) in zip(values, pieces, strict=True):
                pointer.pending += offsets[is_store]
                pointer.access(is_store, value, size)
                pointer.pending -= offsets[is_store] + size


def _copy_unaligned(r: Routine, to: str, source: str, run: int) -> None:
    """Copy bytes until the destination is aligned, then vectors, then the last bytes; both registers advance."""

    def copy_bytes(count: str, byte: str) -> None:
        with r.loop(count):  # a hardware loop, which a count of 0 skips
            r.ops(f"l8ui {byte}, {source}, 0", f"addi {source}, {source}, 1")
            r.ops(f"s8i {byte}, {to}, 0", f"addi {to}, {to}, 1")

    with borrowed(r, 3) as (count, left, byte):
        r.load(left, run)
        r.ops(f"neg {count}, {to}", f"extui {count}, {count}, 0, 4", f"sub {left}, {left}, {count}")
        copy_bytes(count, byte)
        r.ops(f"srli {count}, {left}, 4", f"extui {left}, {left}, 0, 4", f"ee.ld.128.usar.ip q0, {source}, 16")
        with r.loop(count):
            r.ops(f"ee.vld.128.ip q1, {source}, 16", "ee.src.q.qup q2, q0, q1", f"ee.vst.128.ip q2, {to}, 16")
        r.op("addi", source, source, -LANES)
        copy_bytes(left, byte)


def _tile_rows(loops: Sequence[Loop], run: int, alignment: int) -> int:
    """Return how many rows make a tile if the last two loops transpose bytes in aligned groups of eight, else 0."""
    if run != 1 or len(loops) < 2 or alignment % _TILE:
        return 0
    *outer, across, down = loops
    rows = min(down.times, _TILE)
    steps = [across.times, down.in_step, *(step for loop in outer for step in loop[1:])]
    fits = across.out_step == rows if rows in (2, 4) else not (down.times % _TILE or across.out_step % _TILE)
    return rows if fits and across.in_step == down.out_step == 1 and not any(step % _TILE for step in steps) else 0


def _transpose_tile(into: _Pointer, out_of: _Pointer, rows: int, in_step: int, out_step: int) -> None:
    """Transpose 2, 4 or 8 rows of eight bytes."""

    def interleaved(vectors: Sequence[str]) -> list[str]:
        if len(vectors) == 1:
            return [*vectors]
        pairs = list(zip(interleaved(vectors[::2]), interleaved(vectors[1::2]), strict=True))
        into.routine.ops(*(f"ee.vzip.8 {even}, {odd}" for even, odd in pairs))
        return [vector for pair in pairs for vector in pair][: len(vectors) // 2]

    vectors = [f"q{row}" for row in range(rows)]
    for vector in vectors:
        out_of.access(False, vector, _TILE)
        out_of.pending += in_step - _TILE
    step = out_step if rows == _TILE else _TILE
    for vector in interleaved(vectors):
        for half in "lh":
            into.access(True, vector, _TILE, half)
            into.pending += step - _TILE
    _leave(into, out_of, -rows * step, -rows * in_step, False)


@dataclass(frozen=True)
class _Part:
    """Say what is copied from one input."""

    loops: Sequence[Loop]
    run: int
    in_start: int = 0
    out_start: int = 0


def lower_copy(call: Call, ends: Ends) -> Sized:
    """Write the routines of a `gs_q8_copy`. Raises NoKernelError."""
    given = call.parameters
    loops = [Loop(*loop) for loop in zip(*map(given.numbers, ("counts", "in_steps", "out_steps")), strict=True)]
    part = _Part(loops, *map(given.number, ("run_bytes", "in_start", "out_start")))
    fields: dict[str, Field] = {}
    if "fill" in given.fields:
        filling = InlineRoutine("gs_q8_vector_fill_fn")
        filling.lines = fill().lines
        fields = {"fill": filling, "fill_bytes": given.number("fill_bytes"), "byte": given.number("fill")}
    return _call(call, "gs_q8_vector_copy", [part], ends.source_aligned and ends.output_aligned, fields)


def lower_enlargement(call: Call, ends: Ends) -> Sized:
    """Write the routines of a RESIZE_NEAREST_NEIGHBOR as a copy that repeats pixels. Raises NoKernelError."""
    given = call.parameters
    _, height, width, _ = call.inputs[0].shape
    pixel = given.number("pixel_bytes")
    out_row = given.number("width") * pixel
    loops = [Loop(given.number("images"), given.number("image_bytes"), given.number("height") * out_row)]
    for name, size, in_step, out_step in ("rows", height, width * pixel, out_row), ("columns", width, pixel, pixel):
        offsets = given.fields[name]
        assert isinstance(offsets, Table)
        times = offsets.values.size // size
        if offsets.values.tolist() != [index * in_step for index in range(size) for _ in range(times)]:
            raise NoKernelError(f"it does not repeat all {name} equally often")
        loops += [Loop(size, in_step, times * out_step), Loop(times, 0, out_step)]
    return _call(call, "gs_q8_vector_copy", [_Part(loops, pixel)], ends.source_aligned and ends.output_aligned, {})


def lower_join(call: Call, _: Ends) -> Sized:
    """Write the routines of a `gs_q8_join`. Raises NoKernelError."""
    rows, runs = call.parameters.number("rows"), call.parameters.numbers("run_bytes")
    parts = [_Part([Loop(rows, run, sum(runs))], run, 0, sum(runs[:at])) for at, run in enumerate(runs) if run]
    return _call(call, "gs_q8_vector_join", parts, False, {})


def lower_shift(call: Call, _: Ends) -> Sized:
    """Write the routines of a `gs_q8_shift`, whose output may be its first input."""
    kept, new = map(call.parameters.number, ("kept_bytes", "new_bytes"))
    return _call(call, "gs_q8_vector_shift", [_Part((), kept, new), _Part((), new, 0, kept)], False, {})


def _routine(parts: Sequence[_Part], alignment: int) -> Routine:
    r = InlineRoutine("gs_q8_vector_move_fn")
    sources = [f"a{3 + number}" for number in range(len(parts))]
    r.free(*(f"a{number}" for number in range(3 + len(parts), 8)))
    at = 0
    for source, part in zip(sources, parts, strict=True):
        r.add(source, part.in_start)
        r.add("a2", part.out_start - at)
        at = part.out_start
        move(r, "a2", source, part.loops, part.run, math.gcd(alignment, part.in_start, part.out_start))
    return r


def _call(call: Call, kernel: str, parts: Sequence[_Part], is_aligned: bool, fields: dict[str, Field]) -> Sized:
    routines = {"aligned": _routine(parts, LANES), "anywhere": _routine(parts, LANES if is_aligned else 1)}
    reads_past = LANES * any("usar" in line for routine in routines.values() for line in routine.lines)
    struct = Struct("gs_q8_vector_move_t", {**routines, **fields})
    made = replace(call, kernel=kernel, parameters=struct, reads_past=reads_past)
    return lambda _: made
