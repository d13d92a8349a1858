"""Turn the JSON Schema of a kind of file into the page of its options."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from math import inf
from typing import Any, Final

from gossamer.cli.reference.markdown import prose, table
from gossamer.cli.reference.repeats import Tables
from gossamer.cli.schemas import Schema
from gossamer.experiment import as_toml

_INTRODUCTIONS: Final = {
    "experiment": "An [experiment](../experiments/experiment.md) is a TOML file with the tables below."
    " `gossamer experiment check"
    " FILE` validates it and prints it with all defaults. `--set TABLE.OPTION=VALUE` overrides an option for one run.",
    "fleet": "A [fleet](../fleets/fleets.md) is a TOML file with a name and the tables below. `gossamer fleet try FILE`"
    " validates and runs it. `--set TABLE.OPTION=VALUE` overrides an option for one command.",
    "study": "A [study](../experiments/studies.md) is a TOML file with the tables below,"
    " and `gossamer study FILE` runs it. `set`"
    ' and `[grid]` take the [options of experiments](experiment-options.md), in quotes as `"table.option"`.'
    " The [columns of its results](study-columns.md) have a page of their own.",
}
_HEAD: Final = ("Option", "Type", "Default", "Description")
_LIMITS: Final = {"minimum": "≥", "exclusiveMinimum": ">", "maximum": "≤", "exclusiveMaximum": "<"}
_NO_LIMIT: Final = 2**32 - 1  # limits from here on only reflect the size of an integer


def options_page(kind: str, schema: Schema, tables: Tables) -> Iterator[str]:
    """Yield the blocks of the page, which may refer to the earlier pages in `tables`."""
    yield f"# {kind.capitalize()} options"
    editor = "[editor](../start/installing.md#editor-support)"
    yield f"{_INTRODUCTIONS[kind]} Your {editor} can complete and check these options."
    yield "A blank default means that the option is unset or empty unless you give it."
    yield table(_HEAD, _rows({name: one for name, one in schema["properties"].items() if not _inner(one)}, ["name"]))
    for name, option in sorted(schema["properties"].items(), key=lambda item: item[0] != kind):
        if inner := _inner(option):
            yield from _table(tables, kind, name, inner, option, name in schema["required"])


def _inner(option: Schema) -> Schema | None:
    """Return the table that an option holds, if any: directly, as items of a list, or as one alternative."""
    if option.get("type") == "object":
        return option
    return next(filter(None, map(_inner, option.get("anyOf", [option["items"]] if "items" in option else []))), None)


def _table(
    tables: Tables, kind: str, path: str, schema: Schema, option: Schema, is_required: bool = False
) -> Iterator[str]:
    """Describe a table, its variants, and then the tables inside it."""
    level = "#" * (2 + path.count("."))
    is_single = schema is option or schema in option.get("anyOf", [])
    yield f"{level} `[{path}]`" if is_single else f"{level} `[[{path}]]`"
    if (kind, path) == ("fleet", "model.layers"):
        yield "Fleets have the same [kinds of layers](experiment-options.md#modellayers) as experiments."
        return
    yield prose(option["description"]) + (" This table is required." if is_required else "")
    cases = schema.get("then", {}).get("allOf", [])
    own = {name for case in cases for name in case["then"]["properties"]}
    shared = {name: one for name, one in schema.get("properties", {}).items() if name not in own}
    title, address = f"the {kind}'s `{path}`", f"{kind}-options.md#{path.replace('.', '')}"
    required = schema.get("required", [])
    # A plain table gets a section below, which says all that its row would.
    listed = {name: one for name, one in shared.items() if "properties" not in one or "default" in one}
    yield from tables.blocks(title, address, _HEAD, _rows(listed, required))
    for case in cases:
        ((tag, value),) = case["if"]["properties"].items()
        then = case["then"]
        if "const" in value:
            yield f"{level}# `{tag} = {as_toml(value['const'])}`"
        else:
            yield f"{level}# {'Built-in' if 'enum' in value else 'Custom'} {path}"
        needed = ", ".join(f"`{name}`" for name in then["required"] if name in shared)
        yield prose(then["description"]) + (f" Required: {needed}." if needed else "")
        variant = f"{title} with {_code(value['const'])}" if "const" in value else title
        yield from tables.blocks(variant, address, _HEAD, _rows(then["properties"], then["required"]))
    for name, one in shared.items():
        if (inner := _inner(one)) and "properties" in inner:
            yield from _table(tables, kind, f"{path}.{name}", inner, one, name in required)


def _rows(options: Schema, required: Sequence[str]) -> Iterator[tuple[str, ...]]:
    for name, option in options.items():
        default = _code(option["default"]) if "default" in option else "required" if name in required else ""
        yield f"`{name}`", prose(_type(option)), default, prose(option["description"])


def _code(value: Any) -> str:
    return f"`{as_toml(value)}`"


def _type(schema: Schema, plural: str = "") -> str:
    """Describe a type and its limits in words."""
    match schema:
        case {"anyOf": choices}:
            return (" or " if plural else ", or ").join(_type(choice, plural) for choice in choices)
        case {"const": value}:
            return _code(value)
        case {"enum": values}:
            return ", ".join(map(_code, values))
        case {"type": "array", "items": items}:
            least, most = schema.get("minItems"), schema.get("maxItems")
            count = "" if most is None else f"{most} " if least == most else f"up to {most} "
            return f"list{plural} of {count}{_type(items, 's')}"
        case {"type": "object"}:
            return f"table{plural}"
        case {"type": name, "minimum": least, "maximum": most} if most < _NO_LIMIT:
            return f"{name}{plural} from {_number(least)} to {_number(most)}"
    limits = [f"{sign} {_number(schema[key])}" for key, sign in _LIMITS.items() if schema.get(key, inf) < _NO_LIMIT]
    return f"{schema['type']}{plural} {' and '.join(limits)}".strip()


def _number(value: float) -> str:
    return str(int(value) if value == int(value) else value)
