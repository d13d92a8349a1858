"""Choose test rows that are independent of the training rows, for experiments, searches and new projects alike."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models import partition
from gossamer.models._dataset import Mask, Relation
from gossamer.models.files._features import series_of
from gossamer.models.files._findings import Findings
from gossamer.models.files._labels import CLASSES_MAX
from gossamer.models.files._logs import Log, find_times, window_span
from gossamer.models.files._meaning import headers, roles
from gossamer.models.files._raw import Raw, find_column
from gossamer.models.files._specimens import Specimens, numbered
from gossamer.models.files._test_rows import TABLE_WIDTH_MAX, has_alike_neighbours

_SUSPECTS_MAX: Final = 3  # So many columns of each kind are tried, apart from those with a telling name.
_PROBED: Final = 0.2  # Relations are judged with this test fraction, so that they do not depend on the option.


@dataclass(frozen=True)
class Purpose:
    """What a caller that tests a model adds to the options of [data].

    `keeps_groups` says that each group or file has its own node, on which the model is used. None is held out then.
    """

    seed: int
    keeps_groups: bool = False

    @classmethod
    def of_experiment(cls, data: DataSection, seed: int) -> Self:
        """Return that of an experiment with this seed."""
        return cls(data.test_seed_in(seed), data.is_by_file or data.partition == "nodes")


@dataclass(frozen=True, eq=False)
class Rows:
    """A table's samples. `values` has their classes or first targets."""

    raw: Raw
    data: DataSection
    values: NDArray[Any]
    has_classes: bool
    groups: NDArray[np.int64] | None

    @property
    def classes(self) -> NDArray[np.int64]:
        """Return each row's class, which is 0 for other tasks."""
        return self.values.astype(np.int64) if self.has_classes else np.zeros(len(self.values), np.int64)

    def as_log(self) -> Log:
        """Return the rows as a log, which is in the order of the files unless it has a clock."""
        logs = logs_of(self.raw, self.data, self.groups)
        whose = "" if logs.min() == logs.max() else f" in each {'group' if self.data.owners else 'file'}"
        return Log(self.classes, logs, whose, find_times(self.raw, logs), window_span(self.raw.x))

    def specimens(self, noun: str, ids: NDArray[np.int64], is_named: bool = False) -> Specimens:
        """Return the specimens that these numbers tell apart."""
        return Specimens(noun, ids, self.values, self.has_classes, is_named)


@dataclass(frozen=True, eq=False)
class ChosenTests:
    """The test rows, unless the caller is to draw them at random. Most fields are those of `Dataset`.

    `numbering` has the place of a feature that only numbers the specimens, with the reason to leave it out.
    """

    test: Mask | None = None
    which: str = ""
    relation: Relation | None = None
    validation: Mask | None = None
    overlapping: Mask | None = None
    numbering: dict[int, str] = field(default_factory=dict)
    is_log: bool = False
    span: int = 1


def logs_of(raw: Raw, data: DataSection, groups: NDArray[np.int64] | None) -> NDArray[np.int64]:
    """Number the logs of a table: its files, and the groups within each, unless those are too short for logs."""
    logs = raw.file_numbers
    if groups is not None and not data.is_by_file:
        logs = np.unique(logs * (groups.max() + 1) + groups, return_inverse=True)[1]
    return logs if len(logs) * _PROBED >= logs.max() + 1 else np.zeros_like(logs)


def choose_test_rows(
    rows: Rows, given: Mask | None, purpose: Purpose | None, findings: Findings, is_private: bool
) -> ChosenTests:
    """Take the `given` test rows, or else follow the options of [data], or else find out how the rows are related.

    Without `purpose`, that last step is left out. If only the table's owner can know, the findings get a problem.
    """
    data = rows.data
    found = ChosenTests(given, "" if given is None else "those that the files set aside")
    if findings or not data.has_rows or data.hold_out == "random":
        return found
    # In a private run, no label may decide which other rows are tested.
    unlabelled = replace(rows, values=np.zeros(len(rows.values), np.uint8), has_classes=True) if is_private else rows
    log = unlabelled.as_log()
    found = replace(found, span=log.span, relation=log if log.is_timed else None)
    if given is not None:
        return found
    relation: Relation | None = log
    if data.specimen is not None:
        name = find_column(data.specimen, list(rows.raw.aside))
        if name is None:
            findings.say(f"column {data.specimen!r} cannot name specimens", "give it words or numbers in every file")
            return found
        relation = unlabelled.specimens(f"specimens in {name}", numbered(rows.raw.aside[name]), is_named=True)
    elif data.hold_out != "last":
        is_alike = not log.is_timed and has_alike_neighbours(rows.raw.x, log.sources * CLASSES_MAX + rows.classes)
        found = replace(found, is_log=log.is_timed or is_alike)
        if purpose is None:
            return found
        relation, place = _find_relation(rows, log, is_alike, purpose)
        if (relation is None and is_alike) or (relation is not None and is_private):
            _ask_for_order(relation is None, findings)
            return found
        found = replace(found, numbering={} if place is None else {place: roles.ID})
    if relation is None:
        return found
    return _held_out(replace(found, relation=relation), rows, purpose.seed if purpose else 0, findings)


