"""Lower the signal operators from the window to the filter bank to routines for the vector unit.

Routines write whole vectors: in an arena, the last one of a tensor holds nothing else.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.vector import fourier
from gossamer.codegen.vector.assembly import NoKernelError
from gossamer.codegen.vector.places import Ends, Sized
from gossamer.codegen.vector.words import IN, OUT, SIGN, SPARE, TABLE, WORDS, WordRoutine, masks

_READS_PAST: Final = 32  # behind an input that is not aligned
_BINS: Final = WORDS // 2  # of a vector


def lower_window(call: Call, ends: Ends) -> Sized:
    """Write the routine of SignalWindow. Raises NoKernelError."""
    frames, size, weights = call.parameters.number("frames"), call.parameters.number("size"), call.inputs[1].data
    if weights is None:
        raise NoKernelError("its weights are not constant")
    if frames > 1 and size % WORDS:
        raise NoKernelError(f"its frames are not a multiple of {WORDS} samples")
    r = _routine(ends)
    r.table += [*weights.reshape(-1).tolist(), *[0] * (-size % WORDS)]
    shift = r.number(call.parameters.number("shift"))
    with r.repeat(frames):
        at = r.pointer(TABLE)
        with r.repeat(len(r.table) // WORDS):
            x, weight = r.read(IN), r.new("ee.vld.128.ip", at, 16)
            r.ops("ee.zero.qacc", f"ee.vmulas.s16.qacc {x}, {weight}", f"ee.srcmb.s16.qacc {x}, {shift}, 0")
            r.write(x, OUT)
    return _made(call, "run", r)


def lower_auto_scale(call: Call, ends: Ends) -> Sized:
    """Write the routine of SignalFftAutoScale: the peak is as long as all magnitudes ORed. Raises NoKernelError."""
    _require_arena(ends)
    r, size = WordRoutine(ends.source_aligned, "gs_signal_vector_scale_fn"), call.parameters.number("size")
    vectors, bits = masks(size, range(size)), TABLE
    seen, one, sign, at = r.new("ee.zero.q"), r.constant(1), r.constant(SIGN), r.pointer(IN)
    r.op("ssai", 15)
    for mask in r.each(vectors):
        x = r.read(at, mask)
        y, is_negative = r.new("ee.vmul.s16", x, sign), r.new("ee.vmul.s16", x, one)  # -x, where -32768 stays
        r.ops(f"ee.xorq {y}, {y}, {x}", f"ee.andq {y}, {y}, {is_negative}", f"ee.xorq {x}, {x}, {y}")
        r.op("ee.orq", seen, seen, x)
        r.drop(x, y, is_negative)
    peak, left, end = r.number(0), r.register(), r.label()
    for lane in range(_BINS):
        r.ops(f"ee.movi.32.a {seen}, {SPARE}, {lane}", f"or {peak}, {peak}, {SPARE}")
    r.ops(f"slli {SPARE}, {peak}, 16", f"or {peak}, {peak}, {SPARE}", f"nsau {left}, {peak}")
    r.ops(f"addi {left}, {left}, -1", f"moveqz {left}, {peak}, {peak}", f"s32i {left}, {bits}, 0")
    r.ops(f"bltz {left}, {end}", f"ssr {left}", f"ee.vsl.32 {one}, {one}", "ssai 0")
    with r.repeat(len(vectors)):
        x = r.read(IN)
        r.op("ee.vmul.s16", x, x, one)
        r.write(x, OUT)
    r.lines.append(f"{end}:")
    return _made(call, "scale", r, size=size)


def lower_transform(call: Call, ends: Ends) -> Sized:
    """Write the routine of SignalRfft. Raises NoKernelError."""
    frames, size, points = map(call.parameters.number, ("frames", "size", "points"))
    if call.kernel != "gs_signal_rfft_int16":
        raise NoKernelError("it is not a forward transform of int16")
    if points < fourier.POINTS_LEAST or points.bit_count() > 1:
        raise NoKernelError(f"its length is not a power of 2 of at least {2 * fourier.POINTS_LEAST}")
    _require_arena(ends)
    places, turns, split_turns = (table.values for table in call.parameters.tables())
    is_aligned = ends.source_aligned and (frames == 1 or size % WORDS == 0)
    r = fourier.transform(size, places, turns, split_turns, is_aligned)
    return _made(call, "rfft", r, frames=frames, size=size, points=points)


def lower_energy(call: Call, ends: Ends) -> Sized:
    """Write the routine of SignalEnergy, which finds the halves of eight bins apart. Raises NoKernelError."""
    bins, first, end = map(call.parameters.number, ("bins", "first", "end"))
    r, vectors = _routine(ends), masks(2 * bins, range(2 * first, 2 * end))
    one, sign, zero, sixteen = r.constant(1), r.constant(SIGN), r.number(0), r.number(16)
    r.op("ssai", 0)
    for pair in r.each(vectors[at : at + 2] for at in range(0, len(vectors), 2)):
        re, im = r.read(IN, pair[0]), r.read(IN, pair[1]) if pair[1:] else r.vector()
        r.ops(f"ee.vunzip.16 {re}, {im}", "ee.zero.qacc")
        for x in (re, im):
            r.ops(f"ee.vmulas.s16.qacc {x}, {x}", f"ee.vmul.s16 {x}, {x}, {x}")
        r.add_wrapping(re, im, sign)
        high = r.new("ee.srcmb.s16.qacc", sixteen, 0)  # up to 2^15, which fits once that is taken away
        r.ops(f"ee.vmulas.s16.qacc {one}, {sign}", f"ee.srcmb.s16.qacc {high}, {zero}, 0")
        r.ops(f"ee.xorq {high}, {high}, {sign}", f"ee.vzip.16 {re}, {high}")
        for x in (re, high)[: len(pair)]:
            r.write(x, OUT)
    return _made(call, "run", r)


def lower_filters(call: Call, ends: Ends) -> Sized:
    """Write the routine of SignalFilterBank, by the pieces of gs_signal_pieces_t. Raises NoKernelError.

    Both halves of a bin lose 2^15, to be signed words; their sums get it back.
    """
    if call.kernel != "gs_signal_pieces":
        raise NoKernelError("it has negative weights")
    r = _routine(ends)
    pieces, weights = (table.values for table in call.parameters.tables())
    for (first, _, is_last), own in zip(pieces.tolist(), np.split(weights, pieces[:-1, 1].cumsum()), strict=True):
        padded = np.pad(own, (first % _BINS, -(first + len(own)) % _BINS))
        r.table += [first - first % _BINS, len(padded) // _BINS, int(own.sum()), is_last, *padded.tolist()]
    sign, total = r.constant(SIGN), (r.number(0), r.number(0))
    low, high, at, count, is_last = (r.register() for _ in range(5))
    with r.repeat(len(pieces)):
        r.ops(*(f"l16ui {register}, {TABLE}, {2 * n}" for n, register in enumerate((at, count, low, is_last))))
        r.ops(f"addi {TABLE}, {TABLE}, 8", f"addx4 {at}, {at}, {IN}", "ee.zero.qacc")
        with r.loop(count):
            weight, x = r.new("ee.vld.l.64.ip", TABLE, 8), r.read(at)
            r.op("ee.vzip.16", weight, r.new("ee.orq", weight, weight))
            r.ops(f"ee.xorq {x}, {x}, {sign}", f"ee.vmulas.s16.qacc {x}, {weight}")
        r.ops(f"slli {low}, {low}, 15", f"mov {high}, {low}")
        _add_lanes(r, (low, high), (at, count))
        r.ops(f"extui {SPARE}, {high}, 16, 16", f"add {total[1]}, {total[1]}, {SPARE}", f"slli {high}, {high}, 16")
        for term in (low, high):
            r.ops(f"add {total[0]}, {total[0]}, {term}", f"saltu {SPARE}, {total[0]}, {term}")
            r.op("add", total[1], total[1], SPARE)
        r.op("movi", SPARE, 0)
        for n, register in enumerate(total):
            r.ops(f"s32i {register}, {OUT}, {4 * n}", f"movnez {register}, {SPARE}, {is_last}")
        r.op("addx8", OUT, is_last, OUT)
    return _made(call, "run", r)


def _add_lanes(r: WordRoutine, sums: tuple[str, str], spare: tuple[str, str]) -> None:
    """Add the low 32 bits of QACC's even lanes to one register, of its odd lanes to another; a lane has 5 bytes."""
    for side in "lh":
        r.op("mov", SPARE, "a1")
        r.ops(f"ee.st.qacc_{side}.l.128.ip {SPARE}, 16", f"ee.st.qacc_{side}.h.32.ip {SPARE}, 0")
        r.ops(f"l32i {spare[0]}, a1, 0", f"l32i {spare[1]}, a1, 4", f"add {sums[0]}, {sums[0]}, {spare[0]}")
        for lane in (1, 2, 3):
            below, above, total = spare[lane % 2], spare[1 - lane % 2], sums[lane % 2]
            r.ops(f"l32i {above}, a1, {4 * lane + 4}", f"ssai {8 * lane}", f"src {below}, {above}, {below}")
            r.op("add", total, total, below)


def _require_arena(ends: Ends) -> None:
    if not ends.output_aligned:
        raise NoKernelError("it writes an output of the model, which may begin anywhere")


def _routine(ends: Ends) -> WordRoutine:
    _require_arena(ends)
    return WordRoutine(ends.source_aligned)


def _made(call: Call, verb: str, r: WordRoutine, **more: int) -> Sized:
    fields: dict[str, Field] = {"compute": r, **more}
    for name, words in (("constants", r.constants), ("table", r.table)):
        if words:
            fields[name] = Table(np.array(words).astype(np.int16), name)
    kernel, past = f"gs_signal_vector_{verb}", 0 if r.is_aligned else _READS_PAST
    struct = Struct(f"{kernel}_t", fields)
    made = replace(call, kernel=kernel, parameters=struct, inputs=call.inputs[:1], reads_past=past)
    return lambda _: made
