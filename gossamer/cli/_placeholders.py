"""Replace the Python types in typer's help, such as `<list[Path]>`, by the placeholders of the reference."""

from __future__ import annotations

import re
from typing import Any, Final

_TYPE: Final = re.compile(r" <(?:list\[)?([^<>]+?)(?: range)?\]?>$")
_PLACEHOLDERS: Final = {"int": "N", "float": "X", "path": "PATH", "str": "TEXT"}


def hide_type(parameter: Any) -> None:
    """Change the parameter's row of the help. An option gets a placeholder or its choices, and an argument its name."""
    typed_row = parameter.get_help_record

    def row(ctx: Any) -> tuple[str, str] | None:
        found: tuple[str, str] | None = typed_row(ctx)
        if found is None or (kind := _TYPE.search(found[0])) is None:
            return found
        name = found[0][: kind.start()]
        if parameter.param_type_name == "argument" and (kind[1] == name or kind[1].lower() in _PLACEHOLDERS):
            return name, found[1]
        return f"{name} {_PLACEHOLDERS.get(kind[1].lower(), kind[1])}", found[1]

    parameter.get_help_record = row
