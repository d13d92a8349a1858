"""Find arithmetic that numpy wraps in a narrow type, such as uint32, while a node computes it with 64 signed bits.

The search follows the class with numpy's types and a span for each value. It reports a result that can leave its type,
unless a mask removes the bits that differ. Where the text gives no bound, values are assumed to be moderate: otherwise
every counter of int32 would be refused.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from functools import reduce
from typing import Any, Final, NamedTuple

import numpy as np

from gossamer.rules import tree
from gossamer.rules.errors import RulesProblem
from gossamer.rules.operations import (
    ARITHMETIC,
    LIKE,
    WIDENED,
    Bind,
    Comprehension,
    Operation,
    Store,
    Unpack,
    form_of,
    is_array,
    is_operation,
    origin,
)
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.tree import Expr, Piece
from gossamer.rules.whole.spans import Span, combined

NARROW_FIX: Final = "compute with int, as in .astype(int), and mask a result that should wrap, as in (a - b) & "

_MODERATE: Final = 2**10  # The assumed bound of options, of the nodes' numbers, and of the passes of a loop.
_LENGTH: Final = 2**20  # The assumed bound of lengths and indices.
_HUGE: Final = 2**80  # Spans end here, beyond every type.
_INT64: Final = np.dtype(np.int64)
_DRAWS: Final = ("next", "draw", "common_draw")
_AT_LEAST_ONE: Final = ("nodes", "rounds", "parameters", "layers", "batch")
# Operations that only pick or move the elements of their first operand.
_MOVING: Final = ("index", "gather", "flat", "reshape", "transpose", "same", "copy", "store", "result", "call", "array")
_PICKING: Final = ("sort", "min", "max", "least", "greatest", "unsigned", "divisor", "mean", "median", "quantile")
_MODULAR: Final = ("+", "-", "*", "&", "|", "^", "<<")  # Their lower bits depend only on those of their operands.


class _Value(NamedTuple):
    """What is known of a number, or of all elements of an array."""

    low: Any  # as a node computes it
    high: Any
    dtype: np.dtype[Any] | None = None  # in numpy; None for floats and for Python's own numbers
    wrapped: tuple[str, int] | None = None  # The method and the `id` of the piece after which numpy may differ.
    is_loose: bool = False  # It comes from a difference of two unknown values, so `low` says little.


# Variables by name. The keys of fields and messages begin with a dot, since all methods share them.
type _State = dict[str, _Value]

_NATURAL: Final = _Value(0, _MODERATE)
_INDEX: Final = _Value(0, _LENGTH)


def narrow_arithmetic(read: ReadClass) -> list[RulesProblem]:
    """List the places at which numpy may wrap a whole number and the translation would not."""
    kinds = (kind for method in read.written for piece in tree.inside(method) for kind in piece.numpy_types)
    if not any(isinstance(kind, np.dtype) and kind != _INT64 for kind in kinds):
        return []
    return _Search(read).problems()


class _Search:
    def __init__(self, read: ReadClass) -> None:
        self._read = read
        self._methods = {method.name: method for method in read.written}
        self._suspects: dict[tuple[str, int], tuple[Piece, np.dtype[Any]]] = {}
        self._found: set[tuple[str, int]] = set()
        self._calls: dict[Any, tuple[list[_Value], _State]] = {}
        self._method = ""
        self._state: _State = {}
        self._views: dict[str, set[str]] = {}  # For each array, the names that may share its memory.
        self._exits: list[_State] = []  # The states in which the present loop or method was left early.
        self._results: list[_Value] = []  # What the present method returns.
        self._returned: list[_Value] = []  # What the last call has returned.

    def problems(self) -> list[RulesProblem]:
        def one_round() -> None:
            for name in self._read.entries:
                arguments = [_NATURAL] * len(self._methods[name].arguments)
                self._use(*self._call(name, arguments)[0])

        for name, field in self._read.fields.items():
            if field.home != "option":
                self._state[f".{name}"] = _Value(field.value, field.value, None if field.size is None else _INT64)
        self._repeat(one_round)
        found = {}
        for key in sorted(self._found, key=list(self._suspects).index):
            piece, dtype = self._suspects[key]
            what = f"has the type {dtype} in numpy, where it can wrap around, but a node computes it with 64 bits"
            problem = self._read.sources[key[0]].problem(
                piece.at, what, f"{NARROW_FIX}0x{'FF' * min(dtype.itemsize, 4)}"
            )
            found.setdefault((problem.file, problem.line), problem)
        return sorted(found.values())

    def _use(self, *values: _Value) -> None:
        """Report the values in which numpy may differ, since all their bits now count."""
        self._found.update(value.wrapped for value in values if value.wrapped)

    # --- statements ---------------------------------------------------------------------------------------------------

    def _call(self, name: str, arguments: Sequence[_Value]) -> tuple[list[_Value], _State]:
        """Follow a method. Return its results, and its variables at the end."""
        shared = {key: value for key, value in self._state.items() if key[0] == "."}
        if (key := (name, *arguments, *shared.items())) not in self._calls:
            method = self._methods[name]
            outer = self._method, self._state, self._views, self._exits, self._results
            self._method, self._views, self._exits, self._results = name, {}, [], []
            self._state = shared | dict(zip((own for own, _ in method.arguments), arguments, strict=True))
            self._block(method.body)
            self._calls[key] = self._results, reduce(_merged, self._exits, self._state)
            self._method, self._state, self._views, self._exits, self._results = outer
        results, state = self._calls[key]
        self._state = self._state | {key: value for key, value in state.items() if key[0] == "."}
        return results, state

    def _block(self, pieces: Iterable[Piece]) -> None:
        for piece in pieces:
            self._statement(piece)

    def _statement(self, piece: Piece) -> None:
        match piece:
            case tree.Assign(target=tree.Local(name=name), value=value):
                self._set(name, self._of(value))
            case tree.Assign(target=tree.Field(name=name), value=value):
                self._use(found := self._of(value))
                self._set(f".{name}", found)
            case Bind(name=name, value=value):
                self._set(name, self._of(value))
                if base := _name_of(value):
                    group = self._views.get(base, {base}) | self._views.get(name, {name})
                    self._views |= dict.fromkeys(group, group)
            case tree.Assign(target=target, value=value) | Store(target=target, value=value):
                self._store(piece, target, self._of(value))
            case tree.If(test=test, then=then, other=other):
                self._use(self._of(test))
                before = self._state
                self._block(then)
                after, self._state = self._state, before
                self._block(other)
                self._state = _merged(after, self._state)
            case tree.For(name=name, first=first, end=end, body=body):
                self._count(name, first, end)
                self._repeat(lambda: self._block(body))
            case tree.While(test=test, body=body):
                self._repeat(lambda: self._block([tree.Do(test, at=test.at), *body]))
            case Unpack(call=call, bindings=bindings):
                self._of(call)
                self._block(bindings)
            case tree.Do(Expr() as value):
                self._use(self._of(value))
            case _:  # `return`, `break` or `continue`
                if isinstance(piece, tree.Return) and (value := piece.value) is not None:
                    parts = value.operands if isinstance(value, Operation) and value.name == "results" else (value,)
                    found = [self._of(part) for part in parts]
                    self._results = [*map(_either, found, self._results or found, strict=True)]
                self._exits.append(self._state)

    def _set(self, name: str, value: _Value) -> None:
        self._state = self._state | {name: value}

    def _count(self, name: str, first: Expr, end: Expr) -> None:
        self._use(low := self._of(first), high := self._of(end))
        self._set(name, _Value(low.low, max(low.low, high.high - 1)))

    def _store(self, at: Piece, target: Expr, value: _Value) -> None:
        """Write into an array, which keeps its type."""
        old, name = self._of(target), _name_of(target)
        value = self._cast(at, value, old.dtype)
        if name is None:
            self._use(value)
            return
        for view in self._views.get(name, {name}):
            is_replaced = view == name and is_operation(target, "variable")
            self._set(view, value if is_replaced else _either(self._state.get(view, old), value))
            if view[0] == ".":
                self._use(value)

    def _repeat(self, body: Callable[[], None]) -> None:
        """Follow a loop for three passes, and extrapolate the spans that still grow."""
        states = [self._state]
        for number in range(4):
            if number == 3:
                first, second, third = states[1:]
                self._state = third | {key: _extended(first[key], second[key], third[key]) for key in first}
            before, exits = self._state, len(self._exits)
            body()
            self._state = reduce(_merged, self._exits[exits:], _merged(before, self._state))
            if self._state == before:
                return
            states.append(self._state)

    # --- expressions --------------------------------------------------------------------------------------------------

    def _of(self, piece: Expr) -> _Value:
        value = self._operation(piece) if isinstance(piece, Operation) else self._plain(piece)
        for kind in piece.numpy_types:
            if kind is int:
                self._use(value)
                value = _Value(value.low, value.high, is_loose=value.is_loose)
            elif isinstance(kind, np.dtype):
                value = self._converted(piece, value, kind)
        if form_of(piece).element == "f32":
            return value._replace(dtype=None)
        return value._replace(low=math.floor(value.low), high=math.ceil(value.high))

    def _plain(self, piece: Expr) -> _Value:
        match piece:
            case tree.Literal(value=number):
                return _bounded([number] if number == number else [0])
            case tree.Array(home="table", name=name):
                values = np.nan_to_num(self._read.tables[name])
                return _bounded([values.min().item(), values.max().item()])
            case tree.Option(name=name) if field := self._read.fields.get(name):
                low = min(field.value, 0) if field.low is None else field.low
                return _bounded([low, max(field.value, _MODERATE) if field.high is None else field.high])
            case tree.Local() | tree.Field() | tree.Array() if (name := _name_of(piece)) in self._state:
                return self._state[name]
            case tree.Element(array=array, index=index):
                self._use(self._of(index))
                return self._of(array)
            case tree.Binary(op=op, left=left, right=right):
                return self._arithmetic(piece, op, (left, right))
            case tree.Unary(op="-" | "~" as op, value=value):
                return self._arithmetic(piece, "negative" if op == "-" else op, (value,))
            case tree.Choice(test=test, then=then, other=other):
                self._of(test)
                return _either(self._of(then), self._of(other))
            case tree.Helper(name=name, arguments=arguments):
                results, state = self._call(name, [self._of(one) for one in arguments])
                for (own, _), given in zip(self._methods[name].arguments, arguments, strict=True):
                    if is_array(given) and _name_of(given):
                        self._store(given, given, _either(self._of(given), state[own]))
                self._returned = results
                return results[0] if results else _NATURAL
        parts = [self._of(part) for part in tree.parts(piece) if isinstance(part, Expr)]
        self._use(*parts)
        match piece:
            case tree.Verb(name="pack"):
                for position, part in enumerate(parts[1:]):
                    self._set(key := f".{position}", _either(part, self._state.get(key, part)))
            case tree.Verb(name=name) if name in _DRAWS:
                return _Value(0, 2**32 - 1)
            case tree.Call(name="min" | "max" as name):
                return _extreme(min if name == "min" else max, parts)._replace(dtype=reduce(_either, parts).dtype)
            case tree.Call(name="below"):
                return _Value(0, max(parts[1].high - 1, 0))
            case tree.Call(name="unit"):
                return _Value(0, 1)
            case tree.Convert():
                low = max(parts[0].low, 0) if piece.type == "u32" else parts[0].low
                return _Value(low, max(low, parts[0].high))
            case tree.Fact(name=name):
                return _Value(int(name in _AT_LEAST_ONE), _LENGTH if name == "parameters" else _MODERATE)
        return _unknown(piece)

    def _operation(self, piece: Operation) -> _Value:
        name, operands = piece.name, piece.operands
        if isinstance(piece, Comprehension):
            head = piece.iteration
            self._block(head.before)
            self._count(head.counter, head.first, head.end)
            self._block([*head.bindings, *(tree.Do(test, at=test.at) for test in piece.tests)])
        if name in (*ARITHMETIC, "negative", "~", "square", "power"):
            return self._arithmetic(piece, name, operands)
        values = [self._of(operand) for operand in operands]
        if name in _MOVING:
            self._use(*values[1:])
            return values[0]
        if name in ("list", "comprehension", "append", "choice"):
            return reduce(_either, values[name == "choice" :] or [_Value(0, 0)])
        if name == "length":
            return _INDEX
        if name == "sum" or name == "cumsum":
            return self._sum(piece, values[0])
        self._use(*values)
        match name:
            case "variable":
                return self._state.get(piece.detail, _unknown(piece))
            case "message":
                return self._state.get(f".{piece.detail or 0}", _unknown(piece))
            case "returned":
                return self._returned[piece.detail]
            case "arange":
                return _Value(values[0].low, max(values[0].low, values[1].high - 1), _INT64)
            case "full" if LIKE in piece.numpy_types and isinstance(length := operands[0], Operation):
                return self._cast(piece, values[-1], self._of(length.operands[0]).dtype)
            case "full":
                return values[-1]
            case "join" | "where" | "fill":
                chosen = slice(1, 3) if name == "where" else slice(2) if name == "fill" else slice(None)
                dtype = _promoted(operands[chosen], values[chosen])
                return self._fitted(piece, reduce(_either, values[chosen])._replace(dtype=dtype))
            case "minimum" | "maximum":
                return _extreme(min if name == "minimum" else max, values)._replace(dtype=_promoted(operands, values))
            case "abs" | "magnitude":
                low, high, dtype, *_ = values[0]
                return self._fitted(piece, _Value(max(low, -high, 0), max(-low, high), dtype))
            case "float" | "whole" | "int" | "floor" | "ceil" | "rint":
                return values[0]._replace(dtype=None, wrapped=None)
        return values[0]._replace(wrapped=None) if name in _PICKING else _unknown(piece)

    def _arithmetic(self, piece: Expr, op: str, operands: Sequence[Expr]) -> _Value:
        values = [self._of(operand) for operand in operands]
        dtype, is_float = _promoted(operands, values), form_of(piece).element == "f32"
        match op:
            case "negative" | "~":
                op, values = "-", [_Value(0, 0) if op == "negative" else _Value(-1, -1), *values]
            case "square":
                op, values = "power", [*values, _Value(2, 2)]
        a, b = values
        is_loose = a.is_loose or b.is_loose or (op == "-" and a.low < a.high and b.low < b.high)
        found = _span(op, a, b)._replace(dtype=dtype, is_loose=is_loose)
        is_modulus = op == "%" and b.low == b.high > 0 and not is_float and b.low.bit_count() == 1
        if is_float or dtype is None or not (op in _MODULAR or op == "power" or is_modulus):
            self._use(a, b)
            return found if is_float else self._fitted(piece, found)
        if op in ("<<", "power"):
            self._use(b)
        self._use(*(one for one in values if one.dtype != dtype))  # numpy widens what it has wrapped.
        return self._fitted(piece, found, a.wrapped or b.wrapped)

    def _sum(self, piece: Operation, terms: _Value) -> _Value:
        dtype = terms.dtype
        if WIDENED in piece.numpy_types:
            self._use(terms)
            dtype = np.dtype(np.uint64) if dtype is not None and dtype.kind == "u" else _INT64
        total = _span("*", terms, _NATURAL)._replace(dtype=dtype, is_loose=terms.is_loose)
        return self._fitted(piece, total, terms.wrapped)

    def _converted(self, piece: Piece, value: _Value, dtype: np.dtype[Any]) -> _Value:
        """Apply a type that the author names. A node checks a conversion to uint32, and never wraps it."""
        if dtype.kind != "u":
            return self._cast(piece, value, dtype)
        if value.is_loose and not value.wrapped:
            value = _Value(max(value.low, 0), max(value.high, 0))
        self._use(value := self._cast(piece, value, dtype))
        return value

    def _cast(self, piece: Piece, value: _Value, dtype: np.dtype[Any] | None) -> _Value:
        if dtype is None or value.dtype is None or dtype.itemsize > value.dtype.itemsize:
            self._use(value)
            value = value._replace(wrapped=None)
        return self._fitted(piece, value._replace(dtype=dtype), value.wrapped)

    def _fitted(self, piece: Piece, value: _Value, wrapped: tuple[str, int] | None = None) -> _Value:
        """Note whether a value can leave its type. If it cannot, what was `wrapped` on its way makes no difference."""
        dtype = value.dtype
        if dtype is None or dtype == _INT64:
            return value._replace(wrapped=None)
        limits = np.iinfo(dtype)
        if limits.min <= value.low and value.high <= limits.max:
            return value._replace(wrapped=None)
        if wrapped is None:
            self._suspects.setdefault(wrapped := (self._method, id(piece)), (piece, dtype))
        return value._replace(wrapped=wrapped)


def _name_of(value: Expr) -> str | None:
    """Return the key of the variable or field that an expression is a part of."""
    match origin(value):
        case Operation(name="variable", detail=name) | tree.Local(name=name) | tree.Array(home="argument", name=name):
            return name
        case Operation(name="gather" | "array", operands=[array, *_]) | tree.Element(array=array):
            return _name_of(array)
        case tree.Field(name=name) | tree.Array(home="kept" | "scratch", name=name):
            return f".{name}"
    return None


def _unknown(piece: Expr) -> _Value:
    """Return the assumed values of an expression that says nothing of them."""
    form, name = form_of(piece), getattr(piece, "name", "")
    if form.element == "f32":
        is_signed = isinstance(piece, tree.Array) or name in ("message", "normal", "sign", "tanh", "sin", "cos")
        return _Value(-1, 1) if is_signed else _NATURAL
    if form.element == "bool":
        return _Value(0, 1)
    is_index = form.rank or isinstance(piece, Operation | tree.Length)
    return _INDEX._replace(dtype=_INT64 if form.rank else None) if is_index else _NATURAL


def _promoted(operands: Sequence[Expr], values: Sequence[_Value]) -> np.dtype[Any] | None:
    """Return the type of numpy's result. Python's numbers and conditions take that of the other side."""
    dtypes = [
        _INT64 if value.dtype is None else value.dtype
        for operand, value in zip(operands, values, strict=True)
        if value.dtype is not None or (is_array(operand) and not is_operation(operand, "whole"))
    ]
    if not dtypes:
        return None
    found = np.result_type(*dtypes)
    return found if found.kind in "iu" else _INT64


def _span(op: str, a: _Value, b: _Value) -> _Value:
    if op == "/":
        is_apart = b.low > 0 or b.high < 0
        factors = [1 / b.low, 1 / b.high] if is_apart else [0, _MODERATE]
        return _bounded(x * y for x in a[:2] for y in factors)
    if op == "power":
        most = max(-a.low, a.high, 1)
        size = _HUGE if b.high * math.log2(most) > math.log2(_HUGE) else most ** max(b.high, 0)
        return _bounded([0 if a.low >= 0 or b.low == b.high == 2 else -size, size])
    if op == "%" and a.low >= 0 and b.low > 0:
        return _Value(0, min(a.high, b.high - 1))
    return _bounded(combined(op, *(Span(one.low, one.high) for one in (a, b))))


def _bounded(numbers: Iterable[Any]) -> _Value:
    found = [min(max(number, -_HUGE), _HUGE) for number in numbers]
    return _Value(min(found), max(found))


def _extreme(pick: Callable[..., Any], values: Sequence[_Value]) -> _Value:
    is_loose = any(one.is_loose for one in values)
    return _Value(pick(one.low for one in values), pick(one.high for one in values), is_loose=is_loose)


def _either(a: _Value, b: _Value) -> _Value:
    """Return what is known of a value that may be one or the other. It has the type that wraps sooner."""
    dtypes = [dtype for dtype in (a.dtype, b.dtype) if dtype is not None]
    dtype = min(dtypes, key=lambda one: (one == _INT64, one.itemsize, one.kind != "u"), default=None)
    return _Value(min(a.low, b.low), max(a.high, b.high), dtype, a.wrapped or b.wrapped, a.is_loose or b.is_loose)


def _merged(a: _State, b: _State) -> _State:
    return a | b | {key: _either(value, b[key]) for key, value in a.items() if key in b}


def _extended(first: _Value, second: _Value, third: _Value) -> _Value:
    """Continue the spans of three passes: at the same pace, or without end if the pace is rising."""

    def end(x: Any, y: Any, z: Any) -> Any:
        return z + (z - y) * (_HUGE if abs(z - y) >= 1.9 * abs(y - x) > 0 else _MODERATE)

    low, high, *_ = _bounded([end(first.low, second.low, third.low), end(first.high, second.high, third.high)])
    return third._replace(low=low, high=high)
