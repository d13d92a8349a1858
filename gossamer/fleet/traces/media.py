"""Find and read the traces of sound and pictures in a folder.

Their feature scaling is measured on 512 evenly spread windows.
"""

from __future__ import annotations

from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.audio import AUDIO
from gossamer.fleet.traces.board import Trace
from gossamer.fleet.traces.folders import Listing
from gossamer.fleet.traces.formats import TABLES
from gossamer.fleet.traces.pictures import INDEX, read_picture_trace
from gossamer.fleet.traces.sounds import TOLD, TRUTH, read_sound_trace
from gossamer.models.files import in_order
from gossamer.util.files import split_name

_TABLE_HZ_MAX: Final = 1000  # a table's rows have whole milliseconds


def listens(fleet: Fleet) -> bool:
    """Tell whether only audio files can hold a fleet's readings."""
    return fleet.own.front.is_sound or fleet.own.front.rate_hz > _TABLE_HZ_MAX


def is_media(path: Path) -> bool:
    """Tell whether a trace is one of sound or pictures."""
    return split_name(path)[1] in AUDIO or (path / INDEX).is_file()


def list_media(fleet: Fleet, folder: Path) -> Listing | None:
    """List a folder's traces of sound or pictures; None where tables are to be read. Raises RunError."""
    pattern = (fleet.own.traces.files or "*").casefold()
    try:
        paths = in_order(folder.iterdir()) if folder.is_dir() else []
    except OSError as error:
        raise RunError(f"cannot be read: {error}", str(folder)) from error
    chosen = [path for path in paths if fnmatchcase(path.name.casefold(), pattern)]
    if fleet.own.front.picture:
        found, kind = [path for path in chosen if (path / INDEX).is_file()], f"folder with a {INDEX}"
    else:
        found, kind = [path for path in chosen if split_name(path)[1] in AUDIO], ".wav file"
        if not listens(fleet) and (not found or any(split_name(path)[1] in TABLES for path in paths)):
            return None
    if not found:
        what = f"has no {kind} for a board" if folder.is_dir() else "is not a folder"
        home = fleet.path.parent / fleet.own.scaling  # any other folder may hold the recordings themselves
        raise RunError(what, str(folder), f"import recordings with `gossamer fleet traces RECORDINGS -o {home}`")
    names = [split_name(path)[0] for path in found if path.is_file()]
    if twice := next((name for name in names if names.count(name) > 1), None):
        raise RunError(f"has two audio files for the board {twice!r}", str(folder), "keep one of them")
    tracks = {name + ending for name in names for ending in (TRUTH, TOLD)}
    lost = [path for path in chosen if path.name.endswith(TOLD) and path.name not in tracks]
    return Listing(
        found, notes=[(path, "is not read, because there is no audio file of the same name") for path in lost]
    )


def read_media(fleet: Fleet, path: Path, *, with_labels: bool = True) -> tuple[Trace, list[str]]:
    """Return the trace in an audio file or a folder of pictures, and warnings. Raises RunError."""
    shape = fleet.own.front.picture
    if path.is_dir() != bool(shape):
        what = (
            "has pictures, but fleet.front takes none" if path.is_dir() else "is audio, but fleet.front takes pictures"
        )
        raise RunError(what, str(path), "use traces of the fleet's sensor")
    if shape:
        region = fleet.own.front.region or ()
        return read_picture_trace(path, shape, fleet.own.classes, with_labels=with_labels, region=region)
    return read_sound_trace(fleet, path, with_labels=with_labels)
