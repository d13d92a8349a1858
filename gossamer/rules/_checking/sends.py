"""Read from the text of a rule class to whom it sends, and how often."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

from gossamer.rules import _tree as tree


def sends_to_all(methods: Sequence[tree.Method]) -> bool:
    """Tell whether a class sends, and only in loops that do nothing but send one message to every peer."""
    pieces = [piece for method in methods for piece in tree.inside(method)]
    return 0 < sum(map(_is_send, pieces)) == sum(map(_is_loop_to_all, pieces))


def _is_send(piece: tree.Piece) -> bool:
    return isinstance(piece, tree.Verb) and piece.name == "send"


def _is_loop_to_all(piece: tree.Piece) -> bool:
    match piece:
        case tree.For(
            first=tree.Literal(value=0),
            end=tree.Fact(name="peers"),
            body=(tree.Do(call=tree.Verb(name="send", arguments=(place, *number))),),
        ):
            is_fixed = all(isinstance(one, tree.Local | tree.Field) and one.name != piece.name for one in number)
            return isinstance(place, tree.Local) and place.name == piece.name and is_fixed
    return False


def most_sends(methods: Sequence[tree.Method], known: Mapping[str, int]) -> int | None:
    """Return the most messages that `share` sends in a round, or None if only running it could tell.

    `known` has the greatest values of options and facts. A helper stands before the methods that call it.
    """
    by_method: dict[str, float] = {}

    def count(pieces: Iterable[tree.Piece]) -> float:
        return sum(counts(pieces))

    def counts(pieces: Iterable[tree.Piece]) -> Iterator[float]:
        for piece in pieces:
            if isinstance(piece, tree.If):
                yield count([piece.test]) + max(count(piece.then), count(piece.other))
            elif inner := count(tree.parts(piece)):
                yield inner * _most_repeats(piece, known)
            yield by_method[piece.name] if isinstance(piece, tree.Helper) else _is_send(piece)

    for method in methods:
        by_method[method.name] = count(method.body)
    most = by_method.get("share", 0)
    return int(most) if math.isfinite(most) else None


def _most_repeats(piece: tree.Piece, known: Mapping[str, int]) -> float:
    if isinstance(piece, tree.For):
        return _greatest(piece.end, known)
    return math.inf if isinstance(piece, tree.While) else 1


def _greatest(number: tree.Expr, known: Mapping[str, int]) -> float:
    match number:
        case tree.Literal(value=value):
            return float(value)
        case tree.Option(name=name) | tree.Fact(name=name):
            return known.get(name, math.inf)
        case tree.Verb(name="choose", arguments=(wanted, *_)):
            return min(_greatest(wanted, known), known["peers"])
    return math.inf
