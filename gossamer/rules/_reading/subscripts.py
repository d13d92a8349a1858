"""Type subscripts: elements, rows, slices, new axes, masks and arrays of indices."""

from __future__ import annotations

import ast
from collections.abc import Callable
from typing import Protocol

from gossamer.rules import _tree as tree
from gossamer.rules._operations import Form, Part, form_of, is_array
from gossamer.rules._reading.lookup import text_of
from gossamer.rules._reading.typer import Typer, is_negative
from gossamer.rules._tree import Expr


class Reader(Protocol):
    """What reads the expressions within a subscript or a call."""

    typer: Typer
    read: Callable[[ast.expr], Expr]

    def meaning(self, n: ast.expr) -> object:
        """Return what a constant or a name outside the class means, or NOTHING."""


def subscript(reader: Reader, n: ast.Subscript, array: Expr) -> Expr:
    """Type `array[...]`."""
    typer, form = reader.typer, form_of(array)
    if array.type == "?":
        return array
    if not form.rank:
        return typer.wrong(n.value, "is not an array", "declare it with a size: scratch(u32, 8)")
    keys = n.slice.elts if isinstance(n.slice, ast.Tuple) else [n.slice]
    if form.is_list and (len(keys) != 1 or reader.meaning(keys[0]) is None):
        return typer.wrong(n, "is a subscript that a list does not take", f"write np.array({text_of(n.value)})")
    parts: list[Part] = []
    numbers: list[Expr] = []
    for key in keys:
        if isinstance(key, ast.Slice):
            parts.append(_slice(reader, key, numbers))
        elif reader.meaning(key) is None:
            parts.append(Part("new"))
        else:
            is_back, number = _index(reader, key)
            if number.type == "?":
                return number
            if is_array(number):
                return _gather(typer, n, array, number, is_alone=len(keys) == 1 and not is_back)
            if number.type == "bool":
                return typer.wrong(key, "is a condition, not an index", f"write int({text_of(key)})")
            parts.append(Part("back" if is_back else "at"))
            numbers.append(typer.settle(number, "u32"))
    if isinstance(array, tree.Array) and parts == [Part("at")]:
        if form.element == "u16":
            typer.rewrites.widened.add(id(n))
        return tree.Element("u32" if form.element == "u16" else form.element, array, numbers[0], at=n)
    return indexed(typer, n, array, parts, numbers)


def indexed(typer: Typer, at: ast.AST, array: Expr, parts: list[Part], numbers: list[Expr]) -> Expr:
    """Return the part of an array that these subscripts name."""
    form = form_of(array)
    if sum(part.kind != "new" for part in parts) > form.rank:
        return typer.wrong(at, "has more subscripts than the array has dimensions", "reshape the array first")
    left, axes = list(form.axes), []
    for part in parts:
        is_unit = part.kind == "new" or left.pop(0)
        if part.kind in ("new", "slice"):
            axes.append(is_unit and not part.has_first and not part.has_end)
    if len(axes := axes + left) > 2:
        return typer.wrong(at, "has more than two dimensions", "write a loop over the first one")
    if not axes:
        result = Form("u32" if form.element == "u16" else form.element)
        return typer.operation(at, "index", result, array, *numbers, detail=tuple(parts))
    result = form._replace(axes=tuple(axes))
    if len(axes) < form.rank:
        result = result._replace(is_list=form.has_list_rows, has_list_rows=False)
    found = typer.operation(at, "index", result, array, *numbers, detail=tuple(parts))
    return typer.operation(at, "copy", result, found) if form.is_list and parts[0].kind == "slice" else found


def _index(reader: Reader, key: ast.expr) -> tuple[bool, Expr]:
    """Return whether an index counts from the end, and its magnitude."""
    if isinstance(key, ast.UnaryOp) and isinstance(key.op, ast.USub):
        return True, reader.read(key.operand)
    number = reader.read(key)
    if isinstance(number, tree.Literal) and is_negative(number):
        return True, tree.Literal("whole", -number.value, at=key)
    return False, number


def _slice(reader: Reader, key: ast.Slice, numbers: list[Expr]) -> Part:
    """Read a slice, and add its bounds to `numbers`. A negative bound is a whole number that has wrapped around."""
    typer = reader.typer
    for bound in filter(None, (key.lower, key.upper)):
        is_back, number = _index(reader, bound)
        number = typer.settle(number, "u32")
        numbers.append(tree.Binary("u32", "-", tree.Literal("u32", 0, at=key), number, at=key) if is_back else number)
    step = reader.meaning(key.step) if key.step else 1
    if not isinstance(step, int) or not (0 < step < 2**16 or (step == -1 and not key.lower and not key.upper)):
        typer.wrong(
            key, "has a step that rules do not support", "write a positive number, or reverse with [::-1] alone"
        )
        step = 1
    return Part("slice", key.lower is not None, key.upper is not None, step)


def _gather(typer: Typer, n: ast.Subscript, array: Expr, key: Expr, *, is_alone: bool) -> Expr:
    form, key_form = form_of(array), form_of(key)
    if form.is_list:
        return typer.wrong(n, "is a subscript that a list does not take", f"write np.array({text_of(n.value)})")
    is_mask = key_form.element == "bool"
    # A mask of two dimensions can only be assigned to, which `assignments.py` checks.
    if not is_alone or any(key_form.axes) or (key_form.rank == 2 and not (is_mask and form.rank == 2)):
        return typer.wrong(n, "takes an array as one of several subscripts", "select rows only: a[indices] or a[mask]")
    if key_form.is_list and isinstance(key.at, ast.Name | ast.Attribute):  # numpy reads a tuple as several subscripts
        return typer.wrong(key.at, "is a list, not an array", f"write np.array({text_of(key.at)})")
    if key_form.element == "f32":
        return typer.wrong(key.at, "is not an array of whole numbers", f"write ({text_of(key.at)}).astype(u32)")
    element = "u32" if form.element == "u16" else form.element
    result = form._replace(element=element, axes=(False, *form.axes[key_form.rank :]))
    return typer.operation(n, "gather", result, array, key)
