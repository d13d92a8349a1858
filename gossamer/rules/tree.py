"""What rules are after reading: a small tree in which everything has a type.

Two texts that differ only in layout, comments or docstrings give equal trees.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

# Types are names: "u32", "f32", "bool"; elements of arrays also "u16"; "none" for what gives nothing.
# A "u32" is any whole number, which is signed; `whole` decides which of them need the type "i64" in C.
# Only while reading there are "whole", literals that take the type beside them, and "?", what has been refused.


@dataclass(eq=False, repr=False)
class Piece:
    """Anything in the tree. `at` is where the author wrote it; it takes no part in comparisons."""

    at: ast.AST = field(kw_only=True)
    # The types that numpy gives its value in turn, which nodes do not tell apart: dtypes, Python's `int`, or the marks
    # in `operations.py`. They take no part in comparisons either.
    numpy_types: tuple[Any, ...] = field(default=(), kw_only=True)

    # Written once, not for each class: making a class of these would take longer than checking most files.
    def _meant(self) -> list[tuple[str, Any]]:
        return [(name, value) for name, value in vars(self).items() if name not in ("at", "numpy_types")]

    def __repr__(self) -> str:
        return f"{type(self).__name__}({', '.join(f'{name}={value!r}' for name, value in self._meant())})"

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and self._meant() == other._meant()

    __hash__ = None


@dataclass(eq=False, repr=False)
class Expr(Piece):
    """A piece that has a value, whose `type` is one of the names above."""

    type: str


@dataclass(eq=False, repr=False)
class Literal(Expr):
    """A number or boolean that is known when the class is read."""

    value: Any  # int, bool, or a float that binary32 holds


@dataclass(eq=False, repr=False)
class Local(Expr):
    """A local variable or an argument of a method."""

    name: str


@dataclass(eq=False, repr=False)
class Fact(Expr):
    """What a node knows: `peers`, `round`, ..."""

    name: str


@dataclass(eq=False, repr=False)
class Option(Expr):
    """What the experiment sets."""

    name: str


@dataclass(eq=False, repr=False)
class SignedOption(Option):
    """A whole option that may be negative."""


@dataclass(eq=False, repr=False)
class Field(Expr):
    """One value of the class; `home` is "kept" or "scratch"."""

    home: str
    name: str


@dataclass(eq=False, repr=False)
class SignedField(Field):
    """A field that is declared as `int`."""


@dataclass(eq=False, repr=False)
class Array(Expr):
    """An array by name: its `home` is the "node", the class ("option", "kept", "scratch"), or an "argument".

    A constant is a "table", and the lowering of arrays adds "temporary" ones.
    """

    home: str
    name: str
    length: Expr


@dataclass(eq=False, repr=False)
class Length(Expr):
    """The length of an array that is a method's argument."""

    name: str


@dataclass(eq=False, repr=False)
class Element(Expr):
    """One value of an array, selected by its index."""

    array: Array
    index: Expr


@dataclass(eq=False, repr=False)
class Unary(Expr):
    """An operator with one operand."""

    op: str  # "-", "~", "not"
    value: Expr


@dataclass(eq=False, repr=False)
class Binary(Expr):
    """An arithmetic or bitwise operator with two operands."""

    op: str  # + - * / // % & | ^ << >>
    left: Expr
    right: Expr


@dataclass(eq=False, repr=False)
class Wrapping(Binary):
    """An operation on whole numbers whose upper bits a mask removes, so that it may overflow."""


@dataclass(eq=False, repr=False)
class Compare(Expr):
    """A comparison of two values."""

    op: str  # < <= > >= == !=
    left: Expr
    right: Expr


@dataclass(eq=False, repr=False)
class Logic(Expr):
    """An `and` or `or`, which evaluates only as many values as it needs."""

    op: str  # "and", "or"
    values: tuple[Expr, ...]


@dataclass(eq=False, repr=False)
class Choice(Expr):
    """A conditional expression: `then if test else other`."""

    test: Expr
    then: Expr
    other: Expr


@dataclass(eq=False, repr=False)
class Convert(Expr):
    """A value that is converted to this piece's type."""

    value: Expr


@dataclass(eq=False, repr=False)
class Call(Expr):
    """A function of the language: `below`, `min`, ..."""

    name: str
    arguments: tuple[Expr, ...]


@dataclass(eq=False, repr=False)
class Verb(Expr):
    """What a node does: `send`, ..."""

    name: str
    arguments: tuple[Expr, ...]


@dataclass(eq=False, repr=False)
class Helper(Expr):
    """A method that the author wrote."""

    name: str
    arguments: tuple[Expr, ...]


@dataclass(eq=False, repr=False)
class Assign(Piece):
    """A statement that stores one value."""

    target: Expr  # Local, Fact, Field or Element
    value: Expr


@dataclass(eq=False, repr=False)
class Do(Piece):
    """A call that stands as a statement, so that its result is dropped."""

    call: Expr


@dataclass(eq=False, repr=False)
class If(Piece):
    """A conditional statement; `other` is its `else` branch."""

    test: Expr
    then: tuple[Piece, ...]
    other: tuple[Piece, ...]