def _held_out(found: ChosenTests, rows: Rows, seed: int, findings: Findings) -> ChosenTests:
    """Hold out the test rows, and as many of the others for `score_on = "validation"`."""
    assert found.relation is not None
    fraction = rows.data.test_fraction
    test = found.relation.hold_out(np.ones(len(rows.values), np.bool_), fraction, seed)
    if not (test.held.any() and test.rest.any()):
        random = findings.remedies.hold_out.format("random")
        findings.say(f"has too few independent rows to test on: {test.which}", f"measure more, or {random}")
        return found
    validation = found.relation.hold_out(test.rest, min(0.5, fraction / (1 - fraction)), seed).held
    return replace(found, test=test.held, which=test.which, validation=validation, overlapping=~test.held & ~test.rest)


def _find_relation(rows: Rows, log: Log, is_alike: bool, purpose: Purpose) -> tuple[Relation | None, int | None]:
    """Return the first specimens that would flatter the usual test, or else the log if it is in the order of time.

    The second result is the place of a feature that numbers those specimens.
    """
    count = len(rows.values)
    if log.is_timed:
        is_test = log.hold_out(np.ones(count, np.bool_), _PROBED, 0).held
    else:
        is_test = np.isin(np.arange(count), partition.split(0, count, _PROBED)[0])
    for suspect, place in _suspects(rows, purpose, log.is_timed) if is_test.any() and not is_test.all() else ():
        x = rows.raw.x if place is None else np.delete(rows.raw.x, place, axis=1)
        # Specimens explain alike neighbours only if their rows stand together.
        explains = suspect.ids.max() == np.count_nonzero(np.diff(suspect.ids))
        if is_alike and explains and suspect.is_named and suspect.ids.max() + 1 >= 1 / _PROBED:
            return suspect, place
        if (suspect.is_named or explains or not is_alike) and suspect.flatter(x, is_test):
            return suspect, place
    return log if log.is_timed else None, None


def _ask_for_order(are_merely_alike: bool, findings: Findings) -> None:
    """Refuse a table until its owner says how to test on it."""
    remedies = findings.remedies
    last, random = (remedies.hold_out.format(value) for value in ("last", "random"))
    what = (
        "neighbouring rows are much alike, as in a log, so random test rows could flatter the score"
        if are_merely_alike
        else "its rows depend on each other, but a private run must not choose its test rows by their values"
    )
    findings.say(
        what,
        f"if the rows are in the order of time, {last}; if they are only sorted, as in a calibration, {random}; "
        f"if a column names persons or specimens, {remedies.specimen}",
    )


def _suspects(rows: Rows, purpose: Purpose, is_timed: bool) -> Iterator[tuple[Specimens, int | None]]:
    """Yield the ways to tell specimens apart, the likeliest first, each with the place of the feature that does so."""
    raw, count = rows.raw, len(rows.values)
    columns = {name: numbered(values) for name, values in raw.aside.items() if not headers.is_time_name(name)}
    if rows.groups is not None and rows.data.group is not None and not purpose.keeps_groups:
        columns[rows.data.group] = np.unique(rows.groups, return_inverse=True)[1]
    repeated = [
        rows.specimens(f"specimens in {name}", ids, roles.kind_of_id(name, is_recording=False) is not None)
        for name, ids in columns.items()
        if 1 < ids.max() + 1 < count
    ]
    # Persons come before their sessions, whose rows are still of known persons.
    yield from ((one, None) for one in sorted(repeated, key=lambda one: one.ids.max()) if one.is_named)
    unnamed = sorted((one for one in repeated if not one.is_named), key=lambda one: -one.ids.max())
    yield from ((one, None) for one in unnamed[:_SUSPECTS_MAX])
    if raw.files is not None and not (purpose.keeps_groups and rows.data.is_by_file):
        yield rows.specimens("files", np.unique(raw.files, return_inverse=True)[1]), None
    if is_timed:  # The readings of a log repeat because they change slowly.
        return
    labels = np.unique(rows.values, return_inverse=True)[1]
    yield from islice(_numbering_features(rows, labels), _SUSPECTS_MAX)
    if not rows.has_classes:
        yield rows.specimens("values of the target", labels), None
    # Rows of whole numbers may well recur in new data too.
    if raw.x.shape[1] <= TABLE_WIDTH_MAX and not all(column.is_whole() for column in series_of(raw)):
        sums = sum(column * np.sqrt(place + 1.5) for place, column in enumerate(raw.x.T))
        yield rows.specimens("different samples", np.unique(sums, return_inverse=True)[1]), None


def _numbering_features(rows: Rows, labels: NDArray[np.int64]) -> Iterator[tuple[Specimens, int]]:
    """Yield the features of whole numbers of which each value has only one of the numbered labels."""
    columns = series_of(rows.raw) if 1 < rows.raw.x.shape[1] <= TABLE_WIDTH_MAX else []
    for place, column in enumerate(columns):
        if column.is_whole():
            ids = np.unique(column.values, return_inverse=True)[1]
            if len(np.unique(ids * len(labels) + labels)) == ids.max() + 1:
                yield rows.specimens(f"specimens in {column.name}", ids), place
