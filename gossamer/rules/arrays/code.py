"""Collect the statements that a method is lowered to."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from gossamer.rules import tree
from gossamer.rules.arrays.numbers import LENGTH_END, NOWHERE, ONE, ZERO, compare, fact, is_static, logic
from gossamer.rules.arrays.sizes import Bounds
from gossamer.rules.tree import Expr, Piece


class RefusedError(Exception):
    """Report text that cannot be lowered to what numpy would compute."""

    def __init__(self, at: ast.AST, what: str, fix: str) -> None:
        super().__init__(at, what, fix)


class Code:
    """Append statements to the innermost open block.

    `statement` is the author's statement that they come from, and `at` the part of it whose line a fault names.
    """

    def __init__(self) -> None:
        self.statement: ast.AST = NOWHERE
        self.at: ast.AST = NOWHERE
        self.bounds = Bounds()
        self._pieces: list[Piece] = []
        self._pinned: dict[str, Expr] = {}
        self._count = 0

    def emit(self, piece: Piece) -> None:
        """Append a statement."""
        self._pieces.append(piece)

    def assign(self, target: Expr, value: Expr) -> None:
        """Append an assignment."""
        self.emit(tree.Assign(target, value, at=self.statement))

    def local(self, hint: str, kind: str = "u32") -> tree.Local:
        """Return a new variable."""
        self._count += 1
        return tree.Local(kind, f"{hint}#_{self._count}", at=NOWHERE)

    def variable(self, hint: str, first: Expr) -> tree.Local:
        """Return a new variable that has a first value."""
        self.assign(found := self.local(hint, first.type), first)
        return found

    def let(self, value: Expr, hint: str = "value") -> Expr:
        """Compute a number now, and return what reads it later in this statement."""
        if isinstance(value, tree.Convert) and isinstance(value.value, tree.Literal) and value.type == "f32":
            return value
        if is_static(value) or isinstance(value, tree.Local):
            if isinstance(value, tree.Binary):  # Its faults belong here, wherever it is used.
                self.emit(tree.Do(value, at=self.statement))
            return value
        found = self.variable(hint, value)
        if value.type == "u32":
            self.bounds.note_value(found, value)
        return found

    def pin(self, value: Expr, hint: str = "value") -> Expr:
        """Do the same, but only once for equal numbers. Equal slices then have equal offsets and lengths."""
        if (key := repr(value)) not in self._pinned:
            self._pinned[key] = self.let(value, hint)
        return self._pinned[key]

    def exactly(self, op: str, a: Expr, b: Expr) -> Expr:
        """Return `a op b` as an author means it, so that whole numbers do not wrap around."""
        return tree.Binary(a.type, op, a, b, at=self.at)

    def require_length(self, length: Expr) -> None:
        """Append a check that an array can be so long."""
        is_small = isinstance(length, tree.Literal) and 0 <= length.value < 2**31
        if not (is_small or isinstance(length, tree.Length) or length == fact("parameters")):
            self.require_once(logic("and", compare(">=", length, ZERO), compare("<", length, LENGTH_END)), "RANGE")

    def forget(self) -> None:
        """Note that the numbers that were pinned may have changed."""
        self._pinned = {}

    def require(self, test: Expr, fault: str) -> None:
        """Append a check."""
        self.emit(tree.Require(test, fault, at=self.at))

    def require_once(self, test: Expr, fault: str) -> None:
        """Append a check, unless this statement has already made it."""
        if (key := f"checked {test!r}") not in self._pinned:
            self._pinned[key] = test
            self.require(test, fault)

    def require_equal(self, a: Expr, b: Expr) -> None:
        """Append a check that two lengths are equal, unless they are certain to be."""
        if a != b:
            self.require_once(compare("==", a, b), "SHAPE")

    def take(self, steps: Expr) -> None:
        """Take steps from the budget."""
        self.emit(tree.Take(steps, at=self.at))

    @contextmanager
    def block(self) -> Iterator[list[Piece]]:
        """Collect statements in a list of their own."""
        outer, self._pieces = self._pieces, []
        pinned, self._pinned = self._pinned, {}
        inner = self._pinned
        yield self._pieces
        self._pieces, self._pinned = outer, pinned if self._pinned is inner else {}

    @contextmanager
    def when(self, test: Expr) -> Iterator[None]:
        """Collect the body of an `if`."""
        with self.block() as body:
            yield
        self.emit(tree.If(test, tuple(body), (), at=self.statement))

    @contextmanager
    def each(self, shape: tuple[Expr, ...]) -> Iterator[tuple[Expr, ...]]:
        """Collect the body of the loops over a shape, and yield the index."""
        with ExitStack() as loops:
            yield tuple(ZERO if length == ONE else loops.enter_context(self._loop(length)) for length in shape)

    @contextmanager
    def _loop(self, count: Expr) -> Iterator[Expr]:
        counter = self.local("i")
        with self.block() as body:
            yield counter
        self.emit(tree.Each(counter.name, ZERO, count, tuple(body), at=self.statement))
