"""Write the page of all commands from their declarations."""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterator
from enum import EnumType
from pathlib import Path
from typing import Any, Final, get_args, get_type_hints

import typer

from gossamer.cli import app, headings
from gossamer.cli.reference.markdown import fenced, prose, table
from gossamer.cli.reference.repeats import Row, Tables
from gossamer.util.docstrings import in_one_line

_PLACEHOLDERS: Final = {int: "N", float: "X", Path: "PATH"}
_HEAD: Final = ("Argument or option", "Default", "Description")
_COMMON: Final = ("`--set KEY=VALUE`", "`--json`")


def commands_page() -> Iterator[str]:
    """Yield the blocks of the page."""
    root: Any = typer.main.get_command(app)
    yield "# Commands"
    yield (
        "`gossamer COMMAND --help` prints the same descriptions, and `gossamer --version` prints the version."
        " The [exit codes](checks.md#exit-codes) are the same for all commands."
    )
    common = [row for row in _rows(root.commands["run"]).values() if row[0] in _COMMON]
    yield "Many commands have these options, as their usage lines show:"
    yield table(_HEAD, common)
    tables = Tables()
    for heading, names in headings().items():
        commands = [found for name in names for found in _leaves(f"gossamer {name}", root.commands[name])]
        yield f"## {heading}"
        yield ", ".join(f"[`{path.removeprefix('gossamer ')}`](#{path.replace(' ', '-')})" for path, _ in commands)
        for path, command in commands:
            yield from _command(path, command, common, tables)


def _command(path: str, command: Any, common: list[Row], tables: Tables) -> Iterator[str]:
    rows = _rows(command)
    own = {one: row for one, row in rows.items() if row not in common}
    usage = [row[0] for one, row in own.items() if one.required or one.param_type_name == "argument"]
    if len(usage) < len(own):
        usage.append("[OPTIONS]")
    usage += [f"[{row[0]}]" for row in rows.values() if row in common]
    yield f"### `{path}`"
    yield prose(in_one_line(command.help))
    yield fenced("text", " ".join([path, *usage]).replace("`", ""))
    yield from tables.blocks(f"`{path}`", f"#{path.replace(' ', '-')}", _HEAD, own.values())


def _rows(command: Any) -> dict[Any, Row]:
    """Return the row of each parameter, with the arguments first."""
    types = get_type_hints(inspect.unwrap(command.callback))
    ordered = sorted(command.params, key=lambda one: one.param_type_name != "argument")
    return {one: (f"`{_spelling(one, types[one.name])}`", *_cells(one)) for one in ordered}


def _leaves(path: str, command: Any) -> Iterator[tuple[str, Any]]:
    if not hasattr(command, "commands"):
        yield path, command
    for name, inner in getattr(command, "commands", {}).items():
        yield from _leaves(f"{path} {name}", inner)


def _spelling(parameter: Any, kind: Any) -> str:
    """Write a parameter as it is typed."""
    kind = get_args(kind)[0] if get_args(kind) else kind  # without `| None`
    choices = "|".join(kind) if isinstance(kind, EnumType) else ""
    value: str = parameter.metavar or choices or _PLACEHOLDERS.get(kind, "TEXT")
    if parameter.param_type_name == "argument":
        value = value if parameter.required or value.startswith("[") else f"[{value}]"
        return value if parameter.nargs == 1 else f"{value}..."
    flags = ", ".join(parameter.opts) if not parameter.required else parameter.opts[0]
    return flags if parameter.is_flag else f"{flags} {value}"


def _cells(parameter: Any) -> tuple[str, str]:
    """Return the default and the description."""
    text, value = parameter.help or "", getattr(parameter.default, "value", parameter.default)
    if parameter.required:
        default = "required"
    elif stated := re.search(r" \[default: ([^\]]*)\]", text):
        default, text = prose(stated[1]), text.replace(stated[0], "")
    else:
        default = "" if value is None or value is False else f"`{value}`"
    least, most = parameter.min, parameter.max
    if least is not None:
        text += f" At least {least}." if most is None else f" From {least} to {most}."
    return default, prose(text)
