"""Give a project classes that have no recordings, and that boards learn from lessons alone."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import as_toml_line
from gossamer.util.settings import read_toml

_NAME: Final = re.compile(r"\w([\w -]{0,30}\w)?")


def check_spares(spares: Sequence[str], classes: Sequence[str]) -> None:
    """Raise RunError unless the names are new, and suit a class."""
    for place, name in enumerate(spares):
        if not _NAME.fullmatch(name):
            fix = "use up to 32 letters, digits, '_' and '-', and repeat the option for each class"
            raise RunError(f"{name!r} is not a name for a class", "--spare", fix)
        if name.casefold() in map(str.casefold, [*classes, *spares[:place]]):
            raise RunError(f"there is a class {name!r} already", "--spare", "choose another name, or leave it out")


def add_spares(fleet_file: Path, spares: Sequence[str]) -> None:
    """Append classes to a new fleet file, as its owner would. The weights must be trained before. Raises OSError."""
    tables, text = read_toml(fleet_file)
    classes = tables["fleet"]["classes"]
    text = text.replace(f"classes = {as_toml_line(classes)}", f"classes = {as_toml_line([*classes, *spares])}", 1)
    text = re.sub(r"(?m)^(layers = \[[\d, ]+ )\d+\]", rf"\g<1>{len(classes) + len(spares)}]", text)
    fleet_file.write_text(text, "utf-8", newline="\n")
