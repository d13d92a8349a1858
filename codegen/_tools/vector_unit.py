"""Describe the instructions of the ESP32-S3's vector unit, and write what else needs them.

The assembler's macros (firmware/toolchain/vector_unit.inc) make their bytes where the assembler does not know them; the
emulated processor's stand-in for the unit (firmware/port/xtensa_qemu/) decodes them by gs_vector_codes.h.

Run: python -m gossamer.codegen._tools.vector_unit [--check]
Source: Espressif, ESP32-S3 Technical Reference Manual, chapter 1 (Processor Instruction Extensions).
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from gossamer.codegen._tools.generated import keep
from gossamer.native import FIRMWARE

MACROS: Final = FIRMWARE / "toolchain" / "vector_unit.inc"
CODES: Final = FIRMWARE / "port" / "xtensa_qemu" / "gs_vector_codes.h"


@dataclass(frozen=True)
class Field:
    """Say where an operand's bits are, the lowest first."""

    kind: str  # q, a or f: a register of those; n: a number; s: a signed one
    unit: int  # a number is this many times what the bits say
    places: tuple[int, ...]

    @property
    def least(self) -> int:
        """Return the least number."""
        return -self.unit << (len(self.places) - 1) if self.kind == "s" else 0

    @property
    def greatest(self) -> int:
        """Return the greatest number."""
        return self.unit * ((1 << len(self.places) - (self.kind == "s")) - 1)


FIELDS: Final = {
    # Instructions of three bytes: vectors, registers, steps of addresses.
    "q": Field("q", 1, (15, 20, 21)),
    "x": Field("q", 1, (8, 9, 10)),
    "y": Field("q", 1, (11, 12, 14)),
    "bx": Field("q", 1, (4, 6, 7)),
    "by": Field("q", 1, (5, 10, 11)),
    "lo": Field("q", 1, (12, 13, 14)),
    "to": Field("q", 1, (4, 5, 6)),
    "bc": Field("q", 1, (13, 15, 20)),
    "a": Field("a", 1, (4, 5, 6, 7)),
    "d": Field("a", 1, (8, 9, 10, 11)),
    "r": Field("a", 1, (12, 13, 14, 15)),
    "s16": Field("s", 16, (8, 9, 10, 11, 12, 13, 14, 22)),
    "s8": Field("s", 8, (8, 9, 10, 11, 12, 13, 14, 22)),
    "s4": Field("s", 4, (8, 9, 10, 11, 12, 13, 14, 22)),
    "n7": Field("n", 1, (8, 9, 10, 11, 12, 13, 14)),
    "n4": Field("n", 1, (4, 15, 20, 21)),
    "n3": Field("n", 1, (15, 20, 21)),
    "n2": Field("n", 1, (10, 11)),
    "n1": Field("n", 1, (10,)),
    "m1": Field("n", 1, (14,)),
    # Of four.
    "Q": Field("q", 1, (19, 24, 25)),
    "X": Field("q", 1, (14, 15, 0)),
    "Y": Field("q", 1, (23, 12, 13)),
    "Z": Field("q", 1, (16, 17, 18)),
    "W": Field("q", 1, (20, 21, 22)),
    "S8": Field("s", 16, (8, 9, 23, 12, 13, 19, 24, 25)),
    "S6": Field("s", 16, (8, 9, 10, 11, 26, 27)),
    "S4": Field("s", 16, (8, 9, 10, 11)),
    "N4": Field("n", 1, (20, 16, 17, 18)),
    "N3": Field("n", 1, (16, 17, 18)),
    "f3": Field("f", 1, (19, 24, 25, 26)),
    "f2": Field("f", 1, (0, 16, 17, 18)),
    "f1": Field("f", 1, (12, 13, 14, 15)),
    "f0": Field("f", 1, (20, 21, 22, 23)),
}

