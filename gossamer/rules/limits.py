"""Limit the size of rules, so that checking them is quick and every call ends (docs/experiments/rules.md)."""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from gossamer.rules import tree
from gossamer.rules.errors import RulesProblem, Source

FILE_BYTES_MAX: Final = 2**20
NESTING_MAX: Final = 400  # levels of statements and expressions; each `elif` and each term of a sum is one
CHAIN_MAX: Final = 1000  # methods that are under way at once
INFERRED_CHAIN_MAX: Final = 20  # of those, helpers that are read within the reading of their callers
PIECES_MAX: Final = 200_000  # names, numbers, operators and statements of a class
CALLS_MAX: Final = 1_000_000  # of helpers, in one pass through a method
LOOP_CALLS_MAX: Final = 10_000  # of helpers, in one pass through a loop's body
TABLE_VALUES_MAX: Final = 65_536  # in all constant tables of a class; they take up to 256 KiB of flash
ELEMENTS_MAX: Final = 2**28  # of an array that is computed; a greater one takes too many steps anyway
_MEMORY_BYTES: Final = 64 * 2**20
_MEMORY_BYTES_EACH: Final = 1024  # more for each parameter
_MEMORY_BYTES_MAX: Final = 2**30

_SHALLOW: Final = 40  # levels that fit Python's usual recursion limit, wherever the caller stands
_FRAMES: Final = 2000 + CHAIN_MAX + 10 * NESTING_MAX


def memory_bytes_max(parameters: int) -> int:
    """Return how large a class's kept fields, and likewise its scratch fields, may be on one node."""
    return min(_MEMORY_BYTES + _MEMORY_BYTES_EACH * parameters, _MEMORY_BYTES_MAX)


def make_room(depth: int) -> None:
    """Raise Python's recursion limit for deep rules. It stays raised: their tree is walked for as long as they run."""
    if depth > _SHALLOW and sys.getrecursionlimit() < _FRAMES:
        sys.setrecursionlimit(_FRAMES)


def too_deep(source: Source, function: ast.AST) -> RulesProblem | None:
    """Report the first place that is nested beyond the limit, if there is one."""
    level, depth = [function], 0
    while level := [child for node in level for child in ast.iter_child_nodes(node) if hasattr(child, "lineno")]:
        depth += 1
        if depth > NESTING_MAX:
            return nested_too_deeply(source, getattr(level[0], "lineno", 0))
    make_room(depth)
    return None


def nested_too_deeply(source: Source, line: int) -> RulesProblem:
    """Say that a line is nested beyond the limit."""
    what = f"is nested more than {NESTING_MAX} levels deep (each `elif` and each term of a sum is a level)"
    return source.problem(line, what, "use a loop, or split it into several statements or methods")


def too_large(methods: Sequence[tree.Method], sources: Mapping[str, Source]) -> Iterator[RulesProblem]:
    """Report the first method that makes the class too large, or that makes too many calls; callees come first."""
    pieces = 0
    calls: dict[str, int] = {}
    for method in methods:
        source = sources[method.name]
        pieces += _pieces(method, {})
        if pieces > PIECES_MAX:
            what = f"the class has more than {PIECES_MAX:,} names, numbers, operators and statements"
            yield source.problem(getattr(method.at, "lineno", 0), what, "write loops in place of repeated text")
            return
        calls[method.name] = _calls(method, calls)
        loops = [piece for piece in tree.inside(method) if isinstance(piece, tree.For | tree.While)]
        for piece, name, most in [
            (method, f"`{method.name}`", CALLS_MAX),
            *((loop, "each pass through this loop", LOOP_CALLS_MAX) for loop in loops),
        ]:
            if (count := _calls(piece, calls)) > most:
                what = f"{name} can make {count:,} calls of helpers, and the limit is {most:,}"
                yield source.problem(
                    getattr(piece.at, "lineno", 0), what, "keep a result instead of computing it again"
                )
                return


def _pieces(piece: tree.Piece, known: dict[int, int]) -> int:
    """Count the pieces as they are written out: `a < b < c` has b twice, but is counted in linear time."""
    if id(piece) not in known:
        known[id(piece)] = 1 + sum(_pieces(part, known) for part in tree.parts(piece))
    return known[id(piece)]


def _calls(piece: tree.Piece, calls: Mapping[str, int]) -> int:
    """Count the calls on the costliest path, with one pass through each loop."""
    match piece:
        case tree.If(test=test, then=then, other=other):
            return _calls(test, calls) + max(sum(_calls(one, calls) for one in way) for way in (then, other))
        case tree.Choice(test=test, then=first, other=second):
            return _calls(test, calls) + max(_calls(first, calls), _calls(second, calls))
    own = 1 + calls[piece.name] if isinstance(piece, tree.Helper) else 0
    return own + sum(_calls(part, calls) for part in tree.parts(piece))
