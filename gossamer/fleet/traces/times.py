"""Read the time column of a recording as milliseconds since its first row."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.traces.cells import Page
from gossamer.fleet.traces.columns import Column
from gossamer.fleet.traces.rows import MS_MAX
from gossamer.models.files import (
    MS_PER,
    Findings,
    Table,
    day_order,
    is_ambiguous,
    is_number,
    seconds_of_day,
    unix_time,
)

_DAY_S: Final = 86_400
_RATIO_MAX: Final = 8  # between the fleet's rate and a file's, for a unit to be inferred; units are 1,000 apart
_FORMS: Final = "write a number, or a time such as 2026-03-01T10:00:00.010 or 10:00:00.010"


@dataclass(frozen=True)
class Dates:
    """Hold the column of dates beside the time, if there is one, and how a date such as 01/02/2026 is read."""

    column: Column | None
    is_day_first: bool

    @classmethod
    def of(cls, table: Table, head: Page, time: Column, date: Column | None, findings: Findings) -> Dates:
        """Find the order of day and month, which may take all rows of the table."""
        place = (date or time).place
        if not is_ambiguous(str(head.block.columns[place][0])):
            return cls(date, is_day_first=True)
        is_day_first, is_guess = day_order(str(cell) for block in table.blocks() for cell in block.columns[place])
        if is_guess:
            order = "day before the month" if is_day_first else "month before the day"
            findings.note(f"its dates are read with the {order}; if that is wrong, write them as 2026-03-01")
        return cls(date, is_day_first)


class Clock:
    """Convert a time column block by block. `is_inferred` tells that neither the file nor the fleet states `unit`."""

    def __init__(
        self, column: Column, head: Page, unit: str | None, rate_hz: int | None, dates: Dates | None = None
    ) -> None:
        """Find out from the first rows how the column is written. Raises RunError."""
        self._dates = dates or Dates(None, is_day_first=True)
        cells = head.block.columns[column.place]
        self._column = column
        self._is_text = not isinstance(cells, np.ndarray) and not any(map(is_number, cells[:20]))
        self._day_s, self._of_day_s = 0.0, 0.0
        times = self._values(head)
        self._day_s, self._of_day_s = 0.0, 0.0
        self.first = self._last = float(times[0])
        stated = "s" if self._is_text else unit or column.time_unit
        self.is_inferred = stated is None
        self.unit = stated or _infer_unit(times, rate_hz, column.name, head.where)

    def read(self, page: Page) -> NDArray[np.float64]:
        """Return the times of the next block. Raises RunError."""
        times, name = self._values(page), str(self._column)
        back = np.diff(times, prepend=self._last) < 0
        if back.any():
            fix = "times must increase: sort the rows, or start a new file where the clock was reset"
            raise page.wrong(int(back.argmax()), f"{name} is less than in the line above", fix)
        self._last = float(times[-1])
        ms = (times - self.first) * MS_PER[self.unit]
        if ms[-1] > MS_MAX:
            fix = "a trace lasts 49 days at most, so split the file"
            if not self._is_text:
                fix += f"; if the unit is not {self.unit}, set fleet.traces.time_unit"
            raise page.wrong(int((ms > MS_MAX).argmax()), f"{name} is {ms[-1] / 1000 / _DAY_S:,.0f} days on", fix)
        return ms

    def _values(self, page: Page) -> NDArray[np.float64]:
        if self._is_text:
            cells = page.block.columns[self._column.place]
            if (date := self._dates.column) is None:
                times = np.array([self._seconds(str(cell)) for cell in cells])
            else:
                times = self._midnights(page, date) + np.array([seconds_of_day(str(cell)) for cell in cells])
        else:
            times = page.numbers(self._column, _FORMS)
        if not np.isfinite(times).all():
            row = int(np.isfinite(times).argmin())
            cell = str(page.block.columns[self._column.place][row]).strip()
            raise page.wrong(row, f"{self._column} is {cell!r}", _FORMS)
        return times

    def _midnights(self, page: Page, date: Column) -> NDArray[np.float64]:
        cells = [str(cell) for cell in page.block.columns[date.place]]
        days = {cell: unix_time(cell, self._dates.is_day_first) for cell in dict.fromkeys(cells)}
        if wrong := [cell for cell, seconds in days.items() if math.isnan(seconds)]:
            raise page.wrong(cells.index(wrong[0]), f"{date} is {wrong[0]!r}", "write a date such as 2026-03-01")
        return np.array([days[cell] for cell in cells])

    def _seconds(self, cell: str) -> float:
        """Read a date with a time, or a time of day, which may pass midnight; NaN for anything else."""
        # With a single colon, a time without a date may also be minutes and seconds.
        if cell.count(":") < 2 or math.isnan(seconds := seconds_of_day(cell)):
            return unix_time(cell, self._dates.is_day_first)
        self._day_s += _DAY_S * (seconds < self._of_day_s - _DAY_S / 2)
        self._of_day_s = seconds
        return self._day_s + seconds


def _infer_unit(times: NDArray[np.float64], rate_hz: int | None, name: str, where: str) -> str:
    """Return the only unit in which the rows come at about the fleet's rate, or else at 1 to 1,000 Hz."""
    steps = np.diff(times)
    if not (steps > 0).any():
        return "ms"  # all rows have one time, in any unit
    usual = float(np.median(steps[steps > 0]))
    step = float(steps[steps <= 2.5 * usual].clip(0).mean())  # rows may share a time
    for unit, ms in MS_PER.items():
        found_hz = 1000 / (step * ms)
        ratio_max = 1.02 if step == 1 else _RATIO_MAX  # steps of one may just count the rows
        if 1 / ratio_max <= found_hz / rate_hz <= ratio_max if rate_hz else 1 < found_hz <= 1000 and step != 1:
            return unit
    fleet = f", which gives fleet.front.rate_hz = {rate_hz} in none of the known units" if rate_hz else ""
    fix = 'set fleet.traces.time_unit to "s", "ms", "us" or "ns"; rename the column if it is a row counter'
    raise RunError(f"column {name!r} goes up by {step:.4g} per row{fleet}", where, fix)