@dataclass(eq=False, repr=False)
class While(Piece):
    """A loop that tests its condition before each pass."""

    test: Expr
    body: tuple[Piece, ...]


@dataclass(eq=False, repr=False)
class For(Piece):
    """A loop whose variable counts from `first` to just below `end`."""

    name: str
    first: Expr
    end: Expr
    body: tuple[Piece, ...]


@dataclass(eq=False, repr=False)
class Return(Piece):
    """The end of a method, with its result if it has one."""

    value: Expr | None


@dataclass(eq=False, repr=False)
class Break(Piece):
    """A jump out of the innermost loop."""


@dataclass(eq=False, repr=False)
class Continue(Piece):
    """A jump to the next pass of the innermost loop."""


@dataclass(eq=False, repr=False)
class Method(Piece):
    """The definition of a method; `result` is the type that it returns."""

    name: str
    result: str
    arguments: tuple[tuple[str, str], ...]  # name and type
    body: tuple[Piece, ...]


# --- What only the lowering of arrays writes --------------------------------------------------------------------------


@dataclass(eq=False, repr=False)
class Window(Array):
    """The `length` elements of `base` from `offset` on. Its home and name are those of `base`."""

    base: Array
    offset: Expr


@dataclass(eq=False, repr=False)
class Pointer(Array):
    """A variable that refers to one of the arrays `roots`; its home is "variable"."""

    roots: tuple[Array, ...]


@dataclass(eq=False, repr=False)
class Capacity(Expr):
    """The number of elements that a temporary array has room for."""

    name: str


@dataclass(eq=False, repr=False)
class Item(Element):
    """An element whose index is known to be in range."""


@dataclass(eq=False, repr=False)
class Point(Piece):
    """Make the `Pointer` of this name refer to an array."""

    name: str
    array: Array


@dataclass(eq=False, repr=False)
class Each(For):
    """A loop over the elements of arrays. It takes no steps itself."""


@dataclass(eq=False, repr=False)
class Loop(While):
    """A `while` that takes no steps itself."""


@dataclass(eq=False, repr=False)
class Take(Piece):
    """Take steps from the budget."""

    count: Expr


@dataclass(eq=False, repr=False)
class Require(Piece):
    """End the method with one of RULES_FAULTS unless a condition holds."""

    test: Expr
    fault: str


@dataclass(eq=False, repr=False)
class Sort(Piece):
    """Sort the elements of a window that are `stride` apart. With `keys`, fill it with their sorted indices instead."""

    array: Window
    stride: Expr
    keys: Window | None
    key_stride: Expr
    storage: tuple[str, ...] = ("u32", "u32")  # how the whole numbers of the array and of the keys are stored
    wanted: tuple[Expr, ...] = ()  # the first, stride and count of the only positions that are read; otherwise all are


@dataclass(eq=False, repr=False)
class Carried(Expr):
    """The array at a `position` of a message, as an argument of `pack` or `message`. A number has no `shape`."""

    array: Array
    shape: tuple[Expr, ...]
    position: int
    storage: str = ""  # of its elements in C, once that is known


@dataclass(eq=False, repr=False)
class Checked(Call):
    """A function of gs_rules_math.h that can be a fault."""


@dataclass(eq=False, repr=False)
class After(Expr):
    """A value that is computed after some assignments."""

    before: tuple[Assign, ...]
    value: Expr


@dataclass(frozen=True)
class Temporary:
    """Where a temporary array lies among those of its element type, in elements, and which source it is for."""

    element: str
    size: Expr
    offset: Expr
    text: str
    file: str
    line: int


@dataclass(frozen=True)
class SentArray:
    """The bounds of one array of a class's messages: of its size, and of each length, which may be fixed."""

    size: Expr
    lengths: tuple[Expr, ...]
    are_fixed: tuple[bool, ...]


def stem(name: str) -> str:
    """Return a variable's name without its suffix: `x'2` is a later `x`, and `i#3` is one that no author wrote."""
    return name.partition("#")[0].partition("'")[0]


def roots(array: Array) -> tuple[Array, ...]:
    """Return the named arrays that an array may lie in."""
    if isinstance(array, Window):
        return roots(array.base)
    return array.roots if isinstance(array, Pointer) else (array,)


def inside(piece: Piece) -> Iterator[Piece]:
    """Yield a piece and all that it is made of, in the author's order."""
    waiting = [piece]
    while waiting:
        yield (piece := waiting.pop())
        for value in reversed(vars(piece).values()):  # Calling `parts` would double the time.
            if isinstance(value, Piece):
                waiting.append(value)
            elif type(value) is tuple:
                waiting += [part for part in reversed(value) if isinstance(part, Piece)]


def parts(piece: Piece) -> Iterator[Piece]:
    """Yield what a piece is directly made of."""
    for value in vars(piece).values():
        if isinstance(value, Piece):
            yield value
        elif isinstance(value, tuple):
            yield from (part for part in value if isinstance(part, Piece))
