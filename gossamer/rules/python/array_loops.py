"""Run all iterations of a rule's loop at once, as numpy operations on arrays, with the bits of the plain loop.

An iteration is a *lane*. The body runs once, each statement for the lanes that reach it. That equals the plain loop if
no lane depends on another, which is checked while it runs: no lane may touch an element that another one writes, or
read a variable that it has not set. A sum such as `total += x[i]` is the exception, and is added up in order.

If the check fails or the body raises, the writes are undone and the caller runs the plain loop. So faults, and the
lines that they name, always come from the plain loop.
"""

from __future__ import annotations

import ast
import operator
import sys
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.rules.errors import RulesFaultError
from gossamer.rules.python.whole import running_sums, wide
from gossamer.spec import fmath

Lanes = NDArray[np.intp]

FEWEST_LANES = 32  # a shorter loop is faster as it is

_OPERATORS: Final[dict[type, Callable[..., Any]]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.USub: operator.neg,
    ast.Not: np.logical_not,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
}
_SUMS: Final[dict[type, np.ufunc]] = {ast.Add: np.add, ast.Sub: np.subtract}


def _extreme(beats: Callable[[Any, Any], Any]) -> Callable[..., Any]:
    """Return `min` or `max` for arrays. As in Python, a later value wins only if it compares so: NaN never does."""

    def find(best: Any, *others: Any) -> Any:
        for other in others:
            best = np.where(beats(other, best), other, best)
        return best

    return find


def _to_u32(x: Any) -> Any:
    return np.where(x > 0, np.minimum(x.astype(np.float64), 2**32 - 1), 0).astype(np.uint32)


# The other functions of the language are called once per lane.
_FUNCTIONS: Final[dict[str, Callable[..., Any]]] = {
    "#abs": np.abs,
    "#exp": fmath.exp,
    "#log": fmath.log,
    "#sqrt": fmath.sqrt,
    "#finite": np.isfinite,
    "#min": _extreme(operator.lt),
    "#max": _extreme(operator.gt),
    "#u32": _to_u32,
    "#f32": lambda x: x.astype(np.float32),
    "#wide": lambda x: x.astype(np.uint32),
}
_PIECES: Final = (
    *(ast.Assign, ast.AugAssign, ast.If, ast.Pass, ast.Name, ast.Attribute, ast.Subscript, ast.Call, ast.BinOp),
    *(ast.UnaryOp, ast.BoolOp, ast.Compare, ast.IfExp, ast.And, ast.Or, ast.Load, ast.Store, *_OPERATORS),
)


class _DependentError(Exception):
    """Report that a lane depends on another."""


class ArrayLoop:
    """A loop of the Python form whose body only computes and assigns: it has no verb, helper, loop or jump."""

    def __init__(self, loop: ast.For, scope: Mapping[str, Any], sums: frozenset[str]) -> None:
        assert isinstance(loop.target, ast.Name)
        self.counter, self.body, self.scope, self.sums = loop.target.id, loop.body, scope, sums
        self.assigned = {self.counter} | {name.id for name in _within(loop, ast.Name) if _is_stored(name)}
        self._hopeless = False

    @classmethod
    def of(cls, loop: ast.For, scope: Mapping[str, Any]) -> ArrayLoop | None:
        """Prepare a loop, if it has that form. `scope` has the constants and the functions that it names."""
        if not all(isinstance(piece, _PIECES) for piece in _within(loop, ast.AST)):
            return None
        if not all(isinstance(call.func, ast.Name) for call in _within(loop, ast.Call)):
            return None
        singles = _within(loop, ast.Name | ast.Attribute)
        uses = Counter(map(ast.unparse, singles))
        added = (piece.target for piece in _within(loop, ast.AugAssign) if type(piece.op) in _SUMS)
        counted = {name for piece in _within(loop, ast.Assign) if (name := _counted(piece)) and uses[name] == 2}
        sums = frozenset(counted.union(name for name in map(ast.unparse, added) if uses[name] == 1))
        sums -= {ast.unparse(loop.target)}
        fields = {ast.unparse(piece) for piece in singles if isinstance(piece, ast.Attribute) and _is_stored(piece)}
        return cls(loop, scope, sums) if fields <= sums else None

    def __call__(self, ends: Sequence[Any], variables: Mapping[str, Any]) -> dict[str, Any] | None:
        """Run the loop over `range(*ends)`; return the variables that it set, or None if the plain loop must run."""
        numbers = range(*map(int, ends))
        if len(numbers) < FEWEST_LANES or self._hopeless or sys.gettrace():  # a debugger must see every line
            return None
        run = _Run(self, numbers, variables)
        try:
            run.block(self.body, np.arange(len(numbers)))
            run.check_independence()
        except _DependentError, IndexError, NameError, RulesFaultError:
            run.undo()
            self._hopeless = True
            return None
        return run.finish()


