"""Read what the button "Download data" of Home Assistant's History panel saves.

The export has one row per change, entity after entity: `entity_id,state,last_changed`. A thermostat, a humidifier or a
water heater adds headings for its attributes, which may repeat, and only its own rows have cells below them. For the
days that the recorder has purged, a sensor has hourly means instead of its changes.

Hourly means are left out, with a warning. A state such as `unavailable` begins a gap, which lasts until the next
number. Attributes are channels, with names such as `climate.hall.current_temperature`.
"""

from __future__ import annotations

import csv
import math
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from itertools import compress, islice
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.traces import TracesSection
from gossamer.fleet.traces.cells import NO_STATE
from gossamer.fleet.traces.columns import alike, column_of
from gossamer.fleet.traces.rates import F64
from gossamer.fleet.traces.rows import MS_MAX
from gossamer.models.files import (
    BLOCK_ROWS,
    Block,
    Findings,
    Mark,
    Row,
    Sheet,
    Table,
    Text,
    in_blocks,
    is_number,
    marks,
    number,
)
from gossamer.util.text import counted

HISTORY_TAIL_MS: Final = 1_800_000  # An export ends with the last change, so its last state is played for this long.
_COLUMNS: Final = ("entity_id", "state", "last_changed")
_HEADER_LINES: Final = 20  # A title may stand above the headings.
_HOUR_S: Final = 3600
_DAY_S: Final = 86_400
_DAYS_MAX: Final = MS_MAX // 1000 // _DAY_S
_HOURLY_MIN: Final = 3  # Fewer rows prove nothing, since the first row of any export may be at a full hour.
_PURGED: Final = "Home Assistant keeps single readings only for the recorder's purge_keep_days, by default 10"


def is_history(table: Table) -> bool:
    """Tell whether a table has the columns of an export."""
    return _are_headings(table.names)


def _are_headings(names: Sequence[str]) -> bool:
    return {name.strip().casefold() for name in names}.issuperset(_COLUMNS)


def open_history(text: Text, findings: Findings) -> Table | None:
    """Return the table of an export, with short rows filled up; None if the text is none."""
    with text.open() as stream:
        head = list(islice(stream, _HEADER_LINES))
    for line, written in enumerate(head, 1):
        for separator in ",;\t|" if _COLUMNS[0] in written.casefold() else ():
            header = next(csv.reader([written], delimiter=separator))
            if _are_headings(header):
                sheet = Sheet(text, separator, tuple(map(str.strip, header)), header, frozenset(), line, ())
                return _padded_table(sheet, findings)
    return None


def _padded_table(sheet: Sheet, findings: Findings) -> Table:
    width = len(sheet.names)
    time = [name.casefold() for name in sheet.names].index("last_changed")

    def padded() -> Iterator[Row]:
        for line, cells in sheet.rows():
            yield line, [*cells, *[""] * width][:width]

    def whole_rows() -> Iterator[Row]:
        held: list[Row] = []  # The last two rows show whether the file was cut off.
        for row in padded():
            held.append(row)
            if len(held) > 2:
                yield held.pop(0)
        if len(held) == 2 and not sheet.text.is_ended and _is_cut_off(held[1][1][time], held[0][1][time]):
            findings.note(f"line {held.pop()[0]}, the last, is incomplete and was skipped")
        yield from held

    return Table(sheet.names, lambda: in_blocks(whole_rows()), sheet=sheet)


def _is_cut_off(time: str, previous: str) -> bool:
    """Tell whether a time is only the beginning of one in the form of the previous row's."""
    form, whole_form = (re.sub(r"\d", "0", cell.strip()) for cell in (time, previous))
    return not form or (whole_form.endswith("Z") and form != whole_form and whole_form.startswith(form))


@dataclass(frozen=True)
class _Series:
    """The states of one entity, or the values of one of its attributes, as the file has them."""

    name: str
    lines: Sequence[int]
    times: Sequence[str]
    cells: Sequence[str]
    is_state: bool
    where: str

    @cached_property
    def times_s(self) -> F64:
        """The Unix time of each row. Raises RunError."""
        rows = zip(self.times, self.lines, strict=True)
        return np.array([_seconds(time, f"{self.where}:{line}") for time, line in rows])

    @cached_property
    def is_mean(self) -> NDArray[np.bool_]:
        """Which rows are hourly means. Exports that were joined also have them after and among readings."""
        is_full_hour = self.times_s % _HOUR_S == 0
        order = np.argsort(self.times_s, kind="stable")
        is_mean = _in_stretches(is_full_hour)
        is_mean[order] |= _in_stretches(is_full_hour[order])
        return is_mean

    @property
    def has_readings(self) -> bool:
        """Whether it has a number that is no hourly mean."""
        return any(map(is_number, compress(self.cells, ~self.is_mean)))

    @property
    def seems_to_measure(self) -> bool:
        """Whether it has readings. Unlike `has_readings`, this accepts a sensor whose times cannot be read."""
        if not any(map(is_number, self.cells)):
            return False
        try:
            return self.has_readings
        except RunError:
            return True

    @property
    def is_offline(self) -> bool:
        """Whether it never has a state."""
        return all(cell.strip() in NO_STATE for cell in self.cells)


