"""Write a method of a built-in class as a C function."""

from __future__ import annotations

from gossamer.rules import tree
from gossamer.rules.c.function import Function
from gossamer.rules.tree import Expr, Piece


class TrustedFunction(Function):
    """A function of a built-in class. It is tested with the core, so it neither counts steps nor checks indices."""

    def _budget(self) -> str:
        return ""

    def _take(self, steps: str, piece: Piece, depth: int) -> None:
        """Count no steps."""

    def _long_sum(self, piece: tree.For, *, is_nested: bool) -> None:
        """Keep the loops as they are written, since people read this C."""

    def _index(self, element: tree.Element, index: Expr) -> str:
        return self._value(index)
