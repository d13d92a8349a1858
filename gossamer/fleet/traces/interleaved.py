"""Notice a table in which several sensors take turns, and keep the rows of one of them."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import compress
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.traces.cells import Page
from gossamer.fleet.traces.columns import Column, Layout, column_of, named_column
from gossamer.models.files import Block, Cells, Findings, Table

_SENSOR_WORDS: Final = frozenset({"sensor", "sensorid", "device", "deviceid", "imu", "node", "mac", "address"})
_NAMING_WORDS: Final = frozenset({"id", "name", "type", "kind", "number", "no", "index"})
_SENSORS_MAX: Final = 16
_TURNS_MIN: Final = 4  # Each value of the column comes back about this often, or more.
_TURN_ROWS_MAX: Final = 64  # A column that changes more rarely is likelier to name a state of the machine.
_JUMP: Final = 5  # From one sensor to another, readings jump this many times as far as within one.


def select_rows(table: Table, wanted: Mapping[str, str | int], where: str) -> Table:
    """Return a table with only the rows that have the wanted values. Raises RunError, also while it is read."""
    values = {named_column(name, _columns(table), "rows", where): str(value) for name, value in wanted.items()}

    def blocks() -> Iterator[Block]:
        is_empty = True
        seen = ""
        for block in table.blocks():
            keep = np.logical_and.reduce([_equal(block.columns[one.place], value) for one, value in values.items()])
            seen = seen or "; ".join(f"{one} has {_listed(_texts(block.columns[one.place]))}" for one in values)
            if keep.any():
                is_empty = False
                yield Block(list(compress(block.lines, keep)), [_kept(cells, keep) for cells in block.columns])
        if is_empty and seen:
            raise RunError("has no row that fleet.traces.rows selects", where, f"choose among its values: {seen}")

    return replace(table, blocks=blocks)


def check_one_sensor(table: Table, head: Page, layout: Layout, findings: Findings) -> None:
    """Raise RunError if a spare column names sensors that take turns, and warn if the readings only suggest that."""
    used = (layout.time, layout.label, layout.truth, *layout.channels, *layout.pins.values())
    places = {column.place for column in used if column}
    for column in _columns(table):
        if column.place in places:
            continue
        texts = _texts(head.block.columns[column.place])
        named = texts[texts != ""]
        values = np.unique(named)
        turns = int((named[1:] != named[:-1]).sum())
        if not 2 <= len(values) <= _SENSORS_MAX or turns < _TURNS_MIN * len(values):
            continue
        what = f"the rows of several sensors, as column {column.name!r} alternates between {_listed(named)}"
        choice = " = ".join(json.dumps(text, ensure_ascii=False) for text in (column.name, str(values[0])))
        fix = f"choose one, such as fleet.traces.rows = {{ {choice} }}"
        words = set(column.words) - _NAMING_WORDS
        if words and words <= _SENSOR_WORDS:
            raise RunError(f"mixes {what}", findings.where, fix)
        if turns * _TURN_ROWS_MAX >= len(texts) and any(_jumps(head.numbers(one), texts) for one in layout.channels):
            findings.note(f"seems to mix {what}; {fix}")


def _jumps(readings: NDArray[np.float64], sensors: NDArray[np.str_]) -> bool:
    """Tell whether readings differ far more between sensors than between successive rows of the same one."""
    sensors = sensors[np.isfinite(readings)]
    readings = readings[np.isfinite(readings)]
    between = np.diff(readings)[sensors[1:] != sensors[:-1]]
    if len(between) <= _SENSORS_MAX:
        return False
    within = np.concatenate([np.diff(readings[sensors == sensor]) for sensor in np.unique(sensors)])
    return bool(np.median(np.abs(between)) > _JUMP * np.abs(within).mean())


def _columns(table: Table) -> list[Column]:
    return [column_of(place, name) for place, name in enumerate(table.names)]


def _texts(cells: Cells) -> NDArray[np.str_]:
    if isinstance(cells, np.ndarray):
        return np.where(np.isnan(cells), "", np.char.mod("%.15g", cells))
    return np.char.strip(np.array(cells, np.str_))


def _equal(cells: Cells, value: str) -> NDArray[np.bool_]:
    if isinstance(cells, np.ndarray) and value.isdecimal():
        return np.asarray(cells == int(value))
    return np.asarray(_texts(cells) == value)


def _kept(cells: Cells, keep: NDArray[np.bool_]) -> Cells:
    return cells[keep] if isinstance(cells, np.ndarray) else list(compress(cells, keep))


def _listed(texts: NDArray[np.str_]) -> str:
    return ", ".join(np.unique(texts)[:_SENSORS_MAX])