def _in_stretches(is_full_hour: NDArray[np.bool_]) -> NDArray[np.bool_]:
    """Tell which rows belong to a stretch of full hours that is too long to be chance."""
    found = np.zeros_like(is_full_hour)
    for first, end in np.flatnonzero(np.diff(is_full_hour, prepend=False, append=False)).reshape(-1, 2):
        found[first:end] = end - first >= _HOURLY_MIN
    return found


def history_table(export: Table, options: TracesSection, findings: Findings) -> Table:
    """Return an export with a column of Unix times, and one per sensor. A state that is no number becomes NaN.

    Raises RunError.
    """
    chosen = _choose(_all_series(export, findings.where), options.channels, findings)
    is_by_program = export.sheet is None or export.sheet.separator != ";"
    sensors = []
    for series in chosen.values():
        mark = _mark(series, is_by_program) if options.decimal == "auto" else options.decimal
        sensors.append(_changes(series, mark, findings))
    names = list(chosen)
    if len(names) == len(options.channels) == 1 and not alike(options.channels[0], [column_of(0, names[0])]):
        findings.note(f"its only sensor, {names[0]}, is taken as the channel {options.channels[0]!r}")
        names = list(options.channels)
    merged = np.concatenate(sensors)
    times_s, first = np.unique(merged[:, 0], return_index=True)
    lines = merged[first, 2].astype(int)
    if 1000 * (times_s[-1] - times_s[0]) > MS_MAX:
        days = math.ceil((times_s[-1] - times_s[0]) / _DAY_S)
        what = f"covers {days} days, but a trace lasts {_DAYS_MAX} at most, so only the last {_DAYS_MAX} are played"
        findings.note(f"{what}; export the earlier days separately to try those")
        start_s = times_s[-1] - _DAYS_MAX * _DAY_S
        current = int(np.searchsorted(times_s, start_s, "right")) - 1  # This change still holds at the new start.
        times_s = np.concatenate([[start_s], times_s[current + 1 :]])
        lines = lines[current:]
    columns = [
        np.concatenate([[np.nan], rows[:, 1]])[np.searchsorted(rows[:, 0], times_s, "right")] for rows in sensors
    ]

    def blocks() -> Iterator[Block]:
        for at in range(0, len(times_s), BLOCK_ROWS):
            part = slice(at, at + BLOCK_ROWS)
            yield Block(lines[part].tolist(), [column[part] for column in (times_s, *columns)])

    return Table(("time", *names), blocks, units=("s",))


def _all_series(export: Table, where: str) -> dict[str, _Series]:
    """Return the states of each entity under its id, and its attributes under ID.ATTRIBUTE."""
    headings = [name.casefold() for name in export.names]
    entity, state, time = map(headings.index, _COLUMNS)
    attributes = [place for place in range(max(entity, state, time) + 1, len(headings)) if headings[place]]
    by_entity: dict[str, list[Row]] = defaultdict(list)
    for block in export.blocks():
        for line, *cells in zip(block.lines, *block.columns, strict=True):
            by_entity[str(cells[entity]).strip()].append((line, list(map(str, cells))))
    found = {}
    for name, rows in by_entity.items():
        lines, cells_by_row = zip(*rows, strict=True)
        columns = list(zip(*cells_by_row, strict=True))
        found[name] = _Series(name, lines, columns[time], columns[state], True, where)
        for place in attributes:
            if any(columns[place]):
                attribute = f"{name}.{headings[place]}"
                found[attribute] = _Series(attribute, lines, columns[time], columns[place], False, where)
    return found


def _choose(found: Mapping[str, _Series], channels: Sequence[str], findings: Findings) -> dict[str, _Series]:
    """Return the series that the channels name, or all candidates if they name none.

    Nothing that is wrong with an entity matters unless it is a candidate. Raises RunError.
    """
    numeric = {name: series for name, series in found.items() if any(map(is_number, series.cells))}
    if not numeric:
        what = f"has no numbers in the states of {', '.join(found) or 'any entity'}"
        raise RunError(what, findings.where, "export the history of a sensor that measures, such as a plug's power")
    named = [_named(channel, found, numeric, findings.where) for channel in channels]
    if channels and all(named):
        chosen = [_only(channel, names, numeric, findings) for channel, names in zip(channels, named, strict=True)]
        for channel, name in zip(channels, chosen, strict=True):
            others = [series for series in found.values() if series.name not in chosen]
            if found[name].is_state and _is_guess(channel, name, others):
                what = f"has sensors of several devices, and {name} is taken as the channel {channel!r}"
                findings.note(f"{what}; {_how_to_choose(name)}")
        return {name: numeric[name] for name in chosen}
    states = [name for name, series in numeric.items() if series.is_state]
    names = _with_readings(states or list(numeric), numeric, findings)
    if channels and not len(names) == len(channels) == 1:
        missing = channels[named.index([])]
        example = next((name for name in numeric if missing in name), names[0])
        what = f"has no sensor {missing!r}, but {', '.join(numeric)}"
        raise RunError(what, findings.where, _how_to_choose(example))
    return {name: numeric[name] for name in names}


