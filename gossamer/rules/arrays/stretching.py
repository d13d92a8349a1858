"""Broadcast the axes that `irregular.py` finds, whose length is 1 in some or all runs."""

from __future__ import annotations

from collections.abc import Sequence
from functools import reduce

from gossamer.rules import tree
from gossamer.rules.arrays import reductions
from gossamer.rules.arrays.frame import Frame, Value, as_array
from gossamer.rules.arrays.numbers import NOWHERE, ONE, ZERO, choose, compare, is_constant, logic, zero
from gossamer.rules.arrays.sizes import Size, either, smallest
from gossamer.rules.arrays.values import Elements, Index, Lazy, rearranged
from gossamer.rules.irregular import broadcasts, has_axis
from gossamer.rules.operations import Operation
from gossamer.rules.tree import Expr


def operands(frame: Frame, operation: Operation) -> list[Value]:
    """Lower the operands of an operation by element, and stretch them to each other's lengths."""
    values, irregular = frame.operands(operation.operands), frame.knowledge.irregular
    for axis in range(-operation.form.rank, 0) if broadcasts(operation) else ():
        places = [place for place, written in enumerate(operation.operands) if has_axis(written, axis)]
        loose = [place for place in places if axis in irregular.stretches(operation.operands[place])]
        if not loose:
            continue
        fixed = [as_array(values[place]) for place in places if place not in loose]
        if fixed:
            length, bound = fixed[0].shape[axis], smallest(array.bounds[axis] for array in fixed)
        else:
            arrays = [as_array(values[place]) for place in loose]
            length = frame.code.pin(reduce(_longer, (array.shape[axis] for array in arrays)), "length")
            bound = reduce(either, (array.bounds[axis] for array in arrays))
        for place in loose:
            values[place] = _stretched(frame, as_array(values[place]), axis, length, bound)
    return values


def _longer(a: Expr, b: Expr) -> Expr:
    return a if b in (a, ONE) else b if a == ONE else choose(compare("==", a, ONE), b, a)


def for_target(frame: Frame, value: Value, written: Expr, target: Elements) -> Value:
    """Stretch an array to the lengths of the one that it is copied into."""
    for axis in frame.knowledge.irregular.stretches(written):
        value = _stretched(frame, as_array(value), axis, target.shape[axis], target.bounds[axis])
    return value


def _stretched(frame: Frame, array: Elements, axis: int, length: Expr, bound: Size | None) -> Elements:
    if (own := array.shape[axis]) == length:
        return array
    is_single = compare("==", own, ONE)
    if own != ONE:
        frame.code.require(logic("or", is_single, compare("==", own, length)), "SHAPE")

    def source(index: Index) -> Index:
        return _with(index, axis, ZERO if own == ONE else choose(is_single, ZERO, index[axis]))

    return rearranged(array, _with(array.shape, axis, length), _with(array.bounds, axis, bound), source)


def _with[Item](items: Sequence[Item], axis: int, item: Item) -> tuple[Item, ...]:
    return tuple(item if position == axis else old for position, old in enumerate(items, -len(items)))


def reduction(frame: Frame, operation: Operation) -> Value:
    """Lower one of REDUCTIONS. If the length of a sum of no vectors is not known, it is a single element."""
    code, irregular, total = frame.code, frame.knowledge.irregular, reductions.reduction(frame, operation)
    if (rows := irregular.summed(operation)) is None or isinstance(total, Expr):
        return total
    if not is_constant(total.shape[0]):
        irregular.note_open_sum(operation)
    if not irregular.is_open_sum(operation):
        return total
    has_rows = code.let(compare("!=", frame.counts[id(rows)], ZERO), "has_rows")
    nothing = zero(total.element) if operation.name == "sum" else tree.Literal("f32", float("nan"), at=NOWHERE)

    def element(index: Index) -> Expr:
        found = code.variable("total", nothing)
        with code.when(has_rows):
            code.assign(found, total.get(index))
        return found

    return Lazy(
        element=total.element,
        shape=(code.let(choose(has_rows, total.shape[0], ONE), "length"),),
        bounds=(either(total.bounds[0], Size.of(1)),),
        compute=element,
        sources=total.reads,
        has_loop=total.is_costly,
    )
