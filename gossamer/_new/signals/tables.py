"""Split a table of readings into recordings: at blank lines, at pauses, and wherever its labels change."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._new.signals.clocks import Clock, read_clock
from gossamer._new.signals.recordings import CHANNELS_MAX, F64, READINGS_MIN, REST, Recording, Request, Signals
from gossamer._new.tables import OWNER_NAME, listed
from gossamer._util.text import counted
from gossamer.errors import RunError
from gossamer.models.files import (
    FILENAME,
    FOLDERNAME,
    MISSING,
    Findings,
    Mark,
    Sheet,
    as_capture,
    find_sheet,
    find_text,
    folded,
    is_moment,
    is_number,
    is_time_of_day,
    meant,
    number,
    numbers,
    open_unpacked,
    seconds_of_day,
    unix_time,
)

_NUMBERED: Final = r"([ _.-]?(id|name|no|nr|num|number|index|idx))?"
_CLASS_NAME: Final = re.compile(
    rf"(labels?|class(es)?|target|category|truth|gesture|activity|action|movement|exercise|state){_NUMBERED}", re.I
)
_TIME_NAME: Final = re.compile(
    r".*time.*|(t|ts|ms|us|millis|micros|seconds|elapsed|epoch|zeit|tiempo)([ _(\[].*)?", re.I
)
_ID_NAME: Final = re.compile(
    rf"(session|record(ing)?|trial|take|run|rep(etition)?|sample|segment|window|series|seq(uence)?){_NUMBERED}"
    r"|(.*[ _])?id|unnamed: 0",
    re.I,
)
_RISING_SHARE: Final = 0.97
_CODES_MAX: Final = 32
_LOST_SHARE_MAX: Final = 0.2


@dataclass(frozen=True, eq=False)
class _Columns:
    """The whole rows of a table by column. `blanks` counts the separating lines above each row."""

    cells: dict[str, NDArray[np.str_]]
    values: dict[str, F64]  # These are the columns of numbers, with NaN for any other cell.
    blanks: NDArray[np.int64]
    garbled: int


def read_table(path: Path, request: Request, findings: Findings) -> Signals:
    """Read the recordings of a text file. Raises RunError, UnreadableError, and what reading raises."""
    sheet = _open(path, findings)
    columns = _read_columns(sheet, findings)
    kept = {folded(text.removeprefix("+")) for text in request.columns if not text.startswith("-")}
    dropped = {folded(text[1:]) for text in request.columns if text.startswith("-")}
    names = [name for name in columns.cells if folded(name) not in kept | dropped]
    if unknown := (kept | dropped) - set(map(folded, columns.cells)):
        raise RunError(f"{path.name} has no column {min(unknown)!r}", "--column", meant(min(unknown), sheet.names))
    label = _label_column(columns, names, request.label, path)
    names = [name for name in names if name != label]
    persons = list(filter(OWNER_NAME.fullmatch, names))
    ids = [name for name in names if _ID_NAME.fullmatch(name) or _CLASS_NAME.fullmatch(name)]
    clocks = _clocks(columns, names)
    others = {label, *persons, *ids, *clocks}
    channels = tuple(name for name in columns.values if name not in others and folded(name) not in dropped)
    if not channels:
        raise RunError("has no column of readings", str(path), "write one reading per line, as numbers")
    readings = np.column_stack([columns.values[name] for name in channels])
    is_read = np.asarray(np.isfinite(readings).all(axis=1))
    lost = columns.garbled + int((~is_read).sum())
    if lost > _LOST_SHARE_MAX * len(readings):
        raise RunError(f"has {lost} lines without a whole reading", str(path), "write all channels in every line")

    no_clock = Clock(np.zeros(len(readings) - 1, np.bool_))
    clock = max(clocks.values(), key=lambda one: (one.is_stated, one.rate_hz is not None), default=no_clock)
    layout, breaks = _breaks(columns, clock, label, [*persons, *ids])
    recordings = []
    for first, end in pairwise([0, *(np.flatnonzero(breaks) + 1), len(readings)]):
        name = _class_of(str(columns.cells[label][first])) if label else ""
        person = str(columns.cells[persons[0]][first]) if persons else ""
        recordings.append(Recording(readings[first:end][is_read[first:end]], name, person, clock.rate_hz))
    notes = [f"left out {counted(lost, 'line')} of {path.name} without a whole reading"] if lost else []
    if texts := [name for name in names if name not in others and name not in channels]:
        notes.append(f"left out the columns that do not hold plain numbers: {listed(texts)}")
    if label and request.label is None and label.lower() != "label":
        notes.append(f"the classes are taken from column {label!r}; --label names another")
    return Signals(recordings, channels, layout, clock.is_stated, notes)


def _open(path: Path, findings: Findings) -> Sheet:
    text = find_text(lambda: open_unpacked(path), findings)
    if all(chunk.isspace() for chunk in text.chunks()):
        raise RunError("is empty", str(path), "remove it")
    capture = as_capture(text)
    sheet = find_sheet(capture.text if capture else text, frozenset())
    if capture and not sheet.header and len(capture.names) == len(sheet.names):
        return replace(sheet, names=capture.names)
    if sheet.header and not any(map(str.isalnum, "".join(sheet.header))):  # It is a separator, such as `-,-,-`.
        return replace(sheet, names=tuple(str(index + 1) for index in range(len(sheet.names))))
    return sheet


def _read_columns(sheet: Sheet, findings: Findings) -> _Columns:
    width = len(sheet.names)
    if width > 4 * CHANNELS_MAX:
        raise RunError(f"has {width} columns", findings.where, "write one reading per line, or use --as rows")
    rows = []
    lines = []
    garbled = 0
    for line, cells in sheet.rows():
        if not any(map(is_number, cells)):
            continue  # A message between two recordings separates them as a blank line does.
        if len(cells) < width or any(map(str.strip, cells[width:])):
            garbled += 1
        else:
            rows.append(cells[:width])
            lines.append(line - garbled)
    if not rows:
        raise RunError("has no readings", findings.where, "remove it")
    texts = {name: column for name, column in zip(sheet.names, zip(*rows, strict=True), strict=True) if name}
    words = sheet.words()
    numeric = [name for name in texts if name not in words]
    mark = sheet.mark(list(map(sheet.names.index, numeric)), "", findings)
    return _Columns(
        {name: np.char.strip(np.array(column)) for name, column in texts.items()},
        {name: _numbers(texts[name], mark) for name in numeric},
        np.diff(lines) - 1,
        garbled,
    )


def _numbers(cells: Sequence[str], mark: Mark) -> F64:
    if plain := numbers(cells, mark):
        return np.array(plain, np.float64)
    return np.array([number(cell, mark) for cell in cells], np.float64)


def _class_of(cell: str) -> str:
    return REST if cell.lower() in MISSING else cell


def _label_column(columns: _Columns, names: Sequence[str], asked: str | None, path: Path) -> str | None:
    """Return the column of the classes: the one asked for, one with such a name, one of words, or one of codes."""
    if asked is not None:
        known = {str(index): name for index, name in enumerate(columns.cells, 1)}
        known |= {folded(name): name for name in columns.cells}
        if folded(asked) not in known and asked not in (FILENAME, FOLDERNAME):
            raise RunError(f"{path.name} has no column {asked!r}", "--label", meant(asked, list(columns.cells)))
        return known.get(folded(asked))
    if named := list(filter(_CLASS_NAME.fullmatch, names)):
        return min(named, key=lambda name: (name.lower() != "label", name in columns.values, len(name)))
    names = [name for name in names if not any(kind.fullmatch(name) for kind in (OWNER_NAME, _ID_NAME, _TIME_NAME))]
    for name in reversed(names):
        if name not in columns.values and any(columns.cells[name]) and not is_moment(columns.cells[name][0]):
            return name
    for name in names[-1:]:
        cells = columns.cells[name]
        codes = set(cells.tolist())
        if 1 < len(codes) <= _CODES_MAX and codes <= set(map(str, range(len(codes) + 1))):
            return name if _are_rare(cells[1:] != cells[:-1]) else None
    return None


def _clocks(columns: _Columns, names: Sequence[str]) -> dict[str, Clock]:
    """Return the columns of times and the counters of rows."""
    clocks = {}
    for name in names:
        cells = columns.cells[name]
        if name in columns.values:
            steps = np.diff(columns.values[name])
            is_regular = steps > 0 if name == "1" else steps == 1
            if _TIME_NAME.fullmatch(name) or is_regular.sum() > _RISING_SHARE * len(steps):
                clocks[name] = read_clock(name, columns.values[name])
        elif is_moment(cells[0]) and ":" in cells[0]:
            seconds = [seconds_of_day(cell) if is_time_of_day(cell) else unix_time(cell, True) for cell in cells]
            clocks[name] = read_clock("seconds", np.array(seconds))
    return clocks


def _are_rare(breaks: NDArray[np.bool_]) -> bool:
    return bool(0 < READINGS_MIN * breaks.sum() <= len(breaks))


def _breaks(columns: _Columns, clock: Clock, label: str | None, ids: Sequence[str]) -> tuple[str, NDArray[np.bool_]]:
    """Return the name of the layout, and between which rows a recording ends."""
    found = {}
    if label:
        found["a log with a column of labels"] = columns.cells[label][1:] != columns.cells[label][:-1]
    if len(columns.blanks):  # Some terminals put a blank line after every row.
        found["blocks between blank lines"] = columns.blanks > np.median(columns.blanks)
    for name in ids:
        if _are_rare(changes := columns.cells[name][1:] != columns.cells[name][:-1]):
            found[f"a recording for each {name}"] = changes
    found["a log with pauses"] = clock.breaks
    layout = next((name for name, breaks in found.items() if breaks.any()), Signals.layout)
    return layout, np.logical_or.reduce(list(found.values()))