# Name, bits that are not an operand's, operands in the order in which they are written. The last four are no vector
# instructions, but QEMU's processor lacks them as well.
_TABLE: Final = """
ee.vld.128.ip                   830004  q a s16
ee.vld.128.xp                   8d2004  q a d
ee.vld.l.64.ip                  890004  q a s8
ee.vld.l.64.xp                  8d3004  q a d
ee.vld.h.64.ip                  880004  q a s8
ee.vld.h.64.xp                  8d6004  q a d
ee.vldbc.8.ip                   c50004  q a n7
ee.vldbc.8                      cd3b04  q a
ee.ldf.128.ip                 8000000e  f3 f2 f1 f0 a S4
ee.ldf.128.xp                 8800000e  f3 f2 f1 f0 a d
ee.stf.128.ip                 9000000e  f3 f2 f1 f0 a S4
ee.stf.128.xp                 9800000e  f3 f2 f1 f0 a d
ee.ld.128.usar.ip               810004  q a s16
ee.ld.128.usar.xp               8d0004  q a d
ee.ld.qacc_h.h.32.ip            1e0004  a s4
ee.ld.qacc_h.l.128.ip            60004  a s16
ee.ld.qacc_l.h.32.ip            160004  a s4
ee.ld.qacc_l.l.128.ip                4  a s16
ee.ld.accx.ip                    e0004  a s8
ee.vst.128.ip                   8a0004  q a s16
ee.vst.128.xp                   8d7004  q a d
ee.vst.l.64.ip                  840004  q a s8
ee.vst.l.64.xp                  cd4004  q a d
ee.vst.h.64.ip                  8b0004  q a s8
ee.vst.h.64.xp                  cd0004  q a d
ee.st.qacc_h.h.32.ip            120004  a s4
ee.st.qacc_h.l.128.ip            d0004  a s16
ee.st.qacc_l.h.32.ip            1d0004  a s4
ee.st.qacc_l.l.128.ip            c0004  a s16
ee.st.accx.ip                    20004  a s8
ee.movi.32.a                    cd7104  q a n2
ee.movi.32.q                    cd3204  q a n2
ee.vzip.8                       cc03d4  lo q
ee.vzip.16                      cc03b4  lo q
ee.vunzip.8                     cc03a4  lo q
ee.vunzip.16                    cc0384  lo q
ee.zero.accx                    250804
ee.zero.qacc                    250844
ee.zero.q                       cd7fa4  q
ee.mov.s8.qacc                  cd7f34  q
ee.mov.s16.qacc                 cd7f24  q
ee.andq                         cd3004  q bx by
ee.orq                          cd7004  q bx by
ee.xorq                         cd3104  q bx by
ee.notq                         cd7f04  q bx
ee.vadds.s8                     8e0084  q x y
ee.vadds.s8.ld.incp           e0100c0e  Q a Z X Y
ee.vsubs.s8                     8e20f4  q x y
ee.vadds.s16                    8e0064  q x y
ee.vadds.s16.ld.incp          e0200d0e  Q a Z X Y
ee.vsubs.s16                    8e20d4  q x y
ee.vmul.s16                     8e2084  q x y
ee.vmul.s16.ld.incp           e0300f0e  Q a Z X Y
ee.vmax.s8                      8e2044  q x y
ee.vmax.s8.ld.incp            e0100f0e  Q a Z X Y
ee.vmin.s8                      8e2074  q x y
ee.vmin.s8.ld.incp            e0200f0e  Q a Z X Y
ee.vmulas.s8.accx               1a00c4  x y
ee.vmulas.s8.accx.ld.ip       f002000e  Q a S6 X Y
ee.vmulas.s8.accx.ld.xp       f012000e  Q a d X Y
ee.vmulas.s8.qacc               1a20c4  x y
ee.vmulas.s8.qacc.ld.ip       f003000e  Q a S6 X Y
ee.vmulas.s8.qacc.ld.xp       f013000e  Q a d X Y
ee.vmulas.s8.qacc.ldbc.incp     a70004  bc a x y
ee.vsmulas.s8.qacc              8e0044  x y n4
ee.vsmulas.s8.qacc.ld.incp    e0200c0e  Q a X Y N4
ee.vsmulas.s16.qacc             8e20c4  x y n3
ee.vsmulas.s16.qacc.ld.incp   e0700c0e  Q a X Y N3
ee.vmulas.s16.qacc              1a2084  x y
ee.vmulas.s16.qacc.ld.ip      f001000e  Q a S6 X Y
ee.vmulas.s16.qacc.ld.xp      f011000e  Q a d X Y
ee.srcmb.s8.qacc                cd7a04  q a n1
ee.srcmb.s16.qacc               cd7204  q a n1
ee.srs.accx                     7e1004  d a m1
ee.src.q                        cc0304  to lo q
ee.src.q.qup                    cc0704  to lo q
ee.src.q.ld.ip                e000000e  Z a S8 X W
ee.vsl.32                       cd3f04  to q
rur.accx_0                      e30000  r
rur.accx_1                      e30010  r
rur.sar_byte                    e300d0  r
wur.sar_byte                    f30d00  a
mulsh                           b20000  r d a
muluh                           a20000  r d a
salt                            720000  r d a
saltu                           620000  r d a
"""


