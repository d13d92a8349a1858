"""What one pass over a class learns for the next.

A variable's layout depends on all lines that assign it, an argument on all callers, and the start of a loop on its end.
So the class is lowered again until nothing new is learned. Facts only ever become more general.
"""

from __future__ import annotations

import ast
from collections.abc import Callable, Collection, Hashable
from typing import Any, NamedTuple

from gossamer.rules import tree
from gossamer.rules.arrays.numbers import NOWHERE, fact
from gossamer.rules.arrays.sizes import Size, either
from gossamer.rules.arrays.values import Root
from gossamer.rules.irregular import Irregular
from gossamer.rules.tree import Expr


class Passed(NamedTuple):
    """What is known of an array that a helper takes or returns."""

    shape: tuple[Expr | None, ...]  # each length that is always the same constant
    bounds: tuple[Size | None, ...]
    capacity: Size | None
    roots: frozenset[Root] = frozenset()  # the arrays that an argument may lie in, or that a result borrows
    partition: str | None = None

    def joined(self, other: Passed) -> Passed:
        """Return what holds for both."""
        shape, bounds = (
            tuple(map(common, self.shape, other.shape, strict=False)),
            tuple(map(either, self.bounds, other.bounds, strict=False)),
        )
        capacity, partition = either(self.capacity, other.capacity), common(self.partition, other.partition)
        return Passed(shape, bounds, capacity, self.roots | other.roots, partition)


NOTHING_PASSED = Passed((None, None), (Size(), Size()), Size())  # if the call was refused


class Knowledge:
    """Hold facts by key. `news` is the place of the latest one that changed in this pass."""

    def __init__(self, irregular: Irregular, received: tuple[Passed, ...] = (), streamed: Collection[int] = ()) -> None:
        self.irregular = irregular
        self.streamed = streamed  # each `cumsum` that need not be stored, by its `id`
        self.received = received  # what this try takes the arrays of a message to be; none for a model
        self.packed: list[Passed] = []  # what this pass has found them to be
        self._corrected: dict[Hashable, tuple[Expr | None, ...]] = {}  # the shapes of results that were guessed wrong
        self.forget()

    def forget(self) -> None:
        """Discard all that has been learned."""
        self.news: ast.AST | None = None
        self.arrays: dict[Root, tree.Array] = {}
        self.names: dict[Hashable, str] = {}  # of temporaries, by what they are for
        self._facts: dict[Hashable, Any] = {}
        self._guessed: dict[Hashable, tuple[Expr | None, ...]] = {}

    def get(self, key: Hashable, default: Any = None) -> Any:
        """Return a fact."""
        return self._facts.get(key, default)

    def result(self, key: Hashable, rank: int) -> Passed:
        """Return what is known of a helper's result.

        Until the helper has been lowered, that is the likeliest shape, which keeps the caller's lengths constant.
        """
        known: Passed | None = self._facts.get(key)
        if known:
            return known
        shape = self._corrected.get(key) or self._guessed.setdefault(key, (None, fact("parameters"))[-rank:])
        return Passed(shape, (Size(),) * rank, Size())

    def correct_guesses(self) -> bool:
        """Note the results whose shapes were guessed wrong, and tell whether there are any."""
        shapes = {key: self._facts[key].shape for key in self._guessed if key in self._facts}
        wrong = {key: shape for key, shape in shapes.items() if shape != self._guessed[key]}
        self._corrected |= wrong
        return bool(wrong)

    def learn[Fact](self, key: Hashable, new: Fact, join: Callable[[Fact, Fact], Fact], at: ast.AST = NOWHERE) -> Fact:
        """Add what holds in one place, and return what holds in all."""
        found = join(self._facts[key], new) if key in self._facts else new
        if key not in self._facts or found != self._facts[key]:
            self._facts[key], self.news = found, at
        return found


def common[Fact](a: Fact | None, b: Fact | None) -> Fact | None:
    """Return a value if both are equal, and otherwise None."""
    return a if a == b else None
