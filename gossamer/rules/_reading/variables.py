"""Follow the variables of one method.

A variable has one type in C. When Python gives a name a value of another type, the name gets a new *version*, which is
a variable of its own. That is safe unless a loop could carry the new value back to a line that reads the old version.
"""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from gossamer.rules import _tree as tree
from gossamer.rules._operations import Bind, Form, form_of, is_array
from gossamer.rules._reading.typer import Typer, is_negative
from gossamer.rules._tree import Expr, Piece


@dataclass(frozen=True)
class _Version:
    name: str
    form: Form
    at: ast.AST  # where it was first assigned
    block: int
    loops: tuple[int, ...]  # the bodies of the loops around that place
    is_given: bool = False  # by a caller or a `for`, so it cannot become a float
    is_argument: bool = False  # it is an array that the caller passed, and no line assigns to it


class Variables:
    """Hold the present version of each name.

    `floats` has the `id` of each first assignment of a whole number to a variable that later gets a float. If it grows,
    the method must be read again.
    """

    def __init__(self, typer: Typer, floats: set[int]) -> None:
        self._typer, self._floats = typer, floats
        self._versions: dict[str, _Version] = {}
        self._counts: Counter[str] = Counter()
        self._block, self._blocks = 0, 0
        self._loops: tuple[int, ...] = ()
        self._is_private = False

    def __contains__(self, name: str) -> bool:
        return name in self._versions

    @contextmanager
    def block(self, *, is_loop: bool = False) -> Iterator[None]:
        """Enter the body of a branch or a loop."""
        outer = self._block, self._loops
        self._block = self._blocks = self._blocks + 1
        self._loops += (self._block,) * is_loop
        yield
        self._block, self._loops = outer

    @contextmanager
    def comprehension(self) -> Iterator[None]:
        """Enter a comprehension, whose variables hide those of the method."""
        outer = self._versions, self._is_private
        self._versions, self._is_private = dict(self._versions), True
        yield
        self._versions, self._is_private = outer

    def hidden(self, hint: str) -> str:
        """Return a new name that no author can write."""
        self._counts["#"] += 1
        return f"{hint}#{self._counts['#']}"

    def declare(self, name: str, kind: str, at: ast.AST) -> None:
        """Add an argument of the method, or with the type "?" a name whose assignment was refused."""
        form = form_of(Expr(kind, at=at))
        self._counts[name] += 1
        self._versions[name] = _Version(name, form, at, self._block, self._loops, True, form.rank > 0)

    def read(self, name: str, at: ast.AST) -> Expr:
        """Return the value of a variable."""
        version = self._versions[name]
        if version.is_argument:
            return tree.Array(version.form.type, "argument", name, tree.Length("u32", name, at=at), at=at)
        if version.form.rank:
            return self._typer.operation(at, "variable", version.form, detail=version.name)
        return tree.Local(version.form.type, version.name, at=at)

    def counter(self, target: ast.Name) -> str:
        """Return the variable that a loop over a range counts in."""
        old = None if self._is_private else self._versions.get(target.id)
        if old and old.form.type == "u32":
            return old.name
        if old and old.form.type != "?" and old.loops[: len(self._loops)] != self._loops:
            self._typer.wrong(target, f"`{target.id}` is {_described(old)}", "choose another name")
        return self._create(target.id, Form("u32"), target, is_given=True).name

    def keep(self, hint: str, value: Expr, at: ast.AST) -> tuple[Piece, Expr]:
        """Return the statement that computes a value once, and what reads it afterwards."""
        name = self.hidden(hint)
        return self.assign(name, at, value, at), self.read(name, value.at)

    def assign(self, name: str, target: ast.AST, value: Expr, statement: ast.AST) -> Piece:
        """Return the statement `name = value`."""
        typer = self._typer
        old = None if self._is_private else self._versions.get(name)
        if old and "?" in (old.form.type, value.type):
            return tree.Do(value, at=statement)
        if old and self._fits(old, value):
            version = old
        else:
            if old and old.loops[: len(self._loops)] != self._loops:
                return tree.Do(typer.wrong(value.at, *_misfit(name, old, typer.typed(value))), at=statement)
            is_promoted = id(target) in self._floats
            value = typer.settle(value, "f32") if is_promoted else typer.typed(value)
            version = self._create(name, form_of(value), target)
        if version.form.rank:
            typer.translations += 1
            return Bind(version.name, typer.in_memory(value), at=statement)
        place = tree.Local(version.form.type, version.name, at=target)
        return tree.Assign(place, typer.settle(value, place.type), at=statement)

    def _fits(self, old: _Version, value: Expr) -> bool:
        """Tell whether a value is assigned to the present version of a variable."""
        if is_array(value) or old.form.rank:
            return old.block != self._block and form_of(value) == old.form and not old.is_argument
        kind = ("f32" if is_negative(value) else "u32") if value.type == "whole" else value.type
        if kind == old.form.type or (value.type == "whole" and old.form.type == "f32"):
            return True
        if old.block == self._block or old.form.type == "bool":
            return False
        if kind == "f32" and not old.is_given:
            self._floats.add(id(old.at))
        return kind != "f32" or not old.is_given

    def _create(self, name: str, form: Form, at: ast.AST, *, is_given: bool = False) -> _Version:
        if self._is_private:
            unique = name if "#" in name else self.hidden(name)
        else:
            self._counts[name] += 1
            unique = name if self._counts[name] == 1 else f"{name}'{self._counts[name]}"
        self._versions[name] = _Version(unique, form, at, self._block, self._loops, is_given)
        return self._versions[name]


def differences(function: ast.FunctionDef) -> set[str]:
    """Return the names that may be assigned the result of a subtraction."""
    assignments = [n for n in ast.walk(function) if isinstance(n, ast.Assign | ast.AugAssign | ast.AnnAssign)]
    found: set[str] = set()
    while True:
        before = len(found)
        for statement in assignments:
            parts = list(ast.walk(statement))
            if any(isinstance(n, ast.Sub) or (isinstance(n, ast.Name) and n.id in found) for n in parts):
                found |= {n.id for n in parts if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)}
        if len(found) == before:
            return found


def _misfit(name: str, old: _Version, value: Expr) -> tuple[str, str]:
    what = f"is {_type_name(form_of(value))}, but `{name}` is {_described(old)}"
    if is_array(value) and not old.form.rank:
        return what, f"begin `{name}` as an array, such as np.zeros_like(self.w)"
    return what, "choose another name"


def _described(version: _Version) -> str:
    return f"{_type_name(version.form)} since line {getattr(version.at, 'lineno', 0)}"


def _type_name(form: Form) -> str:
    if not form.rank:
        return form.element
    kind = "a list" if form.is_list else "an array" if form.rank == 1 else "a matrix"
    return f"{kind} of {'int' if form.is_signed else form.element}"
