"""Write the instructions that turn the 16 lanes of QACC into outputs, and lay out their constants.

`factors` has the formulas. QACC can only be read by a shift that saturates to bytes and destroys the bits that it
drops, so it is saved to the stack frame and read in passes: the top byte of X first, then the byte below it after
subtracting the top, and in the wide form the low bits L after masking the saved copy.

A group's table holds, in order: the weights that stay in registers, 48 bytes with the starts and shifts, the start of
the spilled bits, the other weights, the vectors in the order of their loads, and the patches.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower.requantize import Ints
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.factors import LIFT_UNIT, SPILL_LOW_BITS, Factors, Form
from gossamer.codegen.vector.lanes import STARTS_BYTES, move_qacc

_SHIFTS: Final = 40  # where the shifts follow the starts
_SPILL_MASKS: Final = 4 * LANES  # in the common table
_PATCH_WORDS: Final = 7
_SAVED_LOW_BITS: Final = 2 * LANES  # in the frame, after the words X

Constant = tuple[str, int]  # a name, and which eight lanes


class Outputs:
    """Write the parts of a routine that start, spill and requantize the lanes.

    a2 points to the starts and a3 to the common table. Requantization uses q2 to q7, and spills use q0 to q3.
    """

    def __init__(self, r: Routine, form: Form, ends: tuple[int, int, int]) -> None:
        """Take registers and set them; `ends` are the zero point and the least and the greatest output."""
        self.routine, self.form, self.ends = r, form, ends
        self.constants: list[Constant] = []
        self.stream, self.frame, self.spare, self.zero, self.top, self.shift = (r.register() for _ in range(6))
        self.low_bits = r.register() if form.is_wide else ""
        self._set_registers()
        if form.spill_every:
            r.ops(f"addi {self.spare}, a3, {_SPILL_MASKS}", f"ee.vld.128.ip q1, {self.spare}, 0")

    def _set_registers(self) -> None:
        r = self.routine
        r.ops(f"mov {self.stream}, a2", f"l8ui {self.shift}, a2, {_SHIFTS}", f"l8ui {self.top}, a2, {_SHIFTS + 1}")
        r.ops(f"movi {self.zero}, 0", f"mov {self.frame}, a1")
        if self.form.has_sides or not self.form.is_wide:  # these use ee.vmul
            r.op("ssai", 15)
        if self.low_bits:
            r.op("addi", self.low_bits, self.top, -8)

    def start(self) -> None:
        """Load the lanes' starts."""
        move_qacc(self.routine, "ld", self.stream, 12)
        if self.form.spill_every:
            self.routine.op("ee.vld.128.ip", "q0", self.stream, LANES)

    def spill(self) -> None:
        """Add the lanes' upper bits to q0, and clear them."""
        r, frame, spare = self.routine, self.frame, self.spare
        r.op("movi", spare, self.form.spill_bits)
        move_qacc(r, "st", frame, -36)
        r.ops(f"ee.srcmb.s8.qacc q2, {spare}, 0", "ee.vadds.s8 q0, q0, q2", f"addi {spare}, a3, {_SPILL_MASKS + LANES}")
        r.ops(f"ee.vld.128.ip q2, {frame}, 16", f"ee.vld.128.ip q3, {frame}, -16", "ee.andq q2, q2, q1")
        r.ops(f"ee.vst.128.ip q2, {frame}, 16", "ee.andq q3, q3, q1", f"ee.vst.128.ip q3, {frame}, 16")
        r.ops(f"ee.vld.128.ip q2, {frame}, 0", f"ee.vld.128.ip q3, {spare}, 0", "ee.andq q2, q2, q3")
        r.op("ee.vst.128.ip", "q2", frame, -32)
        move_qacc(r, "ld", frame, -36)

    def requantize(self, ones: str, signs: str) -> str:
        """Return the vector with the outputs. `ones` and `signs` are q6 and q7, in the order in which they are free."""
        r = self.routine
        self.constants.clear()  # a routine may hold this code several times, and all copies read the same table
        r.ops(f"ee.vld.128.ip {ones}, a3, 16", f"ee.vld.128.ip {signs}, a3, 16")
        first, second = (self._wide if self.form.is_wide else self._narrow)(ones, signs)
        r.op("ee.vunzip.8", first, second)  # the words are 256 times the outputs, saturated
        if self.form.clamps:
            self._load("q2", "least")
            self._load("q3", "greatest")
            r.ops(f"ee.vmax.s8 {second}, {second}, q2", f"ee.vmin.s8 {second}, {second}, q3")
        if not self.form.patches:
            r.op("mov", self.stream, "a2")
        return second

    def _load(self, vector: str, name: str, half: int = 0) -> None:
        self.routine.op("ee.vld.128.ip", vector, self.stream, LANES)
        self.constants.append((name, half))

    def _top_byte(self) -> None:
        """Read the top byte of X into q4, and leave QACC as it was, with a copy in the frame."""
        move_qacc(self.routine, "st", self.frame, -36)
        self.routine.op("ee.srcmb.s8.qacc", "q4", self.top, 0)
        move_qacc(self.routine, "ld", self.frame, -36)

    def _narrow(self, ones: str, signs: str) -> tuple[str, str]:
        r = self.routine
        r.op("addi", "a3", "a3", -2 * LANES)
        self._top_byte()
        r.ops(f"ee.vmulas.s8.qacc {signs}, {ones}", *[f"ee.vmulas.s8.qacc q4, {signs}"] * 2)
        self._load(ones, "low", 0)
        self._load("q2", "low", 1)
        self._load("q3", "offset", 0)
        r.ops(f"ee.srcmb.s8.qacc q5, {self.zero}, 0", f"ee.xorq q5, q5, {signs}", "ee.vzip.8 q5, q4")
        r.ops(f"ee.vmul.s16 {ones}, q5, {ones}", "ee.vmul.s16 q2, q4, q2")
        self._load(signs, "offset", 1)
        for half, (x, small, offset) in enumerate((("q5", ones, "q3"), ("q4", "q2", signs))):
            r.ops(f"ee.vadds.s16 {small}, {small}, {offset}", f"ee.mov.s16.qacc {small}")
            self._load("q3", "high", half)
            self._finish(x, "q3", (small, "q3"), half)
        return "q5", "q4"

    def _wide(self, ones: str, signs: str) -> tuple[str, str]:
        r, frame = self.routine, self.frame
        r.op("ee.vld.128.ip", "q3", "a3", LANES)
        self._top_byte()
        r.ops(f"ee.vld.128.ip q2, a3, {-3 * LANES}", f"ee.srcmb.s8.qacc q5, {self.low_bits}, 0")
        r.ops(f"ee.vmulas.s8.qacc {signs}, {ones}", f"ee.vld.128.ip {ones}, {frame}, 16")
        r.ops(f"ee.vmulas.s8.qacc q4, {signs}", f"ee.vld.128.ip q5, {frame}, 16")
        r.ops(f"ee.andq {ones}, {ones}, q3", "ee.andq q5, q5, q3")
        r.ops(f"ee.vmulas.s8.qacc q4, {signs}", f"ee.vld.128.ip q3, {frame}, -32")
        r.ops(f"ee.vst.128.ip {ones}, {frame}, 16", f"ee.srcmb.s8.qacc {ones}, {self.zero}, 0")
        r.ops(f"ee.vst.128.ip q5, {frame}, 16", "ee.andq q3, q3, q2", f"ee.vst.128.ip q3, {frame}, -32")
        move_qacc(r, "ld", frame, -36)
        r.ops(f"ee.xorq {ones}, {ones}, {signs}", f"ee.srcmb.s8.qacc q5, {self.zero}, 0")
        self._load(signs, "fraction")
        if self.form.spill_every:
            r.ops(*["ee.vadds.s8 q0, q0, q0"] * (self.form.spill_bits - SPILL_LOW_BITS - 8), "ee.vadds.s8 q4, q4, q0")
        r.op("ee.vzip.8", ones, "q4")
        if self.form.patches:
            r.ops(*(f"ee.vst.128.ip {q}, {frame}, {step}" for q, step in ((ones, 16), ("q4", 16), ("q5", -32))))
        r.op("ee.vzip.8", signs, "q5")
        for half, (x, low, offset) in enumerate(((ones, signs, "q2"), ("q4", "q5", signs))):
            self._load("q3", "low", half)
            self._load(offset, "offset", half)
            r.op("ee.mov.s16.qacc", offset)
            self._load("q2", "high", half)
            r.ops(f"ee.vmulas.s16.qacc {x}, q3", f"ee.vmulas.s16.qacc {low}, q2")
            r.op("ee.srcmb.s16.qacc", low, self.top, 0)  # QACC keeps the shifted lanes
            self._finish(x, "q2", ("q3", low), half)
        return ones, "q4"

    def _finish(self, x: str, high: str, spares: tuple[str, str], half: int) -> None:
        """Add the high product and the optional terms, and replace eight words X by 256 times their outputs."""
        r, (one, other) = self.routine, spares
        r.op("ee.vmulas.s16.qacc", x, high)
        if self.form.has_sides:
            self._load(one, "threshold", half)
            r.op("ee.vadds.s16", one, x, one)
            self._load(other, "one")
            self._load(x, "below", half)
            r.ops(f"ee.vmul.s16 {one}, {one}, {other}", f"ee.vmulas.s16.qacc {one}, {x}")  # -1 or 0, times `below`
        if self.form.lifts:
            self._load(other, "lift", half)
            self._load(one, "lift unit")
            r.op("ee.vmulas.s16.qacc", one, other)
        r.op("ee.srcmb.s16.qacc", x, self.shift, 0)

    def patch(self) -> None:
        """Overwrite the stored outputs of the lanes without a formula, using tflite-micro's own arithmetic."""
        if not self.form.patches:
            return
        r, entry = self.routine, self.stream
        z, word, other = self.zero, self.shift, self.top
        zero_point, least, greatest = self.ends
        r.op("movi", self.spare, self.form.patches)
        with r.loop(self.spare):
            r.ops(f"l32i {word}, {entry}, 0", f"addx2 {z}, {word}, a1", f"add {word}, {word}, a1")
            r.ops(f"l16si {z}, {z}, 0", f"l8ui {word}, {word}, {_SAVED_LOW_BITS}", f"ssl {self.low_bits}")
            r.ops(f"sll {z}, {z}", f"add {z}, {z}, {word}", f"l32i {other}, {entry}, 4", f"add {z}, {z}, {other}")
            r.ops(f"l32i {word}, {entry}, 8", f"ssl {word}", f"sll {z}, {z}", f"l32i {other}, {entry}, 12")
            # The 64-bit product from bit 31 on, plus its bit 30.
            r.ops(f"mull {word}, {z}, {other}", f"mulsh {z}, {z}, {other}", "ssai 31", f"src {z}, {z}, {word}")
            r.ops(f"extui {word}, {word}, 30, 1", f"add {z}, {z}, {word}")
            # A right shift that rounds halves away from 0; a shift by 0 has no half.
            r.ops(f"l32i {other}, {entry}, 16", f"srai {word}, {z}, 31", f"moveqz {word}, {other}, {other}")
            r.ops(f"add {z}, {z}, {word}", f"l32i {word}, {entry}, 20", f"add {z}, {z}, {other}", f"ssr {word}")
            r.ops(f"sra {z}, {z}", f"movi {other}, {least - zero_point}", f"max {z}, {z}, {other}")
            r.ops(f"movi {other}, {greatest - zero_point}", f"min {z}, {z}, {other}", f"l32i {word}, {entry}, 24")
            r.ops(f"addi {z}, {z}, {zero_point}", f"add {word}, {word}, a5", f"s8i {z}, {word}, 0")
            r.op("addi", entry, entry, 4 * _PATCH_WORDS)
        self._set_registers()


