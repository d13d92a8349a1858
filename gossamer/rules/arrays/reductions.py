"""Lower reductions and sorting."""

from __future__ import annotations

import ast
from collections.abc import Callable
from dataclasses import replace

from gossamer.rules import tree
from gossamer.rules.arrays import lists, numbers
from gossamer.rules.arrays.code import Code
from gossamer.rules.arrays.frame import Frame, Value, as_array, as_number
from gossamer.rules.arrays.numbers import ONE, ZERO, add, binary, compare, convert, count_of, logic, multiply
from gossamer.rules.arrays.values import Elements, Index, Lazy, View, elsewhere, rearranged
from gossamer.rules.operations import BUILT, EXTREMES, NOT_EMPTY, Operation, form_of, is_operation
from gossamer.rules.tree import Expr


def reduction(frame: Frame, operation: Operation) -> Value:
    """Lower one of REDUCTIONS. Along an axis, each element of the result is a loop."""
    code, name, axis, written = frame.code, operation.name, operation.detail, operation.operands[0]
    stack = None
    while isinstance(written, Operation) and written.name == "same":
        stack = written if written.detail == NOT_EMPTY else stack
        (written,) = written.operands
    if (
        name in ("sum", "mean")
        and is_operation(written, *BUILT)
        and axis == (0 if form_of(written).rank == 2 else None)
    ):
        return _of_list(frame, operation, written, stack)
    first, *more = frame.operands([stack or written, *operation.operands[1:]])
    array, is_sorted = as_array(first), name in ("median", "quantile")
    share = [code.let(as_number(number), "share") for number in more] if name == "quantile" else []
    for number in share:
        low, high = (tree.Literal("f32", end, at=numbers.NOWHERE) for end in (0.0, 1.0))
        code.require(logic("and", compare(">=", number, low), compare("<=", number, high)), "RANGE")
    count, size = code.pin(count_of(array.shape), "count") if axis is None else array.shape[axis], count_of(array.shape)
    if name in (*EXTREMES, "quantile"):
        code.require(compare("!=", count, ZERO), "EMPTY")
    code.take(_sort_steps(size, count) if is_sorted else count_of((size, numbers.whole(1 + (name == "var")))))
    if is_sorted:
        bound = array.size if axis is None else array.bounds[axis]
        buffer = frame.space_for(Elements(element="f32", shape=(count,), bounds=(bound,)), operation.at)

    def reduce(line: Elements) -> Expr:
        return _of_sorted(code, name, line, buffer, *share) if is_sorted else _fold(code, operation, line, count)

    if axis is None:
        return reduce(array)
    return Lazy(
        element=operation.form.element,
        shape=(array.shape[1 - axis],),
        bounds=(array.bounds[1 - axis],),
        compute=lambda index: reduce(rearranged(array, (count,), (None,), _line(axis, code.let(index[0], "index")))),
        sources=elsewhere(array),
        has_loop=True,
    )


def _line(axis: int, position: Expr) -> Callable[[Index], Index]:
    return lambda index: (position, *index) if axis else (*index, position)


def _of_list(frame: Frame, operation: Operation, written: Expr, stack: Expr | None) -> Value:
    assert isinstance(written, Operation)
    total, count = lists.total(frame, written)
    if stack:
        frame.code.emit(tree.Require(compare("!=", count, ZERO), "EMPTY", at=stack.at))
    frame.code.take(count if isinstance(total, Expr) else multiply(count, total.shape[0]))
    if operation.name == "sum":
        return total
    divisor = frame.code.let(convert("f32", count))
    if isinstance(total, Expr):
        return binary("/", total, divisor)
    return Lazy(
        element="f32",
        shape=total.shape,
        bounds=total.bounds,
        compute=lambda index: binary("/", total.get(index), divisor),
        sources=total.reads,
    )


def _fold(code: Code, operation: Operation, line: Elements, count: Expr) -> Expr:
    name = operation.name
    if name in EXTREMES:
        return _extreme(code, name, line)
    total = _sum(code, line, lambda x: x, operation.at)
    if name == "sum":
        return total
    mean = code.let(binary("/", total, convert("f32", count)), "mean")
    if name == "mean":
        return mean

    def square(x: Expr) -> Expr:
        deviation = code.let(binary("-", x, mean), "deviation")
        return binary("*", deviation, deviation)

    return binary("/", _sum(code, line, square), convert("f32", numbers.gap(operation.operands[1], count)))


def _sum(code: Code, line: Elements, term: Callable[[Expr], Expr], at: ast.AST = numbers.NOWHERE) -> Expr:
    """Add up. `at` is the text whose line an overflow names."""
    total = code.variable("sum", numbers.zero(line.element))
    with code.each(line.shape) as index:
        code.assign(total, tree.Binary(total.type, "+", total, term(line.get(index)), at=at))
    return total


