"""Take the classes of tables without labels from the names of their files, as in Arduino's tutorials."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from pathlib import PurePath
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files._raw import WORDS, Raw

FILENAME: Final = "filename"  # As `data.label`, it asks for this unless a column has that name.
FOLDERNAME: Final = "foldername"  # Likewise, but only the folders count.

_PART: Final = re.compile(r"(?:^|[-_. ]+)(?:train|test|eval)(?:ing|uation|s|set|data)?(?=$|[-_. \d])", re.IGNORECASE)
_TAKE: Final = re.compile(r"[-_. (]*\d[-_. ()\d]*$")  # The number or the date of a recording.
_NUMBERED_CLASS: Final = re.compile(r"(class|label|gesture|digit)[-_ ]?\d+", re.IGNORECASE)
_LEADING_TAKE: Final = re.compile(r"^\d[-_. \d]*[-_. ]")
_NO_CLASS: Final = re.compile(
    r"|data|samples?|log|rec(ord(ing)?)?|take|trial|run|session|capture|raw|output|file|user|person|sub(ject)?|board",
    re.IGNORECASE,
)
_CODE_MAX: Final = 255
_SHARED_MAX: Final = 16


def class_names(paths: Sequence[str], is_asked: bool, finds_places: bool = True) -> list[str] | None:
    """Name the class of each file after the file or else its folder. Returns None if that gives only one class.

    Names that differ only in a number usually tell boards or recordings apart, so they count only if `is_asked`.
    With `finds_places`, file names that recur across folders are the classes.
    """
    files = [_without_part(PurePath(PurePath(path).name.removesuffix(".gz")).stem) for path in paths]
    folders = [_without_part(PurePath(path).parent.name) for path in paths]
    if finds_places and (recurring := _recurring_names(files, folders, is_asked)):
        return recurring
    choices = [[_TAKE.sub("", name) for name in names] for names in (files, folders)]
    if all(choices[1]) and 1 < len(set(folders)) < len(set(files)):
        choices.reverse()  # Each folder holds recordings with names of their own.
    choices += [names for names in (folders, files) if is_asked or all(map(_NUMBERED_CLASS.fullmatch, names))]
    return next((names for names in choices if all(names) and len(set(names)) > 1), None)


def folder_classes(paths: Sequence[str]) -> list[str] | None:
    """Name the class of each file after its folder. Returns None if that gives only one class."""
    folders = [_without_part(PurePath(path).parent.name) for path in paths]
    choices = [_TAKE.sub("", name) for name in folders], folders
    return next((names for names in choices if all(names) and len(set(names)) > 1), None)


def naming_note(names: Sequence[str], paths: Sequence[str], option: str) -> str:
    """Say where the classes' `names` come from, and which value of `option` gives others."""
    note = "the tables have no labels, so the classes are taken from the names of their"
    folders = folder_classes(paths)
    if names != folders:
        return f"{note} files" + (f"; for those of the folders, set {option} to {FOLDERNAME}" if folders else "")
    has_other = class_names(paths, is_asked=True) != names
    return f"{note} folders" + (f"; for those of the files, set {option} to {FILENAME}" if has_other else "")


def _recurring_names(files: Sequence[str], folders: Sequence[str], is_asked: bool) -> list[str] | None:
    """Return the files' names without take numbers if they recur across folders, which are then places or persons."""
    if all(map(_NUMBERED_CLASS.fullmatch, folders)):
        return None
    # A folder's name that its files repeat is usually the class, but not in room1/room1_tea.csv.
    if is_asked or len({_TAKE.sub("", folder) for folder in folders}) == 1:
        files = list(map(_without_word, files, folders))
    names = [_TAKE.sub("", _LEADING_TAKE.sub("", name)) for name in files]
    folder_counts = Counter(name for name, folder in set(zip(names, folders, strict=True)) if folder)
    recurring = [name for name in names if folder_counts[name] > 1 and not _NO_CLASS.fullmatch(name)]
    return names if all(names) and len(set(recurring)) > 1 and 2 * len(recurring) > len(names) else None


def _without_word(name: str, word: str) -> str:
    return re.sub(rf"^{re.escape(word)}[-_ ]|[-_ ]{re.escape(word)}(?![^-_ ])", "", name)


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
