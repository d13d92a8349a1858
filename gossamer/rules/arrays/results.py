"""Lower helpers with several results.

The caller passes a temporary of one element for each result. It gets the number, or the length of the array, whose
elements are copied into a further temporary.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays import calls
from gossamer.rules.arrays.code import RefusedError
from gossamer.rules.arrays.frame import Frame, Value
from gossamer.rules.arrays.knowledge import Passed
from gossamer.rules.arrays.numbers import NOWHERE, ZERO, compare, count_of, is_constant, zero
from gossamer.rules.arrays.sizes import Size
from gossamer.rules.arrays.values import UNNAMED, Elements, Root, View, whole_view
from gossamer.rules.operations import Bind, Form, Operation, Unpack, form_of, is_operation
from gossamer.rules.tree import Expr

_LENGTH: Final = "u32"


def arguments_of(method: tree.Method) -> list[tuple[str, str]]:
    """Return the names and types of the arguments that take a helper's results; none if it has only one."""
    returns = (part for part in tree.inside(method) if isinstance(part, Operation) and is_operation(part, "results"))
    forms = [form_of(value) for value in first.operands] if (first := next(returns, None)) else []
    return [(array.name, array.type) for position, form in enumerate(forms) for array in _places(position, form)]


def _places(position: int, form: Form) -> Iterator[tree.Array]:
    for number, element in enumerate(_elements(form)):
        name = f"{calls.RESULT}{position}.{number}"
        yield tree.Array(f"{element}[]", "argument", name, tree.Length("u32", name, at=NOWHERE), at=NOWHERE)


def _elements(form: Form) -> tuple[str, ...]:
    return (_LENGTH, form.element) if form.rank else (form.element,)


def _only(array: tree.Array) -> tree.Item:
    return tree.Item(array.type[:-2], array, ZERO, at=NOWHERE)


def returned(frame: Frame, operation: Operation) -> Value:
    """Lower the values of `return a, b`."""
    code, values = frame.code, frame.operands(operation.operands)
    shared = [_memory_of(value) for value in values]
    for position, (value, written) in enumerate(zip(values, operation.operands, strict=True)):
        number, *elements = _places(position, form := form_of(written))
        if isinstance(value, Elements):
            others = frozenset[Root]().union(*shared[:position], *shared[position + 1 :])
            is_repeated = shared[position] & others or (value.borrows and form.is_list and form.rank == 2)
            roots = {root for root in shared[position] if not frame.owns(root)} | ({UNNAMED} if is_repeated else set())
            _learn(frame, position, value, roots, written)
            code.take(size := count_of(value.shape))
            code.require(compare("<=", size, elements[0].length), "INDEX")  # This fails only if a bound is wrong.
            frame.write(whole_view(elements[0], value.shape, value.bounds), value)
        code.assign(_only(number), value.shape[0] if isinstance(value, Elements) else value)
    return ZERO


def _memory_of(value: Value) -> frozenset[Root]:
    """Return the arrays with which a result would share its elements in Python."""
    if isinstance(value, Expr):
        return frozenset()
    return value.borrows | (value.roots if isinstance(value, View) else frozenset())


def _learn(frame: Frame, position: int, array: Elements, roots: Collection[Root], written: Expr) -> None:
    shape = tuple(length if is_constant(length) else None for length in array.shape)
    passed = Passed(shape, array.bounds, array.size, frame.origins(roots))
    known = frame.knowledge.learn(("result", frame.method, position), passed, Passed.joined, written.at)
    if None in known.shape[1:]:
        raise RefusedError(written.at, "has rows whose length varies", "fill a scratch field, or return .reshape(-1)")


def unpack(frame: Frame, piece: Unpack) -> None:
    """Lower the call of a helper with several results, and give them to their variables."""
    code, helper = frame.code, piece.call
    ranks = [form_of(one.value).rank for one in piece.bindings]
    known = [frame.knowledge.result(("result", helper.name, position), rank) for position, rank in enumerate(ranks)]
    places = [_allocated(frame, helper, *pair) for pair in zip(piece.bindings, known, strict=True)]
    since = len(frame.held)
    with frame.scope():
        calls.call(frame, helper, keeps_result=False, results=[array for arrays in places for array in arrays])
        passed = {("temporary", name) for name in frame.held[since:]}
    for binding, result, (number, *elements) in zip(piece.bindings, known, places, strict=True):
        if isinstance(binding, tree.Assign):
            code.assign(binding.target, _only(number))
            continue
        shape = tuple(length or code.let(_only(number), "length") for length in result.shape)
        # Another result may lie in the same argument, even if no variable refers to that.
        is_repeated = any(other is not result and other.roots & result.roots for other in known)
        borrows = result.roots - passed | ({UNNAMED} if is_repeated else set())
        view = replace(whole_view(elements[0], shape, result.bounds), capacity=result.capacity, borrows=borrows)
        frame.variables.bind(binding.name, view)


def _allocated(frame: Frame, helper: tree.Helper, binding: Bind | tree.Assign, known: Passed) -> Sequence[tree.Array]:
    arrays = [frame.allocate(helper.at, element) for element in _elements(form_of(binding.value))]
    for array, size in zip(arrays, (Size.of(1), known.capacity), strict=False):
        frame.resize(array, size)
    frame.code.assign(number := _only(arrays[0]), zero(number.type))  # A fault ends the helper before it writes.
    return arrays
