"""Lower variables that hold arrays.

A variable is a view: a base, an offset, lengths and strides. Those that are the same in all its assignments are used
directly. The others are kept in variables of C, so a variable can refer to different arrays on different paths.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from gossamer.rules import tree
from gossamer.rules.arrays.code import Code
from gossamer.rules.arrays.knowledge import Knowledge, common
from gossamer.rules.arrays.numbers import NOWHERE, ZERO, is_static
from gossamer.rules.arrays.sizes import Size, either
from gossamer.rules.arrays.values import UNNAMED, Root, View, strides_of
from gossamer.rules.tree import Expr


class Target(NamedTuple):
    """The arrays that a variable may lie in at some line, and those that it borrows."""

    roots: frozenset[Root] = frozenset()
    borrows: frozenset[Root] = frozenset()


Targets = dict[str, Target]


def joined(a: Targets, b: Targets) -> Targets:
    """Return what variables may refer to where two paths meet."""
    pairs = {name: (a.get(name, Target()), b.get(name, Target())) for name in a | b}
    return {name: Target(x.roots | y.roots, x.borrows | y.borrows) for name, (x, y) in pairs.items()}


class _Layout(NamedTuple):
    """What all assignments of a variable have in common. None stands for what differs."""

    element: str
    base: tree.Array | None
    offset: Expr | None
    shape: tuple[Expr | None, ...]
    strides: tuple[Expr | None, ...]
    is_contiguous: bool
    bounds: tuple[Size | None, ...]
    capacity: Size | None
    partition: str | None

    @classmethod
    def of(cls, view: View) -> _Layout:
        base = None if isinstance(view.base, tree.Pointer) else view.base
        numbers = _static(view.offset), tuple(map(_static, view.shape)), tuple(map(_static, view.strides))
        return cls(view.element, base, *numbers, view.is_contiguous, view.bounds, view.size, view.partition)

    def joined(self, other: _Layout) -> _Layout:
        return _Layout(
            self.element,
            common(self.base, other.base),
            common(self.offset, other.offset),
            tuple(map(common, self.shape, other.shape, strict=False)),
            tuple(map(common, self.strides, other.strides, strict=False)),
            self.is_contiguous and other.is_contiguous,
            tuple(map(either, self.bounds, other.bounds, strict=False)),
            either(self.capacity, other.capacity),
            common(self.partition, other.partition),
        )


def _static(number: Expr) -> Expr | None:
    return number if is_static(number) else None


class ArrayVariables:
    """Hold the array variables of one method. `targets` belongs to the line that is being lowered."""

    def __init__(self, method: str, code: Code, knowledge: Knowledge) -> None:
        self.targets: Targets = {}
        self._method, self._code, self._knowledge = method, code, knowledge

    def bind(self, name: str, view: View) -> None:
        """Make a variable refer to a view."""
        code = self._code
        layout = self._knowledge.learn(("layout", self._method, name), _Layout.of(view), _Layout.joined, code.statement)
        own = self._view(name, layout, Target(), NOWHERE)
        wanted = [(own.offset, view.offset), *zip(own.shape, view.shape, strict=True)]
        wanted += [] if layout.is_contiguous else zip(own.strides, view.strides, strict=True)
        pairs = {place.name: (place, value) for place, value in wanted if isinstance(place, tree.Local)}
        # As in `x = x[1:]`, the new numbers may be computed from the old ones.
        is_own = any(
            isinstance(part, tree.Local) and part.name in pairs for _, v in pairs.values() for part in tree.inside(v)
        )
        values = [(place, code.variable("next", value) if is_own else value) for place, value in pairs.values()]
        for place, value in values:
            code.assign(place, value)
        if layout.base is None and not (isinstance(view.base, tree.Pointer) and view.base.name == name):
            code.emit(tree.Point(name, view.base, at=code.statement))
        self.targets = self.targets | {name: Target(view.roots, view.borrows)}

    def read(self, name: str, at: ast.AST) -> View:
        """Return the view that a variable holds."""
        layout = self._knowledge.get(("layout", self._method, name))
        return self._view(name, layout, self.targets.get(name, Target()), at)

    def movable(self, name: str, at: ast.AST) -> tree.Array:
        """Make the base of a variable a pointer, and return that."""
        key = "layout", self._method, name
        self._knowledge.learn(key, self._knowledge.get(key)._replace(base=None), _Layout.joined, at)
        return self.read(name, at).base

    def move(self, name: str, root: Root, copy: View) -> None:
        """Make a `movable` variable refer to the same elements in a copy of its whole array."""
        self._code.emit(tree.Point(name, copy.base, at=self._code.statement))
        target = self.targets[name]
        self.targets = self.targets | {name: target._replace(roots=target.roots - {root} | copy.roots)}

    def renew(self, root: Root, old: frozenset[Root] = frozenset()) -> None:
        """Note that a root holds a new array. Variables that borrowed the old one, now in `old`, stay read-only."""
        lent = old | {UNNAMED}
        self.targets = {
            name: target._replace(borrows=target.borrows - {root} | lent) if root in target.borrows else target
            for name, target in self.targets.items()
        }

    def roots(self, names: Iterable[str]) -> set[Root]:
        """Return all arrays that some variables may lie in."""
        return {root for name in names for root in self.targets.get(name, Target()).roots}

    def _view(self, name: str, layout: _Layout, target: Target, at: ast.AST) -> View:
        def number(known: Expr | None, what: str) -> Expr:
            return known or tree.Local("u32", f"{tree.stem(name)}_{what}#{name}", at=NOWHERE)

        is_matrix = len(layout.shape) == 2
        shape = tuple(map(number, layout.shape, ("rows", "columns") if is_matrix else ("length",), strict=False))
        steps = ("row_stride", "stride") if is_matrix else ("stride",)
        roots = tuple(replace(self._knowledge.arrays[root], at=at) for root in sorted(target.roots))
        pointer = tree.Pointer(f"{layout.element}[]", "variable", name, ZERO, roots, at=at)
        return View(
            element=layout.element,
            shape=shape,
            bounds=layout.bounds,
            capacity=layout.capacity,
            borrows=target.borrows,
            base=replace(layout.base, at=at) if layout.base else pointer,
            offset=number(layout.offset, "offset"),
            strides=strides_of(shape)
            if layout.is_contiguous
            else tuple(map(number, layout.strides, steps, strict=False)),
            roots=target.roots,
            partition=layout.partition,
        )
