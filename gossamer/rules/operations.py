"""The part of the typed tree that describes whole arrays. `arrays` lowers it to the loops of `tree.py`.

An operation's name says what its operands and `detail` are:

| name | operands | detail |
|---|---|---|
| a key of ELEMENTWISE | numbers or arrays, which are broadcast | WRAPS, or None |
| a member of REDUCTIONS, `sort`, `argsort` | an array, and a `ddof` or a quantile | the axis, or None |
| `variable` | | its name |
| `array` | a named array, and its shape if it has two dimensions | |
| `index` | an array, and the numbers that the parts name | a `Part` for each subscript |
| `gather` | an array, and an array of row numbers or a mask | |
| `flat` | a matrix, whose elements are picked by their `position` | |
| `reshape` | an array, and the given lengths | the position of -1, or None |
| `length` | an array | the axis, or None for the size |
| `full` | the lengths, and the value | |
| `arange` | the first number and the end | |
| `list`, `join` | the items; the arrays whose rows follow each other | |
| `cumsum`, `matmul`, `append` | a vector; two matrices; a variable that holds a list, and an item | |
| `choice` | a condition and two arrays | |
| `same` | an array | NOT_EMPTY, or None |
| `transpose`, `nonzero` | an array | |
| `store`, `result` | an array that needs memory of its own; one that a helper returns | |
| `message` | a message's number | the position among its arrays, or None if it has only one |
| `call` | a call of a helper that returns an array | |
| `results` | the values that a helper returns to an `Unpack` | |
| `returned` | | the position among those values |
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple

from gossamer.rules import tree
from gossamer.rules.table import QUIET
from gossamer.rules.tree import Expr, Piece

ARITHMETIC: Final = ("+", "-", "*", "/", "//", "%", "&", "|", "^", "<<", ">>")
COMPARISONS: Final = ("<", "<=", ">", ">=", "==", "!=")
ELEMENTWISE: Final = frozenset(
    {
        *ARITHMETIC,
        *COMPARISONS,
        *("negative", "~", "not", "and", "or", "copy", "float", "whole", "where", "fill"),
        *("abs", "sign", "sqrt", "exp", "log", "finite", "isnan", "floor", "ceil", "rint"),
        *("log2", "log1p", "tanh", "sin", "cos", "arccos"),
        *("position", "square", "power", "minimum", "maximum", "magnitude", "int", "unsigned", "divisor"),
    }
)
# `least` and `greatest` are Python's `min` and `max`, which skip a NaN unless it comes first.
EXTREMES: Final = ("min", "max", "argmin", "argmax", "least", "greatest", "argleast", "arggreatest")
REDUCTIONS: Final = ("sum", "mean", "var", "median", "quantile", *EXTREMES)
BUILT: Final = ("list", "join", "comprehension")
NOT_EMPTY: Final = "not empty"  # numpy cannot stack an empty list
WRAPS: Final = "wraps"  # as `tree.Wrapping`
# Marks among a piece's `numpy_types`.
LIKE: Final = "like"  # A `full` has the type of the array whose lengths it takes.
WIDENED: Final = "widened"  # numpy computes a sum with 64 bits.

_OF_OPERAND: Final = ("index", "flat", "reshape", "transpose", "same")
_IN_MEMORY: Final = (
    "append",
    "cumsum",
    *BUILT,
    "variable",
    "array",
    "choice",
    "store",
    "message",
    "call",
    "returned",
    "sort",
    "argsort",
    "nonzero",
)


class Form(NamedTuple):
    """The type of a number or an array."""

    element: str
    axes: tuple[bool, ...] = ()  # for each dimension, whether it is an axis of length 1 that broadcasts
    is_list: bool = False  # in Python, it is a list or a tuple
    has_list_rows: bool = False  # so are its rows
    is_signed: bool = False  # numpy would hold signed integers
    is_tuple: bool = False  # it may be a tuple, which numpy reads as several subscripts

    @property
    def rank(self) -> int:
        """The number of dimensions."""
        return len(self.axes)

    @property
    def type(self) -> str:
        """The name of the type in the tree, such as "f32[]"."""
        return self.element + "[]" * self.rank


SEVERAL: Final = Form("u32")  # the type of a helper with several results; its own value in C is always 0


class Part(NamedTuple):
    """One subscript: "at" an index, "back" from the end, a "slice", or a "new" axis."""

    kind: str
    has_first: bool = False
    has_end: bool = False
    step: int = 1


@dataclass(eq=False, repr=False)
class Operation(Expr):
    """An operation on arrays, or one on numbers that the loops' tree lacks."""

    name: str
    operands: tuple[Expr, ...]
    form: Form
    detail: Any


@dataclass(eq=False, repr=False)
class Iteration(Piece):
    """The head of a loop: `before` runs once, and `bindings` give the author's names their values in each pass."""

    before: tuple[Piece, ...]
    counter: str
    first: Expr
    end: Expr
    bindings: tuple[Piece, ...]


@dataclass(eq=False, repr=False)
class Comprehension(Operation):
    """A list of its one operand's values, for the passes in which all tests hold."""

    iteration: Iteration
    tests: tuple[Expr, ...]


@dataclass(eq=False, repr=False)
class Bind(Piece):
    """Make a variable refer to an array that is in memory."""

    name: str
    value: Expr


@dataclass(eq=False, repr=False)
class Store(Piece):
    """Copy a number or an array into an array, or into a part of one."""

    target: Expr
    value: Expr


@dataclass(eq=False, repr=False)
class Unpack(Piece):
    """Call a helper with several results. `bindings` give each to a new variable."""

    call: tree.Helper
    bindings: tuple[Bind | tree.Assign, ...]

    @property
    def names(self) -> set[str]:
        """The new variables."""
        places = (one if isinstance(one, Bind) else one.target for one in self.bindings)
        return {place.name for place in places if isinstance(place, Bind | tree.Local)}


def form_of(value: Expr) -> Form:
    """Return the type of any expression."""
    if isinstance(value, Operation):
        return value.form
    return Form(value.type[:-2], (False,)) if value.type.endswith("[]") else Form(value.type)


def in_numpy(value: Expr, kind: Any) -> Expr:
    """Return an expression with a further one of its `numpy_types`."""
    return replace(value, numpy_types=(*value.numpy_types, kind))


def is_array(value: Expr) -> bool:
    """Tell whether an expression is an array or a list."""
    return value.type.endswith("[]")


def is_operation(value: Piece, *names: str) -> bool:
    """Tell whether a piece is an operation with one of these names."""
    return isinstance(value, Operation) and value.name in names


def origin(value: Expr) -> Expr:
    """Return the array that an expression is a view of, or the expression itself."""
    while isinstance(value, Operation) and value.name in _OF_OPERAND:
        value = value.operands[0]
    return value


def is_in_memory(value: Expr) -> bool:
    """Tell whether the elements of an array are stored, and not computed when they are needed."""
    return isinstance(found := origin(value), tree.Array) or is_operation(found, *_IN_MEMORY)


def is_shared(value: Expr) -> bool:
    """Tell whether an array may also be reached by another name."""
    return isinstance(found := origin(value), tree.Array) or is_operation(found, "variable", "array", "choice")


def is_call(value: Piece) -> bool:
    """Tell whether an expression must be computed exactly once, and in its turn."""
    return isinstance(value, tree.Helper) or (isinstance(value, tree.Verb) and value.name not in QUIET)


def needs_lowering(piece: Piece) -> bool:
    """Tell whether a piece contains anything of this module."""
    return any(isinstance(part, Operation | Bind | Store) for part in tree.inside(piece))
