"""Lower calls of verbs and helpers, whose arrays are passed as a pointer and a length."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays.code import RefusedError
from gossamer.rules.arrays.frame import Frame, Value, changed_while_borrowed
from gossamer.rules.arrays.knowledge import Passed
from gossamer.rules.arrays.numbers import NOWHERE, ZERO, compare, count_of, is_constant
from gossamer.rules.arrays.subscripts import named
from gossamer.rules.arrays.values import UNNAMED, Elements, Root, View, whole_view
from gossamer.rules.operations import Operation, is_call
from gossamer.rules.tree import Expr

RESULT: Final = "result#"  # the last argument of a helper that returns an array; the helper returns its length


def call(
    frame: Frame, written: tree.Verb | tree.Helper, *, keeps_result: bool = True, results: Sequence[Expr] = ()
) -> Expr:
    """Lower a call. Unless it changes nothing, it gets a statement of its own. `results` follow its arguments."""
    found = replace(written, arguments=(*_arguments(frame, written), *results))
    return made(frame, found, keeps_result=keeps_result) if is_call(written) or not keeps_result else found


def made(frame: Frame, found: tree.Verb | tree.Helper, *, keeps_result: bool) -> Expr:
    """Append a call whose arguments have been lowered, and return its result."""
    if isinstance(found, tree.Helper):
        frame.note_call(found.name)
    result = frame.code.let(found) if keeps_result else ZERO
    if not keeps_result:
        frame.code.emit(tree.Do(found, at=frame.code.statement))
    frame.code.forget()
    return result


def operands_of(frame: Frame, written: tree.Verb | tree.Helper) -> list[Value]:
    """Lower the arguments of a call."""
    if id(written) in frame.called and frame.effects.is_noticed(written):
        raise RefusedError(written.at, "would be called twice here", "assign its result to a name first")
    frame.called.add(id(written))
    return frame.operands(written.arguments)


def _arguments(frame: Frame, written: tree.Verb | tree.Helper) -> tuple[Expr, ...]:
    pairs = zip(operands_of(frame, written), written.arguments, strict=True)
    values = [passable(frame, written, *pair) for pair in pairs]
    if isinstance(written, tree.Helper):
        _note_arguments(frame, written, values)
    lengths = [
        length for value in values if isinstance(value, View) and len(value.shape) == 2 for length in value.shape
    ]
    return (*(value if isinstance(value, Expr) else as_argument(value) for value in values), *lengths)


def passable(frame: Frame, written: Expr, value: Value, argument: Expr) -> Value:
    """Return an argument without gaps."""
    if isinstance(value, View) and value.borrows and frame.effects.changes(written):
        raise changed_while_borrowed(argument.at)
    if isinstance(value, View) and not value.is_contiguous:
        if frame.effects.changes(written):
            raise RefusedError(argument.at, "has gaps, so it cannot be passed", "write .copy() after it")
        return replace(frame.stored(value, argument.at), borrows=value.borrows | value.roots)
    return value


def lengths_of(matrix: str) -> tuple[tree.Local, ...]:
    """Return the rows and columns of a matrix that is an argument. They follow the author's arguments."""
    return tuple(tree.Local("u32", f"{matrix}_{name}#given", at=NOWHERE) for name in ("rows", "columns"))


def as_argument(view: Elements) -> tree.Array:
    """Return a view without gaps as an array of the tree."""
    assert isinstance(view, View)
    is_whole = view.offset == ZERO and view.shape == (view.base.length,) and not isinstance(view.base, tree.Pointer)
    return view.base if is_whole else view.window(view.offset, count_of(view.shape))


def note_plain_call(frame: Frame, helper: tree.Helper) -> None:
    """Note a call in a statement that needs no lowering."""
    _note_arguments(
        frame, helper, [named(frame, one) if isinstance(one, tree.Array) else one for one in helper.arguments]
    )
    frame.note_call(helper.name)


def _note_arguments(frame: Frame, helper: tree.Helper, values: Sequence[Value]) -> None:
    for position, view in enumerate(values):
        if isinstance(view, View):
            passed = _passed(view, frame.origins(view.roots | view.borrows))._replace(partition=view.partition)
            frame.knowledge.learn(("argument", helper.name, position), passed, Passed.joined, helper.at)


def _passed(array: Elements, roots: frozenset[Root]) -> Passed:
    return Passed(
        tuple(length if is_constant(length) else None for length in array.shape), array.bounds, array.size, roots
    )


def array_call(frame: Frame, operation: Operation) -> Value:
    """Lower a call of a helper that returns an array, which it copies into a temporary of the caller."""
    (helper,), rank = operation.operands, operation.form.rank
    assert isinstance(helper, tree.Helper)
    known = frame.knowledge.result(("result", helper.name), rank)
    out = frame.allocate(operation.at, operation.form.element)
    frame.resize(out, known.capacity)
    since = len(frame.held)
    with frame.scope():
        found = replace(helper, type="u32", arguments=(*_arguments(frame, helper), out))
        count = made(frame, found, keeps_result=known.shape[0] is None)
        borrows = known.roots - {("temporary", name) for name in frame.held[since:]}
    shape = tuple(length or count for length in known.shape)
    return replace(whole_view(out, shape, known.bounds), capacity=known.capacity, borrows=borrows)


def result(frame: Frame, operation: Operation) -> Value:
    """Lower the array that a helper returns, and return its number of rows or elements."""
    code, (written,) = frame.code, operation.operands
    array = frame.array(written)
    shared = array.borrows | (array.roots if isinstance(array, View) else frozenset())
    repeated = {UNNAMED} if array.borrows and operation.form.is_list and operation.form.rank == 2 else set()  # [a, a]
    passed = _passed(array, frame.origins({root for root in shared if not frame.owns(root)} | repeated))
    known = frame.knowledge.learn(("result", frame.method), passed, Passed.joined, written.at)
    if None in known.shape[1:]:
        raise RefusedError(written.at, "has rows whose length varies", "fill a scratch field, or return .reshape(-1)")
    out = tree.Array(f"{array.element}[]", "argument", RESULT, tree.Length("u32", RESULT, at=NOWHERE), at=NOWHERE)
    code.take(size := count_of(array.shape))
    code.require(compare("<=", size, out.length), "INDEX")  # This fails only if a bound is wrong.
    frame.write(whole_view(out, array.shape, array.bounds), array)
    return array.shape[0]
