"""Read a user's tables for a new project."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.errors import ExperimentError, RunError
from gossamer.experiment import DataSection, complete_data
from gossamer.fleet.new.tables.finding import find_tables, labels_beside
from gossamer.fleet.new.tables.labels import (
    LABEL_PLACE,
    OR_FILE_NAMES,
    LabelKindError,
    UnnamedLabelError,
    column_named,
    label_columns,
)
from gossamer.fleet.new.tables.samples import Samples, listed
from gossamer.fleet.new.tables.sources import with_file_sources
from gossamer.fleet.new.widths import check_widths
from gossamer.models import Dataset
from gossamer.models.files import (
    MISSING,
    ONE_NUMBER,
    Findings,
    LabelKind,
    Purpose,
    Remedies,
    bare,
    first_cells,
    first_columns,
    folded,
    headers,
    is_empty,
    is_number,
    later_cells,
    meant,
    read_noting,
    roles,
)
from gossamer.spec.constants import QUANTITY_BYTES
from gossamer.spec.fronts.rows import ROW_FEATURES_MAX

_CLASSES_MAX: Final = 255
_OWNER_ROWS_MIN: Final = 5  # On average. A column with more values is an ID rather than an owner.
_OPTIONS: Final = {"label": "--label", "features": "--column", "test_file": "the test files"}
# This command has --label and --column, but none of the options of an experiment.
_REMEDIES: Final = replace(
    Remedies.for_classes(lambda key: _OPTIONS.get(key, "the tables")),
    label_place=LABEL_PLACE,
    named_by="",
    or_class_columns="",
    or_name_features=", or leave the column out with --column -NAME",
    or_file_names=OR_FILE_NAMES,
    to_keep_column="; --column {} keeps it",
    to_drop_column="add --column {}",
    hold_out="add --hold-out {}",
    specimen="add --specimen COLUMN",
    for_fractional_labels="add --as number to learn it as a quantity",
    for_rare_labels="name the column of the classes with --label, add --as number",
    for_many_labels=" For measured values, add --as number",
    for_label_kind="add --as number for a quantity, or --as classes",
    for_decimal_mark="save the table with a point as its decimal mark, and without marks between thousands",
)


class _QuantityError(ExperimentError):
    """The labels were read as classes, but are a quantity."""


@dataclass(frozen=True)
class _Tables:
    """The files, and whether each column is wanted, where that is not left to the reader."""

    files: Sequence[Path]
    tests: Sequence[Path]
    choices: Mapping[str, bool]
    label: str | tuple[str, ...] | None
    kind: str | None  # It is "classes" or "number" if that is known.
    empty: Collection[str]  # These columns have hardly any values.
    specimen: str | None
    hold_out: str | None

    def findings(self) -> Findings:
        where = str(self.files[0].absolute())
        return Findings(where, remedies=_REMEDIES, choices=self.choices, empty_columns=self.empty, is_new_project=True)

    def read(self, owner: str | None, findings: Findings) -> tuple[DataSection, Dataset]:
        """Raises GossamerError."""
        options: dict[str, Any] = {}
        label = self.label if isinstance(self.label, str) else None
        for key, labels_key, paths in (
            ("file", "labels_file", self.files),
            ("test_file", "test_labels_file", self.tests),
        ):
            if paths:
                options[key] = tuple(str(path.absolute()) for path in paths)
            if paths and all(partners := [labels_beside(path.absolute(), label) for path in paths]):
                options[labels_key] = tuple(map(str, partners))
        options["partition"] = "groups" if owner or len(self.files) > 1 else "iid"
        options |= {"specimen": self.specimen, "hold_out": self.hold_out}
        data = DataSection(**options, label=self.label, group=owner, scaling="none")
        data = data if data.kind else data.model_copy(update={"format": "csv"})
        if data.table_format is None:
            raise RunError("is not a table", str(self.files[0]), "save it as CSV, with one row per sample")
        data, problems = complete_data(data, Path(), _REMEDIES.option)
        task = ONE_NUMBER if self.kind == "number" else None
        dataset, problems = (None, problems) if problems else read_noting(findings, data, None, task, Purpose(0))
        if dataset is not None and not problems:
            return data, dataset
        problems = [replace(one, where=one.where or str(self.files[0])) for one in problems]
        if self.label is None and "label" in findings.missing_columns:
            raise UnnamedLabelError(problems, self.files)
        errors = {LabelKind.QUANTITY: _QuantityError, LabelKind.DOUBTFUL: LabelKindError}
        raise errors.get(findings.label_kind, ExperimentError)(problems)


def read_tables(
    given: Sequence[Path],
    label: str | None,
    columns: Sequence[str] = (),
    kind: str | None = None,
    specimen: str | None = None,
    hold_out: str | None = None,
) -> Samples:
    """Read files, patterns or folders of tables. Raises GossamerError.

    `label` is the column of the classes, or of a numeric target. The `kind` "classes" or "number" says which. Each of
    `columns` is +NAME to keep a column, or -NAME to leave it out. `specimen` and `hold_out` are those of [data].
    """
    read = partial(_read, given, label, columns, specimen, hold_out)
    try:
        return read(kind if kind in ("classes", "number") else None)
    except _QuantityError:
        samples = read("number")
    note = f"{samples.target} is taken for a quantity, so boards answer with a number; --as classes overrules that"
    return replace(samples, notes=(*samples.notes, note))


def _read(
    given: Sequence[Path],
    label: str | None,
    columns: Sequence[str],
    specimen: str | None,
    hold_out: str | None,
    kind: str | None,
) -> Samples:
    notes: list[str] = []
    files, tests = find_tables(given, label, notes)
    check_widths([*files, *tests])
    if tests and (specimen or hold_out):
        what = f"has no effect, because {tests[0].name} holds the test rows"
        raise RunError(what, "--specimen" if specimen else "--hold-out", "leave out the option, or rename that file")
    asked = label_columns(label, files[0]) if label and not labels_beside(files[0], label) else label
    label = asked if isinstance(asked, str) else None
    specimen = specimen and _specimen_column(specimen, label, files[0])
    head, empty, late = _first_values(files[0])
    choices = roles.chosen_columns(columns, list(head))
    tables = _Tables(files, tests, late | choices, asked, kind, empty, specimen, hold_out)
    owners = [name for name in head if headers.OWNER_NAME.fullmatch(name) and folded(name) != folded(label or "")]
    owners = [name for name in owners if not roles.is_measured([cell for cell in head[name] if not cell.isdecimal()])]
    owner = next((name for name in owners if name not in choices and _is_filled(head[name])), None)
    findings = tables.findings()
    findings.is_task_open = kind is None
    data, dataset = tables.read(owner, findings)
    if owner and not _has_few_owners(dataset):
        if len(files) > 1 or np.any(dataset.groups):  # Otherwise its only group is the file's.
            findings = tables.findings()
            findings.choices = {**tables.choices, owner: False}
            data, dataset = tables.read(None, findings)
        data = data.model_copy(update={"group": None})
        notes += roles.column_notes({owner: roles.OWNER}, ())
    elif owner:
        notes.append(f"column {owner!r} {roles.OWNER}, so it chooses the boards; --column +NAME makes it a feature")
    if unknown := choices.keys() - {bare(column.name) for column in dataset.columns}:
        raise RunError(f"the tables have no column {min(unknown)!r}", "--column")
    samples = _as_samples(data, dataset, files, notes)
    if data.group is None:
        samples = with_file_sources(samples, files, data.groups_of_files)
    return _checked(samples, str(files[0]))


def _first_values(file: Path) -> tuple[dict[str, list[str]], list[str], dict[str, bool]]:
    """Return the first cells by column, the empty columns, and the sensors of a log that begins without readings."""
    head = first_cells(file) if DataSection(file=(file.name,)).kind in ("csv", None) else {}
    blank = [name for name, cells in head.items() if is_empty(cells)]
    later = later_cells(file, blank)
    empty = [name for name in blank if name not in later]
    others = [cells for name, cells in head.items() if name not in blank and not headers.is_bookkeeping_name(name)]
    if any(len(set(filter(is_number, cells))) > 1 for cells in others):
        return head, empty, {}
    return head | later, empty, {name: True for name, cells in later.items() if all(map(is_number, cells))}


def _specimen_column(asked: str, label: str | None, file: Path) -> str:
    """Return the column that --specimen names. Raises RunError."""
    names, column = [name for name, _ in first_columns(file, asked)], column_named(asked, file)
    if names and column not in names:
        raise RunError(f"the tables have no column {asked!r}", "--specimen", meant(asked, names))
    if folded(column) == folded(label or "label"):
        raise RunError(f"column {column!r} is the label", "--specimen", "name a column that numbers the specimens")
    return column


def _is_filled(cells: Sequence[str]) -> bool:
    return not any(cell.strip().lower() in MISSING for cell in cells)


def _has_few_owners(dataset: Dataset) -> bool:
    assert dataset.groups is not None
    owners = dataset.groups if dataset.test is None else dataset.groups[~dataset.test]
    return 1 < len(np.unique(owners)) <= len(owners) / _OWNER_ROWS_MIN


def _as_samples(data: DataSection, dataset: Dataset, files: Sequence[Path], notes: Sequence[str]) -> Samples:
    count = len(dataset.y)
    # The readers word some notes to follow a file's name.
    read = [f"the table {note}" if note.startswith(("has ", "is ")) else note for note in dataset.notes]
    if dataset.targets is not None and dataset.targets.shape[1] > 1:
        raise RunError("has several targets, but a fleet learns one number", str(files[0]), "name one with --label")
    target = roles.feature_name(dataset.target_names[0]) if dataset.target_names else ""
    return Samples(
        dataset.x.astype(np.float32, copy=False),
        dataset.y,
        np.zeros(count, np.int64) if dataset.groups is None else dataset.groups,
        np.zeros(count, np.bool_) if dataset.test is None else dataset.test,
        tuple(roles.feature_name(bare(column.name)) for column in dataset.columns if column.use == "feature"),
        (target,) if target else dataset.class_names,
        f"each {data.group}" if data.group else listed([file.name for file in files]),
        dataset.test_rows,
        (*notes, *read),
        class_copies=_left_out(dataset, roles.COPY, roles.CONSTANT),
        clocks=_left_out(dataset, roles.CLOCK),
        is_overlapping=dataset.overlapping,
        target=target,
        targets=None if dataset.targets is None else dataset.targets[:, 0].astype(np.float32),
    )


def _left_out(dataset: Dataset, *reasons: str) -> tuple[str, ...]:
    return tuple(roles.feature_name(bare(column.name)) for column in dataset.left_out(*reasons))


def _checked(samples: Samples, where: str) -> Samples:
    most = ROW_FEATURES_MAX - (QUANTITY_BYTES if samples.target else 0)
    if len(samples.features) > most:
        raise RunError(f"has {len(samples.features):,} features", where, f"a row can have {most:,}")
    if len(samples.classes) > _CLASSES_MAX:
        raise RunError(f"has {len(samples.classes)} classes", where, f"a fleet can have {_CLASSES_MAX}")
    notes = list(samples.notes)
    numbers = [name for name in samples.classes if name.removeprefix("-").isdecimal()]
    if 0 < len(numbers) < len(samples.classes):
        notes.append(
            f'only some classes are numbers, so a sketch must pass them as names, such as "{numbers[0]}" in quotes'
        )
    if samples.is_test.any():
        taught = {row.tobytes() for row in samples.x[~samples.is_test]}
        if all(row.tobytes() in taught for row in samples.x[samples.is_test]):
            notes.append("every test row is also among the others, so the accuracy may look better than it is")
    return replace(samples, notes=tuple(notes))
