"""Read `fleet.board`, whose entries name a board of named_boards.toml or describe another one."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final

from pydantic import ValidationError

from gossamer.experiment._explain import Finding, Key, explain, explain_unknown
from gossamer.experiment._load import frozen_tables
from gossamer.experiment.section import Section
from gossamer.fleet.config.board import (
    BoardKind,
    Button,
    Camera,
    I2cPins,
    Light,
    Microphone,
    MicrophoneSetup,
    PowerStep,
    RegisterRange,
    RegisterValue,
    Sense,
)
from gossamer.util.settings import read_toml
from gossamer.util.suggestions import did_you_mean, similar_names

DEFAULT_BOARD: Final = "xiao-esp32s3-sense"
_KEY: Final = ("fleet", "board")
_MEMORY: Final = ("module", "flash", "psram", "psram_mode")
_TABLES: Final[Mapping[str, type[Section]]] = {
    "button": Button,
    "light": Light,
    "microphone": Microphone,
    "camera": Camera,
    **dict.fromkeys(("sensor", "bus"), I2cPins),
    "setup": MicrophoneSetup,
    "power": PowerStep,
    "unless": RegisterRange,
    **dict.fromkeys(("on", "off", "flag"), RegisterValue),
}


@cache
def _tables() -> dict[str, dict[str, Any]]:
    return read_toml(Path(__file__).with_suffix(".toml")).tables


@cache
def named_boards() -> Mapping[str, BoardKind]:
    """Return the built-in boards by name."""
    tables = {name: _completed({"name": name, **table}) for name, table in _tables().items()}
    return {name: BoardKind.model_validate(frozen_tables(table)) for name, table in tables.items()}


def suggest_boards(name: str) -> str:
    """Return the fix for a name that no built-in board has, with the nearest names first."""

    def plain(text: str) -> str:
        return re.sub(r"[^a-z0-9]|esp32|s3", "", text.lower())  # Most names share these parts.

    boards = {plain(known): known for known in _tables()}
    containing = sorted((known for known in boards if plain(name) and plain(name) in known), key=len)
    nearest = [boards[known] for known in dict.fromkeys([*containing, *similar_names(plain(name), boards, 0.5, 3)])]
    describe = "describe the board in the fleet file, as docs/fleets/starters.md shows"
    if nearest:
        return f"{did_you_mean(nearest[:3], '')} If not, {describe}"
    return f"choose one of {', '.join(_tables())}, or {describe}"


def missing_part(kind: BoardKind, sense: Sense) -> tuple[str, str] | None:
    """Return what a board lacks for a fleet with this sense, and the fix; None if it has everything."""
    if getattr(kind, sense) is None:
        what = "no pins for a sensor" if sense == "sensor" else f"no {sense}"
        others = ", ".join(name for name, other in named_boards().items() if getattr(other, sense) is not None)
        return f"{kind.name} has {what}", f"choose one of {others}, or describe the {sense} in the fleet file"
    if sense == "camera" and not kind.profile.psram_bytes:
        return f"{kind.name} has no PSRAM, which the camera needs", 'give its module, such as module = "n8r8"'
    return None


def missing_controls(kind: BoardKind) -> Iterator[str]:
    """Say what takes the place of a button or a light that a board lacks."""
    if kind.button is None:
        yield f"{kind.name} has no button: to teach it, type a class's name in `gossamer board monitor`."
    if kind.light is None:
        yield f"{kind.name} has no light: its cues and results appear only in `gossamer board monitor`."


def complete_boards(fleet: Any) -> list[Finding]:
    """Replace `board` in the table [fleet] by the valid kinds of board that it gives, and return its problems."""
    if not isinstance(fleet, dict) or "board" not in fleet:
        return []
    given = fleet["board"]
    entries = given if isinstance(given, list) else [given]
    kinds: dict[str, BoardKind] = {}
    findings: list[Finding] = []
    for at, entry in enumerate(entries):
        key: Key = (*_KEY, at) if isinstance(given, list) else _KEY
        kind, problems = _read_entry(entry, key)
        findings += problems
        if kind is not None and kind.name.lower() in kinds:  # Some file systems ignore the case of build folders.
            findings.append((key, f"names {kind.name} twice", "name each kind of board once"))
        elif kind is not None and not problems:
            kinds[kind.name.lower()] = kind
    fleet["board"] = tuple(kinds.values())
    return findings


def _read_entry(entry: Any, key: Key) -> tuple[BoardKind | None, list[Finding]]:
    if isinstance(entry, str):
        if entry in _tables():
            return named_boards()[entry], []
        return None, [(key, f"there is no board '{entry}'", suggest_boards(entry))]
    if not isinstance(entry, dict):
        return None, [(key, f"is {entry!r}", "give a board's name in quotes, or a table that describes it")]
    if (like := entry.get("like")) is not None and str(like) not in _tables():
        return None, [((*key, "like"), f"there is no board '{like}'", suggest_boards(str(like)))]
    table = _completed(entry)
    if "name" not in table and like is not None:
        table["name"] = like
    try:
        kind = BoardKind.model_validate(frozen_tables(table))
    except ValidationError as error:
        return None, list(_explained(error, key))
    return kind, [((*key, *inner), what, fix) for inner, what, fix in kind.problems()]


def _completed(table: Mapping[str, Any]) -> dict[str, Any]:
    """Return a board's table on top of that of the board which it is `like`.

    A part without a `kind` changes single options of the other board's part. One with a `kind` replaces it.
    """
    base = _completed(_tables()[table["like"]]) if "like" in table else {}
    if "module" in table:
        base = {name: value for name, value in base.items() if name not in _MEMORY}
    merged = {**base, **table}
    for name, value in table.items():
        if value is False and name in _TABLES:
            del merged[name]
        elif isinstance(value, dict) and isinstance(base.get(name), dict) and "kind" not in value:
            merged[name] = base[name] | value
    return merged


def _explained(error: ValidationError, key: Key) -> Iterator[Finding]:
    details = error.errors(include_url=False)
    for detail in details:
        place = detail["loc"]
        if any(other["loc"][: len(place)] == place and other["loc"] != place for other in details):
            continue  # Pydantic also counts a list without its wrong elements.
        if detail["type"] == "extra_forbidden":
            table = next((_TABLES[str(part)] for part in reversed(place[:-1]) if part in _TABLES), BoardKind)
            allowed = [field.alias or name for name, field in table.model_fields.items()]
            yield explain_unknown((*key, *place), allowed, [], "key")
        else:
            yield explain((*key, *place), detail, None)
