"""Type the functions that reduce or sort an array."""

from __future__ import annotations

import math

from gossamer.rules import tree
from gossamer.rules.operations import WIDENED, Form, Part, form_of, in_numpy, is_array
from gossamer.rules.reading import operators
from gossamer.rules.reading.arguments import Arguments
from gossamer.rules.reading.subscripts import indexed
from gossamer.rules.reading.typer import Typer
from gossamer.rules.tree import Expr

_OF_FLOATS = ("mean", "var", "median", "quantile")


def reduced(call: Arguments, name: str, array: Expr, axis: int | None, *more: Expr) -> Expr:
    """Return one of REDUCTIONS, over an axis of a matrix or over all elements."""
    typer = call.typer
    array = typer.to_float(array) if name in _OF_FLOATS else typer.to_number(array)
    form = form_of(array)
    element, is_signed = ("u32", True) if name.startswith("arg") else (form.element, form.is_signed)
    axes = () if axis is None else (form.axes[1 - axis],)
    result = Form(element, axes, is_signed=is_signed and bool(axes) and name not in _OF_FLOATS)
    return typer.operation(call.at, name, result, array, *more, detail=axis)


def reduction(call: Arguments, name: str) -> Expr:
    """Type `np.sum` and its relatives."""
    typer, array = call.typer, call.array("a")
    axis = call.axis(array)
    if name in ("var", "std"):
        ddof = tree.Literal("u32", int(call.constant("ddof", 0, (0, 1))), at=call.at)
        found = reduced(call, "var", array, axis, ddof)
        found = typer.elementwise(call.at, "sqrt", "f32", found) if name == "std" else found
    elif name in ("any", "all", "count_nonzero"):
        found = _count(call, name, array, axis)
    else:
        found = reduced(call, name, array, axis)
        found = like(typer, found, array) if name in ("min", "max") else found
        found = in_numpy(found, WIDENED) if name == "sum" else found
    return _with_axes(call, found, array, axis)


def _count(call: Arguments, name: str, array: Expr, axis: int | None) -> Expr:
    typer, mask = call.typer, as_mask(call.typer, array)
    count = reduced(call, "sum", typer.elementwise(call.at, "not", "bool", mask) if name == "all" else mask, axis)
    if name == "count_nonzero":
        return count
    return typer.elementwise(
        call.at, "==" if name == "all" else "!=", "bool", count, tree.Literal("u32", 0, at=call.at)
    )


def as_mask(typer: Typer, value: Expr) -> Expr:
    """Return whether each element is true, as Python understands that."""
    if form_of(value).element in ("bool", "?"):
        return value
    kind, sides = typer.same_typed([value, tree.Literal("whole", 0, at=value.at)])
    return typer.elementwise(value.at, "!=", "bool", *sides) if kind != "?" else sides[0]


def like(typer: Typer, picked: Expr, *given: Expr) -> Expr:
    """Return values that were picked among others as conditions, if those are. numpy's `+` would join them."""
    return as_mask(typer, picked) if all(form_of(one).element == "bool" for one in given) else picked


def _with_axes(call: Arguments, found: Expr, array: Expr, axis: int | None) -> Expr:
    """Apply `keepdims`."""
    if not call.constant("keepdims", False, (False, True)):
        return found
    if axis is None:
        rank, one = form_of(array).rank, tree.Literal("u32", 1, at=call.at)
        return call.typer.operation(call.at, "full", Form(found.type, (True,) * rank), *[one] * rank, found)
    parts = [Part("slice"), Part("new")]
    return indexed(call.typer, call.at, found, parts if axis else parts[::-1], [])


def norm(call: Arguments) -> Expr:
    """Type `np.linalg.norm`."""
    typer, array = call.typer, call.typer.to_float(call.array("x"))
    axis = call.axis(array)
    of_matrix = form_of(array).rank == 2 and axis is None  # Its other norms are not those of its elements.
    order = call.constant("ord", None, (None,) if of_matrix else (None, 1, 2, math.inf))
    if order in (None, 2):
        squares = reduced(call, "sum", typer.elementwise(call.at, "square", "f32", array), axis)
        found = typer.elementwise(call.at, "sqrt", "f32", squares)
    else:
        found = reduced(call, "sum" if order == 1 else "max", typer.elementwise(call.at, "abs", "f32", array), axis)
    return _with_axes(call, found, array, axis)


