"""Look at the columns of a table before it is read."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.models.files.bytes import open_unpacked
from gossamer.models.files.csv import READ_ERRORS, first_sheet, open_sheet
from gossamer.models.files.findings import Findings
from gossamer.models.files.numerals import MISSING
from gossamer.models.files.parquet import parquet_table
from gossamer.models.files.sheet import LOOKED_AT
from gossamer.models.files.text import find_text

_FILLED_MIN: Final = 0.05  # A column with a smaller share of values counts as empty.


def first_columns(path: Path, asked: str | None = None) -> list[tuple[str, list[str]]]:
    """Return the name and the first cells of every column, with or without a name. Return nothing if that fails.

    As in reading, the column that is `asked` for helps to find the header.
    """
    with suppress(*READ_ERRORS):
        if path.suffix.lower() == ".parquet":
            table = parquet_table(path, Findings(str(path)))
            for block in table.blocks():
                cells = ([str(cell) for cell in column[:LOOKED_AT]] for column in block.columns)
                return list(zip(table.names, cells, strict=True))
        elif sheet := first_sheet(path, frozenset([asked.casefold()] if asked else ())):
            return [(name, sheet.head[name] if name else []) for name in sheet.names if sheet.head]
    return []


def is_empty(cells: Sequence[str]) -> bool:
    """Tell whether hardly any cell has a value."""
    return sum(cell.strip().lower() not in MISSING for cell in cells) <= _FILLED_MIN * len(cells)


def later_cells(path: Path, names: Sequence[str]) -> dict[str, list[str]]:
    """Return the first values of those of some columns that are not empty, judged on the whole text file."""
    found: dict[str, list[str]] = {name: [] for name in names}
    counts: Counter[str] = Counter()
    rows = 0
    with suppress(*READ_ERRORS):
        if names:
            sheet = open_sheet(find_text(lambda: open_unpacked(path), Findings(str(path))))[0]
            places = {name: place for place, name in enumerate(sheet.names) if name in found}
            for _, cells in sheet.rows():
                rows += 1
                for name, place in places.items():
                    if place < len(cells) and cells[place].strip().lower() not in MISSING:
                        counts[name] += 1
                        found[name] += [cells[place]] * (counts[name] <= LOOKED_AT)
    return {name: cells for name, cells in found.items() if counts[name] > _FILLED_MIN * rows}
