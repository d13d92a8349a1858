"""Say how to declare an attribute that a class assigns without declaring it."""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from gossamer.rules.errors import RulesProblem, Source
from gossamer.rules.operations import Form
from gossamer.rules.reading.lookup import text_of
from gossamer.rules.reading.texts import ClassText

_FILLED: Final = {"zeros": 0, "empty": 0, "ones": 1, "full": None}
_OF_MODEL: Final = ("w", "start", "gradient")
_CONTAINERS: Final = ast.Dict | ast.DictComp | ast.List | ast.ListComp | ast.Set | ast.SetComp
_FIRST_VALUES: Final = {"f32": float, "int": int, "bool": bool}


class Assignment(NamedTuple):
    """A place at which a method assigns an attribute of `self`."""

    source: Source
    target: ast.Attribute
    value: ast.expr | None  # None in `+=`, an unpacking or a loop


def assignments_of(texts: Sequence[ClassText], name: str) -> list[Assignment]:
    """List the assignments of an attribute, in the order of the text."""
    return [one for text in texts for one in sorted(_assignments(text, name), key=lambda one: one.target.lineno)]


def _assignments(text: ClassText, name: str) -> Iterator[Assignment]:
    for method in text.node.body:
        if not isinstance(method, ast.FunctionDef) or not method.args.args:
            continue
        values: dict[ast.expr, ast.expr | None] = {}
        for n in ast.walk(method):  # A statement comes before its parts.
            match n:
                case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=items)):
                    values.update(zip(targets, items, strict=False))
                case ast.Assign(targets=targets, value=value):
                    values.update(dict.fromkeys(targets, value))
                case ast.AnnAssign(target=target, value=value):
                    values[target] = value
                case ast.Attribute(value=ast.Name(id=base), ctx=ast.Store()) if n.attr == name:
                    if base == method.args.args[0].arg:
                        yield Assignment(text.source, n, values.get(n))


def undeclared(assignments: Sequence[Assignment], form: Form | None, sizes: Collection[str]) -> RulesProblem:
    """Report an attribute at its first assignment.

    `form` is the type of a value that it is assigned, if that is known, and `sizes` are the names that a size can use.
    """
    source, target, _ = assignments[0]
    name = target.attr
    values = [one.value for one in assignments if one.value is not None and text_of(one.value) != "None"]
    if declaration := _declaration(values, form, sizes):
        fix = f"declare it in the class: {name} = kept({declaration})"
    else:
        example = f'{name} = kept(f32, 0.0, ("peers", "parameters"))'
        fix = f"a node keeps only numbers and arrays of a fixed size, as in {example}"
    return source.problem(target, f"`{name}` is not declared", fix)


def _declaration(values: Sequence[ast.expr], form: Form | None, sizes: Collection[str]) -> str | None:
    """Return the arguments of `kept`; None if the values are neither numbers nor arrays, as far as can be told."""
    kind = form and ("int" if form.element in ("u32", "u16", "whole") else form.element)
    if (form and form.is_list) or any(isinstance(value, _CONTAINERS) for value in values):
        return None
    for value in values:
        match value:
            case ast.Call(func=ast.Attribute(attr=function), args=[shape, *rest]) if (
                stem := function.removesuffix("_like")
            ) in _FILLED:
                first = _number(rest.pop(0)) if stem == "full" and rest else _FILLED[stem]
                dtype = "".join(map(text_of, [*rest, *value.keywords]))
                kind = next((one for one in ("int", "bool") if one in dtype), kind or "f32")
                size = _size(shape, sizes) if stem == function else '"parameters"' if _has_model(shape) else "SIZE"
                return f"{kind}, {_FIRST_VALUES[kind](first or 0)}, {size}"
    if (form and form.rank) or (not form and any(map(_has_model, values))):
        is_model = (not form or form.rank == 1) and any(map(_has_model, values))
        size = '"parameters"' if is_model else "(ROWS, COLUMNS)" if form and form.rank == 2 else "SIZE"
        return f"{kind or 'f32'}, {_FIRST_VALUES[kind or 'f32']()}, {size}"
    first = next((number for value in values if (number := _number(value)) is not None), None)
    if first is None and kind is None:
        return None
    if kind != "f32" and first is not None:
        kind = "f32" if isinstance(first, float) else type(first).__name__
    return f"{kind}, {_FIRST_VALUES[kind or 'f32'](first or 0)}"


def _number(n: ast.expr) -> float | None:
    match n:
        case ast.Constant(value=int() | float() as number):
            return number
        case ast.UnaryOp(op=ast.USub(), operand=ast.Constant(value=int() | float() as number)):
            return -number
    return None


def _has_model(n: ast.expr) -> bool:
    """Tell whether an expression seems to have the shape of the weights."""
    match n:
        case ast.Attribute(attr=name):
            return name in _OF_MODEL
        case ast.BinOp(left=left, right=right):
            return _has_model(left) or _has_model(right)
        case ast.Call(func=ast.Attribute(value=array, attr="copy" | "astype")):
            return _has_model(array)
    return False


def _size(shape: ast.expr, sizes: Collection[str]) -> str:
    """Write a shape as the size of a declaration, with a placeholder for a length that it cannot have."""
    if isinstance(shape, ast.Tuple | ast.List):
        sides = [_size(side, sizes) for side in shape.elts]
        return sides[0] if len(sides) == 1 else f"({', '.join(sides)})"
    text = text_of(shape)
    for name in _OF_MODEL:
        for length in (f"len(self.{name})", f"self.{name}.size", f"self.{name}.shape[0]", f"self.{name}.shape"):
            text = text.replace(length, "parameters")
    text = text.replace("self.", "")
    if text.isdigit():
        return text
    words = text.replace("+", " ").replace("*", " ").split()
    return f'"{text}"' if all(word.isdigit() or word in sizes for word in words) else "SIZE"
