"""Lower the operations that work on each element, and those that create arrays."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays import numbers, stretching
from gossamer.rules.arrays.code import Code, RefusedError
from gossamer.rules.arrays.frame import Frame, Value, as_number
from gossamer.rules.arrays.numbers import ONE, ZERO, compare, is_constant, is_static
from gossamer.rules.arrays.sizes import Size, smallest
from gossamer.rules.arrays.values import Elements, Index, Lazy, View, rearranged
from gossamer.rules.limits import ELEMENTS_MAX
from gossamer.rules.operations import ARITHMETIC, COMPARISONS, NOT_EMPTY, WRAPS, Operation, form_of, is_shared
from gossamer.rules.tree import Expr

_MAY_FAIL: Final = frozenset(ARITHMETIC) - {"&", "|", "^"} | {
    "negative",
    "square",
    "power",
    "magnitude",
    "int",
    "unsigned",
}


def elementwise(frame: Frame, operation: Operation) -> Value:
    """Lower one of ELEMENTWISE."""
    code, form = frame.code, operation.form
    _check_order(frame, operation)
    values = stretching.operands(frame, operation)
    if not form.rank:
        given_numbers = [as_number(value) for value in values]
        may_skip = operation.name in ("where", "and", "or")  # C would miss the fault of an operand that it skips.
        return _formula(code, operation, [*map(code.let, given_numbers)] if may_skip else given_numbers)
    shape: list[Expr] = []
    bounds: list[Size | None] = []
    for axis in range(-form.rank, 0):
        given = [
            (value.shape[axis], value.bounds[axis])
            for value, operand in zip(values, operation.operands, strict=True)
            if isinstance(value, Elements) and -axis <= len(value.shape) and not form_of(operand).axes[axis]
        ] or [(ONE, Size.of(1))]
        shape.append(max((length for length, _ in given), key=lambda length: (is_constant(length), is_static(length))))
        bounds.append(smallest(bound for _, bound in given))
    like = Elements(element=form.element, shape=tuple(shape), bounds=tuple(bounds))
    arrays = [broadcast(frame, *pair, like, form.axes) for pair in zip(values, operation.operands, strict=True)]
    source = arrays[0]
    # A copy of a list shares the arrays in it, and a conversion that the author did not write is no copy in Python.
    is_implicit = (
        operation.name != "copy" and operation.at is operation.operands[0].at and is_shared(operation.operands[0])
    )
    is_shallow = is_implicit or (form.is_list and form.rank == 2)
    found = Lazy(
        element=form.element,
        shape=like.shape,
        bounds=like.bounds,
        capacity=smallest(array.capacity for array in arrays),
        borrows=source.borrows.union(*(view.roots for view, _ in source.reads)) if is_shallow else frozenset(),
        compute=lambda index: _formula(code, operation, [array.get(index) for array in arrays]),
        sources=tuple(read for array in arrays for read in array.reads),
        has_loop=any(array.is_costly for array in arrays),
    )
    if form.element == "u32" and operation.name in _MAY_FAIL:
        _check_elements(code, found)
    return found


def _check_elements(code: Code, array: Lazy) -> None:
    """Compute all elements for their faults, which numpy would meet now, even if some are never used."""
    code.require(compare("<=", numbers.count_of(array.shape), numbers.whole(ELEMENTS_MAX)), "STEPS")
    with code.each(array.shape) as index:
        code.emit(tree.Do(array.get(index), at=code.statement))


def _check_order(frame: Frame, operation: Operation) -> None:
    """Refuse a side effect within `np.clip` or `a[mask] += x`, whose two steps read in another order than numpy."""
    has_two = operation.name in ("minimum", "where") and any(one.at is operation.at for one in operation.operands)
    if has_two and operation.form.rank and frame.effects.changes(*operation.operands[1:]):
        raise RefusedError(operation.at, "has a side effect that may change its array", "assign it to a name first")


def broadcast(frame: Frame, value: Value, written: Expr, like: Elements, unit_axes: Sequence[bool]) -> Elements:
    """Return a value with the shape of another array. Only axes that the types show to have length 1 are repeated."""
    if isinstance(value, Expr):
        number = frame.code.pin(value)
        return Lazy(element=number.type, shape=like.shape, bounds=like.bounds, compute=lambda _: number)
    axes = form_of(written).axes
    skipped = len(like.shape) - len(axes)
    for length, wanted, is_unit in zip(value.shape, like.shape[skipped:], axes, strict=True):
        if not is_unit:
            frame.code.require_equal(length, wanted)
    if not skipped and all(is_wanted or not is_unit for is_unit, is_wanted in zip(axes, unit_axes, strict=True)):
        return value

    def source(index: Index) -> Index:
        return tuple(ZERO if is_unit else position for position, is_unit in zip(index[skipped:], axes, strict=True))

    return rearranged(frame.stored(value, written.at) if value.is_costly else value, like.shape, like.bounds, source)


def _formula(code: Code, operation: Operation, values: Sequence[Expr]) -> Expr:
    """Return one element of an operation's result."""
    name, kind, first = operation.name, operation.form.element, values[0]
    at = operation.at
    match name:
        case _ if name in ARITHMETIC:
            return (tree.Wrapping if operation.detail == WRAPS else tree.Binary)(kind, name, first, values[1], at=at)
        case _ if name in COMPARISONS:
            return compare(name, *values)
        case "negative" | "~" | "not":
            return tree.Unary(kind, "-" if name == "negative" else name, first, at=at)
        case "and" | "or":
            return numbers.logic(name, *values)
        case "copy" | "float" | "whole":
            return numbers.convert(kind, first)
        case "where":
            return numbers.choose(*values)
        case "fill":
            return numbers.choose(values[2], *values[:2])
        case "square" | "isnan":
            first = first if isinstance(first, tree.Item) else code.let(first, "x")
            return tree.Binary(kind, "*", first, first, at=at) if name == "square" else compare("!=", first, first)
        case "minimum" | "maximum" | "power" if kind == "u32":
            name = "whole_power" if name == "power" else name[:3]
        case "position":
            values = [*map(numbers.from_end, values[:2], values[2:], strict=False), *values[2:]]
    return tree.Call(kind, name, tuple(values), at=at)


def full(frame: Frame, operation: Operation) -> Value:
    """Lower an array with one value throughout."""
    *shape, value = (frame.code.pin(as_number(value)) for value in frame.operands(operation.operands))
    for length in shape:
        frame.code.require_length(length)
    bounds = tuple(map(frame.code.bounds.size, shape))
    return Lazy(element=operation.form.element, shape=tuple(shape), bounds=bounds, compute=lambda _: value)


def arange(frame: Frame, operation: Operation) -> Value:
    """Lower an array of successive numbers."""
    code = frame.code
    first, end = (code.pin(as_number(value)) for value in frame.operands(operation.operands))
    code.require_length(count := code.pin(numbers.distance(first, end), "count"))
    at, bounds = code.at, (code.bounds.passes(first, end),)

    def element(index: Index) -> Expr:
        return index[0] if first == ZERO else tree.Binary("u32", "+", first, index[0], at=at)

    return Lazy(element="u32", shape=(count,), bounds=bounds, compute=element)


def same(frame: Frame, operation: Operation) -> Value:
    """Lower a change of type that keeps the elements. An array that is made of a list shares nothing with others."""
    array = frame.array(operation.operands[0])
    assert isinstance(array, View | Lazy)
    if operation.detail == NOT_EMPTY:
        frame.code.require(compare("!=", array.shape[0], ZERO), "EMPTY")
    return replace(array, borrows=frozenset()) if form_of(operation.operands[0]).is_list else array
