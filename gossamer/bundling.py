"""List the sources of the firmware, and gather sources into one folder for flat build systems.

The ESPHome component loads this file by its path, so it imports only the standard library.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

NODE: Final = "node"
RUNTIME: Final = "fleet"
_FOLDERS: Final = ("q8", "f32", "signal", "port/model", "fleet/include", "port/bare")
_INCLUDE: Final = re.compile(rb'^\s*#\s*include "([^"/]+)"', re.MULTILINE)
_INCLUDED_PATH: Final = re.compile(rb'(?<=#include ")[^"]+/((?:gs_\w+|gossamer)\.h)(?=")')


def _listed(folder: Path) -> list[str]:
    lines = (folder / "sources.txt").read_text("utf-8").splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def node_sources(firmware: Path) -> list[Path]:
    """List the C files of a node."""
    return [firmware / NODE / name for name in _listed(firmware / NODE)]


def header_folders(tree: Path) -> list[Path]:
    """List the folders of a tree that contain headers."""
    return sorted({header.parent for header in tree.rglob("*.h")})


def runtime_sources(firmware: Path, *, with_api: bool = True) -> list[Path]:
    """List the C files of a fleet's board.

    Leave out the API for a port that calls gs_fleet.h itself. Only the API and the updates need gs_os.h.
    """
    names = _listed(firmware / RUNTIME)
    return [firmware / RUNTIME / name for name in names if with_api or not name.startswith(("gossamer.c", "updates/"))]


def flatten_includes(text: bytes) -> bytes:
    """Drop the folders from a C file's includes of the firmware's headers."""
    return _INCLUDED_PATH.sub(rb"\1", text)


def with_includes(files: Mapping[str, bytes], firmware: Path, more_folders: Sequence[Path] = ()) -> dict[str, bytes]:
    """Add what the files include of the `firmware` and of `more_folders`, and drop the folders from the includes."""
    trees = [*header_folders(firmware / RUNTIME), *header_folders(firmware / NODE)]
    folders = [*trees, *(firmware / folder for folder in _FOLDERS), *more_folders]
    found, waiting = {}, dict(files)
    while waiting:
        name, text = waiting.popitem()
        found[name] = text = flatten_includes(text)
        for included in {header.decode() for header in _INCLUDE.findall(text)} - found.keys() - waiting.keys():
            if path := next(filter(Path.is_file, (folder / included for folder in folders)), None):
                waiting[included] = path.read_bytes()
    return found
