"""Lower an expression, by its kind."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import fields, replace
from typing import Any, Final

from gossamer.rules import tree
from gossamer.rules.arrays import (
    calls,
    elementwise,
    lists,
    messages,
    numbers,
    ragged,
    reductions,
    results,
    stretching,
    subscripts,
)
from gossamer.rules.arrays.flow import needs_statements
from gossamer.rules.arrays.frame import Frame, Value, as_number
from gossamer.rules.arrays.numbers import ONE, count_of
from gossamer.rules.arrays.values import View
from gossamer.rules.arrays.variables import joined
from gossamer.rules.operations import BUILT, ELEMENTWISE, REDUCTIONS, Operation, form_of, is_array, is_operation
from gossamer.rules.tree import Expr


def lower(frame: Frame, value: Expr) -> Value:
    """Return a number or an array, after appending the statements that it needs."""
    code = frame.code
    outer, code.at = code.at, value.at
    if is_array(value):
        found = _lower(frame, value)
        if not isinstance(found, Expr):  # The array that a helper returns is lowered to its length.
            found = ragged.as_column(found) if frame.knowledge.irregular.is_ragged(value) else found
            frame.counts[id(value)] = found.shape[0]
    else:
        with frame.scope():
            held, found = len(frame.held), _lower(frame, value)
            if len(frame.held) > held:  # It may read a temporary that is about to be released.
                found = code.let(as_number(found))
    code.at = outer
    return found


def _lower(frame: Frame, value: Expr) -> Value:
    if found := ragged.use(frame, value):
        return found
    match value:
        case Operation(name=name):
            return _OPERATIONS[name](frame, value)
        case tree.Array():
            return subscripts.named(frame, value)
        case tree.Verb(name="pack"):
            return messages.pack(frame, value)
        case tree.Verb() | tree.Helper():
            return calls.call(frame, value)
        case tree.Element(index=index):
            return replace(value, index=frame.number(index))
        case tree.Logic(op=op, values=values) if needs_statements(*values[1:]):
            return _short_circuit(frame, op, values)
        case tree.Choice(test=test, then=then, other=other) if needs_statements(then, other):
            result = frame.code.local("value", value.type)
            _branch(frame, test, (then, other), lambda side: frame.code.assign(result, frame.number(side)))
            return result
    return _with_parts(value, [as_number(part) for part in frame.operands(_parts(value))])


def _parts(value: Expr) -> list[Expr]:
    return [part for part in tree.parts(value) if isinstance(part, Expr)]


def _with_parts(value: Expr, parts: list[Expr]) -> Expr:
    """Return an expression with its direct parts replaced."""
    changes: dict[str, Any] = {}
    for field in fields(value):
        old = getattr(value, field.name)
        if isinstance(old, Expr):
            changes[field.name] = parts.pop(0)
        elif isinstance(old, tuple) and field.name != "numpy_types":
            changes[field.name] = tuple(parts.pop(0) for _ in old)
    return replace(value, **changes)


def _short_circuit(frame: Frame, op: str, values: Sequence[Expr]) -> Expr:
    result = frame.code.variable("holds", frame.number(values[0]))
    for value in values[1:]:
        with frame.code.when(result if op == "and" else numbers.negate(result)):
            frame.code.assign(result, frame.number(value))
    return result


def _branch(frame: Frame, test: Expr, sides: tuple[Expr, Expr], compute: Callable[[Expr], None]) -> None:
    condition, bodies = frame.number(test), []
    for side in sides:
        with frame.code.block() as body:
            compute(side)
        bodies.append(tuple(body))
    frame.code.emit(tree.If(condition, *bodies, at=frame.code.statement))


def _choice(frame: Frame, operation: Operation) -> Value:
    """Lower a choice between two arrays, as a variable that either branch assigns."""
    test, then, other = operation.operands
    name, variables = frame.name_for(operation.at, operation.type, "chosen#_"), frame.variables
    targets, held = [], []

    def bind(side: Expr) -> None:
        with frame.scope():
            since = len(frame.held)
            variables.bind(name, frame.view(frame.array(side), side.at))
            targets.append(variables.targets)
            held.extend(frame.held[since:])

    _branch(frame, test, (then, other), bind)
    variables.targets = joined(*targets)
    frame.held += held
    return variables.read(name, operation.at)


def _element_or_part(frame: Frame, operation: Operation) -> Value:
    """Lower a subscript. A vector that is sorted for it, as in `np.argsort(x)[:k]`, is sorted only in that part."""
    whole = _subscripted(operation)
    is_sorted = is_operation(whole, "sort", "argsort") and form_of(whole).rank == 1 and operation.form.rank < 2
    if not is_sorted or id(whole) in frame.postponed or frame.effects.changes(operation):
        found = subscripts.part(frame, operation)
    else:
        frame.postponed[id(whole)] = []
        found = subscripts.part(frame, operation)
        for sort in frame.postponed.pop(id(whole)):
            assert isinstance(found, View)
            wanted = (found.offset, *found.strides, *found.shape) if found.shape else (found.offset, ONE, ONE)
            frame.code.emit(replace(sort, wanted=wanted))
    return found if found.shape else found.get(())


def _subscripted(value: Expr) -> Expr:
    while isinstance(value, Operation) and value.name == "index":
        value = value.operands[0]
    return value


def _store(frame: Frame, operation: Operation) -> Value:
    array = frame.array(operation.operands[0])
    frame.code.take(count_of(array.shape))
    return frame.stored(array, operation.at)


def _named(frame: Frame, operation: Operation) -> Value:
    array, *shape = operation.operands
    assert isinstance(array, tree.Array)
    is_given = array.home == "argument" and operation.form.rank == 2
    return subscripts.named(frame, array, *(calls.lengths_of(array.name) if is_given else shape))


_OPERATIONS: Final[dict[str, Callable[[Frame, Operation], Value]]] = {
    **dict.fromkeys(ELEMENTWISE, elementwise.elementwise),
    **dict.fromkeys(REDUCTIONS, stretching.reduction),
    **dict.fromkeys(BUILT, lists.built),
    **dict.fromkeys(("sort", "argsort"), reductions.sort),
    "cumsum": reductions.cumsum,
    "matmul": reductions.matmul,
    "full": elementwise.full,
    "arange": elementwise.arange,
    "same": elementwise.same,
    "array": _named,
    "variable": lambda frame, operation: frame.variables.read(operation.detail, operation.at),
    "index": _element_or_part,
    "length": subscripts.length,
    "gather": subscripts.gather,
    "nonzero": subscripts.nonzero,
    **dict.fromkeys(("reshape", "flat"), subscripts.reshape),
    "transpose": subscripts.transpose,
    "choice": _choice,
    "store": _store,
    "call": calls.array_call,
    "result": calls.result,
    "results": results.returned,
    "message": messages.message,
}
