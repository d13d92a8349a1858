"""Read samples that a firmware project keeps as arrays in a C file."""

from __future__ import annotations

import math
import re
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.dataset import Confirmation
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.models.files.raw import Labels, Raw, Request, label_names, meant

_COMMENT: Final = re.compile(r"//[^\n]*|/\*.*?(?:\*/|\Z)", re.DOTALL)
_ARRAY: Final = re.compile(r"\b(\w+)\s*((?:\[[^\[\];]*\]\s*)+)(?:PROGMEM\s*)?=\s*(\{[^;=]*\})\s*;")
_CONSTANT: Final = re.compile(r"#\s*define\s+(\w+)\s+\(?(\d+)[uU]?\)?\s*$|\b(\w+)\s*=\s*(\d+)[uU]?\s*;", re.MULTILINE)
_SUFFIX: Final = re.compile(r"(?<=[\d.])[fFuUlL]+\b")
_ROW: Final = re.compile(r"\{([^{}]*)\}")
_LIKE_LABELS: Final = re.compile(r"label|target|class|(?:\b|_)y(?:\b|_)", re.IGNORECASE)
_LIKE_VALIDATION: Final = re.compile(r"valid|(?:\b|_)val(?:\b|_)", re.IGNORECASE)


@dataclass(frozen=True, eq=False)
class _Pair:
    """The names and values of an array of features and of its labels."""

    name: str
    x: NDArray[np.float64]
    label: str
    y: NDArray[np.float64]


def read_table(content: bytes, request: Request, findings: Findings) -> Raw:
    """Read pairs of arrays with equally many rows. Raises: UnreadableError."""
    data, labels, is_test = request.data, request.labels, request.is_test
    arrays = _arrays(_COMMENT.sub(" ", content.decode("utf-8", "replace")))
    pairs = _chosen(arrays, data, findings)
    tests = [pair for pair in pairs if "test" in pair.name.lower()]
    others = [pair for pair in pairs if pair not in tests and not _LIKE_VALIDATION.search(pair.name)]
    if is_test:
        used = tests or others or pairs
    else:
        used = (others or tests or pairs)[:]
        if others and data.test_file is None:
            used += tests
    if len(others) > 1 or len({(pair.x.shape[1], pair.y.shape[1:]) for pair in used}) > 1:
        what = f"has several arrays of samples: {', '.join(pair.name for pair in pairs)}"
        findings.say(
            what, f"name one in {findings.remedies.option('features')}, and its labels {findings.remedies.label_place}"
        )
        raise UnreadableError
    for pair in pairs:
        use = "is not used" if pair not in used else f"has {'test ' if pair in tests else ''}samples"
        note = f"array {pair.name} {use}"
        findings.note(Confirmation(f"{note}, and {pair.label} their labels") if pair in used else note)
    x, y = np.concatenate([pair.x for pair in used]), np.concatenate([pair.y for pair in used])
    findings.unit, findings.rows = "row", range(len(x))
    parts = [pair in tests for pair in used for _ in pair.x]
    is_single = y.ndim == 1 and labels is Labels.CLASSES
    numbers = {} if is_single or labels is Labels.UNUSED else dict(enumerate(y.reshape(len(y), -1).T, 1))
    return Raw(
        x=x,
        columns=[f"column '{number}'" for number in range(1, x.shape[1] + 1)],
        y=y.tolist() if is_single else [],
        parts=parts if any(parts) and not all(parts) else None,
        targets={str(number): values for number, values in numbers.items()},
    )


def _arrays(text: str) -> dict[str, NDArray[np.float64]]:
    """Return the arrays of numbers as [rows] or [rows, columns]. Others, such as arrays of names, are passed over."""
    constants = {a or b: int(x or y) for a, x, b, y in _CONSTANT.findall(text)}
    arrays: dict[str, NDArray[np.float64]] = {}
    for name, brackets, body in _ARRAY.findall(text):
        sizes = [size.strip() for size in re.findall(r"\[(.*?)\]", brackets, re.DOTALL)]
        inner = [int(size) if size.isdecimal() else constants.get(size, -1) for size in sizes[1:]]
        try:
            rows = [
                [float(cell) for cell in row.split(",") if cell.strip()] for row in _ROW.findall(_SUFFIX.sub("", body))
            ]
            values = np.array(rows, np.float64)  # This refuses rows of different lengths.
            if not inner:
                arrays[name] = values.ravel()
            elif min(inner) > 0:
                arrays[name] = values.reshape(-1, math.prod(inner))
            elif len(inner) == 1 and len(rows) > 1:
                arrays[name] = values
        except ValueError:
            continue
    return arrays


def _chosen(arrays: dict[str, NDArray[np.float64]], data: DataSection, findings: Findings) -> list[_Pair]:
    """Give each array of features the array of labels that has as many rows, and the most similar name."""
    asked = [name for name in label_names(data) if name != "label" or name in arrays]
    for option, names in (("features", data.features or ()), ("label", asked)):
        for name in set(names) - arrays.keys():
            named_by = findings.remedies.named_by.format(option=option)
            findings.say(f"has no array of numbers {name!r}{named_by}", meant(name, list(arrays)))
            raise UnreadableError
    answers = asked or [name for name, y in arrays.items() if y.ndim == 1 or _LIKE_LABELS.search(name)]
    pairs = []
    for name in data.features or [name for name, x in arrays.items() if x.ndim == 2 and name not in answers]:
        x = arrays[name].reshape(len(arrays[name]), -1)
        fitting = [label for label in answers if len(arrays[label]) == len(x) and label != name]
        words = set(name.lower().split("_"))
        ranks = {one: (bool(_LIKE_LABELS.search(one)), len(words & set(one.lower().split("_")))) for one in fitting}
        if label := max(fitting, key=ranks.__getitem__, default=None):
            pairs.append(_Pair(name, x, label, arrays[label]))
        else:
            findings.note(f"array {name} is not used, because no array has labels for its {len(x):,} rows")
    if not pairs:
        mend = "it needs arrays such as `float x[100][4] = {...};` and `int y[100] = {...};`"
        findings.say("has no array of features with an array of as many labels", mend)
        raise UnreadableError
    return pairs
