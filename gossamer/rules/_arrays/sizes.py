"""Bound the lengths of arrays by what is known before a run, such as `parameters` and the options."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import reduce
from typing import Final, NamedTuple

from gossamer.rules import _tree as tree
from gossamer.rules._arrays.numbers import NOWHERE, ZERO, add, binary, fact, is_constant, multiply, whole
from gossamer.rules._tree import Expr
from gossamer.rules.declare import ROUNDS_MAX

# The C must work for any sizes. These typical ones decide between two bounds that are both right.
_TYPICAL: Final = {
    "parameters": 1000, "peers_max": 4, "messages_max": 4, "nodes": 16, "rounds": 100, "layers": 3, "batch": 16,
    "batch_outputs": 64,
}  # fmt: skip
_TYPICAL_OPTION: Final = 8
_FACT_BOUNDS: Final = {"peers": "peers_max", "places": "peers_max", "messages": "messages_max", "node": "nodes"}
_VERB_BOUNDS: Final = {
    **dict.fromkeys(("choose", "sender"), "peers_max"),
    **dict.fromkeys(("layer_start", "bias_start", "layer_end"), "parameters"),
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


class Bound(NamedTuple):
    """A whole number is at most `size`, unless it `may_wrap` and has become negative."""

    size: Size
    may_wrap: bool = False


class Bounds:
    """Bound the whole numbers of one method."""

    def __init__(self) -> None:
        self._known: dict[str, Bound] = {}

    def note(self, value: Expr, bound: Bound | None) -> None:
        """Note the bound of a variable that is assigned only once, or of an array's length."""
        if bound:
            self._known[repr(value)] = bound

    def size(self, value: Expr) -> Size | None:
        """Return the bound of a number that is known not to be negative."""
        found = self.of(value)
        return found.size if found else None

    def certain(self, value: Expr) -> Size | None:
        """Return the bound of a number, unless it may be negative."""
        found = self.of(value)
        return found.size if found and not found.may_wrap else None

    def of(self, value: Expr) -> Bound | None:
        """Return the bound of a number, or None if only a run could tell."""
        if isinstance(value, tree.Local | tree.Length):
            return self._known.get(repr(value))
        if size := _exact(value) or self._of_call(value):
            return Bound(size)
        match value:
            case tree.Binary(op="-", left=left, right=right):
                return self._difference(left, right)
            case tree.Binary(op="+" | "*" as op, left=left, right=right):
                a, b = self.of(left), self.of(right)
                if a and b and (op == "+" or not (a.may_wrap and b.may_wrap)):
                    return Bound(a.size + b.size if op == "+" else a.size * b.size, a.may_wrap or b.may_wrap)
            case tree.Choice(then=then, other=other):
                return self._greatest((then, other))
            case tree.Call(name="max", arguments=arguments):
                return self._greatest(arguments)
        return None

    def _difference(self, left: Expr, right: Expr) -> Bound | None:
        """Bound `left - right`, which is greater than `left` if `right` is negative."""
        found, taken = self.of(left), self.of(right)
        if isinstance(right, tree.Binary) and right.op == "-":
            more = self.certain(right.right)
            return Bound(found.size + more, may_wrap=True) if found and more else None
        return Bound(found.size, may_wrap=True) if found and not (taken and taken.may_wrap) else None

    def is_safe(self, value: Expr) -> bool:
        """Tell whether a constant keeps to its bound whatever the options are, so that it needs no check."""
        return is_constant(value) and self.certain(value) is not None

    def _greatest(self, values: tuple[Expr, ...]) -> Bound | None:
        bounds = [bound for value in values if (bound := self.of(value))]
        if len(bounds) < len(values):
            return None
        return Bound(reduce(Size.__or__, (bound.size for bound in bounds)), any(bound.may_wrap for bound in bounds))

    def _of_call(self, value: Expr) -> Size | None:
        match value:
            case tree.Fact(name=name) if name in _FACT_BOUNDS:
                return _factor("fact", _FACT_BOUNDS[name])
            case tree.Verb(name=name) if name in _VERB_BOUNDS:
                return _factor("fact", _VERB_BOUNDS[name])
            case tree.Option():  # The length of a `rounds` option.
                return Size.of(ROUNDS_MAX)
            case tree.Call(name="min", arguments=arguments):
                return smallest(map(self.certain, arguments))
            case tree.Call(name="below", arguments=(_, end)) | tree.Binary(op="%", right=end):
                return self.certain(end)
            case tree.Call(name="mul_div", arguments=(a, b, divisor)):
                return _quotient(product([self.certain(a), self.certain(b)]), divisor)
            case tree.Binary(op="//", left=left, right=divisor):
                return _quotient(self.certain(left), divisor)
            case tree.Binary(op=">>", left=left):
                return self.certain(left)
        return None


def _quotient(size: Size | None, divisor: Expr) -> Size | None:
    exact = _exact(divisor)
    return _factor("quotient", "", size, exact) if size and exact else size


def _exact(value: Expr) -> Size | None:
    """Return a number that is known before the run."""
    match value:
        case tree.Literal(value=number):
            return Size.of(number)
        case tree.Fact(name=name) if name in _TYPICAL:
            return _factor("fact", name)
        case tree.Option(name=name) if not name.startswith("len "):
            return _factor("option", name)
        case tree.Binary(op="+" | "*" as op, left=left, right=right) if (a := _exact(left)) and (b := _exact(right)):
            return a + b if op == "+" else a * b
    return None
