"""Lower lists, comprehensions and joined arrays, whose items are written one after the other."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import replace

from gossamer.rules import tree
from gossamer.rules.arrays import numbers, ragged
from gossamer.rules.arrays.frame import Frame, Value, as_number, changed_while_borrowed
from gossamer.rules.arrays.knowledge import common
from gossamer.rules.arrays.messages import read_message
from gossamer.rules.arrays.numbers import ONE, ZERO, add, compare, is_constant, multiply, subtract
from gossamer.rules.arrays.sizes import Size, either, product
from gossamer.rules.arrays.values import Elements, Lazy, Root, View, single, whole_view
from gossamer.rules.operations import BUILT, Comprehension, Operation, is_operation, is_shared
from gossamer.rules.tree import Expr


def built(frame: Frame, operation: Operation) -> Value:
    """Lower one of BUILT."""
    items = _Items(frame, operation, is_sum=False)
    view = items.view(items.add_all(operation))
    return replace(view, borrows=items.shared) if operation.form.is_list else view


def total(frame: Frame, operation: Operation) -> tuple[Value, Expr]:
    """Return the sum of a list's items and their number, without storing the list."""
    items = _Items(frame, operation, is_sum=True)
    items.add_all(operation)
    frame.counts[id(operation)] = items.count
    return items.sum or items.view(Size.of(1)), items.count


