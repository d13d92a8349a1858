"""Read the arguments of a call of numpy, `math` or a built-in function."""

from __future__ import annotations

import ast
from typing import Any, Final, NoReturn

import numpy as np

from gossamer.rules.operations import Form, form_of, in_numpy, is_array
from gossamer.rules.reading.lookup import NOTHING, text_of
from gossamer.rules.reading.subscripts import Reader
from gossamer.rules.tree import Expr

_DTYPES: Final[dict[Any, Form]] = {
    **dict.fromkeys((np.float32, np.float64, float), Form("f32")),
    **dict.fromkeys((np.int32, np.int64, int), Form("u32", is_signed=True)),
    **dict.fromkeys((np.bool_, bool), Form("bool")),
    np.uint32: Form("u32"),
}


class RefusedError(Exception):
    """End the reading of a call whose mistake has been noted."""


class Arguments:
    """Match arguments to `parameters`, in which `?` marks an optional one, and those after `*` must be named.

    `owner` is the array whose method is called. All methods raise RefusedError.
    """

    def __init__(self, reader: Reader, call: ast.Call, parameters: str, owner: Expr | None = None) -> None:
        self.reader, self.typer, self.at = reader, reader.typer, call
        names = parameters.replace("?", "").split()
        positional = names[: names.index("*")] if "*" in names else names
        given: list[ast.expr | Expr] = [owner, *call.args] if owner else [*call.args]
        self._given = dict(zip(positional, given, strict=False))
        usage = f"write {text_of(call.func)}({', '.join([name for name in names if name != '*'][bool(owner) :])})"
        for keyword in call.keywords:
            if keyword.arg not in names or keyword.arg in self._given:
                self.refuse(keyword, f"rules do not support the argument `{keyword.arg}`", usage)
            self._given[keyword.arg] = keyword.value
        required = [name for name in parameters.split() if name != "*" and not name.endswith("?")]
        if len(given) > len(positional) or not self._given.keys() >= set(required):
            self.refuse(call, "has arguments that rules do not support", usage)

    def refuse(self, at: ast.AST, what: str, fix: str) -> NoReturn:
        """Note a mistake, and end the reading of the call."""
        self.typer.wrong(at, what, fix)
        raise RefusedError

    def has(self, name: str) -> bool:
        """Tell whether an argument is given, and is not None."""
        found = self._given.get(name)
        return found is not None and (isinstance(found, Expr) or self.reader.meaning(found) is not None)

    def text(self, name: str) -> ast.AST:
        """Return an argument as it is written."""
        found = self._given[name]
        return found.at if isinstance(found, Expr) else found

    def checked(self, value: Expr) -> Expr:
        """Return a value that has not been refused."""
        if value.type == "none":
            value = self.typer.typed(value)
        if value.type == "?":
            raise RefusedError
        return value

    def value(self, name: str) -> Expr:
        """Return a number or an array."""
        found = self._given[name]
        return self.checked(found if isinstance(found, Expr) else self.reader.read(found))

    def single(self, name: str, fix: str) -> Expr:
        """Return a single value."""
        if is_array(found := self.value(name)):
            self.refuse(found.at, "is a whole array", fix)
        return found

    def array(self, name: str) -> Expr:
        """Return an array or a list."""
        if not is_array(found := self.value(name)):
            self.refuse(found.at, "is not an array", "use the number as it is")
        return found

    def constant(self, name: str, default: Any, allowed: tuple[Any, ...]) -> Any:
        """Return an argument that must be known before the run."""
        found = self._given.get(name)
        value = default if found is None else NOTHING if isinstance(found, Expr) else self.reader.meaning(found)
        if not isinstance(value, int | float | str | None) or value not in allowed:
            choices = ", ".join(map(repr, allowed))
            self.refuse(self.text(name), f"is not a value that rules support for `{name}`", f"write one of {choices}")
        return value

    def axis(self, array: Expr, default: int | None = None) -> int | None:
        """Return the axis of a matrix that is named, or None for all elements."""
        rank = form_of(array).rank
        axis = self.constant("axis", default, (*range(-rank, rank), *([None] if default is None else [])))
        return None if axis is None or rank == 1 else int(axis) % rank

    def dtype(self, default: Form) -> Form:
        """Return the type of element that `dtype` names."""
        if not self.has("dtype"):
            return default
        named = self._named_type()
        if not isinstance(named, type) or named not in _DTYPES:
            fix = "write f32, int or bool"
            if isinstance(named, type) and issubclass(named, np.integer):
                fix = f"write int, and mask a result that should wrap with & 0x{'FF' * min(named().itemsize, 4)}"
            self.refuse(self.text("dtype"), "is not a type that rules support", fix)
        return _DTYPES[named]

    def with_dtype(self, result: Expr) -> Expr:
        """Note in the call's result which of numpy's whole types `dtype` names."""
        is_whole = self.has("dtype") and self.dtype(Form("f32")).element == "u32"
        return in_numpy(result, np.dtype(self._named_type())) if is_whole else result

    def _named_type(self) -> Any:
        found = self._given["dtype"]
        return NOTHING if isinstance(found, Expr) else self.reader.meaning(found)