def average(call: Arguments) -> Expr:
    """Type `np.average`."""
    typer, array = call.typer, call.array("a")
    axis = call.axis(array)
    if not call.has("weights"):
        return _with_axes(call, reduced(call, "mean", array, axis), array, axis)
    weights = typer.to_float(call.array("weights"))
    if form_of(weights).axes != (False,) or (form_of(array).rank == 2 and axis is None):
        call.refuse(call.at, "needs one weight for each element along an axis", "give a vector of weights, and axis=0")
    terms = operators.arithmetic(typer, call.at, "*", array, operators.column(typer, weights) if axis == 0 else weights)
    total = reduced(call, "sum", weights, None)
    found = operators.arithmetic(typer, call.at, "/", reduced(call, "sum", terms, axis), total)
    return _with_axes(call, found, array, axis)


def quantile(call: Arguments, whole: int) -> Expr:
    """Type `np.quantile`, and with a `whole` of 100 `np.percentile`."""
    typer, array = call.typer, call.array("a")
    share = typer.to_float(call.single("q", "call it once for each"))
    if whole != 1:
        share = tree.Binary("f32", "/", share, tree.Literal("f32", float(whole), at=call.at), at=call.at)
    axis = call.axis(array)
    return _with_axes(call, reduced(call, "quantile", array, axis, share), array, axis)


def cumsum(call: Arguments) -> Expr:
    """Type `np.cumsum` of a vector."""
    array = call.typer.to_number(call.array("a"))
    if form_of(array).rank != 1:
        call.refuse(array.at, "is a matrix", "write .reshape(-1) after it, or a loop over its rows")
    return in_numpy(call.typer.operation(call.at, "cumsum", as_array(form_of(array)), array), WIDENED)


def dot(call: Arguments) -> Expr:
    """Type `np.dot`."""
    return operators.product(call.typer, call.at, call.value("a"), call.value("b"))


def built_in(call: Arguments, name: str) -> Expr:
    """Type Python's `sum`, `min`, `max`, `any` and `all` of one argument. They go through the rows of a matrix."""
    array = call.array("iterable")
    if form_of(array).rank == 2 and (name != "sum" or form_of(array).has_list_rows):
        call.refuse(call.at, f"`{name}` cannot combine these rows", f"write np.{name}(..., axis=0)")
    if name in ("any", "all"):
        return _count(call, name, array, None)
    axis = 0 if form_of(array).rank == 2 else None
    return reduced(call, {"min": "least", "max": "greatest"}.get(name, name), array, axis)


def sort(call: Arguments, name: str) -> Expr:
    """Type `np.sort` and `np.argsort`. Every kind is stable, and a sorted array is also partitioned at every index."""
    if call.has("kth") and any(isinstance(part, tree.Helper | tree.Verb) for part in tree.inside(call.value("kth"))):
        call.refuse(call.text("kth"), "has a call that would be left out", "assign it to a name first")
    array = call.typer.to_number(given := call.array("a"))
    call.constant("kind", None, (None, "stable", "mergesort", "quicksort"))
    form = form_of(array)
    result = Form("u32", form.axes, is_signed=True) if name == "argsort" else as_array(form)
    found = call.typer.operation(call.at, name, result, array, detail=call.axis(array, -1))
    return like(call.typer, found, given) if name == "sort" else found


def sorted_list(call: Arguments) -> Expr:
    """Type `sorted`."""
    typer, array = call.typer, call.typer.to_number(call.array("iterable"))
    if form_of(array).rank == 2:
        call.refuse(call.at, "sorts rows", "write np.argsort(keys), or np.sort(..., axis=0)")
    form, parts = as_array(form_of(array)), (Part("slice", step=-1),)
    is_reversed = call.constant("reverse", False, (False, True))
    # Reversing before and after keeps the order of ties, as Python does.
    given = typer.operation(call.at, "index", form, array, detail=parts) if is_reversed else array
    found = typer.operation(call.at, "sort", form._replace(is_list=True), given)
    assert is_array(found)
    return typer.operation(call.at, "index", form_of(found), found, detail=parts) if is_reversed else found


def as_array(form: Form) -> Form:
    """Return the type of the array that numpy makes of a list."""
    return form._replace(is_list=False, has_list_rows=False, is_tuple=False)
