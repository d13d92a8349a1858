"""Read `sorted`, `min` and `max` with a `key`, as the order of a list of the keys."""

from __future__ import annotations

import ast
from typing import Any

from gossamer.rules.operations import Form, Part, form_of
from gossamer.rules.reading.subscripts import Reader, indexed
from gossamer.rules.tree import Expr

_FIX = "write key=lambda i: keys[i] for a range or a vector, or use np.argsort(keys)"


def by_key(reader: Reader, n: ast.Call, called: Any) -> Expr:
    """Read such a call. Its items are read twice, so they must have no call that could change something."""
    typer, named = reader.typer, {keyword.arg: keyword.value for keyword in n.keywords}
    key, is_reversed = named.pop("key"), called is sorted and reader.meaning(named.pop("reverse", ast.Constant(False)))
    calls = [reader.meaning(part.func) for one in n.args for part in ast.walk(one) if isinstance(part, ast.Call)]
    is_plain = len(n.args) == 1 and not named and all(call is range or call is len for call in calls)
    if not (is_plain and isinstance(is_reversed, bool) and isinstance(key, ast.Lambda) and _takes_one(key)):
        return typer.wrong(n, "has a key that rules do not support", _FIX)
    name = key.args.args[0].arg

    def listed(item: ast.expr) -> Expr:
        loop = ast.comprehension(ast.copy_location(ast.Name(name, ast.Store()), key), n.args[0], [], 0)
        return reader.read(ast.copy_location(ast.ListComp(item, [loop]), n))

    items, keys = listed(ast.copy_location(ast.Name(name, ast.Load()), key)), typer.to_number(listed(key.body))
    if "?" in (items.type, keys.type):
        return items if items.type == "?" else keys
    if form_of(items).rank != 1 or form_of(keys).rank != 1:
        return typer.wrong(n, "has arrays as its items or keys", _FIX)
    if called is not sorted:
        position = typer.operation(n, "argleast" if called is min else "arggreatest", Form("u32"), keys)
        return indexed(typer, n, items, [Part("at")], [position])
    element = form_of(keys).element
    keys = typer.elementwise(n, "negative" if element == "f32" else "~", element, keys) if is_reversed else keys
    order = typer.operation(n, "argsort", Form("u32", (False,)), keys)
    return typer.operation(n, "gather", form_of(items), items, order)


def _takes_one(key: ast.Lambda) -> bool:
    return len(key.args.args) == 1 == sum(isinstance(part, ast.arg) for part in ast.walk(key.args))