@dataclass(frozen=True)
class Instruction:
    """Hold how an instruction is written and encoded."""

    name: str
    code: int
    operands: tuple[str, ...]  # of FIELDS

    @property
    def bytes(self) -> int:
        """Count its bytes: 14 and 15 in the lowest four bits begin the long ones."""
        return 4 if self.code & 14 == 14 else 3

    @property
    def mask(self) -> int:
        """Return the bits that are not an operand's."""
        operands = sum(1 << place for name in self.operands for place in FIELDS[name].places)
        return (1 << 8 * self.bytes) - 1 & ~operands

    @cached_property
    def label(self) -> str:
        """Return its name in C."""
        return "GS_" + re.sub(r"\W", "_", self.name).upper()


INSTRUCTIONS: Final = tuple(
    Instruction(name, int(code, 16), tuple(operands))
    for name, code, *operands in (line.split() for line in _TABLE.strip().splitlines())
)


def _macros() -> Iterator[str]:
    yield "# Generated by codegen/vector_unit.py; do not edit."
    yield "# Instructions of the ESP32-S3's vector unit, for an assembler that does not know them."
    yield ""
    yield ".irp number, 0, 1, 2, 3, 4, 5, 6, 7"
    yield ".set gs_q\\number, \\number"
    yield ".endr"
    for instruction in INSTRUCTIONS:
        parts = [f"{instruction.code:#x}"]
        names = [f"o{number}" for number in range(len(instruction.operands))]
        for name, operand in zip(names, instruction.operands, strict=True):
            field = FIELDS[operand]
            value = f"(\\{name})" if field.kind in "ns" else f"gs_\\()\\{name}"
            value = f"{value} / {field.unit}" if field.unit > 1 else value
            parts += [f"({value} >> {low} & {(1 << count) - 1}) << {to}" for low, to, count in _runs(field.places)]
        yield ""
        yield f".macro {instruction.name} {', '.join(names)}".rstrip()
        yield f"  gs_code{instruction.bytes} ({' | '.join(parts)})"
        yield ".endm"


def _runs(places: tuple[int, ...]) -> Iterator[tuple[int, int, int]]:
    """Cut a field into neighbouring bits: (the first one's number, its place, how many)."""
    start = 0
    for number in range(1, len(places) + 1):
        if number == len(places) or places[number] != places[number - 1] + 1:
            yield start, places[start], number - start
            start = number


def _codes() -> Iterator[str]:
    yield "/* Generated by codegen/vector_unit.py; do not edit. */"
    yield "#ifndef GS_VECTOR_CODES_H"
    yield "#define GS_VECTOR_CODES_H"
    yield ""
    yield "/* Operands: bits, unit, whether signed, places of the bits. */"
    yield "#define GS_VECTOR_FIELDS(X) \\"
    rows = []
    for name, field in FIELDS.items():
        places = ", ".join(map(str, field.places))
        rows.append(f"    X({_field(name)}, {len(field.places)}, {field.unit}, {int(field.kind == 's')}, {places})")
    yield " \\\n".join(rows)
    yield ""
    yield "/* Instructions: mask, code, bytes, operands. */"
    yield "#define GS_VECTOR_CODES(X) \\"
    rows = []
    for instruction in INSTRUCTIONS:
        operands = "".join(f", {_field(name)}" for name in instruction.operands) or ", AT_NONE"
        rows.append(
            f"    X({instruction.label}, {instruction.mask:#x}u, {instruction.code:#x}u, {instruction.bytes}{operands})"
        )
    yield " \\\n".join(rows)
    yield ""
    yield "#endif"


def _field(name: str) -> str:
    return f"AT_{'WIDE_' if name[0].isupper() else ''}{name.upper()}"


def main() -> int:
    """Write the files, or check that they are up to date."""
    texts = {path: "\n".join(lines) + "\n" for path, lines in ((MACROS, _macros()), (CODES, _codes()))}
    return keep("vector_unit", texts, __doc__)


if __name__ == "__main__":
    sys.exit(main())
