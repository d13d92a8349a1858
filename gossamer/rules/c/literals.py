"""Write the types, numbers, strings and declarations of C."""

from __future__ import annotations

import json
import math
import operator
from collections.abc import Callable
from typing import Any, Final

import numpy as np

from gossamer.rules import tree
from gossamer.rules.c.names import safe
from gossamer.rules.tree import Expr

C_TYPES: Final = {
    "u16": "uint16_t", "u32": "uint32_t", "i64": "int64_t", "f32": "float", "bool": "bool", "none": "void",
    "i32": "uint32_t",  # A signed word is stored as its bits, so that all words have one type.
}  # fmt: skip
ELEMENT_TYPES: Final = C_TYPES | {"i64": "gs_rules_whole_t"}
ZEROS: Final = {"u32": "0u", "i64": "0", "f32": "0.0f", "bool": "false"}

_OPERATORS: Final[dict[str, Callable[[Any, Any], Any]]] = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv, "//": operator.floordiv,
    "%": operator.mod, "&": operator.and_, "|": operator.or_, "^": operator.xor, "<<": operator.lshift,
    ">>": operator.rshift,
}  # fmt: skip


def accessor(prefix: str, home: str, name: str) -> str:
    """Return the name of a table, or of the function that finds another array of a class."""
    if home in ("temporary", "table"):
        return f"gs_{prefix}_{name if home == 'temporary' else f'table_{safe(name)}'}"
    return f"{prefix}_{safe(name)}"


def folded(value: Expr) -> Expr:
    """Work out a calculation whose numbers are all known: compilers complain of floats that overflow, and of 2 ^ 7."""
    match value:
        case tree.Binary(type=kind, op=op, left=left, right=right):
            a, b = folded(left), folded(right)
            if isinstance(a, tree.Literal) and isinstance(b, tree.Literal):
                number = {"f32": np.float32, "i64": np.int64}.get(kind, np.uint32)
                with np.errstate(all="ignore"):
                    result = _OPERATORS[op](number(a.value), number(b.value))
                return tree.Literal(kind, result.item(), at=value.at)
        case tree.Unary(type="f32", value=inner):
            a = folded(inner)
            if isinstance(a, tree.Literal):
                return tree.Literal("f32", -a.value, at=value.at)
        case tree.Convert(type="f32", value=tree.Literal(value=number)):
            return tree.Literal("f32", float(np.float32(number)), at=value.at)
    return value


def literal(value: tree.Literal) -> str:
    """Write a number."""
    number = value.value
    if value.type == "bool":
        return "true" if number else "false"
    if value.type in ("u32", "i32"):
        return f"{number % 2**32}u"
    if value.type == "i64":
        return f"INT64_C({number})" if number > -(2**63) else "INT64_MIN"
    if math.isfinite(number):
        return f"{np.float32(number)!s}f"
    return f"gs_float_of(0x{np.float32(number).view(np.uint32) if number == number else 0x7FC00000:08x}u)"


def declaration(result: str, name: str, *, is_exported: bool) -> str:
    """Declare a function up to its arguments. One that other files call gets the firmware's prefix."""
    return f"{result} gs_{name}" if is_exported else f"static {result} {name}"


def text(value: str) -> str:
    """Write a string; `?` could begin a trigraph."""
    return json.dumps(value, ensure_ascii=False).replace("?", "\\?")
