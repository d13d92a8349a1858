"""The two kinds of arrays while a statement is lowered: views of memory, and lazy arrays."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import reduce
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays.numbers import NOWHERE, ONE, ZERO, add, multiply
from gossamer.rules.arrays.sizes import Size, product, smallest
from gossamer.rules.tree import Expr

Index = tuple[Expr, ...]
Root = tuple[str, str]  # the home and the name of an array

UNNAMED: Final[Root] = ("", "")  # a borrowed array that only the borrower can still reach
WHOLE: Final = "whole"  # the partition of a view that begins where its array does, and has no gaps


@dataclass(frozen=True, eq=False, kw_only=True)
class Elements:
    """An array of up to two dimensions. Its lengths stay the same until the statement ends."""

    element: str
    shape: tuple[Expr, ...]
    bounds: tuple[Size | None, ...]  # of the lengths
    capacity: Size | None = None  # a bound of their product, where a better one is known
    # Python would share this array's memory with these others, while it is a copy here. None of them may change.
    borrows: frozenset[Root] = frozenset()

    @property
    def size(self) -> Size | None:
        """A bound of the number of elements."""
        return smallest([self.capacity, product(self.bounds)])

    @property
    def reads(self) -> tuple[tuple[View, bool], ...]:
        """The views that its elements come from, and for each whether it is read only at the element's own index."""
        raise NotImplementedError

    @property
    def is_costly(self) -> bool:
        """Whether an element takes a loop to compute, so that it should not be computed twice."""
        return False

    def get(self, index: Index) -> Expr:
        """Return an element. That may append statements."""
        raise NotImplementedError


@dataclass(frozen=True, eq=False, kw_only=True)
class View(Elements):
    """Elements of `base`. A negative stride has wrapped around."""

    base: tree.Array
    offset: Expr
    strides: tuple[Expr, ...]
    roots: frozenset[Root]  # the arrays that it may lie in
    partition: str | None = None  # Two views of one shape and partition are either the same or disjoint.

    @property
    def reads(self) -> tuple[tuple[View, bool], ...]:
        """The view itself."""
        return ((self, True),)

    @property
    def is_contiguous(self) -> bool:
        """Whether it is certain to lie in memory row by row, without gaps."""
        pairs = zip(self.shape, self.strides, strides_of(self.shape), strict=True)
        return all(length == ONE or stride == wanted for length, stride, wanted in pairs)

    def get(self, index: Index) -> Expr:
        """Return an element, which can also be assigned to."""
        kind = "u32" if self.element == "u16" else self.element
        if not self.strides or self.strides[-1] != ONE:
            return tree.Item(kind, self.base, self.address(index), at=NOWHERE)
        # A compiler vectorizes `(a + k)[i]`, but not `a[k + i]`, which might wrap around.
        start = self.address((*index[:-1], ZERO))
        return tree.Item(
            kind, self.base if start == ZERO else self.window(start, self.shape[-1]), index[-1], at=NOWHERE
        )

    def address(self, index: Index) -> Expr:
        """Return the position of an element in `base`."""
        return reduce(add, map(multiply, index, self.strides, strict=False), self.offset)

    def window(self, offset: Expr, length: Expr) -> tree.Window:
        """Return a part of `base`."""
        base = self.base
        return tree.Window(base.type, base.home, base.name, length, base, offset, at=base.at)

    def is_same(self, other: View) -> bool:
        """Tell whether two views of one shape are certain to be the same or disjoint."""
        if self.partition is not None and self.partition == other.partition:
            return True
        return (self.base, self.offset, self.strides) == (other.base, other.offset, other.strides)


@dataclass(frozen=True, eq=False, kw_only=True)
class Lazy(Elements):
    """An array whose elements are computed where they are needed."""

    compute: Callable[[Index], Expr]
    sources: tuple[tuple[View, bool], ...] = ()
    has_loop: bool = False

    @property
    def reads(self) -> tuple[tuple[View, bool], ...]:
        """The views that its elements come from."""
        return self.sources

    @property
    def is_costly(self) -> bool:
        """Whether an element takes a loop to compute."""
        return self.has_loop

    def get(self, index: Index) -> Expr:
        """Compute an element."""
        return self.compute(index)


def strides_of(shape: tuple[Expr, ...]) -> tuple[Expr, ...]:
    """Return the strides of an array that lies in memory row by row."""
    return (shape[1], ONE) if len(shape) == 2 else (ONE,) * len(shape)


def whole_view(base: tree.Array, shape: tuple[Expr, ...], bounds: tuple[Size | None, ...]) -> View:
    """Return the view that begins where a named array does."""
    roots = frozenset((root.home, root.name) for root in tree.roots(base))
    return View(
        element=base.type[:-2],
        shape=shape,
        strides=strides_of(shape),
        bounds=bounds,
        base=base,
        offset=ZERO,
        roots=roots,
        partition=WHOLE,
    )


def single(value: Expr) -> Lazy:
    """Return a number as an array without dimensions."""
    return Lazy(element=value.type, shape=(), bounds=(), compute=lambda _: value)


def elsewhere(*arrays: Elements) -> tuple[tuple[View, bool], ...]:
    """Return the sources of an array whose elements come from any index of these."""
    return tuple((view, False) for array in arrays for view, _ in array.reads)


def rearranged(
    array: Elements, shape: tuple[Expr, ...], bounds: tuple[Size | None, ...], source: Callable[[Index], Index]
) -> Lazy:
    """Return an array of another one's elements. `source` maps an index to that of the other."""
    return Lazy(
        element="u32" if array.element == "u16" else array.element,
        shape=shape,
        bounds=bounds,
        borrows=array.borrows,
        compute=lambda index: array.get(source(index)),
        sources=elsewhere(array),
        has_loop=array.is_costly,
    )