class _Run:
    """One attempt. A value is a scalar that all lanes share, or an array with one element per active lane."""

    def __init__(self, loop: ArrayLoop, numbers: range, variables: Mapping[str, Any]) -> None:
        self._loop, self._variables, self._count = loop, variables, len(numbers)
        self._counts = np.arange(numbers.start, numbers.stop, dtype=np.int64)
        # By name: each lane's value, and which lanes have set it.
        self._locals = {loop.counter: (self._counts, np.ones(self._count, bool))}
        self._accesses: list[tuple[NDArray[Any], Any, Lanes, bool]] = []  # array, index, lanes, whether a write
        self._overwritten: list[tuple[NDArray[Any], Any, Any]] = []
        self._sums: list[tuple[ast.expr, Any]] = []

    def block(self, statements: Sequence[ast.stmt], lanes: Lanes) -> None:
        """Run statements for some lanes."""
        for statement in statements if len(lanes) else ():
            match statement:
                case ast.If(test=test, body=body, orelse=orelse):
                    holds = self._each(test, lanes)
                    self.block(body, lanes[holds])
                    self.block(orelse, lanes[~holds])
                case ast.AugAssign(target=target, op=op, value=value) if self._is_sum(target):
                    terms = np.concatenate([[self._shared(target)], self._each(value, lanes)])
                    self._sums.append((target, _SUMS[type(op)].accumulate(terms, dtype=terms.dtype)[-1]))
                case ast.AugAssign(target=target, op=op, value=value):
                    self._assign(target, self._each(ast.BinOp(target, op, value), lanes), lanes)
                case ast.Assign(targets=[target], value=ast.Call(args=[_, value])) if self._is_sum(target):
                    terms = np.concatenate([[self._shared(target)], wide(self._each(value, lanes))])
                    self._sums.append((target, running_sums(terms)[-1]))
                case ast.Assign(targets=[target], value=value):
                    self._assign(target, self._each(value, lanes), lanes)

    def check_independence(self) -> None:
        """Raise unless every element that a lane wrote was left alone by the other lanes."""
        for written in {id(array): array for array, _, _, writes in self._accesses if writes}.values():
            if any(array is not written and np.may_share_memory(array, written) for array, *_ in self._accesses):
                raise _DependentError
            accesses = [access[1:] for access in self._accesses if access[0] is written]
            if self._counts[0] >= 0 and all(index is self._counts for index, _, _ in accesses):
                continue
            writer = np.full(len(written), -1)
            for index, lanes, writes in accesses:
                if writes:
                    writer[index] = lanes
            if not all(np.all((writer[index] == lanes) | (writer[index] < 0)) for index, lanes, _ in accesses):
                raise _DependentError

    def undo(self) -> None:
        """Restore the arrays."""
        for array, index, values in reversed(self._overwritten):
            array[index] = values

    def finish(self) -> dict[str, Any]:
        """Store the sums in fields, and return the variables as the last lane that set each of them left it."""
        left = {name: values[np.flatnonzero(is_set)[-1]] for name, (values, is_set) in self._locals.items()}
        for target, total in self._sums:
            if isinstance(target, ast.Attribute):
                setattr(self._shared(target.value), target.attr, total)
            else:
                left[ast.unparse(target)] = total
        return left

    def _is_sum(self, target: ast.expr) -> bool:
        return not isinstance(target, ast.Subscript) and ast.unparse(target) in self._loop.sums

    def _assign(self, target: ast.expr, values: NDArray[Any], lanes: Lanes) -> None:
        if isinstance(target, ast.Subscript):
            array, index = self._shared(target.value), self._each(target.slice, lanes)
            self._overwritten.append((array, index, array[index]))
            self._accesses.append((array, index, lanes, True))
            array[index] = values
            return
        assert isinstance(target, ast.Name)
        before: tuple[NDArray[Any], NDArray[Any]] = self._locals.get(target.id) or (
            np.zeros(self._count, wide(values).dtype),
            np.zeros(self._count, bool),
        )
        after, is_set = (array.copy() for array in before)  # an earlier access may hold the old values as its index
        after[lanes], is_set[lanes] = values, True
        self._locals[target.id] = after, is_set

    def _each(self, piece: ast.expr, lanes: Lanes) -> NDArray[Any]:
        """Return an expression's value as an array, even if all lanes share it."""
        value: NDArray[Any] = self._value(piece, lanes)
        return value if np.ndim(value) else np.full(len(lanes), value)

    def _value(self, piece: ast.expr, lanes: Lanes) -> Any:
        match piece:
            case ast.Name(id=name) if name in self._loop.assigned:
                return self._local(name, lanes)
            case ast.Subscript(value=name, slice=place):
                array, index = self._shared(name), self._value(place, lanes)
                self._accesses.append((array, index, lanes, False))
                return array[index]
            case ast.BinOp(left=left, op=op, right=right):
                return _OPERATORS[type(op)](self._value(left, lanes), self._value(right, lanes))
            case ast.UnaryOp(op=sign, operand=operand):
                return _OPERATORS[type(sign)](self._value(operand, lanes))
            case ast.Compare(left=left, ops=ops, comparators=others):
                sides = [self._value(side, lanes) for side in (left, *others)]
                holds = np.ones(len(lanes), bool)
                for relation, first, second in zip(ops, sides, sides[1:], strict=False):
                    holds &= _OPERATORS[type(relation)](first, second)
                return holds
            case ast.BoolOp(op=joint, values=[first, *others]):
                holds = self._each(first, lanes).copy()
                for other in others:
                    undecided = holds == isinstance(joint, ast.And)
                    if undecided.any():
                        holds[undecided] = self._value(other, lanes[undecided])
                return holds
            case ast.IfExp(test=test, body=body, orelse=orelse):
                return self._choose(self._each(test, lanes), body, orelse, lanes)
            case ast.Call(func=ast.Name(id=name), args=arguments):
                return self._call(name, arguments, lanes)
        return self._shared(piece)

    def _local(self, name: str, lanes: Lanes) -> NDArray[Any]:
        if name not in self._locals or not self._locals[name][1][lanes].all():
            raise _DependentError
        values = self._locals[name][0]
        return values if len(lanes) == self._count else values[lanes]

    def _choose(self, holds: NDArray[np.bool_], then: ast.expr, other: ast.expr, lanes: Lanes) -> Any:
        if holds.all() or not holds.any():
            return self._value(then if holds[0] else other, lanes)
        chosen = self._each(then, lanes[holds])
        values = np.empty(len(lanes), wide(chosen).dtype)
        values[holds], values[~holds] = chosen, self._value(other, lanes[~holds])
        return values

    def _call(self, name: str, arguments: Sequence[ast.expr], lanes: Lanes) -> Any:
        plain = self._loop.scope[name]
        if name == "#len":
            return plain(self._shared(arguments[0]))
        values = [self._value(argument, lanes) for argument in arguments]
        if name.startswith("#whole") or not any(map(np.ndim, values)):
            return plain(*values)
        if name in _FUNCTIONS:
            return _FUNCTIONS[name](*values)
        return np.array([*map(plain, *np.broadcast_arrays(*values), strict=True)])

    def _shared(self, piece: ast.expr) -> Any:
        """Return what a name or a field held before the loop."""
        if isinstance(piece, ast.Attribute):
            return getattr(self._shared(piece.value), piece.attr)
        assert isinstance(piece, ast.Name)
        for names in (self._variables, self._loop.scope):
            if piece.id in names:
                return names[piece.id]
        raise NameError(piece.id)


def _counted(piece: ast.Assign) -> str | None:
    """Return the variable of `count += x` with whole numbers."""
    match piece:
        case ast.Assign(targets=[ast.Name(id=name)], value=ast.Call(ast.Name(id="#whole +"), [ast.Name(id=read), _])):
            return name if name == read else None
    return None


def _within(loop: ast.For, kind: Any) -> list[Any]:
    return [piece for statement in loop.body for piece in ast.walk(statement) if isinstance(piece, kind)]


def _is_stored(piece: ast.Name | ast.Attribute) -> bool:
    return isinstance(piece.ctx, ast.Store)
