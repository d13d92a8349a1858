"""Check the numbers that are the targets of another task than classification."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.error_codes import codes_by_column, looks_like_code
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.models.files.raw import Raw
from gossamer.spec.tasks import Array, TaskDefinition
from gossamer.util.interface import F64

_ROUNDING: Final = 0.01  # of a target's range, which storing it may change it by
_APART: Final = 0.25  # Rows stand apart if a feature lies beyond its range in the others by this share of that range.


def read_targets(
    raw: Raw, task: TaskDefinition, paths: Sequence[str], findings: Findings
) -> tuple[NDArray[np.float64], tuple[str, ...]]:
    """Return the targets [n, T], with 0 in the place of wrong ones, and their names. Raises: UnreadableError."""
    names: list[str] = []
    for name, values in raw.targets.items():
        if len(values) != len(raw.x):
            what = f"has {len(raw.x):,} rows of features for {len(values):,} rows of target {name!r}"
            findings.say(what, "give one row of targets for each sample")
            raise UnreadableError
        names += [name] if values.ndim == 1 else [f"{name}[{at}]" for at in range(values.shape[1])]
    targets = np.column_stack(list(raw.targets.values()))
    if task.has_grid and (axes := raw.target_axes or targets.shape[1:]) not in (task.shape[:2], (task.width,)):
        mend = "give each image [rows, columns] with 0 for the background, or 1 + the class of a cell's object"
        findings.say(f"an image's targets are {list(axes)}, and the model's grid is {list(task.shape[:2])}", mend)
        raise UnreadableError

    def refuse(wrong: NDArray[np.bool_], what: str, mend: str) -> None:
        for at in np.flatnonzero(wrong.any(axis=0)).tolist():
            findings.at(f"target {names[at]!r}", np.flatnonzero(wrong[:, at]).tolist(), what, mend)
        targets[wrong] = 0

    refuse(np.isnan(targets), "no value", "fill in or leave out these samples")
    refuse(np.isinf(targets), "an infinite value", "fill in or leave out these samples")
    for wrong, what, mend in task.wrong_targets(targets):
        refuse(wrong, what, mend)
    if not findings and not task.has_grid:
        _refuse_codes(raw, targets, names, paths, findings)
    if not findings:
        _check_spread(targets, task, names, findings)
    return targets, tuple(names)


def _refuse_codes(raw: Raw, targets: F64, names: list[str], paths: Sequence[str], findings: Findings) -> None:
    """Refuse the targets' error codes. Of several tables, name the first that has any. Raises: UnreadableError."""
    found = list(_codes_of(raw.x, targets))
    if not found:
        return
    is_named = np.ones(len(targets), np.bool_)
    if raw.files is not None and len(raw.lines):
        file = min(raw.files[rows[0]] for _, rows, _ in found)
        is_named = raw.files == file
        findings.where, findings.unit, findings.rows = paths[file], "line", raw.lines
    for at, rows, what in found:
        mend = "empty these cells, or delete their rows"
        if not is_named[rows].all():
            mend += f", and those of other files ({np.count_nonzero(~is_named[rows]):,} more)"
        findings.at(f"target {names[at]!r}", rows[is_named[rows]].tolist(), what, mend)
    raise UnreadableError


def _codes_of(x: NDArray[Any], targets: F64) -> Iterator[tuple[int, NDArray[np.intp], str]]:
    """Yield each code's target, rows and description. A set point that the features explain is no code."""
    for at, codes in codes_by_column(targets).items():
        column = targets[:, at]
        is_reading = ~np.isin(column, codes)
        readings, others = column[is_reading], x[is_reading]
        low, high = others.min(axis=0).astype(np.float64), others.max(axis=0).astype(np.float64)
        for code in codes.tolist():
            rows = np.flatnonzero(column == code)
            coded = x[rows].astype(np.float64)
            usual = np.median(coded, axis=0)
            is_evidence = np.maximum(low - usual, usual - high) > _APART * (high - low)
            if looks_like_code(code, len(rows), readings.min()):
                is_evidence &= np.ptp(coded, axis=0) > 0  # A constant is a flag or a code of the same failure.
            if not is_evidence.any():
                usual_range = f"{readings.min():g} to {readings.max():g}"
                yield at, rows, f"{code:.8g}, an error code far from its readings of {usual_range},"


def _check_spread(targets: NDArray[np.float64], task: TaskDefinition, names: list[str], findings: Findings) -> None:
    stored: Array = targets.astype(task.target_type)
    spread = np.ptp(targets, axis=0)
    for at in np.flatnonzero((np.abs(stored - targets).max(axis=0) > _ROUNDING * spread) & (spread > 0)).tolist():
        findings.say(f"target {names[at]!r} varies too little for a 32-bit float of its size", "subtract its mean")
    constant = [name for name, width in zip(names, spread, strict=True) if not width]
    if len(constant) == len(names):
        findings.say("all samples have the same targets: there is nothing to learn", "check data.label")
    elif constant and not task.has_grid:  # some cells never hold an object
        more = f" and {len(constant) - 1} more have" if len(constant) > 1 else " has"
        findings.note(f"target {constant[0]!r}{more} the same value in every sample")
