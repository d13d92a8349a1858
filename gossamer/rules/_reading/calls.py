"""Read the calls of a node's verbs and of its class's helpers."""

from __future__ import annotations

import ast
from collections.abc import Sequence
from typing import Protocol

from gossamer.rules import _tree as tree
from gossamer.rules._operations import Form, form_of, is_array, is_shared
from gossamer.rules._reading.helpers import INFERRED, Signature
from gossamer.rules._reading.lookup import suggest, text_of, way_of
from gossamer.rules._reading.subscripts import Reader
from gossamer.rules._reading.tables import Tables
from gossamer.rules._reading.typer import Typer
from gossamer.rules._table import PLANS, VERBS
from gossamer.rules._tree import Expr


class Owner(Protocol):
    """What a method knows of its class."""

    name: str
    entries: tuple[str, ...]  # the methods that the node would call
    tables: Tables

    def member(self, name: str, at: ast.AST) -> Expr | None:
        """Return a declared name of the class, or a constant."""

    def members(self) -> list[str]:
        """List the declared names."""

    def has(self, name: str) -> bool:
        """Tell whether the class has something of its own under one of the names that give way (YIELDING)."""

    def signature(self, name: str) -> Signature | None:
        """Return a helper's types; None if there is no such method."""

    def inherited(self, name: str) -> str | None:
        """Return the name of the helper that `super().name` is in the method being read; None if there is none."""

    def specialized(self, name: str, arguments: tuple[Form, ...]) -> tuple[str, Form]:
        """Read a helper for these arguments, and return the name of that version and its result."""


def method_call(reader: Reader, owner: Owner, n: ast.Call, name: str) -> Expr:
    """Read `self.name(...)`."""
    typer = reader.typer
    if name in VERBS and not owner.has(name):
        return _verb(reader, n, name)
    if name in owner.entries or name in PLANS:
        return typer.wrong(n, f"`{name}` is called by the node", "move the shared code into a helper method")
    if (signature := owner.signature(name)) is not None:
        return _helper(reader, owner, n, name, signature)
    if name in VERBS:
        return typer.wrong(n, f"the class's own `{name}` hides the node's", "give it another name")
    return typer.wrong(n, f"a node cannot `{name}`", suggest(name, [*VERBS], f"write the method: def {name}(self)"))


def _verb(reader: Reader, n: ast.Call, name: str) -> Expr:
    typer = reader.typer
    if n.keywords:
        return typer.wrong(n, "names its arguments", "pass them by position")
    given = matched(typer, n, name, VERBS[name].ways, [reader.read(argument) for argument in n.args])
    if name == "message":
        return typer.operation(n, name, Form("f32", (False,)), *given)
    return tree.Verb(VERBS[name].result, name, given, at=n)


def _helper(reader: Reader, owner: Owner, n: ast.Call, name: str, signature: Signature) -> Expr:
    typer, written = reader.typer, _in_order(n, signature)
    if written is None:
        return typer.wrong(n, "names its arguments in another order than the method has them", "pass them by position")
    typer.translations += written != n.args
    values = [reader.read(argument) for argument in written]
    if len(values) != len(signature.arguments):
        kinds = tuple(kind or given for kind, given in zip(signature.arguments, signature.names, strict=True))
        return tree.Helper("?", name, matched(typer, n, name, (kinds,), values), at=n)
    given = tuple(_passed(typer, *pair) for pair in zip(values, signature.arguments, strict=True))
    forms, result = tuple(map(form_of, given)), Form(signature.result)
    if "?" in (signature.result, *signature.arguments, *(value.type for value in given)):
        return tree.Literal("?", 0, at=n)
    if not signature.is_complete(forms):
        typer.translations += 1
        name, result = owner.specialized(name, forms)
    typer.calls.append((name, n))
    call = tree.Helper(result.type, name, given, at=n)
    return typer.operation(n, "call", result, call) if result.rank else call


def _in_order(n: ast.Call, signature: Signature) -> list[ast.expr] | None:
    """Return a call's arguments with the defaults. Those that it names must be in order, as they are computed so."""
    defaults = dict(zip(reversed(signature.names), reversed(signature.defaults), strict=False))
    found, named = [*n.args], [*n.keywords]
    for name in signature.names[len(found) :]:
        if named and named[0].arg == name:
            found.append(named.pop(0).value)
        elif name in defaults:
            found.append(defaults[name])
        else:
            break
    return None if named else found


def _passed(typer: Typer, value: Expr, kind: str) -> Expr:
    if kind == INFERRED:
        value = typer.to_element(typer.typed(value))
    else:
        value = as_annotated(typer, value, kind)
    return typer.in_memory(value) if is_array(value) else value


def as_annotated(typer: Typer, value: Expr, kind: str) -> Expr:
    """Return a value as one of an annotated type. That of an array, such as "f32[]", names only its elements."""
    form = form_of(value)
    if not kind.endswith("[]") or value.type == "?":
        return typer.settle(value, kind)
    if form.rank and kind == "f32[]" and form.element != "f32" and not form.is_list and not is_shared(value):
        return typer.to_float(value)
    if not form.rank or form.element != kind[:-2]:
        return typer.wrong(value.at, f"is not an array of {kind[:-2]}", f"declare one: scratch({kind[:-2]}, 8)")
    return value


def matched(
    typer: Typer, n: ast.Call, name: str, ways: tuple[tuple[str, ...], ...], arguments: Sequence[Expr]
) -> tuple[Expr, ...]:
    """Give the arguments of a verb or a function the types that it wants."""
    way = way_of(ways, arguments)
    if way is None:
        wanted = " or ".join(str(len(way)) for way in ways)
        written = " or ".join(f"{name}({', '.join(way)})" for way in ways)
        what = f"`{name}` takes {wanted} {'value' if wanted == '1' else 'values'}, not {len(arguments)}"
        typer.wrong(n, what, f"write {written}")
        return ()
    return tuple(_vector(typer, _passed(typer, *pair)) for pair in zip(arguments, way, strict=True))


def _vector(typer: Typer, value: Expr) -> Expr:
    if form_of(value).is_list:
        return typer.wrong(value.at, "is a list, not an array", f"write np.array({text_of(value.at)})")
    return (
        typer.wrong(value.at, "has two dimensions", "write .reshape(-1) after it")
        if form_of(value).rank == 2
        else value
    )