class _Items:
    """Write items into a temporary, or add them up. `count` is their number so far."""

    def __init__(self, frame: Frame, operation: Operation, *, is_sum: bool) -> None:
        self._frame, self._code, self._operation, self._is_sum = frame, frame.code, operation, is_sum
        self._has_rows, element = operation.form.rank == 2, operation.form.element
        self.count: Expr = ZERO
        self.shared: frozenset[Root] = frozenset()  # the arrays that Python's list would refer to
        self.sum = self._code.variable("sum", numbers.zero(element)) if is_sum and not self._has_rows else None
        self._array = None if self.sum else frame.allocate(operation.at, element)
        self._width_bound: Size | None = Size() if self._has_rows else Size.of(1)
        self._width: Expr = ONE
        self._is_ragged = frame.knowledge.irregular.is_ragged(operation)
        if self._is_ragged:
            frame.knowledge.learn(("width", id(operation)), ONE, lambda a, _: a, operation.at)
        elif self._has_rows and not operation.operands:  # The rows that are appended to `[]` are mostly models.
            frame.knowledge.learn(("width", id(operation)), numbers.fact("parameters"), lambda a, _: a, operation.at)
        if self._has_rows:
            known = frame.knowledge.get(("width", id(operation)), ZERO)
            self._width = known or self._code.variable("width", ZERO)
            if is_sum and known:
                self._clear()

    def view(self, count_bound: Size | None) -> View:
        """Return the items, or the sum of arrays."""
        assert self._array
        self._frame.resize(self._array, product([count_bound, self._width_bound]))
        # The first pass learns the width only from the items. Its guess would make the width seem to vary.
        width = self._frame.knowledge.get(("width", id(self._operation))) or self._width
        axes = [(self.count, count_bound)] * (not self._is_sum) + [(width, self._width_bound)] * self._has_rows
        return whole_view(self._array, tuple(length for length, _ in axes), tuple(bound for _, bound in axes))

    def add_all(self, part: Expr) -> Size | None:
        """Add the items of a list or the rows of an array, and return a bound of their number."""
        code, before, outer = self._code, self.count, self._code.at
        if not isinstance(part, Operation) or part.name not in BUILT:
            with self._frame.scope():
                return self._add_rows(part)
        code.at, bound = part.at, Size() if part.name == "join" else None
        if isinstance(part, Comprehension):
            bound = self._add_passes(part)
        elif part.name == "list":
            for item in part.operands:
                self._add(item)
            bound = Size.of(len(part.operands))
        else:
            for operand in part.operands:
                more = self.add_all(operand)
                bound = bound and more and bound + more
        code.take(multiply(subtract(self.count, before), self._width))
        code.at = outer
        return bound

    def _add_passes(self, comprehension: Comprehension) -> Size | None:
        frame, code, head = self._frame, self._code, comprehension.iteration
        with frame.scope():
            for piece in head.before:
                frame.lower_statement(piece)
            first, end = (code.pin(as_number(value), "end") for value in frame.operands([head.first, head.end]))
            counter, before = tree.Local("u32", head.counter, at=head.at), self.count
            bound = code.bounds.passes(first, end)
            code.bounds.note(counter, code.bounds.counter(first, end))
            code.emit(tree.Take(numbers.distance(first, end), at=head.at))
            kept = code.variable("count", before) if comprehension.tests or self._is_ragged else None
            with code.block() as body, ExitStack() as tests:
                for piece in head.bindings:
                    frame.lower_statement(piece)
                for test in comprehension.tests:
                    tests.enter_context(code.when(frame.number(test)))
                self.count = kept or add(before, subtract(counter, first))
                self._add(comprehension.operands[0])
                if kept:
                    code.assign(kept, self.count)
            code.emit(tree.Each(head.counter, first, end, tuple(body), at=code.statement))
        self.count = (
            code.variable("count", kept) if kept else code.let(add(before, numbers.distance(first, end)), "count")
        )
        return bound

    def _add(self, item: Expr) -> None:
        frame = self._frame
        if self._is_ragged:
            self._add_with_header(item)
            return
        with frame.scope():
            if is_operation(item, "message") and not (self._is_sum or frame.knowledge.received):
                assert isinstance(item, Operation)
                number, length = frame.number(item.operands[0]), numbers.fact("parameters")
                ragged.note_item(frame, self._operation, length)
                self._note_width(length, frame.code.bounds.size(length), ONE)
                read_message(frame, item, number, self._place(self.count, 1))
            elif isinstance(value := frame.lower(item), Expr):
                self._put(single(value), self.count)
            else:
                self._note_shared(item, value)
                ragged.note_item(frame, self._operation, value.shape[0])
                self._note_width(value.shape[0], value.bounds[0], ONE)
                self._put(value, self.count)
        self.count = add(self.count, ONE)

    def _add_with_header(self, item: Expr) -> None:
        with self._frame.scope():
            self._note_shared(item, vector := self._frame.array(item))
            self._width_bound = either(self._width_bound, ragged.width_bound(vector))
            for column in ragged.columns(self._frame, vector):
                self._put_rows(column)

    def _add_rows(self, written: Expr) -> Size | None:
        array = self._frame.array(written)
        self._note_shared(written, array)
        if self._has_rows:
            self._note_width(array.shape[1], array.bounds[1], array.shape[0])
        self._put_rows(array)
        return array.bounds[0]

    def _put_rows(self, array: Elements) -> None:
        code = self._code
        with code.each(array.shape[:1]) as (row,):
            one = Lazy(element=array.element, shape=array.shape[1:], bounds=(), compute=lambda i: array.get((row, *i)))
            self._put(one, add(self.count, row))
        self.count = code.let(add(self.count, array.shape[0]), "count")

    def _note_shared(self, written: Expr, array: Elements) -> None:
        roots = array.borrows | (array.roots if isinstance(array, View) and is_shared(written) else frozenset())
        if roots and self._frame.effects.changes(self._operation):
            raise changed_while_borrowed(self._operation.at)
        self.shared |= roots if self._has_rows else frozenset()

    def _note_width(self, width: Expr, bound: Size | None, rows: Expr) -> None:
        """Check the length of some rows. The first row sets it, unless all have one constant length."""
        code, key = self._code, ("width", id(self._operation))
        self._width_bound = either(self._width_bound, bound)
        if self._frame.knowledge.learn(key, width if is_constant(width) else None, common, self._operation.at):
            return
        with code.when(compare("!=", rows, ZERO)) if rows != ONE else ExitStack():
            with code.when(compare("==", self.count, ZERO)):
                code.assign(self._width, width)
                if self._is_sum:
                    self._clear()
            code.require(compare("==", self._width, width), "SHAPE")

    def _clear(self) -> None:
        target = self._place(ZERO, 1)
        with self._code.each(target.shape) as index:
            self._code.assign(target.get(index), numbers.zero(target.element))

    def _place(self, position: Expr, rank: int) -> View:
        """Return the memory of an item. Its check fails only if a bound is wrong."""
        assert self._array
        offset = multiply(position, self._width)
        if not self._code.bounds.is_safe(end := add(offset, self._width)):
            self._code.require(compare("<=", end, self._array.length), "INDEX")
        return replace(whole_view(self._array, (self._width,) * rank, (None,) * rank), offset=offset)

    def _put(self, item: Elements, position: Expr) -> None:
        code = self._code
        if self.sum:
            code.assign(self.sum, code.exactly("+", self.sum, item.get(())))
            return
        target = self._place(ZERO if self._is_sum else position, len(item.shape))
        with code.each(target.shape) as index:
            place, value = target.get(index), item.get(index)
            code.assign(place, code.exactly("+", place, value) if self._is_sum else value)
