"""Lower the operations that pick or rearrange elements."""

from __future__ import annotations

import ast
from dataclasses import replace
from typing import NamedTuple

from gossamer.rules import tree
from gossamer.rules.arrays import numbers
from gossamer.rules.arrays.code import Code, RefusedError
from gossamer.rules.arrays.frame import Frame, Value, as_array, as_number
from gossamer.rules.arrays.numbers import ONE, ZERO, add, compare, count_of, multiply, subtract, whole
from gossamer.rules.arrays.sizes import Bound, Size, smallest
from gossamer.rules.arrays.values import WHOLE, Elements, Index, View, elsewhere, rearranged, strides_of, whole_view
from gossamer.rules.operations import Operation, Part, is_operation
from gossamer.rules.tree import Expr


class _Axis(NamedTuple):
    """An axis of a subscript's result."""

    source: int | None  # the axis of the array that it runs along, or None for a new one
    step: Expr
    length: Expr
    bound: Size | None


def named(frame: Frame, array: tree.Array, *shape: Expr) -> View:
    """Return an array of the node, the class or the caller."""
    frame.knowledge.arrays.setdefault((array.home, array.name), array)
    if array.home != "argument":
        shape = shape or (array.length,)
        return whole_view(array, shape, tuple(map(frame.code.bounds.size, shape)))
    passed, shape = frame.passed(array.name), shape or (array.length,)
    shape = tuple(known or given for known, given in zip(passed.shape, shape, strict=False))
    view = whole_view(array, shape, passed.bounds[: len(shape)])
    return replace(view, capacity=passed.capacity, partition=passed.partition)


def length(frame: Frame, operation: Operation) -> Value:
    """Lower the length of an axis, or the number of elements."""
    array, axis = frame.array(operation.operands[0]), operation.detail
    found = frame.code.pin(count_of(array.shape), "count") if axis is None else array.shape[axis]
    if bound := array.size if axis is None else array.bounds[axis]:
        if isinstance(found, tree.Local | tree.Length) and not is_operation(operation.operands[0], "variable"):
            found = frame.code.variable("length", found)  # The bound holds only once this statement's checks are made.
        frame.code.bounds.note(found, Bound(bound))
    return found


def part(frame: Frame, operation: Operation) -> Elements:
    """Lower a subscript. An element is an array without dimensions."""
    code = frame.code
    first, *others = frame.operands(operation.operands)
    array, given = as_array(first), [code.pin(as_number(value), "index") for value in others]
    written = [*operation.operands[1:]]
    parts: list[Part] = [*operation.detail]
    parts += [Part("slice")] * (len(array.shape) - sum(one.kind != "new" for one in parts))
    starts: list[Expr] = []
    axes: list[_Axis] = []
    for one in parts:
        if one.kind == "new":
            axes.append(_Axis(None, ZERO, ONE, Size.of(1)))
        elif one.kind == "slice":
            ends = written[len(written) - len(given) :][:2] if one.has_first and one.has_end else []
            start, axis = _slice(code, one, given, array, len(starts))
            axis = axis._replace(bound=smallest([axis.bound, _extent(code, *ends) if ends else None]))
            starts.append(start)
            axes.append(axis)
        else:
            starts.append(_position(code, given.pop(0), array.shape[len(starts)], is_back=one.kind == "back"))
    found = _along(array, starts, axes)
    return replace(found, partition=_partition(array, parts)) if isinstance(found, View) else found


def _position(code: Code, index: Expr, count: Expr, *, is_back: bool) -> Expr:
    if is_back:
        index = (
            replace(index, value=-index.value) if isinstance(index, tree.Literal) else code.exactly("-", ZERO, index)
        )
    index = code.pin(numbers.from_end(index, count), "index")
    if not (isinstance(index, tree.Literal) and isinstance(count, tree.Literal) and index.value < count.value):
        code.require_once(compare("<", index, count), "INDEX")
    return index


def _slice(code: Code, one: Part, given: list[Expr], array: Elements, axis: int) -> tuple[Expr, _Axis]:
    count, bound = array.shape[axis], array.bounds[axis]
    if one.step < 0:
        return subtract(count, ONE), _Axis(axis, whole(-1), count, bound)
    first = code.pin(numbers.call("u32", "slice_end", given.pop(0), count), "first") if one.has_first else ZERO
    end = count
    if one.has_end:
        bound = smallest([bound, code.bounds.certain(given[0])])
        end = code.pin(numbers.call("u32", "slice_end", given.pop(0), count), "end")
    count = numbers.gap(first, end) if one.has_end else subtract(end, first)
    if one.step > 1:
        count = numbers.binary("//", add(count, whole(one.step - 1)), whole(one.step))
    return first, _Axis(axis, whole(one.step), code.pin(count, "count"), bound)


def _extent(code: Code, first: Expr, end: Expr) -> Size | None:
    """Return a bound of the length of `a[first:end]`, if that is written `a[i : i + k]`."""
    is_stable = isinstance(first, tree.Local) or numbers.is_constant(first)
    if is_stable and isinstance(end, tree.Binary) and end.op == "+" and end.left == first:
        return code.bounds.size(end.right)
    return None


