"""Read from the text of a rule class what it packs, to whom it sends, and how often."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

from gossamer.rules import tree


def sends_to_all(methods: Sequence[tree.Method]) -> bool:
    """Tell whether a class sends, and only in loops that do nothing but send one message to every peer."""
    pieces = [piece for method in methods for piece in tree.inside(method)]
    return 0 < sum(map(_is_send, pieces)) == sum(map(_is_loop_to_all, pieces))


def sparse_packs(methods: Sequence[tree.Method]) -> Iterator[tuple[str, tree.Verb, bool]]:
    """Yield each call that can pack a part of a vector, with its method, and whether that is not the weights."""
    for method in methods:
        for verb in tree.inside(method):
            if isinstance(verb, tree.Verb) and verb.name in ("pack_part", "pack_units"):
                roots = tree.roots(last) if isinstance(last := verb.arguments[-1], tree.Array) else ()
                yield method.name, verb, any((root.home, root.name) != ("node", "w") for root in roots)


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


def sends_to_each(methods: Sequence[tree.Method], known: Mapping[str, int]) -> tuple[int, int]:
    """Return how many messages a round sends to each peer in loops over all of them, and how many it sends besides.

    A loop counts once unless `known`, the values of options and facts, has its length. So this is not a bound.
    """
    by_method: dict[str, tuple[int, int]] = {}

    def count(pieces: Iterable[tree.Piece]) -> tuple[int, int]:
        found = [(0, 0), *map(count_one, pieces)]
        return sum(to_each for to_each, _ in found), sum(besides for _, besides in found)

    def count_one(piece: tree.Piece) -> tuple[int, int]:
        if isinstance(piece, tree.If):
            then, other = count([piece.test, *piece.then]), count([piece.test, *piece.other])
            return max(then, other, key=lambda pair: (sum(pair), pair))
        if isinstance(piece, tree.Helper):
            return by_method[piece.name]
        to_each, besides = count(tree.parts(piece))
        if not isinstance(piece, tree.For):
            return to_each, besides + _is_send(piece)
        if isinstance(piece.end, tree.Fact) and piece.end.name in ("peers", "places"):
            return to_each + besides, 0
        is_known = isinstance(piece.end, tree.Literal | tree.Option | tree.Fact)
        repeats = _greatest(piece.end, known) if is_known else 1
        return to_each * (int(repeats) if math.isfinite(repeats) else 1), besides

    for method in methods:
        by_method[method.name] = count(method.body)
    shared, answered = (by_method.get(entry, (0, 0)) for entry in ("share", "answer"))
    return shared[0] + answered[0], shared[1] + answered[1]


def _most_repeats(piece: tree.Piece, known: Mapping[str, int]) -> float:
    if isinstance(piece, tree.For):
        return _greatest(piece.end, known)
    return math.inf if isinstance(piece, tree.While) else 1


def _greatest(number: tree.Expr, known: Mapping[str, int]) -> float:
    match number:
        case tree.Literal(value=value):
            return float(value)
        case tree.Fact(name="places"):
            return known["peers_max"]
        case tree.Option(name=name) | tree.Fact(name=name):
            return known.get(name, math.inf)
        case tree.Verb(name="choose", arguments=(wanted, *_)):
            return min(_greatest(wanted, known), known["peers"])
    return math.inf
