"""Find the files of recordings, and what their paths say about classes, persons and testing."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from gossamer._new.tables import OWNER_NAME
from gossamer._system import quoted
from gossamer.errors import RunError
from gossamer.experiment import matching
from gossamer.fleet import AUDIO, in_order, is_edge_impulse, split_name, stated_labels
from gossamer.models.files import class_names

_DEPTH_MAX: Final = 4
_PROSE_NAME: Final = re.compile(r"read_?me|licen[cs]e|notes|requirements|cmakelists", re.I)
_TEST_WORD: Final = re.compile(r"(?<![a-z])test(s|ing|set|data)?(?![a-z])", re.I)
_NUMBERED_PERSON: Final = re.compile(rf"(?<![a-z])({OWNER_NAME.pattern})[-_ ]?\d+", re.I)


def find_files(given: Sequence[Path]) -> list[Path]:
    """Return the files that may hold recordings. Raises RunError if there is only sound, and OSError."""
    files: list[Path] = []
    sounds: list[Path] = []
    for path in given:
        if path.suffix.lower() == ".zip" and path.is_file():
            raise RunError("is an archive", str(path), "unpack it, and name its folder")
        found = _below(path, _DEPTH_MAX) if path.is_dir() else matching(Path(), str(path), by_number=True)
        sounds += [file for file in found if split_name(file)[1] in AUDIO]
        if path.is_dir():
            files += list(filter(_is_data, found)) or list(filter(_is_capture, found))
        else:
            files += [file for file in found if split_name(file)[1] not in (*AUDIO, ".labels")]
    if sounds and (len(sounds) > len(files) or all(map(_is_capture, files))):
        sources = dict.fromkeys(path if path.is_dir() else path.parent for path in given)
        command = quoted("gossamer", "fleet", "traces", *sources, "-o", "NAME/traces")
        fix = f"run `gossamer new NAME --from words`, list your classes in NAME/words.toml, and run `{command}`"
        raise RunError("is sound, which the starter `words` learns", str(sounds[0]), fix)
    return list(dict.fromkeys(Path(os.path.normpath(file.absolute())) for file in files))


def _below(folder: Path, depth: int) -> list[Path]:
    entries = in_order(folder.iterdir()) if depth else []
    return [file for entry in entries for file in (_below(entry, depth - 1) if entry.is_dir() else [entry])]


def _is_data(file: Path) -> bool:
    suffix = split_name(file)[1]
    return suffix in (".csv", ".tsv", ".cbor") or (suffix == ".json" and is_edge_impulse(file))


def _is_capture(file: Path) -> bool:
    return split_name(file)[1] in (".txt", ".log", ".dat") and not _PROSE_NAME.search(file.name)


def classes_of(files: Sequence[Path], is_asked: bool) -> list[str]:
    """Return each file's class from Edge Impulse's info.labels or from its path, or an empty name. Raises RunError."""
    stated = {folder: stated_labels(folder) for folder in {file.parent for file in files}}
    named = class_names(list(map(str, files)), is_asked) or [""] * len(files)
    return [stated[file.parent].get(file.name) or name for file, name in zip(files, named, strict=True)]


def is_test(relative: Path) -> bool:
    """Tell whether a path within the data sets its file aside for testing."""
    return _TEST_WORD.search(relative.as_posix()) is not None


def person_of(relative: Path, label: str) -> str:
    """Return what a path says apart from the class and the number of the recording, which may name a person."""
    name = relative.name.partition(".")[0]
    if folders := [part for part in relative.parent.parts if label.casefold() != part.casefold()]:
        return "/".join(folders)
    if numbered := _NUMBERED_PERSON.search(name):
        return numbered[0]
    words = re.compile(r"[^\W\d_]+")
    return "_".join(word for word in words.findall(name) if word.casefold() not in words.findall(label.casefold()))