def _how_to_choose(example: str) -> str:
    return f'choose by the whole id, as in fleet.traces.channels = ["{example}"]'


def _only(channel: str, names: Sequence[str], numeric: Mapping[str, _Series], findings: Findings) -> str:
    """Return the one series with readings among those that a channel may mean. Raises RunError."""
    usable = _with_readings(names, numeric, findings)
    if len(usable) > 1:
        what = f"fleet.traces.channels names {channel!r}, which may be any of {', '.join(usable)}"
        raise RunError(what, findings.where, _how_to_choose(usable[0]))
    return usable[0]


def _is_guess(channel: str, name: str, others: Sequence[_Series]) -> bool:
    """Tell whether a channel names a sensor only by its last word, while another device's might be the one meant.

    The ids of one device's sensors begin alike, and Home Assistant appends a number to an id that is already taken.
    """
    if channel.casefold() == name.casefold():
        return False
    device = name[: -len(channel)]
    return any(
        series.is_offline or series.seems_to_measure
        for series in others
        if series.is_state and (not series.name.startswith(device) or re.search(r"_\d+$", series.name))
    )


def _named(channel: str, found: Mapping[str, _Series], numeric: Mapping[str, _Series], where: str) -> list[str]:
    """List the series with numbers that a channel's name may mean; states go before attributes. Raises RunError."""
    offline = [name for name, series in found.items() if series.is_offline]
    for names in ([name for name in numeric if numeric[name].is_state], list(numeric), offline):
        matches = [column.name for column in alike(channel, [column_of(0, name) for name in names])]
        if matches and names is offline:
            raise RunError(f"{matches[0]} is unavailable throughout", where, "export days on which it has readings")
        if matches:
            return matches
    return []


def _with_readings(names: Sequence[str], numeric: Mapping[str, _Series], findings: Findings) -> list[str]:
    """Leave out the series that have only hourly means. Raises RunError if none remains."""
    hourly = [name for name in names if not numeric[name].has_readings]
    if len(hourly) == len(names):
        what = f"has only hourly means of {', '.join(hourly)}"
        raise RunError(what, findings.where, f"export more recent days; {_PURGED}")
    if hourly:
        findings.note(f"has only hourly means of {', '.join(hourly)}: left out; {_PURGED}")
    return [name for name in names if name not in hourly]


def _mark(series: _Series, is_by_program: bool) -> Mark:
    """Return the decimal mark, which a spreadsheet may have changed. Raises RunError if it cannot be told."""
    proven, either = marks(series.cells)
    if len(proven) == 1:
        return next(iter(proven))
    if not proven and (either is None or (is_by_program and "," not in either)):
        return "."
    what = f"has the numbers {' and '.join(proven.values())}" if proven else f"has the number {either}"
    fix = 'use the file as Home Assistant saved it, or set fleet.traces.decimal to "." or ","'
    raise RunError(f"{what}, so its decimal separator is unclear", series.where, fix)


def _changes(series: _Series, mark: Mark, findings: Findings) -> F64:
    """Return time, value and line of each change, [n, 3], in the order of time and without hourly means."""
    values = [number(cell, mark) for cell in series.cells]
    if words := [
        row for row, value in enumerate(values) if value is None and series.cells[row].strip() not in NO_STATE
    ]:
        example = f"{series.cells[words[0]].strip()!r} in line {series.lines[words[0]]}"
        what = f"{series.name} has no number in {counted(len(words), 'row')}, such as {example}: taken as unavailable"
        findings.note(f"{what}; if a spreadsheet changed the file, use it as Home Assistant saved it")
    order = np.argsort(series.times_s, kind="stable")
    numbers = np.array(values, np.float64)  # None becomes NaN.
    changes: F64 = np.stack([series.times_s, numbers, series.lines], axis=1)[order]
    is_mean = series.is_mean[order]
    if not is_mean.any():
        return changes
    findings.note(
        f"{counted(int(is_mean.sum()), 'row')} of {series.name} are hourly means, and are left out; {_PURGED}"
    )
    # Where means stand in for readings, the last reading must not be held across them.
    is_gap = _in_stretches(is_mean) & np.logical_or.accumulate(~is_mean)
    changes[is_gap, 1] = np.nan
    return changes[is_gap | ~is_mean]


def _seconds(cell: str, where: str) -> float:
    try:
        return datetime.fromisoformat(cell.strip()).timestamp()
    except ValueError:
        fix = "use the file as Home Assistant saved it, with times such as 2026-03-01T10:00:00.000Z"
        raise RunError(f"last_changed is {cell!r}", where, fix) from None
