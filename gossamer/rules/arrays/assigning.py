"""Find what assigns whole arrays of `self`: statements such as `self.w = x`, helpers, and verbs such as `compute`."""

from __future__ import annotations

import ast
import operator
from collections.abc import Iterator, Sequence
from functools import reduce
from typing import Final

from gossamer.rules import tree
from gossamer.rules.arrays.knowledge import Knowledge
from gossamer.rules.arrays.values import Root
from gossamer.rules.bindings import ASSIGNED_BY
from gossamer.rules.operations import Comprehension, Store, is_array, is_operation
from gossamer.rules.tree import Expr, Piece

Roots = frozenset[Root]

NONE: Final[Roots] = frozenset()


def assigned_array(piece: Piece) -> Root | None:
    """Return the array that a statement assigns as a whole. One that changes an array in place gives None."""
    if not isinstance(piece, Store) or isinstance(piece.at, ast.AugAssign):
        return None
    written, array = piece.target.at, whole_array(piece.target)
    return array if isinstance(written, ast.Attribute) and isinstance(written.ctx, ast.Store) else None


def whole_array(value: Piece) -> Root | None:
    """Return the array that an expression names, with one or two dimensions."""
    array = next(tree.parts(value)) if is_operation(value, "array") else value
    return (array.home, array.name) if isinstance(array, tree.Array) else None


class Assigning:
    """Know what each method of a class assigns, and what it changes in place. Callees come before their callers.

    What depends on the arrays behind variables is learned while the class is lowered, and `update` sums it up.
    """

    def __init__(self, methods: Sequence[tree.Method], knowledge: Knowledge) -> None:
        self._methods, self._knowledge = methods, knowledge
        self._possibly: dict[str, Roots] = {}
        self._certainly: dict[str, Roots] = {}
        self._before: dict[int, Roots] = {}  # by a statement's `id`: what its method has certainly assigned by then
        self._changed: dict[str, Roots] = {}
        calls = []
        for method in methods:
            own = filter(None, map(assigned_array, tree.inside(method)))
            calls += (found := self.calls(method))
            self._possibly[method.name] = self.possibly(found).union(own)
        self._has_helpers = any(isinstance(call, tree.Helper) for call in calls)
        self.passes_arrays = any(is_array(argument) for call in calls for argument in call.arguments)

    def calls(self, *pieces: Piece) -> list[tree.Verb | tree.Helper]:
        """Return the calls within some pieces that may assign an array."""
        parts = (part for piece in pieces for part in tree.inside(piece))
        return [part for part in parts if isinstance(part, tree.Verb | tree.Helper) and self.possibly([part])]

    def possibly(self, calls: Sequence[tree.Verb | tree.Helper]) -> Roots:
        """Return the arrays that some calls may assign."""
        return NONE.union(*(_assigned_by(call, self._possibly) for call in calls))

    def certainly(self, piece: Piece) -> Roots:
        """Return the arrays that the calls of a simple statement are certain to assign."""
        return NONE.union(*(_assigned_by(call, self._certainly) for call in _unconditional_calls(piece)))

    def changed(self, *pieces: Piece) -> Roots:
        """Return what the helpers within some pieces may change in place, unless they have assigned it before."""
        parts = (part for piece in pieces for part in tree.inside(piece))
        return NONE.union(*(self._changed[part.name] for part in parts if isinstance(part, tree.Helper)))

    def kept_beyond(self, helper: tree.Helper, position: int) -> Roots:
        """Return the arrays whose assignment a helper's argument outlives."""
        found: Roots = self._knowledge.get(("outlives", helper.name, position), NONE)
        return found

    # --- learning -----------------------------------------------------------------------------------------------------

    def note_outliving(self, method: str, position: int, assigned: Roots, at: ast.AST) -> None:
        """Note that a method still needs an argument after it may have assigned some arrays."""
        self._knowledge.learn(("outlives", method, position), assigned, operator.or_, at)

    def note_doubt(self, piece: Store) -> None:
        """Note that an assignment may have no effect, since its value may be the array itself."""
        self._knowledge.learn(("doubt", id(piece)), True, operator.or_, piece.at)

    def note_changes(self, method: str, piece: Piece, own: Roots, earlier: Roots) -> None:
        """Note what a statement changes in place: present arrays, and `earlier` ones, such as arguments."""
        if self._has_helpers and (changed := (own - self._before[id(piece)]) | earlier):
            self._knowledge.learn(("changes", method), changed, operator.or_, piece.at)

    def update(self) -> None:
        """Begin a pass over the class."""
        for method in self._methods:
            self._changed[method.name] = self._knowledge.get(("changes", method.name), NONE)
            ends: list[Roots] = []
            ends.append(self._follow(method.name, method.body, NONE, ends))
            self._certainly[method.name] = reduce(operator.and_, ends)

    def _follow(self, method: str, pieces: Sequence[Piece], assigned: Roots, ends: list[Roots]) -> Roots:
        """Return what is certainly assigned after a block, and add what is at each `return` to `ends`."""
        for piece in pieces:
            self._before[id(piece)] = assigned
            # An argument may be an array from before the assignment, but then it is a copy, which is not left out.
            self._changed[method] |= self.changed(*_own_parts(piece)) - assigned
            match piece:
                case tree.If(then=then, other=other):
                    assigned = self._follow(method, then, assigned, ends) & self._follow(method, other, assigned, ends)
                case tree.For(body=body) | tree.While(body=body):
                    self._follow(method, body, assigned, ends)
                case _:
                    assigned |= self.certainly(piece)
                    if (array := assigned_array(piece)) and not self._knowledge.get(("doubt", id(piece))):
                        assigned |= {array}
                    ends += [assigned] * isinstance(piece, tree.Return)
        return assigned


def _assigned_by(call: tree.Verb | tree.Helper, by_helper: dict[str, Roots]) -> Roots:
    if isinstance(call, tree.Helper):
        return by_helper[call.name]
    return frozenset(("node", name) for name in ASSIGNED_BY.get(call.name, ()))


def _own_parts(piece: Piece) -> list[Expr]:
    """Return the expressions of a statement, without those of the statements in its blocks."""
    return [part for part in tree.parts(piece) if isinstance(part, Expr)]


def _unconditional_calls(piece: Piece) -> Iterator[tree.Verb | tree.Helper]:
    waiting = [piece]
    while waiting:
        if isinstance(part := waiting.pop(), tree.Verb | tree.Helper):
            yield part
        if not (isinstance(part, tree.Logic | tree.Choice | Comprehension) or is_operation(part, "choice")):
            waiting += tree.parts(part)
