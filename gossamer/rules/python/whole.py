"""Compute with whole numbers as Python does, with the faults of gs_rules_math.h (SPEC.md 14.2).

Each function takes numpy's integers of any width, single ones or arrays, and returns `int64`.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterator
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.rules.author import Rules, take_steps
from gossamer.rules.errors import RulesFaultError

_SMALL: Final = 2**31  # No sum or product of two such numbers overflows.
_END: Final = 2**63
_LIMITS: Final = {np.dtype(kind): np.iinfo(kind) for kind in (np.uint16, np.uint32, np.int32, np.int64)}
_BOUNDS: Final = {kind: (int(limits.min), int(limits.max)) for kind, limits in _LIMITS.items()}


def wide(value: Any) -> Any:
    """Return whole numbers with 64 bits, and anything else as it is."""
    return value.astype(np.int64, copy=False) if value.dtype.kind in "iu" else value


def fitted(value: Any, like: Any) -> Any:
    """Return whole numbers with the type of a field or an array. It is a fault if one does not fit."""
    if (bounds := _BOUNDS.get(kind := like.dtype)) is None:
        return value
    if isinstance(value, np.ndarray):
        if value.size and not (bounds[0] <= value.min() and value.max() <= bounds[1]):
            raise RulesFaultError("RANGE")
        return value.astype(kind, copy=False)
    if not bounds[0] <= int(value) <= bounds[1]:
        raise RulesFaultError("RANGE")
    return kind.type(value)


def unsigned(value: Any, _like: Any = np.uint32(0)) -> Any:  # noqa: B008
    """Return whole numbers as u32."""
    return fitted(value, _like)


def divisor(value: Any) -> Any:
    """Return a number that must not be 0."""
    if not (value.all() if isinstance(value, np.ndarray) else value):
        raise RulesFaultError("ZERO")
    return value


def _natural(number: int) -> int:
    if number < 0:
        raise RulesFaultError("RANGE")
    return number


def _left(a: int, b: int) -> int:
    return a << min(_natural(b), 64)


def _power(a: int, b: int) -> int:
    return int(a ** min(_natural(b), 64 + b % 2))  # A greater power of any number but -1, 0 and 1 overflows too.


def _exactly(exact: Callable[..., int], of_small: Callable[..., Any] | None = None) -> Callable[..., Any]:
    """Return an operation that computes as `exact` does. `of_small` is the same for arrays of small numbers."""

    def single(a: Any, b: Any = None) -> np.int64:
        try:
            return np.int64(exact(int(a)) if b is None else exact(int(a), int(b)))
        except OverflowError:
            raise RulesFaultError("RANGE") from None

    def compute(a: Any, b: Any = None) -> Any:
        if type(a) is not np.ndarray and type(b) is not np.ndarray:
            return single(a, b)
        values = (a,) if b is None else (a, b)
        arrays = np.broadcast_arrays(*(np.asarray(value, np.int64) for value in values))
        if of_small and all(not one.size or (one.min() > -_SMALL and one.max() < _SMALL) for one in arrays):
            return of_small(*arrays)
        return np.vectorize(single, [np.int64])(*arrays)

    return compute


def _plain(function: Callable[..., Any]) -> Callable[..., Any]:
    return _exactly(function, function)


def _wrapping(exact: Callable[[int, int], int], of_small: Callable[..., Any] | None = None) -> Callable[..., Any]:
    return _exactly(lambda a, b: (exact(a, b) + _END) % (2 * _END) - _END, of_small)


def _of_float(x: Any) -> Any:
    if not np.all((x >= -float(_END)) & (x < float(_END))):
        raise RulesFaultError("RANGE")
    return x.astype(np.int64)


def running_sums(lines: NDArray[Any]) -> NDArray[np.int64]:
    """Return the sums up to each row."""
    if not lines.size or len(lines) * max(-int(lines.min()), int(lines.max())) < _END:
        return np.cumsum(lines, axis=0, dtype=np.int64)
    found: NDArray[np.int64] = fitted(np.cumsum(lines.astype(object), axis=0), np.int64(0))
    return found


def numbers(rules: Rules, *ends: Any) -> Iterator[np.int64]:
    """Return the numbers of a `range`, and take all their steps."""
    found = range(*map(int, ends))
    take_steps(rules, max(found.stop - found.start, 0))
    return map(np.int64, found)


OPERATIONS: Final[dict[str, Callable[..., Any]]] = {
    "+": _plain(operator.add), "-": _plain(operator.sub), "*": _plain(operator.mul),
    "//": _plain(lambda a, b: a // divisor(b)), "%": _plain(lambda a, b: a % divisor(b)),
    "&": _plain(operator.and_), "|": _plain(operator.or_), "^": _plain(operator.xor), "~": _plain(operator.invert),
    "<<": _exactly(_left), ">>": _exactly(lambda a, b: a >> min(_natural(b), 64)),
    "negative": _plain(operator.neg), "magnitude": _plain(abs), "square": _plain(lambda a: a * a),
    "power": _exactly(_power), "int": _of_float, "unsigned": unsigned, "divisor": divisor, "fitted": fitted,
    "wrapping +": _wrapping(operator.add, operator.add), "wrapping -": _wrapping(operator.sub, operator.sub),
    "wrapping *": _wrapping(operator.mul, operator.mul), "wrapping <<": _wrapping(_left),
}  # fmt: skip
"""By the name of an operator or of an operation on elements."""
