"""Read tables about which their owner has said nothing, and note each guess."""

from __future__ import annotations

import csv
import re
import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import accumulate
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, Problem, RunError
from gossamer.experiment import DataSection, complete_data, matching
from gossamer.models import Dataset
from gossamer.models.files import (
    Findings,
    Remedies,
    UnreadableError,
    bare,
    find_sheet,
    find_text,
    open_unpacked,
    read_noting,
)
from gossamer.spec import ROW_FEATURES_MAX

_TEST_NAME: Final = re.compile(r"(?<![a-z])test(s|ing|set|data)?(?![a-z])|evaluation|(?<![a-z])eval(?![a-z])")
_CLASS_NAME: Final = re.compile(r"class(es)?|labels|target|category", re.IGNORECASE)
_ID_NAME: Final = re.compile(r"(.*[ _])?id", re.IGNORECASE)
_COUNTER_NAME: Final = re.compile(r"(.*[ _])?(id|index|idx|no|nr)\.?|#|row|sample", re.IGNORECASE)
_TIME_NAME: Final = re.compile(
    r"((unix|epoch|up|date)?[ _]?time(stamp)?|elapsed|millis|micros|seconds)([ _(\[].*)?|t|ts|ms|epoch|date",
    re.IGNORECASE,
)
_ONE_WAY_SHARE: Final = 0.9  # A board's clock starts again with each recording.
_ID_ROWS_MIN: Final = 10
_CLASSES_MAX: Final = 255
_LISTED_LETTERS: Final = 80
_FORMATS: Final = ("csv", "parquet", "c")
# This command has --label, but none of the options of an experiment.
_REMEDIES: Final = Remedies(
    label_place="with --label",
    named_by="",
    or_class_columns="",
    or_name_classes="",
    or_name_features="",
    to_keep_column="",
    for_fractional_labels="group the values into a few classes",
    for_many_labels="",
    for_rare_labels="name the column of the classes with --label",
    for_decimal_mark="save the table with a point as its decimal mark, and without marks between thousands",
)


@dataclass(frozen=True, eq=False)
class Samples:
    """The rows of all files. `groups` numbers the file or folder that each came from."""

    x: NDArray[np.float32]
    y: NDArray[np.uint8]
    groups: NDArray[np.int64]
    is_test: NDArray[np.bool_]
    features: tuple[str, ...]
    classes: tuple[str, ...]
    sources: tuple[str, ...]  # The name of each group.
    is_log: bool = False
    notes: tuple[str, ...] = ()


def read_tables(given: Sequence[Path], label: str | None) -> Samples:
    """Read files, patterns or folders of tables; `label` is the column of the classes. Raises GossamerError."""
    files = list(dict.fromkeys(file for path in given for file in _files_at(path)))
    files = [file for file in files if file not in map(_labels_beside, files)]
    tests = [file for file in files if _TEST_NAME.search(_words_of(file.stem))]
    tests = tests if len(tests) < len(files) else []
    files = [file for file in files if file not in tests]
    notes = [f"set aside for testing, because of the name: {listed([file.name for file in tests])}"] if tests else []
    columns = () if label or _labels_beside(files[0]) else _column_names(files[0])
    has_label = "label" in map(str.casefold, columns)
    guess = None if has_label else next(filter(_CLASS_NAME.fullmatch, columns), None)
    findings = Findings(str(files[0].absolute()), remedies=_REMEDIES)
    try:
        data, dataset = _read(files, tests, label or guess, findings)
    except ExperimentError:
        if not columns or "label" not in findings.missing_columns:
            raise
        guess = columns[-1]
        findings = Findings(str(files[0].absolute()), remedies=_REMEDIES)
        data, dataset = _read(files, tests, guess, findings, _doubt_about(guess, files))
    if guess is not None:
        notes.append(f"the classes are taken from column {guess!r}; --label names another")
    names = [bare(column.name) for column in dataset.columns if column.use == "feature"]
    groups = np.zeros(len(dataset.y), np.int64) if dataset.groups is None else dataset.groups
    is_test = np.zeros(len(dataset.y), np.bool_) if dataset.test is None else dataset.test
    samples = Samples(
        dataset.x.astype(np.float32),
        dataset.y,
        groups,
        is_test,
        tuple(f"column_{name}" if name.isdecimal() else name for name in names),
        dataset.class_names,
        _sources(files, data.groups_of_files),
        dataset.is_log,
        (*notes, *dataset.notes),
    )
    return _checked(_with_order_noted(_without_ids(samples, findings.id_notes)), str(files[0]))


