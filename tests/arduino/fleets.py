"""A small fleet of rows, and its Arduino library."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from gossamer.cli import main

PLANTS: Final = """\
name = "plants"

[fleet]
classes = ["dry", "fine", "wet"]
features = ["moisture", "celsius"]
ranges = [[0, 100], [0, 40]]
"""


def write_library(folder: Path, text: str = PLANTS, *options: str) -> Path:
    """Write a fleet file and its library into a folder, and return the library."""
    file, library = folder / "plants.toml", folder / "libraries/plants_fleet"
    file.write_text(text, "utf-8")
    assert main(["fleet", "build", str(file), "--package", "arduino", "-o", str(library), *options]) == 0
    return library
