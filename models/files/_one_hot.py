"""Read labels that have one column per class."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.files._findings import Findings, UnreadableError
from gossamer.models.files._raw import Raw, bare, meant


def with_named_classes(raw: Raw, data: DataSection, findings: Findings) -> Raw:
    """Turn the targets of one file into classes. Raises: UnreadableError."""
    marks, columns = np.column_stack(list(raw.targets.values())), list(raw.targets)
    if marks.shape[1] != len(columns):
        findings.say("has lists of numbers in the columns of its labels", "give one number per column")
        raise UnreadableError
    wrong = np.flatnonzero(~_is_one_hot(marks) & ~np.isnan(marks).any(axis=1)).tolist()
    mend = f"a row has one class{findings.remedies.for_several_classes}"
    findings.at(f"labels {columns[0]!r} to {columns[-1]!r}", wrong, "not a single 1 among zeros", mend)
    if wrong:
        raise UnreadableError
    return _with_classes(replace(raw, targets={}), marks, columns, data, findings)


def with_trailing_classes(raw: Raw, is_complete: NDArray[np.bool_], data: DataSection, findings: Findings) -> Raw:
    """Take the last features as classes, in a table without a column of labels. Raises: UnreadableError.

    This needs the rows of all files, because a single board may lack a class.
    """
    x, names = raw.x[is_complete], [bare(column) for column in raw.columns]
    marked = np.zeros(len(x))
    for first in range(len(names) - 1, 0, -1):
        marked += x[:, first]
        if (marked == 1).all() and first < len(names) - 1 and _is_one_hot(x[:, first:]).all():
            findings.note(
                f"there is no column 'label', so columns {names[first]!r} to {names[-1]!r} are taken as "
                "one column per class"
            )
            features = replace(raw, x=raw.x[:, :first], columns=raw.columns[:first])
            return _with_classes(features, raw.x[:, first:], names[first:], data, findings)
    remedies = findings.remedies
    fix = f"{meant('label', names)}; name the column of the classes {remedies.label_place}{remedies.or_class_columns}"
    findings.say_missing("label", "label", fix.replace("?; name", "? Otherwise name"))
    raise UnreadableError


def _is_one_hot(marks: NDArray[np.float64]) -> NDArray[np.bool_]:
    return np.asarray(((marks == 1).sum(axis=1) == 1) & ((marks == 0).sum(axis=1) == marks.shape[1] - 1))


def _with_classes(
    raw: Raw, marks: NDArray[np.float64], columns: Sequence[str], data: DataSection, findings: Findings
) -> Raw:
    """Name the classes after their columns, or number them from 0 where the columns have only numbers."""
    names = tuple(map(str, range(len(columns)))) if "".join(columns).isdecimal() else tuple(columns)
    if data.classes is not None and set(data.classes) != set(names):
        if len(data.classes) != len(names):
            what = f"has {len(names)} columns of classes, but data.classes has {len(data.classes)} names"
            findings.say(what, "give one name per column")
            raise UnreadableError
        names = data.classes
    places = np.where(np.isnan(marks).any(axis=1), len(names), marks.argmax(axis=1))
    words = (*names, None)
    return replace(raw, y=[words[place] for place in places.tolist()], class_names=names)
