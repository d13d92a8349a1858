"""Write tflite-micro's fixed-point arithmetic on single 32-bit values, and counted loops."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final

import numpy as np

from gossamer.codegen.lower import Call, Table
from gossamer.codegen.vector.assembly import Routine

ANY: Final = 1 << 31  # the bound of a value of which nothing is known
_HALF: Final = 1 << 30  # as a multiplier


class InlineRoutine(Routine):
    """Collect a routine that goes into the model's C file, so that it adds no file to a build."""


def inlined(routine: Routine) -> InlineRoutine:
    """Return a finished routine as one for the model's C file."""
    found = InlineRoutine(routine.ctype)
    found.lines = routine.lines
    return found


@contextmanager
def borrowed(r: Routine, count: int) -> Iterator[list[str]]:
    """Take registers for a while."""
    registers = [r.register() for _ in range(count)]
    yield registers
    r.free(*reversed(registers))


@contextmanager
def repeated(r: Routine, count: int) -> Iterator[None]:
    """Repeat what is written inside a constant number of times, at least once."""
    if count == 1:
        yield
        return
    with borrowed(r, 1) as (counter,):
        r.load(counter, count)
        with r.loop(counter):
            yield


def high_mul(r: Routine, to: str, x: str, multiplier: str) -> None:
    """Write `gs_q8_high_mul`: twice the upper word of the product, plus the rounded top bits of the lower one."""
    with borrowed(r, 1) as (low,):
        r.ops(f"mull {low}, {x}, {multiplier}", f"mulsh {to}, {x}, {multiplier}", f"extui {low}, {low}, 30, 2")
        r.ops(f"addi {low}, {low}, 1", f"srli {low}, {low}, 1", f"addx2 {to}, {to}, {low}")


def rescale(r: Routine, x: str, held: str, factor: tuple[int, int], most: int, zero_point: int = 0) -> None:
    """Write `gs_q8_rescale` of a register whose magnitude is at most `most`, and add a zero point.

    `factor` is the multiplier, which the register `held` contains, and the shift. Halves are rounded away from zero by
    the sign of x: that of the product differs only where the product is 0, and there it has no effect.
    """
    multiplier, shift = factor
    left, right = max(shift, 0), max(-shift, 0)
    needs_no_product = multiplier == _HALF and not left and most <= _HALF
    with borrowed(r, 1) as (sign,):
        if right:
            r.op("srai", sign, x, 31)
        if needs_no_product or most << left < _HALF // 2:
            if not needs_no_product:  # the product with one more bit than the first rounding keeps
                r.ops(f"slli {x}, {x}, {left + 2}", f"mulsh {x}, {x}, {held}")
            if right:
                r.ops(f"addx2 {x}, {sign}, {x}", f"addi {x}, {x}, 1", f"srai {x}, {x}, {right}")
            r.add(x, 1 + 2 * zero_point)
            r.op("srai", x, x, 1)
            return
        if left:
            r.op("slli", x, x, left)
        high_mul(r, x, x, held)
        if right:
            r.ops(f"add {x}, {x}, {sign}", f"srai {x}, {x}, {right - 1}", f"addi {x}, {x}, 1", f"srai {x}, {x}, 1")
        r.add(x, zero_point)


def factor_of(call: Call, prefix: str = "") -> tuple[int, int]:
    """Return the members `multiplier` and `shift` of a portable call, whose names start with a prefix."""
    return call.parameters.number(f"{prefix}multiplier"), call.parameters.number(f"{prefix}shift")


def values_of(call: Call, name: str) -> np.ndarray[tuple[int, ...], np.dtype[np.int64]]:
    """Return a table of a portable call."""
    table = call.parameters.fields[name]
    assert isinstance(table, Table)
    return table.values.astype(np.int64)


def words_table(numbers: Sequence[int]) -> Table:
    """Make a table of 32-bit words; the numbers are taken modulo 2^32."""
    return Table(np.array(numbers, np.int64).astype(np.int32), "constants")
