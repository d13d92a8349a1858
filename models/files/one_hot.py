"""Read labels that have one column per class."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.models.files.raw import Raw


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
