"""Read a plain table: a .csv file whose first line names `ms`, the channels, and optionally pins, `label` and `truth`.

The first releases read only this form. They guessed nothing, so they accepted files that the detection of formats and
columns refuses. Those files must keep working (docs/fleets/traces.md).

Each of these cases gets a warning:

- Fractions are rounded if `counts_per_unit` is not set.
- Rows that cannot be resampled are used as they are.
- Channels that cannot be detected or matched, such as one called `time`, are taken in the file's order.
- A table that begins within ten minutes after `ms` = 0 keeps that pause. A later start is taken for an uptime.
- A file of another format beside it is a further trace if it can be read as one, and is skipped otherwise.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Container, Iterator
from pathlib import Path
from typing import Final

from gossamer.fleet.traces.columns import Layout, column_of
from gossamer.fleet.traces.rows import PINS
from gossamer.models.files import RaggedError, Row, Table, in_blocks

_PIN: Final = re.compile(r"gpio(\d{1,2})")


def plain_layout(path: Path) -> Layout | None:
    """Return the columns of a plain table by role; None for any other file. Of equal names, the last one counts."""
    if path.suffix != ".csv":
        return None
    try:
        columns = [column_of(place, name) for place, name in enumerate(_names(path))]
    except OSError, UnicodeDecodeError, csv.Error:
        return None
    roles = {column.name: column for column in columns if column.name in ("ms", "label", "truth")}
    pins = {int(pin[1]): column for column in columns if (pin := _PIN.fullmatch(column.name))}
    channels = tuple(column for column in columns if column.name not in roles and not _PIN.fullmatch(column.name))
    if "ms" not in roles or max(pins, default=0) >= PINS:
        return None
    return Layout(roles["ms"], channels, pins, roles.get("label"), roles.get("truth"), is_named=True)


def plain_table(path: Path, classes: Container[str]) -> Table:
    """Open a plain table. Reading its blocks raises OSError, UnicodeDecodeError, csv.Error, RaggedError."""
    names = _names(path)

    def rows() -> Iterator[Row]:
        with path.open(newline="", encoding="utf-8-sig") as file:
            reader = csv.reader(file, skipinitialspace=True)
            next(reader)
            for cells in reader:
                if (at := next((at for at, cell in enumerate(cells) if "#" in cell and cell not in classes), -1)) >= 0:
                    cells[at:] = [cells[at].partition("#")[0]]  # a comment
                if len(cells) == len(names):
                    yield reader.line_num, cells
                elif any(cells):
                    raise RaggedError(reader.line_num, len(cells), len(names))

    return Table(names, lambda: in_blocks(rows()))


def _names(path: Path) -> tuple[str, ...]:
    with path.open(newline="", encoding="utf-8-sig") as file:
        return tuple(name.strip() for name in next(csv.reader(file), []))
