"""Tell clocks and counters from sensors, whose values may also run one way for a long time."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files.meaning import headers

ROWS_MIN: Final = 10  # Fewer may show any pattern by chance.
_MOSTLY: Final = 0.9  # A board's clock starts again with each recording.
_NEARLY_ALWAYS: Final = 0.97
_EVEN_SHARE: Final = 0.8
_EVEN_TOLERANCE: Final = 0.2
_UNIX_S: Final = (1e9, 4e9)
_DATES: Final = (19000101, 20991231)
_CHANNEL: Final = re.compile(r"(?i)[a-z]{1,3}_?\d{1,3}")  # Such as A0 or ch_3.
_REPEATS_MIN: Final = 4  # Where so many repeated values are expected, a sensor has none with a chance of exp(-4).
_SERIALS_MIN: Final = 30
_ROWS_GLANCED: Final = 200
_PAUSE_STEPS: Final = 10  # A shorter delay is jitter, or a few lost readings.
_RATE_MIN_HZ: Final = 0.9  # An unknown unit is the largest one that gives more than this rate.
_UNITS_S: Final = {unit: ms / 1000 for unit, ms in headers.MS_PER.items()}


@dataclass(frozen=True, eq=False)
class Series:
    """A column of numbers. `groups` numbers the file, block or device of each row, and is -1 in test rows.

    The rows of a recording are in the order of time, whereas a table may be sorted by any sensor.
    """

    name: str
    stored: NDArray[Any]
    groups: NDArray[np.int64]
    is_recording: bool = False
    is_widened: bool = False  # Its values are float64, but no such copy is kept.

    @property
    def values(self) -> NDArray[Any]:
        """The column's numbers."""
        return self.stored.astype(np.float64, copy=False) if self.is_widened else self.stored

    def _steps(self) -> list[NDArray[np.float64]]:
        """Return the differences between consecutive rows: within each group, and over the whole table."""
        values, groups = self.values[self.groups >= 0].astype(np.float64), self.groups[self.groups >= 0]
        order = np.argsort(groups, kind="stable")
        found = np.diff(values[order])[np.diff(groups[order]) == 0], np.diff(values)
        return [steps[np.isfinite(steps)] for steps in found if len(steps)]

    def is_clock(self) -> bool:
        """Tell whether it is a clock or a counter that follows the order of the rows."""
        return any(map(self._runs_like_clock, self._steps()))

    def times(self, is_feature: bool = True) -> NDArray[np.float64] | None:
        """Return numbers that rise with the rows' time, if it is a clock. A mere counter says nothing about time.

        An even sweep needs no telling name, unless it is a feature.
        """
        is_named = headers.is_time_name(self.name) or headers.mentions_time(self.name) or self._is_vague_time()
        if not (is_feature or is_named or headers.is_bookkeeping_name(self.name)):
            is_named = np.median(np.diff(self.values)) != 1
        if self.values.min() == self.values.max():
            return None
        if self._has_dates():
            return self.values.astype(np.float64)
        if not (is_named or self.values.min() >= _UNIX_S[0]):
            return None
        is_in_order = self.is_clock()
        if is_in_order and self.values.min() < _UNIX_S[0]:  # It may start again, so the order of the rows is safer.
            steps = self._steps()[0]
            return (-1 if np.sum(steps < 0) > np.sum(steps > 0) else 1) * np.arange(len(self.values), dtype=np.float64)
        return self.values.astype(np.float64) if is_in_order or self.is_shuffled_clock() else None

    def only_rises(self) -> bool:
        """Tell whether values without a sensor's name rise in every row, as irregular serial numbers do."""
        if len(self.values) <= _SERIALS_MIN or headers.is_sensor_name(self.name) or _CHANNEL.fullmatch(self.name):
            return False
        return any((steps > 0).all() for steps in self._steps())

    def is_whole(self) -> bool:
        """Tell whether all values are integers."""
        return bool(self.values[0] == np.floor(self.values[0]) and (self.values == np.floor(self.values)).all())

    def _has_dates(self) -> bool:
        """Tell whether all values are dates such as 20260131."""
        if not _DATES[0] <= self.values[0] <= _DATES[1] or len(self.values) < ROWS_MIN:
            return False
        year, month, day = self.values // 10_000, self.values // 100 % 100, self.values % 100
        is_valid = (np.abs(year - year[0]) < 100) & (month >= 1) & (month <= 12) & (day >= 1) & (day <= 31)
        return self.is_whole() and bool(is_valid.all())

    def _is_vague_time(self) -> bool:
        return self.name.lower() == "t" or "temps" in headers.words_of(self.name)

    def _runs_like_clock(self, steps: NDArray[np.float64]) -> bool:
        """Judge by the steps. The less the name suggests a clock, the more regular they must be."""
        name = self.name
        changes = steps[steps != 0]
        if headers.is_time_name(name):
            return bool(max(np.sum(changes > 0), np.sum(changes < 0)) >= _MOSTLY * len(changes))
        if headers.is_sensor_name(name):
            return False
        if self.values.min() >= _UNIX_S[0] and (changes > 0).all():
            return True  # As a float32, such a time changes only every two minutes.
        if self.is_recording and headers.mentions_time(name):
            return _rises(changes, _MOSTLY)
        if headers.COUNTER_NAME.fullmatch(name):
            return _advances(changes)
        # From here on, steps of 0 count against a clock. Without them, any slow, rounded reading has even steps.
        if self.is_recording or name == "column_1" or self._is_vague_time():
            return _advances(steps)
        return _rises(steps, 1) and _are_even(steps)

    def is_shuffled_clock(self) -> bool:
        """Tell whether it is a clock, whatever the order of the rows."""
        is_moment = bool(headers.MOMENT_NAME.search(self.name) or self.values.min() >= _UNIX_S[0])
        return self._has_dates() or (headers.is_time_name(self.name) and (is_moment or self._is_evenly_spaced()))

    def is_other_time(self) -> bool:
        """Tell whether it is the time from one reading to the next, or a clock whose rows arrived out of order."""
        if not (headers.is_time_name(self.name) or {"time", "dt"} & set(headers.words_of(self.name))):
            return False
        strides = np.diff(self.values[::ROWS_MIN])[np.diff(self.groups[::ROWS_MIN]) == 0]
        return _are_even(self.values, _NEARLY_ALWAYS) or _rises(strides, _NEARLY_ALWAYS)

    def is_row_number(self, is_first: bool) -> bool:
        """Tell whether its integers number the rows of each group, in any order."""
        values, groups = self.values[self.groups >= 0].astype(np.float64), self.groups[self.groups >= 0]
        if headers.is_sensor_name(self.name) or len(values) < ROWS_MIN:
            return False
        start = values[:_ROWS_GLANCED][groups[:_ROWS_GLANCED] == groups[0]]
        if len(np.unique(start)) < len(start):  # This spares most sensors the sorting.
            return False
        order = np.lexsort([values, groups])
        gaps = np.diff(values[order])[np.diff(groups[order]) == 0]
        if not len(gaps) or not gaps.all():
            return False
        # Random readings from a range of r values would repeat in about n (n - 1) / 2r pairs of a group's n rows.
        sizes = np.bincount(groups)
        is_dense = is_first and values.min() >= 0 and values.max() <= 2 * len(values)
        if is_dense or headers.COUNTER_NAME.fullmatch(self.name):
            if np.sum(sizes * (sizes - 1) / 2) / (np.ptp(values) + 1) >= _REPEATS_MIN:
                return True
        # Serial numbers come in series, which may lie far apart. Readings that are as close would repeat.
        return bool(np.median(gaps) == 1 and len(gaps) >= _SERIALS_MIN)

    def doubt(self) -> str | None:
        """Say what a column that stays a feature has in common with a clock, if anything."""
        changes = [steps[steps != 0] for steps in self._steps()]
        if any(_rises(steps, 1) for steps in changes):
            return "never falls from one row to the next"
        if any(_rises(steps, _MOSTLY) or _rises(-steps, _NEARLY_ALWAYS) for steps in changes):
            return "nearly always changes in one direction"
        if headers.is_time_name(self.name):
            return "is named like a time"
        if self.values.min() >= _UNIX_S[0]:
            return "is as large as a Unix time"
        return "has evenly spaced values" if self._is_evenly_spaced() else None

    def _is_evenly_spaced(self) -> bool:
        gaps = np.diff(np.sort(self.values).astype(np.float64))
        return _rises(gaps, _MOSTLY) and _are_even(gaps)


