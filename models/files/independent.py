"""Choose test rows that are independent of the training rows, for experiments, searches and new projects alike.

Persons who each have one class, and are too few to measure how much they flatter the score, are held out in any case.
One of fewer than eight files with mixed labels never is. A counter does not make a table a log, since a sorted table
has one too. A private run takes a log's end whatever its classes are.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models import partition
from gossamer.models.dataset import Mask, Relation
from gossamer.models.files.findings import Findings
from gossamer.models.files.logs import Log, find_times, window_span
from gossamer.models.files.meaning import roles
from gossamer.models.files.raw import Raw, find_column
from gossamer.models.files.specimens import Specimens, is_missing, numbered
from gossamer.models.files.suspects import Suspect, repeating_columns, suspects
from gossamer.models.files.test_rows import has_alike_neighbours

_FLATTERING: Final = ", so random test rows could flatter the score"
_PROBED: Final = 0.2  # Relations are judged with this test fraction, so that they do not depend on the option.


@dataclass(frozen=True)
class Purpose:
    """What a caller that tests a model adds to the options of [data].

    `keeps_groups` says that each group or file has its own node, on which the model is used. None is held out then.
    `module_outputs` is the number of outputs of a PyTorch module, or 0 until that is known.
    """

    seed: int
    keeps_groups: bool = False
    module_outputs: int | None = None

    @classmethod
    def of_experiment(cls, data: DataSection, seed: int, module_outputs: int | None = None) -> Self:
        """Return that of an experiment with this seed."""
        return cls(data.test_seed_in(seed), data.is_by_file or data.partition == "nodes", module_outputs)


@dataclass(frozen=True, eq=False)
class Rows:
    """A table's samples. `values` has their classes or first targets, and `logs` is from `logs_of`."""

    raw: Raw
    data: DataSection
    values: NDArray[Any]
    has_classes: bool
    groups: NDArray[np.int64] | None
    logs: NDArray[np.int64]

    @property
    def classes(self) -> NDArray[np.int64]:
        """Return each row's class, which is 0 for other tasks."""
        return self.values.astype(np.int64) if self.has_classes else np.zeros(len(self.values), np.int64)

    def as_log(self) -> Log:
        """Return the rows as a log, which is in the order of the files unless it has a clock."""
        logs = self.logs
        whose = "" if logs.min() == logs.max() else f" in each {'group' if self.data.owners else 'file'}"
        return Log(self.classes, logs, whose, find_times(self.raw, logs), window_span(self.raw.x))

    def specimens(self, noun: str, ids: NDArray[np.int64]) -> Specimens:
        """Return the specimens that these numbers tell apart."""
        return Specimens(noun, ids, self.values, self.has_classes)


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
    found = replace(found, relation=log if log.is_timed else None)
    if given is not None:
        return found
    relation: Relation | None = log
    if data.specimen is not None:
        relation = _named_specimens(unlabelled, data.specimen, findings)
    elif data.hold_out != "last":
        if purpose is None:
            return replace(found, is_log=log.is_timed or has_alike_neighbours(rows.raw.x, log.sources, rows.classes))
        suspect, is_alike = _find_specimens(rows, log, purpose)
        relation = suspect.specimens if suspect else found.relation
        if is_alike and (suspect is None or suspect.doubt):
            _ask_for_option(f"neighbouring rows are much alike, as in a log{_FLATTERING}", findings)
        elif suspect and suspect.doubt:
            _ask_for_option(suspect.doubt + _FLATTERING, findings)
        elif relation is not None and is_private:
            _ask_for_option("its rows are related, but a private run must not choose by their values", findings)
        elif suspect and suspect.numbering is not None:
            found = replace(found, numbering={suspect.numbering: roles.ID})
    if relation is None or findings:
        return found
    return _held_out(replace(found, relation=relation), rows, purpose.seed if purpose else 0, findings)


def _named_specimens(rows: Rows, asked: str, findings: Findings) -> Specimens | None:
    """Return the specimens of the column that the user names. It must name each row's, and repeat some."""
    name = find_column(asked, list(rows.raw.aside))
    if name is None:
        findings.say(f"column {asked!r} cannot name specimens", "give it words or numbers in every file")
        return None
    missing = np.flatnonzero(is_missing(rows.raw.aside[name])).tolist()
    findings.at(f"specimen {name!r}", missing, "no value", "name the specimen in every row")
    found = rows.specimens(f"specimens in {name}", numbered(rows.raw.aside[name]))
    if found.count == len(found.ids):
        what = f"column {name!r} has another value in every row, so it keeps no rows together"
        findings.say(what, "add a column with only the specimen's name, and name that")
    return found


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


def _find_specimens(rows: Rows, log: Log, purpose: Purpose) -> tuple[Suspect | None, bool]:
    """Return the first specimens that would flatter the usual test, and whether neighbouring rows are alike."""
    raw, data, unnumbered = rows.raw, rows.data, rows.specimens("", np.zeros(0, np.int64))
    groups = {}
    if rows.groups is not None and data.group is not None and not purpose.keeps_groups:
        groups[data.group] = np.unique(rows.groups, return_inverse=True)[1]
    columns = repeating_columns(raw, unnumbered, groups)
    owners = [one.ids for one in columns if one.kind == roles.OWNER][:1]  # Their logs may be interleaved.
    is_alike = not log.is_timed and any(
        has_alike_neighbours(raw.x, own, rows.classes) for own in (log.sources, *owners)
    )
    has_files = raw.files is not None and not (purpose.keeps_groups and data.is_by_file)

    @cache
    def usual_test(count: int) -> Mask:
        """Mark the rows that would be tested without specimens. A suspect may have only some of a table's rows."""
        if log.is_timed:
            return log.hold_out(np.ones(count, np.bool_), _PROBED, 0).held
        return np.isin(np.arange(count), partition.split(0, count, _PROBED)[0])

    for suspect in suspects(raw, unnumbered, columns, has_files, log.is_timed):
        found = suspect.specimens
        # Specimens explain alike neighbours only if their rows stand together.
        explains = found.count == np.count_nonzero(np.diff(found.ids)) + 1
        if is_alike and explains and found.kind and found.count >= 1 / _PROBED:
            return suspect, is_alike
        if (found.kind or explains or not is_alike) and found.flatter(suspect.x, usual_test(len(suspect.x))):
            return suspect, is_alike
    return None, is_alike


def _ask_for_option(why: str, findings: Findings) -> None:
    """Refuse a table until its owner says how to test on it."""
    remedies = findings.remedies
    last, random = (remedies.hold_out.format(value) for value in ("last", "random"))
    findings.say(
        why,
        f"if the rows are in the order of time, {last}; if a column names persons or specimens, {remedies.specimen}; "
        f"if new rows will be like any of these, as in a sorted calibration, {random}",
    )
