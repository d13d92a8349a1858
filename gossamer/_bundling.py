"""Gather sources of the firmware into one folder, for build systems that take no list of include folders.

The ESPHome component loads this file by its path, so it imports only the standard library.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

_FOLDERS: Final = ("q8", "f32", "signal", "port/model", "fleet/include", "fleet", "fleet/gossip", "core", "port/bare")
_INCLUDE: Final = re.compile(rb'^\s*#\s*include "([^"/]+)"', re.MULTILINE)
_FOLDER_IN_INCLUDE: Final = re.compile(rb'(?<=#include ")(include|gossip|\.\.)/')


def with_includes(files: Mapping[str, bytes], firmware: Path, more_folders: Sequence[Path] = ()) -> dict[str, bytes]:
    """Add what the files include of the `firmware` and of `more_folders`, and drop the folders from the includes."""
    folders = [*(firmware / folder for folder in _FOLDERS), *more_folders]
    found, waiting = {}, dict(files)
    while waiting:
        name, text = waiting.popitem()
        found[name] = text = _FOLDER_IN_INCLUDE.sub(b"", text)
        for included in {header.decode() for header in _INCLUDE.findall(text)} - found.keys() - waiting.keys():
            if path := next(filter(Path.is_file, (folder / included for folder in folders)), None):
                waiting[included] = path.read_bytes()
    return found
