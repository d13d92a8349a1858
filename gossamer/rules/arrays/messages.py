"""Lower `pack` and `message`. The lengths that a class packs bound the arrays that it reads, and the node's buffers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays import calls
from gossamer.rules.arrays.code import RefusedError
from gossamer.rules.arrays.frame import Frame, Value, as_array, as_number, changed_while_borrowed
from gossamer.rules.arrays.knowledge import Passed
from gossamer.rules.arrays.numbers import ONE, ZERO, fact, whole
from gossamer.rules.arrays.sizes import Bound, Size, exact, product
from gossamer.rules.arrays.subscripts import named
from gossamer.rules.arrays.values import Elements, View, single
from gossamer.rules.operations import Form, Operation
from gossamer.rules.tree import Expr

_PARAMETERS: Final = exact(fact("parameters"))
MODEL: Final = (Passed((fact("parameters"),), (_PARAMETERS,), _PARAMETERS),)


def guessed(forms: Sequence[Form]) -> tuple[Passed, ...]:
    """Return the likeliest shapes of a message's arrays, for the try that finds out what a class packs."""
    shapes = ((), (fact("parameters"),), (None, fact("parameters")))
    return tuple(Passed(shapes[form.rank], (Size(),) * form.rank, Size()) for form in forms)


def bounds_of(array: Passed) -> tree.SentArray:
    """Return what a class packs at one position, once `pack` has accepted it."""
    assert array.capacity
    lengths = tuple(bound.expression() for bound in array.bounds if bound)
    return tree.SentArray(array.capacity.expression(), lengths, tuple(map(bool, array.shape)))


def note_plain_pack(frame: Frame, verb: tree.Verb) -> None:
    """Note a call of `pack` in a statement that needs no lowering."""
    _note(frame, [named(frame, one) for one in verb.arguments if isinstance(one, tree.Array)])


def _note(frame: Frame, arrays: Sequence[Elements]) -> None:
    """Add a call's arrays to what the class packs. Without any, it packs the weights."""
    found, packed = [*map(_sent, arrays)] or MODEL, frame.knowledge.packed
    packed[:] = [*map(Passed.joined, packed, found, strict=True)] if packed else found


def _sent(array: Elements) -> Passed:
    """Return what a receiver knows of an array. Only a length that is known before the run is the same there."""
    fixed = tuple(map(exact, array.shape))
    shape = tuple(length if size else None for size, length in zip(fixed, array.shape, strict=True))
    bounds = tuple(size or bound for size, bound in zip(fixed, array.bounds, strict=True))
    return Passed(shape, bounds, product(fixed) or array.size)


def pack(frame: Frame, written: tree.Verb, *, keeps_result: bool = True) -> Expr:
    """Lower a call of `pack`."""
    field, *values = calls.operands_of(frame, written)
    arrays = [single(value) if isinstance(value, Expr) else value for value in values]
    _note(frame, arrays)
    pairs = list(zip(arrays, written.arguments[1:], strict=True))
    if not frame.knowledge.received:
        given = [calls.as_argument(as_array(calls.passable(frame, written, *pair))) for pair in pairs]
        return calls.made(frame, replace(written, arguments=(as_number(field), *given)), keeps_result=keeps_result)
    items, copies = [frame.code.let(as_number(field), "field")], list[tuple[View, View]]()
    for position, (array, text) in enumerate(pairs):
        if array.size is None or None in array.bounds:
            fix = "limit it with min(..., self.parameters), or take a slice of a longer array"
            raise RefusedError(text.at, "has a length without a bound that is known before the run", fix)
        is_overwritten = isinstance(array, View) and array.element == "f32"
        if is_overwritten and array.borrows:
            raise changed_while_borrowed(text.at)
        # Of two arrays that overlap, the later one must be overwritten last.
        if (
            isinstance(array, View)
            and array.is_contiguous
            and array.element != "u16"
            and not (is_overwritten and copies)
        ):
            view = array
        else:
            view = frame.stored(array if array.shape else _as_vector(array), text.at)
            copies += [(array, view)] if isinstance(array, View) and is_overwritten else []
        items.append(tree.Carried("none", calls.as_argument(view), array.shape, position, at=text.at))
    result = calls.made(frame, replace(written, arguments=tuple(items)), keeps_result=keeps_result)
    for array, copy in copies:
        frame.write(array, copy)
    return result


def _as_vector(number: Elements) -> Elements:
    return replace(number, shape=(ONE,), bounds=(Size.of(1),))


def message(frame: Frame, operation: Operation) -> Value:
    """Lower `self.message(m)`, or one of its arrays."""
    code, position = frame.code, operation.detail or 0
    with frame.scope():
        number = code.pin(frame.number(operation.operands[0]))
    if not frame.knowledge.received:
        return new_message(frame, operation, number)
    known = frame.knowledge.received[position]
    lengths = (tree.Verb("u32", "array_length", (number, whole(position), whole(k)), at=operation.at) for k in (0, 1))
    shape = tuple(fixed or code.let(length, "length") for fixed, length in zip(known.shape, lengths, strict=False))
    for length, bound in zip(shape, known.bounds, strict=True):
        code.bounds.note(length, Bound(bound) if bound else None)
    like = Elements(element=operation.form.element, shape=shape, bounds=known.bounds, capacity=known.capacity)
    out = frame.space_for(like if shape else _as_vector(like), operation.at)
    item = tree.Carried("none", calls.as_argument(out), shape, position, at=operation.at)
    code.emit(tree.Do(tree.Verb("none", "message", (number, item), at=operation.at), at=code.statement))
    return out if shape else out.get((ZERO,))


def new_message(frame: Frame, operation: Operation, number: Expr) -> View:
    """Read a message of the model into a temporary."""
    (model,) = MODEL
    out = frame.space_for(Elements(element="f32", shape=(fact("parameters"),), bounds=model.bounds), operation.at)
    read_message(frame, operation, number, out)
    return out


def read_message(frame: Frame, operation: Operation, number: Expr, out: View) -> None:
    """Read a message of the model into a view without gaps that has `parameters` elements."""
    verb = tree.Verb("none", "message", (number, calls.as_argument(out)), at=operation.at)
    frame.code.emit(tree.Do(verb, at=frame.code.statement))
