"""Find the files that a user means, and tell by their names what they are for."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import matching
from gossamer.fleet.new.tables.samples import listed
from gossamer.fleet.traces.audio import AUDIO
from gossamer.fleet.traces.notes import say_once
from gossamer.models.files import (
    check_size,
    files_below,
    find_data,
    first_cells,
    folded,
    layouts,
    refuse_sensors,
    without_projects,
)
from gossamer.system import quoted
from gossamer.util.files import split_name

EXPORTS: Final = (".json", ".cbor")
_DEPTH_MAX: Final = 4
_FIX: Final = "name CSV files, or their folder"


def find_files(given: Sequence[Path], label: str | None, notes: list[str], is_shallow: bool = False) -> dict[Path, int]:
    """Return the data files among files, patterns and folders, with their sizes. Raises RunError, OSError.

    `label` is the option --label. With `is_shallow`, a folder gives only the highest of its levels that has any.
    """
    files: list[Path] = []
    deeper: list[Path] = []
    sounds: list[Path] = []
    unread: list[tuple[Path, str]] = []
    for path in without_projects(given):
        if path.suffix.lower() == ".zip" and path.is_file():
            raise RunError("is an archive", str(path), "unpack it, and name its folder")
        found = files_below(path, _DEPTH_MAX) if path.is_dir() else matching(Path(), str(path), by_number=True)
        if not all(map(Path.exists, found)):
            raise RunError("does not exist", str(path), _FIX)
        sounds += [file for file in found if split_name(file)[1] in AUDIO]
        found = [file for file in found if split_name(file)[1] not in (*AUDIO, ".labels")]
        found = find_data(found, unread, _is_file_of_labels) if path.is_dir() else found
        top = min((len(file.parts) for file in found), default=0)
        for file in found:
            (deeper if is_shallow and path.is_dir() and len(file.parts) > top else files).append(file)
    if sounds and (len(sounds) > len(files) or all(split_name(file)[1] in (".txt", ".log", ".dat") for file in files)):
        sources = dict.fromkeys(path if path.is_dir() else path.parent for path in given)
        command = quoted("gossamer", "fleet", "traces", *sources, "-o", "NAME/traces")
        fix = f"run `gossamer new NAME --from words`, list your classes in NAME/words.toml, and run `{command}`"
        raise RunError("is sound, which the starter `words` learns", str(sounds[0]), fix)
    if len(files) > 1 and not (len(given) == 1 and given[0].is_dir()):
        files = find_data(files, unread, _is_file_of_labels, are_named=True) or files
    if not files:
        raise RunError("has no tables or recordings", str(given[0]), _FIX)
    _check_sensors([*files, *deeper], label, notes)
    say_once(unread, lambda note: notes.append(note.removeprefix("note: ")), "note")
    if names := [file.as_posix() for file in deeper if file not in files]:
        notes.append(f"left out the tables in deeper folders: {listed(names)}; to use them, name them too")
    # The reader of Edge Impulse's formats has a lower limit.
    return {file: os.path.getsize(file) if split_name(file)[1] in EXPORTS else check_size(file) for file in files}


def _check_sensors(files: Sequence[Path], label: str | None, notes: list[str]) -> None:
    """Raise RunError if files are named like different sensors. That is a guess, so with a `label` it is only noted."""
    try:
        refuse_sensors(files)
    except RunError as error:
        if not label:
            fix = f"{error.mend}; if those are classes or persons, name the classes with --label"
            raise RunError(error.what, error.where, fix) from error
        notes.append(f"the files are named like different sensors, but are read as one; if they differ, {error.mend}")


def find_tables(given: Sequence[Path], label: str | None, notes: list[str]) -> tuple[list[Path], list[Path]]:
    """Return the tables to teach and those to test on, without files of labels. Raises RunError, OSError."""
    files = find_files(given, label, notes, is_shallow=True)
    label_files = {labels_beside(file, label) for file in files}
    found = [file for file in files if file not in label_files]
    marks = layouts.are_tests([file.absolute() for file in found], is_table=True)
    if tests := [file for file, is_test in zip(found, marks, strict=True) if is_test]:
        notes.append(f"set aside for testing: {listed([file.name for file in tests])}; to teach one, rename its path")
    return [file for file in found if file not in tests], tests


def labels_beside(file: Path, label: str | None) -> Path | None:
    """Return y_train.csv for x_train.csv, unless `label` or the columns show that it is a table like the other."""
    if (partner := _namesake(file, "xy")) is None or layouts.PATH_LABEL.fullmatch(label or ""):
        return None
    names = [name for name in first_cells(file) if not name.startswith("column_")]  # Those are made up.
    has_label = label is not None and folded(label) in map(folded, names)
    return None if has_label or (names and names == list(first_cells(partner))) else partner


def _namesake(file: Path, letters: str) -> Path | None:
    """Return the file whose name begins with the second of two letters in place of the first, if there is one."""
    if re.match(rf"(?i){letters[0]}(?![a-z])", file.name):
        partners = (file.with_name(letter + file.name[1:]) for letter in (letters[1], letters[1].upper()))
        return next(filter(Path.is_file, partners), None)
    return None


def _is_file_of_labels(file: Path) -> bool:
    return _namesake(file, "yx") is not None
