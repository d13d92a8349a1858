"""Take the classes of tables without labels from the names of their files, as in Arduino's tutorials."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import PurePath
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files._raw import WORDS, Raw

FILENAME: Final = "filename"  # As `data.label`, it asks for this unless a column has that name.

_PART: Final = re.compile(r"(?:^|[-_. ]+)(?:train|test|eval)(?:ing|uation|s|set|data)?(?=$|[-_. \d])", re.IGNORECASE)
_TAKE: Final = re.compile(r"[-_. (]*\d[-_. ()\d]*$")  # The number or the date of a recording.
_NUMBERED_CLASS: Final = re.compile(r"(class|label|gesture|digit)[-_ ]?\d+", re.IGNORECASE)
_CODE_MAX: Final = 255
_SHARED_MAX: Final = 16


def class_names(paths: Sequence[str], is_asked: bool) -> list[str] | None:
    """Name the class of each file after the file or else its folder. Returns None if that gives only one class.

    Names that differ only in a number usually tell boards or recordings apart, so they count only if `is_asked`.
    """
    files = [_without_part(PurePath(PurePath(path).name.removesuffix(".gz")).stem) for path in paths]
    folders = [_without_part(PurePath(path).parent.name) for path in paths]
    choices = [[_TAKE.sub("", name) for name in names] for names in (files, folders)]
    if all(choices[1]) and 1 < len(set(folders)) < len(set(files)):
        choices.reverse()  # Each folder holds recordings with names of their own.
    choices += [names for names in (folders, files) if is_asked or all(map(_NUMBERED_CLASS.fullmatch, names))]
    return next((names for names in choices if all(names) and len(set(names)) > 1), None)


def _without_part(name: str) -> str:
    """Remove words such as `train`, and the ID that Edge Impulse puts after a dot."""
    return re.split(r"\.(?!\d+$)", _PART.sub("", name).strip("-_. "))[0]


def may_have_labels(raw: Raw) -> bool:
    """Tell whether a column that was read as a feature, or left out as text, may hold the classes."""
    has_text = any(why == WORDS for _, why in raw.left) and not any(raw.directions)
    return has_text or any(_looks_like_classes(column, raw.file_numbers) for column in raw.x.T)


def _looks_like_classes(values: NDArray[Any], files: NDArray[np.int64]) -> bool:
    """Tell whether a column has small codes, a few integers that several files share, or one integer per file."""
    held = np.unique(values)
    if not 1 < len(held) <= min(_CODE_MAX, len(values) / 4) or (held != np.floor(held)).any():
        return False
    if -1 <= held[0] <= 1 and held[-1] < min(2 * len(held), _SHARED_MAX * 4):
        return True
    pairs = np.unique(np.column_stack([values, files]), axis=0)
    is_shared = len(held) <= _SHARED_MAX and np.unique(pairs[:, 0], return_counts=True)[1].min() > 1
    return bool(is_shared or len(pairs) == len(np.unique(files)))
