"""Leave out the columns that a board cannot measure. They often tell the class within a file, but never on a board."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator, Mapping
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._new.tables.clocks import (
    ROWS_MIN,
    clock_doubt,
    is_clock,
    is_row_number,
    is_sensor_name,
    is_shuffled_clock,
)
from gossamer._new.tables.samples import Samples, listed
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
_COPY_SHARE: Final = 0.98  # A copy of the class may have a few slips.

_CLOCK: Final = "looks like a clock or a counter"
_SHUFFLED_CLOCK: Final = "looks like the clock of shuffled rows"
_ID: Final = "looks like an ID"
_OWNER: Final = "names a person or a device"
_COPY: Final = "is a copy of the class"
_CONSTANT: Final = "is constant within each class"
_HARM: Final = "or the accuracy will look better than it is"


def without_unmeasurable(samples: Samples, kept: Container[str], doubts: Mapping[str, str]) -> Samples:
    """Leave out all such columns but those `kept`, with notes that replace the reader's `doubts` about them."""
    reasons = {name: _reason(samples, place) for place, name in enumerate(samples.features)}
    reasons |= dict.fromkeys(_class_indicators(samples), _COPY)
    dropped = {name: why for name, why in reasons.items() if why and name not in kept}
    if len(dropped) == len(reasons):
        notes = [f"{name} {why}, but stays, because there are no other features" for name, why in dropped.items()]
        return replace(samples, notes=(*samples.notes, *notes))
    notes = [f"{name} {why}, and is left out; --column {quoted('+' + name)} keeps it" for name, why in dropped.items()]
    notes += _leak_notes(samples, [name for name, why in reasons.items() if not why and name not in kept])
    settled = {doubts.get(name) or doubts.get(name.removeprefix("column_")) for name in dropped}
    return replace(
        samples,
        x=samples.x[:, [name not in dropped for name in samples.features]],
        features=tuple(name for name in samples.features if name not in dropped),
        class_copies=tuple(name for name, why in dropped.items() if why in (_COPY, _CONSTANT)),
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
    if is_clock(samples, place):
        return _CLOCK
    if is_shuffled_clock(samples, place):
        return _SHUFFLED_CLOCK
    if is_whole and is_row_number(samples, place):
        return _ID
    levels = _class_levels(values, samples.y)
    if levels == len(np.unique(samples.y)):
        return _COPY
    return _CONSTANT if levels > 2 and not is_sensor_name(name) else None  # Two levels may be those of a switch.


def _leak_notes(samples: Samples, names: Container[str]) -> Iterator[str]:
    """Point out those of the named features that may give the class away, but may also be real."""
    constant = []
    for column, name in enumerate(samples.features):
        if name not in names:
            continue
        if _class_levels(samples.x[:, column], samples.y) > 1:
            constant.append(name)
        elif doubt := clock_doubt(samples, column):
            yield f"{name} {doubt}; if it is a time or a counter, add --column {quoted('-' + name)}, {_HARM}"
    if constant:
        subject = constant[0] if len(constant) == 1 else f"each of {listed(constant)}"
        option = quoted("-" + constant[0]) if len(constant) == 1 else "-NAME"
        yield f"{subject} {_CONSTANT}; if no board measures it, add --column {option}, {_HARM}"


def _class_levels(values: NDArray[np.float32], y: NDArray[np.uint8]) -> int:
    """Count the distinct values of a column that is constant within each class. Return 0 for any other column."""
    held, numbers = np.unique(values, return_inverse=True)
    classes = np.unique(y)
    if len(values) < max(ROWS_MIN, 2 * len(classes)) or len(held) > 2 * len(classes):
        return 0
    counts = np.array([np.bincount(numbers[y == label], minlength=len(held)) for label in classes])
    is_constant = (counts.max(axis=1) >= _COPY_SHARE * counts.sum(axis=1)).all()
    return len(set(counts.argmax(axis=1))) if is_constant else 0


def _class_indicators(samples: Samples) -> list[str]:
    """Name the columns that are 1 in one class and 0 in all others, if they spell out the class together."""
    found = {}
    for name, values in zip(samples.features, samples.x.T, strict=True):
        label = samples.y[values.argmax()]
        if np.array_equal(values, samples.y == label):
            found[name] = label
    is_complete = len(set(found.values())) >= len(np.unique(samples.y)) - 1
    return list(found) if is_complete and len(samples.y) >= ROWS_MIN else []
