"""Open a recording as a table, whatever its format."""

from __future__ import annotations

from collections.abc import Container, Iterator
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.fleet.traces.history import open_history
from gossamer.fleet.traces.logs import log_table
from gossamer.models.files import (
    BLOCK_ROWS,
    Block,
    Findings,
    Table,
    find_sheet,
    find_text,
    open_unpacked,
    parquet_table,
    read_export,
    sheet_table,
)
from gossamer.util.files import split_name

TABLES: Final = (".csv", ".tsv", ".parquet")
CAPTURES: Final = (".txt", ".log")
IMPORTED: Final = (
    "# Written by `gossamer fleet traces`: in counts and at the fleet's rate, so [fleet.traces] does not apply.\n"
)


def is_imported(path: Path) -> bool:
    """Tell whether a file is a table that `fleet traces` wrote."""
    try:
        with path.open("rb") as stream:
            return stream.readline(len(IMPORTED) + 1).rstrip() == IMPORTED.rstrip().encode()
    except OSError:
        return False  # reading it as a table gives the message


def open_table(path: Path, wanted: frozenset[str], findings: Findings, classes: Container[str] = ()) -> Table:
    """Open a file; `wanted` are names that mark a header. Raises RunError, UnreadableError, and what reading raises."""
    kind = split_name(path)[1]
    if kind == ".parquet":
        return parquet_table(path, findings)
    if kind == ".json":
        return _edge_impulse(path)
    text = find_text(lambda: open_unpacked(path), findings)
    if export := open_history(text, findings):
        return export
    if log := log_table(text, wanted, findings, kind in CAPTURES):
        return log
    sheet = find_sheet(text, wanted)
    for note in sheet.notes:
        if sheet.header or "column names" not in note:  # loggers often write no names, and errors list the columns
            findings.note(note)
    return sheet_table(sheet, findings, classes)


def _edge_impulse(path: Path) -> Table:
    """Open a JSON file with `payload.interval_ms`, `payload.sensors` and `payload.values`."""
    names, units, values, interval_ms = read_export(path, is_json=True)
    times_us = np.arange(len(values), dtype=np.float64) * (1000 * interval_ms)

    def blocks() -> Iterator[Block]:
        for first in range(0, len(values), BLOCK_ROWS):
            own = slice(first, first + BLOCK_ROWS)
            yield Block(range(1, len(values) + 1)[own], [times_us[own], *values[own].T])

    return Table(("time", *names), blocks, units=("us", *units))
