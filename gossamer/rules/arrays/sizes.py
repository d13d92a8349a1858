"""Bound the lengths of arrays by what is known before a run, such as `parameters` and the options."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import reduce
from typing import Final, NamedTuple

from gossamer.rules import tree
from gossamer.rules.arrays.numbers import NOWHERE, ZERO, add, binary, fact, is_constant, multiply, whole
from gossamer.rules.declare import ROUNDS_MAX
from gossamer.rules.tree import Expr

# The C must work for any sizes. These typical ones decide between two bounds that are both right.
_TYPICAL: Final = {
    "parameters": 1000, "peers_max": 4, "messages_max": 4, "nodes": 16, "rounds": 100, "layers": 3, "batch": 16,
    "batch_outputs": 64,
}  # fmt: skip
_TYPICAL_OPTION: Final = 8
_FACT_BOUNDS: Final = {"peers": "peers_max", "places": "peers_max", "messages": "messages_max", "node": "nodes"}
_VERB_BOUNDS: Final = {
    **dict.fromkeys(("choose", "sender"), "peers_max"),
    **dict.fromkeys(("layer_start", "bias_start", "layer_end", "layer_outputs"), "parameters"),
}


class _Factor(NamedTuple):
    kind: str  # "fact", "option" or "quotient"
    name: str
    sides: tuple[Size, ...] = ()


_Term = tuple[_Factor, ...]


@dataclass(frozen=True)
class Size:
    """A polynomial of facts and options, with positive coefficients."""

    terms: tuple[tuple[_Term, int], ...] = ()

    @classmethod
    def of(cls, number: int) -> Size:
        """Return a constant."""
        return cls((((), number),) if number else ())

    def __add__(self, other: Size) -> Size:
        return _size(self._counts() + other._counts())

    def __mul__(self, other: Size) -> Size:
        counts: Counter[_Term] = Counter()
        for a, m in self.terms:
            counts.update({tuple(sorted((*a, *b), key=repr)): m * n for b, n in other.terms})
        return _size(counts)

    def __or__(self, other: Size) -> Size:
        """Return a size that is at least either of the two."""
        return _size(self._counts() | other._counts())

    def __le__(self, other: Size) -> bool:
        """Tell whether this size is certain to be at most the other."""
        return self._counts() <= other._counts()

    def _counts(self) -> Counter[_Term]:
        return Counter(dict(self.terms))

    @property
    def typical(self) -> float:
        """The value in a typical experiment."""
        return sum(number * math.prod(map(_typical, term)) for term, number in self.terms)

    def expression(self) -> Expr:
        """Return the size as a tree."""
        products = (reduce(multiply, map(_expression, term), _number(number)) for term, number in self.terms)
        return reduce(add, products, ZERO)


def _size(counts: Mapping[_Term, int]) -> Size:
    return Size(tuple(sorted(counts.items(), key=repr)))


def _number(number: int) -> Expr:
    return whole(min(number, 2**32 - 1))  # A size as great as that is refused when the memory is planned.


def _factor(kind: str, name: str, *sides: Size) -> Size:
    return Size((((_Factor(kind, name, sides),), 1),))


def _typical(factor: _Factor) -> float:
    if factor.kind == "quotient":
        return factor.sides[0].typical / max(factor.sides[1].typical, 1)
    return _TYPICAL[factor.name] if factor.kind == "fact" else _TYPICAL_OPTION


def _expression(factor: _Factor) -> Expr:
    if factor.kind == "quotient":
        return binary("//", *(side.expression() for side in factor.sides))
    return fact(factor.name) if factor.kind == "fact" else tree.Option("u32", factor.name, at=NOWHERE)


def smallest(sizes: Iterable[Size | None]) -> Size | None:
    """Return the best of several bounds of one number."""
    return min(filter(None, sizes), key=lambda size: size.typical, default=None)


def product(sizes: Iterable[Size | None]) -> Size | None:
    """Return the product of bounds, if all are known."""
    found = Size.of(1)
    for size in sizes:
        if size is None:
            return None
        found *= size
    return found


def either(a: Size | None, b: Size | None) -> Size | None:
    """Return a bound of a number that is bounded by one of these."""
    return a and b and a | b


def _sum(a: Size | None, b: Size | None) -> Size | None:
    return a and b and a + b


class Bound(NamedTuple):
    """A whole number is at most `size`, and at least -`depth` unless that is None.

    What its text does not show to be negative counts as 0 or more. So a bound can be wrong, and a store checks it.
    """

    size: Size
    depth: Size | None = Size()


class Bounds:
    """Bound the whole numbers of one method."""

    def __init__(self) -> None:
        self._known: dict[str, Bound] = {}
        self._depths: dict[str, Size | None] = {}  # also of the variables that have no upper bound

    def note(self, value: Expr, bound: Bound | None) -> None:
        """Note the bound of a variable that is assigned only once, or of an array's length."""
        if bound:
            self._known[repr(value)] = bound

    def note_value(self, variable: Expr, value: Expr) -> None:
        """Note the only value that a variable is assigned."""
        if found := self.of(value):
            self.note(variable, found)
        elif not _is_difference(value):
            self._depths[repr(variable)] = self._depth(value)

    def size(self, value: Expr) -> Size | None:
        """Return the upper bound of a number."""
        if isinstance(value, tree.Local | tree.Length):
            return found.size if (found := self._known.get(repr(value))) else None
        return exact(value) or self._of_call(value) or self._of_operator(value)

    def certain(self, value: Expr) -> Size | None:
        """Return the bound of a number, unless it may be negative."""
        found = self.of(value)
        return found.size if found and found.depth == Size() else None

    def of(self, value: Expr) -> Bound | None:
        """Return the bound of a number, or None if only a run could tell."""
        if isinstance(value, tree.Local | tree.Length):
            return self._known.get(repr(value))
        size = self.size(value)
        return Bound(size, self._depth(value)) if size else None

    def _of_operator(self, value: Expr) -> Size | None:
        match value:
            case tree.Literal():
                return Size()
            case tree.Unary(op="-", value=inner):
                return self._depth(inner)
            case tree.Binary(op="+" | "-" as op, left=left, right=right):
                return _sum(self.size(left), self.size(right) if op == "+" else self._depth(right))
            case tree.Binary(op="*", left=left, right=right) if Size() in map(self._depth, (left, right)):
                return product(map(self.size, (left, right)))
            case tree.Binary(op="//", left=left, right=right) if self._depth(right) == Size():
                return _quotient(self.size(left), right)
            case tree.Binary(op=">>", left=left):
                return self.size(left)
            case tree.Choice(then=then, other=other):
                return either(self.size(then), self.size(other))
            case tree.Call(name="max", arguments=arguments):
                return reduce(either, map(self.size, arguments))
            case tree.Call(name="min", arguments=arguments):
                return smallest(map(self.size, arguments))
        return None

    def _depth(self, value: Expr) -> Size | None:
        """Return how far below 0 the text of a number shows that it can be, or None if there is no bound."""
        match value:
            case tree.Literal(value=number):
                return Size.of(max(-number, 0))
            case tree.SignedOption() | tree.SignedField() | tree.Unary(op="~"):
                return None
            case tree.Local():
                return found.depth if (found := self.of(value)) else self._depths.get(repr(value), Size())
            case tree.Unary(value=inner):
                return self.size(inner)
            case tree.Binary(op="+" | "-" as op, left=left, right=right):
                return _sum(self._depth(left), self._depth(right) if op == "+" else self.size(right))
            case tree.Binary(op="%", right=right):
                return self._depth(right)
            case tree.Binary(op=op, left=left, right=right):
                depths = self._depth(left), self._depth(right)
                is_natural = Size() in depths if op == "&" else depths == (Size(), Size())
                return Size() if is_natural else None
            case tree.Choice(then=then, other=other):
                return either(self._depth(then), self._depth(other))
            case tree.Call(name="min" | "max" as name, arguments=arguments):
                found_depths = [*map(self._depth, arguments)]
                return reduce(either, found_depths) if name == "min" else smallest(found_depths)
        return Size()

    def passes(self, first: Expr, end: Expr) -> Size | None:
        """Return a bound of how many numbers a range has."""
        depth = self._depth(first)
        return _sum(self.size(end), Size() if depth is None and _is_difference(first) else depth)

    def counter(self, first: Expr, end: Expr) -> Bound | None:
        """Return the bound of a range's numbers."""
        size = self.size(end)
        return Bound(size, self._depth(first)) if size else None

    def is_safe(self, value: Expr) -> bool:
        """Tell whether a constant keeps to its bound whatever the options are, so that it needs no check."""
        return is_constant(value) and self.certain(value) is not None

    def _of_call(self, value: Expr) -> Size | None:
        match value:
            case tree.Fact(name=name) if name in _FACT_BOUNDS:
                return _factor("fact", _FACT_BOUNDS[name])
            case tree.Verb(name=name) if name in _VERB_BOUNDS:
                return _factor("fact", _VERB_BOUNDS[name])
            case tree.Option(name=name) if name.startswith("len "):  # The length of a `rounds` option.
                return Size.of(ROUNDS_MAX)
            case tree.Call(name="below", arguments=(_, end)) | tree.Binary(op="%", right=end):
                return self.size(end)
            case tree.Call(name="mul_div", arguments=(a, b, divisor)):
                return _quotient(product([self.certain(a), self.certain(b)]), divisor)
        return None


def _is_difference(value: Expr) -> bool:
    """Tell whether only a subtraction can make a number negative. Without a bound, it is taken to be 0 or more."""
    return not any(
        isinstance(part, tree.SignedOption | tree.SignedField | tree.Unary)
        or (isinstance(part, tree.Literal) and part.value < 0)
        for part in tree.inside(value)
    )


def _quotient(size: Size | None, divisor: Expr) -> Size | None:
    fixed = exact(divisor)
    return _factor("quotient", "", size, fixed) if size and fixed else size


def exact(value: Expr) -> Size | None:
    """Return a number that is known before the run."""
    match value:
        case tree.Literal(value=number) if number >= 0:
            return Size.of(number)
        case tree.SignedOption():
            return None
        case tree.Fact(name=name) if name in _TYPICAL:
            return _factor("fact", name)
        case tree.Option(name=name) if not name.startswith("len "):
            return _factor("option", name)
        case tree.Binary(op="+" | "*" as op, left=left, right=right) if (a := exact(left)) and (b := exact(right)):
            return a + b if op == "+" else a * b
    return None
