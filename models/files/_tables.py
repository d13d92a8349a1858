"""Make one table of the files in which people keep their samples, and note what was done with them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import compress
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.files._c_arrays import read_c_arrays
from gossamer.models.files._csv import read_csv
from gossamer.models.files._findings import Findings
from gossamer.models.files._label_files import with_label_file
from gossamer.models.files._one_hot import with_named_classes, with_trailing_classes
from gossamer.models.files._parquet import read_parquet
from gossamer.models.files._raw import Labels, Raw
from gossamer.models.files._several import read_several
from gossamer.models.files._suspects import without_counts, without_ids
from gossamer.words import counted

_INCOMPLETE_MAX: Final = 0.2  # A file with a larger share of incomplete rows is refused.
_NAMED: Final = 3


@dataclass(frozen=True, eq=False)
class _Gaps:
    """Which rows of a file lack a value, and how many rows lack each column."""

    rows: NDArray[np.bool_]
    by_column: dict[str, int]


def read_tables(
    contents: Sequence[bytes], data: DataSection, findings: Findings, reading: int, labels: Labels, inputs: int | None
) -> Raw:
    """Read and join the tables of [data], for a model with so many `inputs` if known. Raises: UnreadableError."""
    count = len(data.file or ()) + len(data.test_file or ())
    gaps: list[_Gaps] = []

    def read(place: int) -> Raw:
        has_partner = len(contents) > count
        own_labels = Labels.ELSEWHERE if has_partner else labels
        if data.kind == "c":
            raw = read_c_arrays(contents[place], data, findings, labels, is_test=place >= len(data.file or ()))
        else:
            raw = (read_csv if data.kind == "csv" else read_parquet)(
                contents[place], data, findings, reading, own_labels
            )
        if has_partner:
            raw = with_label_file(raw, contents[count + place], data.files[count + place], data, findings, labels)
        if labels is Labels.CLASSES and raw.targets:
            raw = with_named_classes(raw, data, findings)
        raw, own = _with_gaps_filled(raw)
        gaps.append(own)
        return raw

    raw = read_several(range(count), data, findings, read)
    is_complete = ~np.concatenate([own.rows for own in gaps])
    if labels is Labels.CLASSES and len(raw.x) and not len(raw.y):
        raw = with_trailing_classes(raw, is_complete, data, findings)
    if raw.class_names and (data.label_files or isinstance(data.label, tuple)):
        findings.note(f"the labels have one column per class, for {len(raw.class_names)} classes")
    if raw.guessed and not raw.nested and inputs is not None:
        raw = without_ids(raw, inputs, findings)
    if is_complete.all() or findings:
        return raw
    _note_gaps(gaps, data, findings)
    findings.rows = list(compress(findings.rows, is_complete))
    return _only(raw if raw.nested else without_counts(raw, findings), is_complete)


def _with_gaps_filled(raw: Raw) -> tuple[Raw, _Gaps]:
    """Fill in the missing values of a file that has few, so that checks pass until their rows are left out."""
    lacking = {f"target {name!r}": np.isnan(y).any(axis=tuple(range(1, y.ndim))) for name, y in raw.targets.items()}
    if len(raw.y):
        lacking["the label"] = np.array([value is None or value != value for value in raw.y])
    if raw.x.dtype != np.uint8:
        is_missing = np.isnan(raw.x)
        lacking |= {raw.columns[at]: is_missing[:, at] for at in np.flatnonzero(is_missing.any(axis=0)).tolist()}
    rows = np.zeros(len(raw.x), np.bool_)
    for own in lacking.values():
        rows |= own
    if not 0 < rows.sum() <= _INCOMPLETE_MAX * len(rows):
        return raw, _Gaps(np.zeros_like(rows), {})
    x = raw.x if raw.x.dtype == np.uint8 else np.where(np.isnan(raw.x), 0.0, raw.x)
    return replace(raw, x=x), _Gaps(rows, {name: int(own.sum()) for name, own in lacking.items() if own.any()})


def _note_gaps(gaps: Sequence[_Gaps], data: DataSection, findings: Findings) -> None:
    totals: dict[str, int] = {}
    for own in gaps:
        for name, count in own.by_column.items():
            totals[name] = totals.get(name, 0) + count
    worst = sorted(totals, key=lambda name: -totals[name])
    columns = ", ".join(f"{name} in {totals[name]:,}" for name in worst[:_NAMED])
    if len(worst) > _NAMED:
        columns += f", and {counted(len(worst) - _NAMED, 'more column')}"
    rows = np.concatenate([own.rows for own in gaps])
    if len(gaps) == 1:
        first = f"{findings.unit} {findings.rows[int(rows.argmax())]}"
    else:
        first = "in " + next(Path(path).name for path, own in zip(data.files, gaps, strict=False) if own.rows.any())
    findings.note(
        f"left out {rows.sum():,} of {len(rows):,} rows because they lack a value ({columns}); the first is {first}"
    )


def _only(raw: Raw, is_kept: NDArray[np.bool_]) -> Raw:
    def kept(values: Sequence[Any] | None) -> list[Any] | None:
        return None if values is None else list(compress(values, is_kept))

    return replace(
        raw,
        x=raw.x[is_kept],
        y=kept(raw.y) or [],
        parts=kept(raw.parts),
        groups=kept(raw.groups),
        targets={name: values[is_kept] for name, values in raw.targets.items()},
        files=raw.file_numbers[is_kept],
    )
