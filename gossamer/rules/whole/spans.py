"""Calculate with intervals of whole numbers."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple


class Span(NamedTuple):
    """The whole numbers from `low` to `high`, both included."""

    low: int
    high: int

    def within(self, other: Span) -> bool:
        """Tell whether the other span has all of these numbers."""
        return other.low <= self.low and self.high <= other.high

    @property
    def size(self) -> int:
        """The greatest magnitude."""
        return max(-self.low, self.high)


ZERO: Final = Span(0, 0)
U32: Final = Span(0, 2**32 - 1)
I64: Final = Span(-(2**63), 2**63 - 1)
OF_TYPE: Final = {"u16": Span(0, 2**16 - 1), "u32": U32, "i32": Span(-(2**31), 2**31 - 1), "i64": I64}


def hull(numbers: Iterable[int]) -> Span:
    """Return the least span that has these numbers."""
    found = list(numbers)
    return Span(min(found), max(found))


def clipped(span: Span) -> Span:
    """Return what a checked operation can give. After a fault, that is 0."""
    return span if span.within(I64) else Span(min(max(span.low, I64.low), 0), max(min(span.high, I64.high), 0))


def combined(op: str, a: Span, b: Span) -> Span:
    """Return a span of `a op b` as Python computes it. It has 0 if the operation can fail for other reasons."""
    are_natural = a.low >= 0 and b.low >= 0
    match op:
        case "+":
            return Span(a.low + b.low, a.high + b.high)
        case "-":
            return Span(a.low - b.high, a.high - b.low)
        case "*":
            return hull(x * y for x in a for y in b)
        case "//":
            return Span(0, a.high // max(b.low, 1)) if are_natural else Span(-a.size, a.size)
        case "%":
            return hull((0, min(b.low + 1, 0), max(b.high - 1, 0)))
        case "<<":
            return hull((0, *(x << min(max(b.high, 0), 64) for x in a)))
        case ">>":
            return hull((0, *(x >> min(max(b.low, 0), 64) for x in a)))
        case "&" if a.low >= 0 or b.low >= 0:
            return Span(0, min(side.high for side in (a, b) if side.low >= 0))
    end = 1 << max(x if x >= 0 else ~x for x in (*a, *b)).bit_length()
    return Span(0 if are_natural else -end, end - 1)