def _extreme(code: Code, name: str, line: Elements) -> Expr:
    best = code.variable("best", numbers.zero(line.element))
    found = code.variable("position", ZERO) if name.startswith("arg") else best
    is_least = name.endswith(("min", "least"))
    with code.each(line.shape) as index:
        x, position = code.let(line.get(index), "x"), _position(line, index)
        wins = compare("<" if is_least else ">", x, best)
        if line.element == "f32" and name.endswith(("min", "max")):  # The first NaN wins.
            wins = logic("or", wins, logic("and", compare("!=", x, x), compare("==", best, best)))
        with code.when(logic("or", compare("==", position, ZERO), wins)):
            code.assign(best, x)
            if found is not best:
                code.assign(found, position)
    return found


def _position(array: Elements, index: Index) -> Expr:
    return add(multiply(index[0], array.shape[1]), index[1]) if len(index) == 2 else index[0]


def _of_sorted(code: Code, name: str, line: Elements, buffer: View, *share: Expr) -> Expr:
    with code.each(line.shape) as index:
        code.assign(buffer.get((_position(line, index),)), line.get(index))
    return code.variable(name, numbers.call("f32", name, buffer.window(ZERO, buffer.shape[0]), *share))


def cumsum(frame: Frame, operation: Operation) -> Value:
    """Lower `np.cumsum`."""
    code, array = frame.code, frame.array(operation.operands[0])
    code.take(array.shape[0])
    if id(operation) in frame.knowledge.streamed:
        return _running_sums(code, array)
    found, total = frame.space_for(array, operation.at), code.variable("sum", numbers.zero(array.element))
    with code.each(array.shape) as index:
        code.assign(total, code.exactly("+", total, array.get(index)))
        code.assign(found.get(index), total)
    return replace(found, borrows=frozenset())


def _running_sums(code: Code, array: Elements) -> Lazy:
    """Return the sums of `cumsum` for a loop that reads each of them once, in order."""
    total = code.variable("running", numbers.zero(array.element))

    def element(index: Index) -> Expr:
        code.assign(total, code.exactly("+", total, array.get(index)))
        return total

    return Lazy(element=total.type, shape=array.shape, bounds=array.bounds, compute=element, sources=array.reads)


def matmul(frame: Frame, operation: Operation) -> Value:
    """Lower the product of two matrices."""
    code = frame.code
    left, right = map(as_array, frame.operands(operation.operands))
    code.require_equal(left.shape[1], right.shape[0])
    code.take(count_of((count_of(left.shape), right.shape[1])))

    def element(index: Index) -> Expr:
        row, column = (code.let(position, "index") for position in index)
        terms = Lazy(
            element="f32",
            shape=left.shape[1:],
            bounds=(None,),
            compute=lambda k: binary("*", left.get((row, *k)), right.get((*k, column))),
        )
        return _sum(code, terms, lambda x: x)

    shape, bounds = (left.shape[0], right.shape[1]), (left.bounds[0], right.bounds[1])
    return Lazy(
        element="f32", shape=shape, bounds=bounds, compute=element, sources=elsewhere(left, right), has_loop=True
    )


def _sort_steps(size: Expr, count: Expr) -> Expr:
    return numbers.call("u32", "sort_steps", size, count)


def sort(frame: Frame, operation: Operation) -> Value:
    """Lower `sort` and `argsort`. A temporary that nothing else refers to is sorted in place."""
    code, (written,), since = frame.code, operation.operands, len(frame.held)
    array, axis = frame.array(written), operation.detail or 0
    code.take(_sort_steps(count_of(array.shape), array.shape[axis]))
    keys = frame.view(array, written.at) if operation.name == "argsort" else None
    if keys:
        found = frame.space_for(
            Elements(element="u32", shape=keys.shape, bounds=keys.bounds, capacity=keys.size), operation.at
        )
    else:
        found = (
            array if isinstance(array, View) and frame.is_private(array, since) else frame.stored(array, operation.at)
        )
    others = tuple(ONE if number == axis else length for number, length in enumerate(found.shape))
    with code.each(others) as index:
        line = found.window(found.address(index), found.shape[axis])
        of_keys = (keys.window(keys.address(index), line.length), keys.strides[axis]) if keys else (None, ZERO)
        statement = tree.Sort(line, found.strides[axis], *of_keys, at=code.statement)
        if id(operation) in frame.postponed and (found.offset, found.strides) == (ZERO, (ONE,)):
            frame.postponed[id(operation)].append(statement)
        else:
            code.emit(statement)
    return replace(found, borrows=frozenset())