def _along(array: Elements, starts: list[Expr], axes: list[_Axis]) -> Elements:
    shape, bounds = tuple(axis.length for axis in axes), tuple(axis.bound for axis in axes)
    if isinstance(array, View):
        strides = tuple(
            ZERO if axis.source is None else multiply(axis.step, array.strides[axis.source]) for axis in axes
        )
        offset = array.address(tuple(starts))
        return replace(
            array, shape=shape, bounds=bounds, capacity=array.size, offset=offset, strides=strides, partition=None
        )

    def source(index: Index) -> Index:
        found = [*starts]
        for axis, position in zip(axes, index, strict=True):
            if axis.source is not None:
                found[axis.source] = add(found[axis.source], multiply(position, axis.step))
        return tuple(found)

    return replace(rearranged(array, shape, bounds, source), capacity=array.size)


def _partition(array: Elements, parts: list[Part]) -> str | None:
    assert isinstance(array, View)
    first, *others = parts
    if any(one != Part("slice") for one in others) or first.kind == "new":
        return None
    if first.kind == "slice":
        return array.partition if not first.has_first and first.step == 1 else None
    is_row = bool(others) and array.partition == WHOLE and numbers.is_constant(array.shape[1])
    return f"rows of {array.shape[1]!r}" if is_row else None


def transpose(frame: Frame, operation: Operation) -> Value:
    """Lower `.T`."""
    array = frame.array(operation.operands[0])
    return _along(array, [ZERO, ZERO], [_Axis(axis, ONE, array.shape[axis], array.bounds[axis]) for axis in (1, 0)])


def reshape(frame: Frame, operation: Operation) -> Value:
    """Lower `.reshape`, and `flat`, which is a view whatever numpy's layout is."""
    code, written, since = frame.code, operation.operands[0], len(frame.held)
    first, *others = frame.operands(operation.operands)
    view, given = frame.view(as_array(first), written.at), [code.pin(as_number(value), "count") for value in others]
    for length in given:
        code.require_length(length)
    if not view.is_contiguous:
        raise RefusedError(written.at, "has gaps, so numpy may or may not copy it", "write .copy() after it")
    shape = _shape(code, code.pin(_size_of(view), "count"), given, 0 if operation.name == "flat" else operation.detail)
    bounds = tuple(smallest([code.bounds.size(side), view.size]) for side in shape)
    # numpy may have laid out a computed matrix column by column, and then its reshape is a copy.
    is_computed = (
        operation.name == "reshape" and len(view.shape) == 2 and any(home == "temporary" for home, _ in view.roots)
    )
    borrows = view.borrows | view.roots if is_computed and not frame.is_private(view, since) else view.borrows
    partition = WHOLE if view.partition == WHOLE else None
    return replace(
        view,
        shape=shape,
        strides=strides_of(shape),
        bounds=bounds,
        capacity=view.size,
        borrows=borrows,
        partition=partition,
    )


def _size_of(view: View) -> Expr:
    return multiply(*view.shape) if len(view.shape) == 2 else view.shape[0]


def _shape(code: Code, size: Expr, given: list[Expr], unknown: int | None) -> tuple[Expr, ...]:
    if unknown is None:
        code.require_equal(count_of(tuple(given)), size)
        return tuple(given)
    if not given or given[0] == ONE:
        rest = size
    else:
        rest = code.pin(numbers.binary("//", size, given[0]), "count")
        is_exact = compare("==", multiply(rest, given[0]), size)
        code.require_once(numbers.logic("and", compare("!=", given[0], ZERO), is_exact), "SHAPE")
    return (*given[:unknown], rest, *given[unknown:])


def nonzero(frame: Frame, operation: Operation) -> Value:
    """Lower `np.flatnonzero`."""
    return _positions(frame, frame.array(operation.operands[0]), operation.at)


def _positions(frame: Frame, mask: Elements, at: ast.AST) -> View:
    code = frame.code
    code.take(mask.shape[0])
    found = frame.space_for(Elements(element="u32", shape=mask.shape, bounds=mask.bounds), at)
    count = code.variable("count", ZERO)
    with code.each(mask.shape) as index, code.when(mask.get(index)):
        code.assign(found.get((count,)), index[0])
        code.assign(count, add(count, ONE))
    return replace(found, shape=(count,))


def rows_of(frame: Frame, operation: Operation) -> tuple[Elements, Elements]:
    """Return the array of `array[key]`, and the numbers of the rows that the key picks, all of them in range."""
    code, written = frame.code, operation.operands[1]
    array, key = map(as_array, frame.operands(operation.operands))
    if len(key.shape) == 2:
        fix = "write np.where(mask, a, b), or assign a single number"
        raise RefusedError(operation.at, "picks elements of a matrix by a mask", fix)
    if key.element == "bool":
        code.require_equal(key.shape[0], array.shape[0])
        return array, _positions(frame, key, written.at)
    code.take(key.shape[0])
    key = frame.stored(key, written.at) if key.is_costly else key
    rows = replace(
        rearranged(key, key.shape, key.bounds, lambda index: index),
        compute=lambda index: numbers.from_end(key.get(index), array.shape[0]),
        capacity=key.capacity,
    )
    with code.each(key.shape) as index:
        code.require(compare("<", rows.get(index), array.shape[0]), "INDEX")
    return array, rows


def gather(frame: Frame, operation: Operation) -> Value:
    """Lower `array[indices]` and `array[mask]`."""
    array, rows = rows_of(frame, operation)
    array = frame.stored(array, operation.operands[0].at) if array.is_costly else array
    shape, bounds = (*rows.shape, *array.shape[1:]), (*rows.bounds, *array.bounds[1:])
    found = rearranged(array, shape, bounds, lambda index: (frame.code.let(rows.get(index[:1]), "row"), *index[1:]))
    return replace(found, sources=elsewhere(array, rows), borrows=frozenset())
