"""Find the tables that a user means, and tell by their names what they are for."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import is_table_name, matching

_TEST_WORD: Final = r"(data)?test(s|ing|set|data)?|eval(uation)?|hold ?out"
_TEST_NAME: Final = re.compile(rf"(?<![a-z])({_TEST_WORD})(?![a-z])|evaluation")
_VALIDATION_NAME: Final = re.compile(r"(?<![a-z])val(id|idation)?(?![a-z])")
_PROSE_NAME: Final = re.compile(
    r"read_?me|licen[cs]e|credits|notes|info|description|requirements|changelog|cmakelists", re.IGNORECASE
)
_FIX: Final = "name CSV files, or their folder"


def find_tables(given: Sequence[Path]) -> tuple[list[Path], list[Path]]:
    """Return the tables to teach and those to test on, without files of labels. Raises RunError."""
    files = list(dict.fromkeys(file for path in given for file in _files_at(path)))
    label_files = set(map(labels_beside, files))
    files = [file for file in files if file not in label_files]
    for marker in _TEST_NAME, _VALIDATION_NAME:
        tests = {
            file
            for file in files
            if marker.search(_words_of(file.name)) or marker.fullmatch(_words_of(file.parent.name))
        }
        if len(tests) == len(files):  # The folder of all files may have such a name.
            tests = {file for file in files if marker.search(_words_of(file.name))}
        if 0 < len(tests) < len(files):
            return [file for file in files if file not in tests], [file for file in files if file in tests]
    return files, []


def labels_beside(file: Path) -> Path | None:
    """Return y_train.csv for x_train.csv, if there is such a file."""
    if re.match(r"[xX](?![a-zA-Z])", file.name):
        return next(filter(Path.is_file, (file.with_name(letter + file.name[1:]) for letter in "yY")), None)
    return None


def _files_at(path: Path) -> list[Path]:
    """Return the tables that an argument stands for: those of a folder, or else those of its folders."""
    if not path.is_dir():
        found = matching(Path(), str(path), by_number=True)
        if not found[0].is_file():
            raise RunError("does not exist", str(path), _FIX)
        return found
    for may_be_vague in False, True:
        for pattern in "*", "*/*", "*/*/*":
            if found := [file for file in matching(path, pattern, by_number=True) if _is_table(file, may_be_vague)]:
                return found
    raise RunError("has no tables", str(path), _FIX)


def _is_table(file: Path, may_be_vague: bool) -> bool:
    if file.name.startswith(".") or (may_be_vague and _PROSE_NAME.search(file.name)):
        return False
    return is_table_name(file.name, may_be_vague=may_be_vague) and file.is_file()


def _words_of(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).casefold()
