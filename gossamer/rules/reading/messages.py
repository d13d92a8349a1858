"""Read `pack` and `message`, whose types belong together: a class reads what its own methods pack."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from gossamer.rules import tree
from gossamer.rules.operations import Form, Operation, form_of, is_array, is_operation, origin
from gossamer.rules.reading.lookup import text_of
from gossamer.rules.reading.typer import Typer
from gossamer.rules.table import OF_MODELS, WRITABLE
from gossamer.rules.tree import Expr

Contents = tuple[Form, ...]

VECTOR: Final[Contents] = (Form("f32", (False,)),)  # what a message of the model holds
UNKNOWN: Final[Contents] = (Form("?"),)  # what a `pack` with a mistake sends
FIELD_FIRST: Final = "`pack` takes one number as its weight field first, as in self.pack(1.0, a, b)"
HOW_TO_READ: Final = "write a `merge` that calls `message`, and leave out `read`, `pack_part` and `pack_units`"


class Pack(NamedTuple):
    """A call of `pack`, with its method's name."""

    method: str
    verb: tree.Verb

    @property
    def contents(self) -> Contents:
        """The types in which a receiver gets its arrays."""
        return tuple(map(_received, self.verb.arguments[1:])) or VECTOR


def _received(item: Expr) -> Form:
    form = form_of(item)
    element = "u32" if form.element == "u16" else form.element
    return Form(element, (False,) * form.rank, is_signed=element == "u32" and form.rank > 0)


def packs_of(methods: Iterable[tree.Method]) -> Iterator[Pack]:
    """Yield the calls of `pack` that were read without a mistake."""
    for method in methods:
        for verb in tree.inside(method):
            if isinstance(verb, tree.Verb) and verb.name == "pack" and all(one.type != "?" for one in verb.arguments):
                yield Pack(method.name, verb)


def reads_any_arrays(methods: Sequence[tree.Method], entries: Sequence[str]) -> bool:
    """Tell whether a class can receive more than models: it has a `merge`, and no verb that names coordinates."""
    verbs = (piece.name for method in methods for piece in tree.inside(method) if isinstance(piece, tree.Verb))
    return "merge" in entries and OF_MODELS.isdisjoint(verbs)


def unlike_packs(methods: Sequence[tree.Method]) -> Iterator[tuple[Pack, str, str]]:
    """Yield each call whose arrays differ from those of the first in number or type, with the problem and the fix."""
    packs = [*packs_of(methods)]
    for pack in packs:
        if pack.contents != packs[0].contents:
            line = getattr(packs[0].verb.at, "lineno", 0)
            what = f"packs {described(pack.contents)}, but line {line} packs {described(packs[0].contents)}"
            yield pack, what, "pack the same kinds of arrays in every call; they may be empty"


def described(contents: Contents) -> str:
    """Name the arrays of a message."""
    shapes = ("a number", "a vector", "a matrix")
    kinds = {"f32": "f32", "u32": "int", "bool": "bool"}
    return " and ".join(f"{shapes[form.rank]} of {kinds[form.element]}" for form in contents)


def packed(typer: Typer, n: ast.Call, values: Sequence[Expr]) -> Expr:
    """Type `self.pack(field, a, b, ...)`."""
    field, *items = values
    return tree.Verb("u32", "pack", (typer.settle(field, "f32"), *(_item(typer, one) for one in items)), at=n)


def _item(typer: Typer, value: Expr) -> Expr:
    if not is_array(value := typer.typed(value)):
        typer.translations += 1
        return value
    if form_of(value).is_list:
        return typer.wrong(value.at, "is a list, not an array", f"write np.array({text_of(value.at)})")
    return typer.in_memory(writable(typer, value))


def writable(typer: Typer, value: Expr) -> Expr:
    """Return floats that packing can overwrite with their quantized values: a copy of those that are read-only."""
    root = origin(value)
    root = root.operands[0] if isinstance(root, Operation) and is_operation(root, "array") else root
    is_fixed = isinstance(root, tree.Array) and (
        root.home == "table" or (root.home == "node" and root.name not in WRITABLE)
    )
    is_copied = is_fixed and is_array(value) and form_of(value).element == "f32"
    return typer.operation(value.at, "copy", form_of(value), value) if is_copied else value


def received(typer: Typer, n: ast.expr, contents: Contents, number: Expr, position: int | None) -> Expr:
    """Type one array of `self.message(number)`, or with a `position` of None the only one."""
    if contents == UNKNOWN:
        return tree.Literal("?", 0, at=n)
    if position is None and len(contents) > 1:
        names = ", ".join(chr(ord("a") + k) for k in range(min(len(contents), 26)))
        return typer.wrong(n, f"holds {described(contents)}", f"unpack it: {names} = {text_of(n)}")
    return typer.operation(n, "message", contents[position or 0], number, detail=position)
