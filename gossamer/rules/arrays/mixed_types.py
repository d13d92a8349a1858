"""Refuse a name that has one type on some paths to a line, and another on the others."""

from __future__ import annotations

import ast
import copy
from collections.abc import Iterator

from gossamer.rules import tree
from gossamer.rules.arrays.flow import Liveness
from gossamer.rules.errors import RulesError
from gossamer.rules.operations import Bind, Form, Operation, form_of
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.typer import python_name
from gossamer.rules.reading.variables import type_name


def refuse_mixed_types(read: ReadClass) -> None:
    """Raise RulesError if a class has such names."""
    if problems := [read.sources[one.name].problem(*found) for one in read.written for found in _mixed_types(one)]:
        raise RulesError(sorted(set(problems)))


def _mixed_types(method: tree.Method) -> Iterator[tuple[ast.AST, str, str]]:
    """Yield the place, the problem and the fix for each such name.

    Each type is a variable of its own, so one of them lacks a value there, although the name has one.
    """
    assigned = {name: (form, at) for name, form, at in reversed(list(_assignments(method)))}
    if all(name == python_name(name) for name in assigned) or not (lacking := Liveness(method).unassigned):
        return
    without_value = Liveness(_with_one_variable_per_name(method)).unassigned
    for version, at in lacking.items():
        name, (form, where) = python_name(version), assigned.get(version, (None, at))
        others = [pair for other, pair in assigned.items() if python_name(other) == name and pair[0] != form]
        if form and others and name not in without_value:
            first, there = others[0]
            what = f"`{name}` may be {_described(first, there)}, or {_described(form, where)}"
            is_number = bool(first.rank) != bool(form.rank)
            example = ", such as np.zeros_like(self.w) for 0" if is_number else ""
            yield at, what, f"give it the same type in both lines{example}"


def _described(form: Form, at: ast.AST) -> str:
    kind = type_name(form) if form.rank else "a condition" if form.element == "bool" else "a number"
    return f"{kind} from line {getattr(at, 'lineno', 0)}"


def _assignments(method: tree.Method) -> Iterator[tuple[str, Form, ast.AST]]:
    for name, kind in method.arguments:
        yield name, Form(kind.partition("[")[0], (False,) * kind.count("[")), method.at
    for piece in tree.inside(method):
        match piece:
            case Bind(name=name, value=value) | tree.Assign(target=tree.Local(name=name), value=value):
                yield name, form_of(value), piece.at


def _with_one_variable_per_name(method: tree.Method) -> tree.Method:
    merged = copy.deepcopy(method, {id(piece.at): piece.at for piece in tree.inside(method)})
    for piece in tree.inside(merged):
        if isinstance(piece, Bind | tree.Local | tree.For):
            piece.name = python_name(piece.name)
        elif isinstance(piece, Operation) and piece.name == "variable":
            piece.detail = python_name(piece.detail)
    return merged
