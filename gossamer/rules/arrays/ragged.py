"""Lower lists of vectors that may differ in length.

Such a list is a matrix of one column, which has each vector after a header with its length. So variables, arguments,
results, copies and joins need nothing of their own. Its `bounds` are those of the number of vectors, and of the length
of a vector with its header.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import NamedTuple

from gossamer.rules import tree
from gossamer.rules.arrays import numbers
from gossamer.rules.arrays.code import Code
from gossamer.rules.arrays.frame import Frame, Value, as_array
from gossamer.rules.arrays.knowledge import common
from gossamer.rules.arrays.numbers import ONE, ZERO, add, binary, compare, convert, is_constant, subtract, whole
from gossamer.rules.arrays.sizes import Bound, Size
from gossamer.rules.arrays.values import Elements, Index, Lazy, View, rearranged, whole_view
from gossamer.rules.irregular import HEADER_BITS, concatenated, header_cells
from gossamer.rules.operations import Form, Operation
from gossamer.rules.tree import Expr


def note_item(frame: Frame, rows: Expr, length: Expr) -> None:
    """Note the length of a vector that goes into a list. The list is ragged unless all have one constant length."""
    irregular = frame.knowledge.irregular
    if (family := irregular.family(rows)) is not None:
        if not frame.knowledge.learn(("item", family), length if is_constant(length) else None, common, rows.at):
            irregular.note_lengths_differ(rows)


def width_bound(item: Elements) -> Size | None:
    """Return a bound of the elements that a vector takes with its header."""
    return item.bounds[0] and item.bounds[0] + Size.of(header_cells(item.element))


def columns(frame: Frame, item: Elements) -> tuple[Elements, Elements]:
    """Return the header of a vector and the vector, as they go into a ragged list."""
    length, cells = frame.code.let(item.shape[0], "length"), header_cells(item.element)
    frame.code.require(compare("<", length, whole(2**HEADER_BITS)), "RANGE")

    def header(index: Index) -> Expr:
        if cells == 1:
            return convert("u32" if item.element == "u16" else item.element, length)
        return compare("!=", binary("&", binary(">>", length, index[0]), ONE), ZERO)

    return (
        Lazy(element=item.element, shape=(whole(cells), ONE), bounds=(Size.of(cells), Size.of(1)), compute=header),
        rearranged(item, (length, ONE), (item.bounds[0], Size.of(1)), lambda index: index[:1]),
    )


def as_column(array: Elements) -> Elements:
    """Return a ragged list with its one column, which a variable or a helper may not be known to have."""
    array = replace(array, shape=(array.shape[0], ONE))
    return replace(array, strides=(ONE, ONE)) if isinstance(array, View) else array


def use(frame: Frame, value: Expr) -> Value | None:
    """Lower the length, an item, a slice or the concatenation of a ragged list. It is None for any other expression."""
    irregular = frame.knowledge.irregular
    if (found := concatenated(value)) and irregular.is_ragged(found[1]):
        return _concatenation(frame, value, _List.of(frame, found[1]))
    if isinstance(value, Operation) and value.name in ("length", "index") and irregular.is_ragged(value.operands[0]):
        rows = _List.of(frame, *value.operands)
        return rows.length() if value.name == "length" else _part(frame, value, rows)
    return None


class _List(NamedTuple):
    frame: Frame
    view: View

    @classmethod
    def of(cls, frame: Frame, written: Expr, *later: Expr) -> _List:
        (found,) = frame.operands([written], later)
        return cls(frame, frame.view(as_array(found), written.at))

    def length(self) -> Expr:
        """Return the number of vectors."""
        code = self.frame.code
        count = code.variable("count", ZERO)
        with self.each():
            code.assign(count, add(count, ONE))
        code.bounds.note(count, Bound(bound) if (bound := self.view.bounds[0]) else None)
        return count

    @contextmanager
    def each(self) -> Iterator[View]:
        """Collect the body of a loop over the vectors."""
        code = self.frame.code
        position = code.variable("position", ZERO)
        with code.block() as body:
            yield self._next(code, position)
        has_more = compare("<=", add(position, whole(header_cells(self.view.element))), self.view.shape[0])
        code.emit(tree.Loop(has_more, tuple(body), at=code.statement))

    def item(self, number: Expr) -> View:
        """Return a vector, whose number is in range."""
        code = self.frame.code
        number, position = code.let(number, "index"), code.variable("position", ZERO)
        with code.each((number,)):
            self._next(code, position)
        return self._next(code, position)

    def _next(self, code: Code, position: Expr) -> View:
        """Return the vector whose header is at a position, and move that to the next one."""
        view, cells = self.view, header_cells(self.view.element)
        length = code.variable("length", ZERO)
        with code.each((whole(cells),)) as (bit,):
            cell = convert("u32", view.get((add(position, bit), ZERO)))
            code.assign(length, cell if cells == 1 else binary("|", length, binary("<<", cell, bit)))
        first = code.variable("first", add(position, whole(cells)))
        # After a fault in a helper, its result may hold anything.
        code.assign(length, numbers.call("u32", "min", length, subtract(view.shape[0], first)))
        code.assign(position, add(first, length))
        bound = view.bounds[1] and _without(view.bounds[1], cells)
        shape, offset = (length,), add(view.offset, first)
        return replace(view, shape=shape, bounds=(bound,), capacity=None, offset=offset, strides=(ONE,), partition=None)


def _without(size: Size, number: int) -> Size:
    return Size(tuple((term, left) for term, count in size.terms if (left := count if term else count - number) > 0))


def _part(frame: Frame, operation: Operation, rows: _List) -> Elements:
    """Lower a subscript, by applying it to the numbers of the vectors."""
    code, at, form = frame.code, operation.at, Form("u32", (False,))
    everything = Operation(form.type, "arange", (ZERO, rows.length()), form, None, at=at)
    form = form if operation.form.rank == 2 else Form("u32")
    picked = frame.lower(replace(operation, type=form.type, form=form, operands=(everything, *operation.operands[1:])))
    if isinstance(picked, Expr):
        return rows.item(picked)
    out, count = _space(frame, rows, at)
    with code.each(picked.shape) as index:
        item = rows.item(picked.get(index))
        cells = whole(header_cells(item.element))
        _append(
            frame, out, count, replace(item, shape=(add(cells, item.shape[0]),), offset=subtract(item.offset, cells))
        )
    return replace(whole_view(out, (count, ONE), rows.view.bounds), borrows=rows.view.borrows | rows.view.roots)


def _concatenation(frame: Frame, value: Expr, rows: _List) -> View:
    frame.code.require(compare("!=", rows.view.shape[0], ZERO), "EMPTY")
    out, count = _space(frame, rows, value.at)
    with rows.each() as item:
        _append(frame, out, count, item)
    return whole_view(out, (count,), (rows.view.size,))


def _space(frame: Frame, rows: _List, at: ast.AST) -> tuple[tree.Array, Expr]:
    """Return a temporary with room for all of a list, and a variable for how much of it is filled."""
    like = Elements(element=rows.view.element, shape=rows.view.shape[:1], bounds=(rows.view.size,))
    return frame.space_for(like, at).base, frame.code.variable("count", ZERO)


def _append(frame: Frame, out: tree.Array, count: Expr, item: View) -> None:
    frame.write(replace(whole_view(out, item.shape, item.bounds), offset=count), item)
    frame.code.assign(count, add(count, item.shape[0]))
