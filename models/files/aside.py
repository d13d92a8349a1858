"""Read the unused columns of a table that may tell how its rows are related: clocks, persons and specimens."""

from __future__ import annotations

from array import array
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import numpy as np

from gossamer.models.files.date_columns import DateColumns
from gossamer.models.files.dates import is_moment
from gossamer.models.files.meaning import headers
from gossamer.models.files.numerals import MISSING, Mark, number, numbers
from gossamer.models.files.raw import NAMELESS, Raw
from gossamer.models.files.sheet import is_numeric

_COLUMNS_MAX: Final = 8


class Aside:
    """Collect such columns in less memory than their cells take."""

    def __init__(self, head: Mapping[str, Sequence[str]], specimen: str | None, mark: Mark) -> None:
        """Choose among the unused columns by their first cells."""
        dates = {name: cells for name, cells in head.items() if cells and is_moment(cells[0])}
        self._dates = DateColumns(dates)
        self._mark: Mark = mark
        others = [name for name, cells in head.items() if name not in dates and _may_relate(name, cells)]
        others.sort(key=lambda name: not headers.is_bookkeeping_name(name))
        self._values: dict[str, array[Any]] = {
            name: array("d" if is_numeric(head[name]) and name != specimen else "q")
            for name in (*others[:_COLUMNS_MAX], *([specimen] if specimen else ()))
        }

    @property
    def names(self) -> list[str]:
        """Return the columns that `extend` needs."""
        return list(dict.fromkeys([*self._dates.names, *self._values]))

    def extend(self, cells: Mapping[str, Sequence[str]]) -> None:
        """Add rows, which are given by column."""
        self._dates.extend(cells)
        for name, values in self._values.items():
            if values.typecode == "q":
                values.extend(0 if word.lower() in MISSING else hash(word) for word in map(str.strip, cells[name]))
            else:
                values.extend(numbers(cells[name], self._mark) or map(self._number, cells[name]))

    def _number(self, cell: str) -> float:
        value = number(cell, self._mark)
        return np.nan if value is None else value

    def added_to(self, raw: Raw, is_kept: Sequence[bool] | None = None) -> Raw:
        """Give the samples their `aside` and their `moments`. `is_kept` marks the rows that became samples."""
        rows = slice(None) if is_kept is None else np.array(is_kept)
        moments = self._dates.moments()
        aside = {name: np.asarray(values)[rows] for name, values in self._values.items()}
        return replace(raw, aside=aside, moments=None if moments is None else moments[rows])


def _may_relate(name: str, cells: Sequence[str]) -> bool:
    """Tell whether a column may be a clock or name specimens. Fractions without the name of a time are readings."""
    if NAMELESS.fullmatch(name) or not any(map(str.strip, cells)):
        return False
    return (
        headers.mentions_time(name) or not is_numeric(cells) or all(cell.strip().isdecimal() for cell in cells if cell)
    )
