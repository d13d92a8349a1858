"""Find features that would tell a model the answer: row numbers, ids, the label itself under another name."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files._findings import Findings, LeftOut
from gossamer.models.files._meaning.clocks import ROWS_MIN, Series, counts_rows
from gossamer.models.files._meaning.roles import CLOCK
from gossamer.models.files._raw import Raw, bare

_COUNTER: Final = "is a row counter"
_ID: Final = "looks like an ID or a time"
# Stored runs and fleets chose their features and test rows by exactly these names of clocks, so they are tried first.
_STORED_NAMES: Final = re.compile(r"(?i)(unix|epoch|up)?[ _]?time(stamp)?([ _(\[].*)?|date|ms|millis|seconds|epoch|ts")


def without_counts(raw: Raw, findings: Findings) -> Raw:
    """Leave out the columns that only count rows: a file is often sorted by class.

    Those that the user named stay, with a warning.
    """
    counts = [place for place in range(raw.x.shape[1]) if counts_rows(raw.x[:, place])]
    counts = [place for place in counts if not findings.choices.get(bare(raw.columns[place]))]
    if not counts or len(counts) == raw.x.shape[1]:
        return raw
    for place in counts:
        if raw.guessed:
            what = f"{raw.columns[place]} is a row counter and was skipped"
            findings.note(LeftOut(what + findings.remedies.to_keep_column, bare(raw.columns[place])))
        else:
            findings.note(f"{raw.columns[place]} is a row counter, so a model may learn the file's order from it")
    if not raw.guessed:
        return raw
    return _without(raw, counts, _COUNTER)


def without_ids(raw: Raw, inputs: int, findings: Findings) -> Raw:
    """Leave out the columns that look like an ID or a time, if the model has inputs for exactly the others."""
    if len(raw.x) < ROWS_MIN or raw.x.shape[1] <= inputs:
        return raw
    columns = {place: one for place, one in enumerate(series_of(raw)) if not counts_rows(one.values)}
    for is_clock in is_named_clock, Series.is_clock:
        ids = [place for place, one in columns.items() if _is_id(one.values, one.groups) or is_clock(one)]
        if len(columns) - len(ids) == inputs:
            for place in ids:
                what = f"{raw.columns[place]} {_ID}, and the model has no input for it: left out"
                findings.note(f"{what}{findings.remedies.to_keep_column}")
            return _without(raw, ids, _ID)
    return raw


def refuse_guessed_columns(raw: Raw, findings: Findings) -> None:
    """Refuse the columns that were left out for their values, because one private row can change that choice."""
    for name, why in raw.left:
        if why in (_COUNTER, _ID):
            what = f"column {name!r} {why}, but a private run must not choose its features by their values"
            findings.say(what, "name the features in data.features, or remove the column")


def series_of(raw: Raw) -> list[Series]:
    """Return the features by column."""
    files = raw.file_numbers
    return [Series(bare(name), values, files) for name, values in zip(raw.columns, raw.x.T, strict=False)]


def is_named_clock(column: Series) -> bool:
    """Tell whether a feature has one of `_STORED_NAMES`, and never falls within a file."""
    if not _STORED_NAMES.fullmatch(column.name):
        return False
    steps = np.diff(column.values.astype(np.float64))[np.diff(column.groups) == 0]
    return bool((steps >= 0).all() and steps.any())


def _is_id(values: NDArray[Any], files: NDArray[np.int64]) -> bool:
    """Tell whether a column has a different integer in every row of a file."""
    if (
        values[0] != np.floor(values[0])
        or (values != np.floor(values)).any()
        or len(values) < ROWS_MIN * (files[-1] + 1)
    ):
        return False
    return all(len(np.unique(own)) == len(own) for own in np.split(values, np.flatnonzero(np.diff(files)) + 1))


def _without(raw: Raw, places: list[int], why: str) -> Raw:
    kept = [place for place in range(raw.x.shape[1]) if place not in places]
    left = tuple((bare(raw.columns[place]), why) for place in places)
    return replace(raw, x=raw.x[:, kept], columns=[raw.columns[place] for place in kept], left=(*raw.left, *left))


def warn_of_answers(raw: Raw, x: NDArray[Any], y: NDArray[np.uint8] | None, findings: Findings) -> None:
    """Note the columns that look like an id, and those that hold the class `y`, if the task has classes."""
    if len(x) < ROWS_MIN:
        return
    for name, column, values in zip(raw.columns, series_of(raw), x.T, strict=False):
        if _is_id(values, raw.file_numbers) and not counts_rows(values):
            note = f"{name} has a different integer in every row; if it is an ID, leave it out"
            findings.note(note)
            findings.doubts[bare(name)] = note
        if raw.guessed and not findings.is_new_project and column.is_clock():
            hint = f"to leave it out, name the others in {findings.remedies.option('features')}"
            findings.note(f"{name} {CLOCK}, but is a feature; {hint}")
        if y is None or (values[0] != np.floor(values[0]) and values[-1] != np.floor(values[-1])):
            continue  # most columns of fractions, at no cost
        held = np.unique(values)
        if 1 < len(held) == len(np.unique(y)) == len(np.unique(np.searchsorted(held, values) * 256 + y)):
            note = f"{name} determines the label of every row; if it is derived from the label, leave it out"
            findings.note(note)
            findings.doubts[bare(name)] = note
