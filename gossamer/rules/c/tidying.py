"""Remove the needless variables and statements of a lowered method, so that people can read its C.

This is only for methods in which nothing can be a fault, since it drops and moves calculations.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from itertools import pairwise
from typing import Any

from gossamer.rules import tree
from gossamer.rules.arrays.numbers import is_constant
from gossamer.rules.tree import Expr, Piece


def rewritten[Part](part: Part, change: Callable[[Piece], Piece | None]) -> Part:
    """Apply a change to all pieces of a tree, the innermost first. It returns None to remove a statement."""
    found: Any = part
    if isinstance(part, tuple):
        found = tuple(new for old in part if (new := rewritten(old, change)) is not None)
    elif isinstance(part, Piece):
        members: dict[str, Any] = {name: rewritten(value, change) for name, value in vars(part).items()}
        found = change(replace(part, **members))
    result: Part = found  # ty: ignore[invalid-assignment]
    return result


def tidied(method: tree.Method) -> tree.Method:
    """Return a method that computes the same with fewer variables."""
    while (shorter := _with_one_inlined(_without_unused(method))) != method:
        method = shorter
    return rewritten(method, _with_plain_counter)


def _uses(method: tree.Method) -> tuple[Counter[str], Counter[str]]:
    """Count how often each variable is assigned, and how often it is read."""
    pieces = list(tree.inside(method))
    targets = Counter(name for piece in pieces if (name := _assigned(piece)))
    others = [name for name, _ in method.arguments] + [piece.name for piece in pieces if isinstance(piece, tree.For)]
    return targets + Counter(others), Counter(one.name for one in pieces if isinstance(one, tree.Local)) - targets


def _assigned(piece: Piece) -> str | None:
    return piece.target.name if isinstance(piece, tree.Assign) and isinstance(piece.target, tree.Local) else None


def _has_call(piece: Piece) -> bool:
    return any(isinstance(part, tree.Verb | tree.Helper) for part in tree.inside(piece))


def _without_unused(method: tree.Method) -> tree.Method:
    _, reads = _uses(method)

    def if_needed(piece: Piece) -> Piece | None:
        is_unread = (name := _assigned(piece)) is not None and not reads[name]
        is_idle = is_unread or isinstance(piece, tree.Do) or (isinstance(piece, tree.Each) and not piece.body)
        return None if is_idle and not _has_call(piece) else piece

    return rewritten(method, if_needed)


def _with_one_inlined(method: tree.Method) -> tree.Method:
    """Replace a variable that the lowering has added by its value, if that is a copy or is read only right away."""
    assignments, reads = _uses(method)
    blocks = (value for piece in tree.inside(method) for value in vars(piece).values() if isinstance(value, tuple))
    for piece, following in (pair for block in blocks for pair in pairwise(block)):
        if not (name := _assigned(piece)) or "#" not in name or assignments[name] > 1:
            continue
        value = piece.value
        is_copy = is_constant(value) or (isinstance(value, tree.Local) and assignments[value.name] == 1)
        is_simple = isinstance(following, tree.Assign) and not (_has_call(piece) or _has_call(following))
        if is_copy or (is_simple and reads[name] == 1 and piece.target in tree.inside(following)):
            return _substituted(rewritten(method, lambda one: None if _assigned(one) == name else one), name, value)
    return method


def _with_plain_counter(piece: Piece) -> Piece:
    """Give all innermost loops over elements the same counter."""
    if isinstance(piece, tree.Each) and sum(isinstance(part, tree.For) for part in tree.inside(piece)) == 1:
        return replace(_substituted(piece, piece.name, tree.Local("u32", "i#", at=piece.at)), name="i#")
    return piece


def _substituted[Part](part: Part, name: str, value: Expr) -> Part:
    return rewritten(part, lambda one: value if isinstance(one, tree.Local) and one.name == name else one)
