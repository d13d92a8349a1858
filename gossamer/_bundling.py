"""List the sources of a fleet's firmware, and gather sources into one folder for flat build systems.

The ESPHome component loads this file by its path, so it imports only the standard library.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

RUNTIME: Final = "fleet_runtime"
_FOLDERS: Final = ("q8", "f32", "signal", "port/model", "fleet/include", "core", "core/samplewise", "port/bare")
_INCLUDE: Final = re.compile(rb'^\s*#\s*include "([^"/]+)"', re.MULTILINE)
_INCLUDED_PATH: Final = re.compile(rb'(?<=#include ")[^"]+/((?:gs_\w+|gossamer)\.h)(?=")')


def runtime_sources(firmware: Path, *, with_api: bool = True) -> list[Path]:
    """List the C files of a fleet's board.

    Leave out the API for a port that calls gs_fleet.h itself. Only the API and the updates need gs_os.h.
    """
    lines = (firmware / RUNTIME / "sources.txt").read_text("utf-8").splitlines()
    names = [line for line in lines if line and not line.startswith("#")]
    return [firmware / RUNTIME / name for name in names if with_api or not name.startswith(("gossamer.c", "updates/"))]


def with_includes(files: Mapping[str, bytes], firmware: Path, more_folders: Sequence[Path] = ()) -> dict[str, bytes]:
    """Add what the files include of the `firmware` and of `more_folders`, and drop the folders from the includes."""
    runtime = sorted({header.parent for header in (firmware / RUNTIME).rglob("*.h")})
    folders = [*runtime, *(firmware / folder for folder in _FOLDERS), *more_folders]
    found, waiting = {}, dict(files)
    while waiting:
        name, text = waiting.popitem()
        found[name] = text = _INCLUDED_PATH.sub(rb"\1", text)
        for included in {header.decode() for header in _INCLUDE.findall(text)} - found.keys() - waiting.keys():
            if path := next(filter(Path.is_file, (folder / included for folder in folders)), None):
                waiting[included] = path.read_bytes()
    return found