def _doubt_about(last_column: str, files: Sequence[Path]) -> Problem:
    """Return what to say first if the last column, which was taken for the classes, cannot be read."""
    what = f"has no column 'label', so its last column, {last_column!r}, was tried"
    fix = "if each file holds one class, add such a column with the name of that class" if len(files) > 1 else None
    return Problem(str(files[0].absolute()), "", what, fix)


def _files_at(path: Path) -> list[Path]:
    """Return the tables that an argument stands for: those of a folder, or else those of its folders."""
    if path.is_dir():
        for pattern in "*", "*/*":
            found = [file for file in matching(path, pattern, by_number=True) if _is_table(file)]
            if found:
                return found
        raise RunError("has no tables", str(path), "name CSV files, or their folder")
    found = matching(Path(), str(path), by_number=True)
    if not found[0].is_file():
        raise RunError("does not exist", str(path), "name CSV files, or their folder")
    return found


def _is_table(file: Path) -> bool:
    return file.is_file() and not file.name.startswith(".") and DataSection(file=(file.name,)).kind in _FORMATS


def _words_of(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).casefold()


def _labels_beside(file: Path) -> Path | None:
    """Return y_train.csv for x_train.csv, if there is such a file."""
    if re.match(r"[xX](?![a-zA-Z])", file.name):
        return next(filter(Path.is_file, (file.with_name(letter + file.name[1:]) for letter in "yY")), None)
    return None


def listed(names: Sequence[str]) -> str:
    """Join names, of which there may be too many for a line."""
    shown = max(1, sum(length <= _LISTED_LETTERS for length in accumulate(len(name) + 2 for name in names)))
    return ", ".join(names[:shown]) + (f" and {len(names) - shown} more" if shown < len(names) else "")


def _sources(files: Sequence[Path], groups: Sequence[int]) -> tuple[str, ...]:
    """Name each group after its first file, and after that file's folder if the files are in several."""
    parts = 2 if len({file.parent for file in files}) > 1 else 1
    first = {group: file for group, file in reversed(list(zip(groups, files, strict=True)))}
    return tuple("/".join(first[group].parts[-parts:]) for group in sorted(first))


def _read(
    files: Sequence[Path], tests: Sequence[Path], label: str | None, findings: Findings, *doubts: Problem
) -> tuple[DataSection, Dataset]:
    options: dict[str, Any] = {}
    for key, labels_key, paths in ("file", "labels_file", files), ("test_file", "test_labels_file", tests):
        if paths:
            options[key] = tuple(str(path.absolute()) for path in paths)
        if paths and all(partners := [_labels_beside(path.absolute()) for path in paths]):
            options[labels_key] = tuple(map(str, partners))
    data = DataSection(**options, label=label, scaling="none", partition="groups" if len(files) > 1 else "iid")
    if data.kind not in (None, *_FORMATS):
        raise RunError("is not a table", str(files[0]), "save it as CSV, with one row per sample")
    data, problems = complete_data(data if data.kind else data.model_copy(update={"format": "csv"}), Path())
    dataset, problems = (None, problems) if problems else read_noting(findings, data)
    if problems or dataset is None:
        raise ExperimentError(replace(one, where=one.where or str(files[0])) for one in (*doubts, *problems))
    return data, dataset


