"""Write an experiment as TOML: the little of TOML that an experiment uses."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any


def dump(sections: Mapping[str, Mapping[str, Any]]) -> str:
    """Return the TOML text of sections of plain values; None is left out."""
    tables: list[tuple[str, Mapping[str, Any]]] = []
    for name, options in sections.items():
        is_list = name == "boards" and list(options) == ["groups"]
        tables += [("[boards]", group) for group in options["groups"]] if is_list else [(name, options)]
    return "\n".join(
        "".join([f"[{name}]\n", *(f"{_key(key)} = {as_toml(v)}\n" for key, v in options.items() if v is not None)])
        for name, options in tables
    )


def as_toml(value: Any) -> str:
    """Write a value of plain types."""
    match value:
        case bool():
            return "true" if value else "false"
        case str():
            return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
        case Mapping():
            return "{ " + ", ".join(f"{_key(key)} = {as_toml(v)}" for key, v in value.items()) + " }"
        case [Mapping(), *_]:
            return "[\n" + "".join(f"    {as_toml(item)},\n" for item in value) + "]"
        case tuple() | list():
            return "[" + ", ".join(map(as_toml, value)) + "]"
        case _:
            return repr(value)


def _key(name: str) -> str:
    return name if re.fullmatch(r"[\w-]+", name, re.ASCII) else as_toml(name)


def as_toml_line(value: Any) -> str:
    """Write a value in one line, as an override must be; in TOML's strings there are no line breaks to lose."""
    return " ".join(line.strip() for line in as_toml(value).split("\n"))
