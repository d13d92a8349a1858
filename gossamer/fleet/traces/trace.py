"""Read what a board sensed: a time, a column per channel, pins (`gpio0`), and labels (docs/fleets/traces.md).

Names of columns are case-insensitive. Channels with entirely different names are matched by position, with a warning.
Lines that start with `#` are comments unless they start with a class, and an unfinished last line is skipped with a
warning. Phyphox's absolute acceleration is ignored, and Sensor Logger's columns z, y, x are read as x, y, z.

The unit of the times is inferred from the fleet's rate, unless the header or `time_unit` states it. Fractions without
`counts_per_unit` are refused, except in a plain table. That option applies to all files, so a warning says if gravity
differs more than fivefold between them.
"""

from __future__ import annotations

import warnings
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.traces import TracesSection
from gossamer.fleet.traces.board import Trace as Trace
from gossamer.fleet.traces.board import trace_of as trace_of
from gossamer.fleet.traces.by_row import at_own_times
from gossamer.fleet.traces.folders import list_recordings
from gossamer.fleet.traces.media import is_media, read_media
from gossamer.fleet.traces.plain import plain_layout
from gossamer.fleet.traces.reading import Wanted, has_columns, read_recording
from gossamer.fleet.traces.rows import NOBODY as NOBODY
from gossamer.fleet.traces.rows import spans
from gossamer.util.files import split_name


def find_traces(folder: Path) -> list[Path]:
    """Return the traces in a folder by name, numbers in names by value. Raises RunError."""
    listing = list_recordings(folder, (), None)
    plain = next(filter(None, map(plain_layout, listing.files)), None)
    others = {path for path in listing.spare if plain and not has_columns(path, len(plain.channels))}
    return [path for path in listing.files if path not in others]


def read_trace(path: Path, channels: int, classes: Sequence[str]) -> Trace:
    """Read a trace at its own rate. Raises RunError, which names the line.

    Without a fleet's file there is no factor for readings, so fractions are rounded, with a warning.
    """
    return _read(path, Wanted(channels, classes, TracesSection()))


def read_fleet_trace(fleet: Fleet, path: Path, *, any_rate: bool = False) -> Trace:
    """Read a trace as the fleet's boards sense it: in counts, at their rate. Raises RunError, which names the line.

    With `any_rate` the rows keep their own times, for a sensor that holds each reading until the next.
    """
    if fleet.own.features:
        raise RunError("cannot be played to a fleet with fleet.features", str(path), "put it into fleet.scaling")
    if is_media(path):
        trace, notes = read_media(fleet, path)
        _warn(path, notes, 3)
        return trace
    wanted = Wanted.of(fleet)
    return _read(path, replace(wanted, window=1) if any_rate else wanted)


def _read(path: Path, wanted: Wanted) -> Trace:
    recording = read_recording(path, replace(wanted, is_lenient=True))
    _warn(path, recording.notes, 4)
    if recording.is_by_row and wanted.row_front:
        return at_own_times(split_name(path)[0], recording.rows, wanted.row_front, str(path))
    return trace_of(split_name(path)[0], recording.rows)


def _warn(path: Path, notes: Sequence[str], stacklevel: int) -> None:
    for note in notes:
        warnings.warn(f"{path}: {note}", stacklevel=stacklevel)


def has_truth(trace: Trace) -> bool:
    """Tell whether any row says what was happening."""
    return any((trace.truth[span] != NOBODY).any() for span in spans(trace.truth))
