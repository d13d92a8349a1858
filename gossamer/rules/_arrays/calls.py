"""Lower calls of verbs and helpers, whose arrays are passed as a pointer and a length."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gossamer.rules import _tree as tree
from gossamer.rules._arrays.code import RefusedError
from gossamer.rules._arrays.flow import is_call
from gossamer.rules._arrays.frame import Frame, Value, changed_while_borrowed
from gossamer.rules._arrays.knowledge import Passed
from gossamer.rules._arrays.numbers import NOWHERE, ONE, ZERO, compare, fact, is_constant
from gossamer.rules._arrays.sizes import Size
from gossamer.rules._arrays.subscripts import named
from gossamer.rules._arrays.values import Elements, View, whole_view
from gossamer.rules._operations import Operation, is_shared
from gossamer.rules._tree import Expr

RESULT: Final = "result#"  # the last argument of a helper that returns an array; the helper returns its length


def call(frame: Frame, written: tree.Verb | tree.Helper, *, keeps_result: bool = True) -> Expr:
    """Lower a call. Unless it changes nothing, it gets a statement of its own."""
    found = replace(written, arguments=_arguments(frame, written))
    return _made(frame, found, keeps_result=keeps_result) if is_call(written) or not keeps_result else found


def _made(frame: Frame, found: tree.Verb | tree.Helper, *, keeps_result: bool) -> Expr:
    if isinstance(found, tree.Helper):
        frame.note_call(found.name)
    result = frame.code.let(found) if keeps_result else ZERO
    if not keeps_result:
        frame.code.emit(tree.Do(found, at=frame.code.statement))
    frame.code.forget()
    return result


def _arguments(frame: Frame, written: tree.Verb | tree.Helper) -> tuple[Expr, ...]:
    if is_call(written) and id(written) in frame.called:
        raise RefusedError(written.at, "would be called twice here", "assign its result to a name first")
    frame.called.add(id(written))
    values = frame.operands(written.arguments)
    for value, argument in zip(values, written.arguments, strict=True):
        if isinstance(value, View) and value.strides != (ONE,):
            raise RefusedError(argument.at, "has gaps, so it cannot be passed", "write .copy() after it")
        if isinstance(value, View) and value.borrows and frame.effects.changes(written):
            raise changed_while_borrowed(argument.at)
    if isinstance(written, tree.Helper):
        _note_arguments(frame, written, values)
    return tuple(value if isinstance(value, Expr) else as_argument(value) for value in values)


def as_argument(view: Elements) -> tree.Array:
    """Return a view without gaps as an array of the tree."""
    assert isinstance(view, View)
    is_whole = view.offset == ZERO and view.shape == (view.base.length,) and not isinstance(view.base, tree.Pointer)
    return view.base if is_whole else view.window(view.offset, view.shape[0])


def note_plain_call(frame: Frame, helper: tree.Helper) -> None:
    """Note a call in a statement that needs no lowering."""
    _note_arguments(
        frame, helper, [named(frame, one) if isinstance(one, tree.Array) else one for one in helper.arguments]
    )
    frame.note_call(helper.name)


def _note_arguments(frame: Frame, helper: tree.Helper, values: Sequence[Value]) -> None:
    for position, view in enumerate(values):
        if isinstance(view, View):
            passed = Passed(view.bounds[0], _constant(view), frame.origins(view.roots), view.partition)
            frame.knowledge.learn(("argument", helper.name, position), passed, Passed.joined, helper.at)


def _constant(vector: Elements) -> Expr | None:
    return vector.shape[0] if is_constant(vector.shape[0]) else None


def array_call(frame: Frame, operation: Operation) -> Value:
    """Lower a call of a helper that returns an array, which it writes into a temporary of the caller."""
    (helper,) = operation.operands
    assert isinstance(helper, tree.Helper)
    known: Passed = frame.knowledge.get(("result", helper.name), Passed(Size()))
    out = frame.allocate(operation.at, operation.form.element)
    frame.resize(out, known.bound)
    with frame.scope():
        found = replace(helper, type="u32", arguments=(*_arguments(frame, helper), out))
        length = _made(frame, found, keeps_result=known.length is None)
    return whole_view(out, (known.length or length,), (known.bound,))


def result(frame: Frame, operation: Operation) -> Value:
    """Lower the array that a helper returns, and return its length."""
    code, (written,) = frame.code, operation.operands
    array = frame.array(written)
    is_own = not isinstance(array, View) or all(home == "temporary" for home, _ in array.roots)
    if is_shared(written) and not is_own:
        raise RefusedError(written.at, "is not a new array, which a helper must return", "write .copy() after it")
    frame.knowledge.learn(
        ("result", frame.method), Passed(array.bounds[0], _constant(array)), Passed.joined, written.at
    )
    out = tree.Array(operation.type, "argument", RESULT, tree.Length("u32", RESULT, at=NOWHERE), at=NOWHERE)
    code.take(array.shape[0])
    code.require(compare("<=", array.shape[0], out.length), "INDEX")  # This cannot fail if the bounds are right.
    frame.write(whole_view(out, array.shape, array.bounds), array)
    return array.shape[0]


def message(frame: Frame, operation: Operation) -> Value:
    """Lower `self.message(m)`."""
    with frame.scope():
        number = frame.code.pin(frame.number(operation.operands[0]))
    return new_message(frame, operation, number)


def new_message(frame: Frame, operation: Operation, number: Expr) -> View:
    """Read a message into a temporary."""
    length = fact("parameters")
    out = frame.space_for(
        Elements(element="f32", shape=(length,), bounds=(frame.code.bounds.size(length),)), operation.at
    )
    read_message(frame, operation, number, out)
    return out


def read_message(frame: Frame, operation: Operation, number: Expr, out: View) -> None:
    """Read a message into a view without gaps that has `parameters` elements."""
    verb = tree.Verb("none", "message", (number, as_argument(out)), at=operation.at)
    frame.code.emit(tree.Do(verb, at=frame.code.statement))
