"""Leave out the columns that would tell a model the answer: IDs, clocks, and the label under another name."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files.findings import Findings, LeftOut
from gossamer.models.files.meaning import headers, roles
from gossamer.models.files.meaning.clocks import Series, counts_rows
from gossamer.models.files.raw import Raw, bare
from gossamer.models.files.test_rows import TABLE_WIDTH_MAX
from gossamer.system import quoted


def series_of(raw: Raw, groups: NDArray[np.int64] | None = None) -> list[Series]:
    """Return the features by column, unless they are the elements of a picture or a signal.

    `groups` are those of `Series`, and by default the files.
    """
    if raw.nested or (raw.axes and (len(raw.axes) > 1 or raw.x.shape[1] > TABLE_WIDTH_MAX) and not raw.names):
        return []
    groups = raw.file_numbers if groups is None else groups
    names = raw.names or [roles.feature_name(bare(name)) for name in raw.columns]
    is_widened = raw.x.dtype != np.uint8
    return [Series(name, values, groups, is_widened=is_widened) for name, values in zip(names, raw.x.T, strict=False)]


def why_no_features(
    raw: Raw, groups: NDArray[np.int64], y: NDArray[np.uint8] | None, findings: Findings, inputs: int | None
) -> dict[int, str]:
    """Return the places of the columns that are no features, each with the reason, and note the doubtful ones.

    `y` holds the classes, if the task has any. `inputs` is the number of features that a fleet's file states.
    """
    if not raw.guessed:
        return {}
    columns = series_of(raw, groups)
    # The columns of an array were chosen by its author, and a fleet's were when it was made.
    y = None if raw.axes or inputs is not None else y
    named = roles.why_no_features(columns, y)
    unnamed = {place: one for place, one in enumerate(columns) if not findings.choices.get(bare(raw.columns[place]))}
    reasons = {place: named[one.name] for place, one in unnamed.items() if one.name in named}
    if inputs is not None:
        counters = {place: why for place, why in reasons.items() if counts_rows(columns[place].values)}
        return counters if len(columns) - len(counters) == inputs else reasons
    if len(reasons) == len(columns):  # A sweep may be the only input of a calibration.
        return {place: why for place, why in reasons.items() if headers.is_bookkeeping_name(columns[place].name)}
    for place, column in unnamed.items():
        if place not in reasons and y is not None:
            _note_doubt(column, y, findings)
    return reasons


def _note_doubt(column: Series, y: NDArray[np.uint8], findings: Findings) -> None:
    """Note a feature that may be a sensor, but gives the class away if it is none."""
    if roles.class_levels(column.values, y) > 1:
        doubt = f"{roles.CONSTANT}; if no board measures it"
    elif (why := column.doubt()) and not headers.CALENDAR_NAME.fullmatch(column.name):
        doubt = f"{why}; if it is a time or a counter"
    else:
        return
    remedy = findings.remedies.to_drop_column.format(quoted("-" + column.name))
    findings.note(f"{column.name} {doubt}, {remedy}, or the score will look better than it is")


def without_features(raw: Raw, reasons: dict[int, str], findings: Findings, is_private: bool) -> Raw:
    """Leave out columns with a note, or refuse them where that is impossible."""
    if not reasons:
        return raw
    names = {place: column.name for place, column in enumerate(series_of(raw)) if place in reasons}
    for place, why in reasons.items():
        name = names[place]
        keep = findings.remedies.to_keep_column.format(quoted("+" + name))
        if raw.axes:  # The model would no longer fit the caller's arrays.
            option = findings.remedies.option("features")
            fix = f'remove it from the array; if it is a feature, name the array: {option} = ["x"]'
            findings.say(f"{name} {why}, from which a model could learn the order of the rows", fix)
        elif len(reasons) == raw.x.shape[1]:
            findings.say(f"{name} {why}, and there are no other features", f"add columns of readings{keep}")
        elif is_private:  # One private row can change that choice.
            what = f"column {name!r} {why}, but a private run must not choose its features by their values"
            findings.say(what, "name the features in data.features, or remove the column")
        else:
            findings.note(LeftOut(f"{name} {why}, and is left out{keep}", name))
    if raw.axes or len(reasons) == raw.x.shape[1]:
        return raw
    kept = [place for place in range(raw.x.shape[1]) if place not in reasons]
    left = {bare(raw.columns[place]): place for place in reasons}
    return replace(
        raw,
        x=raw.x[:, kept],
        columns=[raw.columns[place] for place in kept],
        left=(*raw.left, *((name, reasons[place]) for name, place in left.items())),
        aside={**raw.aside, **{name: raw.x[:, place].astype(np.float64) for name, place in left.items()}},
    )
