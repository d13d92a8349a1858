"""Small fleets, and their Arduino libraries."""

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
_LIGHT: Final = """\
name = "light"
model = { kind = "examples" }

[fleet]
classes = ["dark", "bright"]
labels = "state"
front = { kind = "raw", channels = 1, rate_hz = 50, window = 2, step = 2 }
"""
WIDE: Final = f"""\
name = "wide"

[fleet]
classes = {[f"c{label}" for label in range(16)]}
features = 40
ranges = [[-1, 1]]
"""
WORDS: Final = """\
name = "words"
model = { kind = "examples" }

[fleet]
classes = ["on", "off"]
front = { kind = "words", file = "english_3" }
"""


def write_library(folder: Path, text: str = PLANTS, *options: str) -> Path:
    """Write a fleet file and its library into a folder, and return the library."""
    file, library = folder / "plants.toml", folder / "libraries/plants_fleet"
    file.write_text(text, "utf-8")
    assert main(["fleet", "build", str(file), "--package", "arduino", "-o", str(library), *options]) == 0
    return library


def write_light_library(folder: Path) -> Path:
    """Write the library of a fleet that reads one analogue signal."""
    (folder / "traces").mkdir()
    readings = (f"{20 * row},{3000 if row // 50 % 2 else 100}" for row in range(500))
    (folder / "traces/0.csv").write_text("\n".join(["ms,light", *readings, ""]))
    return write_library(folder, _LIGHT)