def _column_names(file: Path) -> tuple[str, ...]:
    """Return the names in a CSV file, or nothing if that fails. Reading the file then says why."""
    if DataSection(file=(file.name,)).kind not in ("csv", None):
        return ()
    with suppress(OSError, EOFError, zlib.error, UnreadableError, csv.Error):
        text = find_text(lambda: open_unpacked(file), Findings(str(file)))
        return tuple(filter(None, find_sheet(text, frozenset()).names))
    return ()


def _without_ids(samples: Samples, id_notes: Mapping[str, str]) -> Samples:
    """Leave out row numbers and times. They often tell the class within a file, but never on a board."""
    ids = [place for place in range(len(samples.features)) if _is_id(samples, place)]
    if not ids or len(ids) == len(samples.features):
        return samples
    names = [samples.features[place] for place in ids]
    has_clock = any(map(_TIME_NAME.fullmatch, names))
    # The reader only warns about what is decided here.
    known = {id_notes.get(name) or id_notes.get(name.removeprefix("column_")) for name in names}
    return replace(
        samples,
        x=np.delete(samples.x, ids, axis=1),
        features=tuple(name for name in samples.features if name not in names),
        is_log=samples.is_log or has_clock,
        notes=(
            *(note for note in samples.notes if note not in known),
            *(f"{name} looks like an ID or a time, and is left out; to keep it, rename it" for name in names),
        ),
    )


def _is_id(samples: Samples, place: int) -> bool:
    name, column = samples.features[place], samples.x[:, place]
    parts = _by_source(samples, place)
    if _TIME_NAME.fullmatch(name):
        return all(max(rises, falls) >= _ONE_WAY_SHARE * (rises + falls) for rises, falls in map(_steps, parts))
    if (column != np.floor(column)).any():
        return False
    is_distinct = all(len(np.unique(part)) == len(part) for part in parts)
    is_dense = place == 0 and len(column) >= _ID_ROWS_MIN and column.min() >= 0 and column.max() <= 2 * len(column)
    # IDs may repeat: those of devices do, and long ones round to the same float.
    return bool(_ID_NAME.fullmatch(name) or (is_distinct and (is_dense or _COUNTER_NAME.fullmatch(name))))


def _by_source(samples: Samples, place: int) -> list[NDArray[np.float32]]:
    """Return a column's values in each file or folder, without the test rows."""
    taught = ~samples.is_test
    return [samples.x[taught & (samples.groups == group), place] for group in np.unique(samples.groups[taught])]


def _steps(values: NDArray[np.float32]) -> tuple[int, int]:
    """Count how often the values rise, and how often they fall."""
    return int((values[1:] > values[:-1]).sum()), int((values[1:] < values[:-1]).sum())


def _with_order_noted(samples: Samples) -> Samples:
    """Point out columns that only rise. They stay, because a table may be sorted by a real feature."""
    notes = [
        f"{name} never falls from one row to the next; if it is a time or a counter, remove that column, "
        "or the accuracy will look better than it is"
        for place, name in enumerate(samples.features)
        if all(rises >= _ID_ROWS_MIN and not falls for rises, falls in map(_steps, _by_source(samples, place)))
    ]
    return replace(samples, notes=(*samples.notes, *notes))


def _checked(samples: Samples, where: str) -> Samples:
    if len(samples.features) > ROW_FEATURES_MAX:
        raise RunError(f"has {len(samples.features):,} features", where, f"a row can have {ROW_FEATURES_MAX:,}")
    if len(samples.classes) > _CLASSES_MAX:
        raise RunError(f"has {len(samples.classes)} classes", where, f"a fleet can have {_CLASSES_MAX}")
    numbers = [name for name in samples.classes if name.removeprefix("-").isdecimal()]
    if 0 < len(numbers) < len(samples.classes):
        note = f'only some classes are numbers, so a sketch must pass them as names, such as "{numbers[0]}" in quotes'
        return replace(samples, notes=(*samples.notes, note))
    return samples