def _lanes(values: Ints) -> bytes:
    """Pack 16 lanes of 20 bits into the 40 bytes that `move_qacc` transfers."""
    whole = sum((int(value) & 0xFFFFF) << 20 * lane for lane, value in enumerate(values)).to_bytes(40, "little")
    return whole[:16] + whole[20:36] + whole[16:20] + whole[36:]


def starts_of(found: Factors) -> bytes:
    """Return what `Outputs.start` loads, with the shifts."""
    starts, spilled = found.starts, b""
    if found.form.spill_every:
        spilled = (starts >> found.form.spill_bits).astype(np.int8).tobytes()
        starts = starts & (1 << found.form.spill_bits) - 1
    return (_lanes(starts) + bytes([found.shift - 8, found.low_bits + 8])).ljust(STARTS_BYTES, b"\0") + spilled


def constants_of(found: Factors, order: Sequence[Constant], places: Sequence[int]) -> bytes:
    """Return what `Outputs.requantize` and `Outputs.patch` load; `places` are the lanes' outputs relative to a5."""
    channels = found.channels
    words = found.words | {"one": np.full(LANES, 1), "lift unit": np.full(LANES, LIFT_UNIT)}
    in_bytes = {"least": np.full(LANES, channels.least), "greatest": np.full(LANES, channels.greatest)}
    in_bytes["fraction"] = words["fraction"]
    table = b"".join(
        (in_bytes[name].astype(np.uint8) if name in in_bytes else words[name][8 * half :][:8].astype("<i2")).tobytes()
        for name, half in order
    )
    for lane in found.patched.tolist():
        left, right = max(int(channels.shifts[lane]), 0), max(-int(channels.shifts[lane]), 0)
        bias = channels.bias[lane] - found.starts[lane]
        entry = [lane, bias, left, channels.multipliers[lane], 1 << right >> 1, right, places[lane]]
        table += np.array(entry, np.int64).astype("<i4").tobytes()
    return table + bytes(-len(table) % LANES)


def common_of(found: Factors) -> NDArray[np.int32]:
    """Return the table that groups share: ones, sign bits, and the masks of the low bits and of a spill."""
    table = b"\x01" * LANES + b"\x80" * LANES
    for bits in filter(None, (found.low_bits, found.form.spill_bits)):
        table += _lanes(np.full(LANES, (1 << bits) - 1))[LANES:].ljust(2 * LANES, b"\0")
    return np.frombuffer(table, np.int32)
