"""Choose the scaling of a file's features, fit it, and apply it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.dataset import Confirmation
from gossamer.models.error_codes import code_limits, codes_by_column, error_codes, without
from gossamer.models.files.findings import Findings
from gossamer.models.files.raw import Raw
from gossamer.models.scaling import FLOAT32_MAX, Scaling, global_moments, moments, row_blocks
from gossamer.spec.tasks import TaskDefinition
from gossamer.util.interface import F64
from gossamer.util.text import counted

_CODES_SHOWN: Final = 3
_BYTE: Final = 1 / 255
_BYTES_FEW: Final = 32  # images that end below are no images of 256 greys
_Rows = NDArray[Any] | slice


@dataclass(frozen=True, eq=False)
class Scaled:
    """Features as nodes store them, and how they were scaled. A model sees `x * scale + offset`."""

    x: NDArray[Any]
    scale: float
    offset: float
    scaling: Scaling | None
    unclipped: NDArray[Any] | None  # The original features, if the scaling has limits.


def scale_features(
    x: NDArray[Any],
    raw: Raw,
    data: DataSection,
    task: TaskDefinition | None,
    fitted: NDArray[Any],
    findings: Findings,
    *,
    is_private: bool,
) -> Scaled:
    """Scale the features [n, d] with constants from the rows `fitted`, which is a mask or a list of indices.

    With `is_private`, no other row has any influence on the scaling.
    """
    inspected: _Rows = fitted if is_private else slice(None)  # These rows show the kind of scaling and the error codes.
    features, scale, scaling = _scaled(x, raw, _scaling_of(x[inspected], data, task), inspected, fitted, findings)
    if is_private and scaling is not None:  # A private value may lie far outside those that were fitted.
        features.clip(-FLOAT32_MAX, FLOAT32_MAX, out=features)
    if features.dtype == np.uint8 and scale == _BYTE:
        scale = _of_few_values(features[inspected], data, findings)
    offset = 0.0
    if data.scaling == "global" and features.dtype == np.uint8:
        mean, deviation = global_moments(features[fitted])
        scale = 1 / deviation
        offset = -mean / deviation
    return Scaled(features, scale, offset, scaling, None if scaling is None or scaling.limits is None else x)


def _scaling_of(x: NDArray[Any], data: DataSection, task: TaskDefinition | None) -> str:
    """Resolve `auto`. A detector treats all pixels alike, as does the C that reads its camera."""
    if data.scaling != "auto":
        return data.scaling
    if x.dtype == np.uint8:
        return "bytes"
    if task is None or not task.has_grid:
        return "standard"
    return "bytes" if x.max() > 1 and _are_bytes(x) else "none"


def _are_bytes(x: NDArray[Any]) -> bool:
    return not any(_is_no_byte(x[rows]).any() for rows in row_blocks(x))


def _is_no_byte(x: NDArray[Any]) -> NDArray[np.bool_]:
    return np.asarray((x < 0) | (x > 255) | (x != np.floor(x)))


def _scaled(
    x: NDArray[Any], raw: Raw, scaling: str, inspected: _Rows, fitted: _Rows, findings: Findings
) -> tuple[NDArray[Any], float, Scaling | None]:
    """Return the features as nodes store them, what a model multiplies them by, and how they were scaled.

    Means and ranges are those of the rows `fitted`.
    """
    match scaling:
        case "bytes":
            return _bytes(x, raw, findings), _BYTE, None
        case "none":
            return (x if x.dtype == np.uint8 else x.astype(np.float32)), 1.0, None
        case "global" if x.dtype == np.uint8:
            return x, 1.0, None  # They stay bytes, which the model scales and shifts.
        case "sample" if x.shape[1] == 1:
            findings.say("has one feature, which data.scaling = 'sample' would turn into 0", "choose 'standard'")
    how = _fitted(scaling, x, inspected, fitted, findings, raw)
    features = np.empty(x.shape, np.float32)
    with np.errstate(over="ignore"):  # Infinite features are clipped or refused later.
        for rows in row_blocks(x):
            features[rows] = how.apply(x[rows].astype(np.float64))
    return features, 1.0, how


def _fitted(
    scaling: str, values: NDArray[Any], inspected: _Rows, fitted: _Rows, findings: Findings, raw: Raw
) -> Scaling:
    """Fit a scaling to the rows `fitted`, without the error codes that the rows `inspected` show."""
    width = values.shape[1]
    if scaling == "sample":
        return Scaling(np.zeros(width), np.ones(width), by_sample=True)
    used, names = values[fitted], raw.columns
    shown = used if inspected is fitted else values[inspected]
    codes = codes_by_column(shown)
    if scaling == "global":  # All features count as one column, in which a code must be a lone value too.
        shown, used, names = shown.reshape(-1, 1), used.reshape(-1, 1), ["the features"]
        pooled = np.intersect1d(np.concatenate(list(codes.values())), error_codes(shown[:, 0])) if codes else ()
        codes = {0: np.asarray(pooled)} if len(pooled) else {}
    constants = np.empty((2, len(names)))
    for at, column in enumerate(used.T):
        readings = without(codes[at], column) if at in codes else column
        if not len(readings):  # The sensor works only in the test rows.
            readings = column.clip(*code_limits(shown, {at: codes[at]})[:, at])
        least, greatest = float(readings.min()), float(readings.max())
        constants[:, at] = (least, greatest - least or 1) if scaling == "range" else moments(readings)
    shift, divisor = np.broadcast_to(constants, (2, width)).copy()
    if not codes:
        return Scaling(shift, divisor)
    findings.note(_codes_note(codes, names))
    return Scaling(shift, divisor, limits=np.broadcast_to(code_limits(shown, codes), (2, width)).copy())


def _codes_note(codes: Mapping[int, F64], names: Sequence[str]) -> Confirmation:
    parts = [f"{' and '.join(f'{code:.8g}' for code in own)} in {names[at]}" for at, own in codes.items()]
    more = f", and others in {counted(len(parts) - _CODES_SHOWN, 'more column')}" if len(parts) > _CODES_SHOWN else ""
    return Confirmation(
        f"error codes are left out of the scaling, and clipped: {', '.join(parts[:_CODES_SHOWN])}{more}"
    )


def _of_few_values(x: NDArray[np.uint8], data: DataSection, findings: Findings) -> float:
    """Return what makes the largest byte 1 where all are small: divided by 255, a model would hardly see them."""
    largest = int(x.max(initial=0))
    if not 0 < largest < _BYTES_FEW:
        return _BYTE
    if data.scaling == "bytes":
        findings.note(f"its largest byte is {largest}, and a model sees it divided by 255: try another data.scaling")
        return _BYTE
    findings.note(Confirmation(f"its largest byte is {largest}: a model sees bytes divided by {largest}, not 255"))
    return 1 / largest


def _bytes(x: NDArray[Any], raw: Raw, findings: Findings) -> NDArray[np.uint8]:
    if x.dtype == np.uint8:
        return x
    if _are_bytes(x):
        return x.astype(np.uint8)
    wrong = _is_no_byte(x)
    for column in np.flatnonzero(wrong.any(axis=0)).tolist():
        rows = np.flatnonzero(wrong[:, column]).tolist()
        findings.at(raw.columns[column], rows, "no whole number 0 .. 255", "choose another data.scaling than 'bytes'")
    whole: NDArray[np.uint8] = np.where(wrong, 0, x).astype(np.uint8)
    return whole
