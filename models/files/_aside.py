"""Read the unused columns of a table that may tell how its rows are related: clocks, persons and specimens."""

from __future__ import annotations

from array import array
from collections.abc import Mapping, Sequence
from itertools import compress
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files._dates import DateColumns, is_moment, time_direction
from gossamer.models.files._meaning import headers
from gossamer.models.files._numerals import MISSING, Mark, number, numbers
from gossamer.models.files._raw import NAMELESS
from gossamer.models.files._sheet import is_numeric

_COLUMNS_MAX: Final = 8


class Aside:
    """Collect such columns in eight bytes per cell, which is less than their text takes."""

    def __init__(self, head: Mapping[str, Sequence[str]], specimen: str | None, mark: Mark, direction: int = 0) -> None:
        """Choose among the unused columns by their first cells. A `direction` of 1 says that time runs forwards."""
        dates = {name: cells for name, cells in head.items() if cells and is_moment(cells[0])}
        clock = DateColumns.among(dates)
        self._direction = direction or time_direction(clock.seconds(dates))
        # Dates are slow to parse, and only needed if the rows are not in their order. A lone `12:30` may be a duration.
        is_clock = clock.dated is not None or headers.is_time_name(clock.timed or "")
        self._clock = clock if is_clock and not self._direction else None
        self._moments = array("d")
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
        return list(dict.fromkeys([*(self._clock.names if self._clock else ()), *self._values]))

    def extend(self, cells: Mapping[str, Sequence[str]]) -> None:
        """Add rows, which are given by column."""
        if self._clock:
            self._moments.extend(self._clock.seconds(cells))
        for name, values in self._values.items():
            if values.typecode == "q":
                values.extend(0 if word.lower() in MISSING else hash(word) for word in map(str.strip, cells[name]))
            else:
                values.extend(numbers(cells[name], self._mark) or map(self._number, cells[name]))

    def keep(self, is_kept: Sequence[bool]) -> None:
        """Drop the other rows."""
        self._moments = array("d", compress(self._moments, is_kept))
        self._values = {name: array(own.typecode, compress(own, is_kept)) for name, own in self._values.items()}

    def _number(self, cell: str) -> float:
        value = number(cell, self._mark)
        return np.nan if value is None else value

    def columns(self) -> dict[str, NDArray[Any]]:
        """Return the columns as `Raw.aside` has them."""
        return {name: np.asarray(values) for name, values in self._values.items()}

    def moments(self, count: int) -> NDArray[np.float64] | None:
        """Return a number for each of so many rows that rises with its date, or None if dates do not order them."""
        if self._direction:
            return self._direction * np.arange(count, dtype=np.float64)
        found = np.asarray(self._moments)
        return found if len(np.unique(found[~np.isnan(found)])) > 1 else None


def _may_relate(name: str, cells: Sequence[str]) -> bool:
    """Tell whether a column may be a clock or name specimens. Fractions without the name of a time are readings."""
    if NAMELESS.fullmatch(name) or not any(map(str.strip, cells)):
        return False
    return (
        headers.mentions_time(name) or not is_numeric(cells) or all(cell.strip().isdecimal() for cell in cells if cell)
    )
