"""Lower a built-in policy, which is tested with the core and has no memory for temporary arrays.

Its loops count no steps and check nothing. So its indices and the ends of its slices must lie within their arrays, and
only one that is written with a minus sign counts from the end.

A `cumsum` that is read once and in order is not stored. Authors' rules keep their temporary for it, because a board
accepts an image only if the rules need exactly the memory that its firmware was built for.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from gossamer.rules import tree
from gossamer.rules.arrays import numbers
from gossamer.rules.arrays.statements import lower
from gossamer.rules.c.tidying import rewritten, tidied
from gossamer.rules.checking.checks import check
from gossamer.rules.errors import RulesError, RulesProblem
from gossamer.rules.operations import ELEMENTWISE, Operation, Store, form_of
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.tree import Expr, Piece


def lower_trusted(read: ReadClass) -> ReadClass:
    """Check a class, and return it with plain loops over elements. Raises RulesError."""
    read = lower(read, {id(cumsum) for method in read.written for cumsum in _streamed(method, read)})
    check(read, one_coding=False)
    what, fix = "needs a temporary array, which a built-in policy cannot have", "work in place, or write a loop"
    problems = [
        RulesProblem(one.file, one.line, 0, 0, "", f"`{one.text}` {what}", fix) for one in read.temporaries.values()
    ]
    if problems:
        raise RulesError(problems)
    return replace(read, methods=tuple(tidied(rewritten(method, _unchecked)) for method in read.methods))


def _streamed(method: tree.Method, read: ReadClass) -> Iterator[Expr]:
    """Yield each `cumsum` that one loop reads in order, for a sum or an assignment."""
    for piece in tree.inside(method):
        match piece:
            case Operation(name="sum", operands=(vector, *_)) | Store(target=tree.Array(), value=vector):
                yield from _cumsums(vector, read)


def _cumsums(vector: Expr, read: ReadClass) -> Iterator[Expr]:
    if not isinstance(vector, Operation) or form_of(vector).axes != (False,) or read.irregular.stretches(vector):
        return
    if vector.name == "cumsum":
        yield vector
    elif vector.name in ELEMENTWISE and (vector.form.element != "u32" or vector.name == "whole"):
        # Arithmetic on whole numbers is computed twice, the first time for its faults.
        for operand in vector.operands:
            yield from _cumsums(operand, read)


def _unchecked(piece: Piece) -> Piece | None:
    """Return a piece as it is if no check can fail, or None for a check."""
    match piece:
        case tree.Take() | tree.Require():
            return None
        case tree.Call(name="slice_end" | "from_end", arguments=(index, count)):
            match index:
                case tree.Literal(value=number) if number < 0:
                    return numbers.from_end(index, count)
                case tree.Binary(op="-", left=tree.Literal(value=0), right=back):
                    return numbers.subtract(count, back)
            return index
        case tree.Item(array=tree.Window(base=base, offset=offset), index=index):
            # Some arrays of the core are functions of an index, or members of its structs, and have no address.
            return replace(piece, array=base, index=numbers.add(offset, index))
    return piece
