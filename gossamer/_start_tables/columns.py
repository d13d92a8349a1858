"""Leave out the columns that a board cannot measure. They often tell the class within a file, but never on a board."""

from __future__ import annotations

import re
from collections.abc import Container, Mapping
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._start_tables.samples import Samples
from gossamer._system import quoted

_NUMBER: Final = r"[ _.-]?(id|name|no|nr|num|number|index)\.?"
OWNER_NAME: Final = re.compile(
    rf"(user|subj(ect)?|person|participant|volunteer|speaker|patient|wearer|player|device|board|node|phone)({_NUMBER})?"
    rf"|(sensor|station|client){_NUMBER}|mac([ _]?address)?",
    re.IGNORECASE,
)
_ID_NAME: Final = re.compile(
    rf"(.*[ _])?id|(?-i:.*[a-z]I[dD])|(session|recording|trial|take|run|experiment|repetition|file)({_NUMBER})?",
    re.IGNORECASE,
)
_COUNTER_NAME: Final = re.compile(r"(.*[ _])?(index|idx|no|nr|number|counter)\.?|#|row|sample|seq", re.IGNORECASE)
_TIME_NAME: Final = re.compile(
    r"((unix|epoch|up|date)?[ _]?time(stamp)?|elapsed|millis|micros|seconds|zeit|tiempo|temps)([ _(\[].*)?"
    r"|.*[ _]timestamp|t|ts|ms|t_m?s|epoch|date",
    re.IGNORECASE,
)
_UNNAMED: Final = re.compile(r"column_\d+")
_ROWS_MIN: Final = 10  # Fewer may show any pattern by chance.
_NAMED_ONE_WAY: Final = 0.9  # A board's clock starts again with each recording.
_ONE_WAY: Final = 0.97
_EVEN_SHARE: Final = 0.8
_EVEN_TOLERANCE: Final = 0.2
_COPY_SHARE: Final = 0.98  # A copy of the class may have a few slips.
_UNIX_TIME_MIN: Final = 1e9

_CLOCK: Final = "looks like a clock or a counter"
_ID: Final = "looks like an ID"
_OWNER: Final = "names a person or a device"
_COPY: Final = "is a copy of the class"


def without_unmeasurable(samples: Samples, kept: Container[str], doubts: Mapping[str, str]) -> Samples:
    """Leave out all such columns but those `kept`, with notes that replace the reader's `doubts` about them."""
    reasons = {name: _reason(samples, place) for place, name in enumerate(samples.features)}
    reasons |= dict.fromkeys(_class_indicators(samples), _COPY)
    dropped = {name: why for name, why in reasons.items() if why and name not in kept}
    if len(dropped) == len(reasons):
        notes = [f"{name} {why}, but stays, because there are no other features" for name, why in dropped.items()]
        return replace(samples, notes=(*samples.notes, *notes))
    notes = [f"{name} {why}, and is left out; --column {quoted('+' + name)} keeps it" for name, why in dropped.items()]
    notes += [
        f"{name} never falls from one row to the next; if it is a time or a counter, add --column "
        f"{quoted('-' + name)}, or the accuracy will look better than it is"
        for place, name in enumerate(samples.features)
        if not reasons[name] and name not in kept and _rises(_steps(samples, place), 1)
    ]
    settled = {doubts.get(name) or doubts.get(name.removeprefix("column_")) for name in dropped}
    return replace(
        samples,
        x=samples.x[:, [name not in dropped for name in samples.features]],
        features=tuple(name for name in samples.features if name not in dropped),
        is_log=samples.is_log or _CLOCK in reasons.values(),
        notes=(*(note for note in samples.notes if note not in settled), *notes),
    )


