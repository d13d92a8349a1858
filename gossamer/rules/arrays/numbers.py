"""Build the arithmetic on lengths and offsets, which is modulo 2^32, without terms that have no effect."""

from __future__ import annotations

import ast
from typing import Final

from gossamer.rules import tree
from gossamer.rules.table import CHANGING
from gossamer.rules.tree import Expr

NOWHERE: Final = ast.Pass(lineno=0, col_offset=0)


def whole(number: int) -> Expr:
    """Return a literal. A negative one wraps around."""
    return tree.Literal("u32", number % 2**32, at=NOWHERE)


ZERO: Final = whole(0)
ONE: Final = whole(1)
LENGTH_END: Final = whole(2**31)  # No length is as great.


def zero(kind: str) -> Expr:
    """Return the zero of a type."""
    return tree.Literal(kind, {"u32": 0, "f32": 0.0, "bool": False}[kind], at=NOWHERE)


def fact(name: str) -> Expr:
    """Return a whole number that the node knows."""
    return tree.Fact("u32", name, at=NOWHERE)


def binary(op: str, a: Expr, b: Expr) -> Expr:
    """Return `a op b` as it is."""
    return tree.Binary(a.type, op, a, b, at=NOWHERE)


def add(a: Expr, b: Expr) -> Expr:
    """Return the sum of two whole numbers."""
    if isinstance(a, tree.Literal) and isinstance(b, tree.Literal):
        return whole(a.value + b.value)
    return b if a == ZERO else a if b == ZERO else binary("+", a, b)


def subtract(a: Expr, b: Expr) -> Expr:
    """Return the difference of two whole numbers."""
    if isinstance(a, tree.Literal) and isinstance(b, tree.Literal):
        return whole(a.value - b.value)
    return a if b == ZERO else binary("-", a, b)


def multiply(a: Expr, b: Expr) -> Expr:
    """Return the product of two whole numbers."""
    if isinstance(a, tree.Literal) and isinstance(b, tree.Literal):
        return whole(a.value * b.value)
    return ZERO if ZERO in (a, b) else b if a == ONE else a if b == ONE else binary("*", a, b)


def distance(first: Expr, end: Expr) -> Expr:
    """Return how many numbers a range has. It stops at the greatest u32."""
    return end if first == ZERO and is_natural(end) else call("u32", "distance", first, end)


def gap(first: Expr, end: Expr) -> Expr:
    """Do the same for two positions in an array."""
    return end if first == ZERO else choose(compare(">", end, first), subtract(end, first), ZERO)


def count_of(shape: tuple[Expr, ...]) -> Expr:
    """Return the number of elements in a shape. It stops at the greatest u32."""
    lengths = [length for length in shape if length != ONE]
    return call("u32", "times", *lengths) if len(lengths) == 2 else lengths[0] if lengths else ONE


def compare(op: str, a: Expr, b: Expr) -> Expr:
    """Return a comparison."""
    return tree.Compare("bool", op, a, b, at=NOWHERE)


def logic(op: str, *tests: Expr) -> Expr:
    """Join conditions with "and" or "or"."""
    return tree.Logic("bool", op, tests, at=NOWHERE)


def negate(test: Expr) -> Expr:
    """Return `not test`."""
    return tree.Unary("bool", "not", test, at=NOWHERE)


def choose(test: Expr, then: Expr, other: Expr) -> Expr:
    """Return `then if test else other`."""
    return tree.Choice(then.type, test, then, other, at=NOWHERE)


def convert(kind: str, value: Expr) -> Expr:
    """Return a value as another type."""
    return value if value.type == kind else tree.Convert(kind, value, at=NOWHERE)


def call(kind: str, name: str, *arguments: Expr) -> Expr:
    """Call a function of the language, or one of gs_rules_arrays.h."""
    return tree.Call(kind, name, arguments, at=NOWHERE)


def is_natural(value: Expr) -> bool:
    """Tell whether the text of a whole number shows that it is not negative."""
    if isinstance(value, tree.Binary):
        return value.op != "-" and is_natural(value.left) and is_natural(value.right)
    if isinstance(value, tree.Literal):
        return bool(value.value >= 0)
    return type(value) in (tree.Fact, tree.Option, tree.Length)


def from_end(index: Expr, count: Expr) -> Expr:
    """Return the position that an index names, or one that no array has."""
    if isinstance(index, tree.Literal) and index.value < 0:
        return subtract(count, whole(min(-index.value, 2**31)))
    return index if is_natural(index) else call("u32", "from_end", index, count)


def is_constant(value: Expr) -> bool:
    """Tell whether a number is the same throughout a call of the rules."""
    if isinstance(value, tree.Binary):
        return is_constant(value.left) and is_constant(value.right)
    return isinstance(value, tree.Literal | tree.Option) or (
        isinstance(value, tree.Fact) and value.name not in CHANGING
    )


def is_static(value: Expr) -> bool:
    """Tell whether a number is the same throughout a call of one method."""
    return is_constant(value) or isinstance(value, tree.Length)
