"""Find the tables that a user means, and tell by their names what they are for."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer._new.tables.samples import listed
from gossamer.errors import RunError
from gossamer.experiment import is_table_name, matching
from gossamer.models.files import check_size, layouts

_FIX: Final = "name CSV files, or their folder"


def find_tables(given: Sequence[Path], notes: list[str]) -> tuple[list[Path], list[Path]]:
    """Return the tables to teach and those to test on, without files of labels. Raises RunError."""
    files = list(dict.fromkeys(file for path in given for file in _files_at(path, given, notes)))
    label_files = set(map(labels_beside, files))
    files = [file for file in files if file not in label_files]
    for file in files:
        check_size(file)
    marks = layouts.are_tests([file.absolute() for file in files], is_table=True)
    if tests := [file for file, is_test in zip(files, marks, strict=True) if is_test]:
        notes.append(f"set aside for testing: {listed([file.name for file in tests])}; to teach one, rename its path")
    return [file for file in files if file not in tests], tests


def labels_beside(file: Path) -> Path | None:
    """Return y_train.csv for x_train.csv, if there is such a file."""
    if re.match(r"[xX](?![a-zA-Z])", file.name):
        return next(filter(Path.is_file, (file.with_name(letter + file.name[1:]) for letter in "yY")), None)
    return None


def _files_at(path: Path, given: Sequence[Path], notes: list[str]) -> list[Path]:
    """Return the tables that an argument stands for: those of a folder, or else those of its folders."""
    if not path.is_dir():
        found = matching(Path(), str(path), by_number=True)
        if not found[0].is_file():
            raise RunError("does not exist", str(path), _FIX)
        return found
    for may_be_vague in False, True:
        levels = (matching(path, pattern, by_number=True) for pattern in ("*", "*/*", "*/*/*", "*/*/*/*"))
        if found := [file for level in levels for file in level if _is_table(file, may_be_vague)]:
            deeper = [file for file in found if len(file.parts) > len(found[0].parts)]
            if unread := [file.as_posix() for file in deeper if {file, *file.parents} & set(given) == {path}]:
                notes.append(f"left out the tables in deeper folders: {listed(unread)}; to use them, name them too")
            return found[: len(found) - len(deeper)]
    raise RunError("has no tables", str(path), _FIX)


def _is_table(file: Path, may_be_vague: bool) -> bool:
    is_prose = layouts.PROSE_NAME.search(file.name) or "info" in file.name.lower()
    if file.name.startswith(".") or (may_be_vague and is_prose):
        return False
    return is_table_name(file.name, may_be_vague=may_be_vague) and file.is_file()