def _reason(samples: Samples, place: int) -> str | None:
    """Say why a column is no feature, if it is none."""
    name, values = samples.features[place], samples.x[:, place]
    is_whole = bool((values == np.floor(values)).all())
    if is_whole and OWNER_NAME.fullmatch(name):
        return _OWNER
    if is_whole and _ID_NAME.fullmatch(name):
        return _ID
    if any(_is_clock(name, values, _steps(samples, place, by_group)) for by_group in (True, False)):
        return _CLOCK
    if is_whole and _is_row_number(samples, place):
        return _ID
    return _COPY if _is_copy(values, samples.y) else None


def _steps(samples: Samples, place: int, by_group: bool = True) -> NDArray[np.float64]:
    """Return the changes of a column from one row to the next, of its group or of all, without those that are 0."""
    rows = np.flatnonzero(~samples.is_test)
    if by_group:
        rows = rows[np.argsort(samples.groups[rows], kind="stable")]
    steps: NDArray[np.float64] = np.diff(samples.x[rows, place].astype(np.float64))
    if by_group:
        steps = steps[np.diff(samples.groups[rows]) == 0]
    return steps[np.flatnonzero(steps)]


def _rises(steps: NDArray[np.float64], share: float) -> bool:
    return len(steps) >= _ROWS_MIN and bool(np.mean(steps > 0) >= share)


def _is_clock(name: str, values: NDArray[np.float32], steps: NDArray[np.float64]) -> bool:
    """Tell a clock or a counter from a feature by which the table is sorted. That has a name, and uneven steps."""
    if _TIME_NAME.fullmatch(name):
        return bool(max(np.sum(steps > 0), np.sum(steps < 0)) >= _NAMED_ONE_WAY * len(steps))
    if values.min() >= _UNIX_TIME_MIN and (steps > 0).all():
        return True  # As a float32, such a time changes only every two minutes.
    if len(steps) < _ROWS_MIN:
        return False
    usual = np.median(steps)
    is_even = np.mean(np.abs(steps - usual) <= _EVEN_TOLERANCE * abs(usual)) >= _EVEN_SHARE
    if is_even and (_rises(steps, _NAMED_ONE_WAY) or _rises(-steps, _ONE_WAY)):
        return True
    return _rises(steps, _ONE_WAY) and bool(_UNNAMED.fullmatch(name) or _COUNTER_NAME.fullmatch(name))


def _is_row_number(samples: Samples, place: int) -> bool:
    """Tell whether a column of integers numbers the rows of each group, in any order."""
    values = samples.x[:, place]
    is_dense = place == 0 and len(values) >= _ROWS_MIN and values.min() >= 0 and values.max() <= 2 * len(values)
    if not (is_dense or _COUNTER_NAME.fullmatch(samples.features[place])):
        return False
    pairs = np.column_stack([samples.groups, values])[~samples.is_test]
    return len(np.unique(pairs, axis=0)) == len(pairs)


def _is_copy(values: NDArray[np.float32], y: NDArray[np.uint8]) -> bool:
    """Tell whether each class has one value of its own in a column."""
    held, numbers = np.unique(values, return_inverse=True)
    classes = np.unique(y)
    if len(values) < max(_ROWS_MIN, 2 * len(classes)) or not len(classes) <= len(held) <= 2 * len(classes):
        return False
    counts = np.array([np.bincount(numbers[y == label], minlength=len(held)) for label in classes])
    is_own = len(set(counts.argmax(axis=1))) == len(classes)
    return is_own and bool((counts.max(axis=1) >= _COPY_SHARE * counts.sum(axis=1)).all())


def _class_indicators(samples: Samples) -> list[str]:
    """Name the columns that are 1 in one class and 0 in all others, if they spell out the class together."""
    found = {}
    for name, values in zip(samples.features, samples.x.T, strict=True):
        label = samples.y[values.argmax()]
        if np.array_equal(values, samples.y == label):
            found[name] = label
    is_complete = len(set(found.values())) >= len(np.unique(samples.y)) - 1
    return list(found) if is_complete and len(samples.y) >= _ROWS_MIN else []
