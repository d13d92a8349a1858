"""Find the folder in which the user's Arduino tools look for libraries."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import yaml

from gossamer.system import system

_SETTINGS: Final = "arduino-cli.yaml"


def sketchbooks() -> list[Path]:
    """Return the different sketchbooks of the tools that have left settings, beginning with the one to prefer."""
    for variable in "ARDUINO_DIRECTORIES_USER", "ARDUINO_SKETCHBOOK_DIR":
        if named := os.environ.get(variable):
            return [Path(named)]
    return list(dict.fromkeys(folder or _usual() for folder in _configured())) or [_usual()]


def _configured() -> Iterator[Path | None]:
    """Yield the sketchbooks of the IDE, of arduino-cli and of the IDE 1.8. None stands for a tool's default."""
    data = _data_folder()
    files = [Path.home() / ".arduinoIDE" / _SETTINGS, data / _SETTINGS]
    if named := os.environ.get("ARDUINO_CONFIG_FILE"):
        files = [Path(named), files[0]]
    for file in files:
        with suppress(OSError, UnicodeError, yaml.YAMLError):
            match yaml.safe_load(file.read_text("utf-8-sig")):
                case {"directories": {"user": str(folder)}} if folder:
                    yield Path(folder)
                case _:
                    yield None
    with suppress(OSError, UnicodeError):
        for line in (data / "preferences.txt").read_text("utf-8").splitlines():
            key, _, folder = line.partition("=")
            if key == "sketchbook.path" and folder:
                yield Path(folder)


def _data_folder() -> Path:
    if named := os.environ.get("ARDUINO_DIRECTORIES_DATA") or os.environ.get("ARDUINO_DATA_DIR"):
        return Path(named)
    if os.name == "nt":
        return Path(os.environ.get("LOCALAPPDATA") or Path.home() / "AppData/Local") / "Arduino15"
    return Path.home() / ("Library/Arduino15" if sys.platform == "darwin" else ".arduino15")


def _usual() -> Path:
    return (Path.home() if sys.platform == "linux" else system.documents()) / "Arduino"