def counts_rows(values: NDArray[Any]) -> bool:
    """Tell whether a column holds consecutive integers."""
    is_whole = len(values) >= ROWS_MIN and values[0] == np.floor(values[0])
    return bool(is_whole and (np.diff(values.astype(np.float64)) == 1).all())


def _advances(steps: NDArray[np.float64]) -> bool:
    """Tell whether steps nearly always rise. Even ones may restart more often, or run backwards."""
    is_one_way = _rises(steps, _MOSTLY) or _rises(-steps, _NEARLY_ALWAYS)
    return _rises(steps, _NEARLY_ALWAYS) or (is_one_way and _are_even(steps))


def _rises(steps: NDArray[np.float64], share: float) -> bool:
    return len(steps) >= ROWS_MIN and bool(np.mean(steps > 0) >= share)


def _are_even(steps: NDArray[np.float64], share: float = _EVEN_SHARE) -> bool:
    usual = np.median(steps)
    return bool(np.mean(np.abs(steps - usual) <= _EVEN_TOLERANCE * abs(usual)) >= share)


@dataclass(frozen=True, eq=False)
class Timing:
    """`breaks` [n - 1] marks the steps at which a clock pauses or starts again."""

    breaks: NDArray[np.bool_]
    rate_hz: float | None = None
    is_stated: bool = False


def read_clock(name: str, times: NDArray[np.float64]) -> Timing:
    """Interpret a column. Several readings may share a time, as they do when they arrive in packets."""
    steps = np.diff(times)
    if not (steps > 0).any():
        return Timing(np.zeros(len(steps), np.bool_))
    breaks = (steps < 0) | (steps > _PAUSE_STEPS * np.quantile(steps[steps > 0], 0.9, method="lower"))
    step = float(np.nanmean(steps[~breaks]))
    as_unix = (unit for unit, unit_s in _UNITS_S.items() if _UNIX_S[0] < np.nanmedian(times) * unit_s < _UNIX_S[1])
    if unit := headers.time_unit(name) or next(as_unix, None):
        return Timing(breaks, 1 / (step * (_UNITS_S | {"min": 60, "h": 3600})[unit]), is_stated=True)
    if step == 1:  # The column may only count the rows.
        return Timing(breaks)
    rates = (1 / (step * unit_s) for unit_s in _UNITS_S.values())
    return Timing(breaks, next((rate for rate in rates if rate > _RATE_MIN_HZ), None))
