"""Tell clocks and counters from sensors, whose values may also run one way for a long time.

A column that could be either stays a feature, and gets a note.
"""

from __future__ import annotations

import re
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._new.tables.samples import Samples

ROWS_MIN: Final = 10  # Fewer may show any pattern by chance.

_COUNTER_NAME: Final = re.compile(
    r"(.*[ _])?(index|idx|no|nr|number|counter)\.?|#|row|sample|seq(uence)?|frame|packet|ticks?", re.IGNORECASE
)
_TIME_NAME: Final = re.compile(
    r"(?!.*flight)((unix|epoch|up|date)?[ _]?time(stamp)?|elapsed|millis|micros|seconds|zeit|tiempo)([ _(\[].*)?"
    r"|.*[ _]timestamp|ts|ms|t_m?s|epoch|date",
    re.IGNORECASE,
)
_MOMENT_NAME: Final = re.compile(r"stamp|unix|epoch|date|uptime", re.IGNORECASE)  # Other times may be durations.
_TIME_OR_TEMPERATURE: Final = re.compile(r"t|temps([ _(\[].*)?", re.IGNORECASE)
_SENSOR_WORD: Final = re.compile(
    r"temp(erat.*)?|celsius|fahrenheit|heat|hum(id.*)?|moist(ure)?|soil|pressure|h?pa|alt(itude)?|lux|light|uv|gas|ppm"
    r"|volt(s|age)?|m?v|v?batt?(ery)?|current|adc|pot|angle|deg(rees)?|servo|pan|tilt|heading|compass|yaw|pitch|roll"
    r"|pos(ition)?|dist(ance)?|[cm]m|level|depth|height|weight|kg|force|speed|rpm|pct|percent"
)
_MOSTLY: Final = 0.9  # A board's clock starts again with each recording.
_NEARLY_ALWAYS: Final = 0.97
_EVEN_SHARE: Final = 0.8
_EVEN_TOLERANCE: Final = 0.2
_UNIX_TIME_MIN: Final = 1e9
_REPEATS_MIN: Final = 4  # Where so many repeated values are expected, a sensor has none with a chance of exp(-4).

_Steps = NDArray[np.float64]


def is_sensor_name(name: str) -> bool:
    """Tell whether a name has a word for a measured quantity or its unit, as `soilMoisture` and `range_cm` do."""
    words = [word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+", name)]
    return any(map(_SENSOR_WORD.fullmatch, words)) and not {"time", "timestamp", "id"}.intersection(words)


def is_clock(samples: Samples, column: int) -> bool:
    """Tell whether a column is a clock or a counter that follows the order of the rows."""
    name = samples.features[column]
    return any(_runs_like_clock(name, samples.x[:, column], steps) for steps in _steps(samples, column))


def is_shuffled_clock(samples: Samples, column: int) -> bool:
    """Tell whether a column is a clock, whatever the order of the rows."""
    name = samples.features[column]
    values = samples.x[:, column]
    if not _TIME_NAME.fullmatch(name):
        return False
    return bool(_MOMENT_NAME.search(name) or values.min() >= _UNIX_TIME_MIN or _is_evenly_spaced(values))


def is_row_number(samples: Samples, column: int) -> bool:
    """Tell whether a column of integers numbers the rows of each group, in any order."""
    name = samples.features[column]
    values = samples.x[:, column].astype(np.float64)
    is_dense = column == 0 and len(values) >= ROWS_MIN and values.min() >= 0 and values.max() <= 2 * len(values)
    if is_sensor_name(name) or not (is_dense or _COUNTER_NAME.fullmatch(name)):
        return False
    # Random readings from a range of r values would repeat in about n (n - 1) / 2r pairs of a group's n rows.
    sizes = np.bincount(samples.groups[~samples.is_test])
    expected_repeats = np.sum(sizes * (sizes - 1) / 2) / (np.ptp(values) + 1)
    pairs = np.column_stack([samples.groups, values])[~samples.is_test]
    return bool(expected_repeats >= _REPEATS_MIN) and len(np.unique(pairs, axis=0)) == len(pairs)


def clock_doubt(samples: Samples, column: int) -> str | None:
    """Say what a remaining feature has in common with a clock, if anything."""
    name = samples.features[column]
    values = samples.x[:, column]
    changes = [steps[steps != 0] for steps in _steps(samples, column)]
    if any(_rises(steps, 1) for steps in changes):
        return "never falls from one row to the next"
    if is_sensor_name(name):
        return None
    if any(_rises(steps, _MOSTLY) or _rises(-steps, _NEARLY_ALWAYS) for steps in changes):
        return "nearly always changes in one direction"
    if _TIME_NAME.fullmatch(name):
        return "is named like a time"
    if values.min() >= _UNIX_TIME_MIN:
        return "is as large as a Unix time"
    return "has evenly spaced values" if _is_evenly_spaced(values) else None


def _runs_like_clock(name: str, values: NDArray[np.float32], steps: _Steps) -> bool:
    """Judge a column by its steps. The less its name suggests a clock, the more regular they must be."""
    changes = steps[steps != 0]
    if _TIME_NAME.fullmatch(name):
        return bool(max(np.sum(changes > 0), np.sum(changes < 0)) >= _MOSTLY * len(changes))
    if is_sensor_name(name):
        return False
    if values.min() >= _UNIX_TIME_MIN and (changes > 0).all():
        return True  # As a float32, such a time changes only every two minutes.
    if _COUNTER_NAME.fullmatch(name):
        return _advances(changes)
    # From here on, steps of 0 count against a clock. Without them, any slow, rounded reading has even steps.
    if name == "column_1" or _TIME_OR_TEMPERATURE.fullmatch(name):
        return _advances(steps)
    return _rises(steps, 1) and _are_even(steps)


def _steps(samples: Samples, column: int) -> tuple[_Steps, _Steps]:
    """Return a column's differences between consecutive rows: within each group, and over the whole table."""
    values = samples.x[~samples.is_test, column].astype(np.float64)
    groups = samples.groups[~samples.is_test]
    order = np.argsort(groups, kind="stable")
    return np.diff(values[order])[np.diff(groups[order]) == 0], np.diff(values)


def _advances(steps: _Steps) -> bool:
    """Tell whether steps nearly always rise. Even ones may restart more often, or run backwards."""
    if _rises(steps, _NEARLY_ALWAYS):
        return True
    return (_rises(steps, _MOSTLY) or _rises(-steps, _NEARLY_ALWAYS)) and _are_even(steps)


def _rises(steps: _Steps, share: float) -> bool:
    return len(steps) >= ROWS_MIN and bool(np.mean(steps > 0) >= share)


def _are_even(steps: _Steps) -> bool:
    usual = np.median(steps)
    return bool(np.mean(np.abs(steps - usual) <= _EVEN_TOLERANCE * abs(usual)) >= _EVEN_SHARE)


def _is_evenly_spaced(values: NDArray[np.float32]) -> bool:
    gaps = np.diff(np.sort(values).astype(np.float64))
    return _rises(gaps, _MOSTLY) and _are_even(gaps)
