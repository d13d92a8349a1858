"""Find features that would tell a model the answer: row numbers, ids, the label itself under another name."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files._findings import Findings
from gossamer.models.files._raw import Raw, bare

_ROWS_MIN: Final = 10  # fewer may count by chance
_COUNTER: Final = "is a row counter"
_ID: Final = "looks like an ID or a time"
_TIME: Final = re.compile(
    r"(?:unix|epoch|up)?[ _]?time(?:stamp)?(?:[ _(\[].*)?|date|ms|millis|seconds|epoch|ts", re.IGNORECASE
)


def without_counts(raw: Raw, findings: Findings) -> Raw:
    """Leave out the columns that only count rows: a file is often sorted by class.

    Those that the user named stay, with a warning.
    """
    counts = [place for place in range(raw.x.shape[1]) if len(raw.x) >= _ROWS_MIN and _counts(raw.x[:, place])]
    counts = [place for place in counts if not findings.choices.get(bare(raw.columns[place]))]
    if not counts or len(counts) == raw.x.shape[1]:
        return raw
    for place in counts:
        if raw.guessed:
            findings.note(f"{raw.columns[place]} is a row counter and was skipped{findings.remedies.to_keep_column}")
        else:
            findings.note(f"{raw.columns[place]} is a row counter, so a model may learn the file's order from it")
    if not raw.guessed:
        return raw
    return _without(raw, counts, _COUNTER)


def without_ids(raw: Raw, inputs: int, findings: Findings) -> Raw:
    """Leave out the columns that look like an ID or a time, if the model has inputs for exactly the others."""
    if len(raw.x) < _ROWS_MIN or raw.x.shape[1] <= inputs:
        return raw
    counts = [place for place in range(raw.x.shape[1]) if _counts(raw.x[:, place])]  # `without_counts` takes these.
    ids = [
        place
        for place in range(raw.x.shape[1])
        if place not in counts and (_is_id(raw.x[:, place], raw.file_numbers) or is_clock(raw, place))
    ]
    if raw.x.shape[1] - len(counts) - len(ids) != inputs:
        return raw
    for place in ids:
        findings.note(f"{raw.columns[place]} looks like an ID or a time, and the model has no input for it: left out")
    return _without(raw, ids, _ID)


def refuse_guessed_columns(raw: Raw, findings: Findings) -> None:
    """Refuse the columns that were left out for their values, because one private row can change that choice."""
    for name, why in raw.left:
        if why in (_COUNTER, _ID):
            what = f"column {name!r} {why}, but a private run must not choose its features by their values"
            findings.say(what, "name the features in data.features, or remove the column")


def is_clock(raw: Raw, place: int) -> bool:
    """Tell whether a feature is named like a time, and never falls within a file."""
    if not _TIME.fullmatch(bare(raw.columns[place])):
        return False
    steps = np.diff(raw.x[:, place].astype(np.float64))[np.diff(raw.file_numbers) == 0]
    return bool((steps >= 0).all() and steps.any())


def _is_id(values: NDArray[Any], files: NDArray[np.int64]) -> bool:
    """Tell whether a column has a different integer in every row of a file."""
    if (
        values[0] != np.floor(values[0])
        or (values != np.floor(values)).any()
        or len(values) < _ROWS_MIN * (files[-1] + 1)
    ):
        return False
    return all(len(np.unique(own)) == len(own) for own in np.split(values, np.flatnonzero(np.diff(files)) + 1))


def _without(raw: Raw, places: list[int], why: str) -> Raw:
    kept = [place for place in range(raw.x.shape[1]) if place not in places]
    left = tuple((bare(raw.columns[place]), why) for place in places)
    return replace(raw, x=raw.x[:, kept], columns=[raw.columns[place] for place in kept], left=(*raw.left, *left))


def warn_of_answers(raw: Raw, x: NDArray[Any], y: NDArray[np.uint8] | None, findings: Findings) -> None:
    """Note the columns that look like an id, and those that hold the class `y`, if the task has classes."""
    if len(x) < _ROWS_MIN:
        return
    for place, name in enumerate(raw.columns):
        values = x[:, place]
        if _is_id(values, raw.file_numbers) and not _counts(values):
            note = f"{name} has a different integer in every row; if it is an ID, leave it out"
            findings.note(note)
            findings.doubts[bare(name)] = note
        if y is None or (values[0] != np.floor(values[0]) and values[-1] != np.floor(values[-1])):
            continue  # most columns of fractions, at no cost
        held, numbers = np.unique(values, return_inverse=True)
        pairs = len(np.unique(numbers.astype(np.int64) * 256 + y))
        if 1 < len(held) == len(np.unique(y)) == pairs:
            note = f"{name} determines the label of every row; if it is derived from the label, leave it out"
            findings.note(note)
            findings.doubts[bare(name)] = note


def _counts(values: NDArray[Any]) -> bool:
    return bool(values[0] == np.floor(values[0]) and (np.diff(values.astype(np.float64)) == 1).all())
