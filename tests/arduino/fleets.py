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
LESSONS: Final = [
    f"{moisture + step},{15 + 3 * step},{name}"
    for step in range(6)
    for moisture, name in ((8, "dry"), (48, "fine"), (88, "wet"))
]
ROWS: Final = [f"row {lesson}" for lesson in LESSONS]  # for Calls.ino
WAKE: Final = ["battery", "begin"]
QUIZ: Final = ["knows 11,22,dry", "knows 51,22,fine", "knows 91,22,wet"]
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


def write_project_library(project: Path, *arguments: object) -> Path:
    """Make a project with `gossamer new`, and return its library."""
    library = project.with_name(f"{project.name}_fleet")
    assert main(["new", str(project), "--from=arduino", *map(str, arguments)]) == 0
    assert main(["fleet", "build", str(project / "fleet.toml"), "--package=arduino", "-o", str(library)]) == 0
    return library
