"""Write arithmetic on vectors of eight int16, whose registers are taken and given back as it goes."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from gossamer.codegen.vector.assembly import Routine

WORDS: Final = 8  # of a vector
SIGN: Final = -(1 << 15)
CONSTANTS, TABLE, IN, OUT, SPARE = "a2", "a3", "a4", "a5", "a6"  # the arguments, and what anyone may overwrite

Mask = tuple[bool, ...]  # which words of a vector count


def masks(words: int, counted: range) -> list[Mask]:
    """Return a mask for each vector that so many words reach into."""
    return [tuple(first + lane in counted for lane in range(WORDS)) for first in range(0, words, WORDS)]


class WordRoutine(Routine):
    """Collect a routine of gs_signal_vector.h, and the two arrays that it reads."""

    def __init__(self, is_aligned: bool, ctype: str = "gs_signal_vector_fn") -> None:
        super().__init__(ctype)
        self.is_aligned = is_aligned  # its input
        self.constants: list[tuple[int, ...]] = []
        self.table: list[int] = []  # words, signed or not, in the order of their use
        self._vectors = [f"q{number}" for number in range(8)]
        self.free("a7")

    def vector(self) -> str:
        """Take a vector register."""
        return self._vectors.pop(0)

    def drop(self, *vectors: str) -> None:
        """Give vector registers back."""
        self._vectors += vectors

    def new(self, name: str, *operands: str | int) -> str:
        """Write an instruction whose first operand is a new vector, and return that."""
        vector = self.vector()
        self.op(name, vector, *operands)
        return vector

    def number(self, value: int) -> str:
        """Return a new register with a number."""
        register = self.register()
        self.load(register, value)
        return register

    def pointer(self, base: str, offset: int = 0) -> str:
        """Return a new register with an address."""
        register = self.register()
        self.add(register, offset, base)
        return register

    def constant(self, *words: int) -> str:
        """Return a new vector in which these words repeat."""
        words *= WORDS // len(words)
        if words not in self.constants:
            self.constants.append(words)
        self.add(SPARE, 16 * self.constants.index(words), CONSTANTS)
        return self.new("ee.vld.128.ip", SPARE, 0)

    @contextmanager
    def repeat(self, count: int) -> Iterator[None]:
        """Do what is written inside so many times, at least once."""
        if count == 1:
            yield
            return
        register = self.number(count)
        with self.loop(register):
            yield
        self.free(register)

    def each[Kind](self, kinds: Iterable[Kind]) -> Iterator[Kind]:
        """Yield the kinds of steps to write; equal ones that follow each other only once, inside a loop."""
        for kind, run in itertools.groupby(kinds):
            with self.repeat(len(list(run))):
                yield kind

    def read(self, address: str, mask: Mask = (True,) * WORDS) -> str:
        """Return the next vector of the input, with zeros for words that do not count."""
        if not any(mask):
            self.add(address, 16)
            return self.new("ee.zero.q")
        x = self.new("ee.vld.128.ip" if self.is_aligned else "ee.ld.128.usar.ip", address, 16)
        if not self.is_aligned:
            rest = self.new("ee.vld.128.ip", address, 0)
            self.op("ee.src.q", x, x, rest)
            self.drop(rest)
        if not all(mask):
            kept = self.constant(*(-counts for counts in mask))
            self.op("ee.andq", x, x, kept)
            self.drop(kept)
        return x

    def write(self, x: str, address: str, step: int = 16) -> None:
        """Store a vector, and give it back."""
        self.op("ee.vst.128.ip", x, address, step)
        self.drop(x)

    def negate(self, x: str) -> None:
        """Change the sign of words above -32768."""
        zero = self.new("ee.zero.q")
        self.op("ee.vsubs.s16", x, zero, x)
        self.drop(zero)

    def sum_and_difference(self, x: str, y: str, sign: str | None = None) -> tuple[str, str]:
        """Turn x and y into x + y and x - y. They saturate; given a vector of SIGN, they wrap.

        The unit has no sum that wraps. But words of unlike signs have a sum that fits, those of like signs a
        difference; and a sign bit that is flipped in a term is flipped in the result.
        """
        if sign is None:
            difference = self.new("ee.vsubs.s16", x, y)
            self.op("ee.vadds.s16", x, x, y)
            self.drop(y)
            return x, difference
        flips = self._unlike(x, y, sign)
        difference = self.new("ee.xorq", y, flips)
        self.op("ee.vsubs.s16", difference, x, difference)
        self.op("ee.xorq", difference, difference, flips)
        self._add_flipped(x, y, flips, sign)
        return x, difference

    def add_wrapping(self, x: str, y: str, sign: str) -> None:
        """Add y to x as `sum_and_difference` does, and give y back."""
        self._add_flipped(x, y, self._unlike(x, y, sign), sign)

    def _unlike(self, x: str, y: str, sign: str) -> str:
        flips = self.new("ee.xorq", x, y)
        self.op("ee.andq", flips, flips, sign)
        return flips

    def _add_flipped(self, x: str, y: str, flips: str, sign: str) -> None:
        self.ops(f"ee.xorq {flips}, {flips}, {sign}", f"ee.xorq {y}, {y}, {flips}")
        self.ops(f"ee.vadds.s16 {x}, {x}, {y}", f"ee.xorq {x}, {x}, {flips}")
        self.drop(y, flips)
