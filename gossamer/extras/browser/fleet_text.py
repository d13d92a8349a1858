"""Cut the options that the page can change out of a fleet file, so that a download can replace that file."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from gossamer.experiment import as_toml, dump
from gossamer.fleet.config.fleet import Fleet, FleetLoader
from gossamer.util.settings import TomlSyntaxError, parse_toml, read_text

_CHANGED_IN_PAGE: Final = frozenset({"classes", "typed", "say", "pronounce", "lessons", "actions"})


def text_around_classes(fleet: Fleet) -> tuple[str, str]:
    """Return the text before and after the page's options. Comments stay unless other options are overridden."""
    loader = FleetLoader(fleet.path)
    tables = _without_changed(loader.written(fleet.overrides))
    if tables == _without_changed(loader.written(())) and (parts := _cut(read_text(fleet.path))):
        return parts
    name = tables.pop("name")
    last = tables.pop("fleet")
    return f"name = {as_toml(name)}\n\n{dump({**tables, 'fleet': last})}", ""


def _without_changed(tables: dict[str, Any]) -> dict[str, Any]:
    return tables | {"fleet": {key: value for key, value in tables["fleet"].items() if key not in _CHANGED_IN_PAGE}}


def _cut(text: str) -> tuple[str, str] | None:
    """Split a file at `classes` and drop the page's options. Return None unless `classes` stands under [fleet]."""
    kept: list[str] = []
    classes_at = None
    header: dict[str, Any] = {}
    for statement, values in _statements(text):
        if statement.lstrip().startswith("["):
            header = values
        options = values if header == {"fleet": {}} else header.get("fleet", {})
        if "classes" in options:
            classes_at = len(kept)
        elif not values or _CHANGED_IN_PAGE.isdisjoint(options):
            kept.append(statement)
    return None if classes_at is None else ("".join(kept[:classes_at]), "".join(kept[classes_at:]))


def _statements(text: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each header, assignment or other line of valid TOML, with what it means by itself."""
    statement = ""
    for line in text.rstrip("\n").split("\n"):
        statement += f"{line}\n"
        try:
            values = parse_toml(statement, "the fleet file")
        except TomlSyntaxError:
            continue  # The value goes on in the next line.
        yield statement, values
        statement = ""
