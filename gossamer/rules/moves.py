"""Follow the arrays of a class through its variables, arguments and results."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from typing import Final, NamedTuple

from gossamer.rules import tree
from gossamer.rules.operations import Bind, Operation, Unpack, is_array
from gossamer.rules.tree import Expr, Piece

_UNCHANGED: Final = ("same", "store", "choice", "result", "call", "array")


class Move(NamedTuple):
    """An array goes from one place to another with its shape. A place is an expression's `id`, or a tuple."""

    source: Hashable
    target: Hashable


def moves(methods: Sequence[tree.Method]) -> Iterator[Move]:
    """Yield the moves of all arrays."""
    for method in methods:
        for piece in tree.inside(method):
            yield from _moves(method, piece)


def _moves(method: tree.Method, piece: Piece) -> Iterator[Move]:
    match piece:
        case Bind(name=name, value=value):
            yield Move(id(value), ("variable", method.name, name))
        case Operation(name="variable", detail=name):
            yield Move(("variable", method.name, name), id(piece))
        case tree.Helper(name=name, arguments=arguments):
            yield from (Move(id(one), ("argument", name, position)) for position, one in _arrays(arguments))
            yield Move(("result", name), id(piece))
        case tree.Array(home="argument", name=name):
            yield Move(("argument", method.name, [own for own, _ in method.arguments].index(name)), id(piece))
        case tree.Return(value=Operation(name="results", operands=results)):
            yield from (Move(id(one), ("result", method.name, position)) for position, one in _arrays(results))
        case tree.Return(value=Expr() as value) if is_array(value):
            yield Move(id(value), ("result", method.name))
        case Unpack(call=call, bindings=bindings):
            results = tuple(one.value for one in bindings)
            yield from (Move(("result", call.name, position), id(one)) for position, one in _arrays(results))
        case Operation(name=name, operands=operands) if name in _UNCHANGED:
            yield from (Move(id(one), id(piece)) for _, one in _arrays(operands))


def _arrays(values: Sequence[Expr]) -> Iterator[tuple[int, Expr]]:
    return ((position, value) for position, value in enumerate(values) if is_array(value))
